# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs handlers that need answers from this node's workers.

A handler is a generator. It yields an Ask, and is resumed with the answer, or with the exception Unanswered. Requests
are resent with the same id when their worker restarts.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import Any, TypeAlias, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.msg import StillWaiting
from ha.lib.machine import Local, Message, Outbox
from ha.proxy.core.calls import Refused

ATTRD, CIB, CRMD, STONITHD = Local("attrd"), Local("cib"), Local("crmd"), Local("stonithd")

ANSWER_TIMEOUT_MS = 30_000
"""Longer than the workers' own timeouts, so it ends only the wait for a worker that is down.

StillWaiting restarts it.
"""
SLOW_MS = 2_000
TIMER = "proxy:ask"
_PREFIX = "proxy-"


class Unanswered(Refused):
    """A worker has not answered in time."""


class Ask(Struct, frozen=True):
    """A request to a worker. Its `request_id` is filled in here."""

    worker: Local
    request: Message
    when_slow: Callable[[], None] | None = None
    """Called if there is no answer after SLOW_MS. The wait goes on."""
    is_repeatable: bool = True
    """If False, it is sent only once. The wait then has no timeout, and ends if the worker is lost."""


Result = TypeVar("Result")
Asking: TypeAlias = Generator[Ask, Any, Result]
Task: TypeAlias = Generator[Ask, Any, None]
OnEnd = Callable[[Refused | None], None]


class _Waiting(Struct):
    task: Task
    on_end: OnEnd
    ask: Ask
    is_held: bool = False
    """It is a write that waits for the fencing of the peer in a two-node cluster."""


class Tasks:
    """The handlers that wait for a worker."""

    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._incarnation = ""
        self._serial = 0
        self._linked: set[Local] = set()
        self._waiting: dict[str, _Waiting] = {}

    def on_started(self, incarnation: str) -> None:
        self._incarnation = incarnation

    def on_connected(self, worker: Local) -> None:
        self._linked.add(worker)
        for request_id, waiting in self._waiting.items():
            if waiting.ask.worker == worker:
                self._send(request_id, waiting.ask)

    def on_lost(self, worker: Local) -> None:
        self._linked.discard(worker)
        lost = [key for key, each in self._waiting.items() if each.ask.worker == worker and not each.ask.is_repeatable]
        for waiting in [self._waiting.pop(request_id) for request_id in lost]:
            self._resume(waiting.task, waiting.on_end, Unanswered(f"{worker.module} has restarted"))

    def is_linked(self, worker: Local) -> bool:
        return worker in self._linked

    def start(self, task: Task, on_end: OnEnd) -> None:
        """Run a handler. `on_end` gets its refusal or None, possibly within this call."""
        self._resume(task, on_end, None)

    def cancel(self, task: Task) -> None:
        """Forget a handler without calling its `on_end`. What it has already requested still happens."""
        for request_id in [key for key, waiting in self._waiting.items() if waiting.task is task]:
            self._take(request_id)

    def held(self) -> set[Task]:
        """Return the handlers that wait for a fencing. The cib limits their number."""
        return {waiting.task for waiting in self._waiting.values() if waiting.is_held}

    def on_message(self, sender: Local, message: Message) -> bool:
        """Resume the handler that waits for this message. Return False if it answers no request of the proxy."""
        request_id = getattr(message, "request_id", "")
        if sender not in (ATTRD, CIB, CRMD, STONITHD) or not request_id.startswith(_PREFIX):
            return False
        if request_id in self._waiting and isinstance(message, StillWaiting):
            self._waiting[request_id].is_held = message.for_fencing
            self._outbox.arm_in(f"{TIMER}/{request_id}", ANSWER_TIMEOUT_MS)
        elif request_id in self._waiting:
            waiting = self._take(request_id)
            self._resume(waiting.task, waiting.on_end, message)
        return True

    def on_timer(self, timer: str) -> None:
        request_id = timer.removeprefix(f"{TIMER}/")
        waiting = self._waiting[request_id]
        if (when_slow := waiting.ask.when_slow) is not None:
            waiting.ask = replace(waiting.ask, when_slow=None)
            self._outbox.arm_in(timer, ANSWER_TIMEOUT_MS - SLOW_MS)
            when_slow()
            return
        del self._waiting[request_id]
        reason = f"{waiting.ask.worker.module} has not answered within {ANSWER_TIMEOUT_MS // 1000} s"
        self._resume(waiting.task, waiting.on_end, Unanswered(reason))

    def _take(self, request_id: str) -> _Waiting:
        self._outbox.disarm(f"{TIMER}/{request_id}")
        return self._waiting.pop(request_id)

    def _resume(self, task: Task, on_end: OnEnd, answer: Message | Unanswered | None) -> None:
        try:
            ask = task.throw(answer) if isinstance(answer, Unanswered) else task.send(answer)
        except StopIteration:
            on_end(None)
        except Refused as refusal:
            on_end(refusal)
        else:
            self._serial += 1
            request_id = f"{_PREFIX}{self._incarnation}-{self._serial}"
            ask = replace(ask, request=replace(ask.request, request_id=request_id))
            self._waiting[request_id] = _Waiting(task, on_end, ask)
            self._outbox.arm_in(f"{TIMER}/{request_id}", ANSWER_TIMEOUT_MS if ask.when_slow is None else SLOW_MS)
            if ask.worker in self._linked:
                self._send(request_id, ask)

    def _send(self, request_id: str, ask: Ask) -> None:
        if not ask.is_repeatable:
            self._outbox.disarm(f"{TIMER}/{request_id}")
        self._outbox.send(ask.worker, ask.request)
