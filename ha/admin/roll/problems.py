# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which problems have appeared since the steps for a node began.

A reboot takes a node out of a list of failures. So a problem is recognised by its severity, its code and its other
subjects, once for each node among its subjects.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Iterator, Sequence

from msgspec.structs import replace

from ha.admin.roll.release_0_3_0 import is_known, sentence_marks
from ha.cib.language.node_names import node_key
from ha.client.forecast.outcomes import census, instances_by_id
from ha.client.problems import Problem, error
from ha.client.source.roll_record import NodeProgress
from ha.client.status.model import Status
from ha.pe.model.cluster import Cluster
from ha.pe.view import disabled

LINKS_AND_VOTES = (
    "link-down", "no-device-vote", "tie-breaker", "votes-differ", "arbiter-differs", "no-carrier", "no-interface",
)  # fmt: skip
"""If a node returns with one of these warnings, the reboot of the next can cost quorum, or cut off the clients."""


def with_problems(progress: NodeProgress, problems: Sequence[Problem], nodes: Collection[str]) -> NodeProgress:
    """Return the progress in which these problems are not new."""
    marks = {mark for each in problems for mark in _marks(each, nodes)}
    sentences = {mark for each in problems for mark in sentence_marks(each.text, nodes)}
    return replace(
        progress,
        problems=tuple(sorted(marks.union(progress.problems or progress.sentences))),
        sentences=tuple(sorted(sentences.union(progress.sentences))),
    )


def new_problems(progress: NodeProgress, problems: Iterable[Problem], nodes: Collection[str]) -> list[str]:
    """Return the texts of the problems that are new."""
    known = set(progress.problems)
    new = (each for each in problems if not _marks(each, nodes) <= known and not is_known(each, progress, nodes))
    return list(dict.fromkeys(each.text for each in new))


def is_reported_by(problem: Problem, resources: Collection[str]) -> bool:
    """Return True for the degraded result of one of these resources' instances."""
    return problem.code in ("resource-degraded", "resource-unavailable") and problem.subjects[0] in resources


def _marks(problem: Problem, nodes: Collection[str]) -> set[str]:
    if not problem.code:
        return sentence_marks(problem.text, nodes)
    named = [node_key(each) for each in problem.subjects if node_key(each) in nodes]
    rest = (problem.severity, problem.code, *(each for each in problem.subjects if node_key(each) not in nodes))
    return {hashlib.sha256(repr((node, *rest)).encode()).hexdigest()[:8] for node in named or [""]}


def of_status(status: Status) -> Iterator[Problem]:
    """Yield the problems that can stop a roll. A change of the number of running instances is a new problem.

    Most warnings about readiness come and go with the roll's own steps, and it rehearses each node's absence itself.
    """
    for each in status.problems:
        if each.code != "roll-unfinished" and (each.check != "readiness" or each.code in LINKS_AND_VOTES):
            yield each  # as the rolled node reports it too
        if extent := status.extent_of(each):
            yield replace(each, subjects=(*each.subjects, extent))


def outages(cluster: Cluster) -> list[Problem]:
    """Return a problem for each enabled service that runs or is promoted nowhere, which no standby may cause."""
    instances, found = instances_by_id(cluster), []
    for name, placement in census(cluster).placements.items():
        first = instances[name][0]
        if placement.is_fence_device or placement.is_replica or disabled(first):
            continue
        if not placement.nodes:
            found.append(error("resource-not-running", [name], f"{name} is not running"))
        elif first.top.promotable and not placement.promoted:
            clone = first.outermost.id
            found.append(error("not-promoted", [clone], f"no instance of {clone} is promoted"))
    return found
