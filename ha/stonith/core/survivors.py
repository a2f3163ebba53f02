# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that a power fencing has ended its target, after the agents have reported success.

Problem. An agent may succeed although the node runs on. Some take a suspended guest for off, and then resume it.

Rule. The target's stonithd is asked which incarnations it has run in. If it names the fenced one, the fencing has
failed. The question is sent after the agent's success, so a delayed packet cannot answer it, and the stonithd of a
rebooted node knows only later incarnations.

    the target is unreachable                       ──► success at once, as in an ordinary failover
    it was reachable all the time                   ──► success unless it answers within ANSWER_WAIT_MS
    it has returned since the fencing was requested ──► success only when it is lost again, or has rebooted

A target that answers after the success is reported then. Its resources may already run elsewhere.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec import Struct

from ha.lib.log_events import FencingFailed
from ha.lib.machine import Instant, Outbox, Remote
from ha.stonith.core.cluster import CRMD, EVERY_STONITHD, Cluster
from ha.stonith.core.history import FenceLog
from ha.stonith.core.registry import Registry
from ha.stonith.model.power_off import Method, method_of
from ha.stonith.msg import ROLL_CALL, DeviceRan, FenceAction, Fenced, FenceEvent, FenceReport, RunDevice

TIMER = "survivor"
ANSWER_WAIT_MS = 300
"""Less than the time until a member that has lost power is declared dead. The DC would otherwise fence it again."""
RETURNED_WAIT_MS = 60_000
"""The fencing of a target that has returned fails if the cluster layer still reaches it after this time."""


class Success(Struct, frozen=True, kw_only=True):
    """A fencing level whose agents have all succeeded."""

    target: str
    life: str
    """The incarnation that was to be ended."""
    action: FenceAction
    devices: Sequence[str]
    requested_at: Instant


class Check(Struct, eq=False):
    success: Success
    on_verdict: Callable[[str], None] | None
    """Receives the reason why the fencing has failed, or "". None once it has."""
    has_returned: bool
    is_power: bool
    """A device is known to switch the power, so an answer after the verdict is reported."""


