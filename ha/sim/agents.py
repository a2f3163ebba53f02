# SPDX-License-Identifier: GPL-2.0-or-later
"""Twin of the resource agents of one node, and of what they manage.

What runs belongs to the node, not to any worker: it outlives lrmd, and dies with the power. An agent's action takes
time and has its effect at the end, so a start in progress counts as "may be active" from its first instant and a stop
as "still active" until its last (P1). Misbehaviour is ordered by rules, matched first to last.

A live migration is pushed, as a hypervisor does it: half way through a migrate_to the resource leaves its node and is
on the target in the same instant, whatever becomes of the agent after that. A stop on the target breaks off a
migration that has reached it; a probe there sees nothing until the resource has come.

Source of the result codes: OCF resource agent API 1.1.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, Protocol

from msgspec import Struct

from ha.sim.agenda import MS, Ticket
from ha.sim.environment import Environment

OK = 0
FAILED = 1
NOT_RUNNING = 7
RUNNING_PROMOTED = 8

State = Literal["stopped", "starting", "started", "promoted", "stopping"]

DURATION_MS = {"start": 40, "stop": 30, "monitor": 10, "promote": 20, "demote": 20, "migrate_to": 200}
"""What a well-behaved agent takes; other actions take OTHER_MS."""
OTHER_MS = 10
CONNECT_MS = 100
"""From the beginning of a migrate_to until the target's hypervisor knows of it."""


class AgentCall(Struct, frozen=True):
    """One execution of an agent. `unique` is false for instances of anonymous clones, which may run on many nodes."""

    resource_id: str
    operation: str
    interval_ms: int
    timeout_ms: int
    unique: bool = True
    target: str = ""
    """Of a migrate_to: the node that takes the resource over."""
    promoted_max: int = 1


class AgentOutcome(Struct, frozen=True):
    """`timed_out`: killed at its timeout, `rc` has no meaning. `reason` is what ocf-exit-reason said."""

    rc: int
    timed_out: bool
    exec_ms: int
    reason: str = ""


class Misbehaviour(Struct):
    """How agents of a resource go wrong. "" matches every resource, operation or node; `count` None means for ever.

    fails: rc 1, no effect. hangs: until its timeout. slow: takes `extra_ms` more. lies: rc 0, no effect.
    """

    kind: Literal["fails", "hangs", "slow", "lies"]
    resource_id: str
    operation: str
    node: str = ""
    extra_ms: int = 0
    rc: int = FAILED
    count: int | None = None

    def matches(self, node: str, call: AgentCall) -> bool:
        return (
            self.count != 0
            and self.resource_id in ("", call.resource_id.split(":", 1)[0])
            and self.operation in ("", call.operation)
            and self.node in ("", node)
        )


Finish = Callable[[AgentOutcome], None]


class AgentHooks(Protocol):
    """Observes agent calls, and gives live migrations access to other nodes."""

    def agent_begins(self, node: str, call: AgentCall) -> None: ...
    def agent_ended(self, node: str, call: AgentCall, outcome: AgentOutcome) -> None: ...

    def running_agents(self, node: str) -> Agents | None:
        """Return the agents of this node, or None if it is unknown, off or paused."""

    def are_connected(self, one: str, other: str) -> bool:
        """Return True if packets pass between these two nodes in both directions."""


