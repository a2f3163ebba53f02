# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node has observed of its cluster in addition to the CIB. The verdict is a function of these values."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from msgspec import Struct

from ha.client.forecast.record import FailingStart
from ha.client.forecast.settings import Settings
from ha.client.forecast.stored import Forecast
from ha.client.problems import Problem
from ha.client.source.alert_deliveries import Delivery
from ha.client.source.member_reports import MemberReport
from ha.client.status.corosync import Corosync
from ha.client.status.model import Finding, Start
from ha.crm.msg import State
from ha.heartbeat.msg import Nodes
from ha.stonith.msg import FenceEvent, FencingStatus


class Observations(Struct, frozen=True, kw_only=True):
    """The answers of the workers. The defaults describe a CIB file, for which there are none."""

    node: str | None = None
    """The observing node, or None for a CIB file."""
    dc: State | None = None
    """The DC's answer, requested after the reports. None if there was none."""
    fencing: FencingStatus | None = None
    """The answer of this node's stonithd. None if there was none."""
    reports: Mapping[str, MemberReport] = {}
    """By the name of each cluster node that was asked."""
    down: Mapping[str, str] = {}
    """The state of each worker of this node that is down. They have their errors among `causes`."""
    fences: Mapping[str, FenceEvent] = {}
    """The last confirmed fencing of each offline node."""
    corosync: Corosync | None = None
    """None on the built-in cluster layer."""
    peers: Nodes | None = None
    """The answer of this node's heartbeat. None if there was none."""
    has_tie_breaker: bool = False
    is_cib_partial: bool = False
    """ACLs may hide a part of the CIB from the observing user."""
    start: Start | None = None
    """Set while the CIB has the state from before this node's start. The shared records are not read then."""
    causes: tuple[Problem, ...] = ()
    """This node's problems that can explain those in the CIB, and are listed before them."""
    other_findings: tuple[Finding, ...] = ()
    """The remaining findings about this node's links, disk and files."""
    readiness: tuple[Finding, ...] = ()
    """The findings about readiness that follow from the shared records, such as a drill's result."""
    deliveries: Mapping[str, Delivery] | None = {}
    """The records of the alerts' last deliveries. None if attrd has not answered."""
    asked_at_ms: int = 0
    """The Unix time at which the reports had arrived."""
    forecast: Forecast | None = None
    """The forecast that the DC has stored. It may not fit the CIB."""
    failing_starts: tuple[FailingStart, ...] = ()
    """The starts that would fail, according to the warnings in `readiness`."""
    read_settings: Callable[[], Settings] | None = None
    """Returns this node's votes and times, for a rehearsal. None if losses are not to be checked, as for a CIB file."""
