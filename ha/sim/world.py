# SPDX-License-Identifier: GPL-2.0-or-later
"""The world of one simulation: its nodes, the network, the fence devices and the tie-breaker, under virtual time.

Watchers observe every step of a core, every effect and every agent call as it happens. A watcher that sees a broken
guarantee raises Violation, which ends the run.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import ClassVar, get_args

from msgspec import Struct

from ha.lib.machine import Effect, Event, Execute, Fence, Keep, Note, Persist, Wire
from ha.sim.agenda import MS
from ha.sim.agents import AgentCall, AgentOutcome, Agents, Misbehaviour
from ha.sim.computer import Computer
from ha.sim.disk import Disk
from ha.sim.environment import QUIET_LEVELS, Environment, TraceLine
from ha.sim.host import Host
from ha.sim.network import Network
from ha.sim.node import Node
from ha.sim.power import PowerSwitch
from ha.sim.process import Process
from ha.sim.register import Register
from ha.sim.workers import Installation, WorkerKind, Wrap

_NAMES: dict[type, bytes] = {kind: kind.__name__.encode() for kind in get_args(Effect)}


class Violation(Exception):
    """A checker has found a broken guarantee. `guarantee` is its name, such as "single instance"."""

    def __init__(self, guarantee: str, text: str) -> None:
        super().__init__(f"{guarantee}: {text}")
        self.guarantee = guarantee
        self.text = text


Service = Callable[["World", Process, str, object], None]
"""A simulated I/O adapter. It takes an operation's name and request, and later calls `process.finish`."""


class Stack(Struct, frozen=True):
    """The workers of every node in their start order, and the fake adapters for their requests, by request type."""

    workers: tuple[WorkerKind, ...]
    services: dict[type, Service] = {}


class Watcher:
    """Base of the checkers and other observers of a simulation. Every hook does nothing by default."""

    WORKERS: ClassVar[tuple[str, ...]] = ()
    """If set, `stepped` and `carrying_out` are called only for these workers. That saves time."""

    def spawned(self, process: Process) -> None: ...
    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None: ...
    def carrying_out(self, process: Process, effect: Effect) -> None: ...
    def agent_begins(self, node: Computer, call: AgentCall) -> None: ...
    def agent_ended(self, node: Computer, call: AgentCall, outcome: AgentOutcome) -> None: ...
    def agent_failed(self, resource_id: str) -> None: ...
    def resource_changed(self, resource_id: str) -> None: ...
    def powered_on(self, node: Node) -> None: ...
    def powered_off(self, node: Node) -> None: ...


class _Hooks(dict[str, list[Callable[..., None]]]):
    """One hook of all watchers, by worker. For speed, it leaves out the watchers that would do nothing."""

    def __init__(self, hook: str, watchers: Iterable[Watcher]) -> None:
        self._hook = hook
        self._watchers = [each for each in watchers if getattr(type(each), hook) is not getattr(Watcher, hook)]

    def __missing__(self, worker: str) -> list[Callable[..., None]]:
        interested = (each for each in self._watchers if not each.WORKERS or worker in each.WORKERS)
        return self.setdefault(worker, [getattr(each, self._hook) for each in interested])


