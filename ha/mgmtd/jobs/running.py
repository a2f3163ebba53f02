# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts the process of a job, and reads its messages."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import socket
import subprocess
import sys
from collections.abc import AsyncIterator
from typing import TypeVar

import msgspec

from ha.client.errors import ClientError
from ha.client.outages.model import Assessment
from ha.mgmtd.errors import ApiError
from ha.mgmtd.forms.model import FieldError
from ha.mgmtd.jobs.model import ChangeJob, Job, Message, Refused
from ha.root import Root

MAX_MESSAGE_BYTES = 256 * 1024 * 1024
MAX_WAITING_JOBS = 16
QUEUE_TIMEOUT_S = 30
"""How long a request waits for a slot."""
PLAN_TIMEOUT_S = 120
"""How long a plan or an export may take."""

T = TypeVar("T")


class Child:
    """The process of one job."""

    def __init__(self, reader: asyncio.StreamReader) -> None:
        self._reader = reader

    async def receive(self) -> Message:
        """Return the next message. Raises ClientError if the job was refused, and ApiError if its process died."""
        try:
            line = await self._reader.readuntil()
        except (asyncio.IncompleteReadError, ConnectionError) as error:
            cause = "the process for this request ended without an answer; see the log of mgmtd, and ha status"
            raise ApiError(500, "internal", cause) from error
        message: Message = msgspec.json.decode(line, type=Message)
        if isinstance(message, Refused):
            Assessment(message.harms).enforce()
            refusal = FieldError(message.fields) if message.fields else ClientError(message.code, message.text)
            raise refusal.quoting([message.remedy])
        return message


@contextlib.asynccontextmanager
async def started(root: Root, job: Job) -> AsyncIterator[Child]:
    """Run a job until the context ends. A change that has begun to write goes on until its last write."""
    ours, theirs = socket.socketpair()
    reader, writer = await asyncio.open_unix_connection(sock=ours, limit=MAX_MESSAGE_BYTES)
    with contextlib.closing(writer):
        with theirs:
            command = [sys.executable, "-P", "-m", "ha.mgmtd.jobs", root.prefix or "/", str(theirs.fileno())]
            process = subprocess.Popen(  # asyncio would kill its own subprocesses when mgmtd ends
                command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, pass_fds=[theirs.fileno()],
                start_new_session=True,
            )  # fmt: skip
        try:
            writer.write(msgspec.json.encode(job) + b"\n")
            yield Child(reader)
        finally:
            if not isinstance(job, ChangeJob):
                os.killpg(process.pid, signal.SIGTERM)
            _reap(process)


def _reap(process: subprocess.Popen[bytes]) -> None:
    if process.poll() is None:
        asyncio.get_running_loop().call_later(0.1, _reap, process)


class Slots:
    """Lets a fixed number of requests work at once, and a bounded number wait."""

    def __init__(self, count: int, refusal: str, status: int = 503) -> None:
        self._free = asyncio.Semaphore(count)
        self._waiting = 0
        self._refusal = refusal
        self._status = status

    @contextlib.asynccontextmanager
    async def slot(self) -> AsyncIterator[None]:
        """Wait for a slot. Raises ApiError if too many wait, or for too long."""
        busy = ApiError(self._status, "busy", f"{self._refusal}; try again", {"Retry-After": "5"})
        if self._waiting >= MAX_WAITING_JOBS:
            raise busy
        self._waiting += 1
        try:
            await asyncio.wait_for(self._free.acquire(), QUEUE_TIMEOUT_S)
        except TimeoutError:
            raise busy from None
        finally:
            self._waiting -= 1
        try:
            yield
        finally:
            self._free.release()


async def receive_in_time(child: Child) -> Message:
    """Return the first message of a plan, a change or an export. Raises ApiError after PLAN_TIMEOUT_S."""
    try:
        return await asyncio.wait_for(child.receive(), PLAN_TIMEOUT_S)
    except TimeoutError:
        raise ApiError(503, "timeout", f"no result after {PLAN_TIMEOUT_S} s; nothing was changed") from None


async def answer_of(root: Root, job: Job, kind: type[T]) -> T:
    """Run a job that sends one message, and return it."""
    async with started(root, job) as child:
        message = await receive_in_time(child)
    assert isinstance(message, kind), type(message)
    return message
