# SPDX-License-Identifier: GPL-2.0-or-later
"""A fake of `ha.client.status.reading`: collects from the production cores what `ha status` asks them on a node.

The cores answer in one instant, so that the run of a seed stays as it is. A peer answers if it is in the node's view
and no cut is between them. Left out: apphbd, the fencing history, the tie-breaker's test, the check of an idle
disk and `ha config check`.
"""

from __future__ import annotations

from typing import TypeVar

from msgspec.structs import replace

from ha.ccm.msg import GetMembership, GetRing, GetVoting, MembershipEvent, RingStatus, Voting
from ha.cib.msg import GetStorage, Storage
from ha.client.forecast.digest import digest_of, is_at_rest, needs_forecast
from ha.client.forecast.making import make_forecast
from ha.client.forecast.settings import VoteQuorum, settings_of
from ha.client.source.member_reports import reports_from
from ha.client.status.corosync import Corosync
from ha.client.status.disks import disk_problems, faults_of
from ha.client.status.members import online_members
from ha.client.status.observations import Observations
from ha.client.status.startup import start_of
from ha.corosync.core.membership.operators import voting
from ha.crm.core.member.node_reports import DISKS, Answer, report_of
from ha.crm.msg import GetState, State
from ha.heartbeat.msg import GetNodes, Nodes
from ha.lib.machine import Client, Local, Message
from ha.lrm.msg import Account, Activities, GetAccount, GetActivities
from ha.pe.model.cluster import Cluster
from ha.rmd.msg import GetWorkers, Workers
from ha.sim import stack
from ha.sim.node import Node
from ha.sim.programs import ROOT_UID
from ha.sim.rings.service import corosync_of
from ha.sim.worker_files import recorded_faults
from ha.sim.workers import Setup
from ha.sim.world import World
from ha.stonith.msg import FencingStatus, GetFencingStatus

PROGRAM = Client(program="ha", serial=0, uid=ROOT_UID, gid=0, pid=1)
CRMD = Local("crmd")

M = TypeVar("M", bound=Message)


def observe(world: World, node: Node, members: list[str]) -> Observations:
    """Return what a program on this node learns from its workers and from these members."""
    membership = _ask(node, "ccm", GetMembership(), MembershipEvent)
    view = None if membership is None else membership.view
    peers = [name for name in (view.names() if view else ()) if world.are_connected(node.name, name)]
    states = {name: state for name in {node.name, *peers} if (state := _state_with_report(world, world.nodes[name]))}
    if node.name not in states:
        states = {}  # this node's crmd forwards the requests
    reports = reports_from(node.name, members, states, is_own_crmd_down="crmd" not in node.processes)
    storage = _ask(node, "cib", GetStorage(request_id=""), Storage)
    faults = faults_of(
        node.name, tuple(recorded_faults(node.host).values()), reports, storage.failing if storage else {}
    )
    return Observations(
        node=node.name,
        dc=states.get(states[node.name].dc) if states else None,
        fencing=_ask(node, "stonithd", GetFencingStatus(request_id=""), FencingStatus),
        reports=reports,
        causes=tuple(disk_problems(faults, view)),
        corosync=Corosync(_ask(node, "ccm", GetRing(), RingStatus), view) if _is_on_corosync(world) else None,
        has_tie_breaker=bool(world.options.get("tie_breaker")),
    )


def with_start(node: Node, cluster: Cluster, observed: Observations) -> Observations:
    """Add what `ha.client.status.startup.read_start` would return."""
    state = observed.dc or _ask(node, "crmd", GetState(request_id=""), State)
    start = start_of(cluster, state, _ask(node, "heartbeat", GetNodes(), Nodes))
    activities = _ask(node, "lrmd", GetActivities(), Activities) if start else None
    return observed if activities is not None and activities.resources else replace(observed, start=start)


def with_forecast(world: World, node: Node, cluster: Cluster, observed: Observations) -> Observations:
    """Add the forecast that `ha.client.rehearsal.background` would have stored for this cluster."""
    nodes, options = tuple(world.nodes), world.options
    ha_cf = stack.settings(Setup(node=node.name, nodes=nodes, boot_id="", options=options))
    corosync = VoteQuorum(stack.corosync_settings(nodes, options).two_node) if _is_on_corosync(world) else None
    membership = _ask(node, "ccm", GetMembership(), MembershipEvent)
    members, view = tuple(online_members(cluster)), None if membership is None else membership.view
    settings = settings_of(ha_cf, int(options.get("watchdog", 0)), corosync, members, view)
    forecast = None
    if needs_forecast(cluster) and is_at_rest(cluster):
        fencing = observed.fencing
        forecast = make_forecast(cluster, replace(settings, fencing=fencing), digest_of(cluster, fencing))
    return replace(observed, forecast=forecast, read_settings=lambda: settings)


def _is_on_corosync(world: World) -> bool:
    return world.options.get("ground", "heartbeat") != "heartbeat"


def _voting(world: World, node: Node) -> Voting | None:
    """Return ccm's answer. On corosync it would first wait for votequorum, which is asked directly instead."""
    if not _is_on_corosync(world):
        return _ask(node, "ccm", GetVoting(), Voting, CRMD)
    corosync = corosync_of(world)
    votes = corosync.votes_on(node.name) if "ccm" in node.processes else None
    return None if votes is None else voting(corosync.settings, votes)


def _state_with_report(world: World, node: Node) -> State | None:
    state = _ask(node, "crmd", GetState(request_id=""), State)
    if state is None:
        return None
    answers: dict[str, Answer | None] = {"rmd": _ask(node, "rmd", GetWorkers(), Workers, CRMD)}
    for worker in ("lrmd", "connectd") if "connectd" in node.processes else ("lrmd",):
        answers[worker] = _ask(node, worker, GetAccount(serial=0), Account, CRMD)
    answers[DISKS] = tuple(recorded_faults(node.host).values())
    asked = tuple(answers)
    answers |= {"heartbeat": _ask(node, "heartbeat", GetNodes(), Nodes, CRMD), "ccm": _voting(world, node)}
    return replace(state, report=report_of(asked, {name: each for name, each in answers.items() if each is not None}))


def _ask(node: Node, worker: str, question: Message, kind: type[M], sender: Client | Local = PROGRAM) -> M | None:
    process = node.processes.get(worker)
    return None if process is None else process.peek(sender, question, kind)
