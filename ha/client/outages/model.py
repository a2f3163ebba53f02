# SPDX-License-Identifier: GPL-2.0-or-later
"""What is known about a change before it is written, and the error that refuses it."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.harm import Harm as Harm


class OutageRefused(ClientError):
    """A change would cause an outage that nobody asked for, and is not made."""

    harms: Sequence[Harm] = ()


class Assessment(Struct, frozen=True):
    """The result of `assessing.assess`."""

    harms: tuple[Harm, ...] = ()
    """The reasons to refuse the change."""
    warnings: tuple[str, ...] = ()
    """Failures that stop no service, and what could not be found out."""
    failed_checks: tuple[str, ...] = ()
    """The sentences, among both, about checks that fail and parameters that are rejected."""

    def enforce(self, force: bool = False) -> None:
        """Raise OutageRefused (107) if the change does harm, unless it is forced."""
        if force or not self.harms:
            return
        lines = "".join(f"  {harm}\n" for harm in self.harms)
        refusal = OutageRefused(Exit.UNSAFE, f"refused, and nothing was changed:\n{lines}", "To go ahead, add --force")
        refusal.harms = self.harms
        raise refusal.quoting(harm.remedy for harm in self.harms)
