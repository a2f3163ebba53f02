# SPDX-License-Identifier: GPL-2.0-or-later
"""Runners as real processes, without a worker around them."""

from __future__ import annotations

import contextlib
import errno
import os
import select
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from ha import system_calls
from ha.playground.power import family
from ha.runner.model import AdoptedJob, End, Holder, Job
from ha.runner.process import has_ended, start_ticks
from ha.runner.runners import FORK_CHECK_INTERVAL_MS, FORK_CHECKS, OnEnd, Runners
from ha.runner.server import SPARE_TITLE, ForkServer
from ha.runner.spool import Spool
from tests.real.support.waiting import wait_for
from tests.unit.runner.watching import Waiter


class Bench:
    """The worker's side of the runners: starts jobs and collects their results."""

    def __init__(self, directory: Path) -> None:
        self.spool = Spool(directory)
        self.waiter = Waiter()
        self.server = ForkServer.start(self.spool, "ha-runners test")
        self.runners = Runners(self.spool, self.server, self.waiter)
        self.ends: dict[str, End] = {}
        self.serial = 0

    def start(self, script: str, timeout_ms: int = 10_000, **more: object) -> str:
        self.serial += 1
        argv = more.pop("argv", ("/bin/sh", "-c", script))
        job = Job(id=f"j{self.serial}", argv=argv, timeout_ms=timeout_ms, **more)  # type: ignore[arg-type]
        self.runners.start(job, self.note(job.id))
        return job.id

    def note(self, job_id: str) -> OnEnd:
        def on_end(end: End) -> None:
            assert job_id not in self.ends, "a job ended twice"
            self.ends[job_id] = end

        return on_end

    def end_of(self, job_id: str) -> End:
        self.waiter.until(lambda: job_id in self.ends)
        return self.ends[job_id]

    def run(self, script: str, **more: object) -> End:
        return self.end_of(self.start(script, **more))  # type: ignore[arg-type]


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    bench = Bench(tmp_path / "spool")
    yield bench
    bench.runners.close()


def test_exit_codes_output_and_input(bench: Bench) -> None:
    end = bench.run("cat; echo err >&2; exit 3", stdin=b"hello", environment={"A": "b"})
    assert (end.fate, end.code, end.stdout, end.stderr) == ("exited", 3, b"hello", b"err\n")
    assert end.started_ms > 0
    assert bench.run("kill -TERM $$").fate == "signalled"
    large = os.urandom(300_000)
    assert bench.run("wc -c", stdin=large).stdout.strip() == b"300000"


@pytest.mark.parametrize(
    ("argv", "code"),
    [(("/nonexistent",), errno.ENOENT), (("/etc/passwd",), errno.EACCES), (("/bin/true", "a\0b"), errno.EINVAL)],
)
def test_an_exec_failure_is_reported_with_its_errno(bench: Bench, argv: tuple[str, ...], code: int) -> None:
    end = bench.run("", argv=argv)
    assert (end.fate, end.code) == ("not started", code)


def test_an_oversized_environment_is_reported_as_e2big(bench: Bench) -> None:
    end = bench.run("true", environment={"X": "x" * 3_000_000})
    assert (end.fate, end.code) == ("not started", errno.E2BIG)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can run an agent as somebody else")
def test_an_agent_can_run_as_another_user(bench: Bench) -> None:
    script = "id -u; id -G; ls /proc/self/fd | wc -l; echo $A; kill -TERM $$"
    plain = bench.run(script, environment={"A": "b", "PATH": os.environ["PATH"]})
    end = bench.run(script, environment={"A": "b", "PATH": os.environ["PATH"]}, owner=(65534, 65533))
    uid, groups, *rest = end.stdout.split()
    assert (uid, groups, rest) == (b"65534", b"65533", plain.stdout.split()[-2:])
    assert (end.fate, end.code) == ("signalled", signal.SIGTERM), "the agent must not inherit ignored signals"
    assert bench.run("", argv=("/nowhere",), owner=(65534, 65533)).code == errno.ENOENT
    assert bench.run("sleep 60", timeout_ms=200, owner=(65534, 65533)).fate == "timeout"


