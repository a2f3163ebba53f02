# SPDX-License-Identifier: GPL-2.0-or-later
"""The job that a runner is given, and the result that it writes. Both are stored, so field names must not change."""

from __future__ import annotations

import errno
from typing import Literal

import msgspec

MAX_JOB_BYTES = 4_000_000
MAX_RESULT_BYTES = 8_000_000
MAX_OUTPUT_BYTES = 65_536
"""The default limit on what is kept of an agent's standard output (its beginning) and standard error (its end)."""
SHORTAGES = frozenset(
    {errno.EAGAIN, errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM, errno.ENOSPC, errno.EDQUOT, errno.EROFS}
)
"""The errors which mean that the node is short of processes, descriptors, memory or writable space."""
VIEW_RECORD = "view"
"""The record in lrmd's spool that holds the newest membership view in which a request was accepted. rmd removes it
when the node starts."""
NODE_STARTED_RECORD = "node-started"
"""An empty record that rmd writes into lrmd's spool when the node starts. lrmd then forgets which resources ran before,
because an operator may have started or stopped them meanwhile, and deletes the record."""
STARTED_DEVICES_RECORD = "registered"
"""The record in stonithd's spool that lists the started fence devices. rmd removes it when the node starts."""


class Job(msgspec.Struct, frozen=True, kw_only=True):
    """One call of an agent."""

    id: str
    argv: tuple[str, ...]
    environment: dict[str, str] = {}
    """The agent's complete environment. Nothing is inherited."""
    stdin: bytes = b""
    secrets: tuple[str, ...] = ()
    """Values to mask in the output, besides those that the names in `environment` and `stdin` show to be secret."""
    timeout_ms: int
    term_grace_ms: int = 0
    """The time between SIGTERM and SIGKILL to the agent's process group at the timeout.

    0 skips SIGTERM, as OCF asks.
    """
    spares_children: bool = False
    """At the timeout, only the agent is killed, and not its process group."""
    max_stdout_bytes: int = MAX_OUTPUT_BYTES
    max_stderr_bytes: int = MAX_OUTPUT_BYTES
    ticket: bytes = b""
    """Opaque data of the worker, which a restarted worker gets back when it adopts the job."""
    title: str = ""
    """The runner's process title, as `ps` shows it."""
    owner: tuple[int, int] | None = None
    """The (uid, gid) that the agent runs as, without supplementary groups. None keeps the runner's."""
    cgroup: str = ""
    """The directory of the control group for the agent and all its descendants, or "" for none.

    It has passed `ha.lib.proc.escaped`, because the spool holds only UTF-8.
    """
    reuse_runner: bool = False
    """The agent is not meant to leave a process behind. If it leaves none, its runner takes another job."""
    own_session: bool = False
    """The agent may leave processes behind. If it can have a session of its own, its runner takes another job."""
    is_builtin: bool = False
    """The runner starts no agent, and calls the worker's built-in function instead (`ha.runner.builtin`)."""


Fate = Literal["exited", "signalled", "timeout", "not started", "lost", "revoked"]


class End(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a job. Its `fate` is one of:

    exited       `code` is the exit code
    signalled    `code` is the signal
    timeout      the agent was killed, normally with its process group
    not started  `code` is the errno of fork or exec
    lost         the runner died without a result, and the agent was killed
    revoked      no runner had started the job, and none will
    """

    fate: Fate
    code: int = 0
    stdout: bytes = b""
    stderr: bytes = b""
    dropped_bytes: int = 0
    """The amount of output beyond the limits. `stdout` keeps its beginning, and `stderr` its end."""
    started_ms: int = 0
    """The start time on CLOCK_BOOTTIME."""
    exec_ms: int = 0

    @property
    def is_own_error(self) -> bool:
        """True if the job has failed by an error of the worker or its runner, which shows nothing about the agent."""
        return self.fate == "lost" or (self.fate == "not started" and self.code in SHORTAGES)

    @property
    def has_output(self) -> bool:
        return bool(self.stdout or self.stderr)


class Holder(msgspec.Struct, frozen=True):
    """Identifies a process even if its pid is reused: the pid, and the start time in clock ticks since boot
    (proc(5)).
    """

    pid: int
    start_ticks: int
    agent: Holder | None = None
    """In a runner's claim: the job's agent, if that leads a session of its own."""


class AdoptedJob(msgspec.Struct, frozen=True, kw_only=True):
    """A job that an earlier worker process requested, with its ticket."""

    job: str
    ticket: bytes


class Adopted(msgspec.Struct, frozen=True, kw_only=True):
    """The records and jobs that a restarted worker finds in the spool.

    `complaints` has a log line for each invalid file.
    """

    records: dict[str, bytes]
    jobs: tuple[AdoptedJob, ...]
    complaints: tuple[str, ...] = ()
