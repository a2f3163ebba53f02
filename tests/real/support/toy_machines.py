# SPDX-License-Identifier: GPL-2.0-or-later
"""Toy state machines for tests of the shell. They use the names of real workers, so the table of links applies."""

from __future__ import annotations

import signal
from dataclasses import dataclass, field

from ha.crm.msg import Done, FailResource, GetState, State
from ha.lib.machine import (
    Arm,
    Client,
    Connected,
    Effect,
    Event,
    Execute,
    Fired,
    Instant,
    Local,
    Note,
    Persist,
    Received,
    Reply,
    Send,
    Started,
)
from ha.pe.msg import Schedule, Scheduled
from ha.root import Root
from ha.shell.loop import Loop
from ha.shell.worker import run_worker
from ha.sim.stack import Listener


@dataclass
class Asker:
    """Acts as crmd: sends Schedule to pengine once linked, reports the reply to a program, and keeps a count."""

    starts: int = 0
    answer: str = ""
    fired: int = 0
    waiting: list[tuple[Client, str]] = field(default_factory=list)

    def step(self, event: Event, now: Instant) -> list[Effect]:
        match event:
            case Started(persisted=persisted):
                self.starts = int(persisted.get("starts", b"0")) + 1
                return [Persist("starts", b"%d" % self.starts), Arm("tick", now + 20)]
            case Fired("tick"):
                self.fired += 1
                return [Arm("tick", now + 20)]
            case Connected(Local("pengine")):
                return [Send(Local("pengine"), Schedule(request_id=7, generation=1, now_s=0))]
            case Received(Local("pengine"), Scheduled(graph=graph)):
                self.answer = graph
                return [Reply(client, self._state(request)) for client, request in self.waiting]
            case Received(Client() as client, GetState(request_id=request)):
                if not self.answer:
                    self.waiting.append((client, request))
                    return []
                return [Reply(client, self._state(request))]
            case Received(Client(), FailResource()):
                raise AssertionError("a broken invariant, as ordered by the test")
        return []

    def _state(self, request_id: str) -> State:
        return State(request_id=request_id, node=f"{self.starts}", fsm=self.answer, transition_id=self.fired)


@dataclass
class Answerer:
    """Acts as pengine: answers every Schedule."""

    def step(self, event: Event, now: Instant) -> list[Effect]:
        match event:
            case Received(sender, Schedule(request_id=request_id)):
                assert sender == Local("crmd")
                done = Scheduled(request_id=request_id, generation=1, graph=f"<graph request='{request_id}'/>")
                return [Note("notice", "answered"), Send(Local("crmd"), done)]
        return []


class Wedging:
    """Lets three timers expire together, and hangs in the step for the first one or in that step's first effect."""

    requests = (str,)

    def __init__(self, *, in_effect: bool) -> None:
        self._in_effect = in_effect

    def step(self, event: Event, now: Instant) -> list[Effect]:
        match event:
            case Started():
                return [Arm(timer, now) for timer in ("fatal", "second", "third")]
            case Fired("fatal") if self._in_effect:
                return [Execute("hang", "for ever"), Note("info", "never said")]
            case Fired("fatal"):
                self.execute("hang", "for ever")
        return []

    def open(self, loop: Loop) -> None:
        """The machine is its own I/O adapter."""

    def execute(self, operation: str, request: object) -> None:
        while True:
            signal.pause()

    def close(self) -> None:
        """Never called."""


def wedging_in_a_step(root: Root) -> int:
    return run_worker("pengine", Wedging(in_effect=False), root=root)


def wedging_in_an_effect(root: Root) -> int:
    machine = Wedging(in_effect=True)
    return run_worker("pengine", machine, root=root, adapters=[machine])


def crmd(root: Root) -> int:
    return run_worker("crmd", Asker(), root=root)


def pengine(root: Root) -> int:
    return run_worker("pengine", Answerer(), root=root)


def cib(root: Root) -> int:
    """A fake cib that reports, in every view, that it has all acknowledged writes."""
    return run_worker("cib", Listener(), root=root)


__all__ = ["Done", "cib", "crmd", "pengine"]
