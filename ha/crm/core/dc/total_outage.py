# SPDX-License-Identifier: GPL-2.0-or-later
"""Recognises that the whole cluster went down, as in a power cut, and logs that. No decision depends on it.

Problem. No node has seen the loss of another, so no recovery would be logged.

Rule. It is a total outage if all of these hold:

* This crmd has just started, and lrmd has no history, so the whole node has started.
* The stored CIB shows active resources or a lost node, and a present member that had not shut down.
* No member has joined with an active resource.
* The members have quorum, or ignore it. Until then, this node may merely be cut off from a cluster that runs.
"""

from __future__ import annotations

from lxml import etree

from ha.ccm.msg import ViewId
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.fsm import Fsm
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.status import NodeRecord, Status
from ha.lib.log_events import RestartedWithoutQuorum


class TotalOutage:
    def __init__(self, local: LocalState, shared: SharedParts, fsm: Fsm) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._timeline, self._status, self._joins = local.timeline, shared.status, shared.joins
        self._awaits_cib = fsm.is_starting
        self._stored: dict[str, NodeRecord] = {}
        """The nodes that the first CIB shows as members or as lost. Empty once the question is decided."""
        self._examined: set[str] = set()
        self._logged_in: ViewId | None = None

    def on_cib_loaded(self, cib: etree._Element) -> None:
        if self._awaits_cib:
            self._awaits_cib = False
            nodes = Status.read(cib.find("status")).nodes
            not_down = (each for each in nodes.values() if each.is_lost or (each.in_cluster and not each.is_down))
            self._stored = {each.name: each for each in not_down}

    def review(self) -> None:
        """Decide as soon as the members have joined. Call this only while the CIB is ready."""
        if not self._stored or not self._joins.is_complete() or not self._joins.is_confirmed(self._context.node):
            return
        joined = self._joins.confirmed_members()
        if any(self._has_stayed_up(node) for node in joined if node not in self._examined):
            self._stored = {}
            return
        self._examined.update(joined)
        view = self._membership.required_view()
        may_start = view.quorate or self._configuration.current.no_quorum_policy == "ignore"
        if not may_start and view.id == self._logged_in:
            return
        self._logged_in = view.id
        has_crashed = any(node in self._stored and not self._stored[node].shutting_down for node in joined)
        if has_crashed and any(each.is_lost or each.active_resources() for each in self._stored.values()):
            self._log(may_start=may_start)
        if may_start:
            self._stored = {}

    def _has_stayed_up(self, node: str) -> bool:
        """Return True by the node's history. Another node may have had a DC of its own, which has probed there."""
        record = self._status.record_of(node)
        names = record.resources if node == self._context.node else record.active_resources()
        return any(record.resources[name].operations for name in names)

    def _log(self, *, may_start: bool) -> None:
        context, members = self._context, self._membership.members
        started_ms = context.unix_ms() - (context.now - context.started_at)
        if may_start:
            self._timeline.on_cluster_restart(started_ms, self._stored.values())
        else:
            text = f"started on {', '.join(members)} without a shutdown before: no resource starts without quorum"
            context.log("notice", text, RestartedWithoutQuorum(started_ms, members))
