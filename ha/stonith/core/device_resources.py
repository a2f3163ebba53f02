# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts, stops and monitors fence devices for lrmd, which treats them as resources.

Starting a device on a node only makes that node monitor it. Every node that the device's location constraints allow may
use it for fencing.
"""

from __future__ import annotations

from ha.cib.language.history import GENERIC_ERROR, NOT_INSTALLED, NOT_RUNNING, OK, UNIMPLEMENTED
from ha.machine import Execute, Local, Outbox
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.registry import Registry
from ha.stonith.model.device import FENCE_WATCHDOG, Device
from ha.stonith.model.execution import FenceAgentResult, KeepFenceRecord
from ha.stonith.model.records import REGISTERED, Registered, decode, encode
from ha.stonith.msg import DeviceOperation, DeviceOperationDone

LRMD = Local("lrmd")


class DeviceResources:
    def __init__(self, outbox: Outbox, node: str, executor: Executor, registry: Registry) -> None:
        self._outbox = outbox
        self._node = node
        self._executor = executor
        self._registry = registry
        self._registered: set[str] = set()
        """The ids of the devices that are started on this node."""

    def restore(self, data: bytes) -> None:
        """Load the started devices from the previous stonithd's record. Raises RecordError."""
        self._registered = set(decode(data, Registered).devices)

    def on_operation(self, message: DeviceOperation) -> None:
        """Run one resource operation and answer lrmd. A repeated request for a pending operation is ignored."""
        if self._executor.find(message.request_id) is not None:
            return
        match message.operation:
            case "start" | "migrate_from":
                self._monitor(message, register=True)
            case "migrate_to":  # sent if rsc_defaults has allow-migrate; a stop on this node follows
                self._answer(message, OK if message.device in self._registered else NOT_RUNNING)
            case "stop":
                self._register(message.device, False)
                self._answer(message, OK)
            case "monitor" | "status":
                if message.device not in self._registered:
                    self._answer(message, NOT_RUNNING)
                    return
                self._monitor(message, register=False)
            case _:
                reason = f"fence devices do not support the operation {message.operation!r}"
                self._answer(message, UNIMPLEMENTED, reason=reason)

    def _monitor(self, message: DeviceOperation, *, register: bool) -> None:
        """Call the agent's monitor action. With `register`, a success also marks the device as started."""
        if message.agent == FENCE_WATCHDOG:
            self._check_watchdog_option(message, register=register)
            return
        device = Device(message.device, message.agent, message.parameters)

        def on_end(result: FenceAgentResult) -> None:
            rc = OK if result.ok else NOT_INSTALLED if result.fate == "not installed" else GENERIC_ERROR
            if register and result.ok:
                self._register(message.device, True)
            timed_out = result.fate == "timeout"
            self._answer(message, rc, result.reason, timed_out=timed_out, exec_ms=result.exec_ms)

        task = Task(
            kind="monitor", key=message.request_id, device=device, action="monitor", target="",
            timeout_ms=min(max(1, message.timeout_ms), device.timeout_ms("monitor", message.timeout_ms) or 1),
            requester=self._node, on_end=on_end,
        )  # fmt: skip
        self._executor.submit(task)

    def _check_watchdog_option(self, message: DeviceOperation, *, register: bool) -> None:
        """Answer a start or monitor of fence_watchdog, which succeeds if stonith-watchdog-timeout is set.

        No agent is called. `ha fencing status` shows which nodes have an active watchdog.
        """
        if not self._registry.configuration.options.watchdog_wait_ms:
            self._answer(message, GENERIC_ERROR, reason="self-fencing is off: set stonith-watchdog-timeout")
            return
        if register:
            self._register(message.device, True)
        self._answer(message, OK)

    def _register(self, device_id: str, registered: bool) -> None:
        """Mark a device as started or stopped, and save the change."""
        if registered == (device_id in self._registered):
            return
        (self._registered.add if registered else self._registered.discard)(device_id)
        record = KeepFenceRecord(name=REGISTERED, data=encode(Registered(sorted(self._registered))))
        self._outbox.emit(Execute("keep registered", record))

    def _answer(
        self, request: DeviceOperation, rc: int, reason: str = "", *, timed_out: bool = False, exec_ms: int = 0
    ) -> None:
        answer = DeviceOperationDone(
            request_id=request.request_id, rc=rc, timed_out=timed_out, exit_reason=reason, exec_ms=exec_ms
        )
        self._outbox.send(LRMD, answer)
