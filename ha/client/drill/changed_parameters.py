# SPDX-License-Identifier: GPL-2.0-or-later
"""Has the agents validate the parameters that a plan changes for running resources, before the plan is written.

Problem. The cluster stops a healthy service to restart it with new parameters, and only then learns that they are
wrong.

Rule. Each node on which the plan restarts or reloads the resource calls validate-all with the new parameters, as a
control of a drill. If that fails, it is called with the old ones, because it fails for some healthy services. Only a
difference counts.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from ha.client.drill.asking import Gap, run_jobs, unfit_nodes
from ha.client.drill.supplies import Predecessors
from ha.client.drill.tasks import agent_of, meta_as_for_a_start
from ha.client.errors import ClientError
from ha.client.plan.harm import Harm
from ha.client.plan.model import Step, configured_name
from ha.config.name_lists import listed
from ha.drill.model import Control, Outcome, Plan, Subject, is_below
from ha.lib.masking import MASK
from ha.lrm.model import codes
from ha.pe import view
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.constraints.section import read_constraints
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.root import Root

MAX_VALIDATION_MS = 10_000
"""The time for one call. No call begins later than that, either."""
MAX_ROUND_S = 30
MAX_LISTED = 10
MIN_SUPPLIED_LENGTH = 3
"""A shorter value, such as a prefix length, names nothing that a resource creates."""


class Change(NamedTuple):
    """The changed parameters of one primitive on one node."""

    resource: str
    node: str
    old: Subject
    new: Subject
    obstacle: str = ""
    """Why the new parameters cannot be validated."""
    excuse: str = ""
    """Why their failure would prove nothing."""


class Verdict(NamedTuple):
    change: Change
    is_rejected: bool
    """False if it is unknown whether the parameters are valid."""
    reason: str


def parameter_changes(
    present: Cluster, wanted: Cluster, steps: Iterable[Step], with_new_secrets: Collection[str] = ()
) -> list[Change]:
    """Return the changes with which these steps start or reload running OCF resources. `wanted` is used up."""
    places = dict.fromkeys((configured_name(step.resource), step.node) for step in steps if step.applies_parameters)
    running = {each.xml_id: each for each in view.primitives(present.resources) if each.active and not each.failed}
    configured = {each.xml_id: each for each in view.primitives(wanted.resources) if not each.removed}
    read_constraints(wanted)
    predecessors = Predecessors(wanted)

    def new_values(name: str, node: Node) -> list[str]:
        old_node = present.node(node.name)
        old = parameters(running[name], old_node) if name in running and old_node is not None else {}
        return [value for key, value in parameters(configured[name], node).items() if old.get(key) != value]

    changes = []
    for name, node_name in places:
        old, new = running.get(name), configured.get(name)
        old_node, node = present.node(node_name), wanted.node(node_name)
        if old is None or new is None or old_node is None or node is None or not _can_compare(old, new, node):
            continue
        if parameters(old, old_node) == parameters(new, node):
            continue
        values = new_values(name, node)
        starting = (each for each in predecessors.of(name) if (each, node_name) in places and each in configured)
        excuse = _excuse(values, {each: new_values(each, node) for each in starting})
        obstacle = "its new secret is not stored yet" if name in with_new_secrets else ""
        if any(MASK in value for value in values):
            obstacle = "the plan has only a mask for a new secret"
        changes.append(Change(name, node_name, subject_of(old, old_node), subject_of(new, node), obstacle, excuse))
    return changes


def _can_compare(old: Resource, new: Resource, node: Node) -> bool:
    is_ocf = old.xml.get("class") == new.xml.get("class") == "ocf"
    return is_ocf and not (node.is_remote_kind or new.is_remote_connection or new.is_bundled)


def _excuse(values: Sequence[str], of_predecessors: Mapping[str, Sequence[str]]) -> str:
    """Return why validate-all may miss what these new values name, or ""."""
    for name, supplied in of_predecessors.items():
        if any(each in value for each in supplied if len(each) >= MIN_SUPPLIED_LENGTH for value in values):
            return f"{name} has not started with its new parameters yet"
    return "it does not see /run" if any(is_below(value, ("/run", "/var/run")) for value in values) else ""


def subject_of(part: Resource, node: Node) -> Subject:
    meta = meta_as_for_a_start(part, node)
    timeout_ms = min(int(meta["timeout"]), MAX_VALIDATION_MS)
    return Subject(agent_of(part), parameters(part, node), meta, timeout_ms, may_run_unsealed=True)


def validate(root: Root, changes: Sequence[Change]) -> list[Verdict]:
    """Return a verdict for each change that is rejected or could not be validated."""
    verdicts = [Verdict(each, False, each.obstacle) for each in changes if each.obstacle]
    asked = [each for each in changes if not each.obstacle]
    outcomes = sealed_outcomes(root, [(each.node, each.new) for each in asked])
    failed = []
    for change, outcome in zip(asked, outcomes, strict=True):
        if not _has_run(outcome):
            verdicts.append(Verdict(change, False, outcome.reason))
        elif outcome.fate != "passed":
            failed.append((change, outcome))
    controls = sealed_outcomes(root, [(change.node, change.old) for change, _ in failed])
    verdicts += filter(None, (judge(change, new, old) for (change, new), old in zip(failed, controls, strict=True)))
    return verdicts


def judge(change: Change, new: Outcome, old: Outcome) -> Verdict | None:
    """Judge a failure with the new parameters. Return None if the old ones fail too."""
    if new.fate == old.fate == "timeout":
        return Verdict(change, False, new.reason)
    if _has_run(old) and old.fate != "passed":
        return None
    excuse = change.excuse if _has_run(old) else f"it was not called with the old parameters ({old.reason})"
    if new.refused_writes > old.refused_writes or new.code == codes.ERR_PERM:
        excuse = "it may not write before the change"
    if excuse:
        return Verdict(change, False, f"validate-all fails, but {excuse}: {new.reason}")
    return Verdict(change, True, new.reason)


def _has_run(outcome: Outcome) -> bool:
    return outcome.fate not in ("skipped", "postponed")


def sealed_outcomes(root: Root, calls: Sequence[tuple[str, Subject]]) -> list[Outcome]:
    """Call validate-all for each node and subject. All nodes work at the same time."""
    controls: dict[str, list[Control]] = defaultdict(list)
    for node, subject in calls:
        controls[node].append(Control(subject, "validate-all"))
    try:
        gaps = unfit_nodes(root, controls) if controls else {}
        plans = {node: Plan("", MAX_VALIDATION_MS, controls=tuple(controls[node])) for node in controls.keys() - gaps}
        answers = {**gaps, **run_jobs(root, plans, time.monotonic() + MAX_ROUND_S)}
    except ClientError as error:
        return [Outcome("skipped", str(error))] * len(calls)
    results = {node: iter(() if isinstance(each, Gap) else each.controls) for node, each in answers.items()}
    reasons = {node: each.reason for node, each in answers.items() if isinstance(each, Gap)}
    return [next(results[node], Outcome("skipped", reasons.get(node, "its report is incomplete"))) for node, _ in calls]


def sentences(verdicts: Iterable[Verdict]) -> tuple[tuple[Harm, ...], tuple[str, ...]]:
    """Return the harm of the rejected parameters, and sentences about those that could not be validated."""
    rejected: dict[tuple[str, str], list[str]] = defaultdict(list)
    unknown: dict[str, list[Change]] = defaultdict(list)
    for change, is_rejected, reason in verdicts:
        if is_rejected:
            rejected[change.resource, reason].append(change.node)
        else:
            unknown[reason].append(change)
    failures = [
        Harm(
            "parameters-rejected",
            (name,),
            f"resource {name}: its agent rejects the new parameters on {listed(nodes)}: {reason.rstrip('.')}. "
            f"With them, the cluster would stop {name}, and could not start it there again",
            "correct the parameters",
        )
        for (name, reason), nodes in rejected.items()
    ]
    if more := [name for name, _ in list(rejected)[MAX_LISTED:]]:
        failures[MAX_LISTED:] = [
            Harm("parameters-rejected", tuple(more), f"further parameters are rejected: those of {listed(more)}", "")
        ]
    gaps = (
        f"could not validate the new parameters of {listed(each.resource for each in group)} "
        f"on {listed(each.node for each in group)}: {reason}"
        for reason, group in unknown.items()
    )
    return tuple(failures), tuple(gaps)
