# SPDX-License-Identifier: GPL-2.0-or-later
"""Damaged CIB files: acknowledged changes are recovered, torn records are dropped, and the damage is reported."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ha.cib.io.files import MAX_BACKUPS, MAX_DROPPED, CibFiles
from ha.cib.model.document import Document
from ha.cib.model.store import CheckpointCib
from ha.cib.msg import Version

EMPTY = Document.empty().snapshot().to_bytes()


def checkpoint(files: CibFiles, epoch: int, *records: bytes) -> bytes:
    xml = EMPTY.replace(b'epoch="0" num', b'epoch="%d" num' % epoch)
    files.checkpoint(CheckpointCib(xml, records, Version(0, epoch, 0), backup=True))
    return xml


def test_a_first_start_loads_nothing(tmp_path: Path) -> None:
    assert CibFiles(tmp_path / "crm").load() == (b"", (), ())


def test_records_are_loaded_in_order(tmp_path: Path) -> None:
    files = CibFiles(tmp_path)
    files.load()
    files.append((b"one", b"two"), durable=True)
    files.append((b"three",), durable=False)
    assert CibFiles(tmp_path).load() == (b"", (b"one", b"two", b"three"), ())


def test_a_checkpoint_starts_a_new_journal(tmp_path: Path) -> None:
    files = CibFiles(tmp_path)
    files.load()
    files.append((b"old",), durable=True)
    xml = checkpoint(files, 1, b"base")
    files.append((b"new",), durable=True)
    assert CibFiles(tmp_path).load() == (xml, (b"base", b"new"), ())


@pytest.mark.parametrize("cut", range(1, 12))
def test_a_torn_record_is_truncated_and_later_appends_are_loaded(tmp_path: Path, cut: int) -> None:
    files = CibFiles(tmp_path)
    files.load()
    files.append((b"whole",), durable=True)
    files.append((b"torn",), durable=True)
    path = tmp_path / "journal"
    path.write_bytes(path.read_bytes()[:-cut])
    again = CibFiles(tmp_path)
    _, records, notes = again.load()
    assert records == (b"whole",)
    assert len(notes) == 1
    again.append((b"after",), durable=True)
    assert CibFiles(tmp_path).load()[1] == (b"whole", b"after")


@pytest.mark.parametrize("at", range(13))
def test_a_flipped_bit_ends_the_journal(tmp_path: Path, at: int) -> None:
    files = CibFiles(tmp_path)
    files.load()
    files.append((b"first", b"second"), durable=True)
    path = tmp_path / "journal"
    data = bytearray(path.read_bytes())
    data[at] ^= 0x40
    path.write_bytes(data)
    _, records, notes = CibFiles(tmp_path).load()
    assert records == ()
    assert notes


@pytest.mark.parametrize("garbage", [b"", b"<cib", b"\x00" * 100, b"<nodes/>"])
def test_a_damaged_cib_falls_back_to_the_newest_backup(tmp_path: Path, garbage: bytes) -> None:
    files = CibFiles(tmp_path)
    files.load()
    for epoch in (1, 2, 3):
        xml = checkpoint(files, epoch, b"base")
    (tmp_path / "cib.xml").write_bytes(garbage)
    found, _, notes = CibFiles(tmp_path).load()
    assert found == xml.replace(b'epoch="3"', b'epoch="2"')
    assert len(notes) == 2
    assert "digest" in notes[0]
    assert "cib-1.raw" in notes[1]
    assert [path.read_bytes() for path in tmp_path.glob("cib.auto.*")] == [garbage]


def written_in_2100(paths: list[Path]) -> None:
    """Set modification times in the future, as if the clock had been set back since."""
    for order, path in enumerate(paths):
        os.utime(path, (4_102_444_800 + order,) * 2)


def found_epoch(folder: Path) -> int:
    return Document.from_bytes(CibFiles(folder).load()[0]).version.epoch


@pytest.mark.parametrize("first", [0, MAX_BACKUPS - 2])
def test_the_newest_backup_is_found_after_the_clock_was_set_back(tmp_path: Path, first: int) -> None:
    (tmp_path / "cib.last").write_text(f"{first}\n")
    files = CibFiles(tmp_path)
    for epoch in (1, 2, 3, 4):
        checkpoint(files, epoch)
    written_in_2100([tmp_path / f"cib-{first}.raw"])
    (tmp_path / "cib.xml").write_bytes(b"<cib")
    assert found_epoch(tmp_path) == 3


def test_without_the_counter_backups_are_ordered_by_date_and_not_overwritten(tmp_path: Path) -> None:
    (tmp_path / "cib.last").write_text("7\n")
    files = CibFiles(tmp_path)
    for epoch in (1, 2, 3):
        checkpoint(files, epoch)
    written_in_2100([tmp_path / "cib-7.raw", tmp_path / "cib-8.raw"])
    (tmp_path / "cib.last").write_bytes(b"\xff")
    checkpoint(files, 4)
    assert sorted(path.name for path in tmp_path.glob("*.raw")) == ["cib-7.raw", "cib-8.raw", "cib-9.raw"]


@pytest.mark.parametrize("damaged", ["cib-2.raw", "cib-2.raw.sig"])
def test_a_damaged_newest_backup_is_skipped_and_reported(tmp_path: Path, damaged: str) -> None:
    files = CibFiles(tmp_path)
    for epoch in (1, 2, 3, 4):
        checkpoint(files, epoch)
    for name in ("cib.xml", damaged):
        (tmp_path / name).write_bytes((tmp_path / name).read_bytes()[:20])
    found, _, notes = CibFiles(tmp_path).load()
    assert Document.from_bytes(found).version.epoch == 2
    assert "cib-2.raw is not used" in notes[1]
    assert notes[2].endswith("cib-1.raw")


def test_the_latest_dropped_cibs_are_kept_after_the_clock_was_set_back(tmp_path: Path) -> None:
    files = CibFiles(tmp_path)
    earlier = [Path(files.keep_dropped(Version(0, epoch, 0), EMPTY)) for epoch in range(MAX_DROPPED)]
    written_in_2100(earlier)
    later = [Path(files.keep_dropped(Version(1, epoch, 0), EMPTY)) for epoch in range(2)]
    assert set(tmp_path.iterdir()) == {*earlier[2:], *later}


def test_a_manually_installed_cib_is_loaded(tmp_path: Path) -> None:
    (tmp_path / "cib.xml").write_bytes(EMPTY)
    assert CibFiles(tmp_path).load() == (EMPTY, (), ())


def test_a_crash_between_writing_the_digest_and_the_cib_is_harmless(tmp_path: Path) -> None:
    files = CibFiles(tmp_path)
    files.load()
    xml = checkpoint(files, 1)
    sig = tmp_path / "cib.xml.sig"
    sig.write_text("0" * 64 + "\n" + sig.read_text())
    assert CibFiles(tmp_path).load() == (xml, (), ())


def test_backups_rotate(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ha.cib.io.files.MAX_BACKUPS", 3)
    files = CibFiles(tmp_path)
    files.load()
    for epoch in range(1, 8):
        checkpoint(files, epoch)
    assert sorted(path.name for path in tmp_path.glob("cib-*.raw")) == ["cib-0.raw", "cib-1.raw", "cib-2.raw"]


def test_a_cib_dropped_by_a_merge_is_saved(tmp_path: Path) -> None:
    path = CibFiles(tmp_path / "crm").keep_dropped(Version(1, 2, 3), EMPTY)
    assert Path(path).read_bytes() == EMPTY + b"\n"
    assert "1.2.3" in path


@pytest.mark.parametrize("name", ["cib.xml.sig", "cib.last"])
def test_a_damaged_digest_or_counter_file_does_not_crash_the_worker(tmp_path: Path, name: str) -> None:
    snapshot, files = Document.empty().snapshot(), CibFiles(tmp_path)
    checkpoint = CheckpointCib(snapshot.to_bytes(), (b"x",), snapshot.version, True)
    files.checkpoint(checkpoint)
    files.checkpoint(checkpoint)
    (tmp_path / name).write_bytes(b"\xff" + (tmp_path / name).read_bytes()[1:])
    files.checkpoint(checkpoint)


@pytest.mark.parametrize(("by_hand", "failures"), [(False, 2), (True, 1)])
def test_failed_checkpoints_keep_the_digest_of_the_old_cib(tmp_path: Path, by_hand: bool, failures: int) -> None:
    """The disk has space for the digest but not for the document."""
    files = CibFiles(tmp_path)
    checkpoint(files, 1)
    xml = checkpoint(files, 2)
    if by_hand:
        (tmp_path / "cib.xml.sig").unlink()
    (tmp_path / "cib.xml.new").symlink_to("/dev/full")
    for _ in range(failures):
        with pytest.raises(OSError, match="No space"):
            files.checkpoint(CheckpointCib(EMPTY, (), Version(0, 2, 1), backup=False))
    assert CibFiles(tmp_path).load() == (xml, (), ())


@pytest.mark.parametrize("name", ["cib.xml", "cib.xml.sig", "journal"])
def test_an_inaccessible_file_is_not_treated_as_missing(tmp_path: Path, name: str) -> None:
    """A symlink loop simulates a disk error. Ignoring it would start the node without acknowledged changes."""
    checkpoint(CibFiles(tmp_path), 1, b"acknowledged")
    (tmp_path / name).unlink()
    (tmp_path / name).symlink_to(name)
    with pytest.raises(OSError, match="symbolic links"):
        CibFiles(tmp_path).load()
