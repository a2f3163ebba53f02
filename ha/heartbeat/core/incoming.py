# SPDX-License-Identifier: GPL-2.0-or-later
"""The receiving half of an association: reassembles chunks into frames, each delivered once and in its module's order.

Each sending module has its own lane, so a loss in one module's large message does not delay the others (like the
streams of SCTP, RFC 9260).
"""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from ha.heartbeat.model import batch
from ha.heartbeat.model.stream import LAZY_ACK_MS, MAX_CHUNK_BYTES, MAX_MISSING_RANGES, Chunk, Frame
from ha.heartbeat.model.wire import WireError
from ha.lib.machine import Instant

MAX_CHUNKS_AHEAD = 4096  # beyond a gap; more than a correct sender has in flight
MAX_FRAME_BYTES = 79 * 1024 * 1024  # a CIB of the greatest size (64 MB) and more; with its envelope it fits ha.ipc
MAX_WAITING_BYTES = 3 * MAX_FRAME_BYTES  # of unfinished frames, all modules together
MAX_PARTS_OF_MESSAGE = MAX_FRAME_BYTES // batch.MAX_DATA_BYTES + 2  # all but the first and the last fill a batch
MAX_LANES = 1024
"""The most modules of one peer that may have incomplete messages at a time."""
MAX_NAMES = 32_768
"""The most module names in one session. An API client may use a new name at each start."""
ACK_DELAY_MS = 10
ACK_EVERY_CHUNKS = 16
GAP_EVERY_CHUNKS = 3  # while something is missing; fewer may only have overtaken each other
FEW_MISSING_RANGES = 4  # while the peer misses our acknowledgements, in case they are too long for the path
SLICE_COST_BYTES = 100  # what a stored slice costs beside its data


class Violation(Exception):
    """The peer has broken the protocol with an authentic packet. The text says how."""


class Lane(Struct):
    """The chunks from one module of the peer that have not yet been delivered as a frame."""

    next_order: int = 1
    waiting: dict[int, Chunk] = {}
    partial: list[Chunk] = []
    partial_bytes: int = 0
    parts: list[batch.Part] = []
    """The beginning of a message that continues in the next batch."""
    parts_bytes: int = 0


