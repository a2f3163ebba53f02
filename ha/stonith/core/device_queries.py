# SPDX-License-Identifier: GPL-2.0-or-later
"""Answers the questions of stonith_admin that need a call of a fence agent on this node."""

from __future__ import annotations

from functools import partial

from ha.cib.language.node_names import node_key
from ha.lib.machine import Client, Outbox
from ha.stonith.core.executor import Executor, OnEnd, Task
from ha.stonith.core.host_checks import HostCheck, HostChecks
from ha.stonith.core.registry import Registry
from ha.stonith.model.device import QUERY_TIMEOUT_MS, Device
from ha.stonith.model.device_test import judge_call
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.msg import DeviceMonitored, Devices, ListDevices, MonitorDevice


class DeviceQueries:
    def __init__(
        self, outbox: Outbox, node: str, registry: Registry, executor: Executor, host_checks: HostChecks
    ) -> None:
        self._outbox, self._node, self._registry = outbox, node, registry
        self._executor, self._host_checks = executor, host_checks

    def list_devices(self, client: Client, message: ListDevices) -> None:
        """Reply with all devices, or with those that can fence the target.

        A device that this node may not use cannot be asked, and counts unless its static list rules the target out.
        """
        registry, target = self._registry, node_key(message.target)
        if not target:
            watchdog = [registry.configuration.watchdog.id] if registry.armed() else []
            self._reply(client, message, [*registry.configuration.devices, *watchdog])
            return
        devices = registry.devices_for(target)
        reasons: dict[str, str] = {}

        def on_answer(device_id: str, reason: str) -> None:
            reasons[device_id] = reason
            if len(reasons) == len(devices):
                self._reply(client, message, [device.id for device in devices if not reasons[device.id]])

        if not devices:
            self._reply(client, message, [])
        for device in devices:
            if not device.may_run_on(self._node):
                on_answer(device.id, "")
                continue
            check = HostCheck(
                key=f"query {message.request_id}", device=device, target=target, action="off",
                timeout_ms=QUERY_TIMEOUT_MS, is_urgent=False, on_answer=partial(on_answer, device.id),
            )  # fmt: skip
            self._host_checks.begin(check)

    def _reply(self, client: Client, message: ListDevices, devices: list[str]) -> None:
        self._outbox.reply(client, Devices(request_id=message.request_id, devices=devices))

    def monitor(self, client: Client, message: MonitorDevice) -> None:
        """Call the agent's action monitor, and reply with its result. As in Pacemaker, a list may replace it."""
        device = self._registry.configuration.devices.get(message.device)
        if device is None or not device.may_run_on(self._node):
            self._outbox.reply(client, DeviceMonitored(request_id=message.request_id, is_usable=False))
            return

        def reply(failure: str) -> None:
            self._outbox.reply(client, DeviceMonitored(request_id=message.request_id, failure=failure))

        def on_monitored(result: FenceAgentResult) -> None:
            if failure := "; ".join(filter(None, judge_call(device, "monitor", result))):
                self._call(message, device, "list", lambda listed: reply("" if listed.ok else failure))
            else:
                reply("")

        self._call(message, device, "monitor", on_monitored)

    def _call(self, message: MonitorDevice, device: Device, action: str, on_end: OnEnd) -> None:
        task = Task(
            kind="monitor", key=f"query {message.request_id}", device=device, action=action, target="",
            timeout_ms=device.timeout_ms(action, QUERY_TIMEOUT_MS), requester=self._node, on_end=on_end,
        )  # fmt: skip
        self._executor.submit(task)
