# SPDX-License-Identifier: GPL-2.0-or-later
"""The configuration as this crmd last read it while it was the DC.

It outlasts the DC role, because a re-elected DC must react to the loss of quorum before it has read the CIB again.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from ha.crm.model.configuration import Configuration
from ha.lib.machine import Instant
from ha.pe.model.commitments import StopCommitment

MAX_REPLACED = 100
"""More changes than administrators can make in the time that it takes to detect a lost node."""


class KnownConfiguration:
    def __init__(self) -> None:
        self.current = Configuration()
        self.is_restricted = False
        """Stop commitments have overridden options in `current`, so it must be read again when quorum returns."""
        self._replaced: deque[tuple[Instant, Configuration]] = deque(maxlen=MAX_REPLACED)
        """Earlier configurations that prescribed another reaction to quorum loss, with the time of replacement."""

    def load(self, configuration: Configuration) -> None:
        """Store the first configuration that a new DC has read."""
        self.current = configuration

    def update(self, configuration: Configuration, now: Instant) -> None:
        """Store a changed configuration. Keep the old one if a partitioned node would act differently on it."""
        if configuration.quorum_loss_settings != self.current.quorum_loss_settings:
            self._replaced.append((now, self.current))
        self.current = configuration

    def in_effect_since(self, since: Instant) -> tuple[Configuration, ...]:
        """Return the current configuration, followed by those that were replaced at or after `since`."""
        return (self.current, *(each for until, each in self._replaced if until >= since))

    def restrict(self, commitments: Iterable[StopCommitment], *, is_kept: bool) -> None:
        """Apply the members' stop commitments, in a partition without quorum."""
        self.current, self.is_restricted = self.current.restricted_by(commitments, is_kept=is_kept), True

    def end_restriction(self) -> None:
        self.is_restricted = False
