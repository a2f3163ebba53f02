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
from ha.machine import Effect, Execute, Instant, Local, Note, Remote, Send
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.history import FenceLog
from ha.stonith.core.leader import EVERY_STONITHD, Leader
from ha.stonith.core.registry import Registry
from ha.stonith.core.self_fencing import SelfFencing, Wait
from ha.stonith.model.device import FENCE_WATCHDOG, Device
from ha.stonith.model.execution import FAILURE, DropFenceJob, FenceAgentResult, KeepFenceRecord
from ha.stonith.model.records import OUTCOMES, Outcomes, Ticket, decode, encode
from ha.stonith.msg import DeviceRan, Fenced, FenceEvent, FenceReport, RunDevice

CRMD = Local("crmd")
MAX_OUTCOMES = 100
ADOPTED_TIMEOUT_MS = 300_000
"""How long an adopted fence is waited for; its runner enforces the real limit."""


class Orders:
    def __init__(
        self, *, node: str, registry: Registry, leader: Leader, log: FenceLog, hands: Callable[[], Executor],
        self_fencing: SelfFencing,
    ) -> None:  # fmt: skip
        self._node = node
        self._registry = registry
        self._leader = leader
        self._log = log
        self._hands = hands
        self._self_fencing = self_fencing
        self._outcomes: OrderedDict[str, DeviceRan] = OrderedDict()
        self._adopted: dict[str, RunDevice | None] = {}
        """Keys of an earlier stonithd's fences that are awaited, with the order if it has come again."""
        self._joined: dict[tuple[str, str, str, str, bool], dict[str, str]] = {}
        """By device, action, target and its life, and whether a person wants it: orders of other leaders that the fence
        under way answers too, with who gave them. The next DC asks again for the fence of the one before."""

    # After a restart -------------------------------------------------------------------------------------------------

    def restore(self, data: bytes) -> None:
        """Raises RecordError."""
        for outcome in decode(data, Outcomes).newest_last:
            self._outcomes[outcome.key] = outcome

    def adopt(self, job: str, ticket: Ticket, now: Instant) -> list[Effect]:
        """A fence that an earlier stonithd had begun is awaited."""
        if ticket.key in self._outcomes:
            return [Execute(f"drop {job}", DropFenceJob(job=job))]
        task = Task(
            kind="fence", key=ticket.key, device=Device(ticket.device, ""), action=ticket.action, target=ticket.target,
            timeout_ms=ADOPTED_TIMEOUT_MS, requester=ticket.requester, on_end=_nothing,
        )  # fmt: skip
        task.on_end = lambda result, at: self._adopted_ended(task, result, at)
        self._adopted[ticket.key] = None
        text = f"resuming {ticket.action} of {ticket.target} by {ticket.device}, begun before the restart"
        return [Note("notice", text), *self._hands().adopt(job, task, now)]

    def _adopted_ended(self, task: Task, result: FenceAgentResult, now: Instant) -> list[Effect]:
        """One that had never begun is begun now, if it was asked for again meanwhile."""
        effects = self._ended(task.key, task.requester, self._checked(task, result), now, task.job)
        order = self._adopted.pop(task.key, None)
        return effects + self.run(order, task.requester, now) if order and result.fate == "revoked" else effects

    # An order --------------------------------------------------------------------------------------------------------

    def run(self, order: RunDevice, requester: str, now: Instant) -> list[Effect]:
        done = self._outcomes.get(order.key)
        if done is not None:
            return self._tell(requester, done, now)
        under_way = self._hands().find(order.key) or self._self_fencing.find(order.key)
        if under_way is not None:
            under_way.requester = requester
            if order.key in self._adopted:
                self._adopted[order.key] = order
            return []
        refusal = self._refusal(order)
        if refusal:
            return self._tell(requester, DeviceRan(key=order.key, ok=False, reason=refusal), now)
        device = self._registry.device(order.device)
        assert device is not None
        life = self._leader.lives.get(order.target, "")
        if device.agent == FENCE_WATCHDOG:
            return self._await_watchdog(order, requester, life, now)
        return self._call_or_join(order, device, requester, life, now)

    def _call_or_join(self, order: RunDevice, device: Device, requester: str, life: str, now: Instant) -> list[Effect]:
        what = (order.device, order.action, order.target, life, order.view is None)
        if what in self._joined:
            self._joined[what][order.key] = requester
            return []
        self._joined[what] = {}
        task = Task(
            kind="fence", key=order.key, device=device, action=order.action, target=order.target,
            timeout_ms=max(1, order.timeout_ms), requester=requester, on_end=_nothing,
        )  # fmt: skip

        def on_end(result: FenceAgentResult, at: Instant) -> list[Effect]:
            result = self._checked(task, result)
            joined = self._joined.pop(what)  # first: our own leader may at once ask for the same in its next level
            effects = self._speak_for_leader(order, task.requester, life, result, at)
            effects += self._ended(task.key, task.requester, result, at, task.job)
            for key, other in joined.items():
                effects += self._ended(key, other, result, at)
            return effects

        was_lost = order.view is not None and order.target not in self._leader.members

        def why_not() -> str:
            """Of many fences, or with a delay, one has its turn when the target may have come back by itself."""
            return f"{order.target} is a member again" if was_lost and order.target in self._leader.members else ""

        task.on_end, task.why_not = on_end, why_not
        if self._registry.may_hit_another(device, order.target):
            return self._list_first(task, now)
        return self._hands().submit(task, now)

    def _list_first(self, fence: Task, now: Instant) -> list[Effect]:
        """Our list may be of yesterday. The new one takes of the time of the fence, and goes by its key."""

        def on_end(result: FenceAgentResult, at: Instant) -> list[Effect]:
            if fence.device != self._registry.device(fence.device.id):
                reason = "the device's configuration has changed meanwhile"
            elif not result.ok:
                reason = f"the device cannot list its targets: {result.reason}"
            else:
                self._registry.listed(fence.device.id, result.output)
                if not self._registry.may_hit_another(fence.device, fence.target):
                    fence.timeout_ms = max(1, fence.timeout_ms - (at - now))
                    return self._hands().submit(fence, at)
                reason = f"the device does not list {fence.target}"
            return fence.on_end(FenceAgentResult(ok=False, fate="error", reason=reason), at)

        return self._hands().submit(replace(fence, kind="list", action="list", target="", on_end=on_end), now)

    def _await_watchdog(self, order: RunDevice, requester: str, life: str, now: Instant) -> list[Effect]:
        def on_end(wait: Wait, result: FenceAgentResult, at: Instant) -> list[Effect]:
            spoken = self._speak_for_leader(order, wait.requester, life, result, at)
            return [*spoken, *self._ended(order.key, wait.requester, result, at)]

        return self._self_fencing.begin(order, requester, on_end, now)

    def _refusal(self, order: RunDevice) -> str:
        newest = self._leader.newest_view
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

    def _speak_for_leader(
        self, order: RunDevice, leader: str, life: str, result: FenceAgentResult, now: Instant
    ) -> list[Effect]:
        """`life`: the target's when the order came. One that has begun another since is not known to be down (P1)."""
        is_silent = leader == order.target or leader not in self._leader.members
        is_back = self._leader.lives.get(order.target, "") != life
        if not (result.ok and order.confirms and is_silent) or is_back or leader == self._node:
            return []
        at_s = (now + self._leader.wall_offset_ms) // 1000
        told = Fenced(
            request_id=order.key, target=order.target, action=order.action, ok=True, life=life,
            device=order.device, executor=self._node, at_s=at_s, exec_ms=result.exec_ms,
        )  # fmt: skip
        event = FenceEvent(
            target=order.target, action=order.action, client="stonithd", origin=leader, device=order.device,
            executor=self._node, state="success", at_s=at_s, cause=order.cause,
        )  # fmt: skip
        text = f"{order.action} of {order.target} for {leader} confirmed by {order.device} on {self._node}"
        note = Note("notice", text, None if order.action == "on" else NodeFenced(order.target))
        report = Send(EVERY_STONITHD, FenceReport(fenced=told, event=event))
        return [note, Send(CRMD, told), report, *self._log.add(event), *self._switch_on(order, now)]

    def _switch_on(self, off: RunDevice, now: Instant) -> list[Effect]:
        """The second half of a reboot whose leader is gone."""
        effects: list[Effect] = []
        for device in off.then_on:
            on = replace(off, key=f"{off.key} {device} on", device=device, action="on", view=None, confirms=False)
            effects += self.run(on, self._node, now)
        return effects

    def _ended(self, key: str, requester: str, result: FenceAgentResult, now: Instant, job: str = "") -> list[Effect]:
        """What was revoked never ran, and may be asked for again."""
        if result.fate == "revoked":
            return [Execute(f"drop {job}", DropFenceJob(job=job))]
        outcome = DeviceRan(key=key, ok=result.ok, reason=result.reason, exec_ms=result.exec_ms)
        self._outcomes[key] = outcome
        if len(self._outcomes) > MAX_OUTCOMES:
            self._outcomes.popitem(last=False)
        kept = KeepFenceRecord(name=OUTCOMES, data=encode(Outcomes(list(self._outcomes.values()))), drop=job)
        return [*self._tell(requester, outcome, now), Execute(f"keep {job or key}", kept)]

    def _tell(self, requester: str, outcome: DeviceRan, now: Instant) -> list[Effect]:
        if requester == self._node:
            return self._leader.ran(outcome, self._node, now)
        return [Send(Remote(requester, "stonithd"), outcome)]


def _nothing(result: FenceAgentResult, now: Instant) -> list[Effect]:
    raise AssertionError("replaced before use")
