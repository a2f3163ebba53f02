# SPDX-License-Identifier: GPL-2.0-or-later
"""The fencing history in crm_mon's reports, limited to the sections that were asked for."""

from __future__ import annotations

from collections.abc import Sequence

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct

from ha.client.exit_codes import Exit
from ha.client.fence_state import history
from ha.root import Root
from ha.stonith.msg import FenceEvent

SECTION_OF_STATE = {"failed": "fencing-failed", "pending": "fencing-pending", "success": "fencing-succeeded"}


class Fences(Struct):
    """The fencing history as fetched from stonithd."""

    events: Sequence[FenceEvent] | None = None
    """Newest first. None for a CIB file, or if stonithd did not answer."""
    error: str = ""
    """Why stonithd did not answer, or ""."""

    @classmethod
    def ask(cls, root: Root) -> Fences:
        try:
            return cls(history.ask(root, "crm_mon"))
        except history.HistoryError as error:
            return cls(error=str(error))

    def lines(self, parts: frozenset[str], *, is_full: bool = False) -> list[str]:
        """Return the text lines of the fencing sections named in `parts`. With `is_full`, repeated events are all
        listed.
        """
        if parts.isdisjoint(SECTION_OF_STATE.values()):
            return []
        if self.error:
            return [f"Fencing History: not available ({self.error})"]
        level = 1 if "fencing-succeeded" not in parts else history.FULL if is_full else 2
        # Level 1 hides successes, but needs them to show that a later attempt succeeded.
        return list(history.lines(self._within(parts | {"fencing-succeeded"}), level))

    def append_to(self, parent: Element, parts: frozenset[str]) -> None:
        """Append <fence_history>, with a `status` if stonithd did not answer."""
        if (self.error or self.events is not None) and not parts.isdisjoint(SECTION_OF_STATE.values()):
            given = {"status": str(Exit.NOT_CONNECTED)} if self.error else {}
            history.append_events(etree.SubElement(parent, "fence_history", given), self._within(parts))

    def _within(self, parts: frozenset[str]) -> list[FenceEvent]:
        return [event for event in self.events or () if SECTION_OF_STATE[event.state] in parts]
