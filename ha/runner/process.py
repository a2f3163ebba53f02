# SPDX-License-Identifier: GPL-2.0-or-later
"""The runner process: starts an agent, limits its time and output, and writes the result to the spool.

A runner leads its own session, which includes the agent. It ignores SIGTERM and similar signals. If it is killed, the
worker finds a claim without a result and kills the whole session. So a runner takes another job only if nothing of the
last one remains. To know that, it is the subreaper of the agent's descendants (prctl(2)). An agent that is meant to
leave processes gets a session of its own if possible (`gate`). The claim then names that session too.

Background processes that an agent leaves belong to the resource, and are killed only if the agent timed out. They may
keep the agent's pipes open, so the job ends when the agent exits, not when the pipes close.

Sources for the agent's environment: OCF Resource Agent API 1.1; Pacemaker's executor, as measured.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import gc
import os
import select
import signal
import socket
import subprocess
import time
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

import setproctitle
from msgspec import Struct

from ha.lib import proc, system_calls
from ha.lib.environment.passing import passable_environment
from ha.runner.builtin import Builtin, call_builtin
from ha.runner.gate import GATE, can_pass_gate
from ha.runner.model import End, Fate, Holder, Job
from ha.runner.spool import Spool

FIRST_INHERITED_DESCRIPTOR = 3
READ_BYTES = 65_536
MAX_LAST_READS = 16
"""The number of reads from a pipe after the agent has exited. A background child could keep writing for ever."""
MAX_POLL_MS = 2**31 - 1
"""The longest timeout that poll(2) accepts, about 25 days. An operation's timeout may be longer."""
QUICK_AGENT_MS = 50
"""An agent that exits within this time saves the runner the cost of handling SIGCHLD."""
KILL_WAIT_MS = 1_000
"""The wait for a killed agent to exit. After it the result is written anyway, as the agent may be in state D."""
IGNORED_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT, signal.SIGPIPE)
DEFAULT_SIGNALS = (*IGNORED_SIGNALS, signal.SIGXFSZ)
"""The signals that are reset for the agent. They would stay ignored across exec, and a shell would miss SIGPIPE."""
PR_SET_CHILD_SUBREAPER = 36
SPARE_TITLE = "ha-spare-runner"
"""The process title of a runner without a job."""
MAX_JOB_ID_BYTES = 512
DONE = b"done"
"""A runner's message to the worker: the result is in the spool, and the runner can take another job."""

Register = Callable[[int], None]
"""Gets the pid of an agent that waits at the gate."""

_prctl = ctypes.CDLL(None).prctl


class Capture(Struct):
    """Collects up to `limit` bytes of output: the first ones, or the last ones if `keep_end` is set."""

    limit: int
    keep_end: bool
    kept: bytearray = bytearray()
    dropped_bytes: int = 0

    def add(self, data: bytes) -> None:
        self.kept += data
        excess = len(self.kept) - self.limit
        if excess > 0:
            self.dropped_bytes += excess
            if self.keep_end:
                del self.kept[:excess]
            else:
                del self.kept[self.limit :]
        assert len(self.kept) <= self.limit


class Child(Struct, frozen=True):
    """A running agent, and the read ends of its output pipes."""

    pid: int
    pidfd: int
    stdout: int
    stderr: int


def boottime_ms() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


def start_ticks(pid: int) -> int | None:
    """Return the start time of a process in clock ticks since boot (proc(5)), or None if it does not exist."""
    stat = _stat(pid)
    return stat.start_ticks if stat else None


def has_ended(pidfd: int) -> bool:
    """Return True if the process has exited, even if it is still a zombie."""
    poll = select.poll()
    poll.register(pidfd, select.POLLIN)
    return bool(poll.poll(0))


def _stat(pid: int) -> proc.Stat | None:
    """Return None if the process does not exist."""
    try:
        return proc.Process(pid).stat()
    except proc.GONE:
        return None


def kill_session(leader: Holder) -> None:
    """Send SIGKILL to all processes that remain in the session of the dead runner `leader`, or of its agent.

    The kernel does not reuse a pid while it names a session. If another process has that pid now, the session is empty
    and nothing is killed.
    """
    if leader.agent is not None:
        kill_session(leader.agent)
    if start_ticks(leader.pid) not in (None, leader.start_ticks):
        return
    for pid in proc.pids():
        stat = _stat(pid)
        if stat and stat.session == leader.pid and stat.start_ticks >= leader.start_ticks:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


