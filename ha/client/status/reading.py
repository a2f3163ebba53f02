# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the status on this node: from the CIB, from the workers and from the configuration check."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TypeVar

from msgspec.structs import replace

from ha import __version__
from ha.apphbd.msg import Clients, GetClients
from ha.ccm.msg import GetMembership, GetRing, MembershipEvent, RingStatus, View
from ha.cib.language.node_names import node_key
from ha.client.check import shared_result
from ha.client.check.examination import current_findings
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit
from ha.client.fence_state import history
from ha.client.forecast import stored
from ha.client.forecast.settings import live_settings
from ha.client.problems import Problem, not_checked
from ha.client.source import alert_deliveries, shared_records
from ha.client.source.access import sees_whole_cib
from ha.client.source.cib import read_cib
from ha.client.source.cib_choice import chosen_file
from ha.client.source.cluster_layer import advice_on_setting_up, is_corosync, node_settings, peer_addresses
from ha.client.source.member_reports import MemberReport, member_reports
from ha.client.source.optional import ANSWER_TIMEOUT_MS, cib_errors, fencing_status, try_ask
from ha.client.source.tie_breaker import tie_breaker_findings
from ha.client.source.waits import dc_state
from ha.client.status import drills, local
from ha.client.status.absent_peer import newer_configurations
from ha.client.status.actions import is_slow
from ha.client.status.alerts import has_alerts
from ha.client.status.corosync import Corosync, membership_problems
from ha.client.status.disks import Faults, disk_problems, faults_of, warning_before_stop
from ha.client.status.failing_starts import failing_starts, read_evidence
from ha.client.status.haresources import status_of_pair
from ha.client.status.links import Reception, link_problems
from ha.client.status.members import online_members
from ha.client.status.model import Finding, Links, Peer, Pulse, Status
from ha.client.status.newcomers import configured_nodes, isolation_problems
from ha.client.status.node_checks import NO_ANSWER, node_check_findings
from ha.client.status.observations import Observations
from ha.client.status.readiness import readiness_of
from ha.client.status.startup import read_start
from ha.client.status.verdict import concluded, judge
from ha.crm.msg import State
from ha.haresources.msg import GetHolding, Holding
from ha.heartbeat.msg import GetNodes, GetStrangers, Nodes, Strangers
from ha.ipc.client import Connection, NotConnected
from ha.ipc.disk_files import read_faults
from ha.ipc.restrictions import are_files_closed
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import is_there, view_of
from ha.rmd.io.mode import ha_cf_directives, haresources_mode
from ha.rmd.msg import GetWorkers, Workers
from ha.root import Root
from ha.stonith.msg import FenceEvent

MEMBERS_TIMEOUT_MS = 2_000
"""The wait for all members together. It is a little longer than a crmd waits for its own workers."""
PULSE_TIMEOUT_MS = 1_000
DEFAULT_CLUSTER_NAME = "linux-ha"

T = TypeVar("T")


def read_status(root: Root) -> Status:
    """Return the cluster's status as this node sees it, or that of the file in CIB_file. Raises ClientError."""
    if chosen_file() is not None:
        cib = read_cib(root, "ha")
        cluster = _view(cib)
        corosync = Corosync() if cluster.options.cluster_infrastructure == "corosync" else None
        is_partial, found = not sees_whole_cib(root, cluster.document.root), _check_problems(root, cib, cluster)
        return judge(cluster, Observations(corosync=corosync, is_cib_partial=is_partial, other_findings=found))
    try:
        return _pair_status(root) if haresources_mode(root) else live_status(root, read_cib(root, "ha"))
    except (SourceError, NotConnected) as failure:
        code = failure.code if isinstance(failure, SourceError) else Exit.NOT_CONNECTED
        raise _with_hint(root, code, failure) from failure


