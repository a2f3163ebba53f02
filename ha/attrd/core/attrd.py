# SPDX-License-Identifier: GPL-2.0-or-later
"""attrd's state machine: dispatches events to its parts, and maintains the timers."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from msgspec.structs import replace

from ha.attrd.core.carriers import Carriers
from ha.attrd.core.cib_writer import CIB, CibWriter
from ha.attrd.core.cluster_waits import ClusterWaits
from ha.attrd.core.context import MAX_PENDING_REQUESTS, Context
from ha.attrd.core.link_failures import LinkFailures
from ha.attrd.core.owner import Owner
from ha.attrd.core.remote_attributes import RemoteAttributes
from ha.attrd.core.requests import Requests
from ha.attrd.core.saved_attributes import SavedAttributes
from ha.attrd.core.table import AttributeTable
from ha.attrd.core.table_sync import TableSync
from ha.attrd.msg import (
    AskTable,
    AwaitAttribute,
    Change,
    Changes,
    ClearFailures,
    ClearNode,
    CountFailure,
    Done,
    Excerpt,
    KeepAttributes,
    QueryAttributes,
    Refresh,
    Rewrite,
    Spread,
    Table,
    UpdateAttribute,
)
from ha.ccm.msg import MembershipEvent, View
from ha.cib.msg import Answer, Written
from ha.heartbeat.msg import ModuleStatus
from ha.ipc.cluster_size import size_factor
from ha.lib.machine import (
    Connected,
    Effect,
    Event,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
    Machine,
    Received,
    Remote,
    Started,
    Stopping,
    Wall,
)

RESEND_MS = 300
"""How often unanswered requests of the initial load are resent, and unconfirmed changes are checked."""

REWRITE_DELAY_MS = 500
"""How long after a change of the membership attributes are written to the CIB again.

