# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds everything that can be reached in a directed graph, such as the resources that are ordered after one."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping
from typing import TypeVar

Vertex = TypeVar("Vertex", bound=Hashable)


def reachable(starts: Iterable[Vertex], successors: Mapping[Vertex, Iterable[Vertex]]) -> list[Vertex]:
    """Return the starts and all vertices that they lead to, each once and the nearest first. Cycles are allowed."""
    found = list(dict.fromkeys(starts))
    seen = set(found)
    for vertex in found:
        for successor in successors.get(vertex, ()):
            if successor not in seen:
                seen.add(successor)
                found.append(successor)
    return found
