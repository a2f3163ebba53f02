# SPDX-License-Identifier: GPL-2.0-or-later
"""The facts against which rules are evaluated."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from msgspec import Struct

from ha.cib.language.element import Element

Resolve = Callable[[Element], Element | None]
"""Follows an element's id-ref. Returns the element itself if it has none, and None if the target does not exist."""


class RuleInput(Struct, eq=False):
    """The time, node, resource and operation for which rules are evaluated. A condition on an absent fact is false."""

    now: int
    """The time, in seconds since the epoch."""
    resolve: Resolve
    node_attributes: Mapping[str, str] | None = None
    resource_parameters: Mapping[str, str] | None = None
    resource_meta: Mapping[str, str] | None = None
    standard: str | None = None
    provider: str | None = None
    agent: str | None = None
    op_name: str | None = None
    op_interval_ms: int = 0
    match: re.Match[str] | None = None
    """The match of a constraint's rsc-pattern, whose groups replace %0 to %9."""
    next_change: int | None = None
    """Output: the earliest future time at which a date condition evaluated so far changes its result."""
    was_asked: bool = False
    """Output: at least one of the attribute sets that were read had a rule."""

    def changes_at(self, moment: int) -> None:
        """Record that a date condition changes its result at `moment`, if that is earlier than `next_change`."""
        if self.next_change is None or moment < self.next_change:
            self.next_change = moment
