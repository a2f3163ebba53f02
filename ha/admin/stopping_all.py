# SPDX-License-Identifier: GPL-2.0-or-later
"""Stops a whole cluster: first its resources, and then the other nodes. All functions raise ClientError."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Collection

from ha.admin.kit.peers import on_all
from ha.admin.lifecycle import Machines, active_nodes
from ha.attrd.model import STOPPING, WAS_IN_STANDBY
from ha.cib.language.ids import derive_id
from ha.cib.language.node_names import node_key
from ha.cib.language.xml_text import quoteattr
from ha.client.editing.editor import Editor
from ha.client.editing.transient import set_transient
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.outages.model import Harm
from ha.client.plan.model import Plan
from ha.client.plan.outcome import Progress
from ha.client.process.clock import wait_while
from ha.client.proposals import Goal, Proposal, Proposer, Result, TransientValue, commit, read_cluster
from ha.client.source.cib import connect
from ha.client.source.cluster_layer import current_view
from ha.client.source.workers import require_running_cluster
from ha.client.status.own_standby import has_transient_standby, nodes_in_stop_standby
from ha.crm.model.status import xpath_literal
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there, present_members
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

REPEAT_S = 2.0
EXIT_TIMEOUT_S = 15
"""How long a node's processes may take to end once it has left. A node of release 0.1.0 does not end by itself."""


def propose_emptying(root: Root, *, everywhere: bool) -> Proposal:
    """Return the plan for the resources when this node, or every node, is in standby."""
    require_running_cluster("stopping the cluster")
    proposer = Proposer(root)
    members = [each.name for each in present_members(proposer.editor.cluster)]
    names = members if everywhere else [root.node_name()]
    transient = [TransientValue(name, "standby", "on") for name in names]
    return proposer.propose(*(Goal("stopped", node=name) for name in names), transient=transient)


def plan_stop(root: Root, harms: Collection[Harm], *, everywhere: bool) -> Plan:
    """Return the plan for the stop of this node, or of all. If this node takes quorum with it, all resources stop."""
    ends_quorum = any(each.code == "quorum-lost" for each in harms)
    stops_all = everywhere or (ends_quorum and read_cluster(root).no_quorum_policy != "freeze")
    return propose_emptying(root, everywhere=stops_all).plan


def is_rest_of_interrupted_stop(root: Root) -> bool:
    """Return True if an earlier call has put all remaining members into standby, and too few are left for quorum.

    `stop_all_resources` has then done its work, and its write would be refused.
    """
    view = current_view(root)
    if view is None or view.quorate:
        return False
    return set(view.names()) <= set(map(node_key, nodes_in_stop_standby(read_cluster(root))))


def stop_all_resources(
    root: Root, *, timeout_s: float, on_progress: Callable[[Progress], None] | None = None
) -> Result:
    """Put all members into a standby that lasts until they leave, and wait until their resources have stopped.

    attrd writes one node at a time, and the scheduler would move resources to the nodes that are not written yet. So
    the values first go into the CIB in one write.
    """
    proposal = propose_emptying(root, everywhere=True)
    cib = connect(root, "ha")
    try:
        editor = Editor(cib)
        ids = {each.name: each.id for each in editor.cluster.nodes}
        states = "".join(_standby_state(ids[each.node]) for each in proposal.transient)
        for name, mark in stop_marks(editor.cluster, [each.node for each in proposal.transient]).items():
            set_transient(root, name, STOPPING, mark)
        return commit(
            root, proposal, timeout_s=timeout_s, on_progress=on_progress, force=True,  # the stop of all is asked for
            before=lambda: editor.write("modify", f"<status>{states}</status>", scope="status"),
        )  # fmt: skip
    finally:
        cib.close()


def stop_marks(cluster: Cluster, names: Collection[str]) -> dict[str, str]:
    """Return the value of STOPPING for each of these nodes, except those that an earlier stop has put into standby."""
    marked = set(nodes_in_stop_standby(cluster))
    return {
        name: WAS_IN_STANDBY if has_transient_standby(cluster, name) else "true" for name in names if name not in marked
    }


def end_stop_standby(root: Root, names: Collection[str]) -> bool:
    """End the standby in which an interrupted stop has left these nodes, and return True if there was any.

    One write of the CIB comes first, as in `stop_all_resources`, or all resources would start on the first node.
    """
    marked = [each for each in read_cluster(root).nodes if node_key(each.name) in names and STOPPING in each.attributes]
    own = [each for each in marked if each.attributes[STOPPING] != WAS_IN_STANDBY]
    if own:
        states = " or ".join(f"@id={xpath_literal(each.id)}" for each in own)
        pairs = f"/cib/status/node_state[{states}]/transient_attributes/instance_attributes/nvpair[@name='standby']"
        with contextlib.closing(connect(root, "ha")) as cib:
            Editor(cib).write("delete-all", "", xpath=pairs)
    for node in own:
        set_transient(root, node.name, "standby", None)
    for node in marked:
        set_transient(root, node.name, STOPPING, None)
    return bool(own)


def _standby_state(node_id: str) -> str:
    set_id = derive_id("status", node_id)
    pair = f'<nvpair id={quoteattr(derive_id(set_id, "standby"))} name="standby" value="on"/>'
    values = f"<instance_attributes id={quoteattr(set_id)}>{pair}</instance_attributes>"
    node = quoteattr(node_id)
    return f"<node_state id={node}><transient_attributes id={node}>{values}</transient_attributes></node_state>"


def stop_others(root: Root, machines: Machines, *, timeout_s: float) -> list[str]:
    """Stop the other members through the cluster, and return their names. `machines` ends those that stay up."""
    others = [name for name in active_nodes(root) if name != root.node_name()]
    if not haresources_mode(root):
        _shut_down(root, others, timeout_s)
        wait_while(lambda: set(others) & set(active_nodes(root)), EXIT_TIMEOUT_S)
    on_all(machines.stop, sorted(set(others) & set(active_nodes(root))))
    return others


def _shut_down(root: Root, names: list[str], timeout_s: float) -> None:
    """Request the shutdown of members, and wait until they have left.

    A new DC cancels the requests that were made for other nodes, so one that is missing from the CIB is repeated.
    """
    unrequested, due_at = names, time.monotonic()

    def still_online() -> str:
        nonlocal unrequested, due_at
        if unrequested and time.monotonic() >= due_at:
            for name in unrequested:
                set_transient(root, name, "shutdown", str(int(time.time())))
            due_at = time.monotonic() + REPEAT_S
        left = [each for each in read_cluster(root).nodes if node_key(each.name) in names and is_there(each)]
        unrequested = [each.name for each in left if not each.shutdown]
        return ", ".join(each.name for each in left)

    if late := wait_while(still_online, timeout_s):
        raise ClientError(Exit.TIMEOUT, f"{late} did not leave within {timeout_s:g} s", "see ha status")
