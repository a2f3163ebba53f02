# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows the plan of a fencing request. An attempt is one step of the plan, sent to one executor node.

If an attempt fails, the next node that may use the device is asked. If all have failed, the next level is tried. The
request succeeds when all steps of one level have, unless `verdicts` finds that the target may still be running.

Each attempt gets the request's whole timeout, or the device's own pcmk_*_timeout. The request's deadline moves back
accordingly.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from ha.lib.machine import Outbox, Remote
from ha.stonith.core.cluster import Cluster
from ha.stonith.core.device_calls import DeviceCalls
from ha.stonith.core.rate_limit import RateLimit
from ha.stonith.core.registry import Registry
from ha.stonith.core.request import MAX_REPORTED_FAILURES, Request
from ha.stonith.core.started_devices import StartedDevices
from ha.stonith.core.survivors import Success
from ha.stonith.core.verdicts import Verdicts
from ha.stonith.model.fence_devices import NO_REMOTE_WATCHDOG
from ha.stonith.model.plan import attempt_limit_ms, executors, make_plan, step_timeout_ms
from ha.stonith.msg import (
    DeviceRan,
    FenceAction,
    RunDevice,
)

REPEAT_MS = 1_000
"""A step is resent to its executor at this interval until it is answered."""
ATTEMPT_MARGIN_MS = 2_000
"""The time for the messages to and from the executor, in addition to the action's timeout and delay."""
SELF_FENCING_MARGIN_MS = 10_000
"""Added to the wait for a watchdog: a member must first be asked to reset itself, and then be declared dead."""


