# SPDX-License-Identifier: GPL-2.0-or-later
"""Fences that this node leads: each from its request through its plan to one answer for everyone who asked.

    held ──► delayed ──► trying ──► over
      no configuration     │  ▲
      yet, or another      └──┘ next executor, next step, next level
      fence of the target

An attempt gets the time that was asked for, or what the device's own pcmk_*_timeout says that it needs. With each
further attempt the request may take longer.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.cib.language.node_names import node_key
from ha.log_events import FencingFailed, FencingRequested, NodeFenced
from ha.machine import Arm, Client, Disarm, Effect, Everyone, Instant, Local, Note, Remote, Send
from ha.stonith.core.brake import Brake
from ha.stonith.core.confirmations import Confirmations
from ha.stonith.core.history import FenceLog
from ha.stonith.core.plan import executors, make_plan
from ha.stonith.core.registry import Registry
from ha.stonith.core.request import Asker, Request, answer, is_clusters, is_name, name_of, request_key
from ha.stonith.msg import (
    BY_HAND,
    DeviceRan,
    FenceAction,
    Fenced,
    FenceEvent,
    FenceNode,
    FenceReport,
    RunDevice,
    shown_device,
)

CRMD = Local("crmd")
EVERY_STONITHD = Everyone("stonithd")
REPEAT_MS = 1_000
"""How often an order to another node is said again until it is answered."""
ATTEMPT_MARGIN_MS = 2_000
"""Beyond the action's time and delay, for the message there and back."""
MAX_REQUESTS = 1_000
"""Fences under way; one more is refused."""
SELF_FENCING_MARGIN_MS = 10_000
"""Beyond the wait for the target's own watchdog: a member has first to be told, and to be missed."""
MIN_TIMEOUT_MS = 1_000
MAX_CAUSE_LENGTH = 200
"""What is longer is cut: it goes into every node's history."""
METADATA_PATIENCE_MS = 2_000
"""How long a fence waits for meta-data still being read after a start; an agent may be slow to tell, or never do."""

RunHere = Callable[[RunDevice, Instant], list[Effect]]


