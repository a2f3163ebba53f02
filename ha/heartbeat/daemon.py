# SPDX-License-Identifier: GPL-2.0-or-later
"""The process `heartbeat`: builds the core and its adapters and hands them to the shell."""

from __future__ import annotations

import os
import sys

# Loaded into rmd's image, from which this worker is forked: loading it at each restart would take longer than half of
# a short deadtime.
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305
from msgspec.structs import replace

from ha.heartbeat.core import build
from ha.heartbeat.io import identity
from ha.heartbeat.io.config import load, load_authkeys, numeric_apiauth
from ha.heartbeat.io.keyfile import KeyFile
from ha.heartbeat.io.media import Media
from ha.heartbeat.io.realtime import Punctual
from ha.heartbeat.io.register import Register
from ha.heartbeat.io.reload import Reload
from ha.heartbeat.io.udp import is_own_line
from ha.heartbeat.model import AuthKeysError, HaCf, HaCfError
from ha.ipc.journal import Journal
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import Root
from ha.shell import Adapter, BeatTimes, run_worker
from ha.shell.loop import boot_time_ms

MIN_HANG_DEADLINE_MS = 50

# The first use of each makes tables of 1.6 MB: here they are made once, for all that are forked from the image.
for _method in (AESGCM, ChaCha20Poly1305):
    _method(bytes(32)).encrypt(bytes(12), b"", None)


def main(root: Root) -> int:
    """Runs until SIGTERM. Exit status 78 (EX_CONFIG) when the configuration cannot be used: the log says why."""
    node = root.node_name()
    identity.share(root)
    try:
        ha_cf, keys = _of_this_node(load(root), node), load_authkeys(root)
    except (HaCfError, AuthKeysError) as error:
        print(f"heartbeat: {error}", file=sys.stderr)
        Journal("heartbeat", node, root).write("critical", str(error), boot_time_ms())
        return os.EX_CONFIG
    boot, pair = root.boot_id(), os.environ.get(PAIR_VARIABLE, "")
    machine = build(node=node, ha_cf=ha_cf, keys=keys, boot_id=boot, pair_id=pair, watch_keys=True)
    settings = {"node": node, "ha_cf": ha_cf, "keys": keys, "boot_id": boot, "pair_id": pair, "watch_keys": True}
    adapters: list[Adapter] = [
        Punctual(ha_cf.realtime, ha_cf.rtprio),
        Media([*ha_cf.media, *(medium for ping in ha_cf.ping for medium in ping.media())]),
        Register(root),
        KeyFile(root),
        Reload(lambda: _of_this_node(load(root), node)),
    ]
    return run_worker("heartbeat", machine, root=root, adapters=adapters, beat=_beat(ha_cf), settings=settings)


def check(root: Root) -> None:
    """Whether `main` could begin now. Raises HaCfError, AuthKeysError."""
    _of_this_node(load(root), root.node_name())
    load_authkeys(root)


def _of_this_node(ha_cf: HaCf, node: str) -> HaCf:
    """Without the lines that name this very host. Raises HaCfError when this node is not in the cluster."""
    if node not in ha_cf.nodes and ha_cf.autojoin != "any":
        raise HaCfError(
            (f"this node calls itself {node}, which is none of the nodes of ha.cf: {', '.join(ha_cf.nodes)}",)
        )
    others = tuple(medium for medium in ha_cf.media if not is_own_line(medium))
    return replace(ha_cf, media=others, apiauth=numeric_apiauth(ha_cf.apiauth))


def _beat(ha_cf: HaCf) -> BeatTimes:
    """Hung after a third of the shortest silence that means death: so the replacement is heard before the peers give us
    up (design section 4)."""
    deadline_ms = max(ha_cf.times.shortest_ms // 3, MIN_HANG_DEADLINE_MS)
    return BeatTimes(interval_ms=deadline_ms * 2 // 5, warntime_ms=deadline_ms * 2 // 3, deadline_ms=deadline_ms)
