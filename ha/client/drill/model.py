# SPDX-License-Identifier: GPL-2.0-or-later
"""The result of a drill, whose fields are the JSON of `ha resource drill --output-as json`, and its circumstances."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.client.problems import Problem, Unchecked, distinct, numbered

Note: TypeAlias = str
"""A sentence for `Result.notes`. It is only shown."""


class Result(Struct, frozen=True):
    """One resource on one node, or a node itself."""

    resource: str
    """It is "" in `Drill.nodes`."""
    node: str
    """It is "" for a resource that was left out, and for all nodes together."""
    outcome: Literal["ok", "failed", "unchecked"]
    is_running: bool = False
    problems: tuple[Problem, ...] = ()
    notes: tuple[str, ...] = ()
    """What does not apply or was left out on purpose, and the sentences of the failures that do not count."""
    unchecked: tuple[str, ...] = ()
    """What should have been checked and could not be: the sentences of `unchecked_items`."""
    unchecked_items: tuple[Unchecked, ...] = ()
    """The same, with a code for programs."""


class Drill(Struct, frozen=True):
    results: tuple[Result, ...]
    problems: tuple[Problem, ...]
    """Those of all `results` and `nodes`."""
    failed_nodes: tuple[str, ...] = ()
    """The members that should have answered, and have not."""
    nodes: tuple[Result, ...] = ()
    """The comparison of the nodes' clocks and of the cluster's own files. Only a drill of all resources has it."""


def result_of(
    resource: str, node: str, found: Iterable[Problem | Unchecked | Note], *, is_running: bool = False
) -> Result:
    """Return the result with these findings. It has passed only if all was checked."""
    found = list(found)
    problems = tuple(distinct(each for each in found if isinstance(each, Problem)))
    unchecked = tuple(numbered(each for each in found if isinstance(each, Unchecked)))
    return Result(
        resource,
        node,
        "failed" if problems else "unchecked" if unchecked else "ok",
        is_running,
        problems,
        notes=tuple(each for each in found if isinstance(each, Note)),
        unchecked=tuple(each.text for each in unchecked),
        unchecked_items=unchecked,
    )


class Circumstances(Struct, frozen=True):
    """What the judgement needs to know of the cluster as a whole."""

    now_s: int = 0
    is_rolling: bool = False
    """A roll is unfinished, so the nodes' software differs on purpose."""
    services: frozenset[str] = frozenset()
    """The ids and the units of all resources."""
    machines: tuple[str, ...] = ()
    """The nodes that are to be compared with each other."""