def test_the_beginning_of_the_output_and_the_end_of_the_errors_are_kept(bench: Bench) -> None:
    end = bench.run("seq 1 1000; seq 1 1000 >&2", max_stdout_bytes=10, max_stderr_bytes=9)
    assert end.stdout == b"1\n2\n3\n4\n5\n"
    assert end.stderr == b"999\n1000\n"
    assert end.dropped_bytes == 2 * 3_893 - 19


def test_sigterm_is_sent_first_if_there_is_a_grace_period(bench: Bench) -> None:
    script = 'trap "echo bye; exit 0" TERM; while :; do sleep 0.01; done'
    assert bench.run(script, timeout_ms=100, term_grace_ms=5_000).stdout == b"bye\n"
    assert bench.run(script, timeout_ms=100).stdout == b""
    end = bench.run('trap "" TERM; while :; do sleep 0.01; done', timeout_ms=100, term_grace_ms=100)
    assert end.fate == "timeout"
    assert end.exec_ms >= 200


def test_a_child_that_keeps_the_pipe_open_does_not_delay_the_result(bench: Bench) -> None:
    end = bench.run("sleep 100 & echo $!; exit 0")
    assert (end.fate, end.code) == ("exited", 0)
    os.kill(int(end.stdout), signal.SIGKILL)


def test_a_hundred_concurrent_jobs_all_complete(bench: Bench) -> None:
    jobs = [bench.start(f"echo {n}") for n in range(100)]
    assert [int(bench.end_of(job).stdout) for job in jobs] == list(range(100))


def spare_of(bench: Bench) -> int:
    """Run a job and return the pid of the spare runner that is forked afterwards."""

    def waiting() -> int:
        for pid in family(bench.server.pid):
            with contextlib.suppress(OSError):
                if Path(f"/proc/{pid}/cmdline").read_text().startswith(SPARE_TITLE):
                    return pid
        return 0

    bench.run("true")
    return wait_for(waiting, "a runner is forked ahead")


def test_the_next_job_uses_the_spare_runner(bench: Bench) -> None:
    spare = spare_of(bench)
    assert int(bench.run("echo $PPID").stdout) == spare


def test_killing_the_spare_runner_loses_no_job(bench: Bench) -> None:
    spare = spare_of(bench)
    os.kill(spare, signal.SIGKILL)
    wait_for(lambda: start_ticks(spare) is None, "it is gone")
    assert bench.run("exit 3").code == 3


def test_a_spare_runner_ends_with_its_server(bench: Bench) -> None:
    with open(system_calls.pidfd_open(spare_of(bench)), "rb") as life:
        assert not has_ended(life.fileno())
        bench.server.kill()
        wait_for(lambda: has_ended(life.fileno()), "it ends")


def test_the_server_exits_cleanly_if_its_worker_closes_with_a_reply_unread(tmp_path: Path) -> None:
    server = ForkServer.start(Spool(tmp_path), "ha-runners test")
    server.request("unknown")
    assert select.select([server.socket], [], [], 10)[0]
    server.socket.close()
    assert os.waitpid(server.pid, 0)[1] == 0


@pytest.mark.parametrize("timeout_ms", [30 * 24 * 3_600_000, 2**63 - 1])
def test_a_timeout_may_exceed_the_poll_limit_of_the_kernel(bench: Bench, timeout_ms: int) -> None:
    assert bench.run("exit 3", timeout_ms=timeout_ms).code == 3


def test_killing_a_job_kills_its_agent(bench: Bench, tmp_path: Path) -> None:
    job = bench.start(f"echo $$ >{tmp_path}/pid; sleep 1000")
    bench.waiter.until(lambda: (tmp_path / "pid").exists() and (tmp_path / "pid").read_text())
    bench.runners.kill(job)
    assert bench.end_of(job).fate == "lost"
    pid = int((tmp_path / "pid").read_text())
    bench.waiter.until(lambda: is_dead(pid))


def test_a_job_killed_before_its_runner_starts_does_not_complete(bench: Bench, tmp_path: Path) -> None:
    job = bench.start(f"sleep 1; touch {tmp_path}/alive; sleep 1000")
    bench.runners.kill(job)
    assert bench.end_of(job).fate == "lost"
    assert not (tmp_path / "alive").exists()
    assert bench.run("echo another").fate == "exited"


