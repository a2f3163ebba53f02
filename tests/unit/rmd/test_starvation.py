# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker that waits for CPU time, a disk or memory is not killed; one that is silent without that excuse is."""

from __future__ import annotations

import os
import socket
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from ha.apphbd.io.pulse import Pulse, make_page
from ha.apphbd.io.usage import usage_of
from ha.apphbd.model.starvation import MAX_DEADLINES, Starvation, Usage
from ha.apphbd.msg import ClientEvent, Promised
from ha.ipc import codec
from ha.rmd.io import clock, guard
from ha.rmd.io.guard import Guard
from ha.rmd.io.pair import Channel
from ha.rmd.model import Settings
from ha.root import Root

PID, DEADLINE_MS, STALL_MS = 7, 1000, 90_000


def guard_of(worker: Any, root: Path, reset: Any = pytest.fail) -> Guard:
    workers: Any = SimpleNamespace(all=lambda: [worker], find={worker.name: worker}.get)
    log: Any = SimpleNamespace(error=print, warn=print)
    unused: Any = None
    return Guard(
        Root(str(root)), Settings(), workers=workers, channel=Channel(Settings()), lease=unused, poller=unused, log=log,
        on_application_event=unused, reset=reset,
    )  # fmt: skip


def waited(waited_ms: int) -> Usage:
    return Usage(ran_ms=0, waited_ms=waited_ms, is_runnable=False)


@pytest.mark.parametrize(("ran_ms", "is_excused"), [(0, True), (100, True), (290, False)])
def test_an_ongoing_cpu_wait_counts_before_the_kernel_accounts_for_it(ran_ms: int, is_excused: bool) -> None:
    starvation = Starvation(STALL_MS)
    starvation.late(PID, 700, Usage(0, 0, is_runnable=True), now=700)
    assert starvation.excuses(PID, Usage(ran_ms, 0, is_runnable=True), DEADLINE_MS, now=1_000) == is_excused


def test_usage_is_read_for_a_live_process_and_none_for_a_missing_one() -> None:
    ours = usage_of(os.getpid())
    if ours is None:
        pytest.skip("this kernel keeps no account")
    assert ours.is_runnable and ours.ran_ms > 0
    assert usage_of(1 << 23) is None


def test_a_starved_worker_is_checked_again_later() -> None:
    starvation = Starvation(STALL_MS)
    starvation.late(PID, 700, waited(5_000), now=700)
    assert starvation.excuses(PID, waited(5_200), deadline_ms=DEADLINE_MS, now=1_000)
    assert starvation.overdue(now=1_499) == {}
    assert starvation.due() == 1_500
    assert starvation.overdue(now=1_500) == {PID: 1_500}
    assert not starvation.excuses(PID, waited(5_300), deadline_ms=DEADLINE_MS, now=1_500), "it was not starved"
    assert starvation.due() is None


def test_a_worker_that_was_not_starved_is_hung() -> None:
    starvation = Starvation(STALL_MS)
    starvation.late(PID, 700, waited(5_000), now=700)
    assert not starvation.excuses(PID, waited(5_100), deadline_ms=DEADLINE_MS, now=1_000)


def test_the_extension_for_starvation_is_bounded() -> None:
    starvation = Starvation(STALL_MS)
    starvation.late(PID, 700, waited(0), now=700)
    judged = [now for now in range(1_000, 9_000, 500)
              if starvation.excuses(PID, waited(now), deadline_ms=DEADLINE_MS, now=now)]  # fmt: skip
    assert judged[-1] < MAX_DEADLINES * DEADLINE_MS <= judged[-1] + 500


def test_no_extension_is_granted_without_scheduler_statistics() -> None:
    starvation = Starvation(STALL_MS)
    starvation.late(PID, 700, None, now=700)
    assert not starvation.excuses(PID, None, deadline_ms=DEADLINE_MS, now=1_000)