When nodes join, the CIBs are merged, and a write during the merge may land in a CIB that is discarded. When nodes are
lost, the delay lets their recovery go first.
"""

NEEDS_TABLE = frozenset({UpdateAttribute, AwaitAttribute, CountFailure, ClearFailures, ClearNode, QueryAttributes})
"""The requests that are queued until the table has been loaded."""

_Handlers = dict[type, Callable[[Any, Any], None]]


class Attrd:
    """The state machine of one node's attrd. `ha.attrd.core` describes the protocol."""

    def __init__(self, *, node: str, boot_id: str = "") -> None:
        context = self._context = Context(node)
        table = self._table = AttributeTable(node)
        self._writer = CibWriter(context, table)
        self._requests: Requests = Requests(context, table, lambda change: self._apply(node, change))
        self._owner: Owner = Owner(context, table, self._writer, self._requests.on_done)
        self._waits = ClusterWaits(context, table)
        self._saved = SavedAttributes(context, table, boot_id)
        self._remote = RemoteAttributes(context, table, self._owner)
        self._sync = TableSync(context, table, self._owner, self._saved, self._remote)
        self._carriers = Carriers(context, table, self._owner)
        self._link_failures = LinkFailures(context, table, self._owner, self._carriers)
        self._queued: list[Received] = []
        """The requests that arrived before the table was loaded."""
        self._is_resend_armed = False
        self._cib_timer: Instant | None = None
        self._rewrite_at: Instant | None = None
        """When all owned attributes are to be written to the CIB again."""
        self._local_handlers: _Handlers = {
            UpdateAttribute: self._requests.on_update,
            AwaitAttribute: self._waits.on_await,
            CountFailure: self._requests.on_count_failure,
            ClearFailures: self._requests.on_clear_failures,
            ClearNode: self._requests.on_clear_node,
            QueryAttributes: self._requests.on_query,
            Refresh: self._requests.on_refresh,
            KeepAttributes: self._saved.on_keep,
            MembershipEvent: self._on_membership,
            ModuleStatus: self._on_module_status,
            Answer: self._on_cib_answer,
            Written: lambda sender, message: self._writer.on_written(message, self._owner.on_value_written),
        }
        self._remote_handlers: _Handlers = {
            Changes: self._on_changes,
            Done: lambda sender, message: self._requests.on_done(message),
            Spread: self._sync.on_spread,
            AskTable: self._sync.on_ask_table,
            Table: self._on_table,
            Excerpt: self._waits.on_entries,
            Rewrite: lambda sender, message: self._owner.write_all(),
        }

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._context.begin(now)
        match event:
            case Started():
                self._context.incarnation = event.incarnation
                self._sync.load(event.persisted)
                self._saved.load(event.persisted)
            case Connected(peer):
                self._on_connected(peer)
            case Lost(peer):
                if peer == CIB:
                    self._writer.set_connected(False)
                    self._remote.set_connected(False)
                self._requests.on_disconnect(peer)
                self._waits.on_disconnect(peer)
            case Received():
                self._on_received(event)
            case Fired(timer):
                self._on_timer(timer)
            case Finished(_, outcome):
                self._carriers.on_interfaces(outcome)
            case Wall(offset_ms):
                self._link_failures.on_wall_clock(offset_ms)
            case _:
                assert isinstance(event, Stopping), f"unexpected {event!r}"
        if self._sync.is_ready:
            if self._rewrite_at is None or now >= self._rewrite_at:
                self._compare_remote_attributes()
            if self._is_serving:
                queued, self._queued = self._queued, []
                for request in queued:
                    self._on_received(request)
            self._carriers.review()
            self._link_failures.review()
            self._write_to_cib()
        self._update_resend_timer()
        return self._context.take()

    @property
    def _is_serving(self) -> bool:
        return self._sync.is_ready and not self._remote.is_restoring

    def _compare_remote_attributes(self) -> None:
        """Start a due comparison with the CIB, unless a member's table may still bring newer attributes."""
        if not self._sync.awaits_tables:
            self._remote.send_due()

    def _on_connected(self, peer: Local) -> None:
        """Resend what may have been lost while a local worker was down."""
        if peer == CIB:
            self._writer.set_connected(True)
            self._remote.set_connected(True)
            self._sync.query_cib()
        elif peer.module == "heartbeat":
            self._sync.request_tables()
            self._requests.resend()
        elif peer.module == "ccm":
            self._sync.exchange_tables(self._context.other_members())  # the previous ccm may have lost multicasts

    def _on_timer(self, timer: str) -> None:
        if timer == "cib":
            self._cib_timer = None
        elif timer == "gather":
            self._sync.on_load_timeout()
        elif timer == "repeat":
            self._is_resend_armed = False
            self._sync.request_tables()
            self._sync.query_cib()
            self._requests.resend(only_overdue=True)
            self._waits.resend()
        else:
            self._carriers.on_timer(timer)

    def _on_received(self, event: Received) -> None:
        """Dispatch a message, or queue it if it needs the table and that is not loaded yet."""
        kind = type(event.message)
        handler = (self._remote_handlers if isinstance(event.sender, Remote) else self._local_handlers).get(kind)
        if handler is None:
            self._context.log("warning", f"ignoring unexpected message {kind.__name__} from {event.sender}")
        elif self._is_serving or kind not in NEEDS_TABLE:
            handler(event.sender, event.message)
        elif len(self._queued) < MAX_PENDING_REQUESTS:
            self._queued.append(event)
        else:
            self._context.log(
                "warning",
                f"dropping a request: {MAX_PENDING_REQUESTS} requests are already waiting for the attributes to load",
            )

    def _on_changes(self, sender: Remote, message: Changes) -> None:
        """Apply another node's changes to the attributes owned here. The sender resends any that are ignored."""
        if self._is_serving:
            for change in message.changes:
                if self._context.owns(change.node):
                    self._apply(sender.node, change)

    def _apply(self, requester: str, change: Change) -> None:
        if change.link is not None and change.node == self._context.node and not self._owner.has_applied(change):
            change = replace(change, value=self._link_failures.on_failure(change.link))
        self._owner.apply(requester, change)

    def _on_table(self, sender: Remote, message: Table) -> None:
        self._sync.on_table(sender, message)
        self._waits.on_entries(sender, message)

    def _on_cib_answer(self, sender: Local, message: Answer) -> None:
        if message.request_id == self._sync.query_id:
            self._sync.on_cib_answer(message)
        elif message.request_id == self._remote.query_id:
            self._remote.on_answer(message)
        else:
            self._writer.on_answer(message, self._owner.on_value_written)

    def _on_module_status(self, sender: Local, message: ModuleStatus) -> None:
        """Resend unanswered requests when the attrd of another node has started."""
        if message.module == "attrd" and message.up and message.node != self._context.node:
            self._requests.resend()
            self._sync.request_tables(message.node)

    def _on_membership(self, sender: Local, message: MembershipEvent) -> None:
        before, view = self._context.view, message.view
        if view == before:
            return
        owned_before = self._owner.owned_nodes()
        self._context.on_view(view)
        self._writer.reset_backoff()
        if self._sync.is_ready:
            self._sync.forget_departed()
            if view is not None:
                self._change_owners(owned_before)
                self._sync_with_members(before, view)
                self._requests.on_owners_changed()
                self._remote.on_view()
        elif view is not None:
            self._sync.begin_loading(view)

    def _change_owners(self, owned_before: set[str]) -> None:
        """Release the nodes that another attrd owns in the new view, and take over those that this attrd now owns."""
        for node in sorted(self._table.nodes()):
            if not self._context.owns(node):
                self._owner.hand_over(node)
            elif node not in owned_before:  # the previous owner may not have written them
                self._owner.write_owned(self._table.keys_of(node), self._context.now + REWRITE_DELAY_MS)

    def _sync_with_members(self, before: View | None, view: View) -> None:
        """Exchange tables with the nodes that have joined, and schedule a rewrite of the CIB if there are any.

        If this node has skipped a view, any member may have received multicasts in it, so all tables are exchanged.
        """
        joined = [node for node in view.joined if node != self._context.node]
        is_next = before is not None and view.id.instance == before.id.instance + 1
        self._sync.exchange_tables(joined if is_next else self._context.other_members())
        if joined:
            self._rewrite_at = self._context.now + REWRITE_DELAY_MS

    def _write_to_cib(self) -> None:
        """Send the cib the request that is due, and set the timer for the next one."""
        now = self._context.now
        if self._rewrite_at is not None and now >= self._rewrite_at:
            self._rewrite_at = None
            self._owner.write_all()
        self._writer.send_due()
        due = min(
            (moment for moment in (self._writer.next_due(), self._rewrite_at) if moment is not None), default=None
        )
        if due != self._cib_timer:
            self._cib_timer = due
            if due is None:
                self._context.disarm("cib")
            else:
                self._context.arm_at("cib", max(due, now))

    def _update_resend_timer(self) -> None:
        """Run the resend timer while answers are outstanding. A running timer is not postponed by other events."""
        is_waiting = self._requests.has_pending or self._waits.has_pending or self._sync.is_loading
        if is_waiting and not self._is_resend_armed:
            members = len(self._context.other_members()) + 1
            self._context.arm_in("repeat", RESEND_MS * size_factor(members))
        elif self._is_resend_armed and not is_waiting:
            self._context.disarm("repeat")
        self._is_resend_armed = is_waiting


def build(*, node: str, boot_id: str = "") -> Machine:
    """Return the state machine for the attrd of `node`. `boot_id` must change with each boot."""
    return Attrd(node=node, boot_id=boot_id)
