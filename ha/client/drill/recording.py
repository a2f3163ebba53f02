# SPDX-License-Identifier: GPL-2.0-or-later
"""Merges the results of a drill into the shared record. Pure functions."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from ha.client.drill.asking import Gap
from ha.client.drill.model import Result
from ha.client.drill.tasks import Task
from ha.client.problems import Unchecked
from ha.client.status.drills import NEEDS_UPGRADE, Found, Record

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
    failed = {node for node, gap in gaps.items() if gap.code != NEEDS_UPGRADE}
    complete = {name: task for name, task in watched.items() if failed.isdisjoint(task.sites)}
    decided = {each.name for each in tasks if each.name in complete or not each.is_watched}
    new = [
        found
        for each in results
        if each.resource in watched and each.node in watched[each.resource].sites and each.node not in gaps
        for found in _findings(each, watched[each.resource].definition, now_s)
    ]
    repeated = {each.coded.id for each in new}
    away = {(name, node) for name, task in watched.items() for node in task.omitted}
    open_findings = (x for x in record.findings if x.resource not in decided or (x.resource, x.node) in away)
    kept = [each for each in open_findings if each.coded.id not in repeated]
    asked = {node for task in watched.values() for node in task.sites}
    lacking = {node: Gap(why, code=record.code_of_gap(node)) for node, why in record.gaps.items() if node not in asked}
    lacking |= {node: gap for node, gap in gaps.items() if node in asked and not gap.is_interrupted}
    return replace(
        record,
        findings=tuple(sorted([*kept, *new], key=lambda each: isinstance(each.coded, Unchecked))[:MAX_FINDINGS]),
        gaps={node: gap.reason for node, gap in lacking.items()},
        gap_codes={node: gap.code for node, gap in lacking.items()},
        done=tuple(sorted({*record.done, *(task.digest for task in complete.values())})),
    )


def _findings(result: Result, definition: str, now_s: int) -> Iterator[Found]:
    origin = result.resource, result.node, definition, result.is_running, now_s
    for problem in result.problems:
        yield Found(*origin, problem)
    for each in result.unchecked_items:
        text = f"the drill of {result.resource} on {result.node}: {each.text}"
        yield Found(*origin, text, replace(each, text=text))


def only_for(record: Record, tasks: Sequence[Task]) -> Record:
    """Return the record without what concerns other resources and nodes than those of these tasks."""
    definitions = {each.name: each.definition for each in tasks}
    nodes = {node for each in tasks for node in each.sites}
    return replace(
        record,
        findings=tuple(each for each in record.findings if definitions.get(each.resource) == each.definition),
        gaps={node: reason for node, reason in record.gaps.items() if node in nodes},
        gap_codes={node: code for node, code in record.gap_codes.items() if node in nodes},
        done=tuple(sorted({each.digest for each in tasks}.intersection(record.done))),
    )
