# SPDX-License-Identifier: GPL-2.0-or-later
"""Tries the checks and the parameters that a plan adds or changes, before the plan is written.

A wrong check stops a healthy service. So lrmd runs each such check once on every node where its resource runs. On the
other nodes that may run the resource, it only finds out whether a command could run. All nodes work at the same time.
Wrong parameters stop it too: see `ha.client.drill.changed_parameters`.

A check runs as root, and may name any address. Call this only for a user who may write the plan. The crmd refuses a
user under ACLs.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.node_names import node_key
from ha.client.check.resource_checks import COMMAND_REMEDY, drops_http_keys, without_http_keys
from ha.client.errors import ClientError
from ha.client.plan.current import current_cib
from ha.client.plan.harm import Harm
from ha.client.plan.model import ChangedCheck, Plan, configured_name
from ha.client.plan.patches import patched
from ha.client.source.cib_choice import is_live
from ha.client.source.member_reports import MemberReport, member_reports
from ha.config.name_lists import listed
from ha.crm.msg import MAX_CHECK_TRIAL_MS, ChecksTried, TryChecks
from ha.ipc.client import Connection, NotConnected
from ha.lib.masking import MASK
from ha.lrm.msg import CheckOutcome, CheckTrial
from ha.pe.view import primitives, view_of
from ha.root import Root

MIN_TRIAL_MS = 10_000
STARTUP_MS = 5_000
"""The time that a check gets on top of its timeout, to wait for its turn and to start."""
ANSWER_MARGIN_MS = 7_000
"""Longer than the margin of the crmd that relays the request, so that its reason arrives."""
MAX_LISTED = 10
_EARLIER_RELEASE = "the node has an earlier release"
_GAPS = {
    "earlier release": _EARLIER_RELEASE, "not a member": "the node is offline", "crmd down": "its crmd is not running",
    "crmd silent": "its crmd does not answer", "not asked": "the crmd of this node cannot ask it",
}  # fmt: skip


class CheckReport(NamedTuple):
    """Sentences for the operator. All parts are empty if every check has passed."""

    failures: tuple[str, ...] = ()
    """The checks that fail or cannot run, and then the parameters that their agents reject."""
    gaps: tuple[str, ...] = ()
    """The checks and parameters that could not be tried."""
    harms: tuple[Harm, ...] = ()
    """Those of the failures for which the change is refused."""

    @property
    def warnings(self) -> tuple[str, ...]:
        """The sentences that are not about a harm."""
        refusing = set(map(str, self.harms))
        return (*(each for each in self.failures if each not in refusing), *self.gaps)


class Tried(NamedTuple):
    """The outcome of one check on one node."""

    changed: ChangedCheck
    node: str
    outcome: CheckOutcome


def try_checks(root: Root, plan: Plan) -> CheckReport:
    """Try the plan's checks, for about 40 s at most, and validate its parameters, for a minute at most.

    It changes nothing, and reports its own failures as gaps.
    """
    checks = _try_changed_checks(root, plan)
    rejections, gaps = _validate_parameters(root, plan) if _may_restart(plan) else ((), ())
    return CheckReport((*checks.failures, *map(str, rejections)), (*checks.gaps, *gaps), (*checks.harms, *rejections))


def _may_restart(plan: Plan) -> bool:
    """Return True if the plan changes a running cluster, and reloads a resource or both stops and starts one."""
    stopped = {configured_name(step.resource) for step in plan.steps if step.operation == "stop"}
    applying = (step for step in plan.steps if step.applies_parameters)
    is_restart = any(step.operation != "start" or configured_name(step.resource) in stopped for step in applying)
    return is_restart and bool(plan.patch) and is_live()


def _validate_parameters(root: Root, plan: Plan) -> tuple[tuple[Harm, ...], tuple[str, ...]]:
    """Return the failures and the gaps. The values come from the CIB, so that a plan need not hold its secrets."""
    try:
        before = current_cib(root)
        after = patched(before, plan.patch)
    except ClientError as error:
        return (), (f"could not validate the parameters of the change: {error}",)
    if _parameter_sources(before) == _parameter_sources(after):
        return (), ()
    from ha.client.drill import changed_parameters  # most commands do not get here

    present, wanted = (view_of(etree.tostring(cib), int(time.time())) for cib in (before, after))
    with_new_secrets = {each.resource for each in plan.secrets}
    found = changed_parameters.parameter_changes(present, wanted, plan.steps, with_new_secrets)
    return changed_parameters.sentences(changed_parameters.validate(root, found))


def _parameter_sources(cib: Element) -> list[bytes]:
    """Return the sections from which parameters can come. Comparing them is much faster than making two views."""
    is_indirect = cib.xpath("configuration/resources//instance_attributes[rule or .//@id-ref]")
    return list(map(etree.tostring, cib.iterfind("configuration" if is_indirect else "configuration/resources")))


def _try_changed_checks(root: Root, plan: Plan) -> CheckReport:
    wanted: dict[str, list[ChangedCheck]] = defaultdict(list)
    tried = []
    for changed in plan.checks:
        for node in (*changed.running_on, *changed.possible_on):
            if MASK in changed.check.target:
                reason = "the plan has only a mask for the secret in its URL"
                tried.append(Tried(changed, node, CheckOutcome("unknown", reason)))
            else:
                wanted[node].append(changed)
    reports: dict[str, MemberReport] = {}
    if nodes := {*wanted, *(node for changed in plan.checks for node in changed.possible_dcs)}:
        own = node_key(root.node_name())
        reports = member_reports(root, {own, *map(node_key, nodes)})
        gaps = {node: gap_of(reports[node_key(node)], reports[own]) for node in wanted}
        answers = _ask(root, {node: checks for node, checks in wanted.items() if not gaps[node]})
        for node, checks in wanted.items():
            answer = answers.get(node, ChecksTried(request_id="", failure=gaps[node]))
            unknown = [CheckOutcome("unknown", answer.failure or "its answer does not fit the request")] * len(checks)
            outcomes = answer.outcomes if len(answer.outcomes) == len(checks) else unknown
            tried += (Tried(changed, node, outcome) for changed, outcome in zip(checks, outcomes, strict=True))
    has_failure = any(each.outcome.verdict not in ("passed", "unknown") for each in tried)
    report = report_of(tried, _serving_places(root, plan) if has_failure else ())
    return report._replace(failures=(*report.failures, *release_failures(plan.checks, reports)))


def _serving_places(root: Root, plan: Plan) -> set[tuple[str, str]]:
    """Return each running resource with the nodes on which the plan leaves or starts it, unless it is unmanaged."""
    try:
        wanted = view_of(etree.tostring(patched(current_cib(root), plan.patch)), int(time.time()))
    except ClientError:
        return set()  # the plan is outdated, so its write fails
    running = {each.xml_id for each in primitives(wanted.resources) if each.managed and each.active and not each.failed}
    places = {(each.resource, node) for each in plan.checks for node in each.running_on}
    places |= {(configured_name(step.resource), step.node) for step in plan.steps if step.operation == "start"}
    return {(name, node) for name, node in places if name in running}


def release_failures(checks: Sequence[ChangedCheck], reports: Mapping[str, MemberReport]) -> list[str]:
    """Return a sentence if a member would, as the DC, run some of the checks without their host and statuses."""
    names = [each.resource for each in checks if each.check.has_http_keys]
    nodes = sorted(each.node for each in reports.values() if drops_http_keys(each))
    return [f"{without_http_keys(listed(nodes), names)}; upgrade first"] if names and nodes else []


def gap_of(member: MemberReport, relay: MemberReport) -> str:
    """Return why a member must not be asked through the crmd of this node, or "" if it may be."""
    if member.gap is not None:
        return _GAPS[member.gap]
    if member.is_before_0_4:
        return _EARLIER_RELEASE
    if relay.gap is not None or relay.is_before_0_4:
        return _GAPS["not asked"]
    return ""


def _ask(root: Root, wanted: Mapping[str, Sequence[ChangedCheck]]) -> dict[str, ChecksTried]:
    """Return an answer for each node."""
    if not wanted:
        return {}
    longest_ms = max(changed.check.timeout_ms for checks in wanted.values() for changed in checks)
    within_ms = min(max(longest_ms + STARTUP_MS, MIN_TRIAL_MS), MAX_CHECK_TRIAL_MS)
    deadline_s = time.monotonic() + (within_ms + ANSWER_MARGIN_MS) / 1000
    answers: dict[str, ChecksTried] = {}
    try:
        with Connection.open(root, "crmd", program="ha") as crmd:
            asked = {crmd.new_request_id(): node for node in wanted}
            for request_id, node in asked.items():
                trials = tuple(_trial(changed, node) for changed in wanted[node])
                crmd.send(TryChecks(request_id=request_id, node=node, trials=trials, within_ms=within_ms))
            while asked:
                answer = crmd.receive(int((deadline_s - time.monotonic()) * 1000))
                if isinstance(answer, ChecksTried) and answer.request_id in asked:
                    answers[asked.pop(answer.request_id)] = answer
    except NotConnected as error:
        return dict.fromkeys(wanted, ChecksTried(request_id="", failure=str(error))) | answers
    return answers


def _trial(changed: ChangedCheck, node: str) -> CheckTrial:
    return CheckTrial(changed.resource, changed.check.values(), is_examination=node not in changed.running_on)


def report_of(tried: Iterable[Tried], serving: Collection[tuple[str, str]] = ()) -> CheckReport:
    """Return one sentence for each check and cause, and one for each reason why checks could not be tried.

    A failure is a harm if `serving` has its resource and node.
    """
    failed: dict[tuple[ChangedCheck, CheckOutcome], list[str]] = defaultdict(list)
    unknown: dict[str, list[Tried]] = defaultdict(list)
    for each in tried:
        if each.outcome.verdict == "unknown":
            unknown[each.outcome.reason].append(each)
        elif each.outcome.verdict != "passed":
            failed[each.changed, each.outcome].append(each.node)
    found = {
        _failure(changed, outcome, nodes): any((changed.resource, node) in serving for node in nodes)
        for (changed, outcome), nodes in failed.items()
    }
    ordered = sorted(found, key=lambda each: not found[each])
    failures = list(map(str, ordered[:MAX_LISTED]))
    if more := [each.subjects[0] for each in ordered[MAX_LISTED:]]:
        failures.append(f"further checks fail or cannot run: those of {listed(more)}")
    gaps = (
        f"could not try the check of {listed(each.changed.resource for each in group)} "
        f"on {listed(each.node for each in group)}: {reason}"
        for reason, group in unknown.items()
    )
    return CheckReport(tuple(failures), tuple(gaps), tuple(each for each in ordered[:MAX_LISTED] if found[each]))


def _failure(changed: ChangedCheck, outcome: CheckOutcome, nodes: list[str]) -> Harm:
    name, is_running = changed.resource, any(node in changed.running_on for node in nodes)
    verb = "fails" if outcome.verdict == "failed" else "cannot run"
    effect = f"the cluster would stop {name} there" if is_running else f"{name} could not start there"
    remedy = "correct the check or the service" if outcome.verdict == "failed" else COMMAND_REMEDY
    text = f"resource {name}: {changed.check} {verb} on {listed(nodes)}: {outcome.reason}. With it, {effect}"
    return Harm("check-fails", (name,), text, remedy)
