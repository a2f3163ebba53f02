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
from ha.runner.runners import Runners
from ha.runner.spool import MAX_RECORD_BYTES, REVOKED, SHORTENED_OUTPUT_BYTES, Spool, SpoolError
from tests.unit.runner.watching import Waiter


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


def fill_up(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    """From now on no file can be created, as if another program took all space that becomes free."""

    def refuse(*_arguments: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    spool.hold_reserve()
    monkeypatch.setattr(spool_module, "_create", refuse)
    monkeypatch.setattr(os, "posix_fallocate", refuse)
    monkeypatch.setattr(os, "link", refuse)


def spares(spool: Spool) -> int:
    return len(os.listdir(spool.directory / "spares"))


def test_a_full_file_system_serves_any_number_of_jobs(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    spool.keep("r", b"before")
    fill_up(spool, monkeypatch)
    before = spares(spool)
    for number in range(100):
        written = job(f"j{number}", stdin=random.Random(number).randbytes(number * 200))
        spool.write_job(written)
        assert spool.claim(written.id, Holder(1, 1)) and not spool.claim(written.id, REVOKED)
        spool.update_claim(written.id, Holder(1, 1, Holder(2, 2)))
        spool.write_result(written.id, End(fate="exited", code=number))
        spool.keep("r", b"%d" % number)
        restarted = Spool(spool.directory)
        assert (restarted.read_job(written.id), restarted.result(written.id).code) == (written, number)
        assert restarted.claimant(written.id) == Holder(1, 1, Holder(2, 2))
        assert restarted.records() == ({"r": b"%d" % number}, [])
        spool.drop(written.id)
    assert spares(spool) == before - 1
    monkeypatch.undo()
    spool.keep("r", b"after")
    spool.hold_reserve()
    assert spares(spool) == before


def test_every_job_that_a_full_spool_accepts_can_end(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    fill_up(spool, monkeypatch)
    with pytest.raises(OSError, match="No space"):
        for number in range(100):
            spool.write_job(job(f"j{number}"))
    assert len(spool.jobs()) == 21
    output = random.Random(1).randbytes(60_000)
    for job_id in spool.jobs():
        assert spool.claim(job_id, Holder(1, 1))
        spool.write_result(job_id, End(fate="exited", code=7, stdout=output, stderr=output[::-1]))
    spool.keep("r", b"x")
    ends = [spool.result(job_id) for job_id in spool.jobs()]
    assert {(end.code, end.stdout) for end in ends} == {(7, output), (7, output[:SHORTENED_OUTPUT_BYTES])}


def test_a_record_is_written_when_there_is_space_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    spool, waiter = Spool(tmp_path), Waiter()
    runners, large = Runners(spool, waiter), random.Random(1).randbytes(200_000)
    spool.write_job(job("first"))
    spool.write_job(job("second"))
    fill_up(spool, monkeypatch)
    assert runners.keep("r", large + b"1", "first") and runners.keep("r", large + b"2", "second")
    assert (spool.jobs(), spool.records()) == (["first", "second"], ({}, []))
    monkeypatch.undo()
    waiter.until(lambda: not spool.jobs())
    assert spool.records() == ({"r": large + b"2"}, [])


def test_failing_to_create_the_reserve_is_not_fatal(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*arguments: object) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "open", full)
    spool.hold_reserve()
