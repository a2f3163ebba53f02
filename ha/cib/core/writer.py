# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's one writer, while this node's crmd is the DC.

    IDLE ──Lead──► COLLECTING ──all members told──► FETCHING (if another has more) ──► LEADING
     ▲                 │  ▲                             │                                │
     └────Follow, or outvoted by a newer view───────────┴────────────────────────────────┘

Collecting makes every member promise our ballot and tell what it has. The greatest (ballot, version) is adopted,
brought to all who differ, and topped with an entry of our own; when all have that, Leading is told to the crmd.
Each write is validated, applied, sent and journalled at once; it is committed when every member has it durable. While
the disk of a member fails, that one has it in memory, and those that store it must be enough (`storage`).
"""

from __future__ import annotations

import zlib
from collections import deque
from collections.abc import Callable
from enum import Enum

from lxml import etree
from msgspec import Struct

from ha.ccm.msg import ViewId
from ha.cib.core.askers import PRIVILEGED_NAMES
from ha.cib.core.callers import verdict
from ha.cib.core.context import Context
from ha.cib.core.followers import Follower, Followers
from ha.cib.core.journal import Journal
from ha.cib.core.member import install
from ha.cib.core.readers import Readers
from ha.cib.core.replica import Mismatch, Replica
from ha.cib.core.storage import electors, suffice
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.acl import Permissions, User, is_judged
from ha.cib.model.document import Snapshot
from ha.cib.model.edit import Transaction
from ha.cib.model.judge import apply_write
from ha.cib.model.node_entries import fold_node_names
from ha.cib.model.operations import set_version, stamp
from ha.cib.model.schema import Schema
from ha.cib.model.store import MAX_REQUESTS, Promise
from ha.cib.msg import (
    OPENING,
    Accepted,
    Ballot,
    CannotStore,
    Collect,
    Entry,
    Fetch,
    Forward,
    Have,
    Leading,
    Outvoted,
    Version,
    Whole,
    Write,
    Written,
)
from ha.machine import Instant, Local, Send

REPEAT_MS = 300
MAX_IN_FLIGHT = 1024
COMMIT_DELAY_MS = 20
"""A commit is told with the next proposal if there is one within this time: who changes one thing mostly changes more.
Until then the other nodes' readers see the version before."""
ASK_FAILING_MS = 5_000
"""A member whose disk fails says by itself when it works again; this is for when that was lost on the way."""


class Phase(Enum):
    IDLE = "idle"
    COLLECTING = "collecting"
    FETCHING = "fetching"
    LEADING = "leading"


class _Asker(Struct, frozen=True):
    node: str
    request_id: str


