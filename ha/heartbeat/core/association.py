# SPDX-License-Identifier: GPL-2.0-or-later
"""An association: the reliable connection to one peer, with one numbered stream in each direction.

Problem. Either end may restart or give up at any time, and old packets may arrive late or be replayed.

Rule. Each end gives its session a number that it never reuses (its generation and a count). Every packet also names the
peer's session that the sender is *attached* to.

1. An end never attaches to the same session twice. While unattached, it accepts only a packet that is attached to
   nothing or to its own session. Any other belongs to a session that began with one of its predecessors.
2. An attached end switches to a newer session of the peer. Unless that session is attached to its own, the peer has
   lost the data in flight. The end then resets too: it takes a new session number and drops its queue.
3. Data and acknowledgements count only when both ends are attached to each other's current session. Any other packet is
   answered with a hello.
4. If the peer considers a session over before anything was exchanged in it, the session gets a new number.
5. Each session begins with the list of connected modules. So a module learns of every reset, because its peer appears
   to reconnect.

Together, these ensure that every delivered message was sent in the peer's current session, and arrives once and in its
module's order.

Prior art: SCTP's verification tags (RFC 9260) and TCP's handshake. Session numbers here are ordered, so old packets can
be recognized.
"""

from __future__ import annotations

from typing import TypeAlias

from msgspec import Struct
from msgspec.structs import replace

from ha.heartbeat.core.incoming import Incoming, Violation
from ha.heartbeat.core.modules import HEARTBEAT
from ha.heartbeat.core.outgoing import Outgoing, QueueFull
from ha.heartbeat.core.pacing import Budget
from ha.heartbeat.core.path_size import PathSize
from ha.heartbeat.model.stream import Ack, Chunk, Frame, Hello, StreamPacket
from ha.lib.machine import Instant

FIRST_HELLO_MS = 20  # repeated after this, then twice as long, up to MAX_HELLO_MS
MAX_HELLO_MS = 250
MAX_ESTABLISHED_HELLO_MS = 2_000  # the longest interval of unanswered hellos in an established association
MIN_HELLO_INTERVAL_MS = 5  # hellos in answer to packets
DOUBTFUL_REPEATS = 2  # retransmissions of one chunk; a single one is normal packet loss
DOUBT_MS = 10_000  # for this long after them, a broadcast medium broadcasts our packets


class Outbound(Struct, frozen=True):
    """A packet to send. A `bulk` packet is sent on one link only, any other on all links."""

    packet: StreamPacket
    bulk: bool = False


class Began(Struct, frozen=True):
    """Marks the start of a new session of the peer. Its earlier state, such as its connected modules, is void."""


class Resized(Struct, frozen=True):
    """Reports that packets to the peer now carry at most `size_bytes` of a message; see `path_size`."""

    size_bytes: int
    is_full: bool
    needs_reset: bool
    """Chunks in flight are too long, and the peer's release does not understand slices of them."""


Arrival: TypeAlias = Began | Resized | Frame