class Agents:
    """The agents of one node between power-on and power-off."""

    def __init__(self, env: Environment, node: str, misbehaviours: list[Misbehaviour], hooks: AgentHooks) -> None:
        self._env = env
        self._node = node
        self._misbehaviours = misbehaviours
        self._hooks = hooks
        self.states: dict[str, State] = {}
        self.running: dict[int, tuple[AgentCall, Ticket]] = {}
        self.incoming: dict[str, AgentCall] = {}
        """Migrations to this node, by resource."""
        self._serial = 0

    def state(self, resource_id: str) -> State:
        return self.states.get(resource_id, "stopped")

    def may_be_active(self, resource_id: str) -> bool:
        return self.state(resource_id) != "stopped"

    def may_be_promoted(self, resource_id: str) -> bool:
        under_way = {(call.resource_id, call.operation) for call, _ in self.running.values()}
        return self.state(resource_id) == "promoted" or (resource_id, "promote") in under_way

    def break_resource(self, resource_id: str) -> None:
        """The service dies by itself; the next monitor will find it."""
        self.states[resource_id] = "stopped"
        self._log(resource_id, "dies by itself")

    def run(self, call: AgentCall, finish: Finish) -> int:
        """Begin; `finish` is called once unless the power goes first. Returns a number for `kill`."""
        rule = self._misbehaviour(call)
        duration_ms = DURATION_MS.get(call.operation, OTHER_MS)
        if rule is not None and rule.kind == "slow":
            duration_ms += rule.extra_ms
        hangs = rule is not None and rule.kind == "hangs"
        timed_out = hangs or duration_ms >= call.timeout_ms
        if timed_out:
            duration_ms = call.timeout_ms
        self._begin(call)
        self._serial += 1
        serial = self._serial

        def end() -> None:
            del self.running[serial]
            finish(self._end(call, rule, timed_out, duration_ms))

        def then(delay_us: int, act: Callable[[], None]) -> None:
            self.running[serial] = (call, self._env.agenda.after(delay_us, act))

        half_us = duration_ms * MS // 2
        connect_us = min(half_us, CONNECT_MS * MS)

        def connect() -> None:
            self._connect(call)
            then(half_us - connect_us, hand_over)

        def hand_over() -> None:
            self._hand_over(call)
            then(half_us, end)

        if call.operation == "migrate_to" and (rule is None or rule.kind == "slow"):
            then(connect_us, connect)
        else:
            then(duration_ms * MS, end)
        return serial

    def _connect(self, call: AgentCall) -> None:
        """Unless the target cannot be reached. Later cuts do not matter: a migration may have its own network."""
        target = self._hooks.running_agents(call.target)
        if target and self._hooks.are_connected(self._node, call.target):
            target.incoming[call.resource_id] = call

    def _hand_over(self, call: AgentCall) -> None:
        target = self._hooks.running_agents(call.target)
        if target and target.incoming.get(call.resource_id) is call and self.state(call.resource_id) == "started":
            self.states.pop(call.resource_id)
            target.states[call.resource_id] = "started"
            self._log(call.resource_id, f"goes to {call.target}")

    def kill(self, serial: int) -> None:
        """End the agent without a result; what it managed stays in doubt ("starting" may be active)."""
        entry = self.running.pop(serial, None)
        if entry is not None:
            entry[1].cancel()

    def power_lost(self) -> None:
        for _, ticket in self.running.values():
            ticket.cancel()
        self.running.clear()
        self.states.clear()
        self.incoming.clear()

    def _misbehaviour(self, call: AgentCall) -> Misbehaviour | None:
        for rule in self._misbehaviours:
            if rule.matches(self._node, call):
                if rule.count is not None:
                    rule.count -= 1
                return rule
        return None

    def _begin(self, call: AgentCall) -> None:
        if call.operation == "monitor":
            return
        self._log(call.resource_id, call.operation)
        self._hooks.agent_begins(self._node, call)
        if call.operation == "start" and self.state(call.resource_id) == "stopped":
            self.states[call.resource_id] = "starting"
        elif call.operation == "stop" and self.state(call.resource_id) != "stopped":
            self.states[call.resource_id] = "stopping"

    def _end(self, call: AgentCall, rule: Misbehaviour | None, timed_out: bool, exec_ms: int) -> AgentOutcome:
        kind = rule.kind if rule is not None else ""
        if timed_out:
            outcome = AgentOutcome(FAILED, True, exec_ms)
        elif kind == "fails":
            assert rule is not None
            outcome = AgentOutcome(rule.rc, False, exec_ms, "the agent was told to fail")
        elif kind == "lies":
            outcome = AgentOutcome(OK, False, exec_ms)
        else:
            outcome = AgentOutcome(self._effect(call), False, exec_ms)
        if call.operation == "stop" and self.state(call.resource_id) == "stopping":
            self.states[call.resource_id] = "started"  # it was in vain
        self._log_end(call, outcome)
        return outcome

    def _effect(self, call: AgentCall) -> int:
        """Do what the action is for; return its code."""
        state = self.state(call.resource_id)
        match call.operation:
            case "start":
                self.states[call.resource_id] = "promoted" if state == "promoted" else "started"
            case "stop":
                self.incoming.pop(call.resource_id, None)
                self.states.pop(call.resource_id, None)
            case "promote":
                if state not in ("started", "promoted"):
                    return NOT_RUNNING
                self.states[call.resource_id] = "promoted"
            case "demote":
                if state == "stopped":
                    return NOT_RUNNING
                self.states[call.resource_id] = "started"
            case "migrate_to":
                return FAILED if state != "stopped" else OK
            case "migrate_from":
                return FAILED if state == "stopped" else OK
            case "monitor":
                # Of what is half started "not running" would be a lie: by the OCF API it means cleanly stopped.
                return {"stopped": NOT_RUNNING, "starting": FAILED, "promoted": RUNNING_PROMOTED}.get(state, OK)
        return OK

    def _log_end(self, call: AgentCall, outcome: AgentOutcome) -> None:
        if call.operation == "monitor" and not outcome.timed_out:
            return
        result = "timed out" if outcome.timed_out else f"rc {outcome.rc}"
        self._log(call.resource_id, f"{call.operation}: {result} after {outcome.exec_ms} ms")
        self._hooks.agent_ended(self._node, call, outcome)

    def _log(self, resource_id: str, text: str) -> None:
        self._env.log(self._node, "agent", f"{resource_id} {text}")
