# SPDX-License-Identifier: GPL-2.0-or-later
"""The parts of the DC that many other parts use, as one constructor argument."""

from __future__ import annotations

import msgspec

from ha.crm.core.dc.cib_session import CibSession
from ha.crm.core.dc.fail_counts import FailCounts
from ha.crm.core.dc.history import HistoryRecorder
from ha.crm.core.dc.joins import Joins
from ha.crm.core.dc.migrations import Migrations
from ha.crm.core.dc.node_states import NodeStates
from ha.crm.core.dc.pending_actions import PendingActions
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.dc.transition import Transition
from ha.crm.core.dc.triggers import Triggers


class SharedParts(msgspec.Struct, frozen=True, kw_only=True):
    """The parts that record the cluster's status and the work in progress.

    A constructor takes the fields that its part uses, and does not keep the record. A part that few others use, or that
    acts on nodes as `Dispatcher` and `Fencing` do, is passed as an argument of its own.
    """

    cib: CibSession
    status: StatusWriter
    nodes: NodeStates
    history: HistoryRecorder
    fail_counts: FailCounts
    joins: Joins
    triggers: Triggers
    transition: Transition
    actions: PendingActions
    migrations: Migrations
