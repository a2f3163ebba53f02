# SPDX-License-Identifier: GPL-2.0-or-later
"""Calls the operator's alert agents through lrmd, in the order of the events.

Every node alerts about the operations of its own resources. The DC also alerts about nodes, fencing and transient
attributes, and sends the alerts section of the CIB to the members (`dc.alert_distribution`). A member that loses its
DC keeps the section that it has.

Every member learns of a fencing. If the DC is its target, or there is no DC, the member that is elected next alerts.

The shipped agents get no events. The DC calls them at the times that `dc.alert_reviews` chooses.

The cluster never waits for an alert. An alert is lost if crmd or lrmd dies, and it is never sent twice.
"""

from __future__ import annotations

import hashlib
from collections import deque

from lxml import etree

from ha.cib.language.parse import parse_own
from ha.crm.core.member.context import Context
from ha.crm.model.alerts import MAX_AGENTS, AlertAgent, AlertEvent, call_of, fencing_event, read_alerts, resource_event
from ha.crm.msg import AlertsHeld
from ha.lrm.model.alerts import SHIPPED_NAMES
from ha.lrm.msg import OperationResult
from ha.stonith.msg import Fenced

MAX_WAITING = 1_000
"""The number of events that are queued while lrmd is down. Further events are dropped and counted in the log."""
MAX_KNOWN_FENCES = 64
MAX_SECTION_LENGTH = 1_000_000
"""The longest alerts section, in characters. A longer one disables alerts, with an error in the log."""


class Alerts:
    def __init__(self, context: Context) -> None:
        self._context = context
        self.shipped_since_ms: dict[str, int] = {}
        """When this crmd first saw each alert with a shipped agent. Earlier failures are not reported to it."""
        self.changes = 0
        """Counts the events of nodes and fencing, and the changes of the section."""
        self.section_text = ""
        """The alerts section as XML, or "" if no alert is configured."""
        self._section: etree._Element | None = None
        self._waiting: deque[AlertEvent] = deque()
        self._sequence = 0
        self._dropped_events = 0
        self._skipped_agents = 0
        self._known_fences: deque[tuple[str, str, bool]] = deque(maxlen=MAX_KNOWN_FENCES)
        self._for_next_dc: deque[AlertEvent] = deque(maxlen=MAX_KNOWN_FENCES)

    @property
    def digest(self) -> str:
        """A short hash of the alerts section, or "" if no alert is configured."""
        return hashlib.sha256(self.section_text.encode()).hexdigest()[:16] if self.section_text else ""

    def configure(self, section_text: str) -> None:
        """Use this alerts section from now on. Raises etree.XMLSyntaxError."""
        self._section = parse_own(section_text) if section_text else None
        self.section_text = section_text
        alerts = () if self._section is None else self._section.iterfind("alert")
        shipped = (each.get("id", "") for each in alerts if each.get("path") in SHIPPED_NAMES)
        self.shipped_since_ms = {name: self.shipped_since_ms.get(name, self._context.unix_ms()) for name in shipped}
        self.changes += 1

    def on_section_from_dc(self, dc: str, text: str) -> None:
        if len(text) > MAX_SECTION_LENGTH:
            self._context.log("warning", f"dropped alerts from {dc}: too long ({len(text)} characters)")
            return
        try:
            self.configure(text)
        except etree.XMLSyntaxError as error:
            self._context.log("warning", f"dropped alerts from {dc}: invalid XML: {error}")
            return
        self._context.send_to_peer(dc, AlertsHeld(digest=self.digest))

    def on_operation_result(self, result: OperationResult) -> None:
        """Alert about a new result of an operation on this node, or on a remote node that it is connected to."""
        if (event := resource_event(result.node or self._context.node, result, self._context.unix_ms())) is not None:
            self.add(event)

    def on_fencing_result(self, result: Fenced, dc: str) -> None:
        """Alert about a fencing result once, or leave that to the DC `dc`, which is "" during an election.

        stonithd sends a result both to the requester and to all nodes.
        """
        identity = (result.request_id, result.target, result.ok)
        if identity in self._known_fences:
            return
        self._known_fences.append(identity)
        event = fencing_event(result, self._context.unix_ms())
        if not dc or (result.target == dc and result.ok and result.action != "on"):
            self._for_next_dc.append(event)
        elif dc == self._context.node:
            self.add(event)

    def on_dc_chosen(self, dc: str) -> None:
        """Send the alerts that have waited for a DC if that is this node, and otherwise leave them to the other."""
        while self._for_next_dc:
            event = self._for_next_dc.popleft()
            if dc == self._context.node:
                self.add(event)

    def review(self) -> None:
        """Call the shipped agents."""
        for agent in self._agents():
            if agent.is_shipped:
                since = str(self.shipped_since_ms[agent.alert])
                self._run(agent, AlertEvent("review", self._context.unix_ms(), {"since": since}))

    def add(self, event: AlertEvent) -> None:
        if self._section is None:
            return
        if event.kind in ("node", "fencing"):
            self.changes += 1
        if len(self._waiting) >= MAX_WAITING:
            self._dropped_events += 1
            return
        self._waiting.append(event)
        self.flush()

    def flush(self) -> None:
        """Call the agents for all queued events, if lrmd is connected."""
        if not self._waiting or not self._context.is_linked("lrmd"):
            return
        agents = self._agents()
        while self._waiting:
            event = self._waiting.popleft()
            for agent in agents:
                if agent.wants(event):
                    self._run(agent, event)
        if self._dropped_events:
            text = f"dropped the alerts of {self._dropped_events} events: {MAX_WAITING} were queued"
            self._context.log("warning", text)
        self._dropped_events = 0

    def _agents(self) -> tuple[AlertAgent, ...]:
        if self._section is None:
            return ()
        agents = read_alerts(self._section, self._context.unix_s())
        skipped = max(0, len(agents) - MAX_AGENTS)
        if skipped and skipped != self._skipped_agents:
            self._context.log(
                "error",
                f"skipping the last {skipped} of {len(agents)} alert recipients: "
                f"at most {MAX_AGENTS} are called for one event",
            )
        self._skipped_agents = skipped
        return agents[:MAX_AGENTS]

    def _run(self, agent: AlertAgent, event: AlertEvent) -> None:
        self._sequence += 1
        self._context.send_to_worker("lrmd", call_of(agent, event, self._sequence))
