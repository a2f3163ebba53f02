# SPDX-License-Identifier: GPL-2.0-or-later
"""Operate nodes. Functions that return a Proposal change nothing: see `ha.client.proposals`.

Node names match in any letter case. All functions raise ClientError.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping

from lxml import etree
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.client.check.fence_traps import outlets_shared_with
from ha.client.editing.given_values import Value, as_text
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.node_states import maintenance as maintenance
from ha.client.node_states import online as online
from ha.client.node_states import standby as standby
from ha.client.node_states import unset_attribute
from ha.client.proposals import Proposal, Proposer, TransientValue, proposes, read_cluster
from ha.client.source import cluster_layer
from ha.client.source.cluster_layer import current_view
from ha.client.source.names import unknown_name
from ha.client.source.pairs import Pairs
from ha.client.source.workers import ASK_TIMEOUT_MS, ask, require_running_cluster
from ha.config.validation.validator import validate_node_attribute
from ha.crm.msg import AddNode, Done, RemoveNode
from ha.pe.view import is_shown
from ha.root import Root

POLL_S = 0.1


class Member(Struct, frozen=True):
    """A node that counts for quorum. `member` is True while it is in this node's partition."""

    name: str
    votes: int
    member: bool
    node_id: int | None = None
    """Its id in corosync."""


class NodeList(Struct, frozen=True):
    """`revision` counts the changes of the list while the cluster ran. It is 0 for the list in ha.cf."""

    nodes: tuple[Member, ...]
    quorum: bool
    revision: int
    cluster_layer: str = "heartbeat"


class Attribute(Struct, frozen=True):
    """A node attribute. A transient one lasts until its node leaves the cluster."""

    node: str
    name: str
    value: str
    transient: bool


def attributes(root: Root, name: str | None = None) -> list[Attribute]:
    """Return the attributes of a node, or of all nodes. Fail counts and the cluster's own are left out."""
    editor = Proposer(root).editor
    return [
        Attribute(node, pair.name, pair.value, section == "status")
        for node in ([editor.node(name)] if name else [each.name for each in editor.cluster.nodes])
        for section in ("nodes", "status")
        for pair in Pairs(editor.cib, section, node).find()
        if pair.name == "standby" or is_shown(pair.name)
    ]


@proposes
def set_attributes(root: Root, name: str, values: Mapping[str, Value | None], *, transient: bool = False) -> Proposal:
    """Set attributes of a node. The value None removes both the permanent and the transient one."""
    proposer = Proposer(root)
    node = proposer.editor.node(name)
    pairs, changed = Pairs(proposer.editor.cib, "nodes", node), []
    warnings: list[str] = []
    for key, given in values.items():
        value = None if given is None else as_text(given)
        if value is not None:
            warnings += map(str, validate_node_attribute(node, key, value))
        if value is None:
            known = [each.name for each in (*pairs.find(), *Pairs(proposer.editor.cib, "status", node).find())]
            if key not in known:
                raise unknown_name("attribute", key, known)
            changed += unset_attribute(proposer, node, key)
        elif transient:
            changed.append(TransientValue(node, key, value))
        else:
            pairs.set(key, value)
            warnings += _overridden(proposer, node, key, value)
    return replace(proposer.propose(transient=changed), warnings=tuple(warnings))


def _overridden(proposer: Proposer, node: str, name: str, value: str) -> list[str]:
    """Return a warning if the node has a transient attribute that hides the permanent one."""
    return [
        f"{name}={value} has no effect until {node} leaves the cluster, because the transient value {pair.value!r} "
        f"overrides it. To remove both, run: ha node attribute {node} --unset {name}"
        for pair in Pairs(proposer.editor.cib, "status", node).find(name)
        if pair.value != value
    ]


def node_list(root: Root) -> NodeList:
    """Return the nodes that count for quorum."""
    view, is_corosync = current_view(root), cluster_layer.is_corosync(root)
    if view is None:
        cause = cluster_layer.read_ring(root).unavailable if is_corosync else ""
        raise ClientError(Exit.NOT_CONNECTED, f"this node is not a member of a cluster now{cause and ': '}{cause}")
    members, ids = view.names(), cluster_layer.node_ids(root) if is_corosync else {}
    nodes = tuple(Member(name, votes, name in members, ids.get(name)) for name, votes in sorted(view.votes.items()))
    return NodeList(nodes, view.quorate, view.node_list, "corosync" if is_corosync else "heartbeat")


def check_addition(root: Root, name: str) -> None:
    """Fail if the node would share its outlet with another, and on corosync, where the error gives the steps."""
    if cluster_layer.is_corosync(root):
        raise cluster_layer.adding_node(node_key(name))
    cluster = read_cluster(root)
    if cluster.node(name) is not None:
        return
    if shared := next(outlets_shared_with(node_key(name), etree.tostring(cluster.document.root)), None):
        raise ClientError(Exit.UNSAFE, f"{shared.text}. Nothing was changed: ", shared.remedy)


def check_deletion(root: Root, name: str) -> None:
    """Fail if corosync still lists the node. The error gives the steps."""
    if cluster_layer.is_corosync(root) and node_key(name) in cluster_layer.node_ids(root):
        raise cluster_layer.deleting_node(node_key(name))


def add(root: Root, name: str, votes: int = 1) -> str:
    """Add a node to the running cluster, where it counts for quorum at once. Returns the DC's remark."""
    check_addition(root, name)
    done = _change(root, lambda number: AddNode(request_id=number, node=node_key(name), votes=votes))
    _expect(name, done)
    return done.reason


def delete(root: Root, name: str, *, retried: Collection[int] = ()) -> None:
    """Delete a node that is down, with its history and attributes. Refusals with a `retried` code are retried."""
    check_deletion(root, name)
    purge(root, name, retried=retried)


def purge(root: Root, name: str, *, retried: Collection[int] = ()) -> None:
    """Have the DC remove a node of any kind that is down, without the checks of `delete`."""
    _expect(name, _change(root, lambda number: RemoveNode(request_id=number, node=node_key(name)), retried))


def _change(root: Root, request: Callable[[str], AddNode | RemoveNode], retried: Collection[int] = ()) -> Done:
    """Return the DC's answer. Each change makes a new view, in which there is no DC for a moment: that is retried."""
    require_running_cluster("adding or deleting a node")
    deadline = time.monotonic() + ASK_TIMEOUT_MS / 1000
    while True:
        done = ask(root, "crmd", Done, request)
        if done.rc not in (Exit.NOT_CONNECTED, *retried) or time.monotonic() >= deadline:
            return done
        time.sleep(POLL_S)


def _expect(name: str, done: Done) -> None:
    if done.rc:
        raise ClientError(done.rc, f"{node_key(name)}: {done.reason}").quoting([done.remedy])
