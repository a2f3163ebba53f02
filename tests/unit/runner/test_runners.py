# SPDX-License-Identifier: GPL-2.0-or-later
"""Runners as real processes, without a worker around them."""

from __future__ import annotations

import errno
import os
import resource
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.lib import system_calls
from ha.runner.builtin import Builtin
from ha.runner.model import AdoptedJob, End, Holder, Job
from ha.runner.process import fork_runner, has_ended, start_ticks
from ha.runner.runners import OnEnd, Runners
from ha.runner.spool import Spool
from tests.real.support.waiting import wait_for
from tests.unit.runner.watching import Waiter


class Bench:
    """The worker's side of the runners: starts jobs and collects their results."""

    def __init__(self, directory: Path, builtin: Builtin | None = None) -> None:
        self.spool = Spool(directory)
        self.waiter = Waiter()
        self.runners = Runners(self.spool, self.waiter, builtin)
        self.ends: dict[str, End] = {}
        self.serial = 0

    def start(self, script: str, timeout_ms: int = 10_000, wait_ms: int = 0, **more: object) -> str:
        self.serial += 1
        argv = more.pop("argv", ("/bin/sh", "-c", script))
        job = Job(id=f"j{self.serial}", argv=argv, timeout_ms=timeout_ms, **more)  # type: ignore[arg-type]
        self.runners.start(job, self.note(job.id), wait_ms)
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


@pytest.mark.heavy
def test_a_hundred_concurrent_jobs_all_complete(bench: Bench) -> None:
    jobs = [bench.start(f"echo {n}") for n in range(100)]
    assert [int(bench.end_of(job).stdout) for job in jobs] == list(range(100))


def test_killing_an_idle_runner_loses_no_job(bench: Bench) -> None:
    runner = runner_of(bench)
    os.kill(runner, signal.SIGKILL)
    bench.waiter.until(lambda: start_ticks(runner) is None)
    assert bench.run("exit 3").code == 3


def test_a_job_is_not_started_if_no_runner_can_be_forked(bench: Bench) -> None:
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    os.close(free := os.open("/dev/null", os.O_RDONLY))
    resource.setrlimit(resource.RLIMIT_NOFILE, (free + 1, limits[1]))  # enough for the job file, not for two sockets
    try:
        job = bench.start("true")
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    assert bench.end_of(job) == End(fate="not started", code=errno.EMFILE)
    assert bench.run("exit 3").code == 3


def test_a_job_goes_to_another_runner_if_its_runner_dies_before_claiming_it(bench: Bench) -> None:
    runner = runner_of(bench)
    os.kill(runner, signal.SIGSTOP)
    job = bench.start("exit 3")
    os.kill(runner, signal.SIGKILL)
    assert bench.end_of(job).code == 3


def test_an_idle_runner_ends_with_its_worker(bench: Bench) -> None:
    with open(system_calls.pidfd_open(runner_of(bench)), "rb") as life:
        assert not has_ended(life.fileno())
        successor(bench)
        wait_for(lambda: has_ended(life.fileno()), "it ends")


def runner_of(bench: Bench, script: str = "", **more: object) -> int:
    """Run a job that allows the reuse of its runner, and return the runner's pid."""
    return int(bench.run(f"echo $PPID; {script}", reuse_runner=True, **more).stdout.split()[0])


def test_a_runner_is_reused_and_keeps_nothing_of_earlier_jobs(bench: Bench) -> None:
    runner = runner_of(bench)
    descriptors = os.listdir(f"/proc/{runner}/fd")
    assert runner_of(bench, "echo noise >&2; exit 7", environment={"A": "b"}, stdin=b"unread") == runner
    assert bench.run("", argv=("/nonexistent",), reuse_runner=True).fate == "not started"
    assert runner_of(bench, "exec sleep 60", timeout_ms=300) == runner
    end = bench.run("echo $PPID $A; cat; ls /proc/self/fd", reuse_runner=True)
    assert (end.stdout.split(), end.stderr) == ([b"%d" % runner, b"0", b"1", b"2", b"3"], b"")
    assert os.listdir(f"/proc/{runner}/fd") == descriptors


@pytest.mark.parametrize("reuse_runner", [True, False])
@pytest.mark.parametrize("script", ["sleep 100 & echo $!", "bash -mc 'sleep 100 & echo $!'"])
def test_killing_a_job_spares_the_processes_of_earlier_jobs(bench: Bench, script: str, reuse_runner: bool) -> None:
    daemon = int(bench.run(script, reuse_runner=reuse_runner).stdout)
    job = bench.start("sleep 100", reuse_runner=True)
    bench.waiter.until(lambda: bench.spool.claimant(job))
    assert bench.spool.claimant(job).pid != os.getsid(daemon)
    bench.runners.kill(job)
    assert bench.end_of(job).fate == "lost"
    assert not is_dead(daemon)
    os.kill(daemon, signal.SIGKILL)