def drop_oom_protection() -> None:
    """Reset this process's oom_score_adj to 0, so that it and its children lose the cluster's OOM protection.

    heartbeat.service protects the cluster's daemons. A leaking service that inherited this would get everything else
    killed first.
    """
    with contextlib.suppress(OSError):
        descriptor = os.open(proc.Process().path("oom_score_adj"), os.O_WRONLY | os.O_CLOEXEC)
        try:
            os.write(descriptor, b"0")
        finally:
            os.close(descriptor)


def keep_only(descriptor: int) -> int:
    """Close all file descriptors except the standard three and `descriptor`, and return its new number.

    For a new fork.
    """
    kept = os.dup2(descriptor, FIRST_INHERITED_DESCRIPTOR)
    os.closerange(FIRST_INHERITED_DESCRIPTOR + 1, os.sysconf("SC_OPEN_MAX"))
    return kept


def detach() -> Holder:
    """Prepare a new fork as a runner, with its own session and signal handling, and return its identity."""
    os.setsid()
    drop_oom_protection()
    for name in IGNORED_SIGNALS:
        signal.signal(name, signal.SIG_IGN)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    return _identify(os.getpid())


def _identify(pid: int) -> Holder:
    """Return the identity of this process, or of a child that has not been reaped."""
    ticks = start_ticks(pid)
    assert ticks is not None
    return Holder(pid, ticks)


def fork_runner(spool: Spool, builtin: Builtin | None = None) -> tuple[int, int]:
    """Fork a runner, and return its pid and the socket from which it reads job ids. Raises OSError.

    The worker may have I/O threads, which the fork lacks. So a runner must take no lock that one of them could hold:
    it uses no logging and no file object of the worker.
    """
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with ours, theirs:
        pid = os.fork()
        if pid == 0:
            _become_runner(spool, theirs.fileno(), builtin)
        return pid, ours.detach()


def _become_runner(spool: Spool, channel: int, builtin: Builtin | None) -> NoReturn:
    try:
        gc.freeze()  # collecting an object of the worker could close a descriptor number that the runner has reused
        signal.set_wakeup_fd(-1)
        _serve(spool, keep_only(channel), builtin)
        os._exit(0)
    except BaseException:
        os.write(2, traceback.format_exc().encode())  # the worker's standard error; the worker finds no result
        raise
    finally:
        os._exit(os.EX_SOFTWARE)


def _serve(spool: Spool, channel: int, builtin: Builtin | None) -> None:
    """Run the jobs whose ids arrive on the socket `channel`, until the worker closes it or a job must be the last.

    A restarted worker has no such socket, and waits for the runner's exit.
    """
    holder = detach()
    os.set_inheritable(channel, False)
    os.umask(0o022)
    os.chdir("/")
    setproctitle.setproctitle(SPARE_TITLE)
    with contextlib.suppress(ConnectionError):  # the worker has ended
        while (job_id := os.read(channel, MAX_JOB_ID_BYTES)) and _run(spool, job_id.decode("ascii"), holder, builtin):
            setproctitle.setproctitle(SPARE_TITLE)
            os.write(channel, DONE)


def _run(spool: Spool, job_id: str, holder: Holder, builtin: Builtin | None) -> bool:
    """Claim the job, run its agent and write the result. Return True if the runner can take another job."""
    if not spool.claim(job_id, holder):
        return False
    job = spool.read_job(job_id)
    if job.is_builtin:
        assert builtin is not None
        return _run_builtin(spool, job, builtin)
    if job.own_session and can_pass_gate(job):
        return _run_in_own_session(spool, job, holder)
    wants_reuse = job.reuse_runner and not job.cgroup
    is_subreaper = _prctl(PR_SET_CHILD_SUBREAPER, int(wants_reuse), 0, 0, 0) == 0 and wants_reuse
    if job.cgroup:
        _join(job.cgroup, holder.pid)
    spool.write_result(job_id, call(job))
    return is_subreaper and not _reap_orphans()


def _run_builtin(spool: Spool, job: Job, builtin: Builtin) -> bool:
    setproctitle.setproctitle(job.title)
    end = call_builtin(builtin, job)
    spool.write_result(job.id, end)
    return end.fate == "exited"


