# SPDX-License-Identifier: GPL-2.0-or-later
"""Transfers a node's `ha report` archive to a client on another node.

The client asks its local logd, which forwards the request to the logd of the other node. That logd runs `ha report`,
keeps the archive in memory, and sends one part for each request.

Rules:

* Every request can be repeated. While the archive is being collected, the answer is an empty part. The first part is
  sent as soon as it exists.
* Archives are limited in number and size. One is discarded when it is no longer requested, or when it has been sent
  completely and its place is needed.
* Requests are authenticated before they get here: clients by socket credentials, other nodes by the cluster's keys.
  Those of users under ACLs do not get here (`ha.ipc.restricted_requests`).
"""

from __future__ import annotations

from msgspec import Struct

from ha.lib.machine import Client, Execute, Instant, Message, Outbox, Remote
from ha.logd.model import Collect, Collected
from ha.logd.msg import EvidencePart, GetEvidence

PART_BYTES = 256 * 1024
"""The size of a part. It is small enough not to delay other messages between the nodes."""
MAX_ARCHIVES = 4
"""How many archives may exist at once. A further request is refused."""
MAX_ARCHIVE_BYTES = 16 * 1024 * 1024
KEPT_MS = 30_000
"""An archive that has not been requested for this long is discarded."""
MAX_REQUESTERS = 1_000
"""How many requests of local clients are tracked. Beyond that the oldest is dropped, and its client repeats it."""
EXPIRY_TIMER = "evidence/forget"
PREFIX = "evidence/"


class Archive(Struct):
    """A report that another node has requested."""

    asker: Remote
    request: GetEvidence
    asked_at: Instant
    """When a part was last requested."""
    outcome: Collected | None = None
    """None while the report is being collected."""
    is_fully_sent: bool = False
    """The last part, or the error, has been sent."""


class Evidence:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self.requesters: dict[tuple[str, str], Client] = {}
        """The clients that wait for answers, by target node and request id."""
        self.archives: dict[str, Archive] = {}
        """By the name of the operation that collects each."""

    # For programs of this node ---------------------------------------------------------------------------------------

    def on_client_request(self, program: Client, request: GetEvidence) -> None:
        key = request.node, request.request_id
        self.requesters.pop(key, None)
        while len(self.requesters) >= MAX_REQUESTERS:
            del self.requesters[next(iter(self.requesters))]
        self.requesters[key] = program
        self._outbox.send(Remote(request.node, "logd"), request)

    def on_client_lost(self, program: Client) -> None:
        self.requesters = {key: who for key, who in self.requesters.items() if who != program}

    # For other nodes -------------------------------------------------------------------------------------------------

    def on_remote_message(self, peer: Remote, message: Message) -> None:
        """Handle a request or an answer from another node's logd. All other remote messages are ignored."""
        if peer.module == "logd" and isinstance(message, GetEvidence):
            self._on_remote_request(peer, message)
        elif peer.module == "logd" and isinstance(message, EvidencePart) and message.node == peer.node:
            program = self.requesters.get((peer.node, message.request_id))
            if program is not None:
                self._outbox.reply(program, message)

    def _on_remote_request(self, asker: Remote, request: GetEvidence) -> None:
        operation = f"{PREFIX}{asker.node}/{request.request_id}"
        archive = self.archives.get(operation)
        if archive is not None:
            self._send_part(archive, request)
            return
        if request.offset:
            self._outbox.send(asker, _refusal(request, "the collected report has expired; try again"))
            return
        if len(self.archives) >= MAX_ARCHIVES:
            self.archives = {name: kept for name, kept in self.archives.items() if not kept.is_fully_sent}
        if len(self.archives) >= MAX_ARCHIVES:
            reason = f"{MAX_ARCHIVES} other requests are pending; try again in a minute"
            self._outbox.send(asker, _refusal(request, reason))
            return
        self.archives[operation] = Archive(asker, request, self._outbox.now)
        self._outbox.emit(Execute(operation, Collect(max(0, request.seconds), request.logs_only, MAX_ARCHIVE_BYTES)))
        self._outbox.send(asker, _part(request, None))
        self._outbox.arm_in(EXPIRY_TIMER, KEPT_MS)

    def on_collected(self, operation: str, outcome: Collected) -> None:
        archive = self.archives[operation]
        archive.outcome = outcome
        self._send_part(archive, archive.request)

    def _send_part(self, archive: Archive, request: GetEvidence) -> None:
        archive.asked_at = self._outbox.now
        part = _part(request, archive.outcome)
        archive.is_fully_sent |= bool(part.trouble) or 0 < part.total <= part.offset + len(part.data)
        self._outbox.send(archive.asker, part)

    def expire_archives(self) -> None:
        """Discard the archives that have not been requested for KEPT_MS, except those still being collected."""
        self.archives = {
            operation: archive
            for operation, archive in self.archives.items()
            if archive.outcome is None or self._outbox.now - archive.asked_at < KEPT_MS
        }
        if self.archives:
            self._outbox.arm_in(EXPIRY_TIMER, KEPT_MS)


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
