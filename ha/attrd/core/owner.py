# SPDX-License-Identifier: GPL-2.0-or-later
"""Changes to the attributes that this attrd owns.

Problem. Two nodes may increment the same fail count at once, and a change may be resent to the same or a new owner.

Rule. Only the owner computes a new value. It remembers the ids of recent changes, and each value carries the id of the
change that caused it, so no change is applied twice. A change is confirmed when the CIB has the value, or at once if
the attribute is private or dampened.

As in Pacemaker, privacy and dampening belong to an attribute's name, not to one node's value. A change on any node
restarts the delay on all, so that nodes which lose their uplink one after the other appear in the CIB together.

During a partition, a remote node has an owner on each side. The side with quorum runs its resources, so the stamps that
this side gives exceed all stamps of the other side, and its changes win at the merge.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable

from msgspec import Struct
from msgspec.structs import replace

from ha.attrd import model
from ha.attrd.core.cib_writer import CibWriter
from ha.attrd.core.context import BUSY, INVALID_PARAMETER, MAX_PENDING_REQUESTS, Context
from ha.attrd.core.table import AttributeTable, Key, spreads
from ha.attrd.msg import Change, Done, Entry, Spread, Stamp
from ha.lib.machine import Instant

MAX_REMEMBERED_CHANGES = 5_000
"""How many completed changes are remembered, so that they are recognised when they are resent."""

STAMPS_PER_VIEW = 1 << 28
"""The range of stamp counters that each view with quorum has for remote nodes."""


class UnwrittenChange(Struct):
    """A change that is in the table, and is confirmed when the CIB has its value."""

    key: Key
    stamp: Stamp
    requesters: set[str] = set()
    """The nodes that wait for the confirmation."""


class Owner:
    """Applies changes to the table, multicasts the new values and has them written to the CIB.

    `confirm_locally` receives the confirmations of changes that this node requested.
    """

    def __init__(
        self, context: Context, table: AttributeTable, writer: CibWriter, confirm_locally: Callable[[Done], None]
    ) -> None:
        self._context = context
        self._table = table
        self._writer = writer
        self._confirm_locally = confirm_locally
        self._unwritten: dict[str, UnwrittenChange] = {}
        self._done: OrderedDict[str, Done] = OrderedDict()

    def apply(self, requester: str, change: Change) -> None:
        """Apply a change that the node `requester` has sent. A resent change only gets the original's confirmation."""
        done = self._done.get(change.request_id)
        if done is not None:
            self._confirm(requester, done)
        elif change.request_id in self._unwritten:
            self._unwritten[change.request_id].requesters.add(requester)
        elif change.clear:
            self.clear(change.node, keep_private=change.keep_private)
            self._finish(change.request_id, {requester})
        else:
            self._set(requester, change)

    def has_applied(self, change: Change) -> bool:
        return change.request_id in self._done or change.request_id in self._unwritten

    def _set(self, requester: str, change: Change) -> None:
        """Compute an attribute's new value and publish it, unless it is unchanged or exceeds a limit."""
        key = change.node, change.name
        known = self._table.entries.get(key)
        if (known is None and self._table.is_full()) or len(self._unwritten) >= MAX_PENDING_REQUESTS:
            reason = "too many attributes, or too many updates are waiting for the CIB"
            self._finish(change.request_id, {requester}, BUSY, reason)
            return
        value = model.expand(change.name, change.value, self._table.value(key))
        if known is not None and known.cause == change.request_id:
            value = known.value  # the previous owner applied this increment before it failed
        if reason := self._table.reason_to_refuse(key, value):
            self._finish(change.request_id, {requester}, INVALID_PARAMETER, reason)
            return
        floor = self._stamp_floor(change.node)
        namesakes = self._table.values_named(change.name) if model.is_of_agents(change.name) else []
        entry = Entry(
            node=change.node,
            name=change.name,
            value=value,
            stamp=self._table.next_stamp(floor),
            set_id=change.set_id or (known.set_id if known else ""),
            private=_is_private(change, known, namesakes),
            dampen_ms=_dampen_ms(change, known, namesakes),
            cause=change.request_id,
        )
        is_same = known is not None and replace(known, stamp=entry.stamp, cause=entry.cause) == entry
        is_current = known is not None and known.stamp.counter >= floor
        if is_same and is_current and (entry.dampen_ms or not self._writer.is_dirty(key)):
            self._finish(change.request_id, {requester})
        else:
            self._publish(requester, entry)

    def _stamp_floor(self, node: str) -> int:
        """Return the counter that a stamp for this node must exceed to win against a partition without quorum."""
        view = self._context.view
        if view is None or not view.quorate or not self._context.may_be_remote(node):
            return 0
        return view.id.instance * STAMPS_PER_VIEW

    def _publish(self, requester: str, entry: Entry) -> None:
        """Store a new value, send it to all members, and schedule its write to the CIB unless it is private."""
        key = entry.node, entry.name
        self._table.merge([entry], {})
        self._context.multicast(Spread(entries=[entry]))
        if requester != self._context.node:
            # The confirmation may overtake the multicast, and the requester must have the value by then.
            self._context.send_to_attrd(requester, Spread(entries=[entry]))
        if not entry.private:
            self._writer.schedule([key], self._context.now + entry.dampen_ms)
            self.restart_delays([key])
        if entry.private or entry.dampen_ms:
            self._finish(entry.cause, {requester})
        else:
            self._unwritten[entry.cause] = UnwrittenChange(key, entry.stamp, {requester})

    def restart_delays(self, changed: Iterable[Key]) -> None:
        """Restart the dampening of the owned values that have the name of a changed attribute."""
        for entry in filter(None, map(self._table.entries.get, changed)):
            if entry.dampen_ms:
                self._writer.postpone(entry.name, self._context.now + entry.dampen_ms)

    def clear(self, node: str, *, keep_private: bool = False) -> None:
        """Remove the attributes of a node from every member's table and from the CIB."""
        stamp = self._table.next_stamp(self._stamp_floor(node))
        kept = [replace(each, stamp=self._table.next_stamp()) for each in self._table.private_of(node) if keep_private]
        self._table.merge(kept, {})
        for spread in spreads(kept):
            self._context.multicast(spread)
        self._table.clear(node, stamp)
        self._context.multicast(Spread(entries=[], cleared={node: stamp}))
        self._writer.schedule_clear(node)
        self._confirm_unwritten(node)

    def owned_nodes(self) -> set[str]:
        """Return the nodes that have attributes in the table and are owned by this attrd."""
        return {node for node in self._table.nodes() if self._context.owns(node)}

    def write_owned(self, keys: Iterable[Key], not_before: Instant) -> None:
        """Schedule a CIB write for each of these attributes that is public and owned by this attrd."""
        self._writer.schedule(self._table.public(key for key in keys if self._context.owns(key[0])), not_before)

    def write_all(self) -> None:
        """Schedule a CIB write for every public attribute that this attrd owns."""
        self.write_owned(self._table.entries, self._context.now)

    def hand_over(self, node: str) -> None:
        """Stop writing the attributes of a node, because another attrd owns them now."""
        self._writer.cancel(node)
        self._confirm_unwritten(node)

    def on_value_written(self, entry: Entry, rc: int, reason: str) -> None:
        """Confirm the changes that waited for this value, with the CIB's result. A refused write is still retried."""
        for request_id, change in list(self._unwritten.items()):
            if change.key == (entry.node, entry.name) and change.stamp <= entry.stamp:
                del self._unwritten[request_id]
                self._finish(request_id, change.requesters, rc, reason)

    def _confirm_unwritten(self, node: str) -> None:
        """Confirm a node's changes that wait for the CIB, because this attrd will not write them any more."""
        for request_id, change in list(self._unwritten.items()):
            if change.key[0] == node:
                del self._unwritten[request_id]
                self._finish(request_id, change.requesters)

    def _finish(self, request_id: str, requesters: Iterable[str], rc: int = 0, reason: str = "") -> None:
        """Remember the outcome of a change, and send it to the nodes that requested the change."""
        done = self._done[request_id] = Done(request_id=request_id, rc=rc, reason=reason)
        while len(self._done) > MAX_REMEMBERED_CHANGES:
            self._done.popitem(last=False)
        for requester in sorted(requesters):
            self._confirm(requester, done)

    def _confirm(self, requester: str, done: Done) -> None:
        if requester == self._context.node:
            self._confirm_locally(done)
        else:
            self._context.send_to_attrd(requester, done)


def _is_private(change: Change, known: Entry | None, namesakes: list[Entry]) -> bool:
    """Return whether the changed attribute is private. The change decides only if no node has a value."""
    if known is not None and known.value is not None:
        return known.private
    return any(each.private for each in namesakes) if namesakes else change.private


def _dampen_ms(change: Change, known: Entry | None, namesakes: list[Entry]) -> int:
    """Return the delay that the change sets, or else that of the attribute's latest change on any node."""
    if change.dampen_ms or not change.keep_dampening:
        return change.dampen_ms
    latest = max(filter(None, (known, *namesakes)), key=lambda each: each.stamp, default=None)
    return latest.dampen_ms if latest is not None else 0
