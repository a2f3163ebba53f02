# SPDX-License-Identifier: GPL-2.0-or-later
"""The simulated fence device: one power switch, which every node reaches over a separate network.

SwitchFault rules make it fail, hang, answer slowly, or report success without cutting the power. StatusFault
rules concern only the power status that it reports.

It also stands in for a shared disk with reservations. A node that is fenced through storage keeps running, but its
resources can do no harm, and its own fencing requests fail. Left out: a real node could still use a power switch.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Literal

from msgspec import Struct

from ha.sim.agenda import MS
from ha.sim.computer import Computer
from ha.sim.environment import Environment
from ha.sim.host import Host

SWITCH_MS = 150
"""The time from a fencing request to its confirmation."""

MONITOR_MS = 20
"""The time that a monitor, status or list request takes."""


class SwitchFault(Struct):
    """A rule that makes fencing of `node` go wrong, or of every node if that is ""."""

    kind: Literal["fails", "hangs", "slow", "lies", "late", "resumes", "queued"]
    """As for agents, and three more. "late": the power is cut in time, but the result arrives `extra_ms` later.
    "resumes" is like "late", but the reboot of a paused machine only resumes it. "queued" is like "slow", but the
    switch has the request at once, as a cloud's API does, and carries it out even if the executor loses power."""
    node: str = ""
    extra_ms: int = 0
    count: int | None = None
    """How many more requests the rule applies to. None means all."""
    on_false_result: Callable[[], None] | None = None
    """Called when the success of a reboot is reported that has only resumed the machine."""


StatusFaultKind = Literal["says on", "says off", "fails", "hangs", "late"]


class StatusFault(Struct):
    """A rule for the next power status of `node`. The answer arrives `extra_ms` late; a "late" one was true."""

    kind: StatusFaultKind
    node: str
    extra_ms: int = 0


class SwitchOutcome(Struct, frozen=True):
    ok: bool
    timed_out: bool
    exec_ms: int