def read_pulse(root: Root) -> Pulse:
    """Return this node's and the DC's inputs of the status that can change while the CIB does not. It is cheap.

    Raises ClientError if neither heartbeat nor rmd answers.
    """
    nodes = try_ask(root, "heartbeat", GetNodes(), Nodes, PULSE_TIMEOUT_MS)
    if nodes is None and try_ask(root, "rmd", GetWorkers(), Workers, PULSE_TIMEOUT_MS) is None:
        text = f"the cluster does not run on {root.node_name()}, or the node is frozen: heartbeat and rmd do not answer"
        raise ClientError(Exit.NOT_CONNECTED, text)
    lines = [] if nodes is None else nodes.nodes
    down = _down_workers(root, is_dc=False)
    manager: object = None
    if haresources_mode(root):
        manager = try_ask(root, "haresources", GetHolding(), Holding, PULSE_TIMEOUT_MS)
    elif state := dc_state(root):
        restarts = [(loop.resource_id, loop.restarts) for loop in state.restart_loops]
        slow = [(each.resource_id, 2 * each.age_ms > each.timeout_ms) for each in state.running if is_slow(each.age_ms)]
        stalls = [(each.cause, each.node) for each in state.stalls]
        manager = (state.dc, state.idle, state.waits, restarts, slow, stalls, state.peer_failure)
    peers = tuple(Peer(line.node, line.kind, line.state, line.links) for line in lines)
    silences = [(line.long_silence is None, line.is_new) for line in lines]
    disks = _disk_faults(root, {}, asks_cib="cib" not in down and not haresources_mode(root))
    records = "" if "attrd" in down or haresources_mode(root) else shared_records.digest(root, PULSE_TIMEOUT_MS)
    inputs = down, manager, silences, disks, records, _corosync(root, down, PULSE_TIMEOUT_MS)
    return Pulse(Links(root.node_name(), peers), inputs)


def live_status(root: Root, cib: bytes) -> Status:
    """Return the status of the running cluster whose CIB has been read already. Raises ClientError."""
    return status_of_view(root, cib, _view(cib))


def status_of_view(root: Root, cib: bytes, cluster: Cluster) -> Status:
    """Return the status of the running cluster, given its CIB and a fresh view of that. The view is used up."""
    observed = _observe(root, cib, cluster)
    status = judge(cluster, observed)
    if not status.nodes and observed.peers is not None and not observed.is_cib_partial:
        status = replace(status, nodes=configured_nodes(root.node_name(), observed.peers.nodes))
    return replace(status, cluster=status.cluster or _cluster_name(root))


def _observe(root: Root, cib: bytes, cluster: Cluster) -> Observations:
    """Ask this node's workers and the members. The requests that can wait for another node run in parallel."""
    own = cluster.node(root.node_name())
    down = _down_workers(root, is_dc=own is not None and own is cluster.dc)
    is_partial = not sees_whole_cib(root, cluster.document.root)
    members, has_dc = [] if is_partial else online_members(cluster), cluster.dc is not None
    with ThreadPoolExecutor(2) as pool:
        of_crmd = None if "crmd" in down else pool.submit(_ask_members, root, members, has_dc=has_dc)
        of_stonithd = None if "stonithd" in down else pool.submit(fencing_status, root)
        corosync = _corosync(root, down)
        peers = _peers(root, down)
        findings = (*_node_findings(root, cluster, down, corosync, peers), *_check_problems(root, cib, cluster))
    reports, dc = of_crmd.result() if of_crmd else ({}, None)
    fencing = of_stonithd.result() if of_stonithd else None
    faults = _disk_faults(root, reports, asks_cib="cib" not in down)
    disks = disk_problems(faults, _view_of_ccm(root) if faults and "ccm" not in down else None)
    if "crmd" not in down and (start := read_start(root, cluster, dc, reports, peers, is_partial=is_partial)):
        return Observations(
            node=root.node_name() if own is None else own.name, dc=dc, corosync=corosync, is_cib_partial=is_partial,
            start=start, causes=(*local.worker_problems(root, down), *disks), other_findings=findings,
        )  # fmt: skip
    drilled = () if is_partial or "attrd" in down else drills.read_findings(root, cluster, reports)
    evidence = None if is_partial else _records(down, partial(read_evidence, root))
    deliveries = partial(alert_deliveries.load, root, MEMBERS_TIMEOUT_MS)
    return Observations(
        node=root.node_name() if own is None else own.name,
        dc=dc,
        fencing=fencing,
        reports=reports,
        down=down,
        fences={} if fencing is None else _last_fences(root, cluster),
        corosync=corosync,
        peers=peers,
        has_tie_breaker=any(line.name == "tie_breaker" for line in ha_cf_directives(root)),
        deliveries=_records(down, deliveries) if has_alerts(cluster) and not is_partial else {},
        asked_at_ms=time.time_ns() // 1_000_000,
        is_cib_partial=is_partial,
        causes=(*local.worker_problems(root, down), *disks, *(() if is_partial else _isolation(root, cluster, peers))),
        other_findings=findings,
        readiness=() if is_partial else (*_node_checks(root, cluster, reports, down, findings), *drilled),
        forecast=None if is_partial else _records(down, partial(stored.load, root)),
        failing_starts=() if evidence is None else failing_starts(cluster, evidence),
        read_settings=partial(live_settings, root, cluster),
    )


