# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of a node's own files: ha.cf, authkeys and haresources, or corosync.conf."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.check.corosync_conf import corosync_findings
from ha.client.check.finding import Finding
from ha.client.source.cluster_layer import is_corosync
from ha.heartbeat.io.config import check_membership, load_key_file
from ha.heartbeat.model import hostcache
from ha.heartbeat.model.authkeys import LEGACY, AuthKeys, AuthKeysError
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.rmd.io.directories import DirectoryError, check_readable, cluster_owner
from ha.rmd.io.mode import haresources_mode
from ha.rmd.io.pacemaker import running_pacemaker
from ha.root import Root


def file_findings(root: Root, ha_cf: HaCf | None) -> Iterator[Finding]:
    """Yield the findings about the node's files. `ha_cf` is None if it is invalid."""
    if ha_cf is not None:
        yield from corosync_findings(root, ha_cf) if is_corosync(root) else _ha_cf(root, ha_cf)
        yield from _unreadable_for_workers(root)
    if is_corosync(root):
        return
    try:
        key_file = load_key_file(root)
    except AuthKeysError as error:
        yield Finding("error", str(error))
    else:
        yield from (Finding("warning", warning) for warning in key_file.warnings)
        yield from _keys(root, key_file.keys)
    if haresources_mode(root):
        yield from _haresources(root, ha_cf)


def other_managers(root: Root) -> Iterator[Finding]:
    """Yield a warning if Pacemaker runs: both would start and stop the same services."""
    if not root.prefix and running_pacemaker():
        remedy = "docs/howto/from-pacemaker.md describes the migration"
        yield Finding("warning", "Pacemaker is running on this machine, so rmd will not start", remedy)


def _unreadable_for_workers(root: Root) -> Iterator[Finding]:
    owner = cluster_owner(root)
    try:
        if owner is not None:
            check_readable(root, *owner)
    except DirectoryError as error:
        yield Finding("error", str(error))


def _haresources(root: Root, ha_cf: HaCf | None) -> Iterator[Finding]:
    # Imported here to keep haresources mode out of rmd's image on a node with a CRM.
    from ha.haresources.io.config import load_haresources, settings_of
    from ha.haresources.model.haresources import HaresourcesError

    try:
        haresources = load_haresources(root, ha_cf.nodes if ha_cf is not None else ())
        settings = settings_of(root, ha_cf, haresources) if ha_cf is not None else None
    except HaresourcesError as error:
        for problem in error.problems:
            yield Finding("error", problem)
        return
    remedy = "write a stonith_host line for each node: stonith -L lists the plug-ins"
    if settings is not None and settings.unfenced_takeover_ms >= 0:
        yield Finding("warning", f"{root.ha_cf}: unfenced_takeover: a lost node that still runs, and this one, may run "
                      "the same resources at the same time", remedy)  # fmt: skip
    elif settings is not None and not settings.devices:
        yield Finding("warning", f"{root.ha_cf}: no stonith_host line for this node: after the loss of the other one "
                      f"its resources wait for `hb_takeover --dead {settings.peer}`", remedy)  # fmt: skip


def _keys(root: Root, keys: AuthKeys) -> Iterator[Finding]:
    """Check every key, not only the signing one: an attacker may use any key that is accepted."""
    better = "let `ha keys generate` (a new cluster) or `ha keys add` (a running one) make a key that encrypts"
    for key in keys.keys:
        where = f"{root.authkeys}: key {key.number}"
        if key.method == "crc":
            what = "crc does not authenticate: anyone on the network can control the cluster"
            yield Finding("error", f"{where}: {what}", better)
        elif key.method in LEGACY:
            yield Finding(
                "warning", f"{where}: {key.method} is for peers that run Heartbeat 3: it does not encrypt, and their "
                "packets can be replayed", f"without such peers, {better}, and remove this one",
            )  # fmt: skip
        elif not key.encrypts and key.number == keys.signing:
            yield Finding("warning", f"{where}: {key.method} does not encrypt: the configuration is readable on the "
                          "network, passwords of fence devices included", better)  # fmt: skip
    if len({key.encrypts for key in keys.keys}) > 1:
        yield Finding("warning", f"{root.authkeys}: encrypted and plain packets are both accepted",
                      "this is normal during a key change; afterwards `ha keys remove` the old one")  # fmt: skip


def _agreed_nodes(root: Root, ha_cf: HaCf) -> set[str]:
    """Return the node list that the cluster agreed on, or ha.cf's if there is none. heartbeat reports a damaged one."""
    try:
        return set(hostcache.decode((root.state("heartbeat") / hostcache.HOSTCACHE).read_bytes())) or set(ha_cf.nodes)
    except (OSError, ValueError):
        return set(ha_cf.nodes)


def _ha_cf(root: Root, ha_cf: HaCf) -> Iterator[Finding]:
    for warning in ha_cf.warnings:
        yield Finding("warning", warning)
    try:
        check_membership(root, ha_cf)
    except HaCfError as error:
        remedy = f"add it: node {root.node_name()}; or put its name into {root.config_dir / 'nodeinfo'}"
        yield Finding("error", str(error), remedy)
    if not ha_cf.nodes:
        yield Finding("warning", f"{root.ha_cf}: no node line: this node has no quorum until it is added to a cluster",
                      "on the first node of a new cluster, add the line: node NAME")  # fmt: skip
    if forgotten := sorted(set(ha_cf.nodes) - _agreed_nodes(root, ha_cf)):
        yield Finding(
            "warning", f"{root.ha_cf}: not members of the cluster: {', '.join(forgotten)}. The node list that the "
            "cluster agreed on overrides the node lines",
            f"ha node add {' '.join(forgotten)}; or remove them from the file",
        )  # fmt: skip
    if len({medium.link for medium in ha_cf.media if medium.kind != "ping"}) == 1:
        yield Finding(
            "warning", f"{root.ha_cf}: one network only: its loss partitions the cluster", "add a second network"
        )