class Attempts:
    """Tries the steps of each started request, and calls `on_finished` with the request and whether it succeeded."""

    def __init__(
        self,
        outbox: Outbox,
        cluster: Cluster,
        registry: Registry,
        rate_limit: RateLimit,
        device_calls: DeviceCalls,
        started: StartedDevices,
        verdicts: Verdicts,
        on_finished: Callable[[Request, bool], None],
    ) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._rate_limit = rate_limit
        self._device_calls = device_calls
        self._started = started
        self._verdicts = verdicts
        self._on_finished = on_finished
        self._requests: dict[str, Request] = {}
        device_calls.subscribe(self.on_device_result)

    def start(self, request: Request) -> None:
        """Make the plan for a request and try its first step."""
        is_free = all(each.target != request.target for each in self._requests.values())
        assert is_free, f"another request for {request.target} is being tried"
        self._requests[request.key] = request
        request.state = "trying"
        request.plan = make_plan(self._registry, request.target, request.action, is_running=self._is_running(request))
        request.failures += [f"device {name} of the topology is not configured" for name in request.plan.missing]
        if not request.plan.levels and not request.failures:
            request.has_no_device = True
            request.failures.append(self._no_device(request))
            if request.remote and request.action != "on" and self._registry.configuration.options.watchdog_wait_ms:
                request.failures.append(NO_REMOTE_WATCHDOG)
        self._reserve(request)
        self._enter_step(request)

    def _no_device(self, request: Request) -> str:
        return f"none of {len(self._registry.configuration.devices)} fence devices can fence {request.target}"

    def _is_running(self, request: Request) -> bool:
        """Return True if "on" means unfencing for this target. The DC unfences a remote node before it connects."""
        if request.remote is None:
            return request.target in self._cluster.members
        return request.remote.is_connected or request.is_automatic

    def discard(self, request: Request) -> None:
        """Forget a finished request, so that late results and timers for it are ignored."""
        self._requests.pop(request.key, None)

    def _reserve(self, request: Request) -> None:
        """Extend the request's deadline by the wait for the target's watchdog, if the plan relies on that."""
        assert request.plan is not None
        steps = [step for level in request.plan.levels for step in level]
        wait_ms = max((self._registry.self_fencing_ms(name, request.target) for name, _, _ in steps), default=0)
        if not wait_ms:
            return
        request.reserved_ms = self._cluster.early_ms.get(request.target, 0) + wait_ms + SELF_FENCING_MARGIN_MS
        request.deadline_ms += request.reserved_ms
        self._outbox.arm_at(f"expire {request.key}", request.deadline_ms)

    def _enter_step(self, request: Request) -> None:
        """Choose the executors of the current step and ask the first. Finish the request if no step is left."""
        assert request.plan is not None
        if request.level >= len(request.plan.levels):
            if request.attempts and request.attempts == request.unable_attempts:
                request.has_no_device = True
                request.failures = [self._no_device(request), *request.failures[1 - MAX_REPORTED_FAILURES :]]
            self._on_finished(request, False)
            return
        level = request.plan.levels[request.level]
        if request.step >= len(level):
            self._check_level(request, tuple(dict.fromkeys(device for device, _, _ in level)))
            return
        request.step_until_ms = self._outbox.now + request.timeout_ms
        device, action, _ = level[request.step]
        members, started_on = self._cluster.members, self._started.nodes_of(device)
        usable = executors(self._registry, device, request.target, action, self._node, members, started_on)
        wanted = request.postponed.pop(request.level, usable)
        request.candidates = [node for node in usable if node in wanted]
        if objection := self._registry.objection(device, request.target, action):
            request.failures.append(f"{device}: {objection}")
            request.candidates = []
            self._outbox.log("error", f"{request.action} of {request.target}: skipping {device}: {objection}")
            self._try_next(request)
            return
        if not request.candidates:
            request.failures.append(f"{device}: only the target itself may use this device")
            if request.remote and action == "on":
                request.failures.append("a remote node cannot run fence agents")
        self._registry.sbd.warn_if_slot_is_unknown(self._registry.device(device), request.target, action)
        self._try_next(request)

    def _check_level(self, request: Request, devices: tuple[str, ...]) -> None:
        """Finish a request whose level has succeeded. If the target is still running, go on to the next level."""

        def on_verdict(failure: str) -> None:
            if request.state == "over":
                return
            if not failure:
                self._on_finished(request, True)
                return
            self._record_failure(request, f"{','.join(devices)} on {request.executor}: {failure}")
            request.used, request.level, request.step = [], request.level + 1, 0
            self._enter_step(request)

        success = Success(
            target=request.target, life=request.target_incarnation, action=request.action, devices=devices,
            requested_at=request.requested_at,
        )  # fmt: skip
        level, limit_ms = request.level, self._verdicts.limit_ms(success)
        self._verdicts.check(success, on_verdict)
        if request.state != "over" and request.level == level:
            request.deadline_ms = max(request.deadline_ms, self._outbox.now + limit_ms + ATTEMPT_MARGIN_MS)
            self._outbox.arm_at(f"expire {request.key}", request.deadline_ms)

    def _try_next(self, request: Request) -> None:
        """Send the current step to the next executor. If none is left, go on to the next level or optional step."""
        assert request.plan is not None
        device, action, required = request.plan.levels[request.level][request.step]
        stale = self._stale_reason(request) if required else ""
        if stale:
            request.failures.append(stale)
            self._on_finished(request, False)
            return
        request.candidates = [node for node in request.candidates if node in (self._node, *self._cluster.members)]
        is_last = request.level + 1 >= len(request.plan.levels)
        if request.candidates and required and not is_last and self._outbox.now >= request.step_until_ms:
            self._postpone_executors(request)
        if not request.candidates:
            if required:
                request.level, request.step = request.level + 1, 0
            else:
                request.step += 1
            self._enter_step(request)
            return
        assert request.attempt is None, f"the attempt on {request.executor} has not ended"
        request.executor = request.candidates.pop(0)
        request.attempts += 1
        left_ms = request.deadline_ms - self._outbox.now
        suffix = " by hand" if request.is_handed_over else ""
        step = RunDevice(
            # The key describes the step and holds no counter, so that an executor recognises it after a restart.
            key=f"{self._node} {request.key} {request.level}.{request.step} {device} {action}{suffix}",
            device=device,
            action=action,
            target=request.target,
            timeout_ms=max(1, self._attempt_ms(request, device, action, left_ms)),
            view=request.view if required else None,  # "on" follows in the newer view that "off" caused
            confirms=self._confirms(request),
            then_on=tuple(name for name, _, counts in request.plan.levels[request.level] if not counts),
            cause=request.cause,
            remote=request.remote,
            skips_delays=request.skips_delays,
            skips_random_delay=request.skips_random_delay,
            cib_version=request.cib_version,
        )
        request.attempt = step
        limit_ms = attempt_limit_ms(self._registry, device, step.target, action, step.timeout_ms)
        request.attempt_deadline_ms = self._outbox.now + limit_ms + ATTEMPT_MARGIN_MS
        request.deadline_ms = max(request.deadline_ms, request.attempt_deadline_ms)
        self._outbox.arm_at(f"expire {request.key}", request.deadline_ms)
        if request.executor == self._node:
            self._device_calls.run(step, self._node)
            return
        self._outbox.log("info", f"{step.action} of {step.target} by {device} on {request.executor}")
        self.repeat(request.key)  # fmt: skip

    def _postpone_executors(self, request: Request) -> None:
        """Postpone the remaining executors of a slow step until all other levels have been tried.

        A device that lost power together with its node hangs for every executor, and the next level must not wait for
        each of them. They are still tried last, in case only one node's route to the device is broken.
        """
        assert request.plan is not None
        levels = request.plan.levels
        request.plan = replace(request.plan, levels=(*levels, levels[request.level][request.step :]))
        request.postponed[len(levels)], request.candidates = request.candidates, []

    def _confirms(self, request: Request) -> bool:
        """Return True if the current step is the last of its level that cuts power, so that its success fences the
        target.
        """
        assert request.plan is not None
        _, action, required = request.plan.levels[request.level][request.step]
        later = request.plan.levels[request.level][request.step + 1 :]
        return required and action != "on" and not any(other_required for _, _, other_required in later)

    def _attempt_ms(self, request: Request, device_id: str, action: FenceAction, left_ms: int) -> int:
        """Return the timeout of one attempt with this device."""
        assert request.plan is not None
        if self._registry.self_fencing_ms(device_id, request.target):
            return max(left_ms, request.reserved_ms)
        return step_timeout_ms(self._registry, device_id, action, request.timeout_ms)

    def _stale_reason(self, request: Request) -> str:
        """Return the reason to make no further attempt, or "".

        An automatic request ends when fencing is disarmed. A lost target that has rejoined in a newer view is not
        fenced for what happened in the old one.
        """
        disarmed = self._rate_limit.disarmed_reason() if request.action != "on" else ""
        if disarmed and request.is_automatic:
            return disarmed
        if request.view is None or self._cluster.newest_view is None or request.view >= self._cluster.newest_view:
            return ""
        if request.target in self._cluster.members and not request.target_was_member:
            return f"{request.target} is a member again"
        return ""

    def repeat(self, key: str) -> None:
        """Send the current step to its remote executor, for the first time or again.

        Fail the attempt at its deadline.
        """
        request = self._requests.get(key)
        if request is None or request.attempt is None or request.executor == self._node:
            return  # the timer fired just before it was disarmed
        if self._outbox.now >= request.attempt_deadline_ms:
            self.fail_attempt(request, f"{request.executor} did not respond")
            return
        self._outbox.send(Remote(request.executor, "stonithd"), request.attempt)
        self._outbox.arm_at(f"repeat {key}", min(self._outbox.now + REPEAT_MS, request.attempt_deadline_ms))

    def on_device_result(self, message: DeviceRan, executor: str) -> None:
        """Handle an executor's result. A late result of an attempt that has already failed is ignored."""
        for request in self._requests.values():
            if request.attempt is not None and request.attempt.key == message.key and request.executor == executor:
                break
        else:
            return
        request.exec_ms += message.exec_ms
        request.unable_attempts += message.is_unable
        if message.is_refused and not (request.is_automatic or request.is_handed_over):
            self._hand_to_operator(request)
        if not message.ok:
            self.fail_attempt(request, message.reason)
            return
        step = request.attempt
        if objection := self._registry.objection(step.device, step.target, step.action, has_run=True):
            request.candidates = []  # the target's sbd report arrived while the agent ran
            self.fail_attempt(request, objection)
            return
        request.used.append((request.attempt.device, executor))
        request.attempt = None
        request.step += 1
        self._outbox.disarm(f"repeat {request.key}")
        self._enter_step(request)

    def _hand_to_operator(self, request: Request) -> None:
        """Repeat the refused step for the operator who has joined the DC's request. An operator needs no quorum."""
        request.view, request.skips_delays, request.is_handed_over = None, True, True
        request.candidates.insert(0, request.executor)

    def fail_attempt(self, request: Request, reason: str) -> None:
        """Log why the current attempt failed, and make the next one."""
        assert request.attempt is not None
        self._record_failure(request, f"{request.attempt.device} on {request.executor}: {reason}")
        request.attempt = None
        self._outbox.disarm(f"repeat {request.key}")
        self._try_next(request)

    def _record_failure(self, request: Request, text: str) -> None:
        request.failures.append(text)
        self._outbox.log("error", f"{request.action} of {request.target}: {text}")
