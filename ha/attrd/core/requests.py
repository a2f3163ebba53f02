# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests from this node's programs and workers, which are forwarded to the owners of the attributes they change."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec import Struct
from msgspec.structs import replace

from ha.attrd import model
from ha.attrd.core.context import (
    BUSY,
    INVALID_PARAMETER,
    MAX_PENDING_REQUESTS,
    TIMED_OUT,
    UNIMPLEMENTED,
    Caller,
    Context,
)
from ha.attrd.core.table import AttributeTable
from ha.attrd.msg import (
    Attribute,
    Attributes,
    Change,
    Changes,
    ClearFailures,
    ClearNode,
    CountFailure,
    Done,
    Entry,
    QueryAttributes,
    Refresh,
    Rewrite,
    UpdateAttribute,
    Updated,
)
from ha.cib.language.node_names import node_key
from ha.cib.language.required_links import LINK_FAILURE
from ha.lib.machine import Instant

REQUEST_TIMEOUT_MS = 20_000
"""A request that is not confirmed within this time is answered with TIMED_OUT."""
MAX_RESEND_MS = 4_000
"""A change is resent when it has waited twice as long as at its last resend, but at least this often."""


class PendingRequest(Struct):
    """A local request of which some changes have not been confirmed by their owners yet."""

    caller: Caller | None
    """The program or worker that waits for the answer; None if there is none, or it has disconnected."""
    deadline: Instant
    changes: dict[str, Change]
    """The unconfirmed changes, by their ids."""
    resend_at: Instant = 0
    rc: int = 0
    """The exit code of the first change that failed; `reason` explains it."""
    reason: str = ""


