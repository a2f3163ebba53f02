# SPDX-License-Identifier: GPL-2.0-or-later
"""What was told of fences that are over, as long as it answers somebody who asks again."""

from __future__ import annotations

from collections import OrderedDict

from msgspec.structs import replace

from ha.machine import Instant, Outbox
from ha.stonith.core.request import Asker, answer, request_key
from ha.stonith.msg import FenceAction, Fenced

MAX_ANSWERS = 100
"""Answers kept for requests that are repeated."""
CONFIRMATION_VALID_MS = 60_000
"""How long a confirmed fence answers a crmd that has forgotten it, if the target is not seen meanwhile."""


class Confirmations:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._answers: OrderedDict[str, Fenced] = OrderedDict()
        self._down: dict[tuple[str, FenceAction], tuple[Fenced, Instant]] = {}  # led here, not seen since
        self._former_members: set[str] = set()

    def of_request(self, asker: Asker, request_id: str) -> Fenced | None:
        return self._answers.get(request_key(asker, request_id))

    def tell(self, asker: Asker, request_id: str, told: Fenced) -> None:
        message = replace(told, request_id=request_id)
        self._answers[request_key(asker, request_id)] = message
        if len(self._answers) > MAX_ANSWERS:
            self._answers.popitem(last=False)
        answer(self._outbox, asker, message)

    def keep_down(self, told: Fenced) -> None:
        """A device has confirmed it, and the target is no member."""
        self._down[(told.target, told.action)] = (told, self._outbox.now)

    def down(self, target: str, action: FenceAction) -> Fenced | None:
        """A confirmation that still counts: the target was not seen since."""
        known = self._down.get((target, action))
        if known is None:
            return None
        told, at = known
        return told if self._outbox.now - at < CONFIRMATION_VALID_MS else None

    def members_changed(self, members: tuple[str, ...]) -> None:
        """Who comes from another partition may have let in a node that was fenced for us, and lost it since (P1)."""
        if not set(members) <= self._former_members:
            self._down.clear()
        self._former_members = set(members)
        self.seen(members)

    def seen(self, nodes: tuple[str, ...]) -> None:
        self._down = {key: known for key, known in self._down.items() if key[0] not in nodes}
