# SPDX-License-Identifier: GPL-2.0-or-later
"""The replica is rebuilt from disk in batches, and equals the state before the restart."""

from __future__ import annotations

from collections.abc import Generator

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.cib.model.document import Document, Snapshot, attributes_of
from ha.cib.model.edit import Transaction
from ha.cib.model.loading import BATCH_SIZE, Rebuilt, rebuild
from ha.cib.model.replica import Replica
from ha.cib.model.store import Change, LoadedCib, encode_record
from ha.cib.msg import Ballot, Entry

BALLOT = Ballot(view=ViewId(instance=1, coordinator="n1"), round=1, writer="n1")
EMPTY = Document.empty().snapshot().to_bytes()


def entries(count: int) -> list[Entry]:
    """Return entries that each raise the version and mark the previous entry as committed."""
    document, made = Document.empty(), []
    for seq in range(1, count + 1):
        before = document.snapshot()
        change = Transaction(document)
        change.set_attributes(document.root, attributes_of(document.root) | {"num_updates": str(seq)})
        after, diff = document.snapshot(), change.diff()
        assert diff is not None
        made.append(entry(seq, before, after, etree.tostring(diff, encoding="unicode")))
    return made


def entry(seq: int, before: Snapshot, after: Snapshot, diff: str) -> Entry:
    return Entry(
        seq=seq,
        ballot=BALLOT,
        quorate=True,
        version=after.version,
        before=before.digest,
        digest=after.digest,
        configuration=False,
        diff=diff,
        committed=before.version,
        request_id=f"request-{seq}",
    )


def outcome(steps: Generator[None, None, Rebuilt]) -> Rebuilt:
    while True:
        try:
            next(steps)
        except StopIteration as end:
            assert isinstance(end.value, Rebuilt)
            return end.value


def loaded(changes: list[Entry], xml: bytes = EMPTY) -> LoadedCib:
    return LoadedCib(xml=xml, records=tuple(encode_record(Change(entry=entry)) for entry in changes))


def test_a_long_journal_is_applied_in_batches() -> None:
    """Thousands of changes take seconds. In one step, the worker would be killed as hung at every start."""
    changes, replica = entries(3 * BATCH_SIZE + 1), Replica()
    assert len(list(rebuild(replica, loaded(changes)))) == 4
    assert (replica.head.version, replica.head.digest) == (changes[-1].version, changes[-1].digest)
    assert replica.published.version == changes[-2].version
    assert [pending.snapshot for pending in replica.pending] == [replica.head]
    assert replica.requests["request-7"] == changes[6].version
    assert replica.state == BALLOT


def test_changes_already_in_the_document_are_skipped() -> None:
    """A checkpoint was interrupted between its two files."""
    changes, first, replica = entries(9), Replica(), Replica()
    list(rebuild(first, loaded(changes[:6])))
    list(rebuild(replica, loaded(changes, xml=first.head.to_bytes())))
    assert replica.head.digest == changes[-1].digest
    assert replica.published.version == changes[-2].version


@pytest.mark.parametrize("applies", [True, False])
def test_the_journal_is_discarded_from_the_first_inconsistent_change(applies: bool) -> None:
    """Regression: the cib crashed at every start, so the node never came up again."""
    changes, replica = entries(2 * BATCH_SIZE), Replica()
    bad = BATCH_SIZE + 7
    operation = "modify" if applies else "none"
    stray = f'<change operation="{operation}" path="/cib/status"><change-result><status stray="1"/></change-result>'
    diff = changes[bad].diff.replace("</diff>", f"{stray}</change></diff>")
    changes[bad] = replace(changes[bad], diff=diff)
    rebuilt = outcome(rebuild(replica, loaded(changes)))
    assert replica.head.digest == replica.published.digest == changes[bad - 1].digest
    assert f"request-{bad}" in replica.requests
    assert f"request-{bad + 1}" not in replica.requests
    assert not rebuilt.is_stored
    assert str(changes[bad].version) in rebuilt.fault
    assert rebuilt.discarded is not None
    assert rebuilt.discarded.version == (changes[-1] if applies else changes[bad - 1]).version