class Writer:
    """See the module's text. `settle` gets the verdicts of writes that this node itself was asked."""

    def __init__(
        self,
        context: Context,
        replica: Replica,
        journal: Journal,
        readers: Readers,
        schema: Schema,
        settle: Callable[[Written], None],
        ready: Callable[[], None],
    ) -> None:
        self._context = context
        self._replica = replica
        self._journal = journal
        self._readers = readers
        self._schema = schema
        self._settle = settle
        self._ready = ready
        self.phase = Phase.IDLE
        self._ballot: Ballot | None = None
        self._followers = Followers(context, replica)
        self._members: tuple[str, ...] = ()
        self._source = ""
        self._stored: deque[tuple[int, int]] = deque()
        self._own_acked = -1
        self._askers: dict[int, list[_Asker]] = {}
        self._verdicts: dict[str, Written] = {}
        """Of this ballot's writes that made no entry: a repetition may be on its way, and find another CIB."""
        self._promise_number = 0
        self._is_watching = False
        self._is_commit_late = False

    # Becoming --------------------------------------------------------------------------------------------------------

    def lead(self, view: ViewId, members: tuple[str, ...]) -> None:
        """From the crmd. Said again in the same view with the same members it changes nothing."""
        assert self._context.node in members, f"{self._context.node} is to lead {members}"
        ballot = self._ballot
        if self.phase is not Phase.IDLE and ballot is not None and ballot.view == view and members == self._members:
            if self._followers.committed >= 1:
                self._tell_leading()
            return
        self._become_collecting(view, members)

    def _become_collecting(self, view: ViewId, members: tuple[str, ...]) -> None:
        promised = self._replica.promised
        if promised is not None and view < promised.view:
            self._context.note(
                "warning", f"not becoming CIB primary for view {view.instance}: view {promised.view.instance} is newer"
            )
            self.become_idle()
            return
        last = promised.round if promised is not None and promised.view == view else 0
        ballot = self._ballot = Ballot(view, _round_after(last, self._context.now), self._context.node)
        self._members = members
        self.phase = Phase.COLLECTING
        self._followers.begin(ballot, [node for node in members if node != self._context.node])
        self._tell_failing()
        self._stored.clear()
        self._askers.clear()
        self._verdicts.clear()
        self._own_acked = -1
        self._replica.promise(ballot)
        self._replica.renumber(0)
        self._promise_number = self._journal.add(Promise(ballot=ballot), durable=True)
        self._journal.flush()
        for node in self._followers.members:
            self._context.tell(node, Collect(ballot=ballot))
        self._watch()
        self._adopt_when_all_told()

    def become_idle(self) -> None:
        """Another leads, or nobody. Verdicts that are owed come from the next writer, which the callers ask."""
        self.phase = Phase.IDLE
        self._followers.members = {}
        self._askers.clear()
        self._is_watching = False
        self._context.disarm("writer")

    def yield_to_promise(self) -> None:
        """This node may just have promised another writer a higher ballot."""
        if self.phase is not Phase.IDLE and self._replica.promised != self._ballot:
            self.become_idle()

    def outvoted(self, message: Outvoted) -> None:
        """A member has promised a higher ballot: in a newer view we are nobody, in ours we try a higher round."""
        ballot = self._ballot
        if self.phase is Phase.IDLE or ballot is None or message.ballot < ballot:
            return
        if message.ballot.view > ballot.view or self._context.writer != self._context.node:
            self.become_idle()
            return
        self._replica.promise(message.ballot)
        self._become_collecting(ballot.view, self._members)

    def have(self, node: str, message: Have) -> None:
        peer = self._followers.members.get(node)
        if peer is None or message.ballot != self._ballot:
            return
        self._note_failing(node, peer, "")
        peer.have, peer.heard_at = message, self._context.now
        if self.phase is Phase.COLLECTING:
            self._adopt_when_all_told()
        elif self.phase is Phase.LEADING:
            self._catch_up(node, peer, message)

    def cannot_store(self, node: str, message: CannotStore) -> None:
        """A member has what it was sent, in memory: the others go on without its disk, if they may."""
        peer = self._followers.members.get(node)
        if peer is None or message.have.ballot != self._ballot:
            return
        peer.have, peer.heard_at = message.have, self._context.now
        self._note_failing(node, peer, message.reason)
        if self.phase is Phase.COLLECTING:
            self._adopt_when_all_told()
        elif self.phase is Phase.LEADING and message.seq < 0:
            self._catch_up(node, peer, message.have)
        elif self.phase is Phase.LEADING:
            self._has_applied(node, peer, message.seq)

    def _note_failing(self, node: str, peer: Follower, reason: str) -> None:
        if peer.failing == reason:
            return
        if not peer.failing or not reason:
            text = f"{node} cannot write its CIB to disk: {reason}; only the other nodes store changes"
            self._context.note("warning" if reason else "notice", text if reason else f"{node} can write its CIB again")
        peer.failing = reason
        self._tell_failing()

    def _tell_failing(self) -> None:
        """Let every member know whose disks fail, when that has changed."""
        failing = {node: peer.failing for node, peer in self._followers.members.items() if peer.failing}
        if self._context.failure:
            failing[self._context.node] = self._context.failure
        if failing != self._context.failing:
            self._context.failing = failing
            if self.phase is Phase.LEADING:
                for node in self._followers.members:
                    self._followers.tell_committed(node)

    def _storing(self) -> set[str]:
        """The members whose disks work."""
        storing = {node for node, peer in self._followers.members.items() if not peer.failing}
        return storing if self._context.failure else storing | {self._context.node}

    def _is_safe(self) -> bool:
        """Whether what the working disks have is safe."""
        assert self._ballot is not None, "a writer has a ballot"
        return suffice(self._context.view_of(self._ballot.view), self._members, self._storing())

    def _adopt_when_all_told(self) -> None:
        if self.phase is not Phase.COLLECTING or any(peer.have is None for peer in self._followers.members.values()):
            return
        if not self._context.failure and self._journal.durable < self._promise_number:
            return
        if not self._is_safe():
            return  # a promise that is not kept through a restart binds nobody
        assert self._ballot is not None, "collecting has a ballot"
        told = {
            node: _rank(peer.have.state, peer.have.version)
            for node, peer in self._followers.members.items()
            if peer.have
        }
        told[self._context.node] = _rank(self._replica.state, self._replica.head.version)
        candidates = electors(self._context.view_of(self._ballot.view), self._members, self._storing())
        source = max(sorted(candidates), key=lambda node: (told[node], node == self._context.node))
        if source == self._context.node:
            self._become_leading()
            return
        peer_have = self._followers.members[source].have
        assert peer_have is not None, "all have told"
        if peer_have.digest == self._replica.head.digest:
            self._replica.state = peer_have.state
            self._become_leading()
            return
        self.phase, self._source = Phase.FETCHING, source
        assert self._ballot is not None, "collecting has a ballot"
        self._context.tell(source, Fetch(ballot=self._ballot))

    def whole(self, node: str, message: Whole) -> None:
        """The greatest state has come."""
        if self.phase is not Phase.FETCHING or node != self._source or message.ballot != self._ballot:
            return
        told = self._followers.members[node].have
        if told is None or message.digest != told.digest:
            self._context.note(
                "warning", f"the CIB of {node} has changed since it reported its version; restarting the CIB sync"
            )
            self._become_collecting(message.ballot.view, self._members)
            return
        try:
            install(self._context, self._replica, message)
        except (Mismatch, Refusal) as error:
            self._context.note("critical", f"rejecting the CIB from {node}: {error}; restarting the CIB sync")
            self._become_collecting(message.ballot.view, self._members)
            return
        self._journal.replace()
        self._become_leading()

    def _become_leading(self) -> None:
        """Bring the adopted state to all who differ, and top it with an entry of our own."""
        self.phase = Phase.LEADING
        self._stored.append((self._journal.given, 0))
        for node, peer in self._followers.members.items():
            assert peer.have is not None, "all have told"
            if peer.have.digest == self._replica.head.digest:
                peer.applied = peer.sent = 0
                peer.acked = -1 if peer.failing else 0
            else:
                self._send_whole(node, peer)
        transaction = Transaction(self._replica.document)
        set_version(transaction, self._opening_version())
        fold_node_names(transaction)
        self._record(transaction, None, configuration=True)
        self._ready()
        self._flush()

    def _opening_version(self) -> Version:
        """Of our first entry. With quorum, the next epoch; the next admin_epoch too when an operator has had us go on
        without nodes that may have taken that epoch. Without, a num_updates that no other partition can take.

        Partitions without quorum share the epoch, and each counts on in a range of its own, made from the view and
        its members; so two CIBs of equal version are the same, whoever wrote them. Of what was under way when a worker
        died whose disk fails nobody knows: so many numbers are passed over, and each start begins elsewhere.
        """
        assert self._ballot is not None, "a leader has a ballot"
        now = self._replica.document.version
        if self._context.quorate(self._ballot.view):
            before = self._replica.state
            is_forced = before is not None and before.view.era < self._ballot.view.era
            return Version(now.admin_epoch + is_forced, now.epoch + 1, 0)
        names = sorted(str(node.get("uname")) for node in self._replica.document.root.iterfind("configuration/nodes/*"))
        first = min(self._members)
        if first in names:
            place, places = names.index(first), len(names)
        else:
            place, places = zlib.crc32(first.encode()) % 2**20, 2**20
        opening = (self._ballot.view.instance * places + place + 1) * 1_000_000
        if self._context.failure:
            opening += self._context.now % 900 * 1_000
        return Version(now.admin_epoch, now.epoch, max(now.num_updates + 1 + MAX_IN_FLIGHT, opening))

    def _tell_leading(self) -> None:
        assert self._ballot is not None, "a leader has a ballot"
        leading = Leading(view=self._ballot.view, version=self._replica.published.version)
        self._context.effects.append(Send(Local("crmd"), leading))

    # Writing ---------------------------------------------------------------------------------------------------------

    def write(self, node: str, forward: Forward) -> bool:
        """Carry out a write that `node` was asked. False when this node does not lead."""
        if self.phase is not Phase.LEADING:
            return False
        assert self._ballot is not None, "a leader has a ballot"
        write = forward.write
        for seq, askers in self._askers.items():
            if any(asker.request_id == write.request_id for asker in askers):
                if _Asker(node, write.request_id) not in askers:
                    askers.append(_Asker(node, write.request_id))
                assert seq > self._followers.committed, "askers of what is committed were answered"
                return True
        if write.request_id in self._replica.requests:
            self._repeat(node, write.request_id)
            return True
        given = self._verdicts.get(write.request_id)
        if given is not None and not (forward.module and given.outcome == "refused"):  # a worker asks until it may
            self._answer(node, given)
            return True
        if self._followers.seq - max(self._followers.committed, 0) >= MAX_IN_FLIGHT:
            self._refuse(node, write.request_id, Refusal(Rc.TRY_AGAIN, f"{MAX_IN_FLIGHT} writes are already pending"))
            return True
        if write.view is not None and write.view != self._ballot.view:
            rule = (
                f"the write belongs to membership view {write.view.instance}, but the current view is "
                f"{self._ballot.view.instance}"
            )
            self._refuse(node, write.request_id, Refusal(Rc.QUORUM, rule))
            return True
        self._perform(node, forward)
        return True

    def _repeat(self, node: str, request_id: str) -> None:
        """A repetition of what was carried out already: answered when that is committed.

        What an earlier ballot left in our head is committed when a quorate one confirms it. Without quorum nobody can
        tell, so nobody does: the caller learns "unknown", or the answer when the cluster is whole again.
        """
        assert self._ballot is not None, "a leader has a ballot"
        version = self._replica.requests[request_id]
        waiting = self._followers.waiting_entry(request_id)
        if waiting is not None:
            self._askers.setdefault(waiting, []).append(_Asker(node, request_id))
        elif not self._context.quorate(self._ballot.view):
            return
        elif self._followers.committed >= 1:
            self._answer(node, Written(request_id=request_id, outcome="committed", version=version))
        else:
            self._askers.setdefault(1, []).append(_Asker(node, request_id))

    def _perform(self, node: str, forward: Forward) -> None:
        write, document = forward.write, self._replica.document
        try:
            transaction = apply_write(document, write, self._schema, _user_of(forward), is_live=True)
        except Refusal as refusal:
            self._refuse(node, write.request_id, refusal)
            return
        if write.dry_run:
            self._answer_dry_run(node, forward, transaction)
            return
        before, after = transaction.before, document.version
        raised = (before.admin_epoch, before.epoch) != (after.admin_epoch, after.epoch)
        configuration = not transaction.is_empty and (transaction.touches_configuration or raised)
        if not self._may_write(forward, configuration):
            transaction.rollback()
            self._refuse(node, write.request_id, Refusal(Rc.QUORUM, self._why_not()))
            return
        if transaction.is_empty:
            transaction.rollback()
            self._answer_unchanged(node, write.request_id)
            return
        if configuration:
            stamp(transaction, write, forward.program, self._context.now + self._context.wall_offset_ms)
        seq = self._record(transaction, write, configuration)
        self._askers.setdefault(seq, []).append(_Asker(node, write.request_id))
        self._flush()

    def _may_write(self, forward: Forward, configuration: bool) -> bool:
        """With quorum and disks enough, anything. Without, what the cluster itself says of its status, so that it can
        stop itself."""
        assert self._ballot is not None, "a leader has a ballot"
        if self._context.quorate(self._ballot.view) and self._is_safe():
            return True
        return not configuration and (forward.module or forward.write.view is not None)

    def _why_not(self) -> str:
        if self._is_safe():
            return "cannot change the configuration: this partition has no quorum"
        failing = sorted(set(self._members) - self._storing())
        return f"a majority of the nodes must store the change, but the disk of {', '.join(failing)} cannot be written"

    def _answer_unchanged(self, node: str, request_id: str) -> None:
        """The head is as it is asked to be, perhaps by an entry that may still be lost: it shares its fate (P3)."""
        if self._followers.committed < self._followers.seq:
            self._askers.setdefault(self._followers.seq, []).append(_Asker(node, request_id))
        else:
            self._answer(node, Written(request_id=request_id, outcome="committed", version=self._replica.head.version))

    def _answer_dry_run(self, node: str, forward: Forward, transaction: Transaction) -> None:
        write, document = forward.write, self._replica.document
        xml = _shown_to(document.root, _user_of(forward))
        transaction.rollback()
        version = document.version
        written = Written(request_id=write.request_id, outcome="committed", version=version, xml=xml)
        self._answer(node, written)

    def _record(self, transaction: Transaction, write: Write | None, configuration: bool) -> int:
        """Make an entry of what the transaction did, journal it, and have it sent. An opening has no `write`."""
        assert self._ballot is not None, "a leader has a ballot"
        before = self._replica.head
        after: Snapshot = transaction.document.snapshot()
        assert after.version > before.version, f"{before.version} => {after.version}: a change raises the version"
        diff = transaction.diff()
        self._watch()
        entry = Entry(
            seq=self._followers.seq + 1,
            ballot=self._ballot,
            quorate=self._context.quorate(self._ballot.view),
            version=after.version,
            before=before.digest,
            digest=after.digest,
            configuration=configuration,
            diff=etree.tostring(diff, encoding="unicode") if diff is not None else "",
            whole="" if diff is not None else after.to_bytes().decode(),
            sections=tuple(transaction.sections),
            request_id=write.request_id if write else "",
            origin=write.origin if write else "",
            durable=write is not None and write.durable,
            committed=self._replica.published.version,
        )
        self._replica.settle(entry)
        self._followers.add(entry)
        self._stored.append((self._journal.add_entry(entry), entry.seq))
        return entry.seq

    def _refuse(self, node: str, request_id: str, refusal: Refusal) -> None:
        written = Written(request_id=request_id, outcome="refused", rc=refusal.rc, reason=str(refusal))
        self._answer(node, written)

    def _answer(self, node: str, written: Written) -> None:
        if written.request_id not in self._replica.requests and not written.xml:
            self._verdicts[written.request_id] = written
            if len(self._verdicts) > MAX_REQUESTS:
                del self._verdicts[next(iter(self._verdicts))]
        verdict(self._context, node, written, self._settle)

    # Spreading -------------------------------------------------------------------------------------------------------

    def _flush(self) -> None:
        """Send what each member lacks and has room for; journal our own."""
        for node, peer in self._followers.members.items():
            self._followers.send_entries(node, peer)
        if self._is_commit_late and self._followers.all_told():
            self._is_commit_late = False
            self._context.disarm("commit")
        self._journal.flush()
        self.stored()

    def _send_whole(self, node: str, peer: Follower) -> None:
        self._watch()
        self._followers.send_whole(node, peer)

    def _catch_up(self, node: str, peer: Follower, have: Have) -> None:
        """A member told where it stands, after a restart or because something was lost on the way."""
        place = self._followers.place_of(have)
        if place is None or place == peer.stuck:
            peer.stuck = -1
            self._send_whole(node, peer)
            return
        peer.stuck = place if place < self._followers.seq else -1
        peer.applied = place  # less than before, if it lost what it had in memory alone
        peer.acked = max(peer.acked, -1 if peer.failing else place)
        peer.sent = place
        peer.batches.clear()
        self._advance()
        if place < self._followers.seq:
            self._watch()
            self._followers.send_entries(node, peer)
        else:
            self._followers.tell_up_to_date(node)
            if self._context.failing:
                self._followers.tell_committed(node)

    def accepted(self, node: str, message: Accepted) -> None:
        peer = self._followers.members.get(node)
        if peer is None or message.ballot != self._ballot or self.phase is not Phase.LEADING:
            return
        assert message.seq <= self._followers.seq, f"{node} accepted {message.seq} of {self._followers.seq}"
        peer.acked, peer.heard_at = max(peer.acked, message.seq), self._context.now
        self._note_failing(node, peer, "")
        self._has_applied(node, peer, message.seq)

    def _has_applied(self, node: str, peer: Follower, seq: int) -> None:
        peer.applied, peer.stuck = seq, -1
        peer.sent = max(peer.sent, peer.applied)
        while peer.batches and peer.batches[0] <= peer.applied:
            peer.batches.popleft()
        self._advance()
        self._followers.send_entries(node, peer)

    def stored(self) -> None:
        """Our own journal got on, or its disk fails."""
        is_known = self._context.node in self._context.failing
        if self.phase is not Phase.IDLE and is_known != bool(self._context.failure):
            self._tell_failing()
        if self.phase is Phase.COLLECTING:
            self._adopt_when_all_told()
            return
        while self._stored and self._stored[0][0] <= self._journal.durable:
            self._own_acked = self._stored.popleft()[1]
        if self.phase is Phase.LEADING:
            if self._own_acked >= OPENING:
                assert self._ballot is not None, "a leader has a ballot"
                self._context.has_all(self._ballot.view)
            self._advance()

    def _safe_seq(self) -> int:
        """Every member has all up to this one, and the disks that work have it too.

        Where those are too few, as far as the next change of the configuration: status need not outlive the power.
        """
        followers = self._followers
        if not self._context.failing:
            return min([self._own_acked, *followers.stored_by(failing_too=True)])
        own = [] if self._context.failure else [self._own_acked]
        safe = min([followers.applied_by_all(), *own, *followers.stored_by(failing_too=False)])
        unsafe = None if self._is_safe() else followers.first_unsafe_configuration()
        return safe if unsafe is None else min(safe, unsafe - 1)

    def _advance(self) -> None:
        """What is safe is committed: publish it, tell the members, answer those who asked."""
        everywhere = self._safe_seq()
        if everywhere <= self._followers.committed:
            return
        opened = self._followers.committed < 1 <= everywhere
        self._followers.committed = everywhere
        self._readers.publish(self._replica.committed(everywhere))
        answered = [asker for seq in list(self._askers) if seq <= everywhere for asker in self._askers.pop(seq)]
        self._spread_commit({asker.node for asker in answered}, at_once=opened)
        if opened:
            self._tell_leading()
        for asker in answered:
            version = self._replica.requests.get(asker.request_id, self._replica.published.version)
            written = Written(request_id=asker.request_id, outcome="committed", version=version)
            self._answer(asker.node, written)

    def _spread_commit(self, asked: set[str], at_once: bool) -> None:
        """With the next entries, if there are any soon. Who was `asked` for a change must show it before he answers."""
        is_late = False
        for node, peer in self._followers.members.items():
            if self._followers.send_entries(node, peer):
                continue
            if at_once or node in asked:
                self._followers.tell_committed(node)
            else:
                is_late = True
        if is_late:
            self._is_commit_late = True
            self._context.arm("commit", COMMIT_DELAY_MS)

    def tell_late(self) -> None:
        self._is_commit_late = False
        if self.phase is Phase.LEADING:
            self._followers.tell_late()

    def tick(self) -> None:
        """Ask again those who owe an answer: what was under way to or from a restarted worker is lost."""
        if self.phase is Phase.IDLE:
            return
        assert self._ballot is not None, "only an idle writer has none"
        self._journal.watch()
        newest = self._followers.seq
        for node, peer in self._followers.members.items():
            silent_ms = self._context.now - peer.heard_at
            silent = silent_ms >= REPEAT_MS
            if self.phase is Phase.COLLECTING and peer.have is None:
                self._context.tell(node, Collect(ballot=self._ballot))
            elif self.phase is Phase.FETCHING and node == self._source:
                self._context.tell(node, Fetch(ballot=self._ballot))
            elif self.phase is Phase.LEADING and (
                (peer.applied < newest and silent) or (peer.acked < newest and silent_ms >= ASK_FAILING_MS)
            ):
                self._context.tell(node, Collect(ballot=self._ballot))
        self.stored()
        self._is_watching = False
        newest = self._followers.seq  # it may lead since a moment
        is_quiet = self._own_acked == newest and all(
            peer.applied == peer.acked == newest for peer in self._followers.members.values()
        )
        if self.phase is not Phase.LEADING or not is_quiet:
            self._watch()

    def _watch(self) -> None:
        """Somebody owes an answer: see to it that it comes."""
        if not self._is_watching:
            self._is_watching = True
            self._context.arm("writer", REPEAT_MS)


def _user_of(forward: Forward) -> User:
    name = forward.write.user
    return User(name, forward.groups, forward.module or forward.privileged or name in PRIVILEGED_NAMES)


def _shown_to(root: etree._Element, user: User) -> str:
    """What the user may see of a CIB that his dry run would make."""
    seen = Permissions(root, user).visible() if is_judged(root, user) else root
    return etree.tostring(seen, encoding="unicode") if seen is not None else ""


def _round_after(last: int, now: Instant) -> int:
    """Greater than `last`, and of no earlier start of this worker: on a disk that fails its promise is not kept."""
    return ((last >> 32) + 1) << 32 | (now & 0xFFFFFFFF)


_NO_VIEW = ViewId(-1, "")


def _rank(state: Ballot | None, version: Version) -> tuple[ViewId, int, str, Version]:
    """Greater is newer: first by the ballot of the newest entry made with quorum, then by version."""
    if state is None:
        return _NO_VIEW, 0, "", version
    return state.view, state.round, state.writer, version
