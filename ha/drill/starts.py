# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a file is the work of a resource's start. Pure functions. All times are Unix times in ms.

What existed before the start is required on a standby. What was written during the start of the resource, or of a
predecessor, will be written there too. What was written later is an administrator's change, or the service's data.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple, TypeAlias

Span: TypeAlias = tuple[int, int]
"""The beginning and the end of a start."""

AFTER_MS = 1_000
"""A service may still prepare its files when its start has been reported as done."""
UNKNOWN_START_MS = 5_000
"""How long an agent's start is taken to have lasted if the cluster has found the service running."""


class Starts(NamedTuple):
    """The starts of one resource and of its predecessors on this node."""

    first_ms: int | None = None
    spans: tuple[Span, ...] = ()
    is_complete: bool = True
    """False if the start of one of them is not known."""

    def covers(self, written_ms: int) -> bool:
        return any(began <= written_ms <= ended + AFTER_MS for began, ended in self.spans)

    def with_process(self, began_ms: int) -> Starts:
        """Return the starts with an estimate for the unknown ones, given when the service's oldest process began."""
        if self.is_complete:
            return self
        return self._replace(spans=(*self.spans, (began_ms - UNKNOWN_START_MS, began_ms)))


def starts_of(names: Sequence[str], firsts: Mapping[str, int], spans: Mapping[str, Span]) -> Starts:
    """Return the starts of these resources, given the first and the latest start of all."""
    first_ms = min(filter(None, map(firsts.get, names)), default=None)
    known = tuple(spans[name] for name in names if name in spans)
    return Starts(first_ms, known, len(known) == len(names))
