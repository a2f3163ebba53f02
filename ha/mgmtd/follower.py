# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows the cluster's state for all clients together.

It watches the CIB's generation in shared memory, and once a second takes a cheap pulse of the workers and of the
background checks' records. The status is read when one of them changes. Neither shows the workers and monitors of other
nodes, so the status is also read when it is too old for a client. It subscribes to nothing, so a frozen mgmtd fills no
worker's queue. While no client is interested, it does nothing at all.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import time
from collections.abc import AsyncIterator, Callable
from typing import TypeVar

import msgspec

from ha.client.errors import ClientError
from ha.client.source.generation import cib_generation
from ha.client.status.model import Pulse, Status
from ha.client.status.reading import read_pulse
from ha.mgmtd import documents
from ha.mgmtd.blocking import Threads
from ha.mgmtd.errors import ApiError, Failure
from ha.mgmtd.events import EventLog, changes, frame
from ha.root import Root

POLL_S = 0.05
PULSE_S = 1.0
REQUEST_AGE_S = 1.0
"""The age up to which a status answers a request, if the CIB and the pulse are unchanged."""
STREAM_AGE_S = 5.0
"""The same for a stream."""
CHEAP_READ_S = 0.05
"""If a read takes more processor time, as in a large cluster, both ages grow in proportion, up to MAX_AGE_S."""
MAX_AGE_S = 30.0
LINGER_S = 30.0
"""For how long the state is followed after the last client, which may reconnect."""
KEEPALIVE_S = 2.0

T = TypeVar("T")
log = logging.getLogger(__name__)


class Snapshot(msgspec.Struct, frozen=True):
    """The JSON of the current state. With a `failure`, there is none."""

    status: bytes = b""
    links: bytes = b""
    failure: Failure | None = None


class _NodeChangedError(Exception):
    """Another node of the playground was chosen during a read."""


class Follower:
    """The newest state, and the changes that led to it."""

    def __init__(self, root: Callable[[], Root]) -> None:
        self._root = root
        self._threads = Threads("follower", count=4, max_waiting=4)  # reads from a frozen node keep their threads
        self._events = EventLog(os.urandom(4).hex())
        self._snapshot = Snapshot()
        self._status: Status | None = None
        self._pulse: Pulse | None = None
        self._source: tuple[Root, int] | None = None
        """The node and the CIB generation of the snapshot."""
        self._pulse_s = self._read_s = self._wanted_s = 0.0
        self._due_s = 0.0
        """A client needs a status whose read began at this time or later."""
        self._cost_s = 0.0
        self._published = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._is_closed = False

    async def current(self) -> Snapshot:
        """Return a state that includes every change of the CIB before this call. Raises ApiError (503)."""
        snapshot = await self._fresh()
        if snapshot.failure is not None:
            raise ApiError(503, snapshot.failure.error, snapshot.failure.cause)
        return snapshot

    async def stream(self, last_event_id: str) -> AsyncIterator[bytes]:
        """Yield server-sent events. A client that reads slowly skips to the newest state."""
        await self._fresh()
        position, sent, keepalive_s = self._events.position(last_event_id), Snapshot(), time.monotonic() + KEEPALIVE_S
        while not self._is_closed:
            self._want(STREAM_AGE_S)
            published, snapshot = self._published, self._snapshot
            frames, position = self._events.after(position), self._events.newest
            if snapshot.failure is not None and snapshot != sent:
                frames.append(frame("unavailable", msgspec.json.encode(snapshot.failure)))
            if snapshot.status and snapshot.status != sent.status:
                frames.append(frame("status", snapshot.status, self._events.id_of(position)))
            if snapshot.links and snapshot.links != sent.links:
                frames.append(frame("links", snapshot.links))
            if time.monotonic() >= keepalive_s:
                frames.append(frame("keepalive", b"{}"))
                keepalive_s = time.monotonic() + KEEPALIVE_S
            sent = snapshot
            if frames:
                yield b"".join(frames)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(published.wait(), keepalive_s - time.monotonic())

    def close(self) -> None:
        """End all streams, so that the server can shut down."""
        self._is_closed = True
        self._publish(Snapshot(failure=Failure("unavailable", "mgmtd is shutting down")))

    def _want(self, age_s: float) -> None:
        self._wanted_s = time.monotonic()
        allowed_s = min(MAX_AGE_S, age_s * max(1.0, self._cost_s / CHEAP_READ_S))
        self._due_s = max(self._due_s, self._wanted_s - allowed_s)
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._follow())

    async def _fresh(self) -> Snapshot:
        self._want(REQUEST_AGE_S)
        asked_s, due_s = time.monotonic(), self._due_s
        while not self._is_closed and self._read_s < asked_s:
            is_followed = asked_s - max(self._pulse_s, self._read_s) < 2 * PULSE_S
            if is_followed and self._read_s >= due_s and self._source == self._newest_source():
                break
            await self._published.wait()
        return self._snapshot

    def _newest_source(self) -> tuple[Root, int]:
        root = self._root()
        return root, cib_generation(root)

    async def _follow(self) -> None:
        while not self._is_closed and time.monotonic() - self._wanted_s < LINGER_S:
            began_s, source = time.monotonic(), self._newest_source()
            if source != self._source or began_s - self._pulse_s >= PULSE_S or self._read_s < self._due_s:
                with contextlib.suppress(_NodeChangedError):
                    self._publish(await self._refreshed(source, began_s))
            await asyncio.sleep(POLL_S)

    async def _refreshed(self, source: tuple[Root, int], began_s: float) -> Snapshot:
        try:
            snapshot = await self._read(source, began_s)
        except (ClientError, ApiError) as error:
            snapshot = Snapshot(failure=Failure("unavailable", str(error)))
        except _NodeChangedError:
            raise
        except Exception as error:
            snapshot = Snapshot(failure=Failure("internal", f"unexpected {type(error).__name__}; see mgmtd's log"))
            if snapshot != self._snapshot:
                log.exception("cannot read the status")
        if snapshot.failure is not None:
            self._pulse_s, self._read_s = time.monotonic(), began_s
        self._source = source
        return snapshot

    async def _read(self, source: tuple[Root, int], began_s: float) -> Snapshot:
        root, pulse = source[0], self._pulse
        is_new_node = self._source is None or root != self._source[0]
        if pulse is None or is_new_node or began_s - self._pulse_s >= PULSE_S or self._snapshot.failure:
            pulse = await self._call(read_pulse, root)
            pulse_s = time.monotonic()
        else:
            pulse_s = self._pulse_s
        is_unchanged = (source, pulse) == (self._source, self._pulse) and self._read_s >= self._due_s
        if is_unchanged and self._snapshot.status:
            self._pulse_s = pulse_s
            return self._snapshot
        used_s = time.process_time()
        status, document = await self._call(documents.status, root)
        self._cost_s = time.process_time() - used_s
        if self._status is not None:
            self._events.extend(changes(self._status, status, int(time.time() * 1000)))
        self._status, self._pulse, self._pulse_s, self._read_s = status, pulse, pulse_s, began_s
        return Snapshot(document, msgspec.json.encode(pulse.links))

    async def _call(self, read: Callable[[Root], T], root: Root) -> T:
        """Run a read in a thread, and abandon it if another node is chosen."""
        task = asyncio.create_task(self._threads.run(read, root))
        try:
            while not (await asyncio.wait([task], timeout=POLL_S))[0]:
                if self._root() != root:
                    raise _NodeChangedError
            return task.result()
        finally:
            task.cancel()

    def _publish(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        self._published.set()
        self._published = asyncio.Event()
