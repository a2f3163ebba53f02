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


class Killed(BaseException):
    """The agent's process has ended. Every later step raises this again, so its `finally` blocks have no effect."""


class Action(Clock):
    """One process of the agent, and its clock. `on_step` gets each step's name, and may return FAIL, HANG or KILL."""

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

    def _check_alive(self):
        if self.world.now >= self._deadline - 1e-9 or not self.host.is_on:
            raise Killed

    def step(self, name):
        """Return FAIL or HANG if the call must do that."""
        self._check_alive()
        if fault := self._on_step and self._on_step(self.host, name):
            self.injected = fault, name
        if fault == KILL:
            self._deadline = self.world.now
        self._check_alive()
        return fault

    def call(self, name, error=OSError):
        """Take a step that has no timeout of its own."""
        if (fault := self.step(name)) == FAIL:
            raise error(f"{name}: injected failure")
        while fault == HANG:
            self.sleep(5)


class Call:
    """A program that the agent has started, in place of subprocess.Popen."""

    def __init__(self, action, program, arguments, script):
        self.args, self.script, self.returncode = [program, *map(str, arguments)], script, None
        self.world, self.host, self._action, self._began = action.world, action.host, action, action.now()
        where = self.args[-1].split()[0] if program == "psql" else self.args[1]
        self._fault = action.step(f"{program} {where} {' '.join(script[:60].split())}".strip())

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

    def _files(self, verb):
        self._action.call(f"{verb} {self.name}")
        return self._action.host.files

    def exists(self):
        return self._path in self._files("find")

    def read_text(self):
        return self._files("read").get(self._path, "")

    def write_text(self, text):
        stored, host = self._files("write"), self._action.host
        if self._path.startswith("/run/") and host.is_run_full and self._path not in stored:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        if self._path.startswith(files.DATA) and host.is_disk_full and text:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        stored[self._path] = text

    def unlink(self, missing_ok):
        self._files("remove").pop(self._path, None)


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

    def _unwritable_disk(self):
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
        self.clock.call(f"send {number.name}")
        host = self.host
        if host.postmaster and pid == host.postmaster.pid:
            host.postmaster.receive(number)
        elif number == signal.SIGKILL:
            host.orphans.discard(pid)

    def _spawn(self, program, *arguments, script=""):
        return Call(self.clock, program, arguments, script)


class FakeQueries(Queries):
    def _ask_all(self, script, replication, nodes, source):
        """The order of a set would make a seed's run differ between two processes."""
        return super()._ask_all(script, replication, sorted(nodes), source)


class FakeWal(Wal):
    """test_wal.py has the tests of the replaced methods."""

    def _host(self, step):
        self._server.clock.call(step)
        return self._server.host

    def newest_timeline(self):
        return self._host("list pg_wal").newest_timeline()

    def has_record(self, timeline, lsn, control):
        return any(each.timeline == timeline for each in self._host("pg_waldump").wal[lsn // files.RECORD_BYTES :])

    def keep_unarchived(self):
        host = self._host("keep unarchived WAL")
        host.kept, host.ready = host.kept | host.ready.keys(), {}

    def return_unarchived(self):
        host = self._host("return unarchived WAL")
        host.kept, host.ready = set(), host.ready | dict.fromkeys(sorted(host.kept), self._server.clock.now())

    def keep_from(self, lsn, segment_bytes, kept):
        host = self._host("keep diverged WAL")
        host.saved_wal += host.wal[lsn // files.RECORD_BYTES :]


class FakeCluster(Cluster):
    """`tools` is the action."""

    def _world(self, step):
        self.tools.call(step, Error)
        self.tools.sleep(CALL_S)
        return self.tools.world

    def sole_copies(self):
        return set(self._world("cibadmin").marks)

    def _attribute(self, node, name, lifetime, *change):
        world, is_deleted = self._world(f"crm_attribute {name} {change[0]}"), change == ("--delete",)
        if name.startswith("master-"):
            world.scores[node] = None if is_deleted else int(change[0].partition("=")[2])
        elif is_deleted:
            world.marks.discard(node)
        else:
            world.mark(node)
