# SPDX-License-Identifier: GPL-2.0-or-later
"""Records the steps of a failover, and chooses the extra faults that follow each of them.

A step counts if it has effects, and the idle cluster takes no step of the same kind. Effects that have waited for the
disk count as a further step.

The worker is killed after every step that counts. A power cut or an isolation is left out where it would only repeat
the previous one on that node:

* a power cut, if the node has sent no packet, used no disk or adapter, and got no result from one since;
* an isolation, if the cluster layer, which alone uses the network, has done none of that and received no packet since.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal, get_args

from msgspec import Struct

from ha.heartbeat.msg import Deliver, Transmit
from ha.ipc import codec
from ha.lib.machine import Effect, Event, Execute, Fence, Finished, Fired, Keep, Persist, Received, Send, Wire
from ha.sim.process import Process
from ha.sim.world import Watcher

Fault = Literal["kill", "power-off", "isolate"]
FAULTS: tuple[Fault, ...] = get_args(Fault)

NETWORK_WORKERS = ("heartbeat", "ccm")
"""The workers that communicate with other nodes, with corosync or with the tie-breaker."""


class Step(Struct):
    """What one worker did at one instant."""

    at_us: int
    node: str
    worker: str
    event: str
    actions: set[str]
    """The names of the messages, requests and files of its effects. Timers and log lines are left out."""
    is_external: bool
    """It has sent a packet, used the disk or an adapter, or got a result from one."""
    has_received_packet: bool = False

    @property
    def kind(self) -> tuple[str, str, frozenset[str]]:
        return self.worker, self.event, frozenset(self.actions)

    def __str__(self) -> str:
        actions = ", ".join(sorted(self.actions)) or "timers or log lines"
        return f"{self.node}/{self.worker} at {self.at_us / 1e6:.6f} s: {self.event} -> {actions}"


class ExtraFault(Struct, frozen=True):
    """A fault that strikes the worker or the node of a step, just after that step."""

    number: int
    """The number of the step among those that count, from 1."""
    step: Step
    fault: Fault


class StepRecorder(Watcher):
    """Records the steps of all workers. rmd is left out, because it cannot die in the simulator."""

    def __init__(self) -> None:
        self._steps: dict[tuple[Process, int], Step] = {}

    def take(self) -> list[Step]:
        """Return the steps since the previous call, in their order."""
        steps = [step for step in self._steps.values() if step.worker != "rmd"]
        self._steps.clear()
        return steps

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if effects:
            step = self._step_of(process, _event_name(event), is_external=isinstance(event, Finished))
            step.has_received_packet = isinstance(event, Received) and isinstance(event.sender, Wire)

    def carrying_out(self, process: Process, effect: Effect) -> None:
        step = self._step_of(process, "the end of a write", is_external=True)
        if isinstance(effect, Send):
            step.actions.add(_message_name(effect.message))
            step.is_external |= isinstance(effect.to, Wire)
        elif isinstance(effect, Execute | Fence):
            step.actions.add(type(effect.request).__name__)
            step.is_external = True
        elif isinstance(effect, Persist | Keep):
            step.actions.add(f"file {effect.name}")
            step.is_external = True

    def _step_of(self, process: Process, event: str, *, is_external: bool) -> Step:
        """Return the step that the process takes now. If it is a new one, it gets these values."""
        now_us = process.env.agenda.now_us
        step = Step(now_us, process.host.name, process.name, event, set(), is_external)
        return self._steps.setdefault((process, now_us), step)


def _event_name(event: Event) -> str:
    if isinstance(event, Received):
        return _message_name(event.message)
    if isinstance(event, Finished):
        return f"result {type(event.outcome).__name__}"
    return f"timer {event.timer}" if isinstance(event, Fired) else type(event).__name__


def _message_name(message: object) -> str:
    """Return the name of a message's type. For an envelope, add that of its content."""
    name = type(message).__name__
    return f"{name}({_message_name(codec.decode(message.body))})" if isinstance(message, Transmit | Deliver) else name


def extra_faults(steps: Iterable[Step], idle_steps: Iterable[Step]) -> list[ExtraFault]:
    """Return the extra faults for the steps of a failover, in their order."""
    idle_kinds = {step.kind for step in idle_steps}
    repeats: set[tuple[str, Fault]] = set()
    found: list[ExtraFault] = []
    number = 0
    for step in steps:
        if step.is_external:
            repeats.discard((step.node, "power-off"))
        if step.worker in NETWORK_WORKERS and (step.is_external or step.has_received_packet):
            repeats.discard((step.node, "isolate"))
        if step.kind not in idle_kinds:
            number += 1
            found += [ExtraFault(number, step, fault) for fault in FAULTS if (step.node, fault) not in repeats]
            repeats |= {(step.node, "power-off"), (step.node, "isolate")}
    return found
