# SPDX-License-Identifier: GPL-2.0-or-later
"""Remembers the answers to finished fencing requests, so that a repeated request does not fence a node twice."""

from __future__ import annotations

from collections import OrderedDict

from msgspec.structs import replace

from ha.lib.machine import Instant, Outbox
from ha.stonith.core.request import Requester, answer, request_key
from ha.stonith.msg import FenceAction, Fenced

MAX_ANSWERS = 100
"""The number of answers that are kept by request id."""
CONFIRMATION_VALID_MS = 60_000
"""For this long, a successful fencing also answers a restarted crmd that asks under a new request id."""


class Confirmations:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._answers: OrderedDict[str, Fenced] = OrderedDict()
        self._fenced: dict[tuple[str, FenceAction], tuple[Fenced, Instant]] = {}
        """The successful fencings coordinated here, with their times, whose targets have not been seen since."""
        self._former_members: set[str] = set()

    def earlier_answer(self, requester: Requester, request_id: str) -> Fenced | None:
        """Return the answer that this request has already been given, or None."""
        return self._answers.get(request_key(requester, request_id))

    def send_answer(self, requester: Requester, request_id: str, result: Fenced) -> None:
        """Send the result to a requester, and remember it under the request id."""
        message = replace(result, request_id=request_id)
        self._answers[request_key(requester, request_id)] = message
        if len(self._answers) > MAX_ANSWERS:
            self._answers.popitem(last=False)
        answer(self._outbox, requester, message)

    def remember_fenced(self, result: Fenced) -> None:
        """Remember that a device has fenced a target that is not a member."""
        assert result.ok and result.action != "on" and not result.is_back, f"{result.target} is not known to be down"
        self._fenced[(result.target, result.action)] = (result, self._outbox.now)

    def recent_fencing(self, target: str, action: FenceAction) -> Fenced | None:
        """Return the recent successful fencing of `target`, or None if there is none or it has expired."""
        known = self._fenced.get((target, action))
        if known is None:
            return None
        result, at = known
        return result if self._outbox.now - at < CONFIRMATION_VALID_MS else None

    def on_members_changed(self, members: tuple[str, ...]) -> None:
        """Forget the fencing of nodes that are members again, and all fencings if any node has joined.

        The joining node may come from a partition in which a fenced node rejoined and was lost again. That node may be
        running resources.
        """
        if not set(members) <= self._former_members:
            self._fenced.clear()
        self._former_members = set(members)
        self.on_nodes_up(members)

    def on_nodes_up(self, nodes: tuple[str, ...]) -> None:
        """Forget that these nodes were fenced, because they are up again."""
        self._fenced = {key: known for key, known in self._fenced.items() if key[0] not in nodes}