def test_an_agent_sees_its_orphans_disappear(bench: Bench) -> None:
    script = "for t in 0 0.1; do p=$(sleep $t >/dev/null & echo $!); while kill -0 $p; do sleep 0.01; done; done"
    assert bench.run(script, reuse_runner=True).fate == "exited"


def test_the_death_of_a_runner_costs_only_its_own_job(bench: Bench, tmp_path: Path) -> None:
    runner_of(bench)
    jobs = [bench.start(f"until [ -e {tmp_path}/gate ]; do sleep 0.01; done", reuse_runner=True) for _ in range(3)]
    bench.waiter.until(lambda: all(map(bench.spool.claimant, jobs)))
    os.kill(bench.spool.claimant(jobs[0]).pid, signal.SIGKILL)
    assert bench.end_of(jobs[0]).fate == "lost"
    (tmp_path / "gate").touch()
    assert [bench.end_of(job).fate for job in jobs[1:]] == ["exited", "exited"]


def test_jobs_that_may_wait_share_a_runner(bench: Bench) -> None:
    runner = runner_of(bench)
    jobs = [bench.start("echo $PPID", wait_ms=60_000, reuse_runner=True) for _ in range(5)]
    assert {int(bench.end_of(job).stdout) for job in jobs} == {runner}


def test_a_hung_agent_delays_another_job_only_by_its_wait(bench: Bench) -> None:
    runner_of(bench)
    hung = bench.start("sleep 100", timeout_ms=100_000, reuse_runner=True)
    assert bench.run("exit 3", wait_ms=20).code == 3
    bench.runners.kill(hung)
    assert bench.end_of(hung).fate == "lost"


def test_no_runner_and_no_timer_remains_after_a_burst(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ha.runner.pool.RETIRE_AFTER_MS", 50)
    jobs = [bench.start("echo $PPID; sleep 0.05", reuse_runner=True) for _ in range(5)]
    runners = {int(bench.end_of(job).stdout) for job in jobs}
    bench.waiter.until(lambda: not any(map(start_ticks, runners)))
    assert (bench.waiter.calls, bench.waiter.callbacks) == ([], {})


def test_killing_a_job_that_waits_for_a_runner_prevents_its_start(bench: Bench, tmp_path: Path) -> None:
    first = bench.start("true", reuse_runner=True)
    second = bench.start(f"touch {tmp_path}/ran", wait_ms=60_000)
    bench.runners.kill(second)
    assert (bench.end_of(first).fate, bench.end_of(second).fate) == ("exited", "lost")
    bench.run("true")
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize("timeout_ms", [30 * 24 * 3_600_000, 2**63 - 1])
def test_a_timeout_may_exceed_the_poll_limit_of_the_kernel(bench: Bench, timeout_ms: int) -> None:
    assert bench.run("exit 3", timeout_ms=timeout_ms).code == 3


def test_a_timeout_can_spare_the_children_of_the_agent(bench: Bench, tmp_path: Path) -> None:
    child = f"until [ -e {tmp_path}/go ]; do sleep 0.02; done; touch {tmp_path}/alive"
    assert bench.run(f"({child}) & wait", timeout_ms=500, spares_children=True).fate == "timeout"
    (tmp_path / "go").touch()
    wait_for((tmp_path / "alive").exists, "the child survives")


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
    except (FileNotFoundError, ProcessLookupError):
        return True


# Adoption ------------------------------------------------------------------------------------------------------------


def successor(bench: Bench) -> Runners:
    """Close the current Runners and return new ones on the same spool, as after a worker restart."""
    bench.runners.close()
    bench.ends.clear()
    bench.runners = Runners(bench.spool, bench.waiter)
    return bench.runners


def test_an_unclaimed_job_is_revoked_permanently(bench: Bench, tmp_path: Path) -> None:
    job = Job(id="late", argv=("/bin/sh", "-c", f"echo ran >{tmp_path}/ran"), timeout_ms=1_000)
    bench.spool.write_job(job)
    bench.runners.await_end("late", bench.note("late"))
    assert bench.ends["late"].fate == "revoked"
    # The runner comes now, too late.
    pid, channel = fork_runner(bench.spool)
    os.write(channel, b"late")
    assert os.waitpid(pid, 0)[1] == 0
    os.close(channel)
    assert not (tmp_path / "ran").exists()


def test_a_running_job_is_adopted(bench: Bench, tmp_path: Path) -> None:
    runner_of(bench)
    job = bench.start(f"while [ ! -e {tmp_path}/gate ]; do sleep 0.01; done; echo done", reuse_runner=True)
    bench.waiter.until(lambda: bench.spool.claimant(job))
    other = successor(bench)
    other.await_end(job, bench.note(job))
    assert job not in bench.ends
    (tmp_path / "gate").touch()
    assert bench.end_of(job).stdout == b"done\n"
    other.drop(job)
    assert job not in bench.spool.jobs()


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
