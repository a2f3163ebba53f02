# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps of a fence that this node carries out, for a leader here or elsewhere.

    RunDevice ──► refused, done before, under way, or a task of the device ──► told, recorded, dropped: in this order

A leader that is itself the target, or has left, tells nobody that the fence is confirmed: the executor does.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable

from msgspec.structs import replace

from ha.log_events import NodeFenced
from ha.machine import Execute, Outbox, Remote
from ha.stonith.core.cluster import CRMD, EVERY_STONITHD, Cluster
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.history import FenceLog
from ha.stonith.core.registry import Registry
from ha.stonith.core.self_fencing import SelfFencing, Wait
from ha.stonith.model.device import FENCE_WATCHDOG, Device
from ha.stonith.model.execution import FAILURE, DropFenceJob, FenceAgentResult, KeepFenceRecord
from ha.stonith.model.records import OUTCOMES, Outcomes, Ticket, decode, encode
from ha.stonith.msg import DeviceRan, Fenced, FenceEvent, FenceReport, RunDevice

MAX_OUTCOMES = 100
ADOPTED_TIMEOUT_MS = 300_000
"""How long an adopted fence is waited for; its runner enforces the real limit."""


class Orders:
    def __init__(
        self,
        outbox: Outbox,
        cluster: Cluster,
        registry: Registry,
        log: FenceLog,
        executor: Executor,
        self_fencing: SelfFencing,
    ) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._local_listener: Callable[[DeviceRan, str], None] | None = None
        self._log = log
        self._executor = executor
        self._self_fencing = self_fencing
        self._outcomes: OrderedDict[str, DeviceRan] = OrderedDict()
        self._adopted: dict[str, RunDevice | None] = {}
        """Keys of an earlier stonithd's fences that are awaited, with the order if it has come again."""
        self._joined: dict[tuple[str, str, str, str, bool], dict[str, str]] = {}
        """By device, action, target and its life, and whether a person wants it: orders of other leaders that the fence
        under way answers too, with who gave them. The next DC asks again for the fence of the one before."""

    def subscribe(self, listener: Callable[[DeviceRan, str], None]) -> None:
        """Register the function that receives the result and the node name of each call that this node requested."""
        self._local_listener = listener

    # After a restart -------------------------------------------------------------------------------------------------

    def restore(self, data: bytes) -> None:
        """Raises RecordError."""
        for outcome in decode(data, Outcomes).newest_last:
            self._outcomes[outcome.key] = outcome

    def adopt(self, job: str, ticket: Ticket) -> None:
        """A fence that an earlier stonithd had begun is awaited."""
        if ticket.key in self._outcomes:
            self._outbox.emit(Execute(f"drop {job}", DropFenceJob(job=job)))
            return
        task = Task(
            kind="fence", key=ticket.key, device=Device(ticket.device, ""), action=ticket.action, target=ticket.target,
            timeout_ms=ADOPTED_TIMEOUT_MS, requester=ticket.requester, on_end=_nothing,
        )  # fmt: skip
        task.on_end = lambda result: self._adopted_ended(task, result)
        self._adopted[ticket.key] = None
        text = f"resuming {ticket.action} of {ticket.target} by {ticket.device}, begun before the restart"
        self._outbox.log("notice", text)
        self._executor.adopt(job, task)

    def _adopted_ended(self, task: Task, result: FenceAgentResult) -> None:
        """One that had never begun is begun now, if it was asked for again meanwhile."""
        self._ended(task.key, task.requester, self._checked(task, result), task.job)
        order = self._adopted.pop(task.key, None)
        if order and result.fate == "revoked":
            self.run(order, task.requester)

    # An order --------------------------------------------------------------------------------------------------------

    def run(self, order: RunDevice, requester: str) -> None:
        done = self._outcomes.get(order.key)
        if done is not None:
            self._tell(requester, done)
            return
        under_way = self._executor.find(order.key) or self._self_fencing.find(order.key)
        if under_way is not None:
            under_way.requester = requester
            if order.key in self._adopted:
                self._adopted[order.key] = order
            return
        refusal = self._refusal(order)
        if refusal:
            self._tell(requester, DeviceRan(key=order.key, ok=False, reason=refusal))
            return
        device = self._registry.device(order.device)
        assert device is not None
        life = self._cluster.incarnations.get(order.target, "")
        if device.agent == FENCE_WATCHDOG:
            self._await_watchdog(order, requester, life)
            return
        self._call_or_join(order, device, requester, life)

    def _call_or_join(self, order: RunDevice, device: Device, requester: str, life: str) -> None:
        what = (order.device, order.action, order.target, life, order.view is None)
        if what in self._joined:
            self._joined[what][order.key] = requester
            return
        self._joined[what] = {}
        task = Task(
            kind="fence", key=order.key, device=device, action=order.action, target=order.target,
            timeout_ms=max(1, order.timeout_ms), requester=requester, on_end=_nothing,
        )  # fmt: skip

        def on_end(result: FenceAgentResult) -> None:
            result = self._checked(task, result)
            joined = self._joined.pop(what)  # first: our own leader may at once ask for the same in its next level
            self._speak_for_leader(order, task.requester, life, result)
            self._ended(task.key, task.requester, result, task.job)
            for key, other in joined.items():
                self._ended(key, other, result)

        was_lost = order.view is not None and order.target not in self._cluster.members

        def why_not() -> str:
            """Of many fences, or with a delay, one has its turn when the target may have come back by itself."""
            return f"{order.target} is a member again" if was_lost and order.target in self._cluster.members else ""

        task.on_end, task.why_not = on_end, why_not
        if self._registry.may_hit_another(device, order.target):
            self._list_first(task)
            return
        self._executor.submit(task)

    def _list_first(self, fence: Task) -> None:
        """Our list may be of yesterday. The new one takes of the time of the fence, and goes by its key."""

        submitted_at = self._outbox.now

        def on_end(result: FenceAgentResult) -> None:
            if fence.device != self._registry.device(fence.device.id):
                reason = "the device's configuration has changed meanwhile"
            elif not result.ok:
                reason = f"the device cannot list its targets: {result.reason}"
            else:
                self._registry.listed(fence.device.id, result.output)
                if not self._registry.may_hit_another(fence.device, fence.target):
                    fence.timeout_ms = max(1, fence.timeout_ms - (self._outbox.now - submitted_at))
                    self._executor.submit(fence)
                    return
                reason = f"the device does not list {fence.target}"
            fence.on_end(FenceAgentResult(ok=False, fate="error", reason=reason))

        self._executor.submit(replace(fence, kind="list", action="list", target="", on_end=on_end))

    def _await_watchdog(self, order: RunDevice, requester: str, life: str) -> None:
        def on_end(wait: Wait, result: FenceAgentResult) -> None:
            self._speak_for_leader(order, wait.requester, life, result)
            self._ended(order.key, wait.requester, result)

        self._self_fencing.begin(order, requester, on_end)

    def _refusal(self, order: RunDevice) -> str:
        newest = self._cluster.newest_view
        if order.view is not None and newest is not None and order.view < newest:
            return f"refused: view {order.view.instance} is older than {newest.instance}"
        if order.target == self._node and order.action != "on":
            return "refused: a node cannot execute its own fencing"
        device = self._registry.device(order.device)
        if device is None:
            return f"device {order.device} is unknown on this node"
        if not device.may_run_on(self._node):
            return f"device {order.device} may not be used on this node"
        return self._registry.sbd_objection(order.device, order.target, order.action)

    # Its end ---------------------------------------------------------------------------------------------------------

    def _checked(self, fence: Task, result: FenceAgentResult) -> FenceAgentResult:
        """Turn the agent's success into a failure if the target has reported meanwhile that it runs no sbd."""
        objection = self._registry.sbd_objection(fence.device.id, fence.target, fence.action) if result.ok else ""
        return replace(result, ok=False, rc=FAILURE, reason=objection) if objection else result

    def _speak_for_leader(self, order: RunDevice, leader: str, life: str, result: FenceAgentResult) -> None:
        """`life`: the target's when the order came. One that has begun another since is not known to be down (P1)."""
        is_silent = leader == order.target or leader not in self._cluster.members
        is_back = self._cluster.incarnations.get(order.target, "") != life
        if not (result.ok and order.confirms and is_silent) or is_back or leader == self._node:
            return
        at_s = self._cluster.unix_s
        told = Fenced(
            request_id=order.key, target=order.target, action=order.action, ok=True, life=life,
            device=order.device, executor=self._node, at_s=at_s, exec_ms=result.exec_ms,
        )  # fmt: skip
        event = FenceEvent(
            target=order.target, action=order.action, client="stonithd", origin=leader, device=order.device,
            executor=self._node, state="success", at_s=at_s, cause=order.cause,
        )  # fmt: skip
        text = f"{order.action} of {order.target} for {leader} confirmed by {order.device} on {self._node}"
        self._outbox.log("notice", text, None if order.action == "on" else NodeFenced(order.target))
        self._outbox.send(CRMD, told)
        self._outbox.send(EVERY_STONITHD, FenceReport(fenced=told, event=event))
        self._log.add(event)
        self._switch_on(order)

    def _switch_on(self, off: RunDevice) -> None:
        """The second half of a reboot whose leader is gone."""
        for device in off.then_on:
            on = replace(off, key=f"{off.key} {device} on", device=device, action="on", view=None, confirms=False)
            self.run(on, self._node)

    def _ended(self, key: str, requester: str, result: FenceAgentResult, job: str = "") -> None:
        """What was revoked never ran, and may be asked for again."""
        if result.fate == "revoked":
            self._outbox.emit(Execute(f"drop {job}", DropFenceJob(job=job)))
            return
        outcome = DeviceRan(key=key, ok=result.ok, reason=result.reason, exec_ms=result.exec_ms)
        self._outcomes[key] = outcome
        if len(self._outcomes) > MAX_OUTCOMES:
            self._outcomes.popitem(last=False)
        kept = KeepFenceRecord(name=OUTCOMES, data=encode(Outcomes(list(self._outcomes.values()))), drop=job)
        self._tell(requester, outcome)
        self._outbox.emit(Execute(f"keep {job or key}", kept))

    def _tell(self, requester: str, outcome: DeviceRan) -> None:
        if requester == self._node:
            assert self._local_listener is not None
            self._local_listener(outcome, self._node)
            return
        self._outbox.send(Remote(requester, "stonithd"), outcome)


def _nothing(result: FenceAgentResult) -> None:
    raise AssertionError("replaced before use")