class World:
    def __init__(
        self, stack: Stack, names: Iterable[str], *, seed: int, watchers: Iterable[Watcher] = (),
        options: dict[str, str] | None = None, wrap: Wrap | None = None,
    ) -> None:  # fmt: skip
        names = tuple(names)
        self.env = env = Environment(seed)
        self.agenda, self.trace, self.chance, self.log = env.agenda, env.trace, env.chance, env.log
        self.watchers: list[Watcher] = []
        self.watch(*watchers)
        self.options = dict(options or {})
        self.misbehaviours: list[Misbehaviour] = []
        self.installation = Installation(stack.workers, names, self.options, wrap)
        self.services = dict(stack.services)
        self.nodes = {name: Node(env, self.new_host(name), self.installation, self) for name in names}
        self.computers: dict[str, Computer] = dict(self.nodes)
        """The cluster nodes, and the hosts that `ha.sim.remote` adds."""
        self.network = Network(env, self.nodes)
        self.switch = PowerSwitch(env, self.computers)
        self.register = Register()

    def new_host(self, name: str) -> Host:
        disk = Disk(self.agenda, self.chance(f"disk/{name}"), is_lazy=self.options.get("disks") == "lazy")
        return Host(name, disk, Agents(self.env, name, self.misbehaviours, self))

    def watch(self, *watchers: Watcher) -> None:
        """Add watchers."""
        self.watchers += watchers
        self._watch_steps = _Hooks("stepped", self.watchers)
        self._watch_effects = _Hooks("carrying_out", self.watchers)

    def watch_only(self, *watchers: Watcher) -> None:
        """Replace all watchers."""
        self.watchers = []
        self.watch(*watchers)

    @property
    def fingerprint(self) -> str:
        return self.env.fingerprint

    # The hooks of processes, nodes and agents ------------------------------------------------------------------------

    def spawned(self, process: Process) -> None:
        for watcher in self.watchers:
            watcher.spawned(process)

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        self.env.digest(f"{self.agenda.now_us} {process.label} {type(event).__name__} {len(effects)}\n".encode())
        for watch in self._watch_steps[process.name]:
            watch(process, event, effects)

    def carrying_out(self, process: Process, effect: Effect) -> None:
        kind = type(effect)
        if kind is Persist or kind is Keep:
            assert isinstance(effect, (Persist, Keep))
            self.env.digest(effect.name.encode() + effect.data)
        elif kind is Execute or kind is Fence:
            assert isinstance(effect, (Execute, Fence))
            self.env.digest(f"{effect.operation} {type(effect.request).__name__}".encode())
        elif kind is not Note:
            self.env.digest(_NAMES[kind])
        for watch in self._watch_effects[process.name]:
            watch(process, effect)

    def execute(self, process: Process, operation: str, request: object) -> None:
        service = self.services.get(type(request))
        assert service is not None, f"{process!r}: nothing serves {type(request).__qualname__}"
        service(self, process, operation, request)

    def transmit(self, process: Process, wire: Wire, data: bytes) -> None:
        self.network.send(self.nodes[process.host.name], wire, data)

    def powered_on(self, name: str) -> None:
        for watcher in self.watchers:
            watcher.powered_on(self.nodes[name])

    def powered_off(self, name: str) -> None:
        for watcher in self.watchers:
            watcher.powered_off(self.nodes[name])

    def agent_begins(self, node: str, call: AgentCall) -> None:
        for watcher in self.watchers:
            watcher.agent_begins(self.computers[node], call)

    def agent_ended(self, node: str, call: AgentCall, outcome: AgentOutcome) -> None:
        for watcher in self.watchers:
            watcher.agent_ended(self.computers[node], call, outcome)

    def agent_failed(self, resource_id: str) -> None:
        for watcher in self.watchers:
            watcher.agent_failed(resource_id)

    def resource_changed(self, resource_id: str) -> None:
        for watcher in self.watchers:
            watcher.resource_changed(resource_id)

    def running_agents(self, node: str) -> Agents | None:
        found = self.computers.get(node)
        return found.agents if found is not None and found.powered and not found.paused else None

    def are_connected(self, one: str, other: str) -> bool:
        return not (self.network.is_cut(one, other, "") or self.network.is_cut(other, one, ""))

    # Time ------------------------------------------------------------------------------------------------------------

    def run_for(self, duration_ms: int) -> None:
        self.run_until_us(self.agenda.now_us + duration_ms * MS)

    def run_until_us(self, limit_us: int) -> None:
        self.agenda.run_until(limit_us)

    def run_while(self, condition: Callable[[], bool], limit_ms: int, poll_ms: int = 10) -> bool:
        """Run while `condition()` is true, polling it at intervals. Return False if `limit_ms` passes first."""
        limit_us = self.agenda.now_us + limit_ms * MS
        while condition():
            if self.agenda.now_us >= limit_us:
                return False
            self.run_until_us(min(limit_us, self.agenda.now_us + poll_ms * MS))
        return True

    def is_quiet(self, quiet_ms: int) -> bool:
        """Return True if nothing above level info was traced for `quiet_ms`, and only monitors are running."""
        if self.agenda.now_us - self.env.last_activity_us < quiet_ms * MS:
            return False
        calls = (call for computer in self.computers.values() for call, _ in computer.agents.running.values())
        return all(call.operation == "monitor" for call in calls)

    def lines(self) -> list[TraceLine]:
        """Return the trace without its debug and info lines."""
        return [line for line in self.trace if line.kind not in QUIET_LEVELS]
