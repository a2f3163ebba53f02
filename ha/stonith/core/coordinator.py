# SPDX-License-Identifier: GPL-2.0-or-later
"""Coordinates the fencing requests that this node receives, and gives one answer to everyone who asked for the same.

    delayed ──► held ──► trying ──► over

A request is delayed by its own delay or by the rate limit. It is held until the configuration is known and no other
request for its target is being tried. `attempts` then follows its plan.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.cib.msg import Answer
from ha.lib.log_events import FencingFailed, FencingRequested, NodeFenced
from ha.lib.machine import Local, Outbox
from ha.stonith.core.attempts import Attempts
from ha.stonith.core.cluster import CRMD, EVERY_STONITHD, Cluster
from ha.stonith.core.confirmations import Confirmations
from ha.stonith.core.device_calls import DeviceCalls
from ha.stonith.core.history import FenceLog
from ha.stonith.core.rate_limit import RateLimit
from ha.stonith.core.registry import METADATA_WAIT_MS, Registry
from ha.stonith.core.remote_targets import RemoteTargets
from ha.stonith.core.request import (
    MAX_REPORTED_FAILURES,
    Request,
    Requester,
    answer,
    is_automatic,
    is_name,
    name_of,
    request_key,
)
from ha.stonith.core.started_devices import StartedDevices
from ha.stonith.core.verdicts import Verdicts
from ha.stonith.model.device import attempt_timeout_ms
from ha.stonith.model.fence_race import race_wait_ms
from ha.stonith.msg import (
    BY_HAND,
    Fenced,
    FenceEvent,
    FenceNode,
    FenceReport,
    RemoteTarget,
    shown_device,
)

MAX_REQUESTS = 1_000
"""The number of pending requests. A further one is refused."""
MAX_CAUSE_LENGTH = 200
"""A longer cause is truncated, because it goes into every node's history."""


