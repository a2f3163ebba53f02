# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks the fence devices of a silent node whether it is off, so that heartbeat need not wait for the whole deadtime.

    heartbeat ──SilentNodes──► one stonithd ──status──► each device of one level
    every heartbeat ◄──PowerIsOff── every stonithd ◄── if all devices have answered "off"

The answer never counts as a fencing. `ha.heartbeat.core.power_off` decides whether it is still valid.

Management boards and cloud APIs are slow and limit their clients, so questions are few:

* Only one node asks, once for each silence, and it stops at the first device that does not answer "off".
* That node is the one that would also execute the fencing. There, a fencing kills a question that is still running.
* A node that misses most members does not ask, because it is probably partitioned itself.
"""

from __future__ import annotations

from collections import deque
from typing import Literal

from msgspec import Struct

from ha.heartbeat.msg import DetectPowerOff, PowerIsOff, SilentNode, SilentNodes
from ha.lib.log_events import PowerStatus
from ha.lib.machine import Instant, Local, Outbox
from ha.stonith.core.cluster import EVERY_STONITHD, Cluster
from ha.stonith.core.device_tests import DeviceTests
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.registry import Registry
from ha.stonith.core.started_devices import StartedDevices
from ha.stonith.model.device import Device
from ha.stonith.model.device_test import reports_off
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.model.plan import make_plan
from ha.stonith.model.power_off import device_obstacle, late_answer

HEARTBEAT = Local("heartbeat")
MAX_QUESTIONS, QUESTIONS_WINDOW_MS = 6, 60_000
"""At most this many questions about one node are asked within this time."""


class Question(Struct, frozen=True):
    """Which member asks which devices about a node. If none does, `obstacle` gives the reason."""

    asker: str = ""
    devices: tuple[Device, ...] = ()
    obstacle: str = ""


def read_answer(device: str, target: str, result: FenceAgentResult) -> tuple[Literal["on", "off", "unknown"], str]:
    """Return the power status that a `status` call has reported, and a sentence about it."""
    if not result.ok and not reports_off(result):
        return "unknown", f"fence device {device} cannot report the power status of {target} ({result.reason})"
    status: Literal["on", "off"] = "on" if result.ok else "off"
    return status, f"fence device {device} reports that {target} is {status}"


def _timeout_ms(device: Device, remaining_ms: int) -> int:
    """Return the time that a question gets while this much of the deadtime is left."""
    half_ms = max(1, remaining_ms // 2)
    return min(half_ms, device.timeout_ms("status", half_ms))


class PowerQuestions:
    def __init__(
        self, outbox: Outbox, cluster: Cluster, registry: Registry, executor: Executor, device_tests: DeviceTests,
        started: StartedDevices,
    ) -> None:  # fmt: skip
        self._outbox, self._cluster, self._registry = outbox, cluster, registry
        self._executor, self._device_tests, self._started = executor, device_tests, started
        self._is_enabled = False
        """The setting that heartbeat has been given."""
        self._report = SilentNodes()
        self._asked: set[SilentNode] = set()
        """The present silences about which this node has asked."""
        self._asked_at: dict[str, deque[Instant]] = {}

    def on_configuration(self) -> None:
        is_wanted = any(device.detects_power_off for device in self._registry.configuration.devices.values())
        if is_wanted != self._is_enabled:
            self._is_enabled, self._report = is_wanted, SilentNodes()
            self._outbox.send(HEARTBEAT, DetectPowerOff(is_enabled=is_wanted))

    def on_heartbeat_connected(self) -> None:
        self._is_enabled = False
        self.on_configuration()

    def obstacles(self) -> dict[str, str]:
        """Return, for each member, why a loss of its power would not be detected early, or "" if it would."""
        return {node: self._choose(node).obstacle for node in sorted(self._cluster.members) if self._is_enabled}

    def limits(self) -> dict[str, str]:
        """Return why the question about a member would seldom get the answer "off" in time, for each such member."""
        reasons = {node: self._late_answer(node) for node, obstacle in self.obstacles().items() if not obstacle}
        return {node: reason for node, reason in reasons.items() if reason}

    def _late_answer(self, target: str) -> str:
        question, remaining_ms = self._choose(target), self._report.remaining_ms
        for device in question.devices:
            checks = self._device_tests.known[device.id, question.asker].checks
            status_ms = sum(each.exec_ms for each in checks if (each.action, each.target) == ("status", target))
            limit_ms = _timeout_ms(device, remaining_ms) if remaining_ms else 0
            if reason := late_answer(device, status_ms, limit_ms):
                return reason
            remaining_ms -= status_ms
        return ""

    # Choosing the devices and the node that asks ---------------------------------------------------------------------

    def _choose(self, target: str) -> Question:
        """Return the question about a silent member, whose answer heartbeat must be able to use."""
        question = self.question_about(target)
        return Question(obstacle=self._report.obstacle) if question.asker and self._report.obstacle else question

    def question_about(self, target: str) -> Question:
        """Return the question for the target's first level that qualifies."""
        registry, options = self._registry, self._registry.configuration.options
        if not options.enabled or options.disarmed_at(self._cluster.unix_s):
            return Question(obstacle="fencing is disarmed" if options.enabled else "fencing is disabled")
        obstacle = ""
        for level in make_plan(registry, target, "off").levels:
            devices = tuple(device for name, _, _ in level if (device := registry.device(name)))
            if any(device.detects_power_off for device in devices):
                question = self._choose_for_level(target, devices)
                if question.asker:
                    return question
                obstacle = obstacle or question.obstacle
        return Question(obstacle=obstacle or "none of its fence devices has detect-power-off=true")

    def _choose_for_level(self, target: str, devices: tuple[Device, ...]) -> Question:
        for device in devices:
            if obstacle := device_obstacle(device, self._registry.metadata(device.agent)):
                return Question(obstacle=obstacle)
            if shared := self._registry.shared_outlet(device, target):
                return Question(obstacle=str(shared))
        started_on = self._started.nodes_of(devices[0].id)
        for node in sorted(self._responding_members(), key=lambda name: name not in started_on):
            if node != target and all(
                device.may_run_on(node) and target in self._device_tests.seen_on(device, node) for device in devices
            ):
                return Question(node, devices)
        return Question(obstacle="no test from another node has found the power on yet")

    def _responding_members(self) -> list[str]:
        """Return the members that are not silent, oldest first."""
        silent = {each.node for each in self._report.nodes}
        return [member for member in self._cluster.members if member not in silent]

    # Asking ----------------------------------------------------------------------------------------------------------

    def on_silent_nodes(self, report: SilentNodes) -> None:
        """Ask about each silent member for which this node is responsible, unless it has done so already."""
        self._report = report
        self._asked.intersection_update(report.nodes)
        if 2 * len(self._responding_members()) < len(self._cluster.members):
            return
        for silence in report.nodes:
            if silence in self._asked or silence.node not in self._cluster.members:
                continue
            question = self._choose(silence.node)
            if question.asker == self._cluster.node:
                self._asked.add(silence)
                if self._count_question(silence.node):
                    self._ask(silence, question.devices, 0)

    def _count_question(self, target: str) -> bool:
        """Count a question about the target. Return False if there have been too many."""
        earlier = self._asked_at.setdefault(target, deque(maxlen=MAX_QUESTIONS))
        if len(earlier) == MAX_QUESTIONS and self._outbox.now - earlier[0] < QUESTIONS_WINDOW_MS:
            self._outbox.log("warning", f"not asking for the power status of {target}: it falls silent too often")
            return False
        earlier.append(self._outbox.now)
        return True

    def _ask(self, silence: SilentNode, devices: tuple[Device, ...], index: int) -> None:
        """Queue the call of one device. It ends before the deadtime, so that the device is free for the fencing."""
        device = devices[index]
        timeout_ms = _timeout_ms(device, silence.deadline - self._outbox.now)

        def skip_reason() -> str:
            is_in_time = self._outbox.now + timeout_ms < silence.deadline
            return "" if is_in_time and silence in self._asked else "the device was busy"

        task = Task(
            kind="drill", key=f"power {device.id} {silence.node} {self._outbox.now}", device=device, action="status",
            target=silence.node, timeout_ms=timeout_ms, requester=self._cluster.node, skip_reason=skip_reason,
            on_end=lambda result: self._on_answer(silence, devices, index, result),
        )  # fmt: skip
        self._executor.submit(task)

    def _on_answer(
        self, silence: SilentNode, devices: tuple[Device, ...], index: int, result: FenceAgentResult
    ) -> None:
        target, device = silence.node, devices[index].id
        if silence not in self._asked:
            return  # the node has sent a packet, or has been declared dead
        status, text = read_answer(device, target, result)
        text += "" if status == "off" else "; waiting for the deadtime"
        self._outbox.log("notice", text, PowerStatus(target, device, status, result.exec_ms))
        if status != "off" or self._choose(target).devices != devices:  # the configuration may have changed
            return
        if index + 1 < len(devices):
            self._ask(silence, devices, index + 1)
            return
        names = tuple(each.id for each in devices)
        self._outbox.send(EVERY_STONITHD, PowerIsOff(node=target, last_status=silence.last_status, devices=names))
