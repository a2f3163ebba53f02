# SPDX-License-Identifier: GPL-2.0-or-later
"""What programs ask of a crmd. What only the DC can do is passed to it, by any node."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, TypeAlias

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.history import LAST_FAILURE, operation_key
from ha.cib.language.node_names import node_key
from ha.crm.core.context import Context
from ha.crm.core.waits import waits
from ha.crm.msg import (
    AddNode,
    Cleanup,
    Done,
    FailResource,
    GetState,
    Relay,
    Relayed,
    RemoveNode,
    State,
    Timeline,
    WatchTimeline,
)
from ha.lrm.msg import ForgetResource, OperationResult
from ha.machine import Client, Instant, Reply

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

Request: TypeAlias = GetState | Cleanup | FailResource | AddNode | RemoveNode | WatchTimeline
Answer: TypeAlias = State | Done | Timeline

RELAY_WAIT_MS = 5_000
MAX_RELAYED = 256
THE_DC = "dc"
"""As a node's name: whichever is DC now."""

RC_NO_DC, RC_NO_OBJECT, RC_REFUSED = 102, 105, 1
"""Exit codes of the tools: not connected, no such object, error."""


class Waiting(Struct):
    client: Client
    request: Request
    deadline: Instant


class Requests:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.waiting: dict[int, Waiting] = {}

    # From programs ---------------------------------------------------------------------------------------------------

    def asked(self, client: Client, request: Request) -> None:
        if not isinstance(request, WatchTimeline):
            request = replace(request, node=node_key(request.node))
        target = self._target(request)
        if target == self.context.node:
            self._answer_to(request, lambda answer: self.context.out.append(Reply(client, answer)))
        elif not target or target not in self.context.members():
            reason = "there is no DC" if not target else f"{target} is not a cluster member"
            self._refuse(client, request, reason)
        elif len(self.waiting) >= MAX_RELAYED:
            self._refuse(client, request, "too many pending requests; try again")
        else:
            serial = self.context.serial()
            self.waiting[serial] = Waiting(client, request, self.context.now + RELAY_WAIT_MS)
            self.context.tell(target, Relay(serial=serial, request=request))
            self.context.arm(f"requests/{serial}", RELAY_WAIT_MS)

    def _target(self, request: Request) -> str:
        if isinstance(request, GetState):
            if request.node == THE_DC and THE_DC not in self.context.nodes:
                return self.crmd.election.leader
            return request.node or self.context.node
        if isinstance(request, WatchTimeline):
            return self.crmd.election.leader or self.context.node
        return self.crmd.election.leader

    def _refuse(self, client: Client, request: Request, reason: str) -> None:
        answer: Answer
        if isinstance(request, GetState):
            answer = State(request_id=request.request_id, node=request.node, fsm="", dc=self.crmd.election.leader)
        else:
            answer = Done(request_id=request.request_id, rc=RC_NO_DC, reason=reason)
        self.context.out.append(Reply(client, answer))

    def relayed(self, sender: str, message: Relay) -> None:
        request = message.request

        def tell(answer: Answer) -> None:
            self.context.tell(sender, Relayed(serial=message.serial, answer=answer))

        if not isinstance(request, (GetState, WatchTimeline)) and not self.crmd.election.is_dc:
            tell(Done(request_id=request.request_id, rc=RC_NO_DC, reason=f"{self.context.node} is not DC"))
        else:
            self._answer_to(request, tell)

    def relay_answered(self, message: Relayed) -> None:
        waiting = self.waiting.pop(message.serial, None)
        if waiting is not None:
            self.context.disarm(f"requests/{message.serial}")
            self.context.out.append(Reply(waiting.client, message.answer))

    def fired(self, timer: str) -> None:
        waiting = self.waiting.pop(int(timer.partition("/")[2]), None)
        if waiting is not None:
            self._refuse(waiting.client, waiting.request, f"no reply within {RELAY_WAIT_MS} ms")

    def client_gone(self, client: Client) -> None:
        for serial in [s for s, w in self.waiting.items() if w.client == client]:
            del self.waiting[serial]
            self.context.disarm(f"requests/{serial}")

    # Answers ---------------------------------------------------------------------------------------------------------

    def _answer_to(self, request: Request, answer: Callable[[Answer], None]) -> None:
        """What only other nodes can say is answered when they have."""
        if isinstance(request, (AddNode, RemoveNode)) and self.crmd.ground.loaded:
            self.crmd.enrolment.ask(request, answer)
        else:
            answer(self._answer(request))

    def _answer(self, request: Request) -> Answer:
        if isinstance(request, GetState):
            return self.state(request.request_id)
        if isinstance(request, WatchTimeline):
            return Timeline(request_id=request.request_id, phases=list(self.crmd.timeline.phases))
        if not self.crmd.ground.loaded:
            return Done(request_id=request.request_id, rc=RC_NO_DC, reason="the DC is newly elected; try again")
        if isinstance(request, Cleanup):
            return self._clean_up(request)
        assert isinstance(request, FailResource)
        return self._fail(request)

    def state(self, request_id: str) -> State:
        return State(
            request_id=request_id,
            node=self.context.node,
            fsm=self.crmd.fsm.state,
            dc=self.crmd.election.leader,
            idle=self.crmd.scheduling.idle,
            transition_id=self.crmd.transition.number,
            version=self.crmd.ground.version,
            waits=waits(self.crmd),
            view=self.context.view.id if self.context.view else None,
            restart_loops=self.crmd.restarts.loops(self.context.now),
            is_backing_off=self.crmd.scheduling.resting,
        )

    def _clean_up(self, request: Cleanup) -> Done:
        """History and failures of a resource on a node, or of all; then the policy engine probes again."""
        copy = self.crmd.status.copy
        if request.node and request.node not in copy.nodes:
            return Done(request_id=request.request_id, rc=RC_NO_OBJECT, reason=f"unknown node {request.node}")
        touched, moving = 0, set()
        for node in [request.node] if request.node else sorted(copy.nodes):
            if not self.crmd.join.is_confirmed(node) and not copy.nodes[node].is_down:
                continue  # P1: what a lost node may still run is not forgotten before it is confirmed down
            names = [n for n in sorted(copy.nodes[node].resources) if _concerns(request.resource_id, n)]
            for name in names:
                if request.only_failed and not self._has_failed(node, name, request):
                    continue
                if self.crmd.migrations.concern(node, name):
                    moving.add(name)
                    continue
                touched += 1
                self._forget(node, name)
        self.crmd.failures.clear(request.resource_id, request.node, request.operation, request.interval_ms)
        self.crmd.scheduling.news(f"cleanup of {request.resource_id or 'all resources'}")
        if moving:
            reason = f"skipped {', '.join(sorted(moving))}: a migration is in progress; try again when it has ended"
            return Done(request_id=request.request_id, rc=RC_REFUSED, reason=reason)
        return Done(request_id=request.request_id, reason=f"cleared {touched} operation histories")

    def _has_failed(self, node: str, resource_id: str, request: Cleanup) -> bool:
        operations = self.crmd.status.copy.nodes[node].resources[resource_id].operations
        for number, entry in operations.items():
            if number.endswith(LAST_FAILURE) or entry.get("op-status") not in ("0", "-1"):
                if request.operation and entry.get("operation") != request.operation:
                    continue
                if request.interval_ms and entry.get("interval") != str(request.interval_ms):
                    continue
                return True
        return False

    def _forget(self, node: str, resource_id: str) -> None:
        self.crmd.status.forget_history(node, resource_id)
        self.crmd.restarts.clear(resource_id, node)
        if self.crmd.join.is_confirmed(node):
            self.crmd.clean_ups.order(
                node, ForgetResource(resource_id=resource_id, user_data=f"clean-up-{self.context.request_id()}")
            )

    def _fail(self, request: FailResource) -> Done:
        mine = self.crmd.status.copy.find(request.node, request.resource_id)
        if mine is None:
            return Done(
                request_id=request.request_id,
                rc=RC_NO_OBJECT,
                reason=f"{request.resource_id} has no history on {request.node}",
            )
        intervals = [int(e.get("interval", "0")) for e in mine.operations.values() if e.get("operation") == "monitor"]
        interval_ms = max(intervals, default=0)
        entry = mine.operations.get(operation_key(request.resource_id, "monitor", interval_ms), {})
        last = max((int(e.get("call-id", "0")) for e in mine.operations.values()), default=0)
        self.crmd.result(
            request.node,
            OperationResult(
                resource=mine.resource,
                operation="monitor",
                interval_ms=interval_ms,
                call_id=last + 1,
                rc=1,
                status="done",
                exit_reason="simulated failure",
                last_rc_change_s=self.context.unix_s(),
                user_data=entry.get("transition-key", f"0:0:0:{self.crmd.te_uuid}"),
            ),
        )
        return Done(request_id=request.request_id)


def _concerns(wanted: str, name: str) -> bool:
    """Whether a history entry belongs to the resource meant: instances of a unique clone are `name:0` and so on."""
    return not wanted or name == wanted or name.partition(":")[0] == wanted
