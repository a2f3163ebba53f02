# SPDX-License-Identifier: GPL-2.0-or-later
"""Debian's corosync on a lab host, and a process there whose adapter a test drives."""

import os
import shutil
import subprocess
from multiprocessing.connection import Connection

import pytest

from ha.corosync.model.api import Attached, Connect, GroupChanged, Listen
from tests.bench.lab_stack import COMMANDS, HOUSE
from tests.real.support.legacy_lab import why_no_lab

TIMEOUT_S = 30


def why_no_corosync():
    """Return why corosync cannot run on lab hosts here, or "" if it can."""
    return why_no_lab() or ("" if shutil.which("corosync", path="/usr/sbin") else "corosync is not installed")


NEEDS_COROSYNC = pytest.mark.skipif(bool(why_no_corosync()), reason=why_no_corosync())


def signal_all(host, name, number):
    processes = host.processes(name)
    assert processes, f"no {name} on {host.name}"
    for process in processes:
        process.signal(number)


class Client:
    """Runs tests/real/programs/corosync_client.py. An operation has the name of its request's type."""

    def __init__(self, host, node=None, uid=None):
        program = [COMMANDS / "python", "-m", "tests.real.programs.corosync_client", node or host.name]
        self.child = subprocess.Popen(
            host._enter([*program, *([uid] if uid else [])]),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env={**os.environ, "PYTHONPATH": str(HOUSE)},
        )
        self._requests = Connection(os.dup(self.child.stdin.fileno()))
        self._outcomes = Connection(os.dup(self.child.stdout.fileno()))
        self.child.stdin.close()
        self.child.stdout.close()
        self._finished = {}
        self.callbacks = []
        """All that have arrived."""
        self._seen = 0

    def start(self, request):
        self._requests.send((type(request).__name__, request))

    def outcome(self, kind):
        while kind.__name__ not in self._finished:
            assert self._outcomes.poll(TIMEOUT_S), f"{kind.__name__} has not finished; got {self.callbacks[-5:]}"
            operation, outcome = self._outcomes.recv()
            self._finished[operation] = outcome
        return self._finished.pop(kind.__name__)

    def ask(self, request):
        self.start(request)
        return self.outcome(type(request))

    def join(self, follows_quorum=False):
        """Connect, and wait until this process is a member of the group."""
        attached = self.ask(Connect("test", follows_quorum))
        assert isinstance(attached, Attached), attached
        self.process, self.settings = attached.process, attached.settings
        self.next(GroupChanged, lambda change: self.process in change.members)
        return self

    def listen(self):
        callbacks = self.ask(Listen())
        self.callbacks += callbacks
        return callbacks

    def next(self, kind, test=lambda _: True):
        """Return the next such callback after the one that was returned last."""
        while True:
            while self._seen == len(self.callbacks):
                self.listen()
            self._seen += 1
            if isinstance(callback := self.callbacks[self._seen - 1], kind) and test(callback):
                return callback

    def any(self, kind, test=lambda _: True):
        """Return the first such callback, however long ago it arrived."""
        while not (found := [each for each in self.callbacks if isinstance(each, kind) and test(each)]):
            self.listen()
        return found[0]

    def close(self):
        """End the process as a worker ends, and return its exit status."""
        self._requests.close()
        status = self.child.wait(TIMEOUT_S)
        self._outcomes.close()
        return status
