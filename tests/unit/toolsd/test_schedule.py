# SPDX-License-Identifier: GPL-2.0-or-later
"""When toolsd calls the producers of the slow checks."""

import pytest

from ha.lib.machine import Arm, Execute, Finished, Fired, Note, Started, Wall
from ha.toolsd import core
from ha.toolsd.model import Busy, Demote, Exit, Failed, Kill, NotDc, Producer, Refreshed, Run, Sample, Upgraded

CHECK = Producer("check", "", time_limit_s=60, watches_files=True, busy_timeout_ms=60_000)
REHEARSAL = Producer("rehearsal", "", is_for_dc=True)


class Node:
    """Plays toolsd's shell under virtual time. A process ends at once, unless its producer is in `hanging`."""

    def __init__(self, *producers):
        self.now, self.generation, self.files = 0, 1, "a"
        self.is_dc, self.is_idle, self.changes_always = True, True, False
        self.results, self.hanging, self.cpu_ms = {}, set(), 0
        self.forks, self.calls, self.signals, self.log = [], [], [], []
        self._schedule = core.Schedule(producers or (CHECK, REHEARSAL))
        self.step(Started("", 0))
        self.step(Wall(0))

    def run(self, seconds):
        """Let the time pass, and return the producers that were called."""
        self.forks, self.calls, until = [], [], self.now + seconds * 1000
        while self._sample_at <= until:
            self.now = self._sample_at
            self.generation += self.changes_always
            self.step(Fired("sample"))
        self.now = until
        return self.calls

    def step(self, event):
        for effect in self._schedule.step(event, self.now):
            match effect:
                case Arm(_, deadline):
                    self._sample_at = deadline
                case Note(level, text):
                    self.log.append(f"{level}: {text}")
                case Execute(operation, Run() as run):
                    self._fork(operation, run)
                case Execute(operation, Demote() | Kill() as request):
                    self.signals.append(request)
                    self.step(Finished(operation, None))
                    if isinstance(request, Kill):
                        self.step(Finished(request.name, Exit(Failed("its process was killed by signal 9"))))
                case Execute(operation, request):
                    self.step(Finished(operation, Sample(self.generation, self.files if request.with_files else None)))

    def _fork(self, operation, run):
        name = run.producer.name
        self.forks.append(name)
        if not (self.is_idle or run.even_if_busy):
            self.step(Finished(operation, Exit(Busy())))
        elif run.producer.is_for_dc and not self.is_dc:
            self.step(Finished(operation, Exit(NotDc())))
        else:
            self.calls.append(name)
            if name not in self.hanging:
                self.step(Finished(operation, Exit(self.results.get(name, Refreshed(900, self.is_dc)), self.cpu_ms)))


@pytest.fixture
def node():
    started = Node()
    assert started.run(5) == ["check", "rehearsal"]
    return started


def test_an_idle_node_calls_each_producer_only_when_it_has_asked(node):
    assert node.run(890) == []
    assert node.run(17) == ["check", "rehearsal"]


def test_nothing_starts_without_a_cib_or_before_the_first_delay():
    node = Node(Producer("late", "", first_delay_ms=10_000))
    assert node.run(9) == [] and node.run(5) == ["late"]
    node.generation = 0
    assert node.run(2_000) == []


def test_a_burst_of_changes_gives_one_call_when_it_is_over(node):
    node.changes_always = True
    assert node.run(20) == []
    node.changes_always = False
    assert node.run(5) == ["check", "rehearsal"]
    assert node.run(100) == []


def test_a_changed_file_calls_only_the_producer_that_watches_it(node):
    node.files = "b"
    assert node.run(7) == ["check"]


def test_a_jump_of_the_clock_calls_all(node):
    node.step(Wall(50))
    assert node.run(2) == []
    node.step(Wall(3_600_000))
    assert node.run(5) == ["check", "rehearsal"]


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("cpu_ms", [10, 3_000, 60_000])
def test_endless_changes_neither_starve_a_producer_nor_exceed_its_share(node, cpu_ms):
    node.changes_always, node.cpu_ms = True, cpu_ms
    calls = node.run(36_000).count("rehearsal")
    share_ms = 36_000_000 * core.CPU_PERCENT // 100
    assert min(share_ms // cpu_ms, 1_000) <= calls <= (share_ms + core.CPU_BURST_MS) // cpu_ms + 1


def test_a_busy_cluster_is_never_rehearsed_and_checked_only_late_at_the_lowest_priority(node):
    node.is_idle, node.hanging = False, {"check"}
    node.generation += 1
    assert node.run(59) == []
    assert node.run(15) == ["check"] and node.signals == [Demote("check")]
    assert "rehearsal" not in node.run(3_000)
    node.is_idle = True
    assert "rehearsal" in node.run(7)


def test_a_change_demotes_a_running_process_at_once_and_calls_it_again_afterwards(node):
    node.hanging = {"rehearsal"}
    node.generation += 1
    node.run(10)
    assert node.signals == []
    node.generation += 1
    node.run(core.RUNNING_SAMPLE_MS / 1000)
    assert node.signals == [Demote("rehearsal")]
    assert node.run(10) == ["check"]
    node.step(Finished("rehearsal", Exit(Refreshed(900, True))))
    assert node.run(5) == ["rehearsal"]


def test_a_hanging_producer_is_killed_and_retried_while_the_other_goes_on(node):
    node.hanging, node.files = {"check"}, "b"
    assert node.run(7) == ["check"]
    node.generation += 1
    assert node.run(5) == ["rehearsal"]
    assert node.run(65) == ["check"] and Kill("check") in node.signals
    assert node.log == ["warning: the background check failed, and is retried in 5 s: it did not finish within 60 s"]


def test_failures_back_off_and_only_a_first_expected_one_is_no_warning(node):
    node.results["check"], node.changes_always = Failed("no attrd", is_expected=True), True
    assert 10 <= node.run(3_600).count("check") <= 18
    assert [line.partition(":")[0] for line in node.log[:3]] == ["info", "warning", "warning"]
    node.results.clear()
    node.run(340)
    assert node.log[-1] == "notice: the background check works again"


def test_a_member_forks_for_the_dc_s_producers_only_once_it_is_the_dc():
    node = Node()
    node.is_dc = False
    assert node.run(7) == ["check"]
    node.generation += 1
    node.run(2_000)
    assert set(node.forks) == {"check"}
    node.is_dc = True
    node.generation += 1
    assert node.run(7) == ["check", "rehearsal"]


def test_a_new_dc_rehearses_although_its_check_hangs():
    node = Node()
    node.is_dc = False
    node.run(5)
    node.is_dc, node.hanging = True, {"check"}
    node.generation += 1
    assert node.run(17) == ["check", "rehearsal"]


def test_after_an_upgrade_nothing_is_called_and_that_is_logged_once(node):
    node.results = {"check": Upgraded(), "rehearsal": Upgraded()}
    node.changes_always = True
    node.run(40)
    assert node.run(3_600) == [] and len(node.log) == 1