class Incoming:
    def __init__(self) -> None:
        self.acknowledged = 0
        """All chunks up to this number have arrived."""
        self.ahead: dict[int, None] = {}
        """The numbers of chunks that have arrived beyond a gap."""
        self.lanes: dict[str, Lane] = {}
        self.slices: dict[int, list[bytes]] = {}
        """By number, the slices of each chunk that has arrived in part. A missing slice is empty."""
        self.waiting_bytes = 0
        self.unacknowledged = 0
        self.ack_at: Instant | None = None
        self.repeats = 0
        """How many rounds of duplicate chunks the peer has sent since its last new chunk."""
        self._repeated = 0
        self._repeated_at: Instant = 0

    def receive(self, chunk: Chunk, now: Instant) -> list[Frame]:
        """Store a chunk and return the frames that it completes. Raises Violation."""
        number = chunk.number
        if number <= self.acknowledged or number in self.ahead:
            self._ack_by(now)  # a retransmission: the peer has missed our acknowledgement
            if not self.repeats or (number <= self._repeated and now >= self._repeated_at + ACK_DELAY_MS):
                self.repeats += 1  # not for the copies that other media bring at the same time
            self._repeated, self._repeated_at = number, now
            return []
        self.repeats = 0
        if number > self.acknowledged + MAX_CHUNKS_AHEAD:
            return []
        if chunk.slice_count:
            if not (data := self._add_slice(chunk)):
                return []
            chunk = replace(chunk, data=data)
        if self.slices:
            self._drop_slices(number)
        self.ahead[number] = None
        while self.acknowledged + 1 in self.ahead:
            self.acknowledged += 1
            del self.ahead[self.acknowledged]
        self.unacknowledged += 1
        enough = GAP_EVERY_CHUNKS if self.ahead else ACK_EVERY_CHUNKS
        delay_ms = LAZY_ACK_MS if chunk.lazy and not self.ahead else ACK_DELAY_MS
        self._ack_by(now if chunk.push or self.unacknowledged >= enough else now + delay_ms)
        return self._in_order(chunk)

    def _add_slice(self, chunk: Chunk) -> bytes:
        """Store a slice. Return the data of the whole chunk if it is now complete, and otherwise b""."""
        if len(self.slices.get(chunk.number, ())) != chunk.slice_count:  # it is the first, or the peer cuts finer now
            self._drop_slices(chunk.number)
            self._count_waiting(chunk.slice_count * SLICE_COST_BYTES)
            self.slices[chunk.number] = [b""] * chunk.slice_count
        slices = self.slices[chunk.number]
        self._count_waiting(len(chunk.data) - len(slices[chunk.slice_index]))
        slices[chunk.slice_index] = chunk.data
        if not all(slices):
            return b""
        if sum(map(len, slices)) > MAX_CHUNK_BYTES:
            raise Violation(f"the slices of a chunk from {chunk.from_module} exceed {MAX_CHUNK_BYTES} bytes")
        return b"".join(slices)

    def _drop_slices(self, number: int) -> None:
        self.waiting_bytes -= sum(len(each) + SLICE_COST_BYTES for each in self.slices.pop(number, ()))

    def _in_order(self, chunk: Chunk) -> list[Frame]:
        module = chunk.from_module
        lane = self.lanes.get(module)
        if lane is None:
            self._admit_one_more()
            lane = self.lanes[module] = Lane()
        if chunk.order < lane.next_order or chunk.order in lane.waiting:
            raise Violation(f"two chunks from {module} have the sequence number {chunk.order}")
        self._count_waiting(len(chunk.data))
        lane.waiting[chunk.order] = chunk
        frames = []
        while (following := lane.waiting.pop(lane.next_order, None)) is not None:
            lane.next_order += 1
            frame = self._join(lane, following)
            if frame is None:
                continue
            if frame.kind == "batch":
                frames += self._open_batch(lane, frame)
            elif lane.parts:
                raise Violation(f"a message from {module} ends before its last part")
            else:
                frames.append(frame)
        return frames

    def _open_batch(self, lane: Lane, frame: Frame) -> list[Frame]:
        """Return the messages that a batch frame completes."""
        try:
            parts = batch.decode(frame.body)
        except WireError as error:
            raise Violation(f"{error}, from {frame.from_module}") from error
        messages = []
        for part in parts:
            if part.is_last and not lane.parts:
                messages.append(Frame("message", frame.from_module, part.to_module, part.data))
                continue
            if not part.data or (lane.parts and part.to_module != lane.parts[0].to_module):
                raise Violation(f"inconsistent parts of a message from {frame.from_module}")
            lane.parts.append(part)
            lane.parts_bytes += len(part.data)
            self._count_waiting(len(part.data))
            if lane.parts_bytes > MAX_FRAME_BYTES or len(lane.parts) > MAX_PARTS_OF_MESSAGE:
                raise Violation(f"a message from {frame.from_module} is too long or has too many parts")
            if part.is_last:
                body = b"".join(each.data for each in lane.parts)
                messages.append(Frame("message", frame.from_module, part.to_module, body))
                self.waiting_bytes -= len(body)
                lane.parts, lane.parts_bytes = [], 0
        return messages

    def _count_waiting(self, size: int) -> None:
        self.waiting_bytes += size
        if self.waiting_bytes > MAX_WAITING_BYTES:
            raise Violation(f"incomplete messages exceed {MAX_WAITING_BYTES} bytes")

    def _admit_one_more(self) -> None:
        if len(self.lanes) < MAX_LANES:
            return
        busy = sum(bool(lane.waiting or lane.partial or lane.parts) for lane in self.lanes.values())
        if busy >= MAX_LANES or len(self.lanes) >= MAX_NAMES:
            raise Violation(f"too many sending modules: {busy} at once, {len(self.lanes)} in total")

    def _join(self, lane: Lane, chunk: Chunk) -> Frame | None:
        """Append the next chunk to the lane's partial frame, and return the frame if that completes it."""
        if lane.partial:
            first, last = lane.partial[0], lane.partial[-1]
            if (chunk.remaining, chunk.to_module, chunk.kind) != (last.remaining - 1, first.to_module, first.kind):
                raise Violation(f"inconsistent fragments of a message from {chunk.from_module}")
        lane.partial.append(chunk)
        lane.partial_bytes += len(chunk.data)
        if lane.partial_bytes > MAX_FRAME_BYTES:
            raise Violation(f"a message from {chunk.from_module} exceeds {MAX_FRAME_BYTES} bytes")
        if chunk.remaining:
            return None
        body = b"".join(piece.data for piece in lane.partial)
        assert len(body) == lane.partial_bytes
        self.waiting_bytes -= len(body)
        assert self.waiting_bytes >= 0
        lane.partial, lane.partial_bytes = [], 0
        return Frame(chunk.kind, chunk.from_module, chunk.to_module, body)

    def _ack_by(self, deadline: Instant) -> None:
        self.ack_at = deadline if self.ack_at is None else min(self.ack_at, deadline)

    def gaps(self) -> tuple[int, tuple[tuple[int, int], ...]]:
        """Return the highest chunk number received and the missing ranges below it, truncated to what fits a packet."""
        limit = FEW_MISSING_RANGES if self.repeats > 1 else MAX_MISSING_RANGES
        ranges: list[tuple[int, int]] = []
        seen = self.acknowledged
        for number in sorted(self.ahead):
            if number > seen + 1:
                if len(ranges) == limit:
                    break
                ranges.append((seen + 1, number - 1))
            seen = number
        return seen, tuple(ranges)

    def acknowledgement_sent(self) -> None:
        self.ack_at = None
        self.unacknowledged = 0
