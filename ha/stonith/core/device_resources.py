# SPDX-License-Identifier: GPL-2.0-or-later
"""Fence devices as resources of the LRM: started, stopped and monitored like any other.

Where a device is started does not say who may use it: every node that its constraints allow may.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.machine import Effect, Execute, Instant, Local, Send
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.registry import Registry
from ha.stonith.model.device import FENCE_WATCHDOG, Device
from ha.stonith.model.execution import FenceAgentResult, KeepFenceRecord
from ha.stonith.model.records import REGISTERED, Registered, decode, encode
from ha.stonith.msg import DeviceOperation, DeviceOperationDone

LRMD = Local("lrmd")
OCF_SUCCESS, OCF_ERR_GENERIC, OCF_ERR_UNIMPLEMENTED, OCF_ERR_INSTALLED, OCF_NOT_RUNNING = 0, 1, 3, 5, 7


class DeviceResources:
    def __init__(self, *, node: str, hands: Callable[[], Executor], registry: Registry) -> None:
        self._node = node
        self._hands = hands
        self._registry = registry
        self._registered: set[str] = set()

    def restore(self, data: bytes) -> None:
        """Raises RecordError."""
        self._registered = set(decode(data, Registered).devices)

    def operate(self, message: DeviceOperation, now: Instant) -> list[Effect]:
        if self._hands().find(message.request_id) is not None:
            return []
        match message.operation:
            case "start" | "migrate_from":
                return self._monitor(message, now, register=True)
            case "migrate_to":  # with allow-migrate among the rsc_defaults: the target takes it up, then we stop it
                return [_done(message, OCF_SUCCESS if message.device in self._registered else OCF_NOT_RUNNING)]
            case "stop":
                return [*self._register(message.device, False), _done(message, OCF_SUCCESS)]
            case "monitor" | "status":
                if message.device not in self._registered:
                    return [_done(message, OCF_NOT_RUNNING)]
                return self._monitor(message, now, register=False)
        reason = f"fence devices do not support the operation {message.operation!r}"
        return [_done(message, OCF_ERR_UNIMPLEMENTED, reason=reason)]

    def _monitor(self, message: DeviceOperation, now: Instant, *, register: bool) -> list[Effect]:
        if message.agent == FENCE_WATCHDOG:
            return self._look_at_option(message, register=register)
        device = Device(message.device, message.agent, message.parameters)

        def on_end(result: FenceAgentResult, at: Instant) -> list[Effect]:
            rc = OCF_SUCCESS if result.ok else OCF_ERR_INSTALLED if result.fate == "not installed" else OCF_ERR_GENERIC
            registering = self._register(message.device, True) if register and result.ok else []
            timed_out = result.fate == "timeout"
            return [*registering, _done(message, rc, result.reason, timed_out=timed_out, exec_ms=result.exec_ms)]

        task = Task(
            kind="monitor", key=message.request_id, device=device, action="monitor", target="",
            timeout_ms=min(max(1, message.timeout_ms), device.timeout_ms("monitor", message.timeout_ms) or 1),
            requester=self._node, on_end=on_end,
        )  # fmt: skip
        return self._hands().submit(task, now)

    def _look_at_option(self, message: DeviceOperation, *, register: bool) -> list[Effect]:
        """The agent only stands for the watchdogs. Whose is in force `ha fencing status` knows."""
        if not self._registry.configuration.options.watchdog_wait_ms:
            return [_done(message, OCF_ERR_GENERIC, reason="self-fencing is off: set stonith-watchdog-timeout")]
        return [*(self._register(message.device, True) if register else []), _done(message, OCF_SUCCESS)]

    def _register(self, device_id: str, registered: bool) -> list[Effect]:
        if registered == (device_id in self._registered):
            return []
        (self._registered.add if registered else self._registered.discard)(device_id)
        record = KeepFenceRecord(name=REGISTERED, data=encode(Registered(sorted(self._registered))))
        return [Execute("keep registered", record)]


def _done(request: DeviceOperation, rc: int, reason: str = "", *, timed_out: bool = False, exec_ms: int = 0) -> Effect:
    answer = DeviceOperationDone(
        request_id=request.request_id, rc=rc, timed_out=timed_out, exit_reason=reason, exec_ms=exec_ms
    )
    return Send(LRMD, answer)
