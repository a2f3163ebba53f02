# SPDX-License-Identifier: GPL-2.0-or-later
"""The sending half of an association: splits frames into numbered chunks, and keeps them until they are acknowledged.

A window limits the bytes in flight, because the receiver's socket buffer may hold only a few datagrams. As in TCP (RFC
5681), it grows with every acknowledgement and halves once per loss.

A chunk is retransmitted when the peer reports it missing, at most once per round trip. Silence proves no loss, because
the chunks may be waiting in a slow peer's socket. So a timeout sends only the oldest and the newest overdue chunk, and
the answer reports what is missing between them. Each time the timeout doubles, up to `max_rexmit_delay`. Only the
acknowledgement of a chunk that was sent once resets that (Karn; RFC 6298).

A short message leaves at once, unless the peer has not acknowledged the last few. It then waits for the next
acknowledgement, and leaves in one batch with the messages behind it (after Nagle, RFC 896). So a request and its reply
are not delayed, and a burst takes few packets. Long frames are subject to `pacing`. Messages for a
worker that the peer reports as congested stay queued, with all later ones of their sender.

Frames of different modules take turns chunk by chunk, so a membership message does not wait for a copy of the CIB.
"""

from __future__ import annotations

import itertools
from collections import deque

from msgspec import Struct

from ha.heartbeat.core.modules import CCM, HEARTBEAT
from ha.heartbeat.core.pacing import BYTES_PER_PACKET, Allowance, Budget
from ha.heartbeat.model import batch
from ha.heartbeat.model.stream import LAZY_ACK_MS, MAX_CHUNKS_OF_FRAME, Frame
from ha.lib.machine import Instant

MAX_QUEUED_BYTES = 192 * 1024 * 1024  # three CIBs of the greatest size; beyond it the association is broken off
FRAME_COST_BYTES = 200  # what a frame costs beside its body, so that empty frames are limited too
INITIAL_WINDOW_BYTES = 64 * 1024
MAX_WINDOW_BYTES = 4 * 1024 * 1024
MAX_CHUNKS_IN_FLIGHT = 2048  # less than incoming.MAX_CHUNKS_AHEAD
MIN_WINDOW_CHUNKS = 2
MIN_WINDOW_BYTES = 48 * 1024  # what any receiver's socket buffer takes; a lossy wire gets no slower than this
RESERVE_BYTES = 16 * 1024  # above the window, for messages of one chunk
MIN_REPEAT_MS = 20
MAX_EXPECTED_MS = 2_000  # the longest that an answer is waited for before its chunk is sent a second time
ACK_DELAY_MARGIN_MS = 10  # the peer may wait incoming.ACK_DELAY_MS before it acknowledges
MAX_UNANSWERED = 3  # how often short messages are sent without an acknowledgement in between
MAX_COMPRESSED_FRAGMENT_BYTES = 8 * 1024  # larger packets cost less than compressing their content
URGENT = (CCM, HEARTBEAT)
"""The modules whose short messages never wait for an acknowledgement, because failover waits for them."""


class QueueFull(Exception):
    """The peer receives too slowly: MAX_QUEUED_BYTES are already queued for it."""


class Piece(Struct):
    """A sent chunk, kept for retransmission as a slice of its frame."""

    number: int
    order: int
    frame: Frame
    start: int
    stop: int
    remaining: int
    timed_from: Instant
    """When it was last sent, plus the time that its acknowledgement is permitted to wait."""
    batched_bytes: int
    """The value of `Outgoing.batched_bytes` when it was first sent."""
    repeats: int = 0

    @property
    def size(self) -> int:
        return self.stop - self.start + FRAME_COST_BYTES