def _node_checks(
    root: Root, cluster: Cluster, reports: dict[str, MemberReport], down: dict[str, str], own: Iterable[Finding]
) -> Iterable[Finding]:
    """Return what the nodes' configuration checks add to this node's `own` findings."""
    records = _records(down, partial(shared_result.load, root))
    errors = {each.id for each in own if isinstance(each, Problem) and each.severity == "error"}
    return [NO_ANSWER] if records is None else node_check_findings(cluster, root.node_name(), records, reports, errors)


def disk_warnings(root: Root, leaving: Iterable[str]) -> list[str]:
    """Return what the cluster would lose, because of a failing disk, while one of these nodes is stopped."""
    view = _view_of_ccm(root)
    reports = {} if view is None else member_reports(root, view.names(), MEMBERS_TIMEOUT_MS)
    faults = _disk_faults(root, reports, asks_cib=view is not None)
    return [text for node in leaving if (text := warning_before_stop(node, faults, view))]


def _disk_faults(root: Root, reports: dict[str, MemberReport], *, asks_cib: bool) -> Faults:
    by_key = {node_key(name): report for name, report in reports.items()}
    return faults_of(root.node_name(), read_faults(root), by_key, cib_errors(root) if asks_cib else {})


def _records(down: dict[str, str], load: Callable[[], T]) -> T | None:
    """Return shared records, or None if attrd does not answer."""
    try:
        return None if "attrd" in down else load()
    except ClientError:
        return None


def _view_of_ccm(root: Root) -> View | None:
    membership = try_ask(root, "ccm", GetMembership(), MembershipEvent)
    return None if membership is None else membership.view


def _ask_members(root: Root, members: list[str], *, has_dc: bool) -> tuple[dict[str, MemberReport], State | None]:
    """Return the members' reports, and then the DC's state, which shows whether anything has changed meanwhile."""
    reports = member_reports(root, members, MEMBERS_TIMEOUT_MS, with_links=True, with_votes=True)
    state = dc_state(root) if has_dc else None
    return reports, state if state is not None and state.fsm else None


def _node_findings(
    root: Root, cluster: Cluster, down: dict[str, str], corosync: Corosync | None, peers: Nodes | None
) -> Iterator[Finding]:
    """Yield the problems of this node's tie-breaker, saved configurations and peers."""
    if are_files_closed(root):
        text = "this node's state files, such as the tie-breaker's, can be read only by root while enable-acl is set"
        yield not_checked("state-files-closed", [root.node_name()], text)
    if corosync is None:
        yield from tie_breaker_findings(root)
    yield from newer_configurations(root.node_name(), root.cib_dir)
    if "heartbeat" not in down:
        yield from _peer_problems(root, peers)
        is_whole = cluster.quorate and all(is_there(each) or each.is_remote_kind for each in cluster.nodes)
        # In a whole cluster, the rejected packets are another cluster's.
        if corosync is None and not is_whole and (answer := try_ask(root, "heartbeat", GetStrangers(), Strangers)):
            yield from local.rejection_problems(root, answer)


def _pair_status(root: Root) -> Status:
    """Return the status of a two-node cluster in haresources mode. Raises NotConnected."""
    with Connection.open(root, "haresources", program="ha") as worker:
        holding = worker.ask(GetHolding(), ANSWER_TIMEOUT_MS)
    assert isinstance(holding, Holding), holding
    down = _down_workers(root, is_dc=False)
    peers = _peers(root, down)
    receptions = {} if peers is None else {holding.node: Reception(tuple(peers.nodes), peers.media)}
    links = link_problems(receptions, is_corosync=False)
    last = (*(() if "heartbeat" in down else _peer_problems(root, peers)), *links, *_check_problems(root, None, None))
    status = status_of_pair(holding, _cluster_name(root))
    nodes = tuple(replace(each, release=__version__) if each.name == holding.node else each for each in status.nodes)
    text = f"without a CRM, no resource is monitored, and the workers on {holding.peer} cannot be asked"
    unchecked = not_checked("haresources-mode", (), text, among=[holding.peer])
    causes = (*local.worker_problems(root, down), *disk_problems(_disk_faults(root, {}, asks_cib=False), None))
    status = concluded(replace(status, nodes=nodes), (*causes, *status.problems, *last, unchecked))
    return replace(status, readiness=readiness_of(status, is_complete=False))


