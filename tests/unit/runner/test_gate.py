# SPDX-License-Identifier: GPL-2.0-or-later
"""An agent with a session of its own leaves its runner free for the next job, and never outlives that runner."""

from __future__ import annotations

import errno
import os
import signal
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.runner.model import End, Holder
from ha.runner.spool import Spool
from tests.real.support.waiting import wait_for
from tests.unit.runner.test_runners import Bench, is_dead, runner_of, successor

NO_SETSID = NotImplementedError("posix_spawn: setsid unavailable on this platform")


@pytest.fixture(params=["as built", "without setsid"])
def bench(tmp_path: Path, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Bench]:
    spawn = os.posix_spawn

    def spawn_as_conda(*arguments: object, setsid: bool = False, **options: object) -> int:
        if setsid:
            raise NO_SETSID
        return spawn(*arguments, **options)

    if request.param == "without setsid":
        monkeypatch.setattr(os, "posix_spawn", spawn_as_conda)
    bench = Bench(tmp_path / "spool")
    yield bench
    bench.runners.close()


def start(bench: Bench, script: str, first_line: str = "#!/bin/bash", mode: int = 0o755, **more: object) -> str:
    with tempfile.NamedTemporaryFile("w", prefix="an agent", dir=bench.spool.directory.parent, delete=False) as agent:
        agent.write(f"{first_line}\n{script}\n")
    os.chmod(agent.name, mode)
    return bench.start("", **{"argv": (agent.name, "start", "$a *", ""), "own_session": True, **more})


def run(bench: Bench, script: str, **more: object) -> End:
    return bench.end_of(start(bench, script, **more))


def test_one_runner_starts_many_services_and_its_death_spares_them(bench: Bench) -> None:
    runner = runner_of(bench)
    outputs = [run(bench, "sleep 100 & echo $PPID $!").stdout.split() for _ in range(3)]
    services = [int(service) for _, service in outputs]
    assert {int(parent) for parent, _ in outputs} == {runner}
    assert len({runner, *map(os.getsid, services)}) == 4
    job = start(bench, "kill -KILL $PPID; sleep 100")
    assert bench.end_of(job).fate == "lost"
    assert bench.spool.claimant(job).pid == runner
    assert not any(map(is_dead, services))
    for service in services:
        os.kill(service, signal.SIGKILL)


@pytest.mark.parametrize("is_adopted", [False, True])
def test_the_whole_session_of_a_lost_job_is_killed(bench: Bench, tmp_path: Path, is_adopted: bool) -> None:
    (pids := tmp_path / "pids").touch()
    job = start(bench, f"set -m; sleep 100 & echo $$ $! >{pids}; wait")
    bench.waiter.until(pids.read_text)
    if is_adopted:
        successor(bench).await_end(job, bench.note(job))
    bench.runners.kill(job)
    assert bench.end_of(job).fate == "lost"
    wait_for(lambda: all(is_dead(int(pid)) for pid in pids.read_text().split()), "the agent and its child end")


@pytest.mark.parametrize("fate", ["lost", "not started"])
def test_an_agent_whose_session_is_not_recorded_never_runs(
    bench: Bench, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fate: str
) -> None:
    def fail(_spool: Spool, _job_id: str, holder: Holder) -> None:
        (tmp_path / "pid").write_text(str(holder.agent.pid))
        if fate == "lost":
            os.kill(holder.pid, signal.SIGKILL)
        raise OSError(errno.ENOSPC, "the disk is full")

    monkeypatch.setattr(Spool, "update_claim", fail)
    assert run(bench, f": >{tmp_path}/ran").fate == fate
    wait_for(lambda: is_dead(int((tmp_path / "pid").read_text())), "the gate ends")
    assert not (tmp_path / "ran").exists()


def test_the_agent_joins_the_control_group_before_it_begins(bench: Bench, tmp_path: Path) -> None:
    (tmp_path / "cgroup.procs").touch()
    agent, member = run(bench, f"echo $$ $(<{tmp_path}/cgroup.procs)", cgroup=str(tmp_path)).stdout.split()
    assert agent == member


@pytest.mark.parametrize(
    ("script", "more"),
    [
        ("printf '<%s>' \"$@\"; ls /proc/self/fd; readlink /proc/$$/fd/0; echo error >&2; exit 127", {}),
        # Signals 1 to 28: glibc's posix_spawn leaves its own two, 32 and 33, ignored.
        ("grep -E 'SigIgn|SigBlk' /proc/self/status | grep -Eo '.{7}$'; kill -TERM -- -$$", {}),
        ("env | sort", {"environment": {"A": "two\nlines $B 'ü' \\", "EMPTY": ""}}),
        ("env | sort", {"environment": {"A": "b"}, "first_line": "#! /bin/sh -e"}),
        ("env | sort", {"environment": {"OCF_RESKEY_with-dash": "1"}}),
        ("cat", {"stdin": b"input"}),
        ("sleep 100", {"timeout_ms": 100}),
        ("true", {"first_line": "#!/nonexistent"}),
        ("true", {"first_line": "#!/bin/sh\r"}),
        ("true", {"first_line": ""}),
        ("true", {"mode": 0o644}),
        ("true", {"argv": ("/nonexistent",)}),
    ],
)
def test_the_result_is_that_of_a_direct_call(bench: Bench, script: str, more: dict) -> None:
    own, direct = (run(bench, script, own_session=wanted, **more) for wanted in (True, False))
    assert (own.fate, own.code, own.stdout, own.stderr) == (direct.fate, direct.code, direct.stdout, direct.stderr)
