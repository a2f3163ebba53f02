# SPDX-License-Identifier: GPL-2.0-or-later
"""The agent's own classes, with only their calls to the outside replaced. Each such call is a step that can fail."""

import contextlib
import errno
import math
import os
import signal
import subprocess

from ha.lib.errors import Error
from ha.postgresql.agent import FAILED, Agent
from ha.postgresql.clock import Clock
from ha.postgresql.cluster import Cluster
from ha.postgresql.queries import Queries
from ha.postgresql.server import Server
from ha.postgresql.wal import Wal
from tests.unit.postgresql.fake import host as files
from tests.unit.postgresql.fake.programs import PROGRAMS, Exit
from tests.unit.postgresql.fake.sql import psql

CALL_S = 0.01
"""The time that a program takes."""
FAIL, HANG, KILL = "fail", "hang", "kill"
FAIL_MIDWAY, CRASH_MIDWAY = "fail midway", "crash midway"
"""The step does a part of its work, or all if that is atomic. It then reports a failure, or the node loses power."""


class Killed(BaseException):
    """The agent's process has ended. Every later step raises this again, so its `finally` blocks have no effect."""


class Action(Clock):
    """One process of the agent, and its clock. `on_step` gets each step's name, and may return its fault."""

    def __init__(self, world, host, timeout_s, on_step):
        self.world, self.host, self._on_step = world, host, on_step
        self._deadline = world.now + timeout_s
        self.injected = None
        """The fault that a step has got, and the name of that step."""

    def run(self, action, environment):
        """Return the agent's exit code, or None if it was killed."""
        server = FakeServer(self)
        cluster = FakeCluster(self, "postgresql", self.host.name, frozenset(self.world.hosts))
        try:
            return Agent(server, FakeQueries(server), FakeWal(server), cluster, environment).run(action)
        except Killed:
            return None
        except OSError:
            return FAILED  # as the agent's `main` does

    def now(self):
        return self.world.now

    def sleep(self, seconds):
        self.world.tick(max(0, min(seconds, self._deadline - self.world.now)))
        self._check_alive()

    def crash(self):
        self.host.power_off()
        raise Killed

    def _check_alive(self):
        if self.world.now >= self._deadline - 1e-9 or not self.host.is_on:
            raise Killed

    def step(self, name):
        """Return the fault that the call must have, if any."""
        self._check_alive()
        if fault := self._on_step and self._on_step(self.host, name):
            self.injected = fault, name
        if fault == KILL:
            self._deadline = self.world.now
        self._check_alive()
        return fault

    @contextlib.contextmanager
    def atomic(self, name, error=OSError):
        """Take a step that has no timeout of its own, and whose effect is the block."""
        if (fault := self.step(name)) == FAIL:
            raise error(f"{name}: injected failure")
        while fault == HANG:
            self.sleep(5)
        yield
        if fault == CRASH_MIDWAY:
            self.crash()
        if fault == FAIL_MIDWAY:
            raise error(f"{name}: injected failure")

    def call(self, name, error=OSError):
        """Take such a step that only reads."""
        with self.atomic(name, error):
            return self.host


class Call:
    """A program that the agent has started, in place of subprocess.Popen."""

    def __init__(self, action, program, arguments, script):
        self.args, self.script, self.returncode = [program, *map(str, arguments)], script, None
        self.world, self.host, self._action, self._began = action.world, action.host, action, action.now()
        where = self.args[-1].split()[0] if program == "psql" else self.args[1]
        where += " --dry-run" if "--dry-run" in self.args else ""
        self._fault = action.step(f"{program} {where} {' '.join(script[:60].split())}".strip())

    def midway(self):
        """The program has done a part of its work."""
        if self._fault == CRASH_MIDWAY:
            self._action.crash()
        if self._fault == FAIL_MIDWAY:
            raise Exit(2, f"{self.args[0]}: error: injected failure")

    def wait(self, condition, limit_s=math.inf):
        """Wait inside the program, until `limit_s` after its start."""
        while not condition():
            now = self.world.now
            if now >= self._began + limit_s - 1e-9:
                return False
            if now >= self._end - 1e-9:
                raise subprocess.TimeoutExpired(self.args, 0)
            self._action.sleep(min(CALL_S + now - self._began, 5, self._end - now, self._began + limit_s - now))
        return True

    def communicate(self, timeout=math.inf):
        if self.returncode is not None:
            return "", ""
        self._end, program = self.world.now + timeout, self.args[0]
        self._action.sleep(CALL_S)
        self.wait(lambda: self._fault != HANG)
        try:
            if self._fault == FAIL:
                raise Exit(2, f"{program}: error: injected failure")
            output, self.returncode = (psql if program == "psql" else PROGRAMS[program])(self, *self.args[1:]), 0
            self.midway()
        except Exit as failure:
            self.returncode, message = failure.args
            return "", message
        return output, ""

    def kill(self):
        self.returncode = -signal.SIGKILL


