# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out the effects of a worker's core, strictly in order.

A Persist holds back all later effects, including those of later steps, for as long as `saving` says. The core goes
on taking steps in the meantime.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from functools import partial

from ha.apphbd.io.progress import ACTING, DONE, Progress
from ha.ipc import cluster_layer
from ha.lib.machine import (
    Arm,
    Disarm,
    Effect,
    Everyone,
    Execute,
    Fence,
    Instant,
    Keep,
    Local,
    Members,
    Message,
    Note,
    Packet,
    Persist,
    Remote,
    Reply,
    Send,
    Tickle,
    Wire,
)
from ha.shell import durable
from ha.shell.adapters import Adapter, MediumAdapter
from ha.shell.links import Switchboard
from ha.shell.loop import Loop
from ha.shell.saving import Saver

EXTERNAL_EFFECTS = (Persist, Execute, Fence)
"""Effects that change the outside world directly. Earlier messages are flushed before one of them starts."""


class EffectQueue:
    def __init__(self, loop: Loop, board: Switchboard, adapters: Sequence[Adapter], progress: Progress) -> None:
        self._loop = loop
        self._board = board
        self._progress = progress
        self._by_request: dict[type, Adapter] = {kind: a for a in adapters for kind in a.requests}
        self._media = [a for a in adapters if isinstance(a, MediumAdapter)]
        self._effects: deque[Effect] = deque()
        self.files = durable.WorkerFiles(loop, self._on_written)
        self._saver = Saver(self.files, loop.node, str(self.files.folder), self.files.stashed())
        self._wakes_at: Instant | None = None
        self._follow_saver()

    def finish_writing(self, until: Instant) -> None:
        """Wait for the last writes and carry out the effects behind them, at most until `until`."""
        while self._saver.is_writing and self._loop.now() < until:
            self._loop.poll_readers(min(until, self._saver.deadline or until))
            self._on_deadline()

    def will_change_timer(self, timer: str) -> bool:
        """Return True if an Arm or Disarm of this timer is waiting behind a Persist."""
        return any(isinstance(effect, (Arm, Disarm)) and effect.timer == timer for effect in self._effects)

    def submit(self, effects: list[Effect]) -> None:
        """Queue the effects of one step, and carry out as many as possible. The caller flushes the links."""
        self._effects.extend(effects)
        self._carry_out()

    def _carry_out(self) -> None:
        """Carry out queued effects until a Persist blocks. Messages between two EXTERNAL_EFFECTS are batched."""
        self._progress.reached(ACTING, len(self._effects))
        while self._effects and not self._saver.is_holding:
            effect = self._effects.popleft()
            if isinstance(effect, EXTERNAL_EFFECTS):
                self._board.flush()
            match effect:
                case Send(to, message):
                    self._send(to, message)
                case Reply(to, message):
                    self._board.to_program(to, message)
                case Arm(timer, deadline):
                    self._loop.timers.arm(timer, deadline)
                case Disarm(timer):
                    self._loop.timers.disarm(timer)
                case Persist() | Keep():
                    self._saver.save(effect, self._loop.now())
                    self._follow_saver()
                case Execute(operation, request) | Fence(operation, request):
                    adapter = self._by_request.get(type(request))
                    assert adapter is not None, f"{self._loop.worker} has no adapter for {type(request).__name__}"
                    adapter.execute(operation, request)
                case Note(level, text, event):
                    self._loop.note(level, text, event)
                case Tickle():
                    raise AssertionError("only apphbd tickles a watchdog")
                case _:
                    raise AssertionError(f"no effect: {effect!r}")
        self._progress.reached(DONE, len(self._effects))

    def _send(self, to: Local | Remote | Everyone | Members | Wire, message: Message) -> None:
        match to:
            case Local(module):
                self._board.to_worker(module, message)
            case Wire():
                assert isinstance(message, Packet), type(message)
                assert self._media, f"{self._loop.worker} has no medium"
                self._media[0].send(to, message)
            case _:
                self._board.to_worker(*cluster_layer.envelope(to, message))

    def _on_written(self, outcome: object) -> None:
        self._saver.on_written(outcome if isinstance(outcome, OSError) else None, self._loop.now())
        self._resume()

    def _on_deadline(self) -> None:
        self._saver.on_deadline(self._loop.now())
        self._resume()

    def _resume(self) -> None:
        self._follow_saver()
        self._carry_out()
        self._board.flush()

    def _follow_saver(self) -> None:
        for news in self._saver.take_news():
            if isinstance(news, Note):
                self._loop.note(news.level, news.text, news.event)
            else:
                self._loop.post(news)
        deadline = self._saver.deadline
        if deadline is not None and (self._wakes_at is None or deadline < self._wakes_at):
            self._wakes_at = deadline
            self._loop.call_at(deadline, partial(self._on_wake_up, deadline))

    def _on_wake_up(self, deadline: Instant) -> None:
        if deadline == self._wakes_at:  # otherwise an earlier one has replaced it
            self._wakes_at = None
            self._on_deadline()
