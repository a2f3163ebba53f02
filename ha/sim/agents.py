# SPDX-License-Identifier: GPL-2.0-or-later
"""The simulated resource agents of one node, and the true state of the resources that they manage.

Resources outlive lrmd, and stop when the node loses power. An action takes time, and has its effect at its end. For the
single instance guarantee, a resource counts as possibly active from the beginning of its start to the end of its stop.
Misbehaviour rules make agents fail; the first matching rule applies.

Live migration works as with a hypervisor: halfway through migrate_to, the resource moves to the target in one instant,
whatever happens to the agent afterwards. A stop on the target aborts an incoming migration. A probe on the target finds
nothing until the resource has arrived.

Source of the exit codes: OCF resource agent API 1.1.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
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
"""How long each action of a healthy agent takes. Other actions take OTHER_MS."""
OTHER_MS = 10
MISTYPED_CHECK = "mistyped"
"""The target of a check that never passes."""
CONNECT_MS = 100
"""The time from the beginning of a migrate_to until the target's hypervisor knows of it."""


class AgentCall(Struct, frozen=True):
    """One execution of an agent. `unique` is false for instances of anonymous clones, which may run on many nodes."""

    resource_id: str
    operation: str
    interval_ms: int
    timeout_ms: int
    unique: bool = True
    target: str = ""
    """For a migrate_to, the destination node."""
    promoted_max: int = 1


def call_of(resource_id: str, operation: str, interval_ms: int, timeout_ms: int, meta: Mapping[str, str]) -> AgentCall:
    """Return the call for an operation with these meta attributes.

    An instance of an anonymous clone is recognised by having the clone's meta attributes, but no instance number.
    """
    clone = "clone" in meta or "CRM_meta_clone" in meta
    return AgentCall(
        resource_id, operation, interval_ms, timeout_ms, unique=not clone or ":" in resource_id,
        target=meta.get("migrate_target", ""), promoted_max=int(meta.get("promoted_max", "1")),
    )  # fmt: skip


class AgentOutcome(Struct, frozen=True):
    """The result of an agent call. If `timed_out`, `rc` is meaningless. `reason` is the agent's ocf-exit-reason."""

    rc: int
    timed_out: bool
    exec_ms: int
    reason: str = ""


class Misbehaviour(Struct):
    """A rule that makes matching agent calls go wrong. "" matches every resource, operation or node."""

    kind: Literal["fails", "hangs", "slow", "lies"]
    """fails: returns `rc`, no effect. hangs: times out. slow: takes `extra_ms` longer. lies: returns 0, no effect."""
    resource_id: str
    operation: str
    node: str = ""
    extra_ms: int = 0
    rc: int = FAILED
    count: int | None = None
    """How many more calls the rule applies to. None means all."""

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

    def agent_failed(self, resource_id: str) -> None:
        """Report that the resource has crashed, or that a call of its agent has failed because of a fault."""

    def resource_changed(self, resource_id: str) -> None:
        """Report that the resource has crashed, or has arrived at the target of its migration."""

    def running_agents(self, node: str) -> Agents | None:
        """Return the agents of this node, or None if it is unknown, off or paused."""

    def are_connected(self, one: str, other: str) -> bool:
        """Return True if packets pass between these two nodes in both directions."""


class Agents:
    """Runs the agent calls of one node, and tracks the state of its resources."""

    def __init__(self, env: Environment, node: str, misbehaviours: list[Misbehaviour], hooks: AgentHooks) -> None:
        self._env = env
        self._node = node
        self._misbehaviours = misbehaviours
        self._hooks = hooks
        self.states: dict[str, State] = {}
        self.running: dict[int, tuple[AgentCall, Ticket]] = {}
        self.incoming: dict[str, AgentCall] = {}
        """Live migrations towards this node, by resource."""
        self.monitor_calls: Counter[tuple[str, int]] = Counter()
        """How often each monitor has begun, by resource and interval."""
        self.monitored_us: dict[tuple[str, int], int] = {}
        """When each monitor has last ended, by resource and interval."""
        self._serial = 0

    def state(self, resource_id: str) -> State:
        return self.states.get(resource_id, "stopped")

    def may_be_active(self, resource_id: str) -> bool:
        return self.state(resource_id) != "stopped"

    def may_be_promoted(self, resource_id: str) -> bool:
        in_flight = {(call.resource_id, call.operation) for call, _ in self.running.values()}
        return self.state(resource_id) == "promoted" or (resource_id, "promote") in in_flight

    def break_resource(self, resource_id: str) -> None:
        """Make the service crash. The next monitor will detect that."""
        self.states[resource_id] = "stopped"
        self._log(resource_id, "dies by itself")
        self._hooks.agent_failed(resource_id)
        self._hooks.resource_changed(resource_id)

    def run(self, call: AgentCall, finish: Finish) -> int:
        """Start an agent call, and return its serial for `kill`. `finish` is called once, unless the power fails."""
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

    def check(self, resource_id: str, target: str) -> str:
        """Return why an attempt of the resource's check fails, or "". A rule for the operation "check" makes it."""
        if target == MISTYPED_CHECK:
            return "the check is mistyped"
        call = AgentCall(resource_id, "check", 0, 0)
        if not any(rule.operation == "check" and rule.matches(self._node, call) for rule in self._misbehaviours):
            return ""
        self._hooks.agent_failed(resource_id)
        return "the check was told to fail"

    def _connect(self, call: AgentCall) -> None:
        """Announce a migration to its target, if that is reachable.

        Later partitions do not abort it, because a migration may use its own network.
        """
        target = self._hooks.running_agents(call.target)
        if target and self._hooks.are_connected(self._node, call.target):
            target.incoming[call.resource_id] = call

    def _hand_over(self, call: AgentCall) -> None:
        target = self._hooks.running_agents(call.target)
        if target and target.incoming.get(call.resource_id) is call and self.state(call.resource_id) == "started":
            self.states.pop(call.resource_id)
            target.states[call.resource_id] = "started"
            self._log(call.resource_id, f"goes to {call.target}")
            self._hooks.resource_changed(call.resource_id)

    def kill(self, serial: int) -> None:
        """Kill an agent without a result. The resource keeps its state, and "starting" counts as possibly active."""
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
            self.monitor_calls[call.resource_id, call.interval_ms] += 1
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
            self.states[call.resource_id] = "started"  # the stop has failed
        if call.operation == "monitor":
            self.monitored_us[call.resource_id, call.interval_ms] = self._env.agenda.now_us
        if timed_out or kind == "fails":
            self._hooks.agent_failed(call.resource_id)
        self._log_end(call, outcome)
        return outcome

    def _effect(self, call: AgentCall) -> int:
        """Apply a successful action to the resource's state, and return the agent's exit code."""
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
                # A half-started resource reports a failure, because NOT_RUNNING means cleanly stopped.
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
