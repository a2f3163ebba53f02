# SPDX-License-Identifier: GPL-2.0-or-later
"""The status of a node that has just started, while its CIB still has the state from before.

Problem. After a power cut, the CIB comes from the disk. It shows nodes as online and resources as running until a DC
has corrected it, which waits for absent nodes (`initdead`).

Rule. While the crmd reports its startup, a node's entry counts only once that node has reported to the DC. A node that
has started alone cannot tell a power cut from a broken network, so it claims nothing about the others. If lrmd has
active resources, only the crmd has restarted, and the CIB counts as usual.
"""

from __future__ import annotations

import copy
from collections.abc import Collection, Mapping

from lxml import etree
from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.cib.model.version import version_of
from ha.client.problems import Problem, error, not_checked
from ha.client.source.crmd_state import BRIEF_TIMEOUT_MS, crmd_state
from ha.client.source.member_reports import MemberReport
from ha.client.source.optional import ANSWER_TIMEOUT_MS, try_ask
from ha.client.source.workers import ask_if_running
from ha.client.status.links import ALIVE
from ha.client.status.members import online_members
from ha.client.status.model import NodeStatus, ResourceStatus, Start, Status
from ha.config.name_lists import listed
from ha.crm.msg import GetState, Startup, State
from ha.heartbeat.msg import GetNodes, Nodes
from ha.lrm.msg import Activities, GetActivities
from ha.pe.model.cluster import Cluster
from ha.pe.view import view_of
from ha.root import Root

CODE = "cluster-starting"
UNCHECKED = not_checked("starting", (), "the cluster's state is checked when this node has finished starting")
_PENDING = {"in_ccm": "true", "crmd": "online", "join": "pending", "expected": "down"}


def read_start(
    root: Root,
    cluster: Cluster,
    dc: State | None,
    reports: Mapping[str, MemberReport],
    peers: Nodes | None,
    *,
    is_partial: bool,
) -> Start | None:
    """Return the result of `start_of`. A cluster that is not starting costs no request while its DC answers."""
    node = root.node_name()
    own = next((each for name, each in reports.items() if node_key(name) == node), None)
    state = dc or (own.state if own else None)
    if state is None and own is None:
        state = ask_if_running(root, "crmd", State, lambda name: GetState(request_id=name), ANSWER_TIMEOUT_MS)
    return _unless_resources_run(root, start_of(cluster, state, peers, is_partial=is_partial))


def ask_for_start(root: Root, cluster: Cluster) -> Start | None:
    """Like `read_start`, for a tool that has asked no worker yet.

    Agents call such tools often, also during a failover. So the DC is asked only while a member is silent, and briefly.
    """
    state, peers = crmd_state(root), try_ask(root, "heartbeat", GetNodes(), Nodes, BRIEF_TIMEOUT_MS)
    own = root.node_name()
    is_one_silent = peers is not None and not {own, *_alive(peers)}.issuperset(map(node_key, online_members(cluster)))
    if is_one_silent and state is None:  # the cib answers before the crmd does
        state = State(request_id="", node=own, fsm="S_STARTING", startup=Startup())
    elif is_one_silent and state is not None and state.dc not in ("", state.node):
        state = crmd_state(root, "dc") or state
    return _unless_resources_run(root, start_of(cluster, state, peers))


def _unless_resources_run(root: Root, start: Start | None) -> Start | None:
    activities = try_ask(root, "lrmd", GetActivities(), Activities) if start else None
    return None if activities is not None and activities.resources else start


def _alive(peers: Nodes | None) -> set[str]:
    return {line.node for line in (peers.nodes if peers else ()) if line.state in ALIVE}