class Association:
    """The connection to one peer. `first_session` must be greater than any session number that this node has used."""

    def __init__(self, first_session: int, fragment_bytes: int, max_repeat_ms: int, retry_factor: int = 1) -> None:
        assert first_session > 0
        self.session = first_session
        self.attached = 0
        self.over = 0
        """The peer's sessions up to this number have ended."""
        self.established = False
        self.breaks = 0
        self.fragment_bytes = fragment_bytes
        self.max_repeat_ms = max_repeat_ms
        self.retry_factor = retry_factor
        self.path = PathSize(fragment_bytes)
        self.peer_takes_slices = False
        self.outgoing = Outgoing(fragment_bytes, max_repeat_ms, retry_factor)
        self.incoming = Incoming()
        self.hello_at: Instant | None = None
        self.hello_wait_ms = FIRST_HELLO_MS
        self.last_hello_at: Instant | None = None
        self.doubt_until: Instant = 0
        """Until then our unicast packets may not be reaching the peer, because either end had to retransmit repeatedly.
        """

    @property
    def newest_seen(self) -> int:
        """Return the peer's newest session that this end has been attached to."""
        return max(self.attached, self.over)

    def begin(self, now: Instant, up_modules: list[str]) -> None:
        """Start the handshake, and queue the list of this node's connected modules as the first frames."""
        self.hello_at = now
        self.hello_wait_ms = FIRST_HELLO_MS
        for module in up_modules:
            self.outgoing.submit(Frame("up", module))

    def break_off(self, now: Instant, up_modules: list[str] | None = None) -> None:
        """End the session and drop the data in flight in both directions.

        With `up_modules`, begin a new one at once.
        """
        self.session += 1
        self.over = max(self.over, self.attached)
        self.attached = 0
        self.established = False
        self.breaks += 1
        self.doubt_until = 0
        self.outgoing = Outgoing(self.fragment_bytes, self.max_repeat_ms, self.retry_factor)
        self.outgoing.chunk_bytes = self.path.size_bytes
        self.path.clear_suspicion()
        self.peer_takes_slices = False
        self.incoming = Incoming()
        self.hello_at = None
        if up_modules is not None:
            self.begin(now, up_modules)

    def submit(self, frame: Frame) -> None:
        """Queue a frame. Raises QueueFull, after which the association must be reset."""
        self.outgoing.submit(frame)

    def receive(self, packet: StreamPacket, now: Instant, up_modules: list[str]) -> list[Arrival]:
        """Process a packet, and return its results in order. Raises Violation."""
        arrivals: list[Arrival] = []
        if isinstance(packet, Hello) and not self.established and packet.over >= self.session:
            self.session = packet.over + 1
            self.hello_at = now
        if not self._attach(packet, now, up_modules, arrivals):
            return arrivals
        if isinstance(packet, Hello):
            self.peer_takes_slices = packet.slices
        if packet.attached != self.session:
            self.answer_hello(now)
            return arrivals
        self.established = True
        if isinstance(packet, Hello):
            return arrivals
        oldest = self.outgoing.oldest_number
        seen, missing = (packet.seen, packet.missing) if isinstance(packet, Ack) else (packet.acknowledged, ())
        if not self.outgoing.acknowledge(packet.acknowledged, seen, missing, now):
            raise Violation(f"acknowledgement of chunk {seen}, which was never sent")
        if self.outgoing.oldest_number != oldest:
            self.path.clear_suspicion()
        if isinstance(packet, Ack):
            arrivals += self._review_path(now)
        else:
            arrivals += self.incoming.receive(packet, now)
            if self.incoming.repeats >= DOUBTFUL_REPEATS:
                self.doubt_until = now + DOUBT_MS
        return arrivals

    def _review_path(self, now: Instant) -> list[Resized]:
        """Count an acknowledgement as the answer to a probe, and apply the size that follows."""
        path = self.path
        has_changed = path.on_acknowledgement(now)
        if has_changed or path.is_suspected:
            self.outgoing.end_back_off()
        if not has_changed:
            return []
        self.outgoing.chunk_bytes = path.size_bytes
        is_full = path.size_bytes == path.full_bytes
        return [Resized(path.size_bytes, is_full, needs_reset=not (is_full or self.peer_takes_slices))]

    def _attach(self, packet: StreamPacket, now: Instant, up_modules: list[str], arrivals: list[Arrival]) -> bool:
        """Attach to the packet's session if rules 1 and 2 allow it. Return False if the packet must be ignored."""
        if packet.session == self.attached:
            return True
        if packet.session < self.attached:
            return False
        if self.attached and packet.attached != self.session:
            self.break_off(now, up_modules)
        if packet.session <= self.over or (not self.attached and packet.attached not in (0, self.session)):
            self.answer_hello(now)  # it does not know of our present session
            return False
        self.over = max(self.over, self.attached)
        self.attached = packet.session
        self.incoming = Incoming()
        self.outgoing.congested = frozenset()
        if isinstance(packet, Hello) and packet.batches and self.outgoing.next_number == 1:
            self.outgoing.batches = True  # only before the first chunk: a message is split in one way throughout
        self.hello_at = now
        arrivals.append(Began())
        return True

    def ask_again(self, now: Instant) -> None:
        """Schedule another hello, because the peer has not yet reported which of our addresses reaches it."""
        if self.hello_at is None:
            self.hello_at = now + self.hello_wait_ms * self.retry_factor

    def answer_hello(self, now: Instant) -> None:
        if self.last_hello_at is None or now >= self.last_hello_at + MIN_HELLO_INTERVAL_MS:
            self.hello_at = now

    def due(self, now: Instant, budget: Budget | None = None) -> list[Outbound]:
        """Return the hellos, data and acknowledgements that must be sent now."""
        packets: list[Outbound] = []
        if self.hello_at is not None and now >= self.hello_at:
            self.last_hello_at = now
            packets.append(Outbound(Hello(self.session, self.attached, self.over, batches=True, slices=True)))
            self.hello_at = None if self.established else now + self.hello_wait_ms * self.retry_factor
            self.hello_wait_ms = min(
                self.hello_wait_ms * 2, MAX_ESTABLISHED_HELLO_MS if self.established else MAX_HELLO_MS
            )
        if not self.established:  # the peer's address is unknown too, so data would go to all addresses
            return packets
        packets += self._data(now, budget)
        if self.path.retry_at is not None:
            is_quiet = not self.outgoing.pieces and self.outgoing.next_number > 1
            if size := self.path.take_long_probe(now, is_quiet=is_quiet):
                packets.append(self._probe(size))
        if self.incoming.ack_at is not None and now >= self.incoming.ack_at:
            seen, missing = self.incoming.gaps()
            packets.append(Outbound(Ack(self.session, self.attached, self.incoming.acknowledged, seen, missing)))
            self.incoming.acknowledgement_sent()
        return packets

    def _data(self, now: Instant, budget: Budget | None) -> list[Outbound]:
        packets = []
        for piece, push in self.outgoing.due(now, budget):
            if piece.repeats >= DOUBTFUL_REPEATS:
                self.doubt_until = now + DOUBT_MS
            frame = piece.frame
            chunk = Chunk(
                session=self.session,
                attached=self.attached,
                number=piece.number,
                order=piece.order,
                acknowledged=self.incoming.acknowledged,
                kind=frame.kind,
                from_module=frame.from_module,
                to_module=frame.to_module,
                remaining=piece.remaining,
                push=push,
                data=frame.body[piece.start : piece.stop],
                lazy=piece.timed_from > now,
            )
            is_bulk = piece.repeats == 0 and len(frame.body) > self.fragment_bytes
            if len(chunk.data) > self.path.size_bytes and self.peer_takes_slices:
                packets += [Outbound(each, is_bulk) for each in _slices(chunk, self.path.size_bytes)]
            else:
                packets.append(Outbound(chunk, is_bulk))
            is_oldest = piece.repeats and 1 < piece.number == self.outgoing.oldest_number
            if is_oldest and self.path.on_oldest_repeated(len(chunk.data), piece.repeats):
                packets.append(self._probe(0))
        if packets:
            self.path.on_data_sent(now)
        if packets and not self.incoming.ahead:
            self.incoming.acknowledgement_sent()  # the chunks carry it
        return packets

    def _probe(self, size_bytes: int) -> Outbound:
        """Return a duplicate of the first chunk with this much padding, which the peer only acknowledges."""
        assert self.outgoing.oldest_number > 1, "the peer would take the probe for the first chunk"
        chunk = Chunk(
            session=self.session, attached=self.attached, number=1, order=1, acknowledged=self.incoming.acknowledged,
            kind="message", from_module=HEARTBEAT, to_module=HEARTBEAT, remaining=0, push=True, data=bytes(size_bytes),
        )  # fmt: skip
        return Outbound(chunk)

    def deadline(self) -> Instant | None:
        """Return when `due` must next be called even if no packet arrives, or None if nothing is pending."""
        moments = [self.hello_at]
        if self.established:
            moments += [self.incoming.ack_at, self.outgoing.deadline(), self.path.retry_at]
        return min((moment for moment in moments if moment is not None), default=None)


def _slices(chunk: Chunk, size_bytes: int) -> list[Chunk]:
    """Split a chunk that was cut for a larger size. It keeps its number, because a long copy may still arrive."""
    starts = range(0, len(chunk.data), size_bytes)
    return [
        replace(chunk, data=chunk.data[start : start + size_bytes], slice_count=len(starts), slice_index=index)
        for index, start in enumerate(starts)
    ]


__all__ = ["Association", "Began", "Outbound", "QueueFull", "Resized", "Violation"]
