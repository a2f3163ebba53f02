# SPDX-License-Identifier: GPL-2.0-or-later
"""Deletes a resource's history after an operator's cleanup, outside any transition: in the status and on the node.

Problem. The node also cancels the resource's recurring operations. A result that was on its way meanwhile would put one
of them back into the status, and the scheduler would never request it again.

Rule. Scheduling waits until the node has acknowledged the request, so the operations of later transitions run after the
deletion. The result of any earlier operation is *superseded*: it shows only that the resource must be probed.

The deletion itself can take minutes, because it waits for a running operation of the resource.
"""

from __future__ import annotations

from collections.abc import Callable, Container
from typing import NamedTuple

from ha.cib.language.history import parse_transition_key
from ha.crm.core.dc.courier import Courier
from ha.crm.core.dc.history import HistoryRecorder
from ha.crm.core.dc.migrations import Migrations
from ha.crm.core.member.context import Context
from ha.crm.core.member.dc_memory import Counter
from ha.lrm.msg import ForgetResource, OperationResult

MAX_PENDING = 100_000
"""More than all resources on all nodes of the largest cluster, so reaching it is a broken invariant."""


class _Deletion(NamedTuple):
    member: str
    last_transition: int
    """The number of the last transition that began before the deletion."""
    is_final: bool


class Cleanups:
    def __init__(
        self, context: Context, transitions: Counter, courier: Courier, history: HistoryRecorder, migrations: Migrations
    ) -> None:
        self._context, self._transitions, self._courier = context, transitions, courier
        self._history, self._migrations = history, migrations
        self._pending: dict[str, tuple[str, ForgetResource]] = {}
        """The member and the request of each unfinished cleanup, by key."""
        self._unacknowledged: set[str] = set()
        self._deletions: dict[tuple[str, str], _Deletion] = {}
        """By node and resource: the deletions that no result of a later transition has followed yet."""

    @property
    def delays_scheduling(self) -> bool:
        return bool(self._unacknowledged)

    def is_pending_on(self, member: str) -> bool:
        return bool(self._on_node(member))

    def request(self, node: str, resource_id: str, remote_node: str = "", *, is_final: bool = False) -> None:
        """Delete a history of the member `node`, or of a remote node to which it is connected."""
        assert len(self._pending) < MAX_PENDING, "too many pending cleanups"
        key = f"clean-up-{self._context.new_request_id()}"
        request = ForgetResource(resource_id=resource_id, user_data=key, node=remote_node, is_final=is_final)
        self._pending[key] = (node, request)
        self._delete(node, request)

    def finish_deleted(self, idle_members: Container[str], is_configured: Callable[[str], bool]) -> None:
        """Repeat the cleanups of resources that have left the configuration without a probe. The DC must be idle.

        A node counts such a resource as active until its next probe, so its watchdog would reset it without quorum.
        No operation may run on `idle_members`: it could be that probe, whose result the cleanup would supersede.
        """
        for (node, resource_id), deletion in list(self._deletions.items()):
            if node in idle_members and not deletion.is_final and not is_configured(resource_id.partition(":")[0]):
                self.request(node, resource_id, is_final=True)

    def _delete(self, member: str, request: ForgetResource) -> None:
        """Send a request and delete the history in the status. A node may carry out a repeated request again."""
        node = request.node or member
        self._history.clear_resource(node, request.resource_id)
        self._deletions[node, request.resource_id] = _Deletion(member, self._transitions.latest, request.is_final)
        self._unacknowledged.add(request.user_data)
        self._courier.add(member, request.user_data, request)

    def check_result(self, member: str, result: OperationResult) -> bool:
        """Return True if a reported result is superseded. Pass each of a member's reports, in their order."""
        place = (result.node or member, result.resource.id)
        deletion = self._deletions.get(place)
        if deletion is None or deletion.member != member:
            return False
        key = parse_transition_key(result.user_data)
        if key is None or key.te_uuid != self._context.te_uuid or key.transition_id <= deletion.last_transition:
            return True
        del self._deletions[place]
        return False

    def on_acknowledged(self, key: str) -> None:
        if key in self._pending:
            self._unacknowledged.discard(key)
            self._courier.remove(self._pending[key][0], key)

    def on_done(self, key: str) -> None:
        self.on_acknowledged(key)
        self._pending.pop(key, None)

    def on_rejoined(self, node: str, remote_nodes: Container[str]) -> None:
        """Repeat the unfinished cleanups, because the history that the node has just sent may be older than they are.

        `remote_nodes` are those to which it is still connected.
        """
        self._drop_deletions(node)
        for request in self._on_node(node):
            if request.node and request.node not in remote_nodes:
                self.on_done(request.user_data)
        self.resend_to(node)

    def resend_to(self, node: str) -> None:
        """Repeat the unfinished cleanups, because a node does not report the end of those of an earlier view."""
        for request in self._on_node(node):
            if self._migrations.involves(request.node or node, request.resource_id):
                self.on_done(request.user_data)
            else:
                self._delete(node, request)

    def on_node_lost(self, node: str) -> None:
        for request in self._on_node(node):
            self.on_done(request.user_data)

    def on_new_session(self, node: str, host: str) -> None:
        """End the cleanups of a remote node that went to its previous connection host."""
        for key in [key for key, (where, request) in self._pending.items() if request.node == node and where != host]:
            self.on_done(key)

    def _drop_deletions(self, member: str) -> None:
        self._deletions = {place: each for place, each in self._deletions.items() if each.member != member}

    def _on_node(self, node: str) -> list[ForgetResource]:
        return [request for where, request in self._pending.values() if node in (where, request.node)]
