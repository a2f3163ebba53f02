# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of a node's own files: ha.cf, authkeys and haresources, or corosync.conf."""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Iterable, Iterator

from ha.client.check.corosync_conf import corosync_findings
from ha.client.check.host_name import swapped_name
from ha.client.problems import Problem, error, warning
from ha.client.source.cluster_layer import is_corosync
from ha.client.source.command_names import undone_paths
from ha.heartbeat.io.config import check_membership, fips_error, load_key_file
from ha.heartbeat.model import hostcache
from ha.heartbeat.model.authkeys import LEGACY, AuthKeys, AuthKeysError
from ha.heartbeat.model.ha_cf import HaCf, HaCfError, Respawn
from ha.rmd.io.directories import DirectoryError, check_readable, cluster_owner
from ha.rmd.io.mode import haresources_mode
from ha.rmd.io.pacemaker import running_pacemaker
from ha.rmd.io.respawn import user_exists
from ha.root import Root


def file_findings(root: Root, ha_cf: HaCf | None) -> Iterator[Problem]:
    """Yield the findings about the node's files. `ha_cf` is None if it is invalid."""
    if ha_cf is not None:
        yield from corosync_findings(root, ha_cf) if is_corosync(root) else _ha_cf(root, ha_cf)
        yield from _unreadable_for_workers(root)
        if not root.prefix:  # the nodes of a playground share one host name
            yield from swapped_name(root.node_name(), os.uname().nodename, ha_cf.nodes)
    if is_corosync(root):
        return
    try:
        key_file = load_key_file(root)
    except AuthKeysError as failure:
        yield error("file-invalid", [root.node_name(), "authkeys"], str(failure))
    else:
        yield from (warning("file-warning", [root.node_name(), "authkeys"], text) for text in key_file.warnings)
        if refusal := fips_error(root, key_file.keys):
            yield error("fips", [root.node_name(), "authkeys"], refusal.text, refusal.remedy)
        yield from _keys(root, key_file.keys)
    if haresources_mode(root):
        yield from _haresources(root, ha_cf)
        yield from _respawned(root, ha_cf.respawn if ha_cf is not None else ())


def other_managers(root: Root) -> Iterator[Problem]:
    """Yield a warning if Pacemaker runs: both would start and stop the same services."""
    if not root.prefix and running_pacemaker():
        remedy = "docs/howto/from-pacemaker.md describes the migration"
        text = "Pacemaker is running on this machine, so rmd will not start"
        yield warning("pacemaker-running", [root.node_name()], text, remedy)


def undone_switch(root: Root) -> Iterator[Problem]:
    """Yield an error if command names no longer lead to Heartbeat, as after an upgrade of Pacemaker's rpm."""
    if paths := undone_paths(root):
        more = f" and {len(paths) - 1} more" if len(paths) > 1 else ""
        text = f"the switch of the command names has come undone on this node ({paths[0]}{more}): "
        text += "pcs, crmsh and agents that call these paths do not reach the cluster"
        yield error("commands-not-switched", [root.node_name()], text, "run on this node: ha commands switch")


def _unreadable_for_workers(root: Root) -> Iterator[Problem]:
    owner = cluster_owner(root)
    try:
        if owner is not None:
            check_readable(root, *owner)
    except DirectoryError as failure:
        yield error("file-unreadable", [root.node_name()], str(failure))


def _haresources(root: Root, ha_cf: HaCf | None) -> Iterator[Problem]:
    # Imported here to keep haresources mode out of rmd's image on a node with a CRM.
    from ha.haresources.io.config import load_haresources, settings_of
    from ha.haresources.model.haresources import HaresourcesError

    try:
        haresources = load_haresources(root, ha_cf.nodes if ha_cf is not None else ())
        settings = settings_of(root, ha_cf, haresources) if ha_cf is not None else None
    except HaresourcesError as failure:
        yield from (error("file-invalid", [root.node_name(), "haresources"], text) for text in failure.problems)
        return
    remedy = "write a stonith_host line for each node: stonith -L lists the plug-ins"
    if settings is not None and settings.unfenced_takeover_ms >= 0:
        risk = "a lost node that still runs, and this one, may run the same resources at the same time"
        yield warning("unfenced-takeover", [root.node_name()], f"{root.ha_cf}: unfenced_takeover: {risk}", remedy)
    elif settings is not None and not settings.devices:
        risk = f"after the loss of the other one its resources wait for `hb_takeover --dead {settings.peer}`"
        text = f"{root.ha_cf}: no stonith_host line for this node: {risk}"
        yield warning("node-unfenceable", [settings.peer], text, remedy)


