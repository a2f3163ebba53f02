# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the CIB's readers: publishes committed versions in shared memory, notifies subscribers, and answers queries.

A subscriber is notified of a version only after it is in shared memory, so that it can read it there.
"""

from __future__ import annotations

from collections.abc import Sequence

from lxml import etree
from msgspec import Struct

from ha.cib.core.context import Caller, Context
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.acl import Permissions, User, acls_apply_to
from ha.cib.model.document import Document, Snapshot
from ha.cib.model.query import answer
from ha.cib.model.remote_users import answer_remote_query
from ha.cib.model.replica import Pending, Replica
from ha.cib.model.sections import SECTIONS
from ha.cib.model.store import PublishCib, encode_requests
from ha.cib.msg import Answer, Changed, Entry, Query, Version, Written
from ha.ipc.log_limits import Trouble
from ha.lib.machine import Local

MAX_SUBSCRIBERS = 512
RETRY_MS = 500
ALL_SECTIONS = ("cib", *SECTIONS, "status")
STATUS_SECTIONS = frozenset({"status", "cib"})
"""The sections that a status update touches. "cib" stands for the root's attributes, which include the version."""


class _Publication(Struct, frozen=True):
    """A committed version that is to be published. `follows` is True if `entry` produces it from the previous one."""

    snapshot: Snapshot
    entry: Entry | None
    follows: bool
    term: int

    @property
    def diff(self) -> str:
        return self.entry.diff if self.entry is not None and self.follows else ""

    def changed(self, generation: int, but_status: bool) -> Changed:
        """Return the notification for subscribers: with the diff if there is one, and with the whole CIB otherwise."""
        diff, snapshot = self.diff, self.snapshot
        return Changed(
            generation=generation,
            version=snapshot.version,
            digest=snapshot.digest,
            diff=diff,
            whole="" if diff else _whole(snapshot, but_status),
            sections=self.entry.sections if self.entry is not None and self.follows else ALL_SECTIONS,
            origin=self.entry.origin if self.entry is not None else "",
        )