def _run_in_own_session(spool: Spool, job: Job, holder: Holder) -> bool:
    """Like `_run`, but what the agent leaves behind shares no session, control group or ancestry with the runner."""

    def register(pid: int) -> None:
        if job.cgroup:
            _join(job.cgroup, pid)
        spool.update_claim(job.id, Holder(holder.pid, holder.start_ticks, _identify(pid)))

    _prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)
    spool.write_result(job.id, call(job, register))
    return not _reap_orphans()


def _reap_orphans(agent: int = 0) -> bool:
    """Reap the children that have exited, except `agent`, and return True if a child remains."""
    try:
        while (ended := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)) and ended.si_pid != agent:
            with contextlib.suppress(ChildProcessError):  # the SIGCHLD handler came first
                os.waitpid(ended.si_pid, 0)
    except ChildProcessError:
        return False
    return True


def _join(cgroup: str, pid: int) -> None:
    """Move the runner or the gate into the control group before the agent starts, so that no descendant is outside it.

    A failure is logged, and the agent still runs.
    """
    try:
        descriptor = os.open(f"{proc.unescaped(cgroup)}/cgroup.procs", os.O_WRONLY | os.O_CLOEXEC)
        try:
            os.write(descriptor, b"%d" % pid)
        finally:
            os.close(descriptor)
    except OSError as error:
        os.write(2, f"cannot join the control group {cgroup}: {error.strerror}\n".encode())


def call(job: Job, register: Register | None = None) -> End:
    """Run the job's agent until it exits or times out, and return the result.

    With `register`, the agent leads a new session, and begins only after that function has returned.
    """
    opened: list[int] = []
    try:
        return _call(job, opened, register)
    finally:
        for descriptor in opened:
            os.close(descriptor)


def _call(job: Job, opened: list[int], register: Register | None) -> End:
    started_ms = boottime_ms()
    try:
        child = _start(job, opened, register)
    except OSError as error:
        return End(fate="not started", code=error.errno or errno.EIO, started_ms=started_ms)
    except ValueError:  # a NUL in an argument or in the environment
        return End(fate="not started", code=errno.EINVAL, started_ms=started_ms)
    setproctitle.setproctitle(job.title or f"ha-runner {job.id}")
    stdout = Capture(job.max_stdout_bytes, keep_end=False)
    stderr = Capture(job.max_stderr_bytes, keep_end=True)
    timed_out = not _supervise(child, job, stdout, stderr)
    fate, code = _reap(child, timed_out)
    return End(
        fate=fate,
        code=code,
        stdout=bytes(stdout.kept),
        stderr=bytes(stderr.kept),
        dropped_bytes=stdout.dropped_bytes + stderr.dropped_bytes,
        started_ms=started_ms,
        exec_ms=boottime_ms() - started_ms,
    )


def _start(job: Job, opened: list[int], register: Register | None) -> Child:
    """Start the agent in its own process group, with its input and output pipes. Raises OSError if exec fails.

    posix_spawn does not copy the interpreter's memory, and takes a quarter of the time of fork. Every descriptor is
    added to `opened`. The write ends stay open too, so that the agent's exit wakes the runner once, not for each pipe.
    """
    opened += os.pipe()
    opened += os.pipe()
    stdout, stdout_end, stderr, stderr_end = opened[-4:]
    os.set_blocking(stdout, False)
    os.set_blocking(stderr, False)
    if register is not None:
        opened += os.pipe()
        stdin, gate = opened[-2:]
        gated, streams = (*GATE, *job.argv), (stdin, stdout_end, stderr_end)
        try:
            pid = _spawn(gated, job, streams, setsid=True)
        except NotImplementedError:  # a Python built against a glibc before 2.26, as conda's and uv's are
            pid = _fork(gated, job, streams, start_new_session=True)
        register(pid)
        os.write(gate, b"\n")
    else:
        opened.append(stdin := _input(job.stdin))
        streams = stdin, stdout_end, stderr_end
        if job.owner is not None:
            uid, gid = job.owner
            pid = _fork(job.argv, job, streams, user=uid, group=gid, extra_groups=(), process_group=0)
        else:
            pid = _spawn(job.argv, job, streams, setpgroup=0)
    try:
        opened.append(pidfd := system_calls.pidfd_open(pid))
    except OSError as error:  # the agent runs, so the job is lost, and must not count as "not started"
        raise RuntimeError(f"cannot watch the agent of job {job.id}: {error}") from error
    return Child(pid, pidfd, stdout, stderr)


