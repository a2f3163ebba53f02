# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's session with the local cib worker, which it makes the CIB primary of the view.

After each election the DC sends Lead, cib answers Leading, and the DC loads the whole CIB. Every write carries the view
and its own request id, and is retried with that id if cib restarts or answers that the outcome is unknown. The
scheduler runs only when all writes are committed and published.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.model.patience import patience_ms
from ha.cib.msg import Answer, Lead, Leading, Operation, Query, Version, Waiting, Write, Written
from ha.crm.core.member.context import Context
from ha.crm.core.member.dc_memory import CibSubscription
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.role import Role
from ha.crm.model.history_text import parse_except_histories
from ha.lib.machine import Instant

CLAIM_RETRY_MS = 1_000
QUERY_RETRY_MS = 1_000
WRITE_RETRY_MS = 100
WAITING_EXPIRES_MS = 3_000
"""cib repeats its Waiting report every second. After this time without one, it may have stopped working."""
MAX_WRITES = 10_000
"""With more unanswered writes, cib is not working. The crmd then fails an assertion and restarts."""
ORIGIN = "crmd"
"""Marks the DC's writes, so that it recognises them in change notifications."""
WHOLE_CIB = ""
"""The scope of a query for the configuration together with the status."""

RC_SCHEMA = 78
RC_NO_SUCH_OBJECT = 105
RC_QUORUM = 106


