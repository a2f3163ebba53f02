# SPDX-License-Identifier: GPL-2.0-or-later
"""The incremental scheduler: on Pacemaker's cases, and over shared memory as the pengine uses it.

Each case begins with a disturbed version of its CIB, and goes to the case's own by a diff. HA_DIFF_CASES says how many
cases are tried, "all" for every one.
"""

from __future__ import annotations

import os
import random
from collections.abc import Iterator
from pathlib import Path

import pytest
from lxml import etree

from ha.cib.io.publisher import Publisher, purge
from ha.cib.language.refusal import Refusal
from ha.cib.model.diff import diff_of
from ha.cib.model.document import Document
from ha.cib.model.store import PublishCib
from ha.pe.core.engine import schedule
from ha.pe.incremental.components import Components
from ha.pe.io.cached_cib import CachedCib
from ha.pe.model.document import CibError
from ha.pe.model.requests import Decide
from ha.root import Root
from tests.conformance import checker
from tests.conformance.cases import CASES, NO_CASES
from tests.unit.pe.following import Follower, disturb
from tests.unit.pe.small_cib import NOW, absent, cib, primitive, running

CASE_COUNT = os.environ.get("HA_DIFF_CASES", "12")
DISTURBANCES = 5
VERSION_ATTRIBUTES = b'<cib admin_epoch="0" epoch="1" num_updates="0" '


@pytest.mark.heavy_repeats
@pytest.mark.skipif(not CASES.is_dir(), reason=NO_CASES)
@pytest.mark.parametrize("folder", ("scheduler", "random"))
def test_scheduling_after_a_diff_equals_scheduling_from_scratch(folder: str) -> None:
    cases = checker.CaseSet(CASES / folder)
    compared = 0
    try:
        every = max(1, len(cases.cases) // int(CASE_COUNT)) if CASE_COUNT != "all" else 1
        for number, case in enumerate(cases.cases[::every]):
            compared += _compare(Path(cases.path(case, "xml")).read_bytes(), random.Random(number))
    finally:
        cases.close()
    assert compared >= (len(cases.cases) if CASE_COUNT == "all" else int(CASE_COUNT)) // 2


def _compare(text: bytes, chance: random.Random) -> bool:
    try:
        target = Document.from_bytes(text).snapshot().to_bytes()
    except Refusal:
        return False  # The CIB has no version, so no diff can be made for it.
    older = etree.fromstring(target)
    for _ in range(DISTURBANCES):
        disturb(older, chance)
    follower = Follower(etree.tostring(older))
    follower.check(NOW)
    follower.follow(target)
    follower.check(NOW)
    assert etree.canonicalize(follower.text().decode()) == etree.canonicalize(target.decode())
    return True


@pytest.fixture
def root(tmp_path: Path) -> Iterator[Root]:
    root = Root(str(tmp_path))
    yield root
    purge(root)


def versions() -> list[Document]:
    """A resource starts, fails, and its node is lost."""
    known = (absent("A", ("n2",)), running("A", "n1"))
    texts = (
        cib(resources=primitive("A")),
        cib(resources=primitive("A"), history=known),
        cib(resources=primitive("A") + primitive("B"), history=known),
        cib(resources=primitive("A") + primitive("B"), history=known, lost=("n1",)),
    )
    return [Document.from_bytes(text.replace(b"<cib ", b'<cib admin_epoch="0" num_updates="0" epoch="%d" ' % number))
            for number, text in enumerate(texts, 1)]  # fmt: skip


def publish(publisher: Publisher, documents: list[Document], number: int) -> bytes:
    """Publish generation `number` with its diff from the previous one, and return its text."""
    shot = documents[number - 1].snapshot()
    diff = diff_of(documents[number - 2], documents[number - 1]) if number > 1 else None
    data = () if diff is None else (etree.tostring(diff),)
    publisher.publish(PublishCib(number, shot.version, shot.digest, shot.parts, data))
    return shot.to_bytes()


def test_the_pengine_follows_generations(root: Root) -> None:
    documents, publisher, kept = versions(), Publisher(root), CachedCib(root)
    graphs = set()
    for number in range(1, len(documents) + 1):
        text = publish(publisher, documents, number)
        graph = kept.schedule(Decide(text, NOW, number)).graph_xml
        assert graph == schedule(text, NOW).graph_xml
        graphs.add(graph)
    assert len(graphs) == len(documents)
    kept.close()


def test_the_cached_tree_is_updated_from_diffs(root: Root) -> None:
    """When the cached tree is one generation behind, the full text is not parsed."""
    documents, publisher, kept = versions(), Publisher(root), CachedCib(root)
    kept.schedule(Decide(publish(publisher, documents, 1), NOW, 1))
    text = publish(publisher, documents, 2)
    assert kept.schedule(Decide(b"not looked at", NOW, 2)).graph_xml == schedule(text, NOW).graph_xml
    kept.close()


def test_the_full_text_is_parsed_when_generations_are_missing(root: Root) -> None:
    documents, publisher, kept = versions(), Publisher(root), CachedCib(root)
    kept.schedule(Decide(publish(publisher, documents, 1), NOW, 1))
    text = documents[3].snapshot().to_bytes()
    assert kept.schedule(Decide(text, NOW, 40)).graph_xml == schedule(text, NOW).graph_xml
    kept.close()


def test_an_invalid_cib_is_refused_and_the_next_one_is_scheduled(root: Root) -> None:
    documents, publisher, kept = versions(), Publisher(root), CachedCib(root)
    kept.schedule(Decide(publish(publisher, documents, 1), NOW, 1))
    with pytest.raises(CibError):
        kept.schedule(Decide(b"<cib", NOW, 30))
    text = publish(publisher, documents, 2)
    assert kept.schedule(Decide(text, NOW, 2)).graph_xml == schedule(text, NOW).graph_xml
    kept.close()


def test_an_incremental_scheduler_error_falls_back_to_a_full_run(root: Root, monkeypatch: pytest.MonkeyPatch) -> None:
    documents, publisher, kept = versions(), Publisher(root), CachedCib(root)
    with monkeypatch.context() as patched:
        patched.setattr(Components, "record_decision", lambda *_: {}["a fault"])
        text = publish(publisher, documents, 1)
        assert kept.schedule(Decide(text, NOW, 1)).graph_xml == schedule(text, NOW).graph_xml
        assert "KeyError: 'a fault'" in kept.fault
    text = publish(publisher, documents, 2)
    assert kept.schedule(Decide(text, NOW, 2)).graph_xml == schedule(text, NOW).graph_xml
    assert kept.fault == ""
    kept.close()


def test_adding_and_deleting_a_remote_node_equals_scheduling_from_scratch() -> None:
    history = [running("A", "n1"), absent("A", ["n2"])]
    connection = '<primitive id="r1" class="ocf" provider="pacemaker" type="remote"/>'
    before, after = (
        cib(resources=primitive("A") + more, history=history).replace(b"<cib ", VERSION_ATTRIBUTES)
        for more in ("", connection)
    )
    follower = Follower(before)
    for text in (after, before):
        follower.check(NOW)
        follower.follow(text)
    follower.check(NOW)
