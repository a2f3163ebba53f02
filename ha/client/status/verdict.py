# SPDX-License-Identifier: GPL-2.0-or-later
"""The one verdict on a cluster's health, for `ha status`, the HTTP API, the metrics, the console and the simulator.

Problem. A list of known symptoms makes an unknown fault look like health.

Rule. The verdict is "well" only if these conditions were checked and hold, and there is no other problem:

    scheduler   it has nothing left to do, and nothing that it cannot do            scheduling
                and the DC makes progress                                           stalls
    fencing     every node that may run resources can be fenced                     fenceability
    monitors    every wanted resource runs, and lrmd has run its monitors lately    resources, monitors
    workers     the workers of every node are up                                    members
    readiness   every service would survive the loss of any one node                readiness

A condition that could not be checked is listed as such. An accepted warning does not count.
All functions here are pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from ha.cib.language.acceptances import Acceptance, acceptances_in
from ha.cib.language.node_names import node_key
from ha.cib.model.version import version_of
from ha.client.problems import Check, Problem, Unchecked, distinct, not_checked, numbered, warning
from ha.client.source.hidden_parts import hidden_parts
from ha.client.status import local, startup
from ha.client.status.accepted import set_aside
from ha.client.status.actions import slow_actions, slow_stop_problems
from ha.client.status.corosync import membership_problems
from ha.client.status.drills import EXCUSED
from ha.client.status.fenceability import fencing_findings
from ha.client.status.from_cib import status_of
from ha.client.status.hidden import hidden_findings, without_hidden
from ha.client.status.losses import LossCheck
from ha.client.status.members import member_findings
from ha.client.status.model import Finding, Restarting, Start, Status, Verdict
from ha.client.status.monitors import monitor_findings
from ha.client.status.observations import Observations
from ha.client.status.own_standby import with_own_standbys
from ha.client.status.readiness import NO_ANSWER, readiness_findings, readiness_of
from ha.client.status.scheduling import retry_problems, run_scheduler, scheduler_problems, with_retries
from ha.client.status.stalls import stall_problems
from ha.crm.msg import RestartLoop
from ha.pe.core.status.failcounts import base_name
from ha.pe.model.cluster import Cluster

FILE = not_checked(
    "cib-file-only", (), "a CIB file does not show whether workers and monitors run, and whether fence devices work"
)
PARTIAL = not_checked(
    "cib-partial",
    (),
    "ACLs may hide a part of the CIB from this user, so the scheduler, fencing, monitors and the workers of other "
    "nodes cannot be checked",
)


def judge(cluster: Cluster, observed: Observations) -> Status:
    """Return the status of a cluster with its verdict, as of the time `cluster.now`.

    `cluster` must come fresh from `ha.pe.view.view_of`, and is of no use afterwards, because it is scheduled.
    """
    status = status_of(
        cluster, observed.fences, observed.corosync, has_tie_breaker=observed.has_tie_breaker, dc=observed.dc,
        missing_proof=observed.fencing.missing_proof if observed.fencing else None, node=observed.node or "",
    )  # fmt: skip
    acceptances = acceptances_in(cluster.options.others(), cluster.now).values()
    if observed.start is not None:
        return _of_start(status, observed.start, observed, acceptances)
    status = _with_observations(status, observed)
    hidden = hidden_parts(cluster) if observed.is_cib_partial else None
    status = status if hidden is None else without_hidden(status, hidden)
    found: list[Finding] = [*observed.causes, *stall_problems(observed), *_dc_findings(status, observed)]
    workers = [] if observed.is_cib_partial else list(_of_check("workers", member_findings(cluster, observed)))
    fencing = [] if observed.is_cib_partial else list(_of_check("fencing", fencing_findings(cluster, observed)))
    found += (*workers, *status.problems, *fencing)
    readiness = list(_of_check("readiness", readiness_findings(cluster, observed)))
    losses = LossCheck(cluster, observed)
    if hidden is not None:
        found += (*hidden_findings(status, hidden), PARTIAL)
    else:
        status = replace(status, actions=slow_actions(observed))
        found += slow_stop_problems(cluster, status.actions)
        is_settled = _is_settled(cluster, observed)
        run = run_scheduler(cluster)
        status = with_retries(replace(status, planned=len(run.work)), run)
        found += retry_problems(run)
        found += _of_check("scheduler", scheduler_problems(run, status, is_settled=is_settled))
        found += _of_check("monitors", monitor_findings(run, observed, is_settled=is_settled))
    found += local.restart_problems(_restart_loops(status, observed))
    outlook = losses.outlook(is_busy=status.is_busy)
    readiness[:0] = _of_check("readiness", outlook.findings)
    found = with_own_standbys(cluster, [*found, *observed.other_findings, *readiness])
    status = concluded(replace(status, losses=outlook.losses), found, acceptances)
    if observed.is_cib_partial:  # another acceptance may name a hidden resource, whose warning only seems absent
        status = replace(status, accepted=tuple(each for each in status.accepted if each.problem is not None))
    sees_all = observed.node is not None and not observed.is_cib_partial
    gaps = [each for each in (*workers, *fencing, *readiness) if isinstance(each, Unchecked) and each.code != EXCUSED]
    is_complete = outlook.is_known and not gaps
    return replace(status, readiness=readiness_of(status, is_complete=is_complete, sees_all=sees_all))


def _of_start(stored: Status, start: Start, observed: Observations, acceptances: Iterable[Acceptance]) -> Status:
    """Return the status of a node that has just started. The stored CIB may name it as the DC, which it is not."""
    node, corosync = observed.node or "", observed.corosync
    status = startup.while_starting(stored, start, node)
    engines = () if start.dc == node_key(node) else local.DC_WORKERS
    causes = (each for each in observed.causes if each.code != "worker-down" or each.subjects[-1] not in engines)
    is_expected = bool(start.awaited) and not (corosync and corosync.ring and corosync.ring.unavailable)
    membership = () if corosync is None or is_expected else membership_problems(node, corosync)
    found = (
        *causes, *membership, *stall_problems(observed), *status.problems, *observed.other_findings, startup.UNCHECKED,
    )  # fmt: skip
    status = concluded(status, found, acceptances)
    present = tuple(each for each in status.accepted if each.problem is not None)
    return replace(status, accepted=present, readiness="not-ready")


def concluded(status: Status, findings: Sequence[Finding], acceptances: Iterable[Acceptance] = ()) -> Status:
    """Return the status with these findings in place of its problems, and with the verdict that follows.

    A problem whose id is there already is dropped, and errors come before warnings.
    """
    problems, accepted = set_aside(distinct(each for each in findings if isinstance(each, Problem)), acceptances)
    problems.sort(key=lambda each: each.severity != "error")
    status = replace(status, problems=tuple(problems), accepted=tuple(accepted))
    unchecked = [each for each in findings if isinstance(each, Unchecked)]
    unanswered = (each for each in status.accepted_warnings if each.code in NO_ANSWER)
    unchecked += (Unchecked(each.text, each.code, each.subjects, each.id) for each in unanswered)
    items = tuple(numbered(unchecked))
    status = replace(status, unchecked=tuple(dict.fromkeys(each.text for each in items)), unchecked_items=items)
    return replace(status, verdict=_verdict(status))


def _verdict(status: Status) -> Verdict:
    if not status.passes_check:
        return "error"
    if status.problems:
        return "warning"
    if status.is_busy:
        return "busy"
    return "unchecked" if status.unchecked else "well"


def _of_check(check: Check, findings: Iterable[Finding]) -> Iterator[Finding]:
    return (replace(each, check=check) if isinstance(each, Problem) else each for each in findings)


def _with_observations(status: Status, observed: Observations) -> Status:
    releases = {name: member.release for name, member in observed.reports.items()}
    corosync = observed.corosync
    is_outside = corosync is not None and corosync.ring is not None and corosync.view is None
    hides_record = observed.is_cib_partial and observed.dc is not None and observed.dc.is_survivor
    return replace(
        status,
        # Outside, the CIB is the last one that this node received as a member.
        quorum=status.quorum and not (is_outside or hides_record),
        nodes=tuple(replace(node, release=releases.get(node.name) or None) for node in status.nodes),
        waiting=observed.dc.waits if observed.dc else (),
        restarting=tuple(
            Restarting(loop.resource_id, loop.node, loop.restarts, loop.within_ms, loop.failed_operation or None)
            for loop in _restart_loops(status, observed)
        ),
    )


def _restart_loops(status: Status, observed: Observations) -> list[RestartLoop]:
    """Return the DC's restart loops without those of deleted resources, which a DC of an earlier release keeps."""
    names = {each.id for each in status.resources}
    loops = observed.dc.restart_loops if observed.dc else ()
    return [loop for loop in loops if base_name(loop.resource_id) in names]


def _dc_findings(status: Status, observed: Observations) -> Iterator[Finding]:
    if observed.node is None:
        yield FILE
    elif observed.dc is None and status.dc is not None and "crmd" not in observed.down:
        text = f"the DC {status.dc} does not answer, so this status may be out of date"
        remedy = f"try again in a few seconds; if it persists, run on {status.dc}: ha status"
        yield warning("dc-not-answering", [status.dc], text, remedy)
    elif observed.dc is not None and observed.dc.is_backing_off:
        text = "the DC's actions have failed or were refused several times in a row, and it pauses before the next try"
        remedy = f"see the log on {observed.dc.node}: ha log show"
        yield replace(warning("dc-backing-off", (), text, remedy), check="scheduler")


def _is_settled(cluster: Cluster, observed: Observations) -> bool:
    """Return True if the DC is idle with this very CIB, so that nothing has changed while the nodes were asked."""
    dc = observed.dc
    return dc is not None and dc.idle and dc.version == version_of(cluster.document.root)
