# SPDX-License-Identifier: GPL-2.0-or-later
"""What the policy engine's machine asks its adapter to do, and what comes back."""

from __future__ import annotations

import msgspec
from lxml import etree

from ha.cib.model.parse import parse


class Decide(msgspec.Struct, frozen=True):
    """A request to `Execute`: decide on a CIB, and keep the input for replay. Outcome: Decided.

    `now_s` is the wall clock in seconds since the epoch. `generation` is the one published in shared memory as this
    text, so that the adapter may come to it by diffs; 0 for a text from elsewhere. `configuration` is as in
    Schedule.
    """

    cib_xml: bytes
    now_s: int
    generation: int = 0
    configuration: str = ""

    def as_one_text(self) -> Decide:
        """With the configuration in its place. That takes as long as parsing: not for a loop that beats."""
        if not self.configuration:
            return self
        root = parse(self.cib_xml, is_own=True)
        own = root.find("configuration")
        assert own is not None, "the cib publishes nothing without one"
        root.replace(own, parse(self.configuration, is_own=True))
        return Decide(etree.tostring(root), self.now_s)


class Decided(msgspec.Struct, frozen=True):
    """The decision on one CIB, or the `error` that made it impossible. `recheck_at_s` 0 means never. `fencings` has
    the cause for each node that is to be fenced. `fault` is the trace of what went wrong in the kept model: it was
    decided without. With `can_look_ahead` LookAhead pays. `is_too_new`: the CIB is of a later release."""

    graph: str = ""
    error: str = ""
    saved_as: str = ""
    recheck_at_s: int = 0
    took_ms: int = 0
    fencings: dict[str, str] = {}
    fault: str = ""
    can_look_ahead: bool = False
    is_too_new: bool = False


class LookAhead(msgspec.Struct, frozen=True):
    """A request to `Execute` while nothing is to be decided: work out a little of what may be asked next. Outcome:
    LookedAhead. `now_s` is the last decision's."""

    now_s: int


class LookedAhead(msgspec.Struct, frozen=True):
    """Whether there is `more` to do; `fault` is as in Decided."""

    more: bool = False
    fault: str = ""
