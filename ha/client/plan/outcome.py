# SPDX-License-Identifier: GPL-2.0-or-later
"""How far the cluster has got with a plan, and how it ended, as read from the CIB's status."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec
from lxml.etree import _Element as Element

from ha.cib.language.values import integer
from ha.client.plan.model import Plan, Step
from ha.pe import view
from ha.pe.model.cluster import Cluster, Resource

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


class Outcome(msgspec.Struct, frozen=True):
    """The state of the resources that a plan concerns, once the cluster is idle."""

    seconds: float = 0.0
    running: dict[str, tuple[str, ...]] = {}
    """The nodes of each such resource that runs."""
    failures: tuple[Failure, ...] = ()
    """Operations that failed, and resources that were expected to run and do not."""
    stopped: tuple[str, ...] = ()
    """New or changed resources that are not disabled and stay stopped, as the plan predicted."""


def progress_of(plan: Plan, cib: Element) -> Progress:
    """Return which steps of the plan the status shows as finished or pending."""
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
        if place in superseded or (step.operation == "start" and is_promoted):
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
        instances.setdefault(_configured_name(instance.id), []).append(instance)
    last_steps = {_configured_name(step.resource): step for step in plan.steps if step.operation == "stop"}
    last_steps |= {_configured_name(step.resource): step for step in plan.steps if step.operation == "start"}
    expected = [name for name, step in last_steps.items() if step.operation == "start"]
    for name in wanted:
        if (resource := cluster.find(name)) is not None:
            expected += [_configured_name(each.id) for each in view.primitives([resource])]
    edited = [each.name for each in plan.differences if each.kind in ("resource", "fence device")]
    failures = _failed_operations(plan, cluster)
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
            failures.append(Failure(name, f"{name} is not running; for the reason, run: ha explain {name}"))
        elif not nodes and name in edited and not known[0].removed and not view.disabled(known[0]):
            stopped.append(name)
    return Outcome(seconds, running, tuple(failures), tuple(stopped))


def _failed_operations(plan: Plan, cluster: Cluster) -> list[Failure]:
    concerned = {_configured_name(step.resource) for step in plan.steps}
    failures = []
    for failure in cluster.failed:
        name, entry = _configured_name(failure.resource_id), failure.element
        if name in concerned and _is_since(entry.get("last-rc-change"), plan):
            is_probe = entry.get("operation") == "monitor" and entry.get("interval") == "0"
            operation = "probe" if is_probe else entry.get("operation")
            text = f"{operation} of {name} failed on {failure.node.name}: {view.reason_of(failure)}"
            failures.append(Failure(name, text))
    return failures


def _is_since(unix_seconds: str | None, plan: Plan) -> bool:
    return (integer(unix_seconds) or 0) >= plan.made_at


def _configured_name(instance: str) -> str:
    name, colon, number = instance.rpartition(":")
    return name if colon and number.isdecimal() else instance
