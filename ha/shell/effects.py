# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out the effects of a worker's core, strictly in order.

A Persist holds back all later effects, including those of later steps, until its data is durable. The core goes on
taking steps in the meantime.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from functools import partial

from ha.apphbd.io.progress import ACTING, DONE, Progress
from ha.ipc import cluster_layer
from ha.ipc.log_limits import Trouble
from ha.machine import (
    Arm,
    Disarm,
    Effect,
    Everyone,
    Execute,
    Fence,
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

EXTERNAL_EFFECTS = (Persist, Execute, Fence)
"""Effects that change the outside world directly. Earlier messages are flushed before one of them starts."""

PERSIST_RETRY_MS = 500
"""The delay before a failed Persist is retried. Later effects wait meanwhile, so nothing unsafe is sent."""


class EffectQueue:
    def __init__(self, loop: Loop, board: Switchboard, adapters: Sequence[Adapter], progress: Progress) -> None:
        self._loop = loop
        self._board = board
        self._progress = progress
        self._by_request: dict[type, Adapter] = {kind: a for a in adapters for kind in a.requests}
        self._media = [a for a in adapters if isinstance(a, MediumAdapter)]
        self._effects: deque[Effect] = deque()
        self._store = durable.Store(loop.root.state(loop.worker))
        self._keeper = durable.Keeper(loop, self._store)
        self._persisting: Persist | None = None
        self._persist_trouble = Trouble()

    @property
    def is_writing(self) -> bool:
        """True while a Persist or a Keep has not reached the disk."""
        return self._persisting is not None or self._keeper.busy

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
        while self._effects and self._persisting is None:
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
                case Persist():
                    self._persist(effect)
                case Keep():
                    self._keeper.keep(effect)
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

    def _persist(self, effect: Persist) -> None:
        self._persisting = effect
        self._loop.threads.run(partial(self._store.save, effect), self._on_persisted)

    def _on_persisted(self, outcome: object) -> None:
        assert self._persisting is not None
        if isinstance(outcome, OSError):
            self._retry_persist(outcome)
            return
        if self._persist_trouble.is_over():
            self._loop.note(
                "notice", f"{self._loop.root.state(self._loop.worker) / self._persisting.name} is writable again"
            )
        self._persisting = None
        self._carry_out()
        self._board.flush()

    def _retry_persist(self, error: OSError) -> None:
        assert self._persisting is not None
        effect = self._persisting
        if self._persist_trouble.goes_on(self._loop.now()):
            self._loop.note(
                "critical",
                f"cannot write {self._loop.root.state(self._loop.worker) / effect.name}: {error.strerror}; "
                f"{self._loop.worker} is paused until the write succeeds. "
                "Free disk space, or mount the disk writable",
            )
        self._loop.call_at(self._loop.now() + PERSIST_RETRY_MS, lambda: self._persist(effect))
