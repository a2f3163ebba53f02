# SPDX-License-Identifier: GPL-2.0-or-later
"""How far the cluster has got with a plan, and how it ended, as read from the CIB's status."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec
from lxml.etree import _Element as Element

from ha.cib.language.values import integer
from ha.client.plan.deviations import deviations
from ha.client.plan.model import Plan, Step, configured_name
from ha.pe import view
from ha.pe.degradations import degradations
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.possible_nodes import relevant_failures

_PENDING = "-1"


class Progress(msgspec.Struct, frozen=True):
    """The state of a plan's starts, stops, promotions and the like. Probes and monitors do not count."""

    done: tuple[Step, ...]
    running: tuple[Step, ...]
    total: int


class Failure(msgspec.Struct, frozen=True):
    """A resource that did not do what the plan expected."""

    resource: str
    text: str
    """A sentence that names the resource."""
    remedy: str = ""
    """The advice with which `text` ends, if any."""
    is_unexplained: bool = False
    """The resource does not run, although none of its operations has failed since the plan."""


class Outcome(msgspec.Struct, frozen=True):
    """The state of the resources that a plan concerns, once the cluster is idle."""

    seconds: float = 0.0
    running: dict[str, tuple[str, ...]] = {}
    """The nodes of each such resource that runs."""
    failures: tuple[Failure, ...] = ()
    """Operations that failed, and resources that did not end as planned."""
    stopped: tuple[str, ...] = ()
    """New or changed resources that are not disabled and stay stopped, as the plan predicted."""
    notes: tuple[str, ...] = ()
    """Differences from the plan that are no failure, such as a service that was found running."""


def progress_of(plan: Plan, cib: Element) -> Progress:
    """Return which steps of a written plan the status shows as finished or pending."""
    steps = [step for step in plan.steps if not step.is_minor and step.resource]
    latest: dict[tuple[str | None, str | None], Element] = {}
    for state in cib.iterfind("status/node_state"):
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            for operation in history:
                if operation.get("interval") == "0" and _is_since(operation.get("last-rc-change"), plan):
                    latest.setdefault((history.get("id"), state.get("uname")), operation)
    done: list[Step] = []
    running: list[Step] = []
    superseded: set[tuple[str, str]] = set()  # a history keeps only its last operation
    for step in reversed(steps):
        place = (step.resource, step.node)
        last = latest.get(place)
        is_promoted = last is not None and last.get("operation") == "promote"  # the agent decides that, not the plan
        if plan.preparation is not None and step.write == 1:
            done.append(step)  # the second write has waited for it
        elif place in superseded or (step.operation == "start" and is_promoted):
            superseded.add(place)
            done.append(step)
        elif last is not None and last.get("operation") == step.operation:
            superseded.add(place)
            if last.get("op-status") == _PENDING:
                running.append(step)
            elif last.get("rc-code") == "0":
                done.append(step)
    return Progress(tuple(reversed(done)), tuple(reversed(running)), len(steps))


def outcome_of(plan: Plan, cluster: Cluster, seconds: float, wanted: Iterable[str] = ()) -> Outcome:
    """Compare an idle cluster with the plan. The resources in `wanted` must run, whatever the plan predicted."""
    instances: dict[str, list[Resource]] = {}
    for instance in view.primitives(cluster.resources):
        instances.setdefault(configured_name(instance.id), []).append(instance)
    last_steps = {configured_name(step.resource): step for step in plan.steps if step.operation == "stop"}
    last_steps |= {configured_name(step.resource): step for step in plan.steps if step.operation == "start"}
    expected = [name for name, step in last_steps.items() if step.operation == "start"]
    if plan.forecast is not None:  # a resource that is starting may be stopped by the same plan
        expected = [name for name in expected if name in plan.forecast.end.placements]
    for name in wanted:
        if (resource := cluster.find(name)) is not None:
            expected += [configured_name(each.id) for each in view.primitives([resource])]
    edited = [each.name for each in plan.differences if each.kind in ("resource", "fence device")]
    failures, degraded = _failed_operations(plan, cluster)
    failed = {failure.resource for failure in failures}
    running, stopped = {}, []
    for name in dict.fromkeys([*expected, *last_steps, *edited]):
        known = instances.get(name, [])
        if nodes := tuple(dict.fromkeys(node.name for each in known for node in each.active if not each.failed)):
            running[name] = nodes
        if name in failed or not known:
            continue
        if nodes and all(each.removed for each in known):
            failures.append(Failure(name, f"{name} is deleted but still runs on {', '.join(nodes)}"))
        elif not nodes and name in expected:
            remedy = f"for the reason, run: ha explain {name}"
            failures.append(Failure(name, f"{name} is not running; {remedy}", remedy, is_unexplained=True))
        elif not nodes and name in edited and not known[0].removed and not view.disabled(known[0]):
            stopped.append(name)
    found = deviations(plan, cluster, {failure.resource for failure in failures})
    failures += [Failure(each.resource, each.text) for each in found if each.is_failure]
    notes = (*degraded, *(each.text for each in found if not each.is_failure))
    return Outcome(seconds, running, tuple(failures), tuple(stopped), notes)


def _failed_operations(plan: Plan, cluster: Cluster) -> tuple[list[Failure], list[str]]:
    """Return the failures since the plan, and a note for each resource that runs but is degraded.

    That an instance is unavailable is only a note too: a new primary often waits a moment for its first replica.
    """
    concerned = {configured_name(step.resource) for step in plan.steps}
    failures = []
    for failure in relevant_failures(cluster):
        name, entry = configured_name(failure.resource_id), failure.element
        if name in concerned and _is_since(entry.get("last-rc-change"), plan) and not view.is_degraded(entry):
            is_probe = entry.get("operation") == "monitor" and entry.get("interval") == "0"
            operation = "probe" if is_probe else entry.get("operation")
            text = f"{operation} of {name} failed on {failure.node.name}: {view.reason_of(failure)}"
            failures.append(Failure(name, text))
    recent = (each for each in degradations(cluster) if _is_since(each.entry.get("last-rc-change"), plan))
    return failures, [each.text for each in recent if each.instance.xml_id in concerned]


def _is_since(unix_seconds: str | None, plan: Plan) -> bool:
    return (integer(unix_seconds) or 0) >= plan.made_at