class Coordinator:
    def __init__(
        self, outbox: Outbox, cluster: Cluster, registry: Registry, log: FenceLog, device_calls: DeviceCalls,
        started: StartedDevices, verdicts: Verdicts,
    ) -> None:  # fmt: skip
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._log = log
        self._device_calls = device_calls
        self._rate_limit = RateLimit(outbox, cluster, registry)
        self.attempts = Attempts(
            outbox, cluster, registry, self._rate_limit, device_calls, started, verdicts, self._finish
        )
        self._requests: dict[str, Request] = {}
        """The pending requests by key, oldest first."""
        self._confirmations = Confirmations(outbox)
        self._remote_targets = RemoteTargets(outbox)
        self._may_begin = False
        self._is_beginning = False

    # Requests --------------------------------------------------------------------------------------------------------

    def fence(self, message: FenceNode, requester: Requester) -> None:
        """Handle a fencing request: answer it from an earlier result, merge it with an equal one, refuse it or accept
        it.
        """
        message = replace(message, target=node_key(message.target))
        known = self._confirmations.earlier_answer(requester, message.request_id)
        if known is not None:
            answer(self._outbox, requester, known)
            return
        if (
            message.view is not None
            and self._cluster.newest_view is not None
            and message.view < self._cluster.newest_view
        ):
            reason = f"its view {message.view.instance} is older than {self._cluster.newest_view.instance}"
            self._refuse(message, requester, reason)
            return
        if not is_name(message.target) or not is_name(message.request_id):
            self._refuse(message, requester, "target and request id must be printable, 1 to 256 characters")
            return
        down = self._confirmed_down(message, requester)
        if down is not None:
            text = f"{message.action} of {message.target} was just confirmed, and the node has not been seen since"
            self._outbox.log("notice", text)
            self._confirmations.send_answer(requester, message.request_id, down)
            return
        equal = self._find_pending(message)
        if equal is not None:
            self._merge(equal, message, requester)
            return
        disarmed = self._rate_limit.disarmed_reason() if is_automatic(requester) and message.action != "on" else ""
        if disarmed:
            self._refuse(message, requester, disarmed)
            return
        if request_key(requester, message.request_id) in self._requests:
            self._refuse(message, requester, f"id {message.request_id} belongs to another pending request")
            return
        if len(self._requests) >= MAX_REQUESTS:
            self._refuse(message, requester, f"{MAX_REQUESTS} fencing requests are pending")
            return
        self._accept(message, requester)

    def _merge(self, equal: Request, message: FenceNode, requester: Requester) -> None:
        """Add a requester to an equal pending request. An operator's request ends the delay of the rate limit."""
        if (requester, message.request_id) in equal.requesters:
            return
        equal.requesters.append((requester, message.request_id))
        equal.remote = equal.remote or message.remote
        self._outbox.log("info", f"{name_of(requester)} joins the pending {message.action} of {message.target}")
        if equal.rate_limited and not is_automatic(requester):
            equal.due_ms = self._outbox.now
            equal.deadline_ms = self._outbox.now + equal.timeout_ms
            self._outbox.disarm(f"begin {equal.key}")
            self._outbox.arm_at(f"expire {equal.key}", equal.deadline_ms)
            self.begin(equal.key)

    def _accept(self, message: FenceNode, requester: Requester) -> None:
        """Create the request, and start it now or after its delay."""
        timeout_ms = attempt_timeout_ms(message.timeout_ms)
        delay_ms = max(0, message.delay_ms, self._race_wait_ms(message))
        is_lost = is_automatic(requester) and message.action != "on" and not self._is_reachable(message)
        session = message.remote.session if message.remote else ""
        rate_limit_ms = self._rate_limit.count_loss(message.target, session) if is_lost else 0
        delay_ms = max(delay_ms, rate_limit_ms)
        request = Request(
            key=request_key(requester, message.request_id),
            target=message.target,
            action=message.action,
            view=message.view,
            timeout_ms=timeout_ms,
            requesters=[(requester, message.request_id)],
            deadline_ms=self._outbox.now + delay_ms + timeout_ms,
            target_was_member=message.target in self._cluster.members,
            requested_at=self._outbox.now,
            due_ms=self._outbox.now + delay_ms,
            rate_limited=rate_limit_ms > 0,
            cause=message.cause[:MAX_CAUSE_LENGTH] if message.cause.isprintable() else "",
            target_incarnation=self._cluster.incarnations.get(message.target, ""),
            remote=message.remote,
            skips_delays=message.skips_delays,
            skips_random_delay=message.race is not None,
            cib_version=message.cib_version,
        )
        self._requests[request.key] = request
        because = f": {request.cause}" if request.cause else ""
        event = None if request.action == "on" else FencingRequested(request.target)
        self._outbox.log(
            "notice", f"{request.action} of {request.target} requested by {name_of(requester)}{because}", event
        )
        self._outbox.arm_at(f"expire {request.key}", request.deadline_ms)
        if rate_limit_ms > 0:
            text = (
                f"more nodes were lost at once than fencing-mass-limit allows: fencing {request.target} and "
                f"recovering its resources wait for {rate_limit_ms // 1000} s. "
                f"To fence it now, run: ha fencing fence {request.target}"
            )
            self._outbox.log("error", text)
        if delay_ms > 0:
            request.state = "delayed"
            self._outbox.arm_in(f"begin {request.key}", delay_ms)
            return
        self.begin(request.key)

    def _race_wait_ms(self, message: FenceNode) -> int:
        if message.race is None:
            return 0
        wait_ms = race_wait_ms(message.race, self._registry.delays(message.target), self._registry.delays(self._node))
        if wait_ms:
            text = f"waiting {wait_ms} ms before fencing {message.target}, which may be fencing this node"
            self._outbox.log("notice", text)
        return wait_ms

    def _is_reachable(self, message: FenceNode) -> bool:
        """Return True if the target is a member, or a remote node that is connected."""
        return message.remote.is_connected if message.remote else message.target in self._cluster.members

    def _confirmed_down(self, message: FenceNode, requester: Requester) -> Fenced | None:
        """Return a recent successful fencing that answers the crmd's request, or None if the target must be fenced
        again.

        This serves a crmd that restarted before it recorded the result. An operator's request is always executed. So is
        any request without quorum, because the target may have joined another partition.
        """
        if not isinstance(requester, Local) or not self._cluster.quorate or self._is_reachable(message):
            return None
        fenced = self._confirmations.recent_fencing(message.target, message.action)
        if fenced is None or message.remote is None:
            return fenced
        return fenced if message.remote.session and fenced.life == message.remote.session else None

    def _find_pending(self, message: FenceNode) -> Request | None:
        """Return the pending request for the same target, action and node incarnation or session, or None.

        The DC's unfencing also needs the same configuration, because an earlier one may use other parameters.
        """
        equal = [r for r in self._requests.values() if (r.target, r.action) == (message.target, message.action)]
        equal = [r for r in equal if message.cib_version in (None, r.cib_version)]
        if message.remote is not None:
            session = message.remote.session
            equal = [r for r in equal if (r.life == session if r.remote else r.state != "trying")]
        return next((r for r in equal if not self._has_rejoined(r)), None)

    def _has_rejoined(self, request: Request) -> bool:
        """Return True if the target has rejoined as a new incarnation since the request was made.

        Some agents return only after the target has booted. It may then be running resources again.
        """
        return self._cluster.incarnations.get(request.target, "") != request.target_incarnation

    def _refuse(self, message: FenceNode, requester: Requester, reason: str) -> None:
        refused = Fenced(
            request_id=message.request_id,
            target=message.target,
            action=message.action,
            ok=False,
            reason=f"refused: {reason}",
        )
        self._outbox.log("warning", f"{message.action} of {message.target} refused: {reason}")
        answer(self._outbox, requester, refused)

    # Starting a request ----------------------------------------------------------------------------------------------

    def begin(self, key: str) -> None:
        """Start a request whose delay is over, or hold it until the configuration is known and its target is free."""
        request = self._requests.get(key)
        if request is None or request.state == "trying":
            return  # the timer fired just before it was disarmed
        request.state = "held"
        request.rate_limited = False
        if self._is_target_busy(request) or not self._registry.known:
            return
        wait_until = request.due_ms + METADATA_WAIT_MS if self._registry.is_reading else 0
        wait_until = max(wait_until, self._registry.await_version(request.cib_version))
        lacks_session = request.remote is None and request.target in self._registry.configuration.remote_nodes
        if lacks_session:
            wait_until = max(wait_until, self._remote_targets.look_up(request))
        if self._outbox.now < wait_until:
            self._outbox.arm_at(f"begin {key}", wait_until)
            if request.deadline_ms <= wait_until:  # a short timeout must not end the request before its first attempt
                request.deadline_ms = wait_until + request.timeout_ms
                self._outbox.arm_at(f"expire {key}", request.deadline_ms)
            return
        if lacks_session:
            request.remote = RemoteTarget()
        self.attempts.start(request)

    def _is_target_busy(self, request: Request) -> bool:
        """Return True if another request for the target is being tried, or an earlier unfencing of it is held.

        A fencing must not overtake that unfencing, which would then undo it.
        """
        of_target = [each for each in self._requests.values() if each.target == request.target]
        earlier = of_target[: of_target.index(request)]
        return any(each.state == "trying" for each in of_target) or any(each.cib_version for each in earlier)

    def on_target_state(self, message: Answer) -> None:
        """Start the request that has waited for the state of its remote node."""
        self._remote_targets.on_answer(message)
        self.begin_held()

    def begin_held(self) -> None:
        """Start every held request that can start now.

        A request that fails at once calls this again. That call only asks for another pass, since recursion could go a
        thousand requests deep.
        """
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

    def on_deadline(self, key: str) -> None:
        """Fail a request whose deadline has passed."""
        request = self._requests.get(key)
        if request is None:
            return  # the timer fired just before it was disarmed
        missing = "" if self._registry.known else ": the configuration could not be read"
        request.failures.append(f"not confirmed within {request.timeout_ms} ms{missing}")
        self._finish(request, False)

    # Finishing a request ---------------------------------------------------------------------------------------------

    def _finish(self, request: Request, ok: bool, device: str = "") -> None:
        """End a request: answer its requesters, inform the crmd and all nodes, and add it to the history.

        `device` is set only if an operator confirmed the fencing.
        """
        assert not ok or request.used or device, "confirmed by an agent or by a person"
        self._remove(request)
        devices = device or ",".join(dict.fromkeys(device for device, _ in request.used))
        executor = ",".join(dict.fromkeys(executor for _, executor in request.used)) or self._node
        reason = "" if ok else "; ".join(request.failures[-MAX_REPORTED_FAILURES:])
        at_s = self._cluster.unix_s
        is_back = ok and not device and request.action != "on" and self._has_rejoined(request)
        result = Fenced(
            request_id=request.requesters[0][1], target=request.target, action=request.action, ok=ok, is_back=is_back,
            life=request.life, device=devices if ok else "", executor=executor, reason=reason, at_s=at_s,
            exec_ms=request.exec_ms, has_no_device=request.has_no_device,
        )  # fmt: skip
        outcome = f"confirmed by {shown_device(devices)} on {executor}" if ok else f"failed: {reason}"
        ended = NodeFenced(request.target, request.exec_ms) if ok else FencingFailed(request.target)
        logged = None if request.action == "on" else ended
        self._outbox.log("notice" if ok else "error", f"{request.action} of {request.target} {outcome}", logged)
        if (
            ok
            and request.used
            and request.action != "on"
            and request.target not in self._cluster.members
            and not is_back
        ):
            self._confirmations.remember_fenced(result)
        if request.action == "on":
            self._confirmations.on_nodes_up((request.target,))
        for requester, request_id in request.requesters:
            self._confirmations.send_answer(requester, request_id, result)
        if all(requester != CRMD for requester, _ in request.requesters):
            self._outbox.send(CRMD, result)
        event = request.final_event(self._node, result)
        self._outbox.send(EVERY_STONITHD, FenceReport(fenced=result, event=event))
        self._log.add(event)
        if ok and not device:
            self.on_fenced(result)
        self.begin_held()

    def _remove(self, request: Request) -> None:
        assert request.state != "over"
        request.state = "over"
        del self._requests[request.key]
        self.attempts.discard(request)
        self._remote_targets.cancel(request)
        for kind in ("begin", "expire", "repeat"):
            self._outbox.disarm(f"{kind} {request.key}")

    def on_fenced(self, fenced: Fenced) -> None:
        """End the pending requests that the success of another one settles. They might fence a node that is back.

        An operator's confirmation settles all, unless this node knows of another incarnation. A device's success
        settles the crmd's requests for a remote node, because no view ends them, as it does for a cluster node.
        """
        latest = self._cluster.incarnations.get(fenced.target, fenced.life)
        is_confirmed = fenced.device == BY_HAND and fenced.life in ("", latest)
        settled = [
            request
            for request in self._requests.values()
            if request.target == fenced.target and "on" not in (request.action, fenced.action)
            and (is_confirmed or (request.remote and request.is_automatic and fenced.life == request.life))
        ]  # fmt: skip
        for request in settled:
            self._remove(request)
            for requester, request_id in request.requesters:
                self._confirmations.send_answer(requester, request_id, replace(fenced, action=request.action))
        if is_confirmed:
            self._device_calls.cancel(fenced.target)
        if settled:
            self.begin_held()

    def confirm(self, request_id: str, target: str, requester: Requester) -> None:
        """Accept an operator's confirmation that `target` is down.

        All pending off and reboot requests for it succeed, and call no further agent. The other nodes do the same when
        they receive the result (`on_fenced`).
        """
        if not is_name(target) or not is_name(request_id):
            nameless = Fenced(request_id=request_id, target=target, action="off", ok=False, reason="invalid node name")
            answer(self._outbox, requester, nameless)
            return
        manual = Request(
            key=f"confirm {request_key(requester, request_id)}", target=node_key(target), action="off", view=None,
            timeout_ms=0, requesters=[(requester, request_id)], deadline_ms=self._outbox.now, target_was_member=False,
            target_incarnation=self._cluster.incarnations.get(node_key(target), ""),
        )  # fmt: skip
        if manual.key in self._requests:
            return
        self._requests[manual.key] = manual
        waiting = [r for r in self._requests.values() if r.target == manual.target and r.action != "on"]
        for request in [manual, *(r for r in waiting if r is not manual)]:
            if request.state != "over":
                self._finish(request, True, device=BY_HAND)
        self._device_calls.cancel(manual.target)

    # Membership ------------------------------------------------------------------------------------------------------

    def on_first_view(self) -> None:
        """Fill in the target's incarnation for requests that reached a restarted stonithd before the first view."""
        for request in self._requests.values():
            request.target_incarnation = self._cluster.incarnations.get(request.target, "")

    def on_members_changed(self) -> None:
        """Cancel rate-limited requests whose target has rejoined, and fail attempts whose executor has left."""
        self._confirmations.on_members_changed(self._cluster.members)
        self._rate_limit.on_nodes_up(self._cluster.members)
        for request in list(self._requests.values()):
            if request.rate_limited and request.target in self._cluster.members:
                request.failures.append(f"{request.target} is a member again")
                self._finish(request, False)
                continue
            gone = request.executor != self._node and request.executor not in self._cluster.members
            if request.attempt is not None and gone:
                self.attempts.fail_attempt(request, f"{request.executor} has left the cluster")

    def on_peer_started(self, node: str) -> None:
        """Resend pending steps to a node whose stonithd has started, because a restart may have lost them."""
        self._confirmations.on_nodes_up((node,))
        for request in list(self._requests.values()):
            if request.attempt is not None and request.executor == node != self._node:
                self.attempts.repeat(request.key)

    def held(self) -> list[str]:
        """Return the targets whose fencing the rate limit is delaying."""
        return sorted(request.target for request in self._requests.values() if request.rate_limited)

    def pending(self) -> list[FenceEvent]:
        """Return a history event for each pending request."""
        at_s = self._cluster.unix_s
        return [request.pending_event(self._node, at_s) for request in self._requests.values()]