class Readers:
    """Publishes committed versions in order. One shared-memory generation covers all commits since the previous one.

    A caller learns of its commit only when the version is in shared memory, so it and any program it starts can read
    it. The exception is a node that is still catching up, where a query would not return the version either.
    """

    def __init__(self, context: Context, replica: Replica) -> None:
        self._context = context
        self._replica = replica
        self._subscribers: dict[Caller, User] = {}
        self._joining: dict[Caller, User] = {}
        """New subscribers that wait for the publication in progress to finish."""
        self._but_status: set[Caller] = set()
        self._waiting: list[_Publication] = []
        self._publishing: list[_Publication] = []
        self._answers_after_waiting: list[tuple[Caller, Written]] = []
        self._answers_after_publishing: list[tuple[Caller, Written]] = []
        self._has_published = False
        self.generation = 0
        self._generation_begun = 0
        self._trouble = Trouble()
        self._tree: tuple[str, Document] | None = None

    # Publishing ------------------------------------------------------------------------------------------------------

    def resume(self, generation: int, is_published: bool) -> None:
        """Continue with the generation found in shared memory at start-up, and publish the replica if none is there."""
        self.generation, self._has_published = generation, is_published
        if not is_published:
            self.publish([Pending(0, None, self._replica.published, self._replica.term)])

    def publish(self, versions: Sequence[Pending]) -> None:
        """Publish these versions after any earlier ones. Versions that are queued together share one generation."""
        for pending in versions:
            self._enqueue(pending)
        if self._waiting and not self._publishing:
            self._begin()

    def _enqueue(self, pending: Pending) -> None:
        entry, snapshot, known = pending.entry, pending.snapshot, self._replica.published
        if snapshot.digest == known.digest and self._has_published:
            return
        follows = entry is not None and entry.before == known.digest
        self._replica.mark_published(snapshot)
        self._has_published = True
        self._waiting.append(_Publication(snapshot, entry, follows, pending.term))

    def _begin(self) -> None:
        """Start writing all queued versions to shared memory as the next generation."""
        self._publishing, self._waiting = self._waiting, []
        self._answers_after_publishing += self._answers_after_waiting
        self._answers_after_waiting = []
        self._generation_begun = self.generation + 1
        newest = self._publishing[-1].snapshot
        steps = self._publishing if all(shown.diff for shown in self._publishing) else []
        diffs = tuple(shown.diff.encode() for shown in steps)
        term = self._publishing[-1].term
        # While the disk fails, shared memory keeps the request ids across a restart of the cib, but not a reboot.
        requests = encode_requests(self._replica.known_requests()) if self._context.disk_error else b""
        request = PublishCib(self._generation_begun, newest.version, newest.digest, newest.parts, diffs, term, requests)
        self._context.execute(f"publish:{request.generation}", request)

    def on_finished(self, operation: str, outcome: object) -> None:
        """Answer waiting callers and notify subscribers when a publication has finished.

        Schedule a retry if it failed.
        """
        assert operation == f"publish:{self._generation_begun}", f"{operation} ended, not {self._generation_begun}"
        if isinstance(outcome, OSError):
            if self._trouble.goes_on(self._context.now):
                text = (
                    f"cannot write the CIB to shared memory: {outcome}; commands and daemons may read an outdated CIB"
                )
                self._context.log("critical", text)
            self._context.arm_in("publish-again", RETRY_MS)
            self._send_answers()  # the writes are committed even so
            return
        if self._trouble.is_over():
            self._context.log("notice", "the CIB can be written to shared memory again")
        self.generation = self._generation_begun
        done, self._publishing = self._publishing, []
        self._defer_newer_answers(done[-1].snapshot.version)
        self._send_answers()
        self._drop_restricted_subscribers()
        for shown in done:
            self._notify(shown)
        joining, self._joining = self._joining, {}
        for caller, user in joining.items():
            self._join(caller, user, done[-1].snapshot)
        if self._waiting:
            self._begin()

    def _notify(self, shown: _Publication) -> None:
        """Send the subscribers a version that is now in shared memory."""
        changed = {but_status: shown.changed(self.generation, but_status) for but_status in (False, True)}
        is_status_only = STATUS_SECTIONS.issuperset(changed[False].sections)
        for subscriber in self._subscribers:
            but_status = subscriber in self._but_status
            if not (but_status and is_status_only):
                self._context.answer(subscriber, changed[but_status])

    def answer_when_published(self, caller: Caller, written: Written) -> None:
        """Send the answer to a write as soon as all versions committed so far are in shared memory."""
        if self._waiting:
            self._answers_after_waiting.append((caller, written))
        elif self._publishing:
            self._answers_after_publishing.append((caller, written))
        else:
            self._context.answer(caller, written)

    def _defer_newer_answers(self, shown: Version) -> None:
        """Hold back answers for versions newer than `shown` until the next generation, if one is queued.

        The primary's answer can arrive before its change is committed on this node.
        """
        if not self._waiting:
            return
        answers, self._answers_after_publishing = self._answers_after_publishing, []
        for caller, written in answers:
            is_newer = written.version is not None and written.version > shown
            (self._answers_after_waiting if is_newer else self._answers_after_publishing).append((caller, written))

    def _send_answers(self) -> None:
        answers, self._answers_after_publishing = self._answers_after_publishing, []
        for caller, written in answers:
            self._context.answer(caller, written)

    def on_retry_timer(self) -> None:
        """Retry a failed publication with only the newest version, because queueing all versions could
        exhaust memory.
        """
        newest = (self._publishing + self._waiting)[-1]
        self._waiting, self._publishing = [_Publication(newest.snapshot, None, False, newest.term)], []
        self._begin()

    # Subscribers -----------------------------------------------------------------------------------------------------

    def _drop_restricted_subscribers(self) -> None:
        """End the subscriptions of users to whom ACLs now apply, because notifications are not filtered by ACLs."""
        restricted = [caller for caller, user in self._subscribers.items() if not user.privileged]
        root = self._document(self._replica.published).root if restricted else None
        for caller in restricted:
            if root is not None and acls_apply_to(root, self._subscribers[caller]):
                self._context.log("notice", f"ending the CIB subscription of {caller}: ACLs are enabled")
                del self._subscribers[caller]

    def on_subscribe(self, caller: Caller, user: User, but_status: bool = False) -> None:
        """Add a subscriber. Its first notification has the whole published CIB, and later ones have the changes."""
        self._but_status.discard(caller)
        if len(self._subscribers) + len(self._joining) >= MAX_SUBSCRIBERS and caller not in self._subscribers:
            self._context.log(
                "warning", f"{caller} may not subscribe: the limit of {MAX_SUBSCRIBERS} subscribers is reached"
            )
            return
        if but_status:
            self._but_status.add(caller)
        if self._publishing:
            self._joining[caller] = user  # so that it misses no version and gets none twice
            return
        self._join(caller, user, self._replica.published)

    def _join(self, caller: Caller, user: User, shown: Snapshot) -> None:
        """Register a subscriber and send it the whole CIB, unless ACLs apply to its user."""
        if not user.privileged and acls_apply_to(self._document(shown).root, user):
            self._context.log("notice", f"{caller} may not subscribe: ACLs apply to {user.name!r}")
            return
        self._subscribers[caller] = user
        if self.generation == 0:
            return
        changed = Changed(
            generation=self.generation,
            version=shown.version,
            digest=shown.digest,
            whole=_whole(shown, caller in self._but_status),
            sections=ALL_SECTIONS,
        )
        self._context.answer(caller, changed)

    def forget(self, caller: Caller) -> None:
        """End the subscription of a caller that has disconnected."""
        self._subscribers.pop(caller, None)
        self._joining.pop(caller, None)
        self._but_status.discard(caller)

    # Queries ---------------------------------------------------------------------------------------------------------

    def on_query(self, caller: Caller, query: Query, user: User) -> None:
        """Answer a query from the published CIB, filtered by the user's ACLs."""
        snapshot = self._replica.published
        is_for_stock_tool = isinstance(caller, Local) and (query.credentials is not None or not user.privileged)
        is_unrestricted = user.privileged or (
            is_for_stock_tool and not acls_apply_to(self._document(snapshot).root, user)
        )
        text = _text_of(snapshot, query) if is_unrestricted else None
        if text is not None:
            reply = Answer(
                request_id=query.request_id, xml=text.decode(), generation=self.generation, version=snapshot.version
            )
            self._context.answer(caller, reply)
            return
        try:
            root = _seen_by(self._document(snapshot).root, user)
            if is_for_stock_tool and query.xpath:
                found = answer_remote_query(root, query)
            else:
                found = answer(root, query.scope, query.xpath, query.no_children)
        except Refusal as refusal:
            reply = Answer(
                request_id=query.request_id, rc=refusal.rc, reason=str(refusal), generation=self.generation,
                version=snapshot.version,
            )  # fmt: skip
            self._context.answer(caller, reply)
            return
        xml = etree.tostring(found, encoding="unicode", with_tail=False)
        reply = Answer(request_id=query.request_id, xml=xml, generation=self.generation, version=snapshot.version)
        self._context.answer(caller, reply)

    def _document(self, snapshot: Snapshot) -> Document:
        """Return the tree of a published version: the replica's own if it is the head, otherwise a cached
        parsed copy.
        """
        if snapshot.digest == self._replica.head.digest:
            return self._replica.document
        if self._tree is None or self._tree[0] != snapshot.digest:
            self._tree = (snapshot.digest, Document.from_bytes(snapshot.to_bytes()))
        return self._tree[1]


def _whole(snapshot: Snapshot, but_status: bool) -> str:
    return (snapshot.without_status() if but_status else snapshot.to_bytes()).decode()


def _seen_by(root: etree._Element, user: User) -> etree._Element:
    """Return the part of the CIB that the user may read. Raises Refusal (4) if that is nothing."""
    if not acls_apply_to(root, user):
        return root
    seen = Permissions(root, user).visible()
    if seen is None:
        raise Refusal(Rc.PRIVILEGE, f"user {user.name!r} may not read any part of the CIB (ACLs are on)")
    return seen


def _text_of(snapshot: Snapshot, query: Query) -> bytes | None:
    """Return the answer to a query for the whole CIB or a section from the serialised text, or None if it needs the
    tree.
    """
    if query.xpath or query.no_children:
        return None
    if query.scope in ("", "cib", "all"):
        return snapshot.to_bytes()
    is_section = query.scope == "configuration" or query.scope in ALL_SECTIONS
    return snapshot.section_bytes(query.scope) if is_section else None
