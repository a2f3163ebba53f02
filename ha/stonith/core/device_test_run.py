# SPDX-License-Identifier: GPL-2.0-or-later
"""The agent calls of one test of a fence device on this node.

    monitor ──► list ──► status of each target ──► end
       └── fails ──► end at once; further calls would only wait for the same dead device

The three calls are read-only. They wait in the device's queue like a monitor, and fencing goes first.

For an sbd device, the disks' msgwait is read after the monitor, and compared with the fencing timeout. While sbd has
lost the disks, the test fails without a call, which could hang for good.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from ha.lib.machine import Execute, Instant, Outbox
from ha.stonith.core.cluster import Cluster
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.registry import Registry
from ha.stonith.model.device import Device, parse_host_list
from ha.stonith.model.device_test import (
    judge_call,
    judge_list,
    judge_status,
    lacks_outlet,
    mapping_remedy,
    reports_off,
    takes_outlet,
)
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.model.sbd import disks_of, uses_sbd
from ha.stonith.model.sbd_timeout import ReadSbdMsgwait, short_timeouts
from ha.stonith.msg import DrillCheck

CALL_TIMEOUT_MS, MAX_CALL_TIMEOUT_MS = 20_000, 60_000
"""An agent call gets stonith-timeout within these limits, unless the device sets pcmk_*_timeout.

