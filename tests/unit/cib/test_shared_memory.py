# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB in shared memory: what readers get, also when segments are damaged."""

from __future__ import annotations

import copy
import resource
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest
from lxml import etree

from ha.cib.io import publisher
from ha.cib.io.layout import SharedMemoryError, map_segment, unlink
from ha.cib.io.publisher import KEPT_MAX, SHARED_MEMORY_DIR, Publisher, purge
from ha.cib.io.reader import CibReader
from ha.cib.model.diff import diff_of, same
from ha.cib.model.document import Document
from ha.cib.model.store import PublishCib
from ha.cib.msg import CibCopy, CibGone
from ha.root import Root


@pytest.fixture
def root(tmp_path: Path) -> Iterator[Root]:
    root = Root(str(tmp_path))
    yield root
    purge(root)


def version(number: int, before: Document | None = None) -> tuple[PublishCib, Document]:
    document = Document.empty() if before is None else Document(copy.deepcopy(before.root))
    document.root.set("epoch", str(number))
    etree.SubElement(document.root[0], "tag", {"id": f"t{number}"})
    document = Document.from_bytes(etree.tostring(document.root))
    diff = diff_of(before, document) if before is not None else None
    shot = document.snapshot()
    data = (etree.tostring(diff),) if diff is not None else ()
    return PublishCib(number, shot.version, shot.digest, shot.parts, data), document


def test_no_cib_is_available_before_the_first_publication(root: Root) -> None:
    reader = CibReader(root)
    assert reader.generation() == 0
    assert isinstance(reader.read(), CibGone)
    assert reader.tree() is None


def test_a_reader_sees_each_generation_without_the_publisher(root: Root) -> None:
    publisher, reader = Publisher(root), CibReader(root)
    for number in (1, 2):
        request, _ = version(number)
        publisher.publish(request)
        found = reader.read()
        assert isinstance(found, CibCopy)
        assert (found.generation, found.version, found.xml) == (number, request.version, b"".join(request.parts))
    publisher.close()
    assert reader.generation() == 2
    assert isinstance(reader.read(1), CibCopy)
    reader.close()


def test_a_failed_publication_keeps_the_previous_generation_and_leaks_nothing(root: Root) -> None:
    publisher, reader = Publisher(root), CibReader(root)
    first, document = version(1)
    publisher.publish(first)
    second, _ = version(2, document)
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (200, limits[1]))
    try:
        with pytest.raises(SharedMemoryError, match="no room"):
            publisher.publish(second)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert reader.generation() == 1
    assert isinstance(reader.read(), CibCopy)
    assert not unlink(f"{root.shared_memory('cib')}.2")
    publisher.publish(second)
    assert reader.generation() == 2


def test_the_cached_tree_is_updated_by_diffs(root: Root) -> None:
    publisher, reader = Publisher(root), CibReader(root)
    request, document = version(1)
    publisher.publish(request)
    tree = reader.tree()
    assert tree is reader.tree()
    for number in range(2, 9):
        request, document = version(number, document)
        publisher.publish(request)
    followed = reader.tree()
    assert followed is tree
    assert same(tree, document.root)


def test_the_cached_tree_follows_a_generation_of_several_versions(root: Root) -> None:
    publisher, reader = Publisher(root), CibReader(root)
    first, document = version(1)
    publisher.publish(first)
    tree = reader.tree()
    steps = []
    for number in range(2, 6):
        step, document = version(number, document)
        steps.append(step)
    last = steps[-1]
    diffs = tuple(diff for step in steps for diff in step.diffs)
    publisher.publish(PublishCib(2, last.version, last.digest, last.parts, diffs))
    assert reader.tree() is tree
    assert same(tree, document.root)


def test_the_tree_is_parsed_again_if_there_is_no_diff(root: Root) -> None:
    publisher, reader = Publisher(root), CibReader(root)
    request, document = version(1)
    publisher.publish(request)
    first = reader.tree()
    request, document = version(2)  # without a diff
    publisher.publish(request)
    tree = reader.tree()
    assert tree is not None
    assert tree is not first
    assert same(tree, document.root)


def test_old_generations_are_removed(root: Root) -> None:
    publisher, reader = Publisher(root), CibReader(root)
    for number in range(1, KEPT_MAX + 3):
        publisher.publish(version(number)[0])
    assert isinstance(reader.read(1), CibGone)
    assert isinstance(reader.read(3), CibCopy)


def test_a_new_publisher_continues_and_removes_leftover_segments(root: Root) -> None:
    first = Publisher(root)
    for number in (1, 2):
        first.publish(version(number)[0])
    first._write(version(3)[0])  # it died before it stored the generation number
    again = Publisher(root)
    assert again.generation == 2
    last = again.last()
    assert last is not None
    assert last.generation == 2
    with pytest.raises(FileNotFoundError):
        map_segment(f"{root.shared_memory('cib')}.3")
    again.publish(version(3)[0])
    assert CibReader(root).generation() == 3


@pytest.mark.parametrize("at", [0, 8, 40, 48, 130, 200])
def test_a_damaged_segment_is_never_returned_as_a_cib(root: Root, at: int) -> None:
    publisher = Publisher(root)
    publisher.publish(version(1)[0])
    with map_segment(f"{root.shared_memory('cib')}.1", writable=True) as segment:
        segment[at] ^= 0xFF
    assert isinstance(CibReader(root).read(), CibGone)


def test_a_missing_segment_is_reported_as_gone(root: Root) -> None:
    publisher = Publisher(root)
    publisher.publish(version(1)[0])
    unlink(f"{root.shared_memory('cib')}.1")
    assert isinstance(CibReader(root).read(), CibGone)


def test_segments_are_accessible_only_to_the_cluster_user(root: Root) -> None:
    Publisher(root).publish(version(1)[0])
    names = list(Path("/dev/shm").glob(f"{root.shared_memory('cib')[1:]}*"))
    assert len(names) == 2
    assert {path.stat().st_mode & 0o777 for path in names} == {0o600}


def test_old_generations_are_evicted_when_shared_memory_is_full(root: Root, monkeypatch: pytest.MonkeyPatch) -> None:
    snapshot = Document.empty().snapshot()
    shared, write = Publisher(root), publisher._write_segment

    def into_a_full_one(name: str, pieces: Sequence[bytes]) -> None:
        if len(list(SHARED_MEMORY_DIR.glob(f"{root.shared_memory('cib')[1:]}.[0-9]*"))) >= 3:
            raise SharedMemoryError("No space left on device")
        write(name, pieces)

    monkeypatch.setattr(publisher, "_write_segment", into_a_full_one)
    for generation in range(1, 20):
        shared.publish(PublishCib(generation, snapshot.version, snapshot.digest, snapshot.parts, ()))
    shown = CibReader(root).read()
    assert shown is not None and shown.generation == 19
    shared.close()
