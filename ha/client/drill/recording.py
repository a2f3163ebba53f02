# SPDX-License-Identifier: GPL-2.0-or-later
"""Merges the results of a drill into the shared record. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ha.client.drill.asking import Gap
from ha.client.drill.model import Result
from ha.client.drill.tasks import Task
from ha.client.problems import Unchecked
from ha.client.status.drills import EXCUSED, FAILS_START, NEEDS_UPGRADE, Found, Record

MAX_FINDINGS = 100
"""Further findings appear when these have been repaired."""


def updated(
    record: Record | None,
    tasks: Sequence[Task],
    results: Sequence[Result],
    gaps: Mapping[str, Gap],
    now_s: int,
    postponed: Collection[str] = (),
) -> Record:
    """Return the record with these results in place of the earlier ones.

    A finding stays if a node that is needed to judge it has failed to answer, or if its own node is away. An excuse
    also stays if the resource's validation was `postponed`.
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
    excused = {name: nodes for name, nodes in record.excused.items() if name not in decided or name in postponed}
    for each in results:
        is_excused = any(item.code == EXCUSED for item in each.unchecked_items)
        if is_excused and each.resource in complete and each.resource not in postponed:
            excused[each.resource] = (*excused.get(each.resource, ()), each.node)
    asked = {node for task in watched.values() for node in task.sites}
    lacking = {node: Gap(why, code=record.code_of_gap(node)) for node, why in record.gaps.items() if node not in asked}
    lacking |= {node: gap for node, gap in gaps.items() if node in asked and not gap.is_interrupted}
    return replace(
        record,
        findings=_most_important([*kept, *new]),
        excused=excused,
        gaps={node: gap.reason for node, gap in lacking.items()},
        gap_codes={node: gap.code for node, gap in lacking.items()},
        done=tuple(sorted({*record.done, *(task.digest for task in complete.values())})),
    )


def with_nodes(record: Record, results: Sequence[Result], gaps: Collection[str], now_s: int) -> Record:
    """Return the record with a comparison of the nodes, if there was one. The findings about `gaps` stay."""
    if not results:
        return record
    new = [found for each in results if each.node not in gaps for found in _findings(each, "", now_s)]
    kept = (x for x in record.findings if x.resource or any(node in gaps for node in x.coded.subjects))
    repeated = {each.coded.id for each in new}
    return replace(record, findings=_most_important([*new, *(x for x in kept if x.coded.id not in repeated)]))


def _most_important(findings: list[Found]) -> tuple[Found, ...]:
    """Return the starts that would fail, then the differences, and then what was not checked, as far as they fit."""
    findings.sort(key=lambda each: (isinstance(each.coded, Unchecked), each.coded.code not in FAILS_START))
    return tuple(findings[:MAX_FINDINGS])


def _findings(result: Result, definition: str, now_s: int) -> Iterator[Found]:
    origin = result.resource, result.node, definition, result.is_running, now_s
    for problem in result.problems:
        yield Found(*origin, problem)
    for each in (each for each in result.unchecked_items if each.code != EXCUSED):
        place = f"{result.resource} on {result.node}" if result.resource else result.node
        text = f"the drill of {place}: {each.text}"
        yield Found(*origin, text, replace(each, text=text))


def only_for(record: Record, tasks: Sequence[Task]) -> Record:
    """Return the record without what concerns other resources and nodes than those of these tasks."""
    definitions = {each.name: each.definition for each in tasks} | {"": ""}  # the findings about nodes stay
    nodes = {node for each in tasks for node in each.sites}
    return replace(
        record,
        findings=tuple(each for each in record.findings if definitions.get(each.resource) == each.definition),
        excused={name: nodes for name, nodes in record.excused.items() if name in definitions},
        gaps={node: reason for node, reason in record.gaps.items() if node in nodes},
        gap_codes={node: code for node, code in record.gap_codes.items() if node in nodes},
        done=tuple(sorted({each.digest for each in tasks}.intersection(record.done))),
    )
