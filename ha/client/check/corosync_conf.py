# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of corosync.conf, which take the place of those of ha.cf's networks and of authkeys."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from ha.client.check.finding import Finding
from ha.client.cluster_layer import node_ids
from ha.client.errors import ClientError
from ha.corosync.io import conf
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.node_config import check_membership
from ha.root import Root
from ha.saved_text import ConfigError

_LINK_ADDRESS = re.compile(r"nodelist\.node\.[0-9]+\.ring([0-9]+)_addr")


def corosync_findings(root: Root, ha_cf: HaCf) -> Iterator[Finding]:
    """Yield the findings about a node on corosync. `ha_cf` comes from `ha.node_config`."""
    yield from (Finding("warning", warning) for warning in ha_cf.warnings)
    try:
        check_membership(root, ha_cf)
        keys = conf.keys(root)
    except (HaCfError, ConfigError) as error:
        yield Finding("error", str(error))
        return
    if keys.get("quorum.provider") != "corosync_votequorum":
        remedy = "set `provider: corosync_votequorum` in quorum on every node, and restart corosync"
        yield Finding("error", f"{root.corosync_conf}: corosync does not count votes", remedy)
    for what, remedy in (*_network(keys), *_two_nodes(keys, ha_cf), *_not_reloaded(root, ha_cf)):
        yield Finding("warning", f"{root.corosync_conf}: {what}", remedy)


def _network(keys: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    secure = "set `crypto_cipher: aes256` and `crypto_hash: sha256` in totem, with a key from corosync-keygen"
    is_secured_by_default = keys.get("totem.secauth") == "on"
    is_authenticated, is_encrypted = (
        keys[key] != "none" if key in keys else is_secured_by_default
        for key in ("totem.crypto_hash", "totem.crypto_cipher")
    )
    if not is_authenticated:
        yield "corosync does not authenticate: anyone on the network can control the cluster", secure
    elif not is_encrypted:
        readable = "the configuration is readable on the network, passwords of fence devices included"
        yield f"corosync does not encrypt: {readable}", secure
    if len({match[1] for match in map(_LINK_ADDRESS.fullmatch, keys) if match}) == 1:
        yield "one network only: its loss partitions the cluster", "give each node a ring1_addr on a second network"


def _two_nodes(keys: Mapping[str, str], ha_cf: HaCf) -> Iterator[tuple[str, str]]:
    if len(ha_cf.nodes) != 2 or ha_cf.has_tie_breaker or ha_cf.weights or keys.get("quorum.auto_tie_breaker") == "1":
        return
    if keys.get("quorum.two_node", "0") == "0":
        yield (
            "neither of two nodes has quorum alone: the loss of one stops the other's resources too",
            "set `two_node: 1` in quorum, or add a quorum device or a third node",
        )
    else:
        yield (
            "neither of two nodes has a majority: a survivor must fence the other first",
            "configure a fence device that works while the other node is dead, or a quorum device, or add a third node",
        )


def _not_reloaded(root: Root, ha_cf: HaCf) -> Iterator[tuple[str, str]]:
    try:
        running = node_ids(root)
    except ClientError:
        return  # the node is stopped, or `ha status` reports the worker
    if running and running != ha_cf.node_ids:
        listed = ", ".join(f"{name} (id {number})" for name, number in running.items())
        yield (
            f"the running corosync has another node list: {listed}",
            "copy the file to every node, then: corosync-cfgtool -R",
        )
