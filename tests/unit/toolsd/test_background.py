# SPDX-License-Identifier: GPL-2.0-or-later
"""The process of a producer: what it inherits, how it ends, and what toolsd learns of that."""

import importlib
import json
import os
import select
import signal
import subprocess
import sys
import types
from pathlib import Path

import pytest

from ha.client.errors import ClientError
from ha.crm.msg import State
from ha.lib import system_calls
from ha.rmd.io import image
from ha.shell.loop import Loop
from ha.toolsd import producer_process
from ha.toolsd.background import BackgroundWork
from ha.toolsd.model import PRODUCERS, Busy, Demote, Failed, Kill, NotDc, Producer, Refreshed, Run, Upgraded
from tests.real.support.waiting import wait_for
from tests.unit.fake_node import named_root

pytestmark = pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")  # pytest-xdist has a thread
PRODUCER = Producer("probe", "probe_producer", is_for_dc=True)


class Toolsd:
    def __init__(self, folder, monkeypatch):
        self.loop, self.adapter = Loop("toolsd", named_root(folder)), BackgroundWork()
        self.adapter.open(self.loop)
        self.dc = State(request_id="", node="n1", fsm="S_IDLE", dc="n1", idle=True)
        self._monkeypatch = monkeypatch
        monkeypatch.setattr(producer_process, "dc_state", lambda root, program: self.dc)

    def start(self, refresh, **options):
        self._monkeypatch.setitem(sys.modules, PRODUCER.module, types.SimpleNamespace(refresh=refresh, __spec__=None))
        self.adapter.execute("run", Run(PRODUCER, **options))

    def result(self):
        def ended():
            self.loop.poll(self.loop.now() + 100)
            return [each.outcome for each in self.loop.events if each.operation == "run"]

        (found,) = wait_for(ended, "the process has ended")
        self.loop.events.clear()
        return found.result

    def call(self, refresh, **options):
        self.start(refresh, **options)
        return self.result()


@pytest.fixture
def toolsd(short_path, monkeypatch):
    made = Toolsd(short_path, monkeypatch)
    yield made
    made.adapter.close()
    made.loop.close()


@pytest.mark.parametrize("producer", PRODUCERS, ids=lambda each: each.name)
def test_every_producer_exists(producer):
    assert callable(importlib.import_module(producer.module).refresh)


def test_the_process_is_niced_and_has_none_of_toolsd_s_descriptors(toolsd, tmp_path):
    def refresh(root):
        links = [os.readlink(each) for each in Path("/proc/self/fd").iterdir() if os.path.lexists(each)]
        (tmp_path / "seen").write_text(json.dumps([os.nice(0), links]))
        return 7

    assert toolsd.call(refresh) == Refreshed(7, True)
    niceness, links = json.loads((tmp_path / "seen").read_text())
    assert niceness == min(19, os.nice(0) + 10)
    assert sorted(links) == ["/dev/null"] * 3 + ["/memfd:result (deleted)"]


def test_a_producer_is_called_only_on_an_idle_dc(toolsd):
    toolsd.dc = State(request_id="", node="n2", fsm="S_IDLE", dc="n2", idle=True)
    assert toolsd.call(lambda root: 1) == NotDc()
    toolsd.dc = State(request_id="", node="n1", fsm="S_TRANSITION_ENGINE", dc="n1")
    assert toolsd.call(lambda root: 1) == Busy()
    assert toolsd.call(lambda root: 1, even_if_busy=True) == Refreshed(1, True)
    toolsd.dc = None
    assert toolsd.call(lambda root: 1) == Busy()


def test_each_kind_of_failure_has_its_reason(toolsd, monkeypatch):
    def refuse(root):
        raise ClientError(102, "no attrd")

    def fork():
        raise BlockingIOError(11, "Resource temporarily unavailable")

    assert toolsd.call(refuse) == Failed("no attrd", is_expected=True)
    crashed = toolsd.call(lambda root: 1 // 0)
    assert not crashed.is_expected and "ZeroDivisionError" in crashed.reason and __file__ in crashed.reason
    assert toolsd.call(lambda root: os._exit(3)) == Failed("its process exited with 3")
    monkeypatch.setattr(os, "fork", fork)
    assert toolsd.call(refuse).reason.startswith("cannot start its process")


@pytest.mark.parametrize("ending", ["kill", "close"])
def test_a_hanging_process_is_demoted_and_killed_with_its_children(toolsd, tmp_path, ending):
    def refresh(root):
        agent = subprocess.Popen(["sleep", "600"])
        (tmp_path / "pid").symlink_to(str(agent.pid))
        signal.pause()

    toolsd.start(refresh)
    wait_for((tmp_path / "pid").is_symlink, "the agent runs")
    agent = int(os.readlink(tmp_path / "pid"))
    with open(system_calls.pidfd_open(agent), "rb", buffering=0) as end:
        toolsd.adapter.execute("demote", Demote(PRODUCER.name))
        assert os.getpriority(os.PRIO_PROCESS, agent) == 19
        toolsd.adapter.execute("kill", Kill(PRODUCER.name)) if ending == "kill" else toolsd.adapter.close()
        assert toolsd.result() == Failed("its process was killed by signal 9")
        assert select.select([end], [], [], 30)[0]


def test_no_code_of_another_version_is_loaded(toolsd, tmp_path, monkeypatch):
    (tmp_path / "of_the_upgrade.py").write_text("")
    monkeypatch.syspath_prepend(tmp_path)

    def refresh(root):
        monkeypatch.setattr(image, "is_current", lambda: False)
        importlib.import_module("of_the_upgrade")
        return 1

    assert toolsd.call(refresh) == Upgraded()
    monkeypatch.setattr(image, "is_current", lambda: False)
    assert toolsd.call(lambda root: 1) == Upgraded()