def is_dead(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] in "ZX"
    except FileNotFoundError:
        return True


def test_a_stuck_fork_server_is_killed_and_ends_the_worker(bench: Bench, tmp_path: Path) -> None:
    os.kill(bench.server.pid, signal.SIGSTOP)
    job = bench.start(f"echo ran >>{tmp_path}/ran")
    with pytest.raises(ChildProcessError, match="not responding"):
        bench.end_of(job)
    os.waitid(os.P_PID, bench.server.pid, os.WEXITED | os.WNOWAIT)
    other = successor(bench)
    other.await_end(job, bench.note(job))
    assert bench.ends[job].fate == "revoked"
    assert not (tmp_path / "ran").exists()


class SlowServer:
    """A fake fork server whose replies the test supplies."""

    def __init__(self) -> None:
        self.socket, self._other = socket.socketpair()
        self.asked: list[str] = []
        self.answers: list[tuple[str, int, int]] = []
        self.killed = False

    def request(self, job_id: str) -> None:
        self.asked.append(job_id)

    def answer(self) -> tuple[str, int, int] | None:
        return self.answers.pop(0) if self.answers else None

    def kill(self) -> None:
        self.killed = True


class Hours:
    """A watcher with a clock that the test advances."""

    def __init__(self) -> None:
        self.time_ms = 0
        self.calls: list[tuple[int, Callable[[], None]]] = []
        self.readable: Callable[[], None] = lambda: None

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None:
        self.readable = on_readable

    def now(self) -> int:
        return self.time_ms

    def call_at(self, deadline: int, call: Callable[[], None]) -> None:
        self.calls.append((deadline, call))

    def advance(self, duration_ms: int) -> None:
        self.time_ms += duration_ms
        due = [call for deadline, call in self.calls if deadline <= self.time_ms]
        self.calls = [entry for entry in self.calls if entry[0] > self.time_ms]
        for call in due:
            call()


def test_a_slow_fork_server_is_not_killed_while_it_makes_progress(tmp_path: Path) -> None:
    server, hours = SlowServer(), Hours()
    runners = Runners(Spool(tmp_path / "spool"), server, hours)  # type: ignore[arg-type]
    ends: list[str] = []
    for number in range(5):
        job = Job(id=f"j{number}", argv=("/bin/true",), timeout_ms=1_000)
        runners.start(job, lambda end: ends.append(end.fate))
    for job_id in server.asked[:4]:
        hours.advance(FORK_CHECK_INTERVAL_MS)
        server.answers.append((job_id, -1, errno.EAGAIN))
        hours.readable()
    assert ends == ["not started"] * 4
    assert not server.killed
    with pytest.raises(ChildProcessError, match="cannot start a runner for j4"):
        for _ in range(FORK_CHECKS + 1):
            hours.advance(FORK_CHECK_INTERVAL_MS)
    assert server.killed


# Adoption ------------------------------------------------------------------------------------------------------------


def successor(bench: Bench) -> Runners:
    """Close the current Runners and return new ones on the same spool, as after a worker restart."""
    bench.runners.close()
    bench.ends.clear()
    bench.runners = Runners(bench.spool, ForkServer.start(bench.spool, "ha-runners test 2"), bench.waiter)
    return bench.runners


def test_an_unclaimed_job_is_revoked_permanently(bench: Bench, tmp_path: Path) -> None:
    job = Job(id="late", argv=("/bin/sh", "-c", f"echo ran >{tmp_path}/ran"), timeout_ms=1_000)
    bench.spool.write_job(job)
    bench.runners.await_end("late", bench.note("late"))
    assert bench.ends["late"].fate == "revoked"
    # The runner comes now, too late.
    bench.server.request("late")
    bench.waiter.unwatch(bench.server.socket.fileno())
    answers = []
    bench.waiter.watch(bench.server.socket.fileno(), lambda: answers.append(bench.server.answer()))
    bench.waiter.until(lambda: answers)
    _, pidfd, _ = answers[0]
    gone: list[bool] = []
    bench.waiter.watch(pidfd, lambda: gone.append(True))
    bench.waiter.until(lambda: gone)
    bench.waiter.unwatch(pidfd)
    os.close(pidfd)
    assert not (tmp_path / "ran").exists()


