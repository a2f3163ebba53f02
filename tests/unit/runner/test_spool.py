# SPDX-License-Identifier: GPL-2.0-or-later
"""The spool: atomic writes, exclusive claims, and errors for malformed files."""

from __future__ import annotations

import errno
import os
import random
import tempfile
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ha.runner import spool as spool_module
from ha.runner.model import End, Holder, Job
from ha.runner.spool import MAX_RECORD_BYTES, RESERVE, REVOKED, Spool, SpoolError


@pytest.fixture
def spool(tmp_path: Path) -> Spool:
    return Spool(tmp_path / "spool")


def job(job_id: str, **more: object) -> Job:
    return Job(id=job_id, argv=("/bin/true",), timeout_ms=1_000, **more)  # type: ignore[arg-type]


def test_jobs_and_results_round_trip(spool: Spool) -> None:
    spool.write_job(job("life1.2", ticket=b"\x00\xff"))
    spool.write_job(job("life1.10"))
    assert spool.jobs() == ["life1.10", "life1.2"]
    assert spool.read_job("life1.2").ticket == b"\x00\xff"
    assert spool.result("life1.2") is None
    end = End(fate="exited", code=3, stdout=b"\xff")
    spool.write_result("life1.2", end)
    assert spool.result("life1.2") == end
    spool.drop("life1.2")
    assert spool.jobs() == ["life1.10"]
    assert spool.result("life1.2") is None


def test_one_claim_wins(spool: Spool) -> None:
    assert spool.claim("j", Holder(42, 7))
    assert not spool.claim("j", REVOKED)
    assert spool.claimant("j") == Holder(42, 7)
    assert [path.name for path in spool.directory.glob("j.*")] == ["j.claim"]


def test_files_are_readable_only_by_their_owner(spool: Spool) -> None:
    spool.write_job(job("j", environment={"OCF_RESKEY_passwd": "secret"}))
    assert spool.directory.joinpath("records").stat().st_mode & 0o077 == 0
    assert spool.directory.joinpath("j.job").stat().st_mode & 0o077 == 0


@settings(max_examples=40, deadline=None)
@given(st.dictionaries(st.text(st.characters(exclude_categories=["Cs"]), min_size=1), st.binary(), max_size=5))
def test_records_may_have_any_name(records: dict[str, bytes]) -> None:
    with tempfile.TemporaryDirectory() as directory:
        spool = Spool(Path(directory))
        for name, data in records.items():
            spool.keep(name, data)
        assert spool.records() == (records, [])
        for name in records:
            spool.keep(name, None)
        assert spool.records() == ({}, [])


def test_long_names_do_not_collide(spool: Spool) -> None:
    spool.keep("x" * 1_000, b"1")
    spool.keep("x" * 1_001, b"2")
    assert sorted(spool.records()[0].values()) == [b"1", b"2"]


@pytest.mark.parametrize("garbage", [b"", b"\xc1", b"not msgpack", b"\x80", random.Random(1).randbytes(100)])
def test_malformed_files_are_reported_by_name(spool: Spool, garbage: bytes) -> None:
    spool.keep("good", b"data")
    (spool.records_directory / "=bad").write_bytes(garbage)
    records, (complaint,) = spool.records()
    assert records == {"good": b"data"}
    assert "=bad" in complaint
    (spool.directory / "j.job").write_bytes(garbage)
    with pytest.raises(SpoolError, match=r"j\.job"):
        spool.read_job("j")
    (spool.directory / "j.result").write_bytes(garbage)
    with pytest.raises(SpoolError, match=r"j\.result"):
        spool.result("j")


def test_oversized_data_and_invalid_job_ids_are_rejected(spool: Spool) -> None:
    with pytest.raises(SpoolError, match="bytes exceed the limit"):
        spool.keep("big", bytes(MAX_RECORD_BYTES + 1))
    with pytest.raises(SpoolError, match="bytes exceed the limit"):
        spool.write_job(job("j", stdin=bytes(5_000_000)))
    with open(spool.directory / "j.result", "wb") as stream:
        stream.truncate(9_000_000)
    with pytest.raises(SpoolError, match="more than"):
        spool.result("j")
    with pytest.raises(AssertionError):
        spool.write_job(job("../escape"))


def test_the_spool_is_cleared_by_a_reboot_but_not_by_a_restart(spool: Spool) -> None:
    first = spool.boot()
    spool.write_job(job("j"))
    spool.keep("r", b"x")
    assert Spool(spool.directory).boot() == first
    assert spool.jobs() == ["j"]
    (spool.directory / "boot").write_bytes(b"\xff another life")
    assert spool.boot() != first
    assert spool.jobs() == []
    assert spool.records() == ({}, [])


def test_sweep_removes_stale_files_and_keeps_those_being_written(spool: Spool) -> None:
    spool.write_job(job("kept"))
    spool.write_result("kept", End(fate="exited"))
    spool.write_result("gone", End(fate="exited"))
    spool.keep("r", b"x")
    mine = spool.directory / f".kept.result-{os.getpid()}"
    mine.touch()
    dead = [spool.directory / ".kept.result-999999999", spool.directory / "kept.claim-999999999"]
    for path in dead:
        path.touch()
    spool.sweep()
    assert sorted(path.name for path in spool.directory.iterdir()) == sorted(
        [mine.name, "kept.job", "kept.result", "records"]
    )
    assert spool.records()[0] == {"r": b"x"}


def test_the_reserve_lets_a_job_be_written_to_a_full_file_system(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    """A resource must be stopped even if another program has filled /run."""
    spool.hold_reserve()
    reserve = spool.directory / RESERVE
    create = spool_module._create

    def write(path: str, data: bytes) -> None:
        if reserve.exists():
            raise OSError(errno.ENOSPC, "No space left on device")
        create(path, data)

    monkeypatch.setattr(spool_module, "_create", write)
    spool.write_job(job("j"))
    assert spool.claim("j", Holder(1, 1))
    assert spool.jobs() == ["j"]
    spool.drop("j")
    assert reserve.exists(), "the reserve must be recreated"


def test_failing_to_create_the_reserve_is_not_fatal(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*arguments: object) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "open", full)
    spool.hold_reserve()
