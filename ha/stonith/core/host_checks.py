# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks a fence device whether it has a target, before it is used (pcmk_host_check dynamic-list and status).

Problem. Some agents report success for a machine that they do not have, such as fence_virsh with missing_as_off.
Others ignore the target's name. Such a success must not count as the fencing of a node that is still running.

Rule. A device without a static list is used only for a target that it has just listed, or whose status it can read.

    list ──► names the target, or does not
      └── fails ──► the last good list decides
                       └── there is none ──► status, unless dynamic-list is set or the agent ignores the target's name

An agent that removes a reservation key also succeeds if the target uses another key. So the key must be registered
before the call, unless the history shows that the device has removed it already.

Source: Pacemaker's fenced, which also trusts a list for a minute.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from ha.stonith.core.executor import Executor, OnEnd, Priority, Task
from ha.stonith.core.registry import Registry
from ha.stonith.model.device import Device
from ha.stonith.model.device_test import reports_off
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.msg import FenceAction


class HostCheck(Struct, frozen=True, kw_only=True):
    """The question whether `device` can fence `target`."""

    key: str
    """The key of the agent calls. Before a fencing it is the fencing's own, so that a repeated request finds them."""
    device: Device
    target: str
    action: FenceAction
    timeout_ms: int
    """The timeout of each call, unless the device sets pcmk_list_timeout or pcmk_status_timeout."""
    is_urgent: bool
    on_answer: Callable[[str], None]
    """Receives the reason why the device must not be used, or ""."""


class HostChecks:
    def __init__(self, node: str, registry: Registry, executor: Executor) -> None:
        self._node, self._registry, self._executor = node, registry, executor

    def begin(self, check: HostCheck) -> None:
        """Answer the check at once if that needs no agent, and otherwise call the agent."""
        actions = self._registry.check_actions(check.device, check.target, check.action)
        if not actions or ("list" in actions and self._registry.has_just_listed(check.device, check.target)):
            check.on_answer("")
        elif "list" in actions:
            self._call(check, "list", lambda result: self._on_list(check, result, "status" in actions))
        else:
            self._ask_status(check)

    def check_key(self, check: HostCheck) -> None:
        """Answer whether the target's reservation key is registered, which the agent reports as the status "on"."""

        def on_end(result: FenceAgentResult) -> None:
            if result.ok:
                check.on_answer("")
            elif reports_off(result):
                check.on_answer(f"the key of {check.target} is not registered, so its removal would prove nothing")
            else:
                check.on_answer(f"the device cannot read the key of {check.target}: {result.reason}")

        self._call(check, "status", on_end)

    def _on_list(self, check: HostCheck, result: FenceAgentResult, may_ask_status: bool) -> None:
        registry, device = self._registry, check.device
        if result.ok:
            registry.store_list(device, result.output)
        if device.id in registry.lists:
            is_listed = registry.has_listed(device, check.target)
            check.on_answer("" if is_listed else f"the device does not list {check.target}")
        elif may_ask_status:
            self._ask_status(check)
        else:
            check.on_answer(f"the device cannot list its targets: {result.reason}")

    def _ask_status(self, check: HostCheck) -> None:
        def on_end(result: FenceAgentResult) -> None:
            failure = f"the device cannot read the status of {check.target}: {result.reason}"
            check.on_answer("" if result.ok or result.shows_power_off else failure)

        self._call(check, "status", on_end)

    def _call(self, check: HostCheck, action: str, on_end: OnEnd) -> None:
        def on_end_if_unchanged(result: FenceAgentResult) -> None:
            if check.device == self._registry.device(check.device.id):
                on_end(result)
            else:
                check.on_answer("the device's configuration has changed meanwhile")

        task = Task(
            kind="list", key=check.key, device=check.device, action=action,
            target=check.target if action == "status" else "",
            timeout_ms=check.device.timeout_ms(action, check.timeout_ms), requester=self._node,
            on_end=on_end_if_unchanged, priority=Priority.FENCING if check.is_urgent else Priority.QUERY,
        )  # fmt: skip
        self._executor.submit(task)