def _spawn(argv: tuple[str, ...], job: Job, streams: tuple[int, int, int], **grouping: Any) -> int:
    """Start a command with the job's environment. `grouping` is posix_spawn's `setsid` or `setpgroup`."""
    actions = [(os.POSIX_SPAWN_DUP2, end, target) for target, end in enumerate(streams)]
    return os.posix_spawn(
        argv[0],
        argv,
        passable_environment(job.environment),
        file_actions=actions,
        setsigmask=(),
        setsigdef=DEFAULT_SIGNALS,
        **grouping,
    )


def _fork(argv: tuple[str, ...], job: Job, streams: tuple[int, int, int], **options: Any) -> int:
    """Like `_spawn`, but slower, for the `options` of Popen that posix_spawn lacks, such as another user.

    preexec_fn is safe, as the runner has one thread.
    """

    def defaults() -> None:
        for name in DEFAULT_SIGNALS:
            signal.signal(name, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, ())

    stdin, stdout, stderr = streams
    child = subprocess.Popen(
        argv, env=passable_environment(job.environment), stdin=stdin, stdout=stdout, stderr=stderr, **options,
        preexec_fn=defaults,  # noqa: PLW1509
    )  # fmt: skip
    child.returncode = 0  # the runner reaps it itself
    return child.pid


def _input(data: bytes) -> int:
    """Return a descriptor from which `data` can be read. It is a memory file, so no process has to feed a pipe."""
    if not data:
        return os.open("/dev/null", os.O_RDONLY | os.O_CLOEXEC)
    descriptor = system_calls.memfd_create("agent-stdin", system_calls.MFD_CLOEXEC)
    view = memoryview(data)
    while view:
        view = view[os.write(descriptor, view) :]
    os.lseek(descriptor, 0, os.SEEK_SET)
    return descriptor


def _supervise(child: Child, job: Job, stdout: Capture, stderr: Capture) -> bool:
    """Collect the agent's output until it exits. At the timeout, kill it and return False."""
    if _watch(child, min(job.timeout_ms, QUICK_AGENT_MS), stdout, stderr):
        return True
    # An agent may wait for a process to disappear that is now the runner's child, so none may stay a zombie.
    signal.signal(signal.SIGCHLD, lambda _number, _frame: _reap_orphans(child.pid))
    try:
        _reap_orphans(child.pid)
        if _watch(child, job.timeout_ms - QUICK_AGENT_MS, stdout, stderr):
            return True
    finally:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    if job.term_grace_ms > 0:
        kill_group(child.pid, signal.SIGTERM)
        _watch(child, job.term_grace_ms, stdout, stderr)
    if job.spares_children:
        os.kill(child.pid, signal.SIGKILL)  # the pid cannot be reused until the agent is reaped
    else:
        kill_group(child.pid, signal.SIGKILL)
    _watch(child, KILL_WAIT_MS, stdout, stderr)
    return False


def _watch(child: Child, limit_ms: int, stdout: Capture, stderr: Capture) -> bool:
    """Collect output for at most `limit_ms`, and return True if the agent has exited."""
    deadline_ms = boottime_ms() + limit_ms
    captures = {child.stdout: stdout, child.stderr: stderr}
    poll = select.poll()
    poll.register(child.pidfd, select.POLLIN)
    for descriptor in captures:
        poll.register(descriptor, select.POLLIN)
    while True:
        left_ms = deadline_ms - boottime_ms()
        ready = dict(poll.poll(min(max(left_ms, 0), MAX_POLL_MS)))  # a runner that was stalled looks once more
        has_exited = child.pidfd in ready
        for descriptor, capture in captures.items():
            if has_exited or descriptor in ready:
                _read(descriptor, capture, MAX_LAST_READS if has_exited else 1)
        if has_exited or left_ms <= 0:
            return has_exited


def _read(descriptor: int, capture: Capture, max_reads: int) -> None:
    for _ in range(max_reads):
        try:
            data = os.read(descriptor, READ_BYTES)
        except BlockingIOError:
            return
        capture.add(data)


def _reap(child: Child, timed_out: bool) -> tuple[Fate, int]:
    pid, status = os.waitpid(child.pid, os.WNOHANG)
    if timed_out:
        return "timeout", 0
    assert pid == child.pid
    if os.WIFSIGNALED(status):
        return "signalled", os.WTERMSIG(status)
    return "exited", os.WEXITSTATUS(status)


def kill_group(group: int, signum: int) -> None:
    """Send a signal to a process group, and ignore that it may no longer exist."""
    assert group > 1
    with contextlib.suppress(ProcessLookupError):
        os.killpg(group, signum)