def test_a_worker_that_resumes_its_heartbeats_is_no_longer_tracked() -> None:
    starvation = Starvation(STALL_MS)
    starvation.late(PID, 700, waited(0), now=700)
    assert starvation.excuses(PID, waited(300), deadline_ms=DEADLINE_MS, now=1_000)
    starvation.forget(PID)
    assert starvation.overdue(now=9_000) == {}


@pytest.mark.parametrize(("beat_at", "is_killed"), [(1_000, True), (1_450, False)])
def test_a_starved_worker_that_resumes_is_spared_before_apphbd_reports_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, beat_at: int, is_killed: bool
) -> None:
    page, pid = make_page("heartbeat"), 1 << 23  # an unused pid, so there is no further extension
    kills: list[int] = []
    worker = SimpleNamespace(
        name="heartbeat",
        function="main",
        pid=pid,
        monitoring=SimpleNamespace(pulse=page),
        deadline_ms=300,
        kill_hung=lambda: kills.append(pid),
    )
    monkeypatch.setattr(clock, "now", lambda: 1_460)
    Pulse(os.dup(page), 100, 200, 300).beat(beat_at)
    watch = guard_of(worker, tmp_path)
    with open(page, "rb"):
        watch._starvation.late(pid, 200, waited(0), 1_200)
        assert watch._starvation.excuses(pid, waited(100), 300, 1_300)
        watch.turn()
    assert bool(kills) == is_killed


@pytest.mark.parametrize(
    ("turns_at", "is_killed"),
    [(range(0, 1_400, 55), True), ((0, 2_000), False), ((0, *range(225, 2_000, 165)), True)],
    ids=["in time", "held up", "a little late at every beat"],
)
def test_a_stalled_rmd_does_not_kill_apphbd(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, turns_at: Sequence[int], is_killed: bool
) -> None:
    kills: list[int] = []
    apphbd = SimpleNamespace(
        name="apphbd",
        pid=1 << 23,
        monitoring=SimpleNamespace(pulse=None),
        killing=False,
        kill_hung=lambda: kills.append(1),
    )
    watch = guard_of(apphbd, tmp_path)
    watch._watch.started(0)
    watch._watch.beat(0)
    for now in turns_at:
        monkeypatch.setattr(clock, "now", partial(int, now))
        watch.turn()
    assert bool(kills) == is_killed


def silence_until_hung(usage_at) -> int:
    """Return after how many ms without a heartbeat a process with these statistics counts as hung."""
    starvation = Starvation(STALL_MS)
    starvation.late(PID, 700, usage_at(700), now=700)
    return next(now for now in range(1_000, 99_000, 500) if not starvation.excuses(PID, usage_at(now), 1_000, now))


