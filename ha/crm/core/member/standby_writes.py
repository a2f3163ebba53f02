# SPDX-License-Identifier: GPL-2.0-or-later
"""Sets the permanent attribute `standby` of nodes, and retries until the CIB has it.

It uses only ordinary requests to the local cib, so it works under a DC of any release. The local copy of the CIB may
be out of date just after a join. So a dry run first fetches the primary's copy, which has the ids to reuse.
"""

from __future__ import annotations

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import parse_own
from ha.cib.msg import Version, Write, Written
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.role import Role
from ha.crm.model.start_state import standby_update
from ha.lib.machine import Instant

TIMER = "standby-write"
RETRY_MS = 100
BLOCKED_AFTER_MS = 500
"""Failures are normal for a moment after an election, until the DC has a CIB primary and an entry for each node."""


class Wanted(Struct, frozen=True):
    value: str
    is_remote: bool


class StandbyWrites:
    def __init__(self, context: Context, membership: Membership, role: Role) -> None:
        self._context, self._membership, self._role = context, membership, role
        self.pending: dict[str, Wanted] = {}
        """The values that are not committed yet, by node."""
        self._version: Version | None = None
        """The version of the CIB that has the last write of this view."""
        self._request: Write | None = None
        """The unanswered request."""
        self._written: dict[str, Wanted] = {}
        """The values that the last real write contained."""
        self._failing_since: Instant | None = None
        self._has_failed_for_long = False
        self._waits_for_retry = False

    @property
    def is_blocked(self) -> bool:
        """True if the configuration cannot be changed now, so that nothing should wait for the write."""
        view = self._membership.view
        return view is None or not view.quorate or self._has_failed_for_long

    def delays_scheduling(self, published: Version | None) -> bool:
        """Return True if the CIB that the scheduler would read, of version `published`, is about to get a value."""
        is_unpublished = self._version is not None and published is not None and published < self._version
        return is_unpublished or (bool(self.pending) and not self.is_blocked)

    def request(self, node: str, value: str, *, is_remote: bool = False) -> None:
        self.pending[node] = Wanted(value, is_remote)

    def advance(self) -> None:
        """Begin an attempt if one is needed and possible."""
        if not self.pending or self._request is not None or self._waits_for_retry:
            return
        if self._role.dc_node and self._membership.required_view().quorate:
            self._send("<nodes/>", dry_run=True)

    def on_new_view(self) -> None:
        """Drop the attempt of the previous view, whose write the new primary would refuse."""
        self._request = self._failing_since = self._version = None
        self._has_failed_for_long = False

    def on_cib_linked(self) -> None:
        self._version = None  # a restarted cib may count from a lower version
        self._transmit()

    def _transmit(self) -> None:
        if self._request is not None:
            self._context.send_to_worker("cib", self._request)

    def on_timer(self) -> None:
        self._waits_for_retry = False

    def on_written(self, message: Written) -> None:
        request = self._request
        if request is None or message.request_id != request.request_id:
            return
        self._request = None
        if message.outcome != "committed":
            self._retry(message.reason or "the outcome is unknown")
        elif request.dry_run:
            self._write(parse_own(message.xml))
        else:
            self.pending = {node: each for node, each in self.pending.items() if self._written.get(node) != each}
            self._version, self._failing_since, self._has_failed_for_long = message.version, None, False

    def _write(self, cib: etree._Element) -> None:
        nodes, self._written = etree.Element("nodes"), {}
        for node, wanted in self.pending.items():
            if (update := standby_update(cib, node, wanted.value, is_remote=wanted.is_remote)) is not None:
                nodes.append(update)
                self._written[node] = wanted
        if self._written:
            self._send(etree.tostring(nodes, encoding="unicode"), dry_run=False)
        else:
            self._retry("the node is not in the nodes section")

    def _send(self, xml: str, *, dry_run: bool) -> None:
        self._request = Write(
            request_id=self._context.new_request_id(), operation="modify", scope="nodes", xml=xml, allow_create=True,
            dry_run=dry_run, view=self._membership.view_id, user="hacluster",
        )  # fmt: skip
        self._transmit()

    def _retry(self, reason: str) -> None:
        context = self._context
        if self._failing_since is None:
            self._failing_since = context.now
        if not self._has_failed_for_long and context.now - self._failing_since >= BLOCKED_AFTER_MS:
            self._has_failed_for_long = True
            context.log("warning", f"cannot store the start state of {', '.join(self.pending)}: {reason}; retrying")
        self._waits_for_retry = True
        context.arm_retry(TIMER, RETRY_MS, self._failing_since)
