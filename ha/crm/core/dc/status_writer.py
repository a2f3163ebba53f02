# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's copy of the CIB's status section, and the writes that bring the CIB up to it.

For members that have joined, the copy is authoritative. After the CIB is reloaded, whatever it lacks is written again.

Most of the status is not synced to disk, because every node sends its history again when it joins. Three things are
synced, because the single instance guarantee needs them for a node that does not return after a power cut: that it had
joined, its stop commitment, and any action that must be recorded before it is sent.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable

from lxml import etree

from ha.crm.core.dc.cib_session import CibSession
from ha.crm.core.dc.pending_actions import PendingActions
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.model.status import NodeRecord, Status
from ha.ipc.cluster_size import size_factor
from ha.lib.machine import Instant

MAX_WRITES_IN_FLIGHT = 2
"""Further results wait and are written together. Each write costs every node a few milliseconds."""
BURST_ACTIONS, BURST_INTERVAL_MS = 16, 1_000
"""While this many actions are on the nodes, results are written only at this interval. It is longer in a large
cluster, where every write makes more nodes publish a larger CIB."""
RECORDING_BURST_ACTIONS, RECORDING_INTERVAL_MS = 64, 200
"""The same for a write that an action waits for."""
FULL_WRITE = 300
"""The changes of this many resources wait no longer, because a write is one step of every cib."""
TIMER = "status/write"


class StatusWriter:
    def __init__(
        self, context: Context, membership: Membership, configuration: KnownConfiguration, cib: CibSession,
        actions: PendingActions,
    ) -> None:  # fmt: skip
        self._context = context
        self._membership, self._configuration, self._cib, self._actions = membership, configuration, cib, actions
        self.copy = Status()
        self.write_count = 0
        """The number of writes so far, by which other parts notice that the status has changed."""
        self._is_urgent = False
        self._needs_sync = False
        self._written_at: Instant = 0
        self._timer_at: Instant | None = None

    def load(self, cib: etree._Element, joined: Iterable[str]) -> None:
        """Replace the copy by the status of `cib`, but keep the history of the `joined` members, which is newer."""
        previous, self.copy = self.copy, Status.read(cib.find("status"))
        for node in sorted(previous.shown_on):  # `cib` lacks the entries whose writes were not committed yet
            self.copy.drop_shown(node)
        self.drop_former_remote_nodes()
        for node in joined:
            if (newer := previous.nodes.get(node)) is not None:
                self.record_of(node)
                self.copy.restore_history(newer)

    def record_of(self, node: str) -> NodeRecord:
        """Return the record of a node, and create it if there is none."""
        record = self.copy.nodes.get(node)
        return record if record is not None and record.is_remote else self.copy.node(node, self.node_id(node))

    def remote_record_of(self, node: str) -> NodeRecord:
        """Return the record of a remote node, and create it if there is none. As in Pacemaker, its id is its name."""
        record = self.copy.node(node, node)
        if not record.is_remote:
            self.copy.set_state(node, {"remote_node": "true", "in_ccm": "false"})
        return record

    def drop_former_remote_nodes(self) -> None:
        """Delete the node_state that a member still has from its time as a remote node."""
        for node in self.copy.remote_nodes:
            if node in self._membership.members:
                self.copy.drop_node(node)

    def node_id(self, node: str) -> str:
        """Return the node's id from the nodes section, else from the status, else a new number.

        The id must be a number, because crmsh finds nodes in the CIB by the numeric ids of `crm_node -l`.
        """
        node_id = self._configuration.current.node_ids.get(node)
        if node_id is None:
            self._number_nodes(node)
            node_id = self.copy.nodes[node].id
        return node_id

    def _number_nodes(self, node: str) -> None:
        """Give ids to `node` and to all members without one, by name, so that the order of calls does not matter."""
        configured = self._configuration.current.node_ids
        taken = {*configured.values(), *(record.id for record in self.copy.nodes.values())}
        given = {name: str(n) for name, n in self._context.settings.node_ids.items() if str(n) not in taken}
        taken.update(given.values())
        numbers = (str(n) for n in itertools.count(1) if str(n) not in taken)
        for name in sorted({*self._membership.members, node}):
            if name not in configured and name not in self.copy.nodes:
                self.copy.node(name, given.get(name) or next(numbers))

    def node_name(self, node_id: str) -> str:
        """Return the name of the node with this id, or the id itself if no configured node has it."""
        return next((name for name, each in self._configuration.current.node_ids.items() if each == node_id), node_id)

    def make_urgent(self) -> None:
        """Make the next flush write at once, as a change of a node's state requires."""
        self._is_urgent = True

    def make_durable(self) -> None:
        """Make the nodes sync the next write to disk."""
        self._needs_sync = True

    def finish_step(self, *, may_wait: bool) -> None:
        """Write the changes of the copy. In a burst and with `may_wait`, collect them for a large write instead."""
        recording = len(self._actions.recording)
        is_burst = len(self._actions.by_key) - recording >= (RECORDING_BURST_ACTIONS if recording else BURST_ACTIONS)
        burst_ms = BURST_INTERVAL_MS * size_factor(len(self._membership.members))
        due = self._written_at + (RECORDING_INTERVAL_MS if recording else burst_ms)
        is_due = self._is_urgent or self._needs_sync or self._context.now >= due
        if not (may_wait and is_burst) or is_due or self.copy.changed_resources >= FULL_WRITE:
            self.flush()
        elif self.copy.has_changes and due != self._timer_at:
            self._timer_at = due
            self._context.arm_at(TIMER, due)

    def on_timer(self) -> None:
        """Note that the timer has expired. The write follows at the end of the step."""
        self._timer_at = None

    def close(self) -> None:
        self._context.disarm(TIMER)

    def flush(self, *, may_batch: bool = True) -> None:
        """Write the changes of the copy. With `may_batch`, results wait while too many writes are in flight."""
        if not self._cib.is_ready:
            return
        if may_batch and not self._is_urgent and len(self._cib.pending_writes) >= MAX_WRITES_IN_FLIGHT:
            return
        durable = self._needs_sync or bool(self._actions.recording)
        self._is_urgent = self._needs_sync = False
        for write in self.copy.take_writes():
            self.write_count += 1
            self._written_at = self._context.now
            if write.operation == "delete-all":
                self._cib.write("delete-all", xpath=write.xpath)
            else:
                self._cib.write("modify", scope="status", xml=write.xml, durable=durable)