class Survivors:
    def __init__(self, outbox: Outbox, cluster: Cluster, registry: Registry, log: FenceLog) -> None:
        self._outbox, self._cluster, self._registry, self._log = outbox, cluster, registry, log
        self._checks: dict[str, Check] = {}
        """By the key of their question."""
        self._serial = 0
        self._connected_at: dict[str, Instant] = {}
        """The nodes whose stonithd is reachable, each with the time at which it became so."""

    def check(self, success: Success, on_verdict: Callable[[str], None]) -> None:
        """Call `on_verdict`, now or within RETURNED_WAIT_MS, with the reason why the fencing has failed, or with ""."""
        target, methods = success.target, self._methods(success)
        has_returned, is_power = self._has_returned(success), Method.POWER in methods
        if not (is_power or (has_returned and Method.UNKNOWN in methods)):
            on_verdict("")
            return
        if target == self._cluster.node:
            on_verdict(_still_running(target) if success.life in self._cluster.own_lives else "")
            return
        self._serial += 1
        key = f"{TIMER} {self._outbox.now} {self._serial}"
        self._checks[key] = Check(success, on_verdict, has_returned, is_power)
        if self._is_reachable(success):
            self._outbox.arm_in(key, RETURNED_WAIT_MS if has_returned else ANSWER_WAIT_MS)
            self._ask(key)
        else:
            self._pass(key)

    def _methods(self, success: Success) -> set[Method]:
        """Return how the devices fence, or nothing if the target cannot be asked or is not meant to be down."""
        registry = self._registry
        if success.action == "on" or not success.life or success.target in registry.configuration.remote_nodes:
            return set()
        devices = (registry.configuration.devices.get(name) for name in success.devices)
        return {method_of(device, registry.metadata(device.agent)) for device in devices if device is not None}

    def _is_member(self, success: Success) -> bool:
        return success.target in self._cluster.members and self._cluster.incarnations[success.target] == success.life

    def _is_reachable(self, success: Success) -> bool:
        """Return True if the fenced incarnation is a member, or a stonithd is connected that may belong to it."""
        if success.target in self._cluster.members:
            return self._is_member(success)
        return success.target in self._connected_at

    def _has_returned(self, success: Success) -> bool:
        since = self._cluster.joined_at if success.target in self._cluster.members else self._connected_at
        return success.target in since and since[success.target] > success.requested_at

    def _ask(self, key: str) -> None:
        target = self._checks[key].success.target
        question = RunDevice(key=key, device=ROLL_CALL, action="on", target=target, timeout_ms=0)
        self._outbox.send(Remote(target, "stonithd"), question)

    # Events ----------------------------------------------------------------------------------------------------------

    def on_heartbeat_connected(self) -> None:
        """Forget the peers of the previous heartbeat, which reports none as disconnected."""
        self._connected_at.clear()

    def on_peer_status(self, node: str, *, is_up: bool) -> None:
        if is_up:
            self._connected_at[node] = self._outbox.now
        else:
            self._connected_at.pop(node, None)
        self.review()

    def review(self) -> None:
        """After a change of the members or peers: pass the checks of unreachable targets, and ask the others again."""
        for key, check in list(self._checks.items()):
            if key in self._checks and check.on_verdict is not None and not self._is_reachable(check.success):
                self._pass(key)
            if key in self._checks and check.success.target in self._connected_at:
                self._ask(key)

    def on_question(self, question: RunDevice, node: str) -> None:
        answer = DeviceRan(key=question.key, ok=False, lives=tuple(sorted(self._cluster.own_lives)))
        self._outbox.send(Remote(node, "stonithd"), answer)

    def on_answer(self, answer: DeviceRan, node: str) -> None:
        """Judge the target's answer. One that names no incarnation leaves the decision to the membership."""
        check = self._checks.get(answer.key)
        if check is None or check.success.target != node:
            return
        is_member = self._is_member(check.success)
        if check.success.life in (answer.lives or ()) or (answer.lives is None and is_member):
            self._fail(answer.key)
        elif answer.lives or (node in self._cluster.members and not is_member):
            self._pass(answer.key)
            self._checks.pop(answer.key, None)
        elif answer.lives == () and not is_member:
            self._pass(answer.key)  # it has booted, and may need long to join

    def on_timer(self, key: str) -> None:
        check = self._checks.get(key)
        if check is None or check.on_verdict is None:
            return  # the timer fired just before it was disarmed
        if check.has_returned:
            self._fail(key)
        else:
            self._pass(key)

    # Verdicts --------------------------------------------------------------------------------------------------------

    def _pass(self, key: str) -> None:
        """Let the fencing succeed, unless it has. Keep the latest check of each target, for an answer that is late."""
        check = self._checks[key]
        on_verdict, check.on_verdict = check.on_verdict, None
        if on_verdict is None:
            return
        self._outbox.disarm(key)
        self._checks = {
            name: each
            for name, each in self._checks.items()
            if each.on_verdict or each.success.target != check.success.target or (each is check and check.is_power)
        }
        on_verdict("")

    def _fail(self, key: str) -> None:
        check = self._checks.pop(key)
        if check.on_verdict is None:
            self._report_late(key, check.success)
            return
        self._outbox.disarm(key)
        check.on_verdict(_still_running(check.success.target))

    def _report_late(self, key: str, success: Success) -> None:
        """Announce the failure of a fencing that has already been announced as a success."""
        target, action, node, at_s = success.target, success.action, self._cluster.node, self._cluster.unix_s
        reason = f"{','.join(success.devices)} on {node}: {_still_running(target)}"
        text = f"{action} of {target} has failed after all, and its resources may have run twice: {reason}"
        self._outbox.log("error", text, FencingFailed(target))
        fenced = Fenced(
            request_id=key, target=target, action=action, ok=False, life=success.life, executor=node, reason=reason,
            at_s=at_s,
        )  # fmt: skip
        event = FenceEvent(
            target=target, action=action, client="stonithd", origin=node, device="", executor=node, state="failed",
            at_s=at_s, reason=reason,
        )  # fmt: skip
        self._outbox.send(CRMD, fenced)
        self._outbox.send(EVERY_STONITHD, FenceReport(fenced=fenced, event=event))
        self._log.add(event)


def _still_running(target: str) -> str:
    return f"the agent reported success, but {target} is still running and has not rebooted"