def _view(cib: bytes) -> Cluster:
    with ClientError.wrapping(CibError, Exit.CONFIGURATION, "the CIB cannot be read: "):
        return view_of(cib, int(time.time()))


def _check_problems(root: Root, cib: bytes | None, cluster: Cluster | None) -> tuple[Problem, ...]:
    """Return the errors of `ha config check`, except a missing fence device and disks, which have their own."""
    found = current_findings(root, cib, cluster)
    return tuple(_with_next_step(each) for each in found if each.code not in ("no-fence-device", "disk"))


def _with_next_step(found: Problem) -> Problem:
    is_stored = found.checked_at_s and found.code != "outdated"
    again = "; then check again: ha config check" if is_stored else ""
    return replace(found, remedy=found.remedy + again if found.remedy else "correct it, then: ha config check")


def _down_workers(root: Root, *, is_dc: bool) -> dict[str, str]:
    workers = try_ask(root, "rmd", GetWorkers(), Workers)
    down = local.down_workers(workers.workers, (), is_dc=is_dc) if workers else {"rmd": "not answering"}
    if "apphbd" in down:
        return down
    clients = try_ask(root, "apphbd", GetClients(), Clients)
    return (local.down_workers((), clients.clients, is_dc=is_dc) if clients else {"apphbd": "not answering"}) | down


def _corosync(root: Root, down: dict[str, str], timeout_ms: int = ANSWER_TIMEOUT_MS) -> Corosync | None:
    """Return what ccm knows about corosync, or None on the built-in cluster layer."""
    if not is_corosync(root):
        return None
    ring = None if "ccm" in down else try_ask(root, "ccm", GetRing(), RingStatus, timeout_ms)
    membership = None if ring is None else try_ask(root, "ccm", GetMembership(), MembershipEvent, timeout_ms)
    return Corosync() if membership is None else Corosync(ring, membership.view)


def _peers(root: Root, down: dict[str, str]) -> Nodes | None:
    return None if "heartbeat" in down else try_ask(root, "heartbeat", GetNodes(), Nodes)


def _isolation(root: Root, cluster: Cluster, peers: Nodes | None) -> Iterator[Problem]:
    if peers is not None and not cluster.nodes:
        yield from isolation_problems(root.node_name(), peers.nodes, peer_addresses(root, peers))


def _peer_problems(root: Root, nodes: Nodes | None) -> Iterator[Problem]:
    if nodes is None:
        return local.worker_problems(root, {"heartbeat": "not answering"})
    return local.silence_problems(root, nodes.nodes)


def _last_fences(root: Root, cluster: Cluster) -> dict[str, FenceEvent]:
    """Return the last confirmed fencing of each node, if any node is offline and stonithd answers."""
    if all(node.online for node in cluster.nodes):
        return {}
    try:
        events = history.ask(root, "ha")
    except history.HistoryError:
        return {}
    return {event.target: event for event in reversed(events) if event.state == "success" and event.action != "on"}


def _cluster_name(root: Root) -> str:
    if is_corosync(root):
        try:
            return node_settings(root).cluster
        except ClientError:
            return ""  # the configuration check reports the file's mistake
    return next((line.value for line in ha_cf_directives(root) if line.name == "cluster"), DEFAULT_CLUSTER_NAME)


def _with_hint(root: Root, code: int, failure: SourceError | NotConnected) -> ClientError:
    """Return the error for a status that cannot be read. For a failed connection, further lines give the cause."""
    refusal = failure if isinstance(failure, NotConnected) else failure.__cause__
    if code != Exit.NOT_CONNECTED or isinstance(refusal and refusal.__cause__, PermissionError):
        return ClientError(code, str(failure))
    found: list[Problem] = []
    if (workers := try_ask(root, "rmd", GetWorkers(), Workers)) is not None:
        found += local.worker_problems(root, local.down_workers(workers.workers, (), is_dc=False))
        found = found or list(membership_problems(root.node_name(), _corosync(root, {}) or Corosync()))
    start = f"to start this node: ha cluster start; if it should be running, see {root.log_dir}/rmd.log"
    start = advice_on_setting_up(root) or start
    lines = [f"{each.text}; {each.remedy}" for each in found] or [start]
    remedies = [each.remedy for each in found] or [start]
    return ClientError(code, "\n  ".join((str(failure), *lines))).quoting([failure.remedy, *remedies])
