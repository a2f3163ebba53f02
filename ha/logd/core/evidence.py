# SPDX-License-Identifier: GPL-2.0-or-later
"""The evidence of a node on its way to a program on another one.

    program ──► its logd ══► the logd there ──► `ha report`, whose archive is kept
       ▲                            │
       └────────── one part after the other, each asked for ◄┘

Rules of this file

* Every request can be repeated: while the archive is being made the answer is "not yet", later it is the same part.
  The first part is sent when it is there.
* A node makes few archives at once, of limited size, and forgets one that was handed over when another is wanted, or
  that nobody asks for any more.
* Who may ask is decided before it comes here: programs by the socket's credentials, other nodes by the cluster's keys.
"""

from __future__ import annotations

from msgspec import Struct

from ha.logd.model import Collect, Collected
from ha.logd.msg import EvidencePart, GetEvidence
from ha.machine import Client, Execute, Instant, Message, Outbox, Remote

PART_BYTES = 256 * 1024
"""Other messages pass between two parts."""
MAX_ARCHIVES = 4
"""Made or kept at once. One more is refused with the reason."""
MAX_ARCHIVE_BYTES = 16 * 1024 * 1024
KEPT_MS = 30_000
"""An archive that nobody has asked for since is forgotten."""
MAX_ASKING = 1_000
"""Requests of programs of this node that wait for others' answers. The oldest is forgotten, and repeated by its
program."""
FORGET = "evidence/forget"
PREFIX = "evidence/"


class Archive(Struct):
    """`outcome` is None while it is being made. `asked_at` is when somebody last wanted a part of it, `is_handed_over`
    whether its end was among them."""

    asker: Remote
    request: GetEvidence
    asked_at: Instant
    outcome: Collected | None = None
    is_handed_over: bool = False


class Evidence:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self.asking: dict[tuple[str, str], Client] = {}
        """By the node that is asked, and the request's id."""
        self.archives: dict[str, Archive] = {}
        """By the operation that makes it."""

    # For programs of this node ---------------------------------------------------------------------------------------

    def asked(self, program: Client, request: GetEvidence) -> None:
        key = request.node, request.request_id
        self.asking.pop(key, None)
        while len(self.asking) >= MAX_ASKING:
            del self.asking[next(iter(self.asking))]
        self.asking[key] = program
        self._outbox.send(Remote(request.node, "logd"), request)

    def hung_up(self, program: Client) -> None:
        self.asking = {key: who for key, who in self.asking.items() if who != program}

    # For other nodes -------------------------------------------------------------------------------------------------

    def heard(self, peer: Remote, message: Message) -> None:
        """From the logd of a node. Nothing else is taken from there: no lines and no orders."""
        if peer.module == "logd" and isinstance(message, GetEvidence):
            self._wanted(peer, message)
        elif peer.module == "logd" and isinstance(message, EvidencePart) and message.node == peer.node:
            program = self.asking.get((peer.node, message.request_id))
            if program is not None:
                self._outbox.reply(program, message)

    def _wanted(self, asker: Remote, request: GetEvidence) -> None:
        operation = f"{PREFIX}{asker.node}/{request.request_id}"
        archive = self.archives.get(operation)
        if archive is not None:
            self._answer(archive, request)
            return
        if request.offset:
            self._outbox.send(asker, _refusal(request, "the collected report has expired; try again"))
            return
        if len(self.archives) >= MAX_ARCHIVES:
            self.archives = {name: kept for name, kept in self.archives.items() if not kept.is_handed_over}
        if len(self.archives) >= MAX_ARCHIVES:
            reason = f"{MAX_ARCHIVES} other requests are pending; try again in a minute"
            self._outbox.send(asker, _refusal(request, reason))
            return
        self.archives[operation] = Archive(asker, request, self._outbox.now)
        self._outbox.emit(Execute(operation, Collect(max(0, request.seconds), request.logs_only, MAX_ARCHIVE_BYTES)))
        self._outbox.send(asker, _part(request, None))
        self._outbox.arm_in(FORGET, KEPT_MS)

    def collected(self, operation: str, outcome: Collected) -> None:
        archive = self.archives[operation]
        archive.outcome = outcome
        self._answer(archive, archive.request)

    def _answer(self, archive: Archive, request: GetEvidence) -> None:
        archive.asked_at = self._outbox.now
        part = _part(request, archive.outcome)
        archive.is_handed_over |= bool(part.trouble) or 0 < part.total <= part.offset + len(part.data)
        self._outbox.send(archive.asker, part)

    def forget(self) -> None:
        """Those that are not being made: that ends by itself."""
        self.archives = {
            operation: archive
            for operation, archive in self.archives.items()
            if archive.outcome is None or self._outbox.now - archive.asked_at < KEPT_MS
        }
        if self.archives:
            self._outbox.arm_in(FORGET, KEPT_MS)


def _part(request: GetEvidence, outcome: Collected | None) -> EvidencePart:
    if outcome is None:
        return EvidencePart(request_id=request.request_id, node=request.node)
    if outcome.trouble:
        return _refusal(request, outcome.trouble)
    begin = max(0, request.offset)
    return EvidencePart(
        request_id=request.request_id, node=request.node, offset=begin, total=len(outcome.archive),
        data=outcome.archive[begin : begin + PART_BYTES],
    )  # fmt: skip


def _refusal(request: GetEvidence, trouble: str) -> EvidencePart:
    return EvidencePart(request_id=request.request_id, node=request.node, trouble=trouble)
