# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's side of a running transition: passes TE's requests to the nodes, and their results back.

An order is outstanding until its result is known. Orders for a node that is not joined wait for it, and end as failed
when it counts as lost. After a change of view the orders that still count are given again in the new view: a node
knows them by their transition key.

A start may take minutes. When there is news meanwhile it is awaited for PATIENCE_MS only, and after the loss of a node
not at all: the status tells what is under way, the transition ends, and the policy engine decides with that in view.
What it orders again is not done again: the node's LRM, or Fencing, lets the end of the first answer the second.
The policy engine's side is `ha.pe.core.actions.under_way`.

What an order may make active must not be started elsewhere when its node is lost before it answers, by this DC or by
another (P1). Fencing sees to that. Where there is none the status tells that the order was given before it is given.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.cib.language.history import OK, RUNNING_PROMOTED, operation_key
from ha.cib.language.values import is_true
from ha.crm.core.context import Context
from ha.crm.core.migrations import announcement
from ha.crm.core.vetoes import Vetoes
from ha.crm.model.history import has_ended, is_failure
from ha.crm.msg import JoinConfirm, Leave, Order, OrderDone, OrderSeen
from ha.lrm.msg import CancelOperation, ForgetResource, OperationResult, Resource, RunOperation
from ha.te.msg import AbortTransition, ActionDone, RequestAction, StartTransition, TransitionDone

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

ORDER_REPEAT_MS = 500
STOPS = frozenset({"stop", "demote"})
NO_LIMIT = 1 << 30
"""A batch-limit for who has to stop everything in time."""
MAKE_ACTIVE = frozenset({"start", "promote", "migrate_to"})
"""A migrate_from needs no record: its node expects the resource already."""
PATIENCE_MS = 500
"""Most operations end sooner, and a decision that knows their results is the better one."""
UNDISTURBED = frozenset({"start", "stop", "monitor", "migrate_to"})
"""Operations that go on while others are decided. Instances are promoted, demoted and notified of it in a sequence,
which is not cut in two for anything less than the loss of a node."""
DRAIN_MS = 120_000
"""After the loss of the tengine its orders are awaited this long at most before anything new is decided."""

What = RunOperation | CancelOperation | ForgetResource | Leave


class Outstanding(msgspec.Struct):
    """`seen`: the node has the order. `orphan`: the tengine that wanted it is gone. `recorded`: the status tells of it.
    `held`: it is given when that is committed, by the writes that it `awaits`; None while it has to be written yet.
    `then`: the migrate_to that it announces."""

    request: RequestAction
    what: What
    node: str
    seen: bool = False
    orphan: bool = False
    recorded: bool = False
    held: bool = False
    awaits: frozenset[str] | None = None
    then: RequestAction | None = None


