# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the status on this node: from the CIB, from the workers and from the configuration check."""

from __future__ import annotations

import os
import time
from collections.abc import Iterable, Iterator
from typing import TypeVar

from msgspec.structs import replace

from ha.apphbd.msg import Clients, GetClients
from ha.ccm.msg import GetMembership, GetRing, MembershipEvent, RingStatus
from ha.client.check import current_findings
from ha.client.cluster_layer import is_corosync, node_settings
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit
from ha.client.fencing import history
from ha.client.source.cib import chosen_file, read_cib
from ha.client.source.disks import disk_findings
from ha.client.source.tie_breaker import tie_breaker_findings
from ha.client.source.unknown_nodes import unknown_node_findings
from ha.client.status import local
from ha.client.status.absent_peer import newer_configurations
from ha.client.status.corosync import Corosync, link_problems, membership_problems
from ha.client.status.from_cib import status_of
from ha.client.status.haresources import status_of_pair
from ha.client.status.model import Links, Peer, Problem, Pulse, Restarting, Status, error, warning
from ha.crm.msg import GetState, State
from ha.haresources.msg import GetHolding, Holding
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.client import Connection, NotConnected
from ha.machine import Message
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import is_there, view_of
from ha.rmd.io.mode import ha_cf_directives, haresources_mode
from ha.rmd.msg import GetWorkers, Workers
from ha.root import Root
from ha.stonith.msg import FenceEvent

ANSWER_TIMEOUT_MS = 2_000
DC_TIMEOUT_MS = 500
"""How long to wait for the DC's answer. It is short, because the DC may just have failed."""
PULSE_TIMEOUT_MS = 1_000
DEFAULT_CLUSTER_NAME = "linux-ha"

M = TypeVar("M", bound=Message)


def read_status(root: Root) -> Status:
    """Return the cluster's status as this node sees it, or that of the file in CIB_file. Raises ClientError."""
    if chosen_file() is not None:
        cib = read_cib(root, "ha")
        cluster = _view(cib)
        corosync = Corosync() if cluster.options.cluster_infrastructure == "corosync" else None
        return _with_problems(status_of(cluster, None, corosync), [], _check_problems(root, cib, cluster))
    try:
        return _pair_status(root) if haresources_mode(root) else live_status(root, read_cib(root, "ha"))
    except (SourceError, NotConnected) as failure:
        code = failure.code if isinstance(failure, SourceError) else Exit.NOT_CONNECTED
        raise ClientError(code, f"{failure}{_hint(root, code, str(failure))}") from failure


def read_pulse(root: Root) -> Pulse:
    """Return the inputs of the status that can change while the CIB does not. It costs a few milliseconds.

    Raises ClientError if neither heartbeat nor rmd answers.
    """
    nodes = _ask(root, "heartbeat", GetNodes(), Nodes, PULSE_TIMEOUT_MS)
    if nodes is None and _ask(root, "rmd", GetWorkers(), Workers, PULSE_TIMEOUT_MS) is None:
        text = f"the cluster does not run on {root.node_name()}, or the node is frozen: heartbeat and rmd do not answer"
        raise ClientError(Exit.NOT_CONNECTED, text)
    lines = [] if nodes is None else nodes.nodes
    down = _down_workers(root, is_dc=False)
    manager: object = None
    if haresources_mode(root):
        manager = _ask(root, "haresources", GetHolding(), Holding, PULSE_TIMEOUT_MS)
    elif state := _ask(root, "crmd", GetState(request_id="pulse", node="dc"), State, DC_TIMEOUT_MS):
        manager = (state.dc, state.waits, [(loop.resource_id, loop.restarts) for loop in state.restart_loops])
    peers = tuple(Peer(line.node, line.kind, line.state, line.links) for line in lines)
    silences = [line.long_silence is None for line in lines]
    return Pulse(Links(root.node_name(), peers), (down, manager, silences, _corosync(root, down, PULSE_TIMEOUT_MS)))


def live_status(root: Root, cib: bytes) -> Status:
    """Return the status of the running cluster whose CIB has been read already. Raises ClientError."""
    cluster = _view(cib)
    is_dc = cluster.dc is not None and cluster.dc is cluster.node(root.node_name())
    down = _down_workers(root, is_dc=is_dc)
    corosync = _corosync(root, down)
    fences = {} if "stonithd" in down else _last_fences(root, cluster)
    has_tie_breaker = not cluster.quorate and any(line.name == "tie_breaker" for line in ha_cf_directives(root))
    status = status_of(cluster, fences, corosync, has_tie_breaker=has_tie_breaker)
    if corosync is not None and corosync.ring is not None and corosync.view is None:
        status = replace(status, quorum=False)  # the CIB is the last one that this node received as a member
    first = list(local.worker_problems(root, down))
    last = [] if corosync else [error(*found) for found in tie_breaker_findings(root)]
    last += newer_configurations(root.cib_dir)
    if "cib" not in down:
        last += (error(*found) for found in disk_findings(root))
    if "heartbeat" not in down:
        last += _peer_problems(root)
        is_whole = cluster.quorate and all(is_there(each) or each.is_remote_kind for each in cluster.nodes)
        if corosync is None and not is_whole:  # otherwise the packets are another cluster's
            last += (warning(*found) for found in unknown_node_findings(root))
    if "crmd" not in down and cluster.dc is not None:
        question = GetState(request_id=f"status-{os.urandom(8).hex()}", node="dc")
        state = _ask(root, "crmd", question, State, DC_TIMEOUT_MS)
        if state is None:
            text = f"the DC {cluster.dc.name} does not answer, so this status may be out of date"
            first.append(warning(text, "try again in a few seconds; if it persists, see: ha membership"))
        else:
            last += local.restart_problems(state.restart_loops)
            status = _with_dc_state(status, state)
    status = replace(status, cluster=status.cluster or _cluster_name(root))
    return _with_problems(status, first, (*last, *_check_problems(root, cib, cluster)))


