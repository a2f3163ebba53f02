# SPDX-License-Identifier: GPL-2.0-or-later
"""The metrics that come from this node's workers.

All workers are queried in parallel, so a hung one does not delay the others. A worker that does not answer in time is 0
in ha_up, and its metrics are left out.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from ha.apphbd.msg import ClientLine, Clients, GetClients
from ha.ccm.model import quorum
from ha.ccm.msg import GetMembership, MembershipEvent, RingStatus, View
from ha.cib.msg import GetStorage, Storage
from ha.client.metrics import group_families
from ha.client.metrics.family import Family, duration_families, single_value
from ha.crm.msg import GetState, State
from ha.haresources.msg import GetHolding, Holding
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.client import Connection, NotConnected
from ha.ipc.links import ACCEPTS_PROGRAMS, WORKERS
from ha.lib.machine import Message
from ha.rmd.msg import GetWorkers, Workers
from ha.root import Root
from ha.stonith.msg import FenceHistory, GetFenceHistory

ANSWER_TIMEOUT_MS = 2_000
"""The timeout for connecting to a worker, and again for its answer. Prometheus allows 10 s for a whole scrape."""
ASKED = tuple(worker for worker in WORKERS if worker in ACCEPTS_PROGRAMS)
STATES = ("starting", "well", "late", "hung")
"""The states of an apphbd client, from best to worst. A `starting` client has not sent a heartbeat yet."""
_REQUESTS: dict[str, Message] = {
    "apphbd": GetClients(),
    "rmd": GetWorkers(),
    "cib": GetStorage(request_id="metrics"),
    "heartbeat": GetNodes(),
    "ccm": GetMembership(),
    "crmd": GetState(request_id="metrics"),
    "stonithd": GetFenceHistory(request_id="metrics"),
    "haresources": GetHolding(),
}

M = TypeVar("M", bound=Message)


def ask_all(root: Root, workers: Sequence[str] = ASKED) -> dict[str, Message | None]:
    """Query the workers in parallel, and return the answers by worker. Workers that do not respond are left out.

    The answer is None for a worker that is only checked by connecting to it.
    """
    with ThreadPoolExecutor(len(workers)) as pool:
        asked = {worker: pool.submit(_ask, root, worker) for worker in workers}
    return {worker: answer for worker, (lives, answer) in ((w, f.result()) for w, f in asked.items()) if lives}


def _ask(root: Root, worker: str) -> tuple[bool, Message | None]:
    try:
        with Connection.open(root, worker, program="ha", timeout_ms=ANSWER_TIMEOUT_MS) as link:
            return True, link.ask(_REQUESTS[worker], ANSWER_TIMEOUT_MS) if worker in _REQUESTS else None
    except NotConnected:
        return False, None


def families_of(
    answers: dict[str, Message | None], sources: dict[str, bool], asked: Sequence[str] = ASKED,
    *, ring: RingStatus | None = None,
) -> Iterator[Family]:  # fmt: skip
    """Yield ha_up and the metrics in the workers' answers. `sources` maps each other source to whether it was read.

    On corosync, `sources` has "corosync", and its quorum and votes come from `ring`.
    """
    up = Family("ha_up", "Whether a worker of this node answers, or a source of these metrics could be read.")
    for worker in asked:
        up.add(worker in answers, module=worker)
    for source, was_read in sources.items():
        up.add(was_read, module=source)
    yield up
    membership, nodes = _of(answers, "ccm", MembershipEvent), _of(answers, "heartbeat", Nodes)
    if "corosync" in sources:
        yield from _on_corosync(membership, nodes, ring)
    else:
        yield from _on_heartbeat(membership, nodes)
    if (state := _of(answers, "crmd", State)) is not None:
        yield from _crmd(state)
    if (holding := _of(answers, "haresources", Holding)) is not None:
        yield from group_families.families_of(holding)
    if (history := _of(answers, "stonithd", FenceHistory)) is not None:
        yield _last_fencing(history)
    if (storage := _of(answers, "cib", Storage)) is not None:
        failing = Family("ha_cib_disk_failing", "The nodes that cannot write the CIB to their disks; always 1.")
        for node in storage.failing:
            failing.add(1, node=node)
        yield failing
        help = "How many nodes cannot write the CIB to their disks."
        yield single_value("ha_cib_disks_failing", help, len(storage.failing))
    if (clients := _of(answers, "apphbd", Clients)) is not None:
        yield from _clients(clients.clients)
    if (workers := _of(answers, "rmd", Workers)) is not None:
        restarts = Family("ha_worker_restarts", "How often rmd has restarted a worker.", "counter")
        for line in workers.workers:
            restarts.add(line.restarts, module=line.worker)
        yield restarts


def is_cib_current(answers: dict[str, Message | None]) -> bool:
    """Return True if this node's CIB follows the cluster: the workers that update it answer, and there is a DC."""
    state = _of(answers, "crmd", State)
    return state is not None and bool(state.dc) and all(worker in answers for worker in ("heartbeat", "ccm", "cib"))


def is_starting(answers: dict[str, Message | None]) -> bool:
    """Return True if this node's crmd has just started, and has not found a DC yet."""
    state = _of(answers, "crmd", State)
    return state is not None and state.startup is not None