def start_of(cluster: Cluster, state: State | None, peers: Nodes | None, *, is_partial: bool = False) -> Start | None:
    """Return the start if the CIB may show what no longer runs. `state` is that of the DC, or else of this node."""
    if state is None:
        return None
    startup = state.startup
    if cluster.document.root.attrib and _was_read_too_early(cluster, state):
        startup = replace(startup or Startup(), reported=())
    if startup is None:
        return None
    is_stale = any(node_key(name) not in startup.reported for name in online_members(cluster))
    if not (is_stale or (is_partial and (startup.awaited or not startup.reported))):
        return None
    alive = _alive(peers)
    return Start(
        dc=state.dc,
        has_quorum=startup.has_quorum,
        reported=startup.reported,
        alive=tuple(sorted(alive)),
        awaited=tuple(name for name in startup.awaited if name not in alive),
        wait_ms=startup.wait_ms,
    )


def _was_read_too_early(cluster: Cluster, state: State) -> bool:
    """Return True if the DC has corrected the CIB between the moment when that was read and its answer."""
    corrected = state.version if state.startup else state.first_version
    if corrected is None or state.version is None:
        return False
    return version_of(cluster.document.root) < corrected <= state.version


def without_stored_state(cluster: Cluster, start: Start, own: str) -> Cluster:
    """Return the cluster as Pacemaker shows one that starts: no DC, and no state of nodes that have not reported.

    Such a node is pending if packets arrive from it, and otherwise unclean.
    """
    cib = copy.deepcopy(cluster.document.root)
    etree.strip_attributes(cib, "dc-uuid")
    cib.set("have-quorum", str(int(start.has_quorum)))
    for status in cib.findall("status"):
        for state in status.findall("node_state"):
            name = state.get("uname", "")
            if node_key(name) in start.reported:
                continue
            status.remove(state)
            if node_key(name) in (own, *start.alive):
                etree.SubElement(status, "node_state", {"id": state.get("id", ""), "uname": name, **_PENDING})
    return view_of(etree.tostring(cib), cluster.now)


def while_starting(stored: Status, start: Start, own: str) -> Status:
    """Return the status without what only the stored CIB claims, and with the start as its only problem."""
    nodes = tuple(_node(each, start, own) for each in stored.nodes)
    reported = {each.name for each in nodes if node_key(each.name) in start.reported}
    resources = tuple(_resource(each, reported, own) for each in stored.resources)
    dc = next((each.name for each in nodes if node_key(each.name) == start.dc), start.dc or None)
    is_down = start.has_quorum and bool(reported) and not any(each.running for each in resources)
    return Status(
        cluster=stored.cluster,
        quorum=start.has_quorum,
        dc=dc,
        nodes=nodes,
        resources=resources,
        problems=(_problem(start, is_down=is_down),),
        cluster_layer=stored.cluster_layer,
    )


def _node(node: NodeStatus, start: Start, own: str) -> NodeStatus:
    if node_key(node.name) in start.reported:
        return node
    is_up = node.name == own or node_key(node.name) in start.alive
    return NodeStatus(node.name, "pending" if is_up else "offline", kind=node.kind)


def _resource(resource: ResourceStatus, reported: Collection[str], own: str) -> ResourceStatus:
    """Return a resource as far as it is known. This node runs none, and another may if it has not reported."""
    if running := tuple(name for name in resource.nodes if name in reported):
        count = min(resource.running, len(running))
        promoted = tuple(name for name in resource.promoted if name in reported)
        return replace(resource, nodes=running, promoted=promoted, running=count, differing=())
    last_seen = tuple(name for name in resource.nodes if name != own)
    return replace(
        resource, state="unknown" if last_seen else "stopped", nodes=last_seen, promoted=(), running=0, differing=()
    )


def _problem(start: Start, *, is_down: bool) -> Problem:
    names = listed(start.awaited)
    if not start.awaited:
        text = "this node is starting: it runs no resource, and does not know yet what the other nodes run"
        return error(CODE, (), text, "wait a few seconds; if it persists, see: ha log show")
    wait = f"it waits for {names} for up to {-(-start.wait_ms // 1000)} s (initdead)"
    if is_down:
        text = f"the cluster is starting, and runs no resource: {wait}"
    else:
        text = f"this node is starting, and runs no resource: {wait}; nothing runs at all, unless on another node"
        text += " that has stayed up"
    return error(CODE, (), text, f"start {names}, or repair the network", among=start.awaited)
