# SPDX-License-Identifier: GPL-2.0-or-later
"""Executes the steps of a fencing that a coordinator, on this node or another, has assigned to this node.

A RunDevice message is answered from an earlier result, joined to an equal pending call, refused, or queued for its
device. A result is sent, then saved, and only then is its job dropped, so a restart never repeats the call.

A step is held briefly while this node reads its agent's metadata, which decides the host check and the parameter that
names the target. An unfencing is also held until this node has the DC's configuration (`registry`).

If the coordinator is the target or has left the cluster, it cannot announce the fencing. This node then does so.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.msg import Version
from ha.lib.log_events import NodeFenced
from ha.lib.machine import Execute, Instant, Outbox, Remote
from ha.stonith.core.cluster import CRMD, EVERY_STONITHD, Cluster
from ha.stonith.core.executor import Executor, Priority, Task
from ha.stonith.core.history import FenceLog
from ha.stonith.core.host_checks import HostCheck, HostChecks
from ha.stonith.core.registry import Registry
from ha.stonith.core.self_fencing import SelfFencing, Wait
from ha.stonith.core.survivors import Success
from ha.stonith.core.verdicts import Verdicts
from ha.stonith.model.device import FENCE_WATCHDOG, Device
from ha.stonith.model.execution import FAILURE, DropFenceJob, FenceAgentResult, KeepFenceRecord
from ha.stonith.model.plan import may_execute_own
from ha.stonith.model.records import OUTCOMES, Outcomes, Ticket, decode, encode
from ha.stonith.msg import DeviceRan, FenceAction, Fenced, FenceEvent, FenceReport, RunDevice

MAX_OUTCOMES = 100
"""The number of results that are kept for repeated requests."""
ADOPTED_TIMEOUT_MS = 300_000
"""How long an adopted fencing job is waited for. Its runner enforces the real timeout."""


class Call(Struct, frozen=True):
    """What two requests must have in common for one agent call to answer both."""

    device: str
    action: FenceAction
    target: str
    incarnation: str
    is_of_operator: bool
    cib_version: Version | None
    """The configuration with which the DC wants the target unfenced."""


class DeviceCalls:
    def __init__(
        self,
        outbox: Outbox,
        cluster: Cluster,
        registry: Registry,
        log: FenceLog,
        executor: Executor,
        host_checks: HostChecks,
        self_fencing: SelfFencing,
        verdicts: Verdicts,
    ) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._local_listener: Callable[[DeviceRan, str], None] | None = None
        self._log = log
        self._executor = executor
        self._host_checks = host_checks
        self._self_fencing = self_fencing
        self._verdicts = verdicts
        self._outcomes: OrderedDict[str, DeviceRan] = OrderedDict()
        self._adopted: dict[str, RunDevice | None] = {}
        """The keys of the previous stonithd's running jobs, each with its request if that was received again."""
        self._held: dict[str, tuple[RunDevice, str]] = {}
        """The steps that wait for the configuration or their agent's metadata, by key, each with its coordinator."""
        self._joined: dict[Call, dict[str, str]] = {}
        """The requests (key and coordinator) that a pending call also answers, since a new DC repeats its
        predecessor's. A call that was cancelled has no entry.
        """

    def subscribe(self, listener: Callable[[DeviceRan, str], None]) -> None:
        """Register the function that receives the result and the node name of each call that this node requested."""
        self._local_listener = listener

    # After a restart -------------------------------------------------------------------------------------------------

    def restore(self, data: bytes) -> None:
        """Load the results that the previous stonithd saved. Raises RecordError."""
        for outcome in decode(data, Outcomes).newest_last:
            self._outcomes[outcome.key] = outcome

    def adopt(self, job: str, ticket: Ticket) -> None:
        """Wait for a fencing job of the previous stonithd, or drop it if its result was already saved."""
        if ticket.key in self._outcomes:
            self._outbox.emit(Execute(f"drop {job}", DropFenceJob(job=job)))
            return
        task = Task(
            kind="fence", key=ticket.key, device=Device(ticket.device, ""), action=ticket.action, target=ticket.target,
            timeout_ms=ADOPTED_TIMEOUT_MS, requester=ticket.requester, on_end=_nothing, priority=Priority.FENCING,
        )  # fmt: skip
        task.on_end = lambda result: self._on_adopted_job_ended(task, result)
        self._adopted[ticket.key] = None
        text = f"resuming {ticket.action} of {ticket.target} by {ticket.device}, begun before the restart"
        self._outbox.log("notice", text)
        self._executor.adopt(job, task)

    def _on_adopted_job_ended(self, task: Task, result: FenceAgentResult) -> None:
        """Report the result of an adopted job. If its agent never started and the request came again, run it now."""
        self._report_result(task.key, task.requester, self._checked(task, result), task.job)
        step = self._adopted.pop(task.key, None)
        if step and result.fate == "revoked":
            self.run(step, task.requester)

    # Requests --------------------------------------------------------------------------------------------------------

    def run(self, step: RunDevice, requester: str) -> None:
        """Execute one step for the coordinator `requester`, unless it is done, pending or not allowed."""
        self._held.pop(step.key, None)
        done = self._outcomes.get(step.key)
        if done is not None:
            self._send_result(requester, done)
            return
        pending = self._executor.find(step.key) or self._self_fencing.find(step.key)
        if pending is not None:
            pending.requester = requester
            if step.key in self._adopted:
                self._adopted[step.key] = step
            return
        if (wait_until := self._registry.await_version(step.cib_version)) > self._outbox.now:
            self._held[step.key] = (step, requester)
            self._outbox.arm_at("held", wait_until)
            return
        refusal = self._refusal(step)
        if refusal:
            self._send_result(requester, DeviceRan(key=step.key, ok=False, reason=refusal))
            return
        device = self._registry.device(step.device)
        assert device is not None
        incarnation = self._incarnation(step)
        if device.agent == FENCE_WATCHDOG:
            self._await_watchdog(step, requester, incarnation)
            return
        if wait_ms := self._registry.metadata_wait_ms(device.agent):
            self._held[step.key] = (step, requester)
            self._outbox.arm_in(f"metadata {device.agent}", wait_ms)
            return
        self._call_or_join(step, device, requester, incarnation)

    def run_held(self) -> None:
        """Treat each held step as if it had just arrived, so that it is checked against the present view."""
        for step, requester in list(self._held.values()):
            self.run(step, requester)

    def cancel(self, target: str) -> None:
        """Let no pending step call an agent to fence a target that an operator has confirmed as off.

        A queued or delayed call fails when its turn comes. A running agent is not killed, because that could leave a
        reboot half done, but it is not retried.
        """

        def is_cancelled(step: Call | RunDevice | None) -> bool:
            return step is not None and step.target == target and step.action != "on"

        self._joined = {call: joined for call, joined in self._joined.items() if not is_cancelled(call)}
        self._held = {key: held for key, held in self._held.items() if not is_cancelled(held[0])}
        self._adopted = {key: None if is_cancelled(step) else step for key, step in self._adopted.items()}
        self._self_fencing.cancel(target)

    def _incarnation(self, step: RunDevice) -> str:
        """Return the target's latest known incarnation. For a remote node that is the session that the step names."""
        return step.remote.session if step.remote else self._cluster.incarnations.get(step.target, "")

    def _call_or_join(self, step: RunDevice, device: Device, requester: str, incarnation: str) -> None:
        """Queue the agent call, or let an equal pending call answer this request too."""
        what = Call(step.device, step.action, step.target, incarnation, step.view is None, step.cib_version)
        if what in self._joined:
            self._joined[what][step.key] = requester
            return
        joined = self._joined[what] = {}
        began = self._outbox.now
        task = Task(
            kind="fence", key=step.key, device=device, action=step.action, target=step.target,
            timeout_ms=max(1, step.timeout_ms), requester=requester, on_end=_nothing, skips_delays=step.skips_delays,
            skips_random_delay=step.skips_random_delay, priority=Priority.FENCING, view=step.view,
        )  # fmt: skip

        def on_end(result: FenceAgentResult) -> None:
            result = self._checked(task, result)
            # First, because the local coordinator may request the same call again at once.
            if self._joined.get(what) is joined:
                del self._joined[what]
            self._announce_for_coordinator(step, task.requester, incarnation, began, result)
            self._report_result(task.key, task.requester, result, task.job)
            for key, other in joined.items():
                self._report_result(key, other, result)

        was_lost = step.target not in self._cluster.members

        def skip_reason() -> str:
            """Return a reason to skip a cancelled call, or the DC's call for a target that has joined meanwhile."""
            if self._joined.get(what) is not joined:
                reason = f"{step.target} was confirmed as off"
                self._outbox.log("info", f"{step.action} of {step.target} by {step.device} is cancelled: {reason}")
                return reason
            if step.view is None or step.target not in self._cluster.members:
                return ""
            has_joined = was_lost or self._cluster.joined_at[step.target] > began
            return f"{step.target} is a member again" if has_joined else ""

        task.on_end, task.skip_reason = on_end, skip_reason

        def on_key_checked(reason: str) -> None:
            if reason:
                on_end(FenceAgentResult(ok=False, fate="error", reason=reason))
            else:
                self._executor.submit(task)

        def on_checked(reason: str) -> None:
            if reason:
                on_end(FenceAgentResult(ok=False, fate="unable", reason=reason))
            elif device.removes_key(step.action) and not self._log.is_fenced_by(device.id, step.target):
                self._host_checks.check_key(replace(check, on_answer=on_key_checked))
            else:
                self._executor.submit(task)

        check = HostCheck(
            key=step.key, device=device, target=step.target, action=step.action, timeout_ms=task.timeout_ms,
            is_urgent=True, on_answer=on_checked,
        )  # fmt: skip
        self._host_checks.begin(check)

    def _await_watchdog(self, step: RunDevice, requester: str, incarnation: str) -> None:
        """Execute a step of fence_watchdog by waiting until the target's watchdog must have reset it."""

        def on_end(wait: Wait, result: FenceAgentResult) -> None:
            self._announce_for_coordinator(step, wait.requester, incarnation, wait.begun, result)
            self._report_result(step.key, wait.requester, result)

        self._self_fencing.begin(step, requester, on_end)

    def _refusal(self, step: RunDevice) -> str:
        """Return the reason why this node must not execute the step, or ""."""
        newest = self._cluster.newest_view
        if step.view is not None and newest is not None and step.view < newest:
            return f"refused: view {step.view.instance} is older than {newest.instance}"
        if step.target == self._node and not may_execute_own(step.target, step.action, self._cluster.members):
            return "refused: a node executes its own fencing only if it is the only member"
        device = self._registry.device(step.device)
        if device is None:
            return f"device {step.device} is unknown on this node"
        if not device.may_run_on(self._node):
            return f"device {step.device} may not be used on this node"
        return self._registry.objection(step.device, step.target, step.action)

    # Results ---------------------------------------------------------------------------------------------------------

    def _checked(self, fence: Task, result: FenceAgentResult) -> FenceAgentResult:
        """Turn the agent's success into a failure if a report has shown meanwhile that sbd misses the message."""
        if not result.ok:
            return result
        objection = self._registry.objection(fence.device.id, fence.target, fence.action, has_run=True)
        return replace(result, ok=False, rc=FAILURE, reason=objection) if objection else result

    def _announce_for_coordinator(
        self, step: RunDevice, coordinator: str, incarnation: str, began: Instant, result: FenceAgentResult
    ) -> None:
        """Announce a successful fencing to all nodes if its coordinator is the target or has left the cluster.

        `incarnation` is the target's at the time of the request. A target that has rejoined since is not known to be
        down, so nothing is announced. Neither is the fencing of a target that is still running.
        """
        is_silent = coordinator == step.target or coordinator not in self._cluster.members
        is_back = self._incarnation(step) != incarnation
        if not (result.ok and step.confirms and is_silent) or is_back or coordinator == self._node:
            return

        def on_verdict(failure: str) -> None:
            if failure:
                self._outbox.log("error", f"{step.action} of {step.target} for {coordinator}: {step.device}: {failure}")
            elif self._incarnation(step) == incarnation:
                self._announce(step, coordinator, incarnation, result)
            if coordinator != step.target or not failure:
                self._switch_on(step)

        success = Success(
            target=step.target, life=incarnation, action=step.action, requested_at=began,
            devices=tuple(dict.fromkeys((*step.then_on, step.device))),
        )  # fmt: skip
        self._verdicts.check(success, on_verdict)

    def _announce(self, step: RunDevice, coordinator: str, incarnation: str, result: FenceAgentResult) -> None:
        at_s = self._cluster.unix_s
        fenced = Fenced(
            request_id=step.key, target=step.target, action=step.action, ok=True, life=incarnation,
            device=step.device, executor=self._node, at_s=at_s, exec_ms=result.exec_ms,
        )  # fmt: skip
        event = FenceEvent(
            target=step.target, action=step.action, client="stonithd", origin=coordinator, device=step.device,
            executor=self._node, state="success", at_s=at_s, exec_ms=result.exec_ms, cause=step.cause,
        )  # fmt: skip
        text = f"{step.action} of {step.target} for {coordinator} confirmed by {step.device} on {self._node}"
        self._outbox.log("notice", text, None if step.action == "on" else NodeFenced(step.target, result.exec_ms))
        self._outbox.send(CRMD, fenced)
        self._outbox.send(EVERY_STONITHD, FenceReport(fenced=fenced, event=event))
        self._log.add(event)

    def _switch_on(self, off: RunDevice) -> None:
        """Power the target on again after the "off" of a reboot whose coordinator is gone."""
        for device in off.then_on:
            on = replace(off, key=f"{off.key} {device} on", device=device, action="on", view=None, confirms=False)
            self.run(on, self._node)

    def _report_result(self, key: str, requester: str, result: FenceAgentResult, job: str = "") -> None:
        """Send the result to the coordinator and save it. A revoked job never ran, so it leaves no result."""
        if result.fate == "revoked":
            self._outbox.emit(Execute(f"drop {job}", DropFenceJob(job=job)))
            return
        outcome = DeviceRan(
            key=key, ok=result.ok, reason=result.reason, exec_ms=result.exec_ms, is_unable=result.fate == "unable",
            is_refused=result.fate == "refused",
        )  # fmt: skip
        self._outcomes[key] = outcome
        if len(self._outcomes) > MAX_OUTCOMES:
            self._outcomes.popitem(last=False)
        kept = KeepFenceRecord(name=OUTCOMES, data=encode(Outcomes(list(self._outcomes.values()))), drop=job)
        self._send_result(requester, outcome)
        self._outbox.emit(Execute(f"keep {job or key}", kept))

    def _send_result(self, requester: str, outcome: DeviceRan) -> None:
        """Deliver a result to the coordinator, which may be this node."""
        if requester == self._node:
            assert self._local_listener is not None
            self._local_listener(outcome, self._node)
            return
        self._outbox.send(Remote(requester, "stonithd"), outcome)


def _nothing(result: FenceAgentResult) -> None:
    raise AssertionError("replaced before use")