class Requests:
    """Turns local requests into changes, resends these until their owners confirm them, and answers the callers.

    `apply_locally` receives the changes of attributes that this node owns.
    """

    def __init__(self, context: Context, table: AttributeTable, apply_locally: Callable[[Change], None]) -> None:
        self._context = context
        self._table = table
        self._apply_locally = apply_locally
        self._pending: dict[str, PendingRequest] = {}
        self._serial = 0

    @property
    def has_pending(self) -> bool:
        return bool(self._pending)

    def on_update(self, sender: Caller, message: UpdateAttribute) -> None:
        """Request that one attribute be set or removed."""
        change = Change(
            request_id=message.request_id,
            node=node_key(message.node) or self._context.node,
            name=message.name,
            value=message.value,
            set_id=message.set_id,
            private=message.private,
            dampen_ms=max(0, message.dampen_ms),
            keep_dampening=message.keep_dampening,
        )
        self._submit_if_valid(sender, message.request_id, [change], utilization=message.utilization)

    def on_count_failure(self, sender: Caller, message: CountFailure) -> None:
        """Request that an operation's fail count be raised and the time of its last failure be set."""
        values = model.failure(message.resource_id, message.operation, message.interval_ms, message.at_s, message.fatal)
        changes = [
            Change(request_id=f"{message.request_id}/{name}", node=node_key(message.node), name=name, value=value)
            for name, value in values.items()
            if message.counts
        ]
        if message.link is not None:  # it comes first, because the owner notes the count before the failure
            name, node = LINK_FAILURE + message.resource_id, node_key(message.node)
            changes.insert(
                0, Change(request_id=f"{message.request_id}/{name}", node=node, name=name, link=message.link)
            )
        self._submit_if_valid(sender, message.request_id, changes)

    def on_clear_failures(self, sender: Caller, message: ClearFailures) -> None:
        """Request the removal of all fail counts and failure times that match the message."""
        changes = [
            Change(request_id=f"{message.request_id}/{node}/{name}", node=node, name=name)
            for (node, name), entry in sorted(self._table.entries.items())
            if entry.value is not None
            and node_key(message.node) in ("", node)
            and model.is_failure_of(name, message.resource_id, message.operation, message.interval_ms)
        ]
        self._submit(sender, message.request_id, changes)

    def on_clear_node(self, sender: Caller, message: ClearNode) -> None:
        """Request the removal of a node's attributes. Only a request with an id is answered."""
        caller = sender if message.request_id else None
        try:
            model.check(message.node, "any", None)
        except model.BadAttribute as error:
            self._context.log("warning", f"cannot clear the attributes of a node: {error}")
            self._answer(caller, message.request_id, INVALID_PARAMETER, str(error))
            return
        self._serial += 1
        request_id = message.request_id or f"clear-{self._context.incarnation}-{self._serial}"
        node = node_key(message.node)
        if message.scope == "private":
            names = (entry.name for entry in self._table.private_of(node))
            changes = [Change(request_id=f"{request_id}/{name}", node=node, name=name, private=True) for name in names]
        else:
            changes = [Change(request_id=request_id, node=node, clear=True, keep_private=message.scope == "public")]
        self._submit(caller, request_id, changes)

    def on_query(self, sender: Caller, message: QueryAttributes) -> None:
        """Answer with the matching attributes from the local table."""
        found = [
            Attribute(node=entry.node, name=model.plain_name(entry.name), value=entry.value or "")
            for entry in self._table.sorted_entries()
            if (entry.value is not None or message.with_deleted)
            and self._is_asked_for(entry, message)
            and node_key(message.node) in ("", entry.node)
        ]
        self._context.answer(sender, Attributes(request_id=message.request_id, attributes=found))

    def _is_asked_for(self, entry: Entry, query: QueryAttributes) -> bool:
        if query.name:
            return entry.name == self._table.resolve(entry.node, query.name, utilization=query.utilization)
        return entry.name.startswith(model.UTILIZATION) == query.utilization

    def on_refresh(self, sender: Caller, message: Refresh) -> None:
        """Ask every attrd to write its attributes to the CIB again, and answer without waiting for that."""
        self._context.multicast(Rewrite())
        self._context.answer(sender, Updated(request_id=message.request_id))

    def on_done(self, done: Done) -> None:
        """Record an owner's confirmation of a change, and answer the request if this was its last open change."""
        for request_id, request in list(self._pending.items()):
            if request.changes.pop(done.request_id, None) is None:
                continue
            if not request.rc:
                request.rc, request.reason = done.rc, done.reason
            if not request.changes:
                del self._pending[request_id]
                self._answer(request.caller, request_id, request.rc, request.reason)

    def on_disconnect(self, caller: object) -> None:
        """Stop answering a caller that has disconnected. Its changes are still made."""
        for request in self._pending.values():
            if request.caller == caller:
                request.caller = None

    def resend(self, *, only_overdue: bool = False) -> None:
        """Fail the requests that have timed out, and resend the other requests' changes to their remote owners."""
        now = self._context.now
        for request_id, request in list(self._pending.items()):
            if now >= request.deadline:
                del self._pending[request_id]
                reason = "timed out waiting for the node that owns the attribute, or for the CIB"
                self._answer(request.caller, request_id, TIMED_OUT, reason)
            elif now >= request.resend_at or not only_overdue:
                waited_ms = now - (request.deadline - REQUEST_TIMEOUT_MS)
                request.resend_at = now + min(waited_ms, MAX_RESEND_MS)
                self._forward(change for change in request.changes.values() if not self._context.owns(change.node))

    def on_owners_changed(self) -> None:
        """Forward all unconfirmed changes to their owners in the new view."""
        for request in list(self._pending.values()):
            self._forward(list(request.changes.values()))

    def _submit_if_valid(
        self, caller: Caller, request_id: str, changes: list[Change], *, utilization: bool = False
    ) -> None:
        try:
            for change in changes:
                model.check(change.node, change.name, change.value, change.set_id)
                if utilization:
                    model.check_utilization(change.name)
        except model.BadAttribute as error:
            self._answer(caller, request_id, INVALID_PARAMETER, str(error))
            return
        resolve = self._table.resolve
        changes = [replace(each, name=resolve(each.node, each.name, utilization=utilization)) for each in changes]
        self._submit(caller, request_id, changes)

    def _submit(self, caller: Caller | None, request_id: str, changes: list[Change]) -> None:
        """Register a request and forward its changes. A retry of a pending request only replaces its caller."""
        known = self._pending.get(request_id)
        if known is not None:
            known.caller = caller
        elif not changes:
            self._answer(caller, request_id)
        elif len(request_id) > model.REQUEST_ID_LIMIT:
            reason = f"the request id has {len(request_id)} characters; the limit is {model.REQUEST_ID_LIMIT}"
            self._answer(caller, request_id, INVALID_PARAMETER, reason)
        elif len(self._pending) >= MAX_PENDING_REQUESTS:
            self._answer(caller, request_id, BUSY, f"{MAX_PENDING_REQUESTS} requests are already pending")
        else:
            deadline = self._context.now + REQUEST_TIMEOUT_MS
            self._pending[request_id] = PendingRequest(caller, deadline, {each.request_id: each for each in changes})
            self._forward(changes)

    def _forward(self, changes: Iterable[Change]) -> None:
        """Hand each change to its owner, which may be this node. Changes for other nodes wait until there is a view."""
        remote: dict[str, list[Change]] = {}
        for change in list(changes):
            owner = self._context.owner_of(change.node)
            if owner == self._context.node:
                self._apply_locally(change)
            elif change.name.startswith(model.UTILIZATION) and not self._context.knows_utilization.get(owner):
                if owner in self._context.knows_utilization:  # else the change waits for the owner's table
                    reason = f"cannot change the transient utilization of {change.node} until {owner} is upgraded"
                    self.on_done(Done(request_id=change.request_id, rc=UNIMPLEMENTED, reason=reason))
            elif owner:
                remote.setdefault(owner, []).append(change)
        for owner, theirs in remote.items():
            self._context.send_to_attrd(owner, Changes(changes=theirs))

    def _answer(self, caller: Caller | None, request_id: str, rc: int = 0, reason: str = "") -> None:
        self._context.answer(caller, Updated(request_id=request_id, rc=rc, reason=reason))