`ha fencing drill` must be able to wait for the result of a dead device.
"""
MAX_TARGETS = 256
"""The number of targets whose status one test reads. Cluster nodes come first, and ha.cf allows no more of them."""


class DeviceTestRun:
    """One test of `device`, which need not be the configured one. `on_end` receives the finished test."""

    def __init__(
        self,
        outbox: Outbox,
        cluster: Cluster,
        registry: Registry,
        executor: Executor,
        device: Device,
        on_end: Callable[[DeviceTestRun], None],
    ) -> None:
        self._outbox, self._cluster, self._registry, self._executor = outbox, cluster, registry, executor
        self._on_end = on_end
        self.device = device
        self.checks: list[DrillCheck] = []
        self.seen_on: set[str] = set()
        """The targets that the device has reported as on, in this test or an earlier one."""
        self._targets = self._possible_targets()
        self._to_ask: list[str] = []
        """The targets whose status has not been read yet."""
        self._doubts: dict[str, DrillCheck] = {}
        """The failed checks of the list that a good status overrules, by target. "" is the call itself."""
        self._deadline: Instant | None = None

    def begin(self, seen_on: Iterable[str] = ()) -> None:
        """Begin the test. `seen_on` is that of the device's last test on this node."""
        node = self._cluster.node
        self.seen_on = set(seen_on).intersection(self._targets)
        if self._registry.sbd.has_lost(self.device, node):
            reason, remedy = f"sbd on {node} cannot read the disk", f"repair the disk or its path on {node}"
            self.checks.append(DrillCheck("monitor", False, "", reason, remedy))
            self._end()
        else:
            self._call("monitor", "")

    def begin_within(self, limit_ms: int) -> None:
        """Begin a test that ends after `limit_ms`. It leaves out msgwait, and the targets that it has no time for."""
        self._deadline = self._outbox.now + limit_ms
        self.begin()

    def _possible_targets(self) -> list[str]:
        """Return the nodes that the device may be able to fence, the cluster nodes first."""
        configuration = self._registry.configuration
        nodes = sorted(
            {*configuration.targets, *self._cluster.members},
            key=lambda name: (name in configuration.remote_nodes, name),
        )
        return [node for node in nodes if self._may_fence(node)][:MAX_TARGETS]

    def _may_fence(self, target: str) -> bool:
        """Return False if the device does not have the target.

        For a fixed outlet, the target's levels and the device's constraints can show that too.
        """
        device, registry = self.device, self._registry
        if registry.reach(device, target) is False:
            return False
        return not device.fixed_outlet(registry.metadata(device.agent)) or registry.is_used_for(device, target)

    def _call(self, action: str, target: str) -> None:
        device, fencing_ms = self.device, self._registry.configuration.options.timeout_ms
        timeout_ms = device.timeout_ms(action, min(max(fencing_ms, CALL_TIMEOUT_MS), MAX_CALL_TIMEOUT_MS))
        if self._deadline is not None:
            timeout_ms = max(1, min(timeout_ms, self._deadline - self._outbox.now))
        task = Task(
            kind="drill",
            key=f"drill {device.id} {action} {target}",
            device=device,
            action=action,
            target=target,
            timeout_ms=timeout_ms,
            requester=self._cluster.node,
            on_end=lambda result: self._on_call_ended(action, target, result),
        )
        self._executor.submit(task)

    def _on_call_ended(self, action: str, target: str, result: FenceAgentResult) -> None:
        """Judge the result of one agent call, then make the next call or finish the test."""
        device = self.device
        match action:
            case "monitor":
                reason, remedy = judge_call(device, "monitor", result)
                self.checks.append(DrillCheck("monitor", not reason, "", reason, remedy, result.exec_ms))
                if reason:
                    self._end()
                elif uses_sbd(device) and self._deadline is None:
                    self._outbox.emit(Execute(f"msgwait {device.id}", ReadSbdMsgwait(disks_of(device))))
                else:
                    self._check_targets()
            case _ if result.fate == "timeout" and self._deadline is not None:
                self._doubts.clear()  # no status could confirm them
                self._end()
            case "list":
                self._on_list(result)
                self._ask_targets()
            case _:
                self._on_status(target, result)
                self._ask_next()

    def _on_list(self, result: FenceAgentResult) -> None:
        device, registry = self.device, self._registry
        reason, remedy = judge_call(device, "list", result)
        check = DrillCheck("list", not reason, "", reason, remedy, result.exec_ms)
        is_needed = any(registry.check_actions(device, target, "reboot") == ("list",) for target in self._targets)
        if reason and not is_needed:
            self._doubts[""] = check
        else:
            self.checks.append(check)
        if not reason:
            if device.id in registry.lists:
                registry.store_list(device, result.output)  # the device's targets may have changed
            self._check_outlets(result.output)

    def _check_outlets(self, output: str) -> None:
        """Compare the list with each target's outlets. A fixed outlet is compared only for the nodes that it serves."""
        device, registry, names = self.device, self._registry, parse_host_list(output)
        metadata, nodes = registry.metadata(device.agent), {*registry.configuration.targets, *self._cluster.members}
        refused = {
            target
            for target in self._targets
            if "list" in registry.check_actions(device, target, "reboot") and not device.is_in_list(target, names)
        }
        if device.fixed_outlet(metadata):
            self._targets = [target for target in self._targets if target not in refused] or self._targets
            self.seen_on.intersection_update(self._targets)
        for check in judge_list(device, metadata, output, self._targets, nodes):
            if check.ok and check.target in refused:
                reason = f"the device does not list {check.target}, so it is not used for that node"
                self.checks.append(replace(check, ok=False, reason=reason, remedy=mapping_remedy(device, metadata)))
            elif check.target not in refused and lacks_outlet(device, metadata, output, check.target, nodes):
                self._doubts[check.target] = check
            elif check.target not in refused and registry.sbd.confirms_slot(device, check.target):
                # sbd never frees a slot, so an unused one with the node's name is no sign of a swap.
                self.checks.append(DrillCheck("list", True, check.target))
            else:
                self.checks.append(check)

    def _on_status(self, target: str, result: FenceAgentResult) -> None:
        """Judge a target's status. Only "on" proves an unlisted outlet, because some agents call a missing one off."""
        metadata = self._registry.metadata(self.device.agent)
        is_member = target in self._cluster.members and not self._executor.has_just_fenced(target)
        check = judge_status(self.device, metadata, target, result, is_member=is_member)
        self._record_power(target, result, is_member=is_member)
        if result.ok:
            self._doubts.pop("", None)
        if check.ok or target not in self._doubts:
            is_unproven = self._doubts.pop(target, None) is not None and target not in self.seen_on
            self.checks += [] if is_unproven else [check]

    def _record_power(self, target: str, result: FenceAgentResult, *, is_member: bool) -> None:
        if result.ok:
            self.seen_on.add(target)
        elif reports_off(result) and is_member:
            self.seen_on.discard(target)

    def on_msgwait(self, msgwait_s: int | OSError) -> None:
        """Compare an sbd device's timeouts with its msgwait, and go on with its test."""
        name = self.device.id
        if isinstance(msgwait_s, OSError):
            self._outbox.log("warning", f"test of fence device {name}: cannot read msgwait: {msgwait_s}")
        else:
            # Older releases cannot decode a check with a new action.
            self.checks += [
                DrillCheck("monitor", False, "", problem, f"{remedy}, then: ha fencing drill {name}")
                for problem, remedy in short_timeouts(self._registry.configuration, self.device, msgwait_s)
            ]
        self._check_targets()

    def _check_targets(self) -> None:
        metadata = self._registry.metadata(self.device.agent)
        if "list" in metadata.actions and takes_outlet(self.device, metadata):
            self._call("list", "")
        else:
            self._ask_targets()

    def _ask_targets(self) -> None:
        """Begin to read the status of each target that the list has not ruled out."""
        if "status" in self._registry.metadata(self.device.agent).actions:
            missing = {check.target for check in self.checks if not check.ok}
            self.seen_on -= missing
            self._to_ask = [target for target in self._targets if target not in missing]
        self._ask_next()

    def _ask_next(self) -> None:
        if not self._to_ask:
            self._end()
            return
        self._call("status", self._to_ask.pop(0))

    def _end(self) -> None:
        self.checks += self._doubts.values()
        self.seen_on -= self._doubts.keys()
        self._on_end(self)
