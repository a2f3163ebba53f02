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

from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.log_events import FencingFailed, FencingRequested, NodeFenced
from ha.machine import Client, Outbox
from ha.stonith.core.attempts import Attempts
from ha.stonith.core.brake import Brake
from ha.stonith.core.cluster import CRMD, EVERY_STONITHD, Cluster
from ha.stonith.core.confirmations import Confirmations
from ha.stonith.core.history import FenceLog
from ha.stonith.core.orders import Orders
from ha.stonith.core.registry import Registry
from ha.stonith.core.request import Asker, Request, answer, is_clusters, is_name, name_of, request_key
from ha.stonith.msg import (
    BY_HAND,
    FenceAction,
    Fenced,
    FenceEvent,
    FenceNode,
    FenceReport,
    shown_device,
)

MAX_REQUESTS = 1_000
"""Fences under way; one more is refused."""
MIN_TIMEOUT_MS = 1_000
MAX_CAUSE_LENGTH = 200
"""What is longer is cut: it goes into every node's history."""
METADATA_PATIENCE_MS = 2_000
"""How long a fence waits for meta-data still being read after a start; an agent may be slow to tell, or never do."""


class Leader:
    def __init__(self, outbox: Outbox, cluster: Cluster, registry: Registry, log: FenceLog, orders: Orders) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._log = log
        self._brake = Brake(outbox, cluster, registry)
        self.attempts = Attempts(outbox, cluster, registry, self._brake, orders, self._finish)
        self._requests: dict[str, Request] = {}
        self._told = Confirmations(outbox)
        self._may_begin = False
        self._is_beginning = False

    # Requests --------------------------------------------------------------------------------------------------------

    def fence(self, message: FenceNode, asker: Asker) -> None:
        message = replace(message, target=node_key(message.target))
        known = self._told.of_request(asker, message.request_id)
        if known is not None:
            answer(self._outbox, asker, known)
            return
        if (
            message.view is not None
            and self._cluster.newest_view is not None
            and message.view < self._cluster.newest_view
        ):
            reason = f"its view {message.view.instance} is older than {self._cluster.newest_view.instance}"
            self._refuse(message, asker, reason)
            return
        if not is_name(message.target) or not is_name(message.request_id):
            self._refuse(message, asker, "target and request id must be printable, 1 to 256 characters")
            return
        down = self._confirmed_down(message, asker)
        if down is not None:
            text = f"{message.action} of {message.target} was just confirmed, and the node has not been seen since"
            self._outbox.log("notice", text)
            self._told.tell(asker, message.request_id, down)
            return
        equal = self._under_way(message.target, message.action)
        if equal is not None:
            self._merge(equal, message, asker)
            return
        disarmed = self._brake.disarmed() if is_clusters(asker) and message.action != "on" else ""
        if disarmed:
            self._refuse(message, asker, disarmed)
            return
        if request_key(asker, message.request_id) in self._requests:
            self._refuse(message, asker, f"id {message.request_id} belongs to another pending request")
            return
        if len(self._requests) >= MAX_REQUESTS:
            self._refuse(message, asker, f"{MAX_REQUESTS} fencing requests are pending")
            return
        self._accept(message, asker)

    def _merge(self, equal: Request, message: FenceNode, asker: Asker) -> None:
        """The same is under way already: one fence answers both. A person's word lets go a fence that is braked."""
        if (asker, message.request_id) in equal.askers:
            return
        equal.askers.append((asker, message.request_id))
        self._outbox.log("info", f"{name_of(asker)} joins the pending {message.action} of {message.target}")
        if equal.braked and isinstance(asker, Client):
            equal.due_ms = self._outbox.now
            equal.deadline_ms = self._outbox.now + equal.timeout_ms
            self._outbox.disarm(f"begin {equal.key}")
            self._outbox.arm_at(f"expire {equal.key}", equal.deadline_ms)
            self.begin(equal.key)

    def _accept(self, message: FenceNode, asker: Asker) -> None:
        timeout_ms = max(MIN_TIMEOUT_MS, message.timeout_ms)
        delay_ms = max(0, message.delay_ms, self._race_delay_ms(message))
        is_lost = is_clusters(asker) and message.action != "on" and message.target not in self._cluster.members
        brake_ms = self._brake.hold_ms(message.target) if is_lost else 0
        delay_ms = max(delay_ms, brake_ms)
        request = Request(
            key=request_key(asker, message.request_id),
            target=message.target,
            action=message.action,
            view=message.view,
            timeout_ms=timeout_ms,
            askers=[(asker, message.request_id)],
            deadline_ms=self._outbox.now + delay_ms + timeout_ms,
            target_was_member=message.target in self._cluster.members,
            due_ms=self._outbox.now + delay_ms,
            braked=brake_ms > 0,
            cause=message.cause[:MAX_CAUSE_LENGTH] if message.cause.isprintable() else "",
            life=self._cluster.incarnations.get(message.target, ""),
        )
        self._requests[request.key] = request
        because = f": {request.cause}" if request.cause else ""
        event = None if request.action == "on" else FencingRequested(request.target)
        self._outbox.log(
            "notice", f"{request.action} of {request.target} requested by {name_of(asker)}{because}", event
        )
        self._outbox.arm_at(f"expire {request.key}", request.deadline_ms)
        if brake_ms > 0:
            text = (
                f"more nodes were lost at once than fencing-mass-limit allows: fencing {request.target} and "
                f"recovering its resources wait for {brake_ms // 1000} s. "
                f"To fence it now, run: ha fencing fence {request.target}"
            )
            self._outbox.log("error", text)
        if delay_ms > 0:
            request.state = "delayed"
            self._outbox.arm_in(f"begin {request.key}", delay_ms)
            return
        self.begin(request.key)

    def _race_delay_ms(self, message: FenceNode) -> int:
        """Two delays, one on each side, could cancel each other out: then both halves would be dead."""
        delays = [self._registry.delay_base_ms(node) for node in (self._node, message.target)]
        return message.race_delay_ms if delays[0] == delays[1] else 0

    def _confirmed_down(self, message: FenceNode, asker: Asker) -> Fenced | None:
        """For a crmd that was restarted before it wrote down what it was told. A person's request is always done (P1:
        so is one for a node that is or was a member since, and any without quorum: others may have let it in)."""
        if isinstance(asker, Client) or not self._cluster.quorate or message.target in self._cluster.members:
            return None
        return self._told.down(message.target, message.action)

    def _under_way(self, target: str, action: FenceAction) -> Request | None:
        wanted = (node_key(target), action)
        equal = (r for r in self._requests.values() if (r.target, r.action) == wanted)
        return next((r for r in equal if not self._has_begun_anew(r)), None)

    def _has_begun_anew(self, request: Request) -> bool:
        """Some agents return when the target has booted already: then it may be at work again (P1)."""
        return self._cluster.incarnations.get(request.target, "") != request.life

    def _refuse(self, message: FenceNode, asker: Asker, reason: str) -> None:
        refused = Fenced(
            request_id=message.request_id,
            target=message.target,
            action=message.action,
            ok=False,
            reason=f"refused: {reason}",
        )
        self._outbox.log("warning", f"{message.action} of {message.target} refused: {reason}")
        answer(self._outbox, asker, refused)

    # The course of one request ---------------------------------------------------------------------------------------

    def begin(self, key: str) -> None:
        """Its delay is over, or there never was one. It waits on for a configuration, and for its target's turn."""
        request = self._requests.get(key)
        if request is None or request.state == "trying":
            return  # the timer had run out when it was disarmed
        request.state = "held"
        request.braked = False
        busy = any(r.target == request.target and r.state == "trying" for r in self._requests.values())
        if busy or not self._registry.known:
            return
        patience_ms = request.due_ms + METADATA_PATIENCE_MS
        if self._registry.is_reading and self._outbox.now < patience_ms:
            self._outbox.arm_at(f"begin {key}", patience_ms)
            return
        self.attempts.start(request)

    def begin_held(self) -> None:
        """One that fails at once lets others begin: in turn, not in one another, for there may be a thousand."""
        self._may_begin = True
        if self._is_beginning:
            return
        self._is_beginning = True
        while self._may_begin:
            self._may_begin = False
            for request in list(self._requests.values()):
                if request.state == "held":
                    self.begin(request.key)
        self._is_beginning = False

    def expire(self, key: str) -> None:
        request = self._requests.get(key)
        if request is None:
            return  # the timer had run out when it was disarmed
        missing = "" if self._registry.known else ": the configuration could not be read"
        request.failures.append(f"not confirmed within {request.timeout_ms} ms{missing}")
        self._finish(request, False)

    # The end ---------------------------------------------------------------------------------------------------------

    def _finish(self, request: Request, ok: bool, device: str = "") -> None:
        assert request.state != "over"
        assert not ok or request.used or device, "confirmed by an agent or by a person"
        request.state = "over"
        del self._requests[request.key]
        self.attempts.discard(request)
        devices = device or ",".join(dict.fromkeys(device for device, _ in request.used))
        executor = ",".join(dict.fromkeys(executor for _, executor in request.used)) or self._node
        reason = "" if ok else "; ".join(request.failures[-5:])
        at_s = self._cluster.unix_s
        is_back = ok and not device and request.action != "on" and self._has_begun_anew(request)
        told = Fenced(
            request_id=request.askers[0][1], target=request.target, action=request.action, ok=ok, is_back=is_back,
            life=request.life, device=devices if ok else "", executor=executor, reason=reason, at_s=at_s,
            exec_ms=request.exec_ms,
        )  # fmt: skip
        for kind in ("begin", "expire", "repeat"):
            self._outbox.disarm(f"{kind} {request.key}")
        result = f"confirmed by {shown_device(devices)} on {executor}" if ok else f"failed: {reason}"
        logged = None if request.action == "on" else (NodeFenced if ok else FencingFailed)(request.target)
        self._outbox.log("notice" if ok else "error", f"{request.action} of {request.target} {result}", logged)
        if (
            ok
            and request.used
            and request.action != "on"
            and request.target not in self._cluster.members
            and not is_back
        ):
            self._told.keep_down(told)
        if request.action == "on":
            self._told.seen((request.target,))
        for asker, request_id in request.askers:
            self._told.tell(asker, request_id, told)
        if ok and all(asker != CRMD for asker, _ in request.askers):
            self._outbox.send(CRMD, told)
        event = request.final_event(self._node, told)
        self._outbox.send(EVERY_STONITHD, FenceReport(fenced=told, event=event))
        self._log.add(event)
        self.begin_held()

    def confirm(self, request_id: str, target: str, asker: Asker) -> None:
        """A person vouches that the target is down: whatever was asked for it is answered."""
        if not is_name(target) or not is_name(request_id):
            nameless = Fenced(request_id=request_id, target=target, action="off", ok=False, reason="invalid node name")
            answer(self._outbox, asker, nameless)
            return
        manual = Request(
            key=f"confirm {request_key(asker, request_id)}", target=node_key(target), action="off", view=None,
            timeout_ms=0, askers=[(asker, request_id)], deadline_ms=self._outbox.now, target_was_member=False,
            life=self._cluster.incarnations.get(node_key(target), ""),
        )  # fmt: skip
        if manual.key in self._requests:
            return
        self._requests[manual.key] = manual
        waiting = [r for r in self._requests.values() if r.target == manual.target and r.action != "on"]
        for request in [manual, *(r for r in waiting if r is not manual)]:
            if request.state != "over":
                self._finish(request, True, device=BY_HAND)

    # Membership ------------------------------------------------------------------------------------------------------

    def on_first_view(self) -> None:
        for request in self._requests.values():
            request.life = self._cluster.incarnations.get(request.target, "")

    def members_changed(self) -> None:
        """An order to a node that has left will not be answered."""
        self._told.members_changed(self._cluster.members)
        self._brake.seen(self._cluster.members)
        for request in list(self._requests.values()):
            if request.braked and request.target in self._cluster.members:
                request.failures.append(f"{request.target} is a member again")
                self._finish(request, False)
                continue
            gone = request.executor != self._node and request.executor not in self._cluster.members
            if request.attempt is not None and gone:
                self.attempts.fail_attempt(request, f"{request.executor} has left the cluster")

    def executor_is_back(self, node: str) -> None:
        """A stonithd that was restarted may have lost what it was told."""
        self._told.seen((node,))
        for request in list(self._requests.values()):
            if request.attempt is not None and request.executor == node != self._node:
                self.attempts.repeat(request.key)

    def held(self) -> list[str]:
        """Targets that the brake holds back."""
        return sorted(request.target for request in self._requests.values() if request.braked)

    def pending(self) -> list[FenceEvent]:
        at_s = self._cluster.unix_s
        return [request.pending_event(self._node, at_s) for request in self._requests.values()]
