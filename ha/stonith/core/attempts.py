# SPDX-License-Identifier: GPL-2.0-or-later
"""Attempts."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from ha.machine import Outbox, Remote
from ha.stonith.core.brake import Brake
from ha.stonith.core.cluster import Cluster
from ha.stonith.core.orders import Orders
from ha.stonith.core.plan import executors, make_plan
from ha.stonith.core.registry import Registry
from ha.stonith.core.request import Request, is_clusters
from ha.stonith.msg import (
    DeviceRan,
    FenceAction,
    RunDevice,
)

REPEAT_MS = 1_000
"""How often an order to another node is said again until it is answered."""
ATTEMPT_MARGIN_MS = 2_000
"""Beyond the action's time and delay, for the message there and back."""
SELF_FENCING_MARGIN_MS = 10_000
"""Beyond the wait for the target's own watchdog: a member has first to be told, and to be missed."""


class Attempts:
    def __init__(
        self,
        outbox: Outbox,
        cluster: Cluster,
        registry: Registry,
        brake: Brake,
        orders: Orders,
        on_finished: Callable[[Request, bool], None],
    ) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._brake = brake
        self._orders = orders
        self._on_finished = on_finished
        self._requests: dict[str, Request] = {}
        orders.subscribe(self.ran)

    def start(self, request: Request) -> None:
        self._requests[request.key] = request
        request.state = "trying"
        request.plan = make_plan(self._registry, request.target, request.action, self._cluster.members)
        request.failures += [f"device {name} of the topology is not configured" for name in request.plan.missing]
        if not request.plan.levels and not request.failures:
            count = len(self._registry.configuration.devices)
            request.failures.append(f"none of {count} fence devices can fence {request.target}")
        self._reserve(request)
        self._enter_step(request)

    def discard(self, request: Request) -> None:
        """Forget a finished request, so that late results and timers for it are ignored."""
        self._requests.pop(request.key, None)

    def _reserve(self, request: Request) -> None:
        """The target's own watchdog takes its time, whatever the request grants: it gets that on top."""
        assert request.plan is not None
        steps = [step for level in request.plan.levels for step in level]
        wait_ms = max((self._registry.self_fencing_ms(name, request.target) for name, _, _ in steps), default=0)
        if not wait_ms:
            return
        request.reserved_ms = wait_ms + SELF_FENCING_MARGIN_MS
        request.deadline_ms += request.reserved_ms
        self._outbox.arm_at(f"expire {request.key}", request.deadline_ms)

    def _enter_step(self, request: Request) -> None:
        assert request.plan is not None
        if request.level >= len(request.plan.levels):
            self._on_finished(request, False)
            return
        level = request.plan.levels[request.level]
        if request.step >= len(level):
            self._on_finished(request, True)
            return
        request.step_until_ms = self._outbox.now + request.timeout_ms
        device, action, _ = level[request.step]
        usable = executors(self._registry, device, request.target, action, self._node, self._cluster.members)
        wanted = request.put_off.pop(request.level, usable)
        request.candidates = [node for node in usable if node in wanted]
        if objection := self._registry.sbd_objection(device, request.target, action):
            request.failures.append(f"{device}: {objection}")
            request.candidates = []
            self._outbox.log("error", f"{request.action} of {request.target}: skipping {device}: {objection}")
            self._try_next(request)
            return
        if not request.candidates:
            request.failures.append(f"{device}: only the target itself may use this device")
        self._registry.sbd.warn_if_unknown(self._registry.device(device), request.target, action)
        self._try_next(request)

    def _try_next(self, request: Request) -> None:
        assert request.plan is not None
        device, action, matters = request.plan.levels[request.level][request.step]
        stale = self._stale_reason(request) if matters else ""
        if stale:
            request.failures.append(stale)
            self._on_finished(request, False)
            return
        is_last = request.level + 1 >= len(request.plan.levels)
        if request.candidates and matters and not is_last and self._outbox.now >= request.step_until_ms:
            self._put_off(request)
        if not request.candidates:
            if matters:
                request.level, request.step = request.level + 1, 0
            else:
                request.step += 1
            self._enter_step(request)
            return
        request.executor = request.candidates.pop(0)
        request.attempts += 1
        left_ms = request.deadline_ms - self._outbox.now
        order = RunDevice(
            # Named by what it is, not by a count: asked again after a restart, the executor knows what it has done.
            key=f"{self._node} {request.key} {request.level}.{request.step} {device} {action}",
            device=device,
            action=action,
            target=request.target,
            timeout_ms=max(1, self._attempt_ms(request, device, action, left_ms)),
            view=request.view if matters else None,  # the power comes back in the view that its cut has made
            confirms=self._confirms(request),
            then_on=tuple(name for name, _, counts in request.plan.levels[request.level] if not counts),
            cause=request.cause,
        )
        request.attempt = order
        known = self._registry.device(device)
        delay_ms = max(known.delay_max_ms, known.delay_base_ms(request.target)) if known else 0
        request.attempt_deadline_ms = self._outbox.now + order.timeout_ms + delay_ms + ATTEMPT_MARGIN_MS
        request.deadline_ms = max(request.deadline_ms, request.attempt_deadline_ms)
        self._outbox.arm_at(f"expire {request.key}", request.deadline_ms)
        if request.executor == self._node:
            self._orders.run(order, self._node)
            return
        self._outbox.log("info", f"{order.action} of {order.target} by {device} on {request.executor}")
        self.repeat(request.key)  # fmt: skip

    def _put_off(self, request: Request) -> None:
        """A device that has lost its power with its node hangs from wherever it is asked: the next level is not to wait
        for as many times as there are nodes. If it was the way from one node to the device, others are asked in the
        end."""
        assert request.plan is not None
        levels = request.plan.levels
        request.plan = replace(request.plan, levels=(*levels, levels[request.level][request.step :]))
        request.put_off[len(levels)], request.candidates = request.candidates, []

    def _confirms(self, request: Request) -> bool:
        """Whether the step is the last that cuts power: what follows, if anything, switches on again."""
        assert request.plan is not None
        _, action, matters = request.plan.levels[request.level][request.step]
        later = request.plan.levels[request.level][request.step + 1 :]
        return matters and action != "on" and not any(other_matters for _, _, other_matters in later)

    def _attempt_ms(self, request: Request, device_id: str, action: FenceAction, left_ms: int) -> int:
        assert request.plan is not None
        if self._registry.self_fencing_ms(device_id, request.target):
            return max(left_ms, request.reserved_ms)
        device = self._registry.device(device_id)
        return device.timeout_ms(action, request.timeout_ms) if device else request.timeout_ms

    def _stale_reason(self, request: Request) -> str:
        """A target that came back in a newer view is not shot for what happened in the old one; nor does the cluster
        begin another try once fencing is disarmed."""
        disarmed = self._brake.disarmed() if request.action != "on" else ""
        if disarmed and all(is_clusters(asker) for asker, _ in request.askers):
            return disarmed
        if request.view is None or self._cluster.newest_view is None or request.view >= self._cluster.newest_view:
            return ""
        if request.target in self._cluster.members and not request.target_was_member:
            return f"{request.target} is a member again"
        return ""

    def repeat(self, key: str) -> None:
        """Say the order to the other node, first or again; give up on it at the attempt's deadline."""
        request = self._requests.get(key)
        if request is None or request.attempt is None or request.executor == self._node:
            return  # the timer had run out when it was disarmed
        if self._outbox.now >= request.attempt_deadline_ms:
            self.fail_attempt(request, f"{request.executor} did not respond")
            return
        self._outbox.send(Remote(request.executor, "stonithd"), request.attempt)
        self._outbox.arm_at(f"repeat {key}", min(self._outbox.now + REPEAT_MS, request.attempt_deadline_ms))

    def ran(self, message: DeviceRan, executor: str) -> None:
        """An executor's answer; a late one, to an attempt that was given up, says nothing new."""
        for request in self._requests.values():
            if request.attempt is not None and request.attempt.key == message.key and request.executor == executor:
                break
        else:
            return
        request.exec_ms += message.exec_ms
        if not message.ok:
            self.fail_attempt(request, message.reason)
            return
        if objection := self._registry.sbd_objection(request.attempt.device, request.target, request.attempt.action):
            request.candidates = []  # the report came while the agent ran
            self.fail_attempt(request, objection)
            return
        request.used.append((request.attempt.device, executor))
        request.attempt = None
        request.step += 1
        self._outbox.disarm(f"repeat {request.key}")
        self._enter_step(request)

    def fail_attempt(self, request: Request, reason: str) -> None:
        assert request.attempt is not None
        text = f"{request.attempt.device} on {request.executor}: {reason}"
        request.failures.append(text)
        request.attempt = None
        self._outbox.log("error", f"{request.action} of {request.target}: {text}")
        self._outbox.disarm(f"repeat {request.key}")
        self._try_next(request)
