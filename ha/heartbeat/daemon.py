# SPDX-License-Identifier: GPL-2.0-or-later
"""The process `heartbeat`: builds the core and its adapters and hands them to the shell."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping

from msgspec.structs import replace

from ha.heartbeat.core.building import build
from ha.heartbeat.io import cut_keys, host_names, identity
from ha.heartbeat.io.beat_times import beat_times
from ha.heartbeat.io.config import load_as_member, load_authkeys, load_usable_keys, numeric_apiauth, read_key_file
from ha.heartbeat.io.keyfile import KeyFile
from ha.heartbeat.io.media import Media, taken_ports
from ha.heartbeat.io.realtime import Punctual
from ha.heartbeat.io.register import Register
from ha.heartbeat.io.reload import Reload
from ha.heartbeat.io.udp import is_own_line
from ha.heartbeat.model.addresses import is_host_name
from ha.heartbeat.model.authkeys import AuthKeysError
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.ipc.journal import Journal
from ha.lib.crypto import ciphers
from ha.rmd.msg import FRESH_START_VARIABLE, PAIR_VARIABLE
from ha.root import Root
from ha.shell.adapters import Adapter
from ha.shell.loop import boot_time_ms
from ha.shell.worker import run_worker

# In rmd's image, from which this worker is forked: loading the ciphers at each restart would take longer than half of a
# short deadtime. Their first use also builds 1.6 MB of tables each, which all forks then share.
ciphers.preload()


def main(root: Root) -> int:
    """Run the heartbeat worker until SIGTERM. If the configuration is unusable, log why and return 78 (EX_CONFIG)."""
    node = root.node_name()
    try:
        written = load_as_member(root)
        addresses = host_names.resolve(root, written, update_cache=True)
        ha_cf, keys = _of_this_node(written, addresses, node), load_usable_keys(root).keys
        _record_cut_keys(root)
        if os.environ.get(FRESH_START_VARIABLE) and (problem := taken_ports(ha_cf.media)):
            raise HaCfError((problem,))
    except (HaCfError, AuthKeysError) as error:
        print(f"heartbeat: {error}", file=sys.stderr)
        Journal("heartbeat", node, root).write("critical", str(error), boot_time_ms())
        return os.EX_CONFIG
    identity.share(root)
    boot, pair = root.boot_id(), os.environ.get(PAIR_VARIABLE, "")
    machine = build(node=node, ha_cf=ha_cf, keys=keys, boot_id=boot, pair_id=pair, watch_keys=True)
    settings = {"node": node, "ha_cf": ha_cf, "keys": keys, "boot_id": boot, "pair_id": pair, "watch_keys": True}
    adapters: list[Adapter] = [
        Punctual(ha_cf.realtime, ha_cf.rtprio),
        Media([*ha_cf.media, *(medium for ping in ha_cf.ping for medium in ping.media())]),
        Register(root),
        KeyFile(root),
        Reload(lambda: _of_this_node(load_as_member(root), addresses, node)),
    ]
    beat = beat_times(ha_cf.times)
    return run_worker("heartbeat", machine, root=root, adapters=adapters, beat=beat, settings=settings)


def check(root: Root) -> None:
    """Raise HaCfError with every reason, in ha.cf or authkeys, why `main` could not start or join its peers."""
    from ha.heartbeat.io.peer_settings import conflicts_of_reload  # the worker itself is no client

    problems = []
    for read in (lambda: host_names.resolve(root, load_as_member(root)), lambda: load_usable_keys(root)):
        try:
            read()
        except (HaCfError, AuthKeysError) as error:
            problems.append(str(error))
    if not problems:
        problems = [f"{root.ha_cf}: {text}" for text in conflicts_of_reload(root, load_as_member(root).times)]
    if problems:
        raise HaCfError(tuple(problems))


def _record_cut_keys(root: Root) -> None:
    """Record which keys stay truncated at `#`. Raises AuthKeysError if that fails and the next start could differ."""
    content = read_key_file(root)
    try:
        cut_keys.record(root, content)
    except OSError as error:
        problem = f"cannot write {root.state('heartbeat') / cut_keys.RECORD}: {error.strerror}"
        if content.cut and load_authkeys(root) == content.keys:
            raise AuthKeysError(problem) from error
        print(f"heartbeat: {problem}; trying again at the next start", file=sys.stderr)


def _of_this_node(written: HaCf, addresses: Mapping[host_names.Host, str], node: str) -> HaCf:
    """Return ha.cf with these addresses for its host names, and without the lines that name this very host.

    The only node of a cluster keeps those lines without their address, so that a node that is added can reach it.
    """
    ha_cf = host_names.with_addresses(written, addresses)
    others = [
        medium
        for line, medium in zip(written.media, ha_cf.media, strict=True)
        # A name that is new at a reload stays unresolved: changed media need a restart anyway.
        if is_host_name(medium.address) or not (is_own_line(medium) or host_names.is_own_name(line, medium))
    ]
    if ha_cf.nodes == (node,):
        opened = {medium.name for medium in others}
        others += [replace(medium, address="") for medium in ha_cf.media if medium.name not in opened]
    return replace(ha_cf, media=tuple(dict.fromkeys(others)), apiauth=numeric_apiauth(ha_cf.apiauth))
