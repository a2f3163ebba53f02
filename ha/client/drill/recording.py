# SPDX-License-Identifier: GPL-2.0-or-later
"""Merges the results of a drill into the shared record. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from ha.client.drill.asking import Gap
from ha.client.drill.model import Result
from ha.client.drill.tasks import Task
from ha.client.status.drills import EARLIER_RELEASE, Found, Record
from ha.client.status.model import Finding

MAX_FINDINGS = 100
"""Further findings appear when these have been repaired."""


def updated(
    record: Record | None, tasks: Sequence[Task], results: Sequence[Result], gaps: Mapping[str, Gap], now_s: int
) -> Record:
    """Return the record with these results in place of the earlier ones.

    A finding stays if a node that is needed to judge it has failed to answer, or if its own node is away.
    """
    record = record or Record()
    watched = {each.name: each for each in tasks if each.is_watched}
    failed = {node for node, gap in gaps.items() if gap.reason != EARLIER_RELEASE}
    complete = {name: task for name, task in watched.items() if failed.isdisjoint(task.sites)}
    decided = {each.name for each in tasks if each.name in complete or not each.is_watched}
    new = [
        Found(each.resource, each.node, watched[each.resource].definition, each.is_running, now_s, finding)
        for each in results
        if each.resource in watched and each.node in watched[each.resource].sites and each.node not in gaps
        for finding in _findings(each)
    ]
    repeated = set(map(_identity, new))
    away = {(name, node) for name, task in watched.items() for node in task.omitted}
    open_findings = (x for x in record.findings if x.resource not in decided or (x.resource, x.node) in away)
    kept = [each for each in open_findings if _identity(each) not in repeated]
    asked = {node for task in watched.values() for node in task.sites}
    reasons = {node: gap.reason for node, gap in gaps.items() if node in asked and not gap.is_interrupted}
    return replace(
        record,
        findings=tuple(sorted([*kept, *new], key=lambda each: isinstance(each.finding, str))[:MAX_FINDINGS]),
        gaps={node: reason for node, reason in record.gaps.items() if node not in asked} | reasons,
        done=tuple(sorted({*record.done, *(task.digest for task in complete.values())})),
    )


def _findings(result: Result) -> list[Finding]:
    return [*result.problems, *(f"the drill of {result.resource} on {result.node}: {x}" for x in result.unchecked)]


def _identity(found: Found) -> str:
    return found.finding if isinstance(found.finding, str) else found.finding.id


def only_for(record: Record, tasks: Sequence[Task]) -> Record:
    """Return the record without what concerns other resources and nodes than those of these tasks."""
    definitions = {each.name: each.definition for each in tasks}
    nodes = {node for each in tasks for node in each.sites}
    return replace(
        record,
        findings=tuple(each for each in record.findings if definitions.get(each.resource) == each.definition),
        gaps={node: reason for node, reason in record.gaps.items() if node in nodes},
        done=tuple(sorted({each.digest for each in tasks}.intersection(record.done))),
    )