class Outgoing:
    def __init__(self, fragment_bytes: int, max_repeat_ms: int, retry_factor: int = 1) -> None:
        assert fragment_bytes > 0
        self.fragment_bytes = fragment_bytes
        self.chunk_bytes = fragment_bytes
        """The size of the chunks of further frames. It is smaller while the path drops long packets."""
        self._begun: dict[str, int] = {}
        """The size of the chunks of each module's partly sent frame. Its first chunk has announced their number."""
        self.min_repeat_ms = MIN_REPEAT_MS * retry_factor
        self.max_repeat_ms = max(max_repeat_ms, MIN_REPEAT_MS) * retry_factor
        self.queues: dict[str, deque[tuple[Frame, int]]] = {}
        """By sending module, in turn order: the queued frames, each with the offset of its first unsent byte."""
        self.queued_bytes = 0
        self.pieces: dict[int, Piece] = {}
        """Sent and not acknowledged, by number, the oldest first."""
        self.missing: dict[int, None] = {}
        """The chunk numbers that the peer has reported missing, to be retransmitted."""
        self.flight_bytes = 0
        self.next_number = 1
        self.orders: dict[str, int] = {}
        """How many chunks of each module were sent."""
        self.window_bytes = INITIAL_WINDOW_BYTES
        self.threshold_bytes = MAX_WINDOW_BYTES
        self.recover_below = 0
        """The window has already been halved for losses of chunks below this number."""
        self.round_trip_ms = 5.0
        self.variation_ms = 0.0
        self.repeat_ms = self._repeat_base_ms()
        self.batches = False
        """The peer understands batch frames."""
        self.congested: frozenset[str] = frozenset()
        """The peer's modules that have fallen behind, and are sent nothing until they have caught up."""
        self.batched_bytes = 0
        """How many bytes of messages have gone into batches, before compression."""
        self.unanswered = 0
        """How often short messages were sent since the last acknowledgement."""
        self.lazy: list[Piece] = []
        """The latest chunks whose acknowledgement is permitted to wait."""
        self.allowance = Allowance()
        self.paced_until: Instant | None = None
        """When the budget admits the long frames that wait for it."""

    def submit(self, frame: Frame) -> None:
        """Queue a frame. Raises QueueFull at MAX_QUEUED_BYTES."""
        cost = len(frame.body) + FRAME_COST_BYTES
        if self.queued_bytes + cost > MAX_QUEUED_BYTES:
            raise QueueFull
        self.queued_bytes += cost
        self.queues.setdefault(frame.from_module, deque()).append((frame, 0))

    def holds_back(self, module: str) -> bool:
        """Return True if the module's queued messages wait for an acknowledgement, to leave as one batch."""
        if not self.batches or self.unanswered < MAX_UNANSWERED or module in URGENT:
            return False
        queue = self.queues[module]
        return self._is_short(queue[0][0]) and len(queue) < batch.MAX_PARTS

    def _is_short(self, frame: Frame) -> bool:
        return len(frame.body) <= self.fragment_bytes

    # Acknowledgements ------------------------------------------------------------------------------------------------

    def acknowledge(self, acknowledged: int, seen: int, missing: tuple[tuple[int, int], ...], now: Instant) -> bool:
        """Drop the acknowledged chunks and mark the missing ones. Return False if `seen` names a chunk that was never
        sent.
        """
        if seen >= self.next_number:
            return False
        if self.pieces:
            self._arrived(acknowledged, seen, missing, now)
            self._mark_missing(missing, now)
        return True

    def _arrived(self, acknowledged: int, seen: int, missing: tuple[tuple[int, int], ...], now: Instant) -> None:
        freed = 0
        in_time = False
        gaps = iter(missing)
        first, last = next(gaps, (seen + 1, seen + 1))
        for number in list(itertools.takewhile(lambda number: number <= seen, self.pieces)):
            while number > last:
                first, last = next(gaps, (seen + 1, seen + 1))
            if acknowledged < number and first <= number:
                continue
            piece = self.pieces.pop(number)
            self.missing.pop(number, None)
            freed += piece.size
            if piece.repeats == 0:
                if now >= piece.timed_from:
                    self._measure(now - piece.timed_from)
                in_time = True
        if in_time:
            self.end_back_off()
        if freed:
            self.unanswered = 0
            self.flight_bytes -= freed
            self._open_window(freed)
        assert self.flight_bytes >= 0

    def _measure(self, sample_ms: int) -> None:
        """Update the round-trip estimate. Only chunks that were sent once give a valid sample (Karn)."""
        self.variation_ms += (abs(sample_ms - self.round_trip_ms) - self.variation_ms) / 4
        self.round_trip_ms += (sample_ms - self.round_trip_ms) / 8

    def end_back_off(self) -> None:
        """Return to the shortest timeout, because the peer has proved that it answers."""
        self.repeat_ms = self._repeat_base_ms()

    def _repeat_base_ms(self) -> int:
        expected_ms = self.round_trip_ms + max(self.round_trip_ms, 4 * self.variation_ms)
        return min(max(self.min_repeat_ms, int(expected_ms) + ACK_DELAY_MARGIN_MS), MAX_EXPECTED_MS)

    def _open_window(self, freed: int) -> None:
        if self.window_bytes >= self.threshold_bytes:
            freed = max(1, freed * self.fragment_bytes // self.window_bytes)
        self.window_bytes = min(self.window_bytes + freed, MAX_WINDOW_BYTES)

    def _close_window(self) -> None:
        least = max(MIN_WINDOW_BYTES, MIN_WINDOW_CHUNKS * (self.fragment_bytes + FRAME_COST_BYTES))
        self.threshold_bytes = max(self.window_bytes // 2, least)
        self.window_bytes = self.threshold_bytes
        self.recover_below = self.next_number

    def _mark_missing(self, missing: tuple[tuple[int, int], ...], now: Instant) -> None:
        oldest = self.oldest_number  # bounds the loop, whatever ranges the peer sends
        for first, last in missing:
            for number in range(max(first, oldest), min(last, self.next_number - 1) + 1):
                piece = self.pieces.get(number)
                if piece is None or (piece.repeats and now - piece.timed_from < self.round_trip_ms):
                    continue
                self.missing[number] = None
                if number >= self.recover_below:
                    self._close_window()

    # Sending ---------------------------------------------------------------------------------------------------------

    def due(self, now: Instant, budget: Budget | None = None) -> list[tuple[Piece, bool]]:
        """Return the chunks to send now, each with a flag that requests an immediate acknowledgement.

        Without a `budget`, only the window limits them.
        """
        pieces = self._repeats(now)
        self.paced_until = None
        if not self.queues:
            return [(piece, True) for piece in pieces]
        modules = [module for module in self.queues if not self.holds_back(module)]
        sent_short = False
        while modules:
            module = modules.pop(0)
            if not self._may_send(module, now, budget):
                continue
            sent_short = sent_short or self._is_short(self.queues[module][0][0])
            pieces.append(self._next_piece(module, now))
            if module in self.queues:
                modules.append(module)
        self.unanswered += sent_short
        if pieces and self.batches:
            self._time_acknowledgement(pieces, now)
        blocked = bool(self.queues) and not self._window_has_room(0)
        return [(piece, (blocked and piece is pieces[-1]) or piece.repeats > 0) for piece in pieces]

    def _time_acknowledgement(self, sent: list[Piece], now: Instant) -> None:
        """Let the acknowledgement of a lone chunk wait for the reply, which saves a packet."""
        piece = sent[0]
        is_lone = len(sent) == 1 and not self.queues and self.unanswered < MAX_UNANSWERED and not piece.repeats
        if is_lone and self._is_short(piece.frame) and piece.frame.from_module not in URGENT:
            piece.timed_from = now + LAZY_ACK_MS
            self.lazy = [*self.lazy[-MAX_UNANSWERED:], piece]
            return
        for earlier in self.lazy:  # the peer will acknowledge them together with these chunks
            earlier.timed_from = min(earlier.timed_from, now)
        self.lazy = []

    def _may_send(self, module: str, now: Instant, budget: Budget | None) -> bool:
        """Return True if the module's next chunk may leave. A short frame may use a reserve to overtake long ones."""
        frame = self.queues[module][0][0]
        if frame.to_module in self.congested:
            return False
        if self._is_short(frame):
            return self._window_has_room(RESERVE_BYTES)
        if not self._window_has_room(0):
            return False
        if budget is None or self.allowance.permits(budget, now):
            return True
        self.paced_until = self.allowance.usable_at
        return False

    def _window_has_room(self, reserve_bytes: int) -> bool:
        if not self.pieces:
            return True
        oldest = next(iter(self.pieces.values()))
        return (
            self.flight_bytes + FRAME_COST_BYTES < self.window_bytes + reserve_bytes
            and self.next_number - oldest.number < MAX_CHUNKS_IN_FLIGHT
            # The peer decompresses all that follows a lost chunk in one step.
            and (reserve_bytes > 0 or self.batched_bytes - oldest.batched_bytes < MAX_WINDOW_BYTES)
        )

    def _repeats(self, now: Instant) -> list[Piece]:
        repeated = [self.pieces[number] for number in self.missing]
        self.missing.clear()
        if self.pieces and not repeated:
            repeated = self._overdue(now)
        for piece in repeated:
            piece.repeats += 1
            piece.timed_from = now
        return repeated

    def _overdue(self, now: Instant) -> list[Piece]:
        """Return the oldest and the newest chunk whose timeout has expired, and back off if there is one."""
        overdue = list(
            itertools.takewhile(lambda piece: now >= piece.timed_from + self.repeat_ms, self.pieces.values())
        )
        if overdue:
            # The timeout may exceed max_rexmit_delay if the peer's round trips are longer.
            self.repeat_ms = min(self.repeat_ms * 2, max(self.max_repeat_ms, 2 * self._repeat_base_ms()))
            if overdue[0].number >= self.recover_below:
                self._close_window()
        del overdue[1:-1]
        return overdue

    def _is_batchable(self, frame: Frame) -> bool:
        is_wanted = frame.kind == "message" and frame.to_module not in self.congested
        return is_wanted and (self._compresses or self._is_short(frame))

    @property
    def _compresses(self) -> bool:
        return self.fragment_bytes <= MAX_COMPRESSED_FRAGMENT_BYTES

    def _form_batch(self, queue: deque[tuple[Frame, int]]) -> None:
        """Replace the messages at the head of a queue with one batch frame, unless there is only one short message."""
        head = queue[0][0]
        if not self._is_batchable(head) or (self._is_short(head) and len(queue) == 1):
            return
        parts: list[batch.Part] = []
        room = batch.MAX_DATA_BYTES
        while queue and room and len(parts) < batch.MAX_PARTS and self._is_batchable(queue[0][0]):
            frame, start = queue[0]
            if self._is_short(frame) and len(frame.body) > room:
                break
            data = frame.body[start : start + room]
            room -= len(data)
            is_last = start + len(data) == len(frame.body)
            parts.append(batch.Part(frame.to_module, data, is_last))
            if is_last:
                queue.popleft()
                self.queued_bytes -= len(frame.body) + FRAME_COST_BYTES
            else:
                queue[0] = frame, start + len(data)
        body = batch.encode(parts, self.fragment_bytes if self._compresses else batch.MAX_ENCODED_BYTES)
        queue.appendleft((Frame("batch", head.from_module, body=body), 0))
        self.queued_bytes += len(body) + FRAME_COST_BYTES
        self.batched_bytes += batch.MAX_DATA_BYTES - room
        if self._compresses:
            self.allowance.spend((batch.MAX_DATA_BYTES - room) // BYTES_PER_PACKET)

    def _next_piece(self, module: str, now: Instant) -> Piece:
        queue = self.queues.pop(module)
        if self.batches and module not in self._begun:
            self._form_batch(queue)
        frame, start = queue.popleft()
        if not self._is_short(frame):
            self.allowance.spend(1)
        size = self._begun.pop(module, 0) or max(self.chunk_bytes, len(frame.body) // MAX_CHUNKS_OF_FRAME + 1)
        stop = min(start + size, len(frame.body))
        remaining = -(-(len(frame.body) - stop) // size)
        if remaining:
            self._begun[module] = size
            queue.appendleft((frame, stop))
        else:
            self.queued_bytes -= len(frame.body) + FRAME_COST_BYTES
        if queue:
            self.queues[module] = queue  # to the end: the next module has its turn
        order = self.orders[module] = self.orders.get(module, 0) + 1
        piece = Piece(self.next_number, order, frame, start, stop, remaining, now, self.batched_bytes)
        self.pieces[self.next_number] = piece
        self.next_number += 1
        self.flight_bytes += piece.size
        return piece

    def deadline(self) -> Instant | None:
        """Return when the oldest chunk times out or the budget admits more, or None if neither is awaited."""
        if not self.pieces:
            return self.paced_until
        timeout = next(iter(self.pieces.values())).timed_from + self.repeat_ms
        return timeout if self.paced_until is None else min(timeout, self.paced_until)

    @property
    def oldest_number(self) -> int:
        """The number of the oldest chunk that is not acknowledged, whether or not it has been sent."""
        return next(iter(self.pieces), self.next_number)

    def waiting(self) -> int:
        """Return the number of unacknowledged chunks plus queued frames."""
        return len(self.pieces) + sum(len(queue) for queue in self.queues.values())