def test_a_running_job_is_adopted(bench: Bench, tmp_path: Path) -> None:
    job = bench.start(f"while [ ! -e {tmp_path}/gate ]; do sleep 0.01; done; echo done")
    bench.waiter.until(lambda: bench.spool.claimant(job))
    other = successor(bench)
    other.await_end(job, bench.note(job))
    assert job not in bench.ends
    (tmp_path / "gate").touch()
    assert bench.end_of(job).stdout == b"done\n"
    other.drop(job)
    assert bench.spool.jobs() == []


def test_a_job_is_lost_if_its_claimant_has_exited(bench: Bench) -> None:
    bench.spool.write_job(Job(id="x", argv=("/bin/true",), timeout_ms=1))
    bench.spool.claim("x", Holder(os.getpid(), 1))  # our pid, but a different start time
    bench.runners.await_end("x", bench.note("x"))
    assert bench.ends["x"].fate == "lost"


def test_a_job_is_lost_if_its_result_is_malformed(bench: Bench) -> None:
    bench.spool.write_job(Job(id="x", argv=("/bin/true",), timeout_ms=1))
    bench.spool.claim("x", Holder(2**22 + 1, 1))
    (bench.spool.directory / "x.result").write_bytes(b"\xc1")
    bench.runners.await_end("x", bench.note("x"))
    assert bench.ends["x"].fate == "lost"
    assert b"x.result" in bench.ends["x"].stderr


def test_a_process_that_reuses_the_pid_of_a_runner_is_not_killed(bench: Bench) -> None:
    bench.spool.write_job(Job(id="x", argv=("/bin/true",), timeout_ms=1))
    with subprocess.Popen(["sleep", "60"], start_new_session=True) as stranger:
        bench.spool.claim("x", Holder(stranger.pid, 1))  # a session of that number, but led by a later process
        bench.runners.await_end("x", bench.note("x"))
        assert bench.ends["x"].fate == "lost"
        assert stranger.poll() is None
        stranger.kill()


@pytest.mark.parametrize("pid", [0, -7])
def test_a_job_is_lost_if_its_claim_has_an_invalid_pid(bench: Bench, pid: int) -> None:
    bench.spool.write_job(Job(id="x", argv=("/bin/true",), timeout_ms=1))
    bench.spool.claim("x", Holder(pid, 1))  # pid 0: as seen from a session whose leader is outside the container
    bench.runners.await_end("x", bench.note("x"))
    assert bench.ends["x"].fate == "lost"


def test_jobs_of_a_previous_worker_are_adopted_killed_or_left_to_finish(bench: Bench, tmp_path: Path) -> None:
    bench.spool.boot()
    gate = f"while [ ! -e {tmp_path}/gate ]; do sleep 0.01; done; echo >{tmp_path}/$0"
    for name in ("wanted", "question-1", "alert-1"):
        job = Job(id=name, argv=("/bin/sh", "-c", gate, name), timeout_ms=10_000, ticket=name.encode())
        bench.runners.start(job, bench.note(name))
        bench.waiter.until(lambda name=name: bench.spool.claimant(name))  # type: ignore[misc]
    (bench.spool.directory / "spoilt.job").write_bytes(b"\xc1")
    assert bench.runners.keep("kept", b"data", "") is None
    runners = successor(bench)
    left = runners.adopt(kill="question-", let_end=("alert-",))
    assert left.jobs == (AdoptedJob(job="wanted", ticket=b"wanted"),) and left.records == {"kept": b"data"}
    assert len(left.complaints) == 1 and "spoilt.job" in left.complaints[0]
    runners.await_end("wanted", bench.note("wanted"))
    bench.waiter.until(lambda: bench.spool.jobs() == ["alert-1", "wanted"])
    (tmp_path / "gate").touch()
    assert bench.end_of("wanted").fate == "exited"
    bench.waiter.until(lambda: bench.spool.jobs() == ["wanted"])
    assert runners.keep("kept", None, "wanted") is None
    assert bench.spool.jobs() == [] and bench.spool.records() == ({}, [])
    assert sorted(path.name for path in tmp_path.iterdir()) == ["alert-1", "gate", "spool", "wanted"]