@pytest.mark.parametrize(
    ("percent", "hung_at"), [(100, 1_000), (90, 1_000), (60, 1_500), (30, 5_000), (10, 8_000), (1, 60_000), (0, 5_000)]
)
def test_a_runnable_process_is_hung_when_it_has_had_its_cpu_time_or_gets_none(percent, hung_at):
    assert silence_until_hung(lambda now: Usage(now * percent // 100, 0, is_runnable=True)) == hung_at


def test_a_lull_in_the_load_does_not_end_the_extension():
    def usage_at(now):
        return Usage(now // 20 + (400 if now >= 3_000 else 0), 0, is_runnable=True)

    assert silence_until_hung(usage_at) > 5_000


def test_a_starved_process_that_blocks_is_hung_at_the_next_check():
    def usage_at(now):
        return Usage(min(now, 7_000) // 20, min(now, 7_000) * 19 // 20, is_runnable=now <= 7_000)

    assert silence_until_hung(usage_at) == 7_500


def test_the_cpu_time_of_a_spinning_thread_counts_against_its_process():
    assert silence_until_hung(lambda now: Usage(now // 100, 0, is_runnable=True, all_threads_ran_ms=now)) == 5_000


@pytest.mark.parametrize(("beat_ago_ms", "is_killed"), [(60_000, True), (0, False)])
def test_a_report_that_rmd_reads_late_does_not_kill_a_worker_that_has_resumed(tmp_path, beat_ago_ms, is_killed):
    page, pid, kills = make_page("cib"), 1 << 23, []
    worker = SimpleNamespace(
        name="cib", function="main", pid=pid, monitoring=SimpleNamespace(pulse=page), deadline_ms=30_000,
        kill_hung=lambda: kills.append(pid),
    )  # fmt: skip
    Pulse(os.dup(page), 100, 200, 30_000).beat(max(0, clock.now() - beat_ago_ms))
    with open(page, "rb"):
        guard_of(worker, tmp_path)._on_message(ClientEvent(event="NOHB", module="cib", pid=pid, silent_ms=30_000))
    assert bool(kills) == is_killed


BLOCKED, ASLEEP = Usage(0, 0, is_runnable=False, is_blocked=True), Usage(0, 0, is_runnable=False, is_asleep=True)
STALLS = {
    "blocked": lambda now: BLOCKED,
    "blocked at every second check": lambda now: BLOCKED if now % 1_000 == 0 else ASLEEP,
    "blocked now and then, else slow": lambda now: BLOCKED if now % 4_000 == 0 else Usage(0, 0, is_runnable=True),
    "swapping in, never seen blocked": lambda now: Usage(now * 9 // 10, 0, is_runnable=True, major_faults=now),
    "stopped, with a write that hangs": lambda now: Usage(0, 0, is_runnable=False, is_blocked=True, is_stopped=True),
}


@pytest.mark.parametrize("stall", STALLS)
def test_a_stalled_process_is_hung_only_after_the_stall_timeout(stall):
    assert STALL_MS <= silence_until_hung(STALLS[stall]) <= STALL_MS + MAX_DEADLINES * DEADLINE_MS


@pytest.mark.parametrize(
    ("after", "hung_at"),
    [
        (lambda now: ASLEEP, 31_000),
        (lambda now: Usage(now - 30_000, 0, is_runnable=True), 31_000),
        (lambda now: Usage(0, 0, is_runnable=False, is_stopped=True, major_faults=9), 30_500),
    ],
    ids=["deadlocked", "spinning", "stopped"],
)
def test_after_its_stall_a_process_has_one_deadline_unless_it_is_stopped(after, hung_at):
    assert silence_until_hung(lambda now: BLOCKED if now <= 30_000 else after(now)) == hung_at


def test_without_a_stall_timeout_a_blocked_process_is_hung_at_its_deadline():
    assert not Starvation(0).excuses(PID, BLOCKED, DEADLINE_MS, now=1_000)


@pytest.mark.parametrize(("usage", "is_excused"), [(Usage(0, 0, is_runnable=True), True), (ASLEEP, False)])
def test_a_process_that_wakes_up_together_with_its_judge_has_time_to_resume(usage, is_excused):
    starvation = Starvation(STALL_MS)
    starvation.late(PID, 700, BLOCKED, now=700)
    assert starvation.excuses(PID, usage, DEADLINE_MS, now=60_000) == is_excused


def test_a_stall_is_logged_once():
    starvation, warnings = Starvation(STALL_MS), []
    for now in range(1_000, 9_000, 500):
        assert starvation.excuses(PID, BLOCKED, DEADLINE_MS, now)
        warnings.append(starvation.take_warning(PID, now))
    assert [text for text in warnings if text] == [
        "no heartbeat for 1000 ms, but it is waiting for a disk or for memory; extending its deadline"
    ]


def moment_of(happenings, watch, monkeypatch):
    """Turn the guard until `happenings` has an entry, and return that time."""
    for now in range(0, 200_000, 55):
        monkeypatch.setattr(clock, "now", partial(int, now))
        watch.turn()
        if happenings:
            return now
    return None


@pytest.mark.parametrize(
    ("usage_at", "killed_at"),
    [
        (lambda now: BLOCKED, 120_000),
        (lambda now: Usage(0, 0, is_runnable=True), 5_000),
        (lambda now: Usage(now, 0, is_runnable=True), 1_000),
        (lambda now: ASLEEP, 1_000),
    ],
    ids=["stalled", "starved", "spinning", "asleep"],
)
def test_rmd_has_the_same_patience_with_apphbd(tmp_path, monkeypatch, usage_at, killed_at):
    kills = []
    apphbd = SimpleNamespace(
        name="apphbd",
        pid=1 << 23,
        monitoring=SimpleNamespace(pulse=None),
        killing=False,
        kill_hung=lambda: kills.append(1),
    )
    monkeypatch.setattr(guard, "usage_of", lambda pid: usage_at(clock.now()))
    watch = guard_of(apphbd, tmp_path)
    watch._watch.started(0)
    watch._watch.beat(0)
    assert killed_at <= moment_of(kills, watch, monkeypatch) <= killed_at + 600


@pytest.mark.parametrize(("silent_ms", "reset_at"), [(1_000, 119_000), (120_000, 5_000)])
def test_a_killed_worker_may_take_the_rest_of_the_stall_timeout_to_exit(tmp_path, monkeypatch, silent_ms, reset_at):
    resets = []
    worker = SimpleNamespace(
        name="cib",
        function="main",
        pid=1 << 23,
        monitoring=SimpleNamespace(pulse=None),
        deadline_ms=1_000,
        kill_hung=lambda: None,
    )
    monkeypatch.setattr(clock, "now", lambda: 0)
    watch = guard_of(worker, tmp_path, resets.append)
    watch._on_message(ClientEvent(event="NOHB", module="cib", pid=worker.pid, silent_ms=silent_ms))
    assert reset_at <= moment_of(resets, watch, monkeypatch) < reset_at + 55


def test_a_worker_whose_start_outlasted_its_deadline_is_spared_and_becomes_ready(tmp_path):
    page, pid, deadlines = make_page("cib"), 1 << 23, []
    worker = SimpleNamespace(
        name="cib",
        function="main",
        pid=pid,
        monitoring=SimpleNamespace(pulse=page),
        deadline_ms=0,
        hung=False,
        restarts=SimpleNamespace(start_deadline_ms=300),
        kill_hung=pytest.fail,
        become_running=deadlines.append,
    )
    Pulse(os.dup(page), 400, 700, 1_000).beat(clock.now())
    watch = guard_of(worker, tmp_path)
    with open(page, "rb"):
        watch._on_message(ClientEvent(event="NOHB", module="cib", pid=pid, silent_ms=300))
        watch._on_message(ClientEvent(event="HBAGAIN", module="cib", pid=pid, silent_ms=900, deadline_ms=1_000))
    assert deadlines == [1_000]


def test_the_last_message_of_an_apphbd_that_has_died_is_read(tmp_path):
    received, promised = [], Promised(module="app", pid=5, main_pid=6, watchdog_ms=0)
    notify = SimpleNamespace(on_promised=received.append)
    watch = guard_of(SimpleNamespace(name="app", pid=5, monitoring=SimpleNamespace(notify=notify)), tmp_path)
    watch._poller = SimpleNamespace(unwatch=lambda descriptor: None)
    watch._channel.open()
    watch.descriptor = watch._channel.descriptor
    watch._channel.beat()  # it stays unread, so the kernel reports a reset first
    with socket.socket(fileno=os.dup(watch._channel.theirs)) as of_apphbd:
        of_apphbd.send(codec.encode(promised))
    watch._channel.close_child_end()
    watch.on_reaped(SimpleNamespace(name="apphbd", state=None), 4)
    assert received == [promised]