def _of(answers: dict[str, Message | None], worker: str, kind: type[M]) -> M | None:
    """Return the worker's answer, or None if there is none or it has another type, as from another release."""
    answer = answers.get(worker)
    return answer if isinstance(answer, kind) else None


def _on_heartbeat(event: MembershipEvent | None, nodes: Nodes | None) -> Iterator[Family]:
    """Yield the membership, and the ha_cluster_corosync families as corosync would have them."""
    if event is not None:
        yield _quorate("ha_membership_quorate", event)
        yield _quorate("ha_cluster_corosync_quorate", event)
        yield from _membership(event)
        if event.view is not None and event.view.votes:
            yield _votes_of_view(event.view)
    if nodes is not None:
        yield _ring_errors(nodes)


def _on_corosync(event: MembershipEvent | None, nodes: Nodes | None, ring: RingStatus | None) -> Iterator[Family]:
    """Yield the membership, and the ha_cluster_corosync families from corosync's own figures."""
    if event is not None:
        yield _quorate("ha_membership_quorate", event)
        yield from _membership(event)
    if ring is None:
        return
    yield single_value("ha_cluster_corosync_quorate", "Whether this node's corosync has quorum.", ring.quorate)
    if ring.expected_votes:
        yield _quorum_votes(ring.expected_votes, ring.total_votes, ring.quorum)
    if nodes is None or ring.unavailable:
        return
    yield _ring_errors(nodes)
    members = Family("ha_cluster_corosync_member_votes", "The votes of each node in corosync's ring.")
    votes = {} if event is None or event.view is None else event.view.votes
    for line in nodes.nodes:
        if line.node in ring.nodes and line.node in votes:
            members.add(votes[line.node], node=line.node, node_id=str(line.node_id))
    yield members


def _quorate(name: str, event: MembershipEvent) -> Family:
    is_quorate = event.view is not None and event.view.quorate
    return single_value(name, "Whether this node is in a view with quorum.", is_quorate)


def _membership(event: MembershipEvent) -> Iterator[Family]:
    help = "Whether a member of the current view is silent, which delays new actions."
    yield single_value("ha_membership_in_doubt", help, event.event == "NOT_PRIMARY")
    number = event.view.id.instance if event.view is not None else 0
    yield single_value("ha_membership_view", "The number of the current view, 0 without one.", number)
    member = Family("ha_membership_member", "The members of the current view; always 1.")
    for name in event.view.names() if event.view is not None else ():
        member.add(1, node=name)
    yield single_value("ha_membership_members", "How many members the current view has.", len(member.samples))
    yield member


def _votes_of_view(view: View) -> Family:
    """Return the votes as corosync-quorumtool counts them, which gives two equal nodes a quorum of 1."""
    expected = sum(view.votes.values())
    needed = 1 if isinstance(quorum.choose(view.votes), quorum.TwoNode) else expected // 2 + 1
    return _quorum_votes(expected, sum(view.votes.get(name, 0) for name in view.names()), needed)


def _quorum_votes(expected: int, total: int, needed: int) -> Family:
    family = Family(
        "ha_cluster_corosync_quorum_votes", "The votes of all nodes, of the members, and needed for quorum."
    )
    family.add(expected, type="expected_votes")
    family.add(expected, type="highest_expected")
    family.add(total, type="total_votes")
    family.add(needed, type="quorum")
    return family


def _ring_errors(nodes: Nodes) -> Family:
    family = Family("ha_cluster_corosync_ring_errors", "How many media do not reach another node that is alive.")
    peers = [line for line in nodes.nodes if line.kind == "normal" and line.state in ("up", "active")]
    family.add(len({link for line in peers for link, is_up in line.links.items() if not is_up}))
    return family


def _crmd(state: State) -> Iterator[Family]:
    yield single_value("ha_crmd_is_dc", "Whether this node is the DC.", state.dc == state.node and bool(state.dc))
    yield single_value("ha_crmd_has_dc", "Whether this node knows a DC.", bool(state.dc))
    yield single_value("ha_crmd_idle", "Whether there is nothing to do for the crmd of this node.", state.idle)


def _last_fencing(history: FenceHistory) -> Family:
    family = Family(
        "ha_fencing_last_timestamp_seconds",
        "When fencing of a node last succeeded and last failed, in Unix seconds. Unfencing is not included.",
        unit="seconds",
    )
    ended = (event for event in history.events if event.state != "pending" and event.action != "on")
    last = {(event.target, event.state): event.at_s for event in sorted(ended, key=lambda event: event.at_s)}
    for (target, result), at_s in last.items():
        family.add(at_s, node=target, result=result)
    return family


def _clients(lines: list[ClientLine]) -> Iterator[Family]:
    """Yield the state and heartbeat age of each apphbd client. Of several with one name, the worst is reported."""
    worst: dict[tuple[str, str], ClientLine] = {}
    for line in sorted(lines, key=lambda line: (STATES.index(line.state), line.silent_ms)):
        worst[line.module, line.kind] = line
    states = Family("ha_worker_state", "How well apphbd finds a client; one line for each state, 1 for what holds.")
    silent = []
    for (module, kind), line in sorted(worst.items()):
        for state in STATES:
            states.add(state == line.state, module=module, kind=kind, state=state)
        silent.append((line.silent_ms, {"module": module, "kind": kind}))
    yield states
    yield from duration_families("ha_worker_silent", "Time since the last beat of a client.", silent)