class PowerSwitch:
    def __init__(self, env: Environment, nodes: Mapping[str, Computer]) -> None:
        self._env = env
        self._nodes = nodes
        self.faults: list[SwitchFault] = []
        self.status_faults: list[StatusFault] = []
        self.hanging_lists: set[str] = set()
        """The nodes whose next `list` hangs."""
        self.checks = 0
        """How often an agent has asked whether the switch responds."""
        self.has_failed_check = False
        self.tested: set[str] = set()
        """The machines whose power state an agent has read, as a fence device test does."""
        self.busy_until_us = 0
        """When all fencing requests and all slow or hanging checks so far will have ended."""
        self.requests: Counter[str] = Counter()
        self.confirmations: Counter[str] = Counter()
        """By target: how many fencings have begun, and how many successes have reached their executor."""
        self.blocked: set[str] = set()
        """The nodes that are fenced through storage, and not unfenced yet."""

    def fence(
        self, executor: Host, target: str, action: str, timeout_ms: int, finish: Callable[[SwitchOutcome], None],
        *, uses_storage: bool = False,
    ) -> None:  # fmt: skip
        """Switch `target` on or off, or reboot it. `finish` gets the outcome, unless the executor loses power first."""
        self._env.log(executor.name, "fence", f"{action} {target}")
        self.requests[target] += action != "on"
        fault = self._fault(target)
        duration_ms = SWITCH_MS + (fault.extra_ms if fault and fault.kind in ("slow", "queued") else 0)
        timed_out = bool(fault and fault.kind == "hangs") or duration_ms >= timeout_ms
        duration_ms = min(duration_ms, timeout_ms) if not (fault and fault.kind == "hangs") else timeout_ms
        ok = not timed_out and not (fault and fault.kind == "fails") and target in self._nodes
        lies = fault is not None and fault.kind == "lies"
        late_ms = fault.extra_ms if fault and fault.kind in ("late", "resumes") else 0
        self._stay_busy(duration_ms + late_ms)
        boot = executor.boot

        def act() -> None:
            nonlocal ok
            if not executor.is_up_since(boot) and not (fault and fault.kind == "queued"):
                return
            ok = ok and (action == "on" or executor.name not in self.blocked)
            if ok and uses_storage:
                self.blocked = self.blocked - {target} if action == "on" else self.blocked | {target}
            elif ok and fault and fault.kind == "resumes" and action == "reboot" and self._nodes[target].paused:
                self._nodes[target].resume()
                if fault.on_false_result is not None:
                    self._env.agenda.after(late_ms * MS, fault.on_false_result)
            elif ok and not lies:
                self._act(self._nodes[target], action)
            if late_ms:
                self._env.agenda.after(late_ms * MS, end)
            else:
                end()

        def end() -> None:
            if not executor.is_up_since(boot):
                return
            self.confirmations[target] += ok and action != "on"
            result = "confirmed" if ok else "timed out" if timed_out else "failed"
            self._env.log(executor.name, "fence", f"{action} {target}: {result} after {duration_ms + late_ms} ms")
            finish(SwitchOutcome(ok, timed_out, duration_ms + late_ms))

        self._env.agenda.after(duration_ms * MS, act)

    def monitor(self, executor: Host, timeout_ms: int, finish: Callable[[SwitchOutcome], None]) -> None:
        """Check whether the switch responds. If it hangs, `finish` gets a timeout after `timeout_ms`."""
        self.checks += 1
        self._check(executor, self._fault(""), timeout_ms, finish)

    def list_outlets(self, executor: Host, timeout_ms: int, finish: Callable[[SwitchOutcome], None]) -> None:
        """Like `monitor`, except that it also hangs once for each node of `hanging_lists`."""
        if executor.name in self.hanging_lists:
            self.hanging_lists.remove(executor.name)
            self._check(executor, SwitchFault("hangs"), timeout_ms, finish)
        else:
            self.monitor(executor, timeout_ms, finish)

    def _check(
        self, executor: Host, fault: SwitchFault | None, timeout_ms: int, finish: Callable[[SwitchOutcome], None]
    ) -> None:
        boot = executor.boot
        hangs = fault is not None and fault.kind == "hangs"
        duration_ms = timeout_ms if hangs else MONITOR_MS
        ok = not hangs and not (fault and fault.kind == "fails")
        self.has_failed_check |= not ok
        if hangs:
            self._stay_busy(duration_ms)

        def end() -> None:
            if executor.is_up_since(boot):
                finish(SwitchOutcome(ok, hangs, duration_ms))

        self._env.agenda.after(duration_ms * MS, end)

    def status(
        self, executor: Host, target: str, timeout_ms: int, finish: Callable[[SwitchOutcome, bool], None]
    ) -> None:
        """Read the power status of `target`. `finish` gets the outcome, and True if the switch reports it as on."""
        fault = next((each for each in self.status_faults if each.node == target), None)
        if fault is None:
            self.monitor(executor, timeout_ms, lambda outcome: finish(outcome, self._nodes[target].powered))
            return
        self.status_faults.remove(fault)
        self.has_failed_check = True
        is_on = {"says on": True, "says off": False}.get(fault.kind, self._nodes[target].powered)
        duration_ms = timeout_ms if fault.kind == "hangs" else min(MONITOR_MS + fault.extra_ms, timeout_ms)
        timed_out, boot = duration_ms == timeout_ms, executor.boot
        self._stay_busy(duration_ms)

        def end() -> None:
            if executor.is_up_since(boot):
                finish(SwitchOutcome(not timed_out and fault.kind != "fails", timed_out, duration_ms), is_on)

        self._env.agenda.after(duration_ms * MS, end)

    def _stay_busy(self, duration_ms: int) -> None:
        self.busy_until_us = max(self.busy_until_us, self._env.agenda.now_us + duration_ms * MS)

    def _fault(self, target: str) -> SwitchFault | None:
        for fault in self.faults:
            if fault.node in ("", target) and fault.count != 0:
                if fault.count is not None:
                    fault.count -= 1
                return fault
        return None

    def _act(self, node: Computer, action: str) -> None:
        match action:
            case "off":
                node.power_off("fenced")
            case "reboot":
                node.power_off("fenced")
                node.boot_later()
            case "on":
                node.boot_later()
            case "monitor" | "status" | "list":
                pass
            case _:
                raise AssertionError(f"the power switch does not support {action!r}")
