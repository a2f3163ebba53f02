# SPDX-License-Identifier: GPL-2.0-or-later
"""Has nodes run the jobs of a drill, all at once, through their crmds."""

from __future__ import annotations

import secrets
import time
from collections.abc import Collection, Mapping

import msgspec

from ha.cib.language.node_names import node_key
from ha.client.source.member_reports import MemberReport, member_reports
from ha.client.source.workers import ask
from ha.client.status.drills import EARLIER_RELEASE, NEEDS_UPGRADE, UNANSWERED
from ha.crm.msg import DrillProgress, FollowDrill
from ha.drill.model import Plan, Report
from ha.root import Root

FIRST_POLL_S, LAST_POLL_S = 0.1, 1.0
JOB_MARGIN_MS = 60_000
"""What a job may take for its start and for reading files, on top of its programs."""


class Gap(msgspec.Struct, frozen=True):
    """Why a node has given no report."""

    reason: str
    is_interrupted: bool = False
    """Its job had to make way for a resource, and may be repeated."""
    code: str = UNANSWERED


def unfit_nodes(root: Root, nodes: Collection[str]) -> dict[str, Gap]:
    """Return the members that must not be asked. This node's crmd must know the request too, to forward it."""
    own = root.node_name()
    reports = member_reports(root, [own, *map(node_key, nodes)])
    if own_gap := _gap_of(reports[own]):
        if own_gap.code != NEEDS_UPGRADE:
            own_gap = Gap(f"this node cannot ask it ({own_gap.reason})")
        return dict.fromkeys(nodes, own_gap)
    return {node: gap for node in nodes if (gap := _gap_of(reports[node_key(node)]))}


def _gap_of(member: MemberReport) -> Gap | None:
    if member.is_before_0_4:
        return Gap(EARLIER_RELEASE, code=NEEDS_UPGRADE)
    return Gap(member.gap) if member.gap else None


def run_jobs(root: Root, plans: Mapping[str, Plan], deadline: float) -> dict[str, Report | Gap]:
    """Return the answer of each node to its plan, by `deadline` (time.monotonic()). Raises ClientError."""
    drill, pause_s = secrets.token_hex(8), FIRST_POLL_S
    answers = {node: _follow(root, node, drill, plan) for node, plan in plans.items()}
    while (pending := [node for node, answer in answers.items() if answer is None]) and time.monotonic() < deadline:
        time.sleep(pause_s)
        pause_s = min(1.3 * pause_s, LAST_POLL_S)
        answers |= {node: _follow(root, node, drill) for node in pending}
    return {node: answer or Gap("it has not answered in time") for node, answer in answers.items()}


def _follow(root: Root, node: str, drill: str, plan: Plan | None = None) -> Report | Gap | None:
    """Begin the job of a plan, or ask for its end. Return None while it runs."""
    encoded, timeout_ms = (b"", 0) if plan is None else (msgspec.json.encode(plan), _timeout_ms(plan))
    answer = ask(root, "crmd", DrillProgress, lambda request_id: FollowDrill(
        request_id=request_id, node=node, drill=drill, plan=encoded, timeout_ms=timeout_ms,
    ))  # fmt: skip
    if answer.failure:
        return Gap(answer.failure, answer.is_interrupted)
    try:
        return msgspec.json.decode(answer.report, type=Report) if answer.report else None
    except msgspec.DecodeError as error:
        return Gap(f"its report is invalid: {error}")


def _timeout_ms(plan: Plan) -> int:
    subjects = (*plan.subjects, *(each.subject for each in plan.controls))
    longest_ms = max((max(each.validation_timeout_ms, each.preflight.timeout_ms) for each in subjects), default=0)
    return plan.limit_ms + longest_ms + JOB_MARGIN_MS