def _pair_status(root: Root) -> Status:
    """Return the status of a two-node cluster in haresources mode. Raises NotConnected."""
    with Connection.open(root, "haresources", program="ha") as worker:
        holding = worker.ask(GetHolding(), ANSWER_TIMEOUT_MS)
    assert isinstance(holding, Holding), holding
    down = _down_workers(root, is_dc=False)
    last = (*(() if "heartbeat" in down else _peer_problems(root)), *_check_problems(root, None, None))
    return _with_problems(status_of_pair(holding, _cluster_name(root)), local.worker_problems(root, down), last)


def _view(cib: bytes) -> Cluster:
    try:
        return view_of(cib, int(time.time()))
    except CibError as failure:
        raise ClientError(Exit.CONFIGURATION, f"the CIB cannot be read: {failure}") from failure


def _with_problems(status: Status, first: Iterable[Problem], last: Iterable[Problem]) -> Status:
    """Add problems, drop those whose text is there already, and put errors before warnings."""
    by_text: dict[str, Problem] = {}
    for problem in (*first, *status.problems, *last):
        by_text.setdefault(problem.text, problem)
    return replace(status, problems=tuple(sorted(by_text.values(), key=lambda each: each.severity != "error")))


def _with_dc_state(status: Status, state: State) -> Status:
    restarting = tuple(
        Restarting(loop.resource_id, loop.node, loop.restarts, loop.within_ms, loop.failed_operation or None)
        for loop in state.restart_loops
    )
    return replace(status, restarting=restarting, waiting=state.waits)


def _check_problems(root: Root, cib: bytes | None, cluster: Cluster | None) -> Iterator[Problem]:
    """Yield the errors of `ha config check`, except the missing fence device, which `status_of` reports."""
    for finding in current_findings(root, cib, cluster):
        if finding.code != "no-fence-device":
            remedy = finding.remedy or "correct it, then: ha config check"
            if finding.checked_at and "ha config check" not in remedy:
                remedy += "; then check again: ha config check"
            yield Problem(finding.weight, finding.what, remedy, finding.checked_at or None)


def _ask(root: Root, worker: str, question: Message, kind: type[M], timeout_ms: int = ANSWER_TIMEOUT_MS) -> M | None:
    """Return the worker's answer, or None if none of this kind arrives in time."""
    try:
        with Connection.open(root, worker, program="ha", timeout_ms=timeout_ms) as link:
            answer = link.ask(question, timeout_ms)
    except NotConnected:
        return None
    return answer if isinstance(answer, kind) else None


def _down_workers(root: Root, *, is_dc: bool) -> dict[str, str]:
    workers = _ask(root, "rmd", GetWorkers(), Workers)
    down = local.down_workers(workers.workers, (), is_dc=is_dc) if workers else {"rmd": "not answering"}
    if "apphbd" in down:
        return down
    clients = _ask(root, "apphbd", GetClients(), Clients)
    return (local.down_workers((), clients.clients, is_dc=is_dc) if clients else {"apphbd": "not answering"}) | down


def _corosync(root: Root, down: dict[str, str], timeout_ms: int = ANSWER_TIMEOUT_MS) -> Corosync | None:
    """Return what ccm knows about corosync, or None on the built-in cluster layer."""
    if not is_corosync(root):
        return None
    ring = None if "ccm" in down else _ask(root, "ccm", GetRing(), RingStatus, timeout_ms)
    membership = None if ring is None else _ask(root, "ccm", GetMembership(), MembershipEvent, timeout_ms)
    return Corosync() if membership is None else Corosync(ring, membership.view)


def _peer_problems(root: Root) -> Iterator[Problem]:
    nodes = _ask(root, "heartbeat", GetNodes(), Nodes)
    if nodes is None:
        return local.worker_problems(root, {"heartbeat": "not answering"})
    if nodes.cluster_layer == "corosync":
        return link_problems(nodes.nodes)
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


def _hint(root: Root, code: int, text: str) -> str:
    """Return a second line for the message of a failed connection."""
    if code != Exit.NOT_CONNECTED or "no permission" in text:
        return ""
    workers = _ask(root, "rmd", GetWorkers(), Workers)
    if workers is not None and (down := local.down_workers(workers.workers, (), is_dc=False)):
        return "".join(f"\n  {problem.text}; {problem.remedy}" for problem in local.worker_problems(root, down))
    if workers is not None and (corosync := _corosync(root, {})) and (found := list(membership_problems(corosync))):
        return "".join(f"\n  {problem.text}; {problem.remedy}" for problem in found)
    return f"\n  to start this node: ha cluster start; if it should be running, see {root.log_dir}/rmd.log"