def _respawned(root: Root, lines: Iterable[Respawn]) -> Iterator[Problem]:
    """Yield a warning for each `respawn` or `failfast` line whose program or user this node lacks."""
    for line in lines:
        program = line.command[0]
        where = f"{root.ha_cf}: {'failfast' if line.failfast else 'respawn'} {program}"
        subjects = [root.node_name(), "ha.cf", program]
        is_plain_path = shlex.quote(program) == program  # only the shell knows what another word names
        if is_plain_path and shutil.which(program) is None:
            text = f"{where}: the program is missing or not executable, so it cannot be started"
            yield warning("file-warning", subjects, text, "install it, or correct or remove the line")
        elif not user_exists(line.user):
            text = f"{where}: there is no user {line.user}, so the program is not started"
            yield warning("file-warning", subjects, text, "create the user, or correct or remove the line")


def _keys(root: Root, keys: AuthKeys) -> Iterator[Problem]:
    """Check every key, not only the signing one: an attacker may use any key that is accepted."""
    better = "let `ha keys generate --force` (a new cluster) or `ha keys add` (a running one) make a key that encrypts"
    for key in keys.keys:
        where, subjects = f"{root.authkeys}: key {key.number}: {key.method}", [root.node_name(), str(key.number)]
        if key.method == "crc":
            risk = "anyone on the network can control the cluster"
            yield error("not-authenticated", subjects, f"{where} does not authenticate: {risk}", better)
        elif key.method in LEGACY:
            text = f"{where} is for peers that run Heartbeat 3: it does not encrypt, and their packets can be replayed"
            yield warning("not-encrypted", subjects, text, f"without such peers, {better}, and remove this one")
        elif not key.encrypts and key.number == keys.signing:
            risk = "the configuration is readable on the network, passwords of fence devices included"
            yield warning("not-encrypted", subjects, f"{where} does not encrypt: {risk}", better)
    if len({key.encrypts for key in keys.keys}) > 1:
        text = f"{root.authkeys}: encrypted and plain packets are both accepted"
        remedy = "this is normal during a key change; afterwards `ha keys remove` the old one"
        yield warning("mixed-keys", [root.node_name()], text, remedy)


def _agreed_nodes(root: Root, ha_cf: HaCf) -> set[str]:
    """Return the node list that the cluster agreed on, or ha.cf's if there is none. heartbeat reports a damaged one."""
    try:
        return set(hostcache.decode((root.state("heartbeat") / hostcache.HOSTCACHE).read_bytes())) or set(ha_cf.nodes)
    except (OSError, ValueError):
        return set(ha_cf.nodes)


def _ha_cf(root: Root, ha_cf: HaCf) -> Iterator[Problem]:
    node = root.node_name()
    yield from (warning("file-warning", [node, "ha.cf"], text) for text in ha_cf.warnings)
    try:
        check_membership(root, ha_cf)
    except HaCfError as failure:
        remedy = f"add it: node {node}; or put its name into {root.config_dir / 'nodeinfo'}"
        yield error("node-not-listed", [node], str(failure), remedy)
    if not ha_cf.nodes:
        text = f"{root.ha_cf}: no node line: this node has no quorum until it is added to a cluster"
        yield warning("node-list-empty", [node], text, "on the first node of a new cluster, add the line: node NAME")
    if forgotten := sorted(set(ha_cf.nodes) - _agreed_nodes(root, ha_cf)):
        rule = "The node list that the cluster agreed on overrides the node lines"
        text = f"{root.ha_cf}: not members of the cluster: {', '.join(forgotten)}. {rule}"
        remedy = f"ha node add {' '.join(forgotten)}; or remove them from the file"
        yield warning("node-list-differs", [node], text, remedy)
    if len({medium.link for medium in ha_cf.media if medium.kind != "ping"}) == 1:
        text = f"{root.ha_cf}: one network only: its loss partitions the cluster"
        yield warning("single-network", [node], text, "add a second network")