class File:
    """A path on the action's node, in place of pathlib.Path."""

    def __init__(self, action, path):
        self._action, self._path, self.name = action, path, path.rpartition("/")[2]

    def __str__(self):
        return self._path

    def __truediv__(self, name):
        return File(self._action, f"{self._path}/{name}")

    def with_name(self, name):
        return File(self._action, f"{self._path.rpartition('/')[0]}/{name}")

    def exists(self):
        return self._path in self._action.call(f"find {self.name}").files

    def read_text(self):
        return self._action.call(f"read {self.name}").files.get(self._path, "")

    def write_text(self, text):
        host = self._action.host
        with self._action.atomic(f"write {self.name}"):
            if self._path.startswith("/run/") and host.is_run_full and self._path not in host.files:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            if self._path.startswith(files.DATA) and host.is_disk_full and text:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            host.files[self._path] = text

    def unlink(self, missing_ok):
        with self._action.atomic(f"remove {self.name}"):
            self._action.host.files.pop(self._path, None)


class FakeServer(Server):
    def __init__(self, action):
        self.clock, self.host, self.name, self.port = action, action.host, "15/simulated", "5432"
        self.log, self.password_file = "/log", "/pgpass"
        self.config, self.data = File(action, files.CONFIG), File(action, files.DATA)
        self.role_file, self.pid_file = File(action, files.ROLE_FILE), File(action, files.PID_FILE)
        self.standby_signal = File(action, files.STANDBY_SIGNAL)
        self.restore_script = File(action, files.RESTORE_SCRIPT)
        self.unarchived = self.beside_data("unarchived")

    def as_owner(self):
        return contextlib.nullcontext()

    def write(self, path, text, mode=0o600):
        path.write_text(text)

    def read(self, path):
        return path.read_text()

    def exists(self, path):
        return path.exists()

    def run_file(self, suffix):
        return File(self.clock, f"/run/{suffix}")

    def has_unarchived(self):
        return bool(self.host.kept)

    def set_own_files_aside(self):
        with self.clock.atomic("set own files aside"):
            self.host.set_aside, self.host.altered = self.host.altered, {}

    def put_own_files_back(self):
        with self.clock.atomic("put own files back"):
            if self.host.set_aside is not None:
                self.host.set_aside, self.host.altered = None, self.host.set_aside

    def find_unwritable_file(self):
        return self.clock.call("examine the files").unwritable_file

    _oom_protection = contextlib.nullcontext

    def unwritable_disk(self):
        return f"the disk of {self.data} is full" if self.host.is_disk_full else ""

    def _installed_version(self):
        return ""

    def pid(self):
        self.clock.call("read postmaster.pid")
        return self.host.postmaster and self.host.postmaster.pid

    def processes(self, sessions=frozenset()):
        self.clock.call("list processes")
        return self.host.processes()

    def send(self, pid, number):
        host = self.host
        with self.clock.atomic(f"send {number.name}"):
            if host.postmaster and pid == host.postmaster.pid:
                host.postmaster.receive(number)
            elif number == signal.SIGKILL:
                host.orphans.discard(pid)

    def _spawn(self, program, *arguments, script="", environment=None):
        return Call(self.clock, program.rpartition("/")[2], arguments, script)


class FakeQueries(Queries):
    def _ask_all(self, script, replication, nodes, source):
        """The order of a set would make a seed's run differ between two processes."""
        return super()._ask_all(script, replication, sorted(nodes), source)


class FakeWal(Wal):
    """test_wal.py has the tests of the replaced methods."""

    def _host(self, step):
        return self._server.clock.call(step)

    @contextlib.contextmanager
    def _changing(self, step):
        with self._server.clock.atomic(step):
            yield self._server.host

    def newest_timeline(self):
        return self._host("list pg_wal").newest_timeline()

    def has_record(self, timeline, lsn, control):
        return any(each.timeline == timeline for each in self._host("pg_waldump").wal[lsn // files.RECORD_BYTES :])

    def keep_unarchived(self):
        with self._changing("keep unarchived WAL") as host:
            host.kept, host.ready = host.kept | host.ready.keys(), {}

    def withhold_undone(self, own, aside):
        with self._changing("withhold undone WAL") as host:
            host.kept -= host.undone

    def archive_in_background(self):
        with self._changing("start archiving") as host:
            host.is_archiving = bool(host.kept)

    def end_archiving(self):
        with self._changing("end archiving") as host:
            host.is_archiving = False

    def return_unarchived(self):
        with self._changing("return unarchived WAL") as host:
            if not host.is_archiving:
                host.kept, host.ready = set(), host.ready | dict.fromkeys(sorted(host.kept), self._server.clock.now())

    def keep_from(self, lsn, segment_bytes, kept):
        with self._changing("keep diverged WAL") as host:
            host.saved_wal += host.wal[lsn // files.RECORD_BYTES :]

    @contextlib.contextmanager
    def kept_for_replay(self, fork_lsn, segment_bytes):
        oldest = self._host("open the WAL").oldest
        yield
        with self._changing("put WAL back") as host:
            host.oldest = min(host.oldest, oldest)


class FakeCluster(Cluster):
    """`tools` is the action."""

    def sole_copies(self):
        self.tools.call("cibadmin", Error)
        self.tools.sleep(CALL_S)
        return set(self.tools.world.marks)

    def _attribute(self, node, name, lifetime, *change):
        world, is_deleted = self.tools.world, change == ("--delete",)
        with self.tools.atomic(f"crm_attribute {name} {change[0]}", Error):
            self.tools.sleep(CALL_S)
            if name.startswith("master-"):
                world.scores[node] = None if is_deleted else int(change[0].partition("=")[2])
            elif is_deleted:
                world.marks.discard(node)
            else:
                world.mark(node)
