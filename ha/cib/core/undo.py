# SPDX-License-Identifier: GPL-2.0-or-later
"""Takes back the changes of the configuration that a CIB primary had applied, but not committed, when it lost its peer.

Problem. The survivor's first entry would publish them, although the peer may lack them and win the race to fence. An
agent that reads its own change back, as pgsql does before it ends synchronous replication, would act on it too early.

Rule. That entry restores the last committed configuration. The callers' retries are then new writes, which wait for
the fencing. Only the primary that made an entry knows that it was never acknowledged, so a follower or a restarted cib
takes nothing back. Nor is a change of the peer's own programs taken back, because they may be reading it there.
"""

from __future__ import annotations

from collections import deque

from msgspec import Struct

from ha.cib.model.diff import reconcile
from ha.cib.model.document import Document, Snapshot, attributes_of
from ha.cib.model.edit import PASSING_ATTRIBUTES, Transaction
from ha.cib.model.replica import Replica
from ha.cib.msg import Entry


class _Change(Struct, frozen=True):
    seq: int
    request_id: str
    before: Snapshot


class Undo:
    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._changes: deque[_Change] = deque()
        """The uncommitted changes of the configuration in this node's last term as primary."""
        self._head_digest = ""
        """The digest after that term's last entry. Any other shows that another primary has led since."""

    def on_entry(self, entry: Entry, before: Snapshot) -> None:
        self._head_digest = entry.digest
        if entry.configuration and entry.request_id:
            self._changes.append(_Change(entry.seq, entry.request_id, before))

    def on_commit(self, seq: int) -> None:
        while self._changes and self._changes[0].seq <= seq:
            self._changes.popleft()

    def keep_all(self) -> None:
        """Rule out taking back the changes so far."""
        self._changes.clear()

    def take_back(self, transaction: Transaction) -> tuple[str, ...]:
        """Restore the committed configuration in a ballot's first entry. Return the ids of the undone writes."""
        changes, self._changes = self._changes, deque()
        if not changes or self._replica.head.digest != self._head_digest:
            return ()
        root, committed = transaction.document.root, Document.from_bytes(changes[0].before.to_bytes()).root
        present, wanted = root.find("configuration"), committed.find("configuration")
        if present is None or wanted is None:
            return ()  # only a CIB that is not validated can lack the section
        reconcile(transaction, present, wanted)
        passing = {name: value for name, value in attributes_of(root).items() if name in PASSING_ATTRIBUTES}
        transaction.set_attributes(root, attributes_of(committed) | passing)
        return tuple(change.request_id for change in changes)
