# SPDX-License-Identifier: GPL-2.0-or-later
"""Records the current step of a worker's loop in its heartbeat page, so that rmd can log where a hung worker is stuck.

The loop writes at every step, so it only copies values, and rmd formats them. They are for diagnosis only, because a
worker may have written anything or be in the middle of a write.
"""

from __future__ import annotations

import mmap
import os
import struct
from functools import cache

from ha.lib.machine import Client, Connected, Event, Finished, Fired, Local, Lost, Received, Remote, Wire

STAGE, EVENTS, EFFECTS = range(8, 11)
"""The indices of these 8-byte words in the page. They follow those of `ha.apphbd.io.pulse`."""

STEP_OFFSET = 8 * (EFFECTS + 1)
STEP = struct.Struct("Q48s96s")
"""The step's number, the type of its event or message, and its sender, timer or operation. Long names are truncated."""

DECIDING, ACTING, DONE = range(1, 4)
STAGES = {DECIDING: "in", ACTING: "in the effects of", DONE: "after"}


class Progress:
    """The worker's writer of its progress. If rmd did not start the worker, `page` is None and nothing reads it."""

    def __init__(self, page: mmap.mmap | None) -> None:
        self._bytes = memoryview(bytearray(STEP_OFFSET + STEP.size) if page is None else page)
        self._words = self._bytes.cast("Q")
        self._steps = 0

    def deciding(self, event: Event, events: int) -> None:
        """Record that the core begins to handle `event`, with `events` more in the queue."""
        kind: type = type(event)
        if type(event) is Received:  # not `match`: that alone would take as long as all the rest
            kind, which = type(event.message), _name(event.sender)
        elif type(event) is Fired:
            which = event.timer
        elif type(event) is Finished:
            which = event.operation
        else:
            which = _name(event.peer) if isinstance(event, (Connected, Lost)) else ""
        self._steps += 1
        STEP.pack_into(self._bytes, STEP_OFFSET, self._steps, _type_name(kind), which.encode("utf-8", "replace"))
        self._words[STAGE] = DECIDING
        self._words[EVENTS] = events

    def reached(self, stage: int, effects: int) -> None:
        """Record the stage of the step: ACTING with `effects` to carry out, or DONE with `effects` waiting for a
        Persist.
        """
        self._words[STAGE] = stage
        self._words[EFFECTS] = effects


def _name(peer: Local | Remote | Client | Wire) -> str:
    if type(peer) is Local:
        return peer.module
    if type(peer) is Remote:
        return peer.node
    if type(peer) is Wire:
        return peer.medium
    assert type(peer) is Client, peer
    return peer.program


@cache
def _type_name(kind: type) -> bytes:
    return kind.__name__.encode()


def last_step(descriptor: int) -> str:
    """Describe a worker's last step, such as "in step 812 (Write: crmd), 3 events and 0 effects waiting"."""
    page = os.pread(descriptor, mmap.PAGESIZE, 0)
    words = memoryview(page).cast("Q")
    if words[STAGE] not in STAGES:
        return "no step on record"
    number, *names = STEP.unpack_from(page, STEP_OFFSET)
    event = ": ".join(text for name in names if (text := _printable(name)))
    waiting = f"{words[EVENTS]} events and {words[EFFECTS]} effects waiting"
    return f"{STAGES[words[STAGE]]} step {number} ({event}), {waiting}"


def _printable(name: bytes) -> str:
    text = name.rstrip(b"\0").decode("utf-8", "replace")
    return "".join(character if character.isprintable() else "?" for character in text)
