# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a change would cause an outage that nobody asked for.

A change does harm if it leaves a running service down, ends quorum under one, gets a healthy node fenced, or leaves no
way to fence a node that can be fenced now. Only new harm counts. What could not be found out is a warning.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Sequence
from typing import TYPE_CHECKING

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.node_names import node_key
from ha.client.check_trial import CheckReport, try_checks
from ha.client.editing.draft import Draft
from ha.client.editing.transient import TransientValue, write_into_status
from ha.client.errors import ClientError
from ha.client.outages import screening
from ha.client.outages.model import Assessment
from ha.client.plan.current import current_cib
from ha.client.plan.model import Plan, configured_name
from ha.client.plan.patches import patched
from ha.client.problems import distinct
from ha.client.source.access import sees_whole_cib
from ha.client.source.cib_choice import is_live
from ha.pe.io.collector import paused_collector
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.root import Root

if TYPE_CHECKING:
    from ha.client.forecast.record import FailingStart

MAX_FAILING_STARTS = 10


def assess(
    root: Root,
    plan: Plan | None = None,
    *,
    transient: Sequence[TransientValue] = (),
    absent: Collection[str] = (),
    will_write: bool = False,
) -> Assessment:
    """Return the harm that a plan and its `transient` values would do to the cluster as it is now.

    `absent` names members that stop cleanly, and take their votes with them. The plan's checks, parameters and new
    resources are tried, which can take a minute or two. That is faster if the caller `will_write` a harmless change;
    see `new_resources`. Nothing is changed. A change of a CIB file does no harm.
    """
    if not is_live() or not (absent or transient or (plan is not None and plan.patch)):
        return Assessment()
    parts = [] if plan is None else [_of_trial(try_checks(root, plan))]
    try:
        before, now_s = current_cib(root), int(time.time())
        if sees_whole_cib(root, before):  # what ACLs hide may be what keeps a service running
            after = _changed(before, plan, transient)
            with paused_collector():
                parts.append(_play(root, plan, before, after, absent, now_s))
            if plan is not None and (added := screening.new_primitives(before, after)):
                from ha.client.outages.new_resources import validate_new  # most changes add nothing

                wanted = view_of(etree.tostring(after), now_s)
                parts.append(_of_trial(validate_new(root, plan, wanted, added, will_write=will_write)))
    except (ClientError, CibError) as error:
        parts.append(Assessment(warnings=(f"could not find out whether this causes an outage: {error}",)))
    return Assessment(
        tuple(each for part in parts for each in part.harms),
        tuple(each for part in parts for each in part.warnings),
        tuple(each for part in parts for each in part.failed_checks),
    )


def _of_trial(report: CheckReport) -> Assessment:
    return Assessment(report.harms, report.warnings, report.failures)


def _play(
    root: Root, plan: Plan | None, before: Element, after: Element, absent: Collection[str], now_s: int
) -> Assessment:
    """Return what the scheduler, the quorum rules and stonithd make of the change."""
    is_predicted = plan is not None and not absent and screening.is_prediction_current(plan, before, after)
    starts = _starts(plan) if plan is not None and is_predicted else None
    failing, gaps = _failing_starts(root, before, after, now_s) if starts is None or starts else ([], [])
    risks_services = (
        plan is None
        or starts is None
        or screening.may_leave_down(plan, before)
        or any((each.resource, each.node) in starts for each in failing)
    )
    risks_fencing = bool(absent) or screening.changes_fencing(before, after)
    if not (risks_services or risks_fencing):
        return Assessment(warnings=tuple(gaps))
    from ha.client.outages.playing import Stage  # most changes do not get here

    stage = Stage(root, before, after, absent, now_s)
    harms = stage.harm_to_services(failing) if risks_services else []
    with_new_secrets = {each.resource for each in plan.secrets} if plan is not None else ()
    harms += stage.harm_to_fencing(with_new_secrets) if risks_fencing else []
    explained = {name for harm in harms for name in harm.subjects}
    warnings = _warnings_of(each for each in stage.failing if each.resource not in explained)
    return Assessment(tuple(harms), (*warnings, *gaps, *stage.gaps))


def _changed(cib: Element, plan: Plan | None, transient: Sequence[TransientValue]) -> Element:
    changed = cib if plan is None else patched(cib, plan.patch)
    if not transient:
        return changed
    draft = Draft(changed)
    for value in transient:
        write_into_status(draft, value)
    return draft.root


def _starts(plan: Plan) -> set[tuple[str, str]]:
    """Return each primitive that the change starts, with the node."""
    steps = (each for each in plan.steps if each.operation in ("start", "migrate_from") and not each.is_due)
    return {(configured_name(each.resource), node_key(each.node)) for each in steps}


def _failing_starts(root: Root, before: Element, after: Element, now_s: int) -> tuple[list[FailingStart], list[str]]:
    """Return the starts that would fail according to the status, except the accepted ones, and any warning."""
    from ha.client.status.failing_starts import failing_starts, read_evidence  # most verbs start nothing

    try:
        evidence = read_evidence(root)
    except ClientError as error:
        return [], [f"the result of the resource drill cannot be read: {error}"]
    if not evidence.has_findings:
        return [], []
    present, wanted = (view_of(etree.tostring(cib), now_s) for cib in (before, after))
    return [each for each in failing_starts(present, evidence, wanted) if not each.is_accepted], []


def _warnings_of(failing: Iterable[FailingStart]) -> list[str]:
    warnings = distinct(each.warning for each in failing)[:MAX_FAILING_STARTS]
    return [f"a start in this plan would fail: {each.text}" for each in warnings]