class Transition:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.number = 0
        self.vetoes = Vetoes(crmd)
        self.running: int | None = None
        self.aborting = False
        self.has_found_active = False
        """A probe of this transition has: after a refresh, say."""
        self.outstanding: dict[str, Outstanding] = {}
        self.held: dict[str, Outstanding] = {}
        self.running_on: dict[tuple[str, str, str], RunOperation] = {}
        """What no transition waits for, by node, resource and operation. Until it ends the cluster is not at rest."""

    @property
    def busy(self) -> bool:
        return self.running is not None or bool(self.outstanding)

    @property
    def awaits_agents(self) -> bool:
        return any(isinstance(order.what, RunOperation) for order in self.outstanding.values())

    def forget(self) -> None:
        self.running, self.aborting, self.outstanding = None, False, {}
        self.running_on = {}
        self.vetoes.forget()
        for timer in ("transition/repeat", "transition/drain", "transition/patience"):
            self.context.disarm(timer)

    # The transition as a whole ---------------------------------------------------------------------------------------

    def start(self, graph: str) -> None:
        view = self.context.view
        assert view is not None and self.crmd.election.is_dc, "only a DC starts transitions"
        assert not self.busy, f"transition {self.running} still runs"
        assert "tengine" in self.context.linked, "nobody to carry it out"
        self.number += 1
        self.crmd.migrations.transition_begins()
        self.vetoes.transition_begins()
        self.running, self.aborting, self.has_found_active = self.number, False, False
        self.context.disarm("transition/patience")
        self.context.send(
            "tengine",
            StartTransition(
                transition_id=self.number,
                te_uuid=self.crmd.te_uuid,
                graph=graph,
                view=view.id,
                batch_limit=NO_LIMIT if self.crmd.membership.is_cut_off else self.crmd.ground.configuration.batch_limit,
            ),
        )

    def abort(self, reason: str) -> None:
        if self.running is None or self.aborting:
            return
        self.aborting = True
        self.context.send("tengine", AbortTransition(transition_id=self.running, reason=reason))
        self.context.arm("transition/patience", PATIENCE_MS)

    @property
    def may_run_on(self) -> bool:
        """Whether all that is under way has begun for certain, and is nothing that must not be cut in two."""
        return all(
            order.seen and isinstance(order.what, RunOperation) and self._is_undisturbed(order.what)
            for order in self.outstanding.values()
        )

    def _is_undisturbed(self, order: RunOperation) -> bool:
        """Only the transition that has ordered a start or stop tells the other instances afterwards. But the grace has
        no time for one chain of stops to wait for another (P1)."""
        if order.operation in STOPS and self.crmd.membership.is_cut_off:
            return True
        is_announced = order.operation in ("start", "stop") and is_true(order.meta.get("notify"))
        return order.operation in UNDISTURBED and not is_announced

    @property
    def _knows_half(self) -> bool:
        """What has not answered yet would count as stopped, and what has would be moved to suit that."""
        is_probing = any(_is_probe(order.what) for order in self.outstanding.values())
        return self.has_found_active and is_probing and not self.crmd.membership.is_cut_off

    def _wait_no_longer(self) -> None:
        """Something is under way for long: of an aborted transition, or of one that has ended."""
        assert self.aborting or self.running is None, "a transition that nobody has aborted is not ended"
        # While a fence is under way most starts would wait for it, and stops would come too early.
        if not self.may_run_on or self._knows_half or (self.running is not None and self.crmd.fencing.is_under_way):
            self.context.arm("transition/patience", PATIENCE_MS)
        elif self.running is None:
            self._hand_over_to_status()
        else:
            self.let_run_on()

    def let_run_on(self) -> None:
        """End the transition, but nothing that is under way."""
        assert self.running is not None and self.may_run_on, "there is something to wait for"
        names = ", ".join(sorted({order.request.operation_key for order in self.outstanding.values()}))
        self.context.note("info", f"transition {self.running} ends; still pending: {names or 'no operation'}")
        self._hand_over_to_status()
        self.context.send(
            "tengine",
            AbortTransition(transition_id=self.running, reason="not waiting for pending actions", awaits_running=False),
        )

    def _hand_over_to_status(self) -> None:
        for order in self.outstanding.values():
            assert isinstance(order.what, RunOperation), "others are waited for"
            self.crmd.status.record_under_way(order.node, order.what)
            if order.what.interval_ms == 0:
                self.running_on[order.node, order.what.resource.id, order.what.operation] = order.what
        self.outstanding = {}
        self.context.disarm("transition/repeat")
        self.context.disarm("transition/drain")

    def done(self, message: TransitionDone) -> None:
        if message.transition_id != self.running:
            return
        self.running, self.aborting = None, False
        self.context.disarm("transition/patience")
        for key, order in list(self.outstanding.items()):
            if order.node not in self.context.members() and not isinstance(order.what, Leave):
                del self.outstanding[key]  # TE gave it up, and no result can come
        if self.outstanding:  # TE gave up waiting, or had not heard yet that it should end
            self.context.arm("transition/patience", PATIENCE_MS)
        self.crmd.shutdown.transition_done()
        if not self.crmd.fsm.ended:
            self.crmd.scheduling.transition_done(message)

    def engine_lost(self) -> None:
        """The tengine's worker is gone: its orders run on. Decide anew, when those have ended that must."""
        if self.running is None:
            return
        self.running, self.aborting = None, False
        for order in self.outstanding.values():
            order.orphan = True
        if self.outstanding:
            self.context.arm("transition/patience", PATIENCE_MS)
            self.context.arm("transition/drain", DRAIN_MS)
        self.crmd.scheduling.news("the transition engine has restarted")

    # Requests of TE --------------------------------------------------------------------------------------------------

    def requested(self, request: RequestAction) -> None:
        if request.transition_id != self.running:
            return
        request = self._as_known(request)
        self.crmd.timeline.on_request(request)
        self.crmd.migrations.requested(request)
        if request.kind == "crm_event":
            self._event(request)
        elif request.router and request.router != request.node:
            self._answer(request, False, "remote nodes are not supported")
        elif request.task == "migrate_to":
            self._migrate(request)
        elif veto := self.vetoes.against(request):
            self._answer(request, False, veto)
        elif request.task == "cancel":
            self._give(request, _cancel(request))
        elif request.task == "delete":
            self._delete(request)
        else:
            self._give(request, self._run(request))

    def _migrate(self, request: RequestAction) -> None:
        """See `migrations`. One that is on its way is not ordered a second time, but awaited by its own key."""
        begun = self.crmd.migrations.on_their_way(request.resource["id"], source=request.node)
        if not begun:
            probe = announcement(request)
            self._give(probe, self._run(probe), then=request)
        elif begun[0].target == request.meta.get("migrate_target"):
            request = replace(request, transition_key=begun[0].transition_key)
            self._give(request, self._run(request))
        else:
            self._answer(request, False, "the resource is migrating to another node")  # the end of that is news

    def _announced(self, request: RequestAction, in_view: ViewId | None) -> None:
        """The target of this migrate_to has answered."""
        is_as_decided = request.transition_id == self.running and in_view == self.context.view_id
        is_known = self.crmd.status.is_active(request.node, request.resource["id"])
        if is_as_decided and is_known and self.crmd.migrations.may_begin(request):
            self._give(request, self._run(request))
        else:
            self._answer(request, False, "the cluster changed while the migration target was probed")

    def _delete(self, request: RequestAction) -> None:
        if self.crmd.migrations.concern(request.node, request.resource["id"]):
            self._answer(request, False, "the resource is migrating")
        else:
            self._give(request, ForgetResource(resource_id=request.resource["id"], user_data=request.transition_key))

    def _let_leave(self, request: RequestAction) -> None:
        node, status = request.node, self.crmd.status
        coming = [
            each for each in self.crmd.migrations.on_their_way(target=node) if each.source in self.context.members()
        ]
        if coming:
            name = coming[0].resource_id
            self.context.note("notice", f"the shutdown of {node} waits until {name} has migrated there and stopped")
            self._answer(request, False, f"{name} is migrating to that node")  # the end of the migration is news
        elif request.node_is_probed or status.awaits_probe(node):
            # The policy engine lets a shutdown wait for stops only; after a refresh the LRM knows no better (P1).
            self._answer(request, False, "the node's resources have not been probed yet")
        else:
            status.let_go(node)
            self._give(request, Leave(status.active_on(node), status.is_in_maintenance(node)))

    def _as_known(self, request: RequestAction) -> RequestAction:
        """By the name under which the node has the resource: an instance that was started when its clone was
        globally-unique keeps its number until it has stopped."""
        name, numbered = request.resource.get("id", ""), request.resource.get("long-id", "")
        if not numbered.startswith(f"{name}:"):
            return request
        status = self.crmd.status
        if status.is_active(request.node, name) or not status.is_active(request.node, numbered):
            return request
        return replace(request, resource={**request.resource, "id": numbered})

    def _event(self, request: RequestAction) -> None:
        if not self.crmd.election.is_dc:
            self._answer(request, False, "an election is in progress")
        elif request.task == "stonith":
            self.crmd.fencing.requested(request)
        elif request.task in ("do_shutdown", "shutdown"):
            self._let_leave(request)
        elif request.task == "clear_failcount":
            self.crmd.clear_failures(request.resource.get("id", ""), request.node)
            self._answer(request, True)
        elif request.task == "lrm_delete":  # of a lock that is over; its node may be down
            self.crmd.status.copy.drop_resource(request.node, request.resource["id"])
            self._answer(request, True)
        elif request.task == "delete":
            self._delete(request)
        elif request.task == "probe_complete":
            self._answer(request, True)
        else:
            self._answer(request, False, f"unknown event {request.task!r}")

    def _run(self, request: RequestAction) -> RunOperation:
        # The LRM has to tell a failure from what was expected: a new DC learns of old failures from its history.
        meta = {**request.meta, **self.crmd.migrations.marks(request), "op_target_rc": str(request.target_rc)}
        return RunOperation(
            resource=_resource(request),
            operation=request.task,
            interval_ms=_milliseconds(meta.get("interval")),
            timeout_ms=request.timeout_ms,
            start_delay_ms=_milliseconds(meta.get("start_delay")),
            parameters=request.attributes,
            meta=meta,
            user_data=request.transition_key,
            view=self.context.view_id,
            urgent=request.task in STOPS and self.crmd.membership.is_cut_off,
        )

    def _give(self, request: RequestAction, what: What, then: RequestAction | None = None) -> None:
        known = self.crmd.status.copy.nodes
        if request.node not in known and request.node not in self.context.nodes:
            self._answer(request, False, f"unknown node {request.node}")
            return
        if request.node not in self.context.members():
            if request.task == "cancel" or self.crmd.membership.is_cut_off:
                self._answer(request, True)  # that side's affair; ours must not wait for it
                return
            if request.node in known and known[request.node].is_awaited:
                self._answer(request, False, f"{request.node} is unreachable")
                return
        if not self.outstanding:
            self.context.arm("transition/repeat", ORDER_REPEAT_MS)
        order = Outstanding(request, what, request.node, then=then)
        self.outstanding[request.transition_key] = order
        self._hold(order)
        self._send(order)

    def _hold(self, order: Outstanding) -> None:
        """Until the status tells of it, if it has to."""
        if isinstance(order.what, RunOperation) and self._must_be_known_first(order.what):
            order.held, order.recorded, order.awaits = True, False, None
            self.held[order.request.transition_key] = order
            self._record(order)

    def _must_be_known_first(self, what: RunOperation) -> bool:
        """Of a migration the policy engine must know after fencing, too: the target may have taken over."""
        if what.operation not in MAKE_ACTIVE:
            return False
        fenced = self.crmd.ground.configuration.stonith_enabled
        return what.operation == "migrate_to" or not (fenced or self.crmd.takeover_grace.grace_ms() == 0)

    def _record(self, order: Outstanding) -> None:
        if isinstance(order.what, RunOperation) and order.what.operation in MAKE_ACTIVE and not order.recorded:
            order.recorded = True
            self.crmd.status.record_order(order.node, order.what)

    def give_held(self) -> None:
        """At the end of every step: what waited for its record, if that is committed."""
        ground = self.crmd.ground
        for key, order in list(self.held.items()):
            if self.outstanding.get(key) is not order:
                del self.held[key]
                continue
            if not ground.loaded:
                order.awaits = None  # what was not committed by then is written again
            elif order.awaits is None and not self.crmd.status.copy.has_changes:
                order.awaits = frozenset(ground.writes)
            if order.awaits is not None and order.awaits.isdisjoint(ground.writes):
                order.held = False
                del self.held[key]
                self._send(order)

    def _send(self, order: Outstanding) -> None:
        view = self.context.view
        if view is None or self.context.in_doubt or order.held or not self.crmd.election.is_dc:
            return
        if not self.crmd.join.is_confirmed(order.node):
            return
        what = order.what
        if isinstance(what, RunOperation):
            what = _in_view(what, self.context)
        self.context.tell(
            order.node,
            Order(view=view.id, term=self.crmd.election.term, transition_key=order.request.transition_key, what=what),
        )

    # Answers of nodes ------------------------------------------------------------------------------------------------

    def seen(self, node: str, message: OrderSeen) -> None:
        order = self.outstanding.get(message.transition_key)
        if order is None or order.node != node:
            return
        order.seen = True
        if isinstance(order.what, Leave):
            self.crmd.status.set_expected_down(node)  # its LRM has confirmed that nothing runs there (P1)
            self._end(order, True, "")
            if not self.busy:
                self.crmd.shutdown.transition_done()

    def ordered_done(self, node: str, message: OrderDone) -> None:
        order = self.outstanding.get(message.transition_key)
        if order is None or order.node != node:
            return
        if message.ok and isinstance(order.what, CancelOperation):
            number = operation_key(order.what.resource_id, order.what.operation, order.what.interval_ms)
            self.crmd.status.copy.drop_operation(node, order.what.resource_id, number)
        elif message.ok and isinstance(order.what, ForgetResource):
            self.crmd.status.copy.drop_resource(node, order.what.resource_id)
        self._end(order, message.ok, message.reason)

    def result(self, node: str, result: OperationResult) -> bool:
        """Whether an order of ours was waiting for it."""
        self.running_on = {
            place: what
            for place, what in self.running_on.items()
            if place[:2] != (node, result.resource.id) or not has_ended(what, result)
        }
        order = self.outstanding.get(result.user_data)
        if order is None or order.node != node or not isinstance(order.what, RunOperation):
            return False
        ok = not is_failure(result) and result.status != "cancelled"
        reason = "" if ok else f"rc {result.rc}, {result.status}, expected rc {order.request.target_rc}"
        self.has_found_active |= _is_probe(order.what) and result.rc in (OK, RUNNING_PROMOTED)
        orphan = order.orphan
        self._end(order, ok, f"{reason} ({result.exit_reason})" if result.exit_reason else reason)
        if ok:
            self.crmd.timeline.on_success(order.request)
        return not orphan

    def still_starting(self, node: str, resource_id: str) -> list[RunOperation]:
        """What runs on and may make the resource active there, whatever has just ended before it (P1)."""
        return [
            what
            for (place, name, operation), what in self.running_on.items()
            if (place, name) == (node, resource_id) and operation in MAKE_ACTIVE
        ]

    def rejoined(self, node: str, message: JoinConfirm) -> None:
        """A node's crmd came back: what it has done ends, what it runs is awaited, the rest is ordered again."""
        self.running_on = {place: what for place, what in self.running_on.items() if place[0] != node}
        for result in message.results:
            self.result(node, result)
        running = {what.user_data for what in message.running}
        for key, order in list(self.outstanding.items()):
            if order.node != node or key in running:
                continue
            if order.request.task == "migrate_to":
                self._end(order, False, f"{node} rejoined before the action began")
            else:
                self._hold(order)  # the node's history has taken the place of its record
        self.repeat_orders(node)

    def repeat_orders(self, node: str) -> None:
        """In a new view, or to a new incarnation: it knows by the keys what it has already."""
        for order in list(self.outstanding.values()):
            if order.node == node:
                order.seen = False
                self._send(order)

    def node_lost(self, node: str) -> None:
        """Nothing that was ordered there will be answered."""
        for order in list(self.outstanding.values()):
            if order.node == node:
                self._end(order, isinstance(order.what, Leave), f"{node} is lost")

    def only_these_stayed(self, nodes: set[str]) -> None:
        """A node that went, or is back after it went, may have lost all that its orders built on."""
        self.running_on = {place: what for place, what in self.running_on.items() if place[0] in nodes}
        for node in sorted({order.node for order in self.outstanding.values()} - nodes):
            self.node_lost(node)

    def new_view(self) -> None:
        """The view is beyond doubt again: give what was held back."""
        for order in self.outstanding.values():
            order.seen = False
            self._send(order)
        if self.outstanding:
            self.context.arm("transition/repeat", ORDER_REPEAT_MS)

    def _end(self, order: Outstanding, ok: bool, reason: str) -> None:
        del self.outstanding[order.request.transition_key]
        if not self.outstanding:
            self.context.disarm("transition/repeat")
            self.context.disarm("transition/drain")
        if order.orphan:
            return
        if ok and order.then is not None and isinstance(order.what, RunOperation):
            self._announced(order.then, order.what.view)
        else:
            self._answer(order.request, ok, reason)

    def _answer(self, request: RequestAction, ok: bool, reason: str = "") -> None:
        if request.transition_id == self.running and "tengine" in self.context.linked:
            self.context.send(
                "tengine",
                ActionDone(transition_id=request.transition_id, action_id=request.action_id, ok=ok, reason=reason),
            )

    def fenced(self, request: RequestAction, ok: bool, reason: str) -> None:
        if request.transition_id == self.running:
            self._answer(request, ok, reason)
        else:
            self.crmd.scheduling.news(f"the fencing of {request.node} by an earlier transition has ended")

    def fired(self, timer: str) -> None:
        if timer == "transition/patience":
            self._wait_no_longer()
        elif timer == "transition/drain":
            for key in [key for key, order in self.outstanding.items() if order.orphan]:
                del self.outstanding[key]
        elif timer == "transition/repeat" and self.outstanding:
            for order in self.outstanding.values():
                self._record(order)  # what takes long is to be seen by everybody
                if not order.seen:
                    self._send(order)
            self.context.arm("transition/repeat", ORDER_REPEAT_MS)


def _is_probe(what: What) -> bool:
    return isinstance(what, RunOperation) and (what.operation, what.interval_ms) == ("monitor", 0)


def _resource(request: RequestAction) -> Resource:
    return Resource(
        id=request.resource["id"],
        agent_class=request.resource.get("class", ""),
        agent_type=request.resource.get("type", ""),
        provider=request.resource.get("provider", ""),
    )


def _cancel(request: RequestAction) -> CancelOperation:
    return CancelOperation(
        resource_id=request.resource["id"],
        operation=request.meta.get("operation") or request.meta.get("name", "monitor"),
        interval_ms=_milliseconds(request.meta.get("interval")),
        user_data=request.transition_key,
    )


def _in_view(order: RunOperation, context: Context) -> RunOperation:
    if order.view == context.view_id:
        return order
    return replace(order, view=context.view_id)


def _milliseconds(text: str | None) -> int:
    """The graph's numbers are milliseconds already."""
    return int(text) if text is not None and text.isdecimal() else 0
