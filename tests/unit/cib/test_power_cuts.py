# SPDX-License-Identifier: GPL-2.0-or-later
"""A power cut between any two system calls loses no acknowledged change, and the checker detects planted losses."""

from __future__ import annotations

import errno
from pathlib import Path
from random import Random

import pytest

from ha.cib.io import files
from ha.cib.io.files import CibFiles
from tests.unit.cib.power import Call, FailingOs, Medium, RecordingOs, lost_from, options_of, play, write_for_a_while

CUTS = 150


def test_no_power_cut_loses_an_acknowledged_configuration() -> None:
    cuts = list(play(CUTS, seed=3))
    assert [cut.lost for cut in cuts if cut.lost] == []
    assert sum(cut.is_exhaustive for cut in cuts) == CUTS


def test_every_disk_state_of_a_power_cut_is_enumerated() -> None:
    medium = Medium(names={"f": 1}, contents={1: b"old"})
    for call in (Call("create", "new", 2), Call("write", inode=2, data=b"abcd"), Call("rename", "new", 2, "f")):
        medium.take(call)
    disks, is_exhaustive = medium.disks(Random(1))
    written = (b"", b"a", b"ab", b"abc", b"abcd")
    assert is_exhaustive
    assert set(disks) == {
        (("f", b"old"),),
        *((("f", b"old"), ("new", data)) for data in written),
        *((("f", data),) for data in written),
    }


def test_too_many_disk_states_are_sampled() -> None:
    medium = Medium(names={"f": 1})
    for at in range(40):
        medium.take(Call("write", inode=1, at=at, data=b"x"))
    disks, is_exhaustive = medium.disks(Random(1))
    assert len(disks) > 1
    assert not is_exhaustive


def test_a_missing_directory_sync_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "sync_folder", lambda folder: None)
    assert any(cut.lost for cut in play(CUTS, seed=3))


def test_a_missing_data_sync_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    append = CibFiles.append
    monkeypatch.setattr(CibFiles, "append", lambda self, records, durable: append(self, records, False))
    assert any(cut.lost for cut in play(CUTS, seed=3))


@pytest.mark.heavy
@pytest.mark.parametrize(("error", "calls_failing"), [(errno.EIO, 1), (errno.ENOSPC, 3), (errno.EROFS, 2)])
def test_a_disk_error_loses_no_acknowledged_change(tmp_path: Path, error: int, calls_failing: int) -> None:
    """The disk fails for a few calls and then recovers. The core retries, and keeps every acknowledged change."""
    calls = sum(call.kind != "acknowledged" for call in _life(RecordingOs(_folder(tmp_path, "calm")))[1])
    chance = Random(error)
    for fails_at in sorted(chance.sample(range(1, calls), 25)):
        record = FailingOs(_folder(tmp_path, f"at-{fails_at}"), fails_at=fails_at, fails_for=calls_failing, error=error)
        acknowledged, _ = _life(record)
        assert record.made >= fails_at
        disk = {path.name: path.read_bytes() for path in record.folder.iterdir()}
        assert lost_from(options_of(disk), acknowledged) == [], f"call {fails_at} failed"


def _folder(place: Path, name: str) -> Path:
    folder = place / name
    folder.mkdir()
    return folder


def _life(record: RecordingOs) -> tuple[dict[str, str], list[Call]]:
    calls = write_for_a_while(record, 30, Random(11))
    return {call.name: call.data.decode() for call in calls if call.kind == "acknowledged"}, calls


def test_trailing_zeros_in_the_journal_are_ignored(tmp_path: Path) -> None:
    store = CibFiles(tmp_path)
    store.load()
    store.append((b"whole",), durable=True)
    with (tmp_path / "journal").open("ab") as journal:
        journal.write(bytes(4096))
    again = CibFiles(tmp_path)
    assert again.load()[1] == (b"whole",)
    again.append((b"after",), durable=True)
    assert CibFiles(tmp_path).load()[1] == (b"whole", b"after")