class CibSession:
    def __init__(self, context: Context, membership: Membership, role: Role, subscription: CibSubscription) -> None:
        self._context, self._membership, self._role, self._subscription = context, membership, role, subscription
        self.loaded_version: Version | None = None
        """The version of the whole CIB that was last loaded. None while the DC's copy of the status is out of date."""
        self._is_primary = False
        self._awaited_version: Version | None = None
        """The version that contains all of the DC's committed writes."""
        self.pending_writes: dict[str, Write] = {}
        self.pending_queries: dict[str, str] = {}
        """The scope of each unanswered query, by request id."""
        self.completed_requests = 0
        """Counts the committed writes and the answered queries, as a sign of progress."""
        self.size_bytes = 0
        """The size of the largest answer since the whole CIB was last loaded."""
        self.waiting: Waiting | None = None
        """The CIB primary's last report of whom it waits for."""
        self._waiting_expires_at: Instant = 0

    @property
    def is_blocked(self) -> bool:
        """True if cib has recently reported that it works, and cannot commit."""
        return self.waiting is not None and self.waiting.blocked_ms > 0 and self._context.now < self._waiting_expires_at

    @property
    def lagging(self) -> tuple[str, ...]:
        """The members that may lack committed changes."""
        return self.waiting.lagging if self.waiting is not None else ()

    def on_waiting(self, message: Waiting) -> bool:
        """Store the report. Return True if a member has stopped lagging."""
        before = self.lagging
        if message.view == self._membership.view_id:
            self.waiting, self._waiting_expires_at = message, self._context.now + WAITING_EXPIRES_MS
        return not set(before) <= set(self.lagging)

    @property
    def is_loaded(self) -> bool:
        return self.loaded_version is not None

    @property
    def is_ready(self) -> bool:
        """True if this node is the DC of the current view and has loaded the CIB, so that it may write."""
        return self._role.is_dc and self.is_loaded

    @property
    def configuration_version(self) -> Version | None:
        """The first version with the newest configuration that the scheduler can have read."""
        published = self._subscription.version
        return None if published is None else Version(published.admin_epoch, published.epoch, 0)

    def all_writes_published(self) -> bool:
        """Return True if the CIB in shared memory, which the scheduler reads, contains all of the DC's writes."""
        published = self._subscription.version
        if not (self._is_primary and self.is_loaded) or self.pending_writes:
            return False
        if self._subscription.generation == 0 or published is None:
            return False
        return self._awaited_version is None or published >= self._awaited_version

    # The role of CIB primary -----------------------------------------------------------------------------------------

    def on_elected(self) -> None:
        """Drop the requests of the previous view, and claim the role of CIB primary in this one."""
        self._is_primary, self.loaded_version, self._awaited_version = False, None, None
        self.pending_writes, self.pending_queries = {}, {}
        if self.waiting is not None and self.waiting.view != self._membership.view_id:
            self.waiting = None
        self.claim()

    def claim(self) -> None:
        view = self._membership.view
        if view is not None and self._role.is_dc and not self._is_primary:
            lead = Lead(view=view.id, members=view.names(), patience_ms=patience_ms(self._context.settings.deadtime_ms))
            self._context.send_to_worker("cib", lead)
            self._context.arm_in("cib/claim", CLAIM_RETRY_MS)

    def on_leading(self, message: Leading) -> bool:
        """Send the queued writes. Return True if cib has just become the primary, so that the CIB must be loaded."""
        if not self._role.is_dc or message.view != self._membership.view_id or self._is_primary:
            return False
        self._context.disarm("cib/claim")
        self._is_primary, self._awaited_version = True, message.version
        self._subscription.begin()
        self.retry_writes()
        return True

    def on_unlinked(self) -> None:
        self._is_primary, self.waiting = False, None

    def on_linked(self) -> None:
        """Claim the role again from a cib worker that has restarted."""
        self._is_primary = False
        if self._role.is_dc:
            self.pending_queries, self._awaited_version = {}, None
            self.claim()

    def close(self) -> None:
        self._context.disarm("cib/claim")
        self._context.disarm("cib/writes")

    # Reading ---------------------------------------------------------------------------------------------------------

    def query(self, scope: str) -> None:
        """Read a section, or WHOLE_CIB. The answer to an earlier query for the same scope is ignored."""
        request_id = self._context.new_request_id()
        self.pending_queries = {key: each for key, each in self.pending_queries.items() if each != scope}
        self.pending_queries[request_id] = scope
        self._context.send_to_worker("cib", Query(request_id=request_id, scope=scope))

    def on_answer(self, answer: Answer) -> etree._Element | None:
        """Return the <cib> or <configuration> of a current answer, or None. A failed query is retried."""
        scope = self.pending_queries.pop(answer.request_id, None)
        if scope is None or not self._role.is_dc:
            return None
        if answer.rc != 0:
            self._context.log("error", f"cannot read {scope or 'everything'} from the CIB: {answer.reason}")
            self.pending_queries[answer.request_id] = scope
            self._context.arm_in("cib/query", QUERY_RETRY_MS)
            return None
        self.completed_requests += 1
        self.size_bytes = max(len(answer.xml), 0 if scope == WHOLE_CIB else self.size_bytes)
        return parse_except_histories(answer.xml)

    def mark_loaded(self, version: Version) -> None:
        self.loaded_version = version

    def mark_stale(self) -> None:
        self.loaded_version = None

    # Writing ---------------------------------------------------------------------------------------------------------

    def write(
        self, operation: Operation, *, scope: str = "", xpath: str = "", xml: str = "", durable: bool = False
    ) -> None:
        """Request a change of the CIB. `durable` makes the nodes sync a change of the status to disk."""
        assert self._role.is_dc, "only the DC writes"
        assert len(self.pending_writes) < MAX_WRITES, f"cib has not answered {MAX_WRITES} writes"
        message = Write(
            request_id=self._context.new_request_id(), operation=operation, scope=scope, xpath=xpath, xml=xml,
            allow_create=True, force=True, view=self._membership.required_view().id, origin=ORIGIN, user="hacluster",
            durable=durable,
        )  # fmt: skip
        self.pending_writes[message.request_id] = message
        if self._is_primary:
            self._context.send_to_worker("cib", message)

    def on_written(self, message: Written) -> bool:
        """Process the outcome of a write. Return True if it shows that cib is no longer the primary."""
        write = self.pending_writes.get(message.request_id)
        if write is None:
            return False
        if message.outcome == "unknown":
            self._context.arm_in("cib/writes", WRITE_RETRY_MS)
            return False
        del self.pending_writes[message.request_id]
        if not self.pending_writes:
            self._context.disarm("cib/writes")
        if message.outcome != "committed":
            return self._on_refusal(write, message)
        self.completed_requests += 1
        if message.version is not None and (self._awaited_version is None or message.version > self._awaited_version):
            self._awaited_version = message.version
        return False

    def _on_refusal(self, write: Write, message: Written) -> bool:
        if write.operation in ("delete", "delete-all") and message.rc == RC_NO_SUCH_OBJECT:
            return False
        text = f"the cib refused to {write.operation} {write.xpath or write.scope}: {message.reason} (rc {message.rc})"
        if message.rc == RC_SCHEMA or (write.scope not in ("", "status") and message.rc == RC_QUORUM):
            self._context.log("error", f"{text}; skipping this write")
            return False
        self._context.log("warning", f"{text}; claiming the role of CIB primary again")
        self._context.arm_in("cib/claim", CLAIM_RETRY_MS)
        self._is_primary = False
        return True

    def retry_writes(self) -> None:
        """Send all unanswered writes, in their order."""
        if self._role.is_dc and self._is_primary:
            for write in self.pending_writes.values():
                self._context.send_to_worker("cib", write)
