# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages that wait to be multicast, in one lane for each recipient and stream.

Lanes take turns, so a short message waits only for earlier ones of its stream to the same node. To keep that order, a
stream's lane for everyone is served before its other lanes, and a message for everyone is copied into the lanes of the
single nodes while any of those is in use or paused.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from msgspec import Struct

from ha.corosync.core.pieces import CHUNK_HEADER, EVERYONE, SERIALS, Chunk

MAX_QUEUED_BYTES = 192 * 1024 * 1024
"""The limit for one recipient. The copies of a message for several recipients share their memory."""
MESSAGE_OVERHEAD_BYTES = 128
"""What a message counts beyond its length, so that the limit also bounds the memory of many short ones."""
TURN_BYTES = 8 * 1024


class Lane(Struct):
    messages: deque[bytes]
    offset: int = 0
    """How much of the first message has been taken."""
    number: int = 0
    """The number of the first message, once a part of it has been taken."""


class SendQueue:
    def __init__(self) -> None:
        self._lanes: dict[tuple[int, str], Lane] = {}
        """The lanes that have messages, in the order of their turns."""
        self._paused: dict[int, frozenset[str]] = {}
        """The streams that wait, by recipient."""
        self._sizes: dict[int, int] = {}
        self._cancelled: deque[Chunk] = deque()
        self._number = 0

    @property
    def has_chunks(self) -> bool:
        return bool(self._cancelled) or self._next_lane() is not None

    def add(self, data: bytes, to: int, stream: str, node_ids: Iterable[int]) -> bool:
        """Queue a message for one node or for all `node_ids`. Return False, and queue nothing, if there is no room."""
        recipients = [to]
        if to == EVERYONE and self._has_single_lanes(stream):
            recipients = sorted(set(node_ids))
        size = len(data) + MESSAGE_OVERHEAD_BYTES
        if any(self._sizes.get(recipient, 0) + size > MAX_QUEUED_BYTES for recipient in recipients):
            return False
        for recipient in recipients:
            self._lanes.setdefault((recipient, stream), Lane(deque())).messages.append(data)
            self._sizes[recipient] = self._sizes.get(recipient, 0) + size
        return True

    def _has_single_lanes(self, stream: str) -> bool:
        is_paused = any(stream in streams for streams in self._paused.values())
        return is_paused or any(name == stream and to != EVERYONE for to, name in self._lanes)

    def pause(self, to: int, streams: frozenset[str]) -> None:
        """Keep the messages of these streams for one node, and resume its other streams."""
        self._paused[to] = streams

    def discard(self, to: int) -> None:
        """Drop the messages for one recipient, and cancel those that are partly sent."""
        self._sizes.pop(to, None)
        for key in [key for key in self._lanes if key[0] == to]:
            lane = self._lanes.pop(key)
            if lane.offset:
                self._cancelled.append(Chunk(to, lane.number, 0, 0, b""))

    def take(self, room: int) -> list[Chunk]:
        """Remove and return the next chunks, which fit into `room` bytes with their headers."""
        chunks = []
        while self.has_chunks and room > CHUNK_HEADER.size:
            room -= CHUNK_HEADER.size
            chunks.append(self._cancelled.popleft() if self._cancelled else self._take_turn(min(room, TURN_BYTES)))
            room -= len(chunks[-1].data)
        return chunks

    def _next_lane(self) -> tuple[int, str] | None:
        for to, stream in self._lanes:
            if to == EVERYONE or ((EVERYONE, stream) not in self._lanes and stream not in self._paused.get(to, ())):
                return to, stream
        return None

    def _take_turn(self, length: int) -> Chunk:
        key = self._next_lane()
        assert key is not None
        to, lane = key[0], self._lanes.pop(key)
        message = lane.messages[0]
        if not lane.offset:
            lane.number = self._number = (self._number + 1) % SERIALS
        chunk = Chunk(to, lane.number, len(message), lane.offset, message[lane.offset : lane.offset + length])
        lane.offset += len(chunk.data)
        if lane.offset == len(message):
            lane.messages.popleft()
            lane.offset = 0
            self._sizes[to] -= len(message) + MESSAGE_OVERHEAD_BYTES
        if lane.messages:
            self._lanes[key] = lane
        return chunk