class Leader:
    def __init__(self, *, node: str, registry: Registry, log: FenceLog, run_here: RunHere) -> None:
        self._node = node
        self._registry = registry
        self._log = log
        self._run_here = run_here
        self._brake = Brake(registry)
        self._requests: dict[str, Request] = {}
        self._told = Confirmations()
        self._may_begin = False
        self._is_beginning = False
        self.members: tuple[str, ...] = ()
        self.lives: dict[str, str] = {}
        """The latest of each node that was a member since we started."""
        self.quorate = False
        self.newest_view: ViewId | None = None
        self.wall_offset_ms = 0

    # Requests --------------------------------------------------------------------------------------------------------

    def fence(self, message: FenceNode, asker: Asker, now: Instant) -> list[Effect]:
        message = replace(message, target=node_key(message.target))
        known = self._told.of_request(asker, message.request_id)
        if known is not None:
            return [answer(asker, known)]
        if message.view is not None and self.newest_view is not None and message.view < self.newest_view:
            reason = f"its view {message.view.instance} is older than {self.newest_view.instance}"
            return self._refuse(message, asker, reason)
        if not is_name(message.target) or not is_name(message.request_id):
            return self._refuse(message, asker, "target and request id must be printable, 1 to 256 characters")
        down = self._confirmed_down(message, asker, now)
        if down is not None:
            text = f"{message.action} of {message.target} was just confirmed, and the node has not been seen since"
            return [Note("notice", text), *self._told.tell(asker, message.request_id, down)]
        equal = self._under_way(message.target, message.action)
        if equal is not None:
            return self._merge(equal, message, asker, now)
        disarmed = self._brake.disarmed(self._unix_s(now)) if is_clusters(asker) and message.action != "on" else ""
        if disarmed:
            return self._refuse(message, asker, disarmed)
        if request_key(asker, message.request_id) in self._requests:
            return self._refuse(message, asker, f"id {message.request_id} belongs to another pending request")
        if len(self._requests) >= MAX_REQUESTS:
            return self._refuse(message, asker, f"{MAX_REQUESTS} fencing requests are pending")
        return self._accept(message, asker, now)

    def _merge(self, equal: Request, message: FenceNode, asker: Asker, now: Instant) -> list[Effect]:
        """The same is under way already: one fence answers both. A person's word lets go a fence that is braked."""
        if (asker, message.request_id) in equal.askers:
            return []
        equal.askers.append((asker, message.request_id))
        effects: list[Effect] = [
            Note("info", f"{name_of(asker)} joins the pending {message.action} of {message.target}")
        ]
        if equal.braked and isinstance(asker, Client):
            equal.due_ms = now
            equal.deadline_ms = now + equal.timeout_ms
            effects += [Disarm(f"begin {equal.key}"), Arm(f"expire {equal.key}", equal.deadline_ms)]
            effects += self.begin(equal.key, now)
        return effects

    def _accept(self, message: FenceNode, asker: Asker, now: Instant) -> list[Effect]:
        timeout_ms = max(MIN_TIMEOUT_MS, message.timeout_ms)
        delay_ms = max(0, message.delay_ms, self._race_delay_ms(message))
        is_lost = is_clusters(asker) and message.action != "on" and message.target not in self.members
        brake_ms = self._brake.hold_ms(message.target, now) if is_lost else 0
        delay_ms = max(delay_ms, brake_ms)
        request = Request(
            key=request_key(asker, message.request_id),
            target=message.target,
            action=message.action,
            view=message.view,
            timeout_ms=timeout_ms,
            askers=[(asker, message.request_id)],
            deadline_ms=now + delay_ms + timeout_ms,
            target_was_member=message.target in self.members,
            due_ms=now + delay_ms,
            braked=brake_ms > 0,
            cause=message.cause[:MAX_CAUSE_LENGTH] if message.cause.isprintable() else "",
            life=self.lives.get(message.target, ""),
        )
        self._requests[request.key] = request
        because = f": {request.cause}" if request.cause else ""
        event = None if request.action == "on" else FencingRequested(request.target)
        effects: list[Effect] = [
            Note("notice", f"{request.action} of {request.target} requested by {name_of(asker)}{because}", event),
            Arm(f"expire {request.key}", request.deadline_ms),
        ]
        if brake_ms > 0:
            text = (
                f"more nodes were lost at once than fencing-mass-limit allows: fencing {request.target} and "
                f"recovering its resources wait for {brake_ms // 1000} s. "
                f"To fence it now, run: ha fencing fence {request.target}"
            )
            effects.append(Note("error", text))
        if delay_ms > 0:
            request.state = "delayed"
            return [*effects, Arm(f"begin {request.key}", now + delay_ms)]
        return effects + self.begin(request.key, now)

    def _race_delay_ms(self, message: FenceNode) -> int:
        """Two delays, one on each side, could cancel each other out: then both halves would be dead."""
        delays = [self._registry.delay_base_ms(node) for node in (self._node, message.target)]
        return message.race_delay_ms if delays[0] == delays[1] else 0

    def _confirmed_down(self, message: FenceNode, asker: Asker, now: Instant) -> Fenced | None:
        """For a crmd that was restarted before it wrote down what it was told. A person's request is always done (P1:
        so is one for a node that is or was a member since, and any without quorum: others may have let it in)."""
        if isinstance(asker, Client) or not self.quorate or message.target in self.members:
            return None
        return self._told.down(message.target, message.action, now)

    def _under_way(self, target: str, action: FenceAction) -> Request | None:
        wanted = (node_key(target), action)
        equal = (r for r in self._requests.values() if (r.target, r.action) == wanted)
        return next((r for r in equal if not self._has_begun_anew(r)), None)

    def _has_begun_anew(self, request: Request) -> bool:
        """Some agents return when the target has booted already: then it may be at work again (P1)."""
        return self.lives.get(request.target, "") != request.life

    def _refuse(self, message: FenceNode, asker: Asker, reason: str) -> list[Effect]:
        refused = Fenced(
            request_id=message.request_id,
            target=message.target,
            action=message.action,
            ok=False,
            reason=f"refused: {reason}",
        )
        return [Note("warning", f"{message.action} of {message.target} refused: {reason}"), answer(asker, refused)]

    # The course of one request ---------------------------------------------------------------------------------------

    def begin(self, key: str, now: Instant) -> list[Effect]:
        """Its delay is over, or there never was one. It waits on for a configuration, and for its target's turn."""
        request = self._requests.get(key)
        if request is None or request.state == "trying":
            return []  # the timer had run out when it was disarmed
        request.state = "held"
        request.braked = False
        busy = any(r.target == request.target and r.state == "trying" for r in self._requests.values())
        if busy or not self._registry.known:
            return []
        patience_ms = request.due_ms + METADATA_PATIENCE_MS
        if self._registry.is_reading and now < patience_ms:
            return [Arm(f"begin {key}", patience_ms)]
        request.state = "trying"
        request.plan = make_plan(self._registry, request.target, request.action, self.members)
        request.failures += [f"device {name} of the topology is not configured" for name in request.plan.missing]
        if not request.plan.levels and not request.failures:
            count = len(self._registry.configuration.devices)
            request.failures.append(f"none of {count} fence devices can fence {request.target}")
        return [*self._reserve(request), *self._enter_step(request, now)]

    def _reserve(self, request: Request) -> list[Effect]:
        """The target's own watchdog takes its time, whatever the request grants: it gets that on top."""
        assert request.plan is not None
        steps = [step for level in request.plan.levels for step in level]
        wait_ms = max((self._registry.self_fencing_ms(name, request.target) for name, _, _ in steps), default=0)
        if not wait_ms:
            return []
        request.reserved_ms = wait_ms + SELF_FENCING_MARGIN_MS
        request.deadline_ms += request.reserved_ms
        return [Arm(f"expire {request.key}", request.deadline_ms)]

    def begin_held(self, now: Instant) -> list[Effect]:
        """One that fails at once lets others begin: in turn, not in one another, for there may be a thousand."""
        self._may_begin = True
        if self._is_beginning:
            return []
        self._is_beginning = True
        effects: list[Effect] = []
        while self._may_begin:
            self._may_begin = False
            for request in list(self._requests.values()):
                if request.state == "held":
                    effects += self.begin(request.key, now)
        self._is_beginning = False
        return effects

    def _enter_step(self, request: Request, now: Instant) -> list[Effect]:
        assert request.plan is not None
        if request.level >= len(request.plan.levels):
            return self._finish(request, False, now)
        level = request.plan.levels[request.level]
        if request.step >= len(level):
            return self._finish(request, True, now)
        request.step_until_ms = now + request.timeout_ms
        device, action, _ = level[request.step]
        usable = executors(self._registry, device, request.target, action, self._node, self.members)
        wanted = request.put_off.pop(request.level, usable)
        request.candidates = [node for node in usable if node in wanted]
        if objection := self._registry.sbd_objection(device, request.target, action):
            request.failures.append(f"{device}: {objection}")
            request.candidates = []
            skipped = Note("error", f"{request.action} of {request.target}: skipping {device}: {objection}")
            return [skipped, *self._try_next(request, now)]
        if not request.candidates:
            request.failures.append(f"{device}: only the target itself may use this device")
        warning = self._registry.sbd.warn_if_unknown(self._registry.device(device), request.target, action)
        return [*warning, *self._try_next(request, now)]

    def _try_next(self, request: Request, now: Instant) -> list[Effect]:
        assert request.plan is not None
        device, action, matters = request.plan.levels[request.level][request.step]
        stale = self._stale_reason(request, now) if matters else ""
        if stale:
            request.failures.append(stale)
            return self._finish(request, False, now)
        is_last = request.level + 1 >= len(request.plan.levels)
        if request.candidates and matters and not is_last and now >= request.step_until_ms:
            self._put_off(request)
        if not request.candidates:
            if matters:
                request.level, request.step = request.level + 1, 0
            else:
                request.step += 1
            return self._enter_step(request, now)
        request.executor = request.candidates.pop(0)
        request.attempts += 1
        left_ms = request.deadline_ms - now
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
        request.attempt_deadline_ms = now + order.timeout_ms + delay_ms + ATTEMPT_MARGIN_MS
        request.deadline_ms = max(request.deadline_ms, request.attempt_deadline_ms)
        bound = Arm(f"expire {request.key}", request.deadline_ms)
        if request.executor == self._node:
            return [bound, *self._run_here(order, now)]
        return [bound, Note("info", f"{order.action} of {order.target} by {device} on {request.executor}"),
                *self.repeat(request.key, now)]  # fmt: skip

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

    def _stale_reason(self, request: Request, now: Instant) -> str:
        """A target that came back in a newer view is not shot for what happened in the old one; nor does the cluster
        begin another try once fencing is disarmed."""
        disarmed = self._brake.disarmed(self._unix_s(now)) if request.action != "on" else ""
        if disarmed and all(is_clusters(asker) for asker, _ in request.askers):
            return disarmed
        if request.view is None or self.newest_view is None or request.view >= self.newest_view:
            return ""
        if request.target in self.members and not request.target_was_member:
            return f"{request.target} is a member again"
        return ""

    def repeat(self, key: str, now: Instant) -> list[Effect]:
        """Say the order to the other node, first or again; give up on it at the attempt's deadline."""
        request = self._requests.get(key)
        if request is None or request.attempt is None or request.executor == self._node:
            return []  # the timer had run out when it was disarmed
        if now >= request.attempt_deadline_ms:
            return self._attempt_failed(request, f"{request.executor} did not respond", now)
        order = Send(Remote(request.executor, "stonithd"), request.attempt)
        return [order, Arm(f"repeat {key}", min(now + REPEAT_MS, request.attempt_deadline_ms))]

    def ran(self, message: DeviceRan, executor: str, now: Instant) -> list[Effect]:
        """An executor's answer; a late one, to an attempt that was given up, says nothing new."""
        for request in self._requests.values():
            if request.attempt is not None and request.attempt.key == message.key and request.executor == executor:
                break
        else:
            return []
        request.exec_ms += message.exec_ms
        if not message.ok:
            return self._attempt_failed(request, message.reason, now)
        if objection := self._registry.sbd_objection(request.attempt.device, request.target, request.attempt.action):
            request.candidates = []  # the report came while the agent ran
            return self._attempt_failed(request, objection, now)
        request.used.append((request.attempt.device, executor))
        request.attempt = None
        request.step += 1
        return [Disarm(f"repeat {request.key}"), *self._enter_step(request, now)]

    def _attempt_failed(self, request: Request, reason: str, now: Instant) -> list[Effect]:
        assert request.attempt is not None
        text = f"{request.attempt.device} on {request.executor}: {reason}"
        request.failures.append(text)
        request.attempt = None
        note = Note("error", f"{request.action} of {request.target}: {text}")
        return [note, Disarm(f"repeat {request.key}"), *self._try_next(request, now)]

    def expire(self, key: str, now: Instant) -> list[Effect]:
        request = self._requests.get(key)
        if request is None:
            return []  # the timer had run out when it was disarmed
        missing = "" if self._registry.known else ": the configuration could not be read"
        request.failures.append(f"not confirmed within {request.timeout_ms} ms{missing}")
        return self._finish(request, False, now)

    # The end ---------------------------------------------------------------------------------------------------------

    def _finish(self, request: Request, ok: bool, now: Instant, device: str = "") -> list[Effect]:
        assert request.state != "over"
        assert not ok or request.used or device, "confirmed by an agent or by a person"
        request.state = "over"
        del self._requests[request.key]
        devices = device or ",".join(dict.fromkeys(device for device, _ in request.used))
        executor = ",".join(dict.fromkeys(executor for _, executor in request.used)) or self._node
        reason = "" if ok else "; ".join(request.failures[-5:])
        at_s = (now + self.wall_offset_ms) // 1000
        is_back = ok and not device and request.action != "on" and self._has_begun_anew(request)
        told = Fenced(
            request_id=request.askers[0][1], target=request.target, action=request.action, ok=ok, is_back=is_back,
            life=request.life, device=devices if ok else "", executor=executor, reason=reason, at_s=at_s,
            exec_ms=request.exec_ms,
        )  # fmt: skip
        effects: list[Effect] = [Disarm(f"{kind} {request.key}") for kind in ("begin", "expire", "repeat")]
        result = f"confirmed by {shown_device(devices)} on {executor}" if ok else f"failed: {reason}"
        logged = None if request.action == "on" else (NodeFenced if ok else FencingFailed)(request.target)
        effects.append(Note("notice" if ok else "error", f"{request.action} of {request.target} {result}", logged))
        if ok and request.used and request.action != "on" and request.target not in self.members and not is_back:
            self._told.keep_down(told, now)
        if request.action == "on":
            self._told.seen((request.target,))
        for asker, request_id in request.askers:
            effects += self._told.tell(asker, request_id, told)
        if ok and all(asker != CRMD for asker, _ in request.askers):
            effects.append(Send(CRMD, told))
        event = request.final_event(self._node, told)
        effects += [Send(EVERY_STONITHD, FenceReport(fenced=told, event=event)), *self._log.add(event)]
        return effects + self.begin_held(now)

    def confirm(self, request_id: str, target: str, asker: Asker, now: Instant) -> list[Effect]:
        """A person vouches that the target is down: whatever was asked for it is answered."""
        if not is_name(target) or not is_name(request_id):
            nameless = Fenced(request_id=request_id, target=target, action="off", ok=False, reason="invalid node name")
            return [answer(asker, nameless)]
        manual = Request(
            key=f"confirm {request_key(asker, request_id)}", target=node_key(target), action="off", view=None,
            timeout_ms=0, askers=[(asker, request_id)], deadline_ms=now, target_was_member=False,
            life=self.lives.get(node_key(target), ""),
        )  # fmt: skip
        if manual.key in self._requests:
            return []
        self._requests[manual.key] = manual
        waiting = [r for r in self._requests.values() if r.target == manual.target and r.action != "on"]
        effects: list[Effect] = []
        for request in [manual, *(r for r in waiting if r is not manual)]:
            if request.state != "over":
                effects += self._finish(request, True, now, device=BY_HAND)
        return effects

    # Membership ------------------------------------------------------------------------------------------------------

    def saw_lives(self, lives: dict[str, str]) -> None:
        """Of a view's members. A crmd may ask a stonithd that was replaced before ccm has told it the first one."""
        if not self.lives:
            for request in self._requests.values():
                request.life = lives.get(request.target, "")
        self.lives.update(lives)

    def members_changed(self, now: Instant) -> list[Effect]:
        """An order to a node that has left will not be answered."""
        self._told.members_changed(self.members)
        self._brake.seen(self.members)
        effects: list[Effect] = []
        for request in list(self._requests.values()):
            if request.braked and request.target in self.members:
                request.failures.append(f"{request.target} is a member again")
                effects += self._finish(request, False, now)
                continue
            gone = request.executor != self._node and request.executor not in self.members
            if request.attempt is not None and gone:
                effects += self._attempt_failed(request, f"{request.executor} has left the cluster", now)
        return effects

    def executor_is_back(self, node: str, now: Instant) -> list[Effect]:
        """A stonithd that was restarted may have lost what it was told."""
        self._told.seen((node,))
        effects: list[Effect] = []
        for request in list(self._requests.values()):
            if request.attempt is not None and request.executor == node != self._node:
                effects += self.repeat(request.key, now)
        return effects

    def held(self) -> list[str]:
        """Targets that the brake holds back."""
        return sorted(request.target for request in self._requests.values() if request.braked)

    def _unix_s(self, now: Instant) -> float:
        return (now + self.wall_offset_ms) / 1_000

    def pending(self, now: Instant) -> list[FenceEvent]:
        at_s = (now + self.wall_offset_ms) // 1000
        return [request.pending_event(self._node, at_s) for request in self._requests.values()]
