# SPDX-License-Identifier: GPL-2.0-or-later
"""State that only a DC uses, but that must outlast the DC role because other workers outlast it."""

from __future__ import annotations

from ha.cib.msg import Changed, Subscribe, Version
from ha.crm.core.member.context import Context


class CibSubscription:
    """The subscription to changes of the local CIB. It lasts until the cib worker restarts."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._is_active = False
        self.generation = 0
        """The latest generation that cib has published in shared memory, or 0 before the first notification."""
        self.version: Version | None = None

    def begin(self) -> None:
        if not self._is_active:
            self._is_active = True
            self._context.send_to_worker("cib", Subscribe())

    def on_cib_linked(self) -> None:
        self._is_active, self.generation, self.version = False, 0, None

    def on_changed(self, message: Changed) -> None:
        self.generation, self.version = message.generation, message.version


class Counter:
    """Numbers scheduler runs or transitions. No number is reused, so a late reply is never taken for a current one."""

    def __init__(self) -> None:
        self.latest = 0

    def advance(self) -> int:
        self.latest += 1
        return self.latest
