# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts, stops, monitors and validates fence devices for lrmd, which treats them as resources.

Starting a device on a node makes that node monitor it, and be the first to use it. Every node that the device's
location constraints allow may use it for fencing.

While this node's sbd has lost a device's disks, the device's start and monitor succeed without a call. The status
reports that loss until it ends. A call could hang for good, and a failed start would ban the device beyond the loss.
"""

from __future__ import annotations

from ha.cib.language.history import GENERIC_ERROR, NOT_CONFIGURED, NOT_INSTALLED, NOT_RUNNING, OK, UNIMPLEMENTED
from ha.lib.machine import Local, Outbox
from ha.stonith.core.cluster import Cluster
from ha.stonith.core.device_test_run import DeviceTestRun
from ha.stonith.core.executor import Executor, Priority, Task
from ha.stonith.core.registry import Registry
from ha.stonith.core.started_devices import StartedDevices
from ha.stonith.model.device import FENCE_WATCHDOG, Device
from ha.stonith.model.device_test import describe_failure
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.msg import DeviceOperation, DeviceOperationDone

LRMD = Local("lrmd")


class DeviceResources:
    def __init__(
        self, outbox: Outbox, cluster: Cluster, executor: Executor, registry: Registry, started: StartedDevices
    ) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._executor = executor
        self._registry = registry
        self._started = started

    def on_operation(self, message: DeviceOperation) -> None:
        """Run one resource operation and answer lrmd. A repeated request for a pending operation is ignored."""
        if self._executor.find(message.request_id) is not None:
            return
        match message.operation:
            case "start" | "migrate_from":
                self._monitor(message, register=True)
            case "migrate_to":  # sent if rsc_defaults has allow-migrate; a stop on this node follows
                self._answer(message, OK if self._started.is_started_here(message.device) else NOT_RUNNING)
            case "stop":
                self._started.set_started(message.device, False)
                self._answer(message, OK)
            case "monitor" | "status":
                if not self._started.is_started_here(message.device):
                    self._answer(message, NOT_RUNNING)
                    return
                self._monitor(message, register=False)
            case "validate-all" if message.agent != FENCE_WATCHDOG:
                self._validate(message)
            case _:
                reason = f"fence devices do not support the operation {message.operation!r}"
                self._answer(message, UNIMPLEMENTED, reason=reason)

    def _monitor(self, message: DeviceOperation, *, register: bool) -> None:
        """Call the agent's monitor action. With `register`, a success also marks the device as started."""
        if message.agent == FENCE_WATCHDOG:
            self._check_watchdog_option(message, register=register)
            return
        device = Device(message.device, message.agent, message.parameters)

        def has_lost_disks() -> bool:
            return self._registry.sbd.has_lost(device, self._node)

        def on_end(result: FenceAgentResult) -> None:
            if has_lost_disks():
                result = FenceAgentResult(ok=True, fate="done")
            rc = OK if result.ok else NOT_INSTALLED if result.fate == "not installed" else GENERIC_ERROR
            if register and result.ok:
                self._started.set_started(message.device, True)
            answer = DeviceOperationDone(
                request_id=message.request_id,
                rc=rc,
                timed_out=result.fate == "timeout",
                exit_reason=result.reason,
                exec_ms=result.exec_ms,
                is_own_error=result.is_own_error,
            )
            self._outbox.send(LRMD, answer)

        task = Task(
            kind="monitor", key=message.request_id, device=device, action="monitor", target="",
            timeout_ms=device.timeout_ms("monitor", max(1, message.timeout_ms)),
            requester=self._node, on_end=on_end, priority=Priority.OPERATION,
            skip_reason=lambda: "sbd has lost the disks" if has_lost_disks() else "",
        )  # fmt: skip
        self._executor.submit(task)

    def _validate(self, message: DeviceOperation) -> None:
        """Test the device with the message's parameters, and keep no result. See DeviceOperation for the exit codes."""

        def on_end(test: DeviceTestRun) -> None:
            failure = next((check for check in test.checks if not check.ok), None)
            if failure is None:
                self._answer(message, OK)
            else:
                rc = GENERIC_ERROR if failure.action == "monitor" else NOT_CONFIGURED
                self._answer(message, rc, reason=describe_failure(failure))

        device = Device(message.device, message.agent, message.parameters)
        if mistake := self._mistake_in(device):
            self._answer(message, NOT_CONFIGURED, reason=mistake)
            return
        test = DeviceTestRun(self._outbox, self._cluster, self._registry, self._executor, device, on_end)
        test.begin_within(message.timeout_ms)

    def _mistake_in(self, device: Device) -> str:
        """Return what would keep the device from fencing although it passes a test, or ""."""
        registry = self._registry
        for target in sorted(registry.configuration.targets):
            if shared := registry.shared_outlet(device, target):
                return str(shared)
        unknown = device.unknown_actions(registry.metadata(device.agent))
        return f"{device.agent} has no action {unknown[0]!r}" if unknown else ""

    def _check_watchdog_option(self, message: DeviceOperation, *, register: bool) -> None:
        """Answer a start or monitor of fence_watchdog, which succeeds if stonith-watchdog-timeout is set.

        No agent is called. `ha fencing status` shows which nodes have an active watchdog.
        """
        if not self._registry.configuration.options.watchdog_wait_ms:
            self._answer(message, GENERIC_ERROR, reason="self-fencing is off: set stonith-watchdog-timeout")
            return
        if register:
            self._started.set_started(message.device, True)
        self._answer(message, OK)

    def _answer(self, request: DeviceOperation, rc: int, reason: str = "") -> None:
        answer = DeviceOperationDone(request_id=request.request_id, rc=rc, exit_reason=reason)
        self._outbox.send(LRMD, answer)
