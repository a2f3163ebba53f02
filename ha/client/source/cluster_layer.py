# SPDX-License-Identifier: GPL-2.0-or-later
"""What commands need to know of the cluster layer: its settings and members, and corosync's node ids and ring.

corosync owns its node list and its keys. The commands that would change them fail with the steps for corosync.
"""

from __future__ import annotations

import os

from ha import node_config
from ha.ccm.msg import GetMembership, GetRing, MembershipEvent, RingStatus, View
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.workers import ASK_TIMEOUT_MS, ask
from ha.heartbeat.io import config
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.heartbeat.msg import GetNodes, Nodes
from ha.lib.saved_text import ConfigError
from ha.rmd.io.mode import cluster_layer, configured_layer
from ha.root import Root

CHANGING_KEYS = (
    "the keys belong to corosync, and authkeys is not used. ",
    "To make corosync's first key, run `corosync-keygen`; to change it on all nodes, run: ha keys rotate",
)
_RELOAD = "the nodelist of corosync.conf on every node, and run `corosync-cfgtool -R`"


def adding_node(name: str) -> ClientError:
    return ClientError(
        Exit.UNIMPLEMENTED,
        "the node list belongs to corosync. ",
        f"Run `ha cluster add-node {name}=ADDRESS`. Without ssh, add {name} to {_RELOAD}; then run "
        f"`ha cluster join --from NODE` on it. Or run: pcs cluster node add {name}",
    )


def deleting_node(name: str) -> ClientError:
    return ClientError(
        Exit.ERROR,
        f"{name} is in corosync's node list. ",
        f"Run `ha cluster remove-node {name}`. Without ssh, stop the cluster and corosync on it, remove it from "
        f"{_RELOAD}; then repeat this command. Or run: pcs cluster node remove {name}",
    )


def is_corosync(root: Root) -> bool:
    return cluster_layer(root) == "corosync"


def advice_on_setting_up(root: Root) -> str:
    """Return how to get a cluster if this machine has neither settings nor keys, and otherwise ""."""
    own_files = (root.ha_cf, root.authkeys, root.supervisor_dir)
    if any(map(os.path.lexists, own_files)) or configured_layer(root) == "corosync":
        return ""
    return (
        "no cluster is set up on this machine. To create one, see: ha cluster init --help. "
        "To add this machine to one, run on a member: ha cluster add-node NAME=ADDRESS"
    )


def refuse_on_corosync(root: Root, refusal: tuple[str, str]) -> None:
    """Raise ClientError (3) with this text and remedy if the node's cluster layer is corosync."""
    if is_corosync(root):
        raise ClientError(Exit.UNIMPLEMENTED, *refusal)


def node_settings(root: Root) -> HaCf:
    """Return the nodes, votes and timings in the node's files, on either layer. Raises ClientError (78)."""
    with ClientError.wrapping(HaCfError, Exit.CONFIGURATION):
        return node_config.load(root)


def peer_addresses(root: Root, running: Nodes) -> list[str]:
    """Return where this node sends its packets, with the ports. Only heartbeat knows which ucast lines are its own."""
    unicast = [address for medium in running.media for address in medium.addresses]
    try:
        if is_corosync(root):
            from ha.corosync.io import conf  # a node on heartbeat does not load ha.corosync
            from ha.corosync.model.links import addresses_of_others

            return addresses_of_others(conf.keys(root), root.node_name())
        media = node_config.load(root).media
    except (HaCfError, ConfigError):
        return unicast  # the configuration check reports the mistake
    shared = (each for each in media if each.port and not each.peer)
    return [
        *unicast,
        *(f"{each.address or 'the broadcast address'} port {each.port} on {each.link}" for each in shared),
    ]


def node_addresses(root: Root) -> list[str]:
    """Return the nodes' addresses as this node's settings list them. With broadcast or multicast, there are none."""
    try:
        if is_corosync(root):
            from ha.corosync.io import conf  # a node on heartbeat does not load ha.corosync
            from ha.corosync.model.links import listed_addresses

            return listed_addresses(conf.keys(root))
        return [each.address for each in config.read(root).media if each.peer]
    except (HaCfError, ConfigError):
        return []  # the configuration check reports the mistake


def node_ids(root: Root, program: str = "ha") -> dict[str, int]:
    """Return corosync's id for each node of its node list. Raises ClientError."""
    answer = ask(root, "heartbeat", Nodes, lambda _: GetNodes(), program=program)
    return {line.node: line.node_id for line in answer.nodes if line.node_id}


def read_ring(root: Root, timeout_ms: int = ASK_TIMEOUT_MS) -> RingStatus:
    """Return what corosync last reported to this node's ccm. Raises ClientError."""
    return ask(root, "ccm", RingStatus, lambda _: GetRing(), timeout_ms=timeout_ms)


def current_view(root: Root) -> View | None:
    """Return the membership as this node's ccm knows it, or None while the node is in no cluster."""
    return ask(root, "ccm", MembershipEvent, lambda _: GetMembership()).view
