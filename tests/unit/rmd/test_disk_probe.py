# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd resets a node whose disk has not responded for the stall timeout, and no other."""

import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from ha.rmd.io.disk_probe import DiskProbe, probes_of
from ha.root import Root

TURN_MS = 5_000


class Node:
    """rmd's turns over a disk that responds only while `responds` is set."""

    def __init__(self, timeout_ms=120_000):
        self.responds, self.probes, self.now, self.lines, self.resets = threading.Event(), 0, 0, [], []
        log = SimpleNamespace(info=self.lines.append, warn=self.lines.append)
        self.probe = DiskProbe({Path("/var"): self._await_disk}, timeout_ms, log, self.resets.append)

    def _await_disk(self):
        self.probes += 1
        self.responds.wait()

    def run_for(self, duration_ms, step_ms=TURN_MS):
        for _ in range(duration_ms // step_ms):
            self.now += step_ms
            self.probe.turn(self.now)
            if self.responds.is_set():
                self.thaw()

    def thaw(self):
        self.responds.set()
        if self.probe._thread is not None:
            self.probe._thread.join()


@pytest.fixture
def node():
    node = Node()
    node.run_for(3 * TURN_MS)  # the first probe has just begun
    yield node
    node.thaw()


def test_a_disk_that_never_responds_resets_the_node_at_the_timeout(node):
    node.run_for(115_000)
    assert not node.resets
    node.run_for(TURN_MS)
    assert node.resets == ["the disk of /var has not responded for 120 s (stall_timeout_ms)"]


def test_each_stall_has_the_whole_timeout_and_is_logged_with_its_end(node):
    for _ in range(2):
        node.run_for(100_000)
        node.thaw()
        node.run_for(30_000)
        node.responds.clear()
    assert not node.resets
    assert ["responds again" in line for line in node.lines] == [False, True] * 2


def test_a_probe_that_has_just_begun_is_no_stall(node):
    node.run_for(TURN_MS)
    assert not node.probe.is_stalled
    node.run_for(TURN_MS)
    assert node.probe.is_stalled
    node.thaw()
    assert not node.probe.is_stalled


def test_rmd_shows_that_it_is_alive_while_it_waits_for_the_disk(node):
    node.run_for(120_000)
    node.probe.await_response(keep_alive=node.responds.set)
    assert node.responds.is_set() and not node.probe.is_stalled


def test_a_pause_of_the_machine_does_not_count(node):
    node.run_for(600_000, step_ms=600_000)
    assert not node.resets


def test_a_timeout_of_zero_disables_the_probe():
    node = Node(timeout_ms=0)
    node.run_for(600_000)
    assert (node.probes, node.resets) == (0, [])


def test_the_probes_take_an_error_for_a_response_and_change_nothing(tmp_path):
    root = Root(str(tmp_path))
    for probe in probes_of(root).values():
        probe()
    root.state("cib").mkdir(parents=True)
    (root.state("cib") / "record").write_text("kept")
    before = {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*")}
    for probe in probes_of(root).values():
        probe()
    assert {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*")} == before
