# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends the CIB's alerts section to the members, until each one confirms that it has the current text."""

from __future__ import annotations

from lxml import etree

from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.alerts import MAX_SECTION_LENGTH, Alerts
from ha.crm.core.member.local_state import LocalState
from ha.crm.msg import SetAlerts

RETRY_MS = 1_000
MAX_ATTEMPTS = 10
"""A member that ignores this many messages runs a release without alerts. It is tried again in the next view."""
TIMER = "alerts/retry"


class AlertDistribution:
    def __init__(self, local: LocalState, shared: SharedParts, alerts: Alerts) -> None:
        self._context, self._membership, self._role = local.context, local.membership, local.role
        self._cib, self._joins = shared.cib, shared.joins
        self._alerts = alerts
        self._digests: dict[str, str] = {}
        self._attempts: dict[str, int] = {}

    def load(self, configuration: etree._Element) -> None:
        """Take the alerts section from a <configuration>, and distribute it."""
        section = configuration.find("alerts")
        text = ""
        if section is not None and section.find("alert") is not None:
            text = etree.tostring(section, encoding="unicode", with_tail=False)
        if len(text) > MAX_SECTION_LENGTH:
            self._context.log(
                "error",
                f"no alerts are sent: the alerts section has {len(text)} characters, the limit is {MAX_SECTION_LENGTH}",
            )
            text = ""
        if text != self._alerts.section_text:
            self._attempts = {}
            self._alerts.configure(text)
        self.send()

    def on_member_digest(self, node: str, digest: str) -> None:
        self._digests[node] = digest
        self._attempts.pop(node, None)

    def send(self) -> None:
        """Send the section to each joined member that has another one."""
        if not self._cib.is_ready:
            return
        view, digest = self._membership.required_view(), self._alerts.digest
        outdated = [
            node
            for node in self._membership.other_members
            if self._joins.is_confirmed(node)
            and self._digests.get(node, "") != digest
            and self._attempts.get(node, 0) < MAX_ATTEMPTS
        ]
        for node in outdated:
            self._attempts[node] = self._attempts.get(node, 0) + 1
            self._context.send_to_peer(
                node, SetAlerts(view=view.id, term=self._role.term, xml=self._alerts.section_text)
            )
        if outdated:
            self._context.arm_in(TIMER, RETRY_MS)

    def close(self) -> None:
        self._context.disarm(TIMER)
