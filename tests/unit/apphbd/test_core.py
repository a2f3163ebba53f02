# SPDX-License-Identifier: GPL-2.0-or-later
"""Which clients are late, hung or resumed, and the consequences for rmd and the watchdog."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.apphbd.core.deadlines import MAX_CLIENTS
from ha.apphbd.core.machine import LATENESS_TOLERANCE_MS, build
from ha.apphbd.core.reporter import RMD
from ha.apphbd.core.rmd_monitor import MAX_SHORT_LIVES, RMD_START_MS, SHORT_LIFE_MS
from ha.apphbd.core.watched import FORGET_MS
from ha.apphbd.model import End, ReplaceRmd
from ha.apphbd.model.registrations import KeepRegistrations, LoadRegistrations, Registration
from ha.apphbd.model.starvation import MAX_DEADLINES, ReadUsage, Usage
from ha.apphbd.msg import Beat, ClientEvent, Clients, Expect, GetClients, Gone, Goodbye, ShuttingDown
from ha.lib.machine import (
    Arm,
    Client,
    Disarm,
    Effect,
    Event,
    Execute,
    Finished,
    Fired,
    Local,
    Lost,
    Machine,
    Message,
    Note,
    Received,
    Reply,
    Send,
    Started,
    Tickle,
)

RMD_PID = 100
STALL_MS = 120_000


class World:
    """Runs the core as its loop does: timers fire on time, or late if the loop is stalled."""

    def __init__(
        self, *, rmd_pid: int | None = RMD_PID, watchdog_interval_ms: int | None = None, short_lives: int = 0,
        failure: ClientEvent | None = None,
    ) -> None:  # fmt: skip
        self.machine: Machine = build(
            rmd_pid=rmd_pid,
            watchdog_interval_ms=watchdog_interval_ms,
            short_lives=short_lives,
            failure=failure,
            stall_timeout_ms=STALL_MS,
        )
        self.now = 0
        self.timers: dict[str, int] = {}
        self.effects: list[tuple[int, Effect]] = []
        self.usage_of_rmd: Callable[[], Usage | None] = lambda: None
        self.kept: tuple[Registration, ...] = ()
        self.step(Started("i", 1, {}))

    def step(self, event: Event) -> list[Effect]:
        effects = self.machine.step(event, self.now)
        answers: list[Event] = []
        for effect in effects:
            match effect:
                case Arm(timer, deadline):
                    self.timers[timer] = deadline
                case Disarm(timer):
                    self.timers.pop(timer, None)
                case Execute(request=KeepRegistrations(registrations)):
                    self.kept = registrations
                case Execute(operation, ReadUsage()):
                    answers.append(Finished(operation, self.usage_of_rmd()))
                case Execute(request=LoadRegistrations()):
                    pass  # there are none, unless a test supplies them
                case _:
                    self.effects.append((self.now, effect))
        for answer in answers:
            self.step(answer)
        return effects

    def run_to(self, now: int, *, held_up: bool = False) -> None:
        """Advance the clock to `now`. With `held_up`, simulate a stall: no timer fires before `now`."""
        while (due := [(at, name) for name, at in self.timers.items() if at <= now]) != []:
            at, name = min(due)
            self.now = now if held_up else max(self.now, at)
            del self.timers[name]
            self.step(Fired(name))
        self.now = now

    def hear(self, message: Message, sender: str = "") -> None:
        self.step(Received(Local(sender or getattr(message, "module", "rmd")), message))

    def beat(self, module: str = "cib", pid: int = 1, *, warn: int = 300, deadline: int = 500) -> None:
        self.hear(Beat(module=module, pid=pid, interval_ms=100, warntime_ms=warn, deadline_ms=deadline))

    def beat_of_rmd(self, deadline: int = 1000) -> None:
        self.beat("rmd", RMD_PID, warn=deadline, deadline=deadline)

    def order(self, message: Message) -> None:
        self.hear(message, "rmd")

    def told(self, module: str = "") -> list[tuple[int, str]]:
        """Return (time, event) for each client event that was sent to rmd."""
        return [
            (at, effect.message.event)
            for at, effect in self.effects
            if isinstance(effect, Send) and isinstance(effect.message, ClientEvent)
            if not module or effect.message.module == module
        ]

    def requests(self) -> list[object]:
        return [effect.request for _, effect in self.effects if isinstance(effect, Execute)]

    def pets(self) -> list[int]:
        return [at for at, effect in self.effects if isinstance(effect, Tickle)]


def test_a_client_is_late_and_then_hung_exactly_at_its_deadlines() -> None:
    world = World()
    world.now = 10
    world.beat()
    world.run_to(2000)
    assert world.told() == [(10, "HBREG"), (310, "HBWARN"), (510, "NOHB")]


def test_timely_heartbeats_cause_no_events() -> None:
    world = World()
    for now in range(0, 3000, 250):
        world.run_to(now)
        world.beat()
    assert world.told() == [(0, "HBREG")]


def test_a_late_client_recovers_without_a_further_event() -> None:
    world = World()
    world.beat()
    world.run_to(400)
    world.beat()
    world.run_to(650)
    assert world.told() == [(0, "HBREG"), (300, "HBWARN")]


def test_a_hung_client_that_beats_has_resumed() -> None:
    world = World()
    world.beat()
    world.run_to(600)
    world.beat()
    assert world.told()[-1] == (600, "HBAGAIN")


def test_a_worker_that_never_beats_is_hung_at_its_start_deadline() -> None:
    world = World()
    world.order(Expect(module="cib", pid=5, deadline_ms=700))
    world.run_to(1000)
    assert world.told() == [(700, "NOHB")]


def test_a_program_without_a_deadline_is_never_hung() -> None:
    world = World()
    world.order(Expect(module="prog", pid=5, deadline_ms=0))
    world.run_to(100_000)
    assert world.told("prog") == []


@pytest.mark.parametrize("beat_first", [True, False])
def test_beat_and_expectation_may_come_in_either_order(beat_first: bool) -> None:
    world = World()
    steps = [lambda: world.beat(pid=5), lambda: world.order(Expect(module="cib", pid=5, deadline_ms=700))]
    for step in steps if beat_first else reversed(steps):
        step()
    assert world.told() == [(0, "HBREG")]


def test_heartbeats_of_an_exited_process_are_ignored() -> None:
    world = World()
    world.beat(pid=5)
    world.order(Gone(module="cib", pid=5))
    world.beat(pid=5)
    world.run_to(2000)
    assert world.told() == [(0, "HBREG")]


def test_a_pid_may_be_reused() -> None:
    world = World()
    world.beat(pid=5)
    world.order(Gone(module="cib", pid=5))
    world.order(Expect(module="cib", pid=5, deadline_ms=700))
    world.beat(pid=5)
    assert world.told() == [(0, "HBREG"), (0, "HBREG")]


def test_a_leave_message_ends_monitoring() -> None:
    world = World()
    world.beat()
    world.hear(Goodbye(module="cib", pid=1))
    world.run_to(2000)
    assert world.told() == [(0, "HBREG"), (0, "HBUNREG")]


def test_a_stall_of_apphbd_restarts_the_deadlines_of_its_clients() -> None:
    world = World()
    world.beat()
    world.run_to(10_000, held_up=True)
    assert world.told() == [(0, "HBREG")]
    world.run_to(11_000)
    assert world.told()[1:] == [(10_300, "HBWARN"), (10_500, "NOHB")]


def test_a_stall_within_the_tolerance_extends_no_deadline() -> None:
    world = World()
    world.beat(warn=500)
    world.run_to(500 + LATENESS_TOLERANCE_MS, held_up=True)
    assert world.told()[-1] == (550, "NOHB")


def test_a_stalled_apphbd_does_not_kill_rmd() -> None:
    world = World()
    world.beat_of_rmd()
    world.run_to(20_000, held_up=True)
    assert world.requests() == []


def test_a_silent_rmd_is_replaced_once_with_its_workers_named() -> None:
    world = World()
    world.beat_of_rmd()
    world.order(Expect(module="cib", pid=5, deadline_ms=10_000))
    world.run_to(5_000)
    assert world.requests() == [ReplaceRmd(RMD_PID, (5,), "no heartbeat for 1000 ms", 1)]


@pytest.mark.parametrize(
    ("share_of_time_run", "is_runnable", "replaced_after_ms"),
    [(0, False, 1_000), (1, True, 1_500), (0, True, MAX_DEADLINES * 1_000)],
    ids=["frozen", "spinning", "starved"],
)
def test_the_deadline_of_rmd_is_extended_only_while_it_is_starved(
    share_of_time_run: int, is_runnable: bool, replaced_after_ms: int
) -> None:
    world = World()
    world.usage_of_rmd = lambda: Usage(share_of_time_run * world.now, 0, is_runnable)
    world.beat_of_rmd()
    world.run_to(9_000)
    (request,) = world.requests()
    assert isinstance(request, ReplaceRmd)
    assert request.reason == f"no heartbeat for {replaced_after_ms} ms"


@pytest.mark.parametrize(
    ("usage", "replaced_after_ms"),
    [(Usage(0, 0, is_runnable=False, is_asleep=True), 333), (Usage(0, 0, is_runnable=False), 1_000), (None, 1_000)],
    ids=["asleep", "in a debugger", "unknown"],
)
def test_a_late_rmd_is_pinged_and_replaced_if_it_stays_asleep(usage: Usage | None, replaced_after_ms: int) -> None:
    world = World()
    world.usage_of_rmd = lambda: usage
    world.beat("rmd", RMD_PID, warn=333, deadline=1_000)
    world.run_to(5_000)
    assert [at for at, effect in world.effects if isinstance(effect, Send)] == [0, 333]
    assert world.requests() == [ReplaceRmd(RMD_PID, (), f"no heartbeat for {replaced_after_ms} ms", 1)]


def test_an_rmd_that_waits_for_a_disk_is_kept_and_the_watchdog_is_fed_until_the_stall_timeout() -> None:
    world = World(watchdog_interval_ms=1_000)
    world.usage_of_rmd = lambda: Usage(0, 0, is_runnable=False, is_blocked=True)
    world.beat("rmd", RMD_PID, warn=333, deadline=1_000)
    world.run_to(2 * STALL_MS)
    assert world.requests() == [ReplaceRmd(RMD_PID, (), f"no heartbeat for {STALL_MS} ms", 0)]
    assert STALL_MS - 1_000 <= world.pets()[-1] <= STALL_MS


def test_a_late_rmd_that_answers_is_not_replaced() -> None:
    world = World()

    def answer_and_sleep() -> Usage:
        world.beat("rmd", RMD_PID, warn=333, deadline=1_000)
        return Usage(0, 0, is_runnable=False, is_asleep=True)

    world.usage_of_rmd = answer_and_sleep
    answer_and_sleep()
    world.run_to(5_000)
    assert not world.requests()


def test_a_repeatedly_starved_rmd_is_kept_and_the_watchdog_is_fed() -> None:
    world = World(watchdog_interval_ms=1_000)
    world.usage_of_rmd = lambda: Usage(0, 0, is_runnable=True)
    for at in range(0, 20_001, 4_000):
        world.run_to(at)
        world.beat_of_rmd()
    assert not world.requests()
    assert sum(isinstance(effect, Tickle) for _, effect in world.effects) == 21


def test_rmd_is_never_reported_to_itself() -> None:
    world = World()
    world.beat_of_rmd()
    world.run_to(5_000)
    assert world.told() == []


def test_an_rmd_that_never_beats_is_replaced() -> None:
    world = World()
    world.run_to(RMD_START_MS)
    assert [type(request) for request in world.requests()] == [ReplaceRmd]


def test_an_rmd_that_died_is_replaced_at_once() -> None:
    world = World()
    world.beat_of_rmd()
    world.now = 77
    world.step(Lost(RMD))
    assert world.requests() == [ReplaceRmd(RMD_PID, (), "it died", 1)]


@pytest.mark.parametrize(
    ("lived_ms", "before", "expected"),
    [
        (SHORT_LIFE_MS - 1, 2, ReplaceRmd(RMD_PID, (), "it died", 3)),
        (SHORT_LIFE_MS, 2, ReplaceRmd(RMD_PID, (), "it died", 0)),
        (1, MAX_SHORT_LIVES - 1, ReplaceRmd(RMD_PID, (), "it died", MAX_SHORT_LIVES)),
        (1, MAX_SHORT_LIVES, End()),
        (SHORT_LIFE_MS, MAX_SHORT_LIVES, ReplaceRmd(RMD_PID, (), "it died", 0)),
    ],
)
def test_replacement_of_a_crash_looping_rmd_is_limited(lived_ms: int, before: int, expected: object) -> None:
    world = World(short_lives=before)
    world.beat_of_rmd(deadline=60_000)
    world.run_to(lived_ms)
    world.step(Lost(RMD))
    assert world.requests() == [expected]


def test_an_rmd_that_died_while_it_stopped_the_node_is_not_started_again() -> None:
    world = World()
    world.beat_of_rmd()
    world.order(ShuttingDown())
    world.step(Lost(RMD))
    assert world.requests() == [End()]


def test_the_programs_of_an_rmd_that_is_not_replaced_are_ended_too() -> None:
    world = World()
    world.order(Expect(module="cib", pid=5, deadline_ms=0))
    world.order(Expect(module="player", pid=6, deadline_ms=0, program=True))
    world.order(ShuttingDown())
    world.step(Lost(RMD))
    assert world.requests() == [End(programs=(6,))]


def test_rmd_can_announce_a_longer_deadline() -> None:
    world = World()
    world.beat_of_rmd(deadline=1000)
    world.beat_of_rmd(deadline=60_000)
    world.run_to(50_000)
    assert world.requests() == []


def test_apphbd_beats_back_as_often_as_rmd_beats() -> None:
    world = World()
    world.beat_of_rmd()
    for now in range(100, 1001, 100):
        world.run_to(now)
        world.beat_of_rmd()
    beats = [at for at, effect in world.effects if isinstance(effect, Send) and isinstance(effect.message, Beat)]
    assert beats == list(range(0, 1001, 100))


def test_the_watchdog_is_fed_from_the_start_while_rmd_is_healthy() -> None:
    world = World(watchdog_interval_ms=200)
    for now in range(0, 1000, 100):
        world.run_to(now)
        world.beat_of_rmd()
    assert world.pets() == [0, 200, 400, 600, 800]


def test_the_watchdog_is_not_fed_once_rmd_is_hung_or_dead() -> None:
    world = World(watchdog_interval_ms=200)
    world.beat_of_rmd()
    world.run_to(3000)
    assert world.pets() == [0, 200, 400, 600, 800]
    world = World(watchdog_interval_ms=200)
    world.beat_of_rmd()
    world.step(Lost(RMD))
    world.step(Finished("replace-rmd", "pid 100 did not end"))
    world.run_to(3000)
    assert world.pets() == [0]


def test_a_failed_replacement_is_logged() -> None:
    world = World()
    [note] = [e for e in world.step(Finished("replace-rmd", "pid 5 did not end")) if isinstance(e, Note)]
    assert note.level == "critical"
    assert "pid 5 did not end" in note.text


def test_nothing_is_fed_without_a_watchdog() -> None:
    world = World()
    world.run_to(3000)
    assert world.pets() == []


def test_a_program_can_list_the_monitored_clients() -> None:
    world = World(rmd_pid=None)
    world.beat()
    world.run_to(350)
    program = Client("ha", 1, 0)
    [reply] = world.step(Received(program, GetClients()))
    assert isinstance(reply, Reply)
    assert isinstance(reply.message, Clients)
    [line] = reply.message.clients
    assert (line.module, line.state, line.silent_ms) == ("cib", "late", 350)


def test_a_program_cannot_impersonate_rmd() -> None:
    world = World()
    world.beat(pid=5)
    effects = world.step(Received(Client("evil", 1, 1000), Gone(module="cib", pid=5)))
    assert [type(effect) for effect in effects] == [Note]
    world.run_to(1000)
    assert world.told()[-1] == (500, "NOHB")


def test_another_client_named_rmd_is_not_mistaken_for_rmd() -> None:
    world = World()
    world.beat_of_rmd()
    world.beat("rmd", 666)
    for now in range(0, 2000, 200):
        world.run_to(now)
        world.beat_of_rmd()
    assert world.requests() == []


def test_the_number_of_clients_is_bounded() -> None:
    world = World(rmd_pid=None)
    for pid in range(MAX_CLIENTS + 10):
        world.beat("app", pid)
    notes = [effect for _, effect in world.effects if isinstance(effect, Note)]
    assert len(notes) == 1
    program = Client("ha", 1, 0)
    [reply] = [e for e in world.step(Received(program, GetClients())) if isinstance(e, Reply)]
    assert isinstance(reply.message, Clients)
    assert len(reply.message.clients) == MAX_CLIENTS


def test_a_hung_application_is_eventually_forgotten() -> None:
    world = World(rmd_pid=None)
    world.beat("app", 5)
    world.run_to(FORGET_MS + 1)
    program = Client("ha", 1, 0)
    [reply] = [e for e in world.step(Received(program, GetClients())) if isinstance(e, Reply)]
    assert reply.message == Clients(clients=[])


moves = st.lists(
    st.one_of(
        st.tuples(st.just("pass"), st.integers(0, 700)),
        st.tuples(st.just("beat"), st.integers(1, 4)),
        st.tuples(st.just("expect"), st.integers(1, 4)),
        st.tuples(st.just("gone"), st.integers(1, 4)),
    ),
    max_size=60,
)


@given(moves)
def test_no_client_is_reported_hung_before_its_deadline(history: list[tuple[str, int]]) -> None:
    world = World()
    for move, value in history:
        world.beat_of_rmd(deadline=10_000_000)
        match move:
            case "pass":
                world.run_to(world.now + value)
            case "beat":
                world.beat("w", value)
            case "expect":
                world.order(Expect(module="w", pid=value, deadline_ms=500))
            case "gone":
                world.order(Gone(module="w", pid=value))
    reports = [effect.message for _, effect in world.effects if isinstance(effect, Send)]
    hung = [report for report in reports if isinstance(report, ClientEvent) and report.event == "NOHB"]
    assert all(report.silent_ms >= 500 for report in hung)


def test_a_heartbeat_of_rmd_postpones_the_client_check_unless_it_is_overdue() -> None:
    world = World()
    world.beat_of_rmd()
    world.beat()
    assert world.timers["clients"] == 300
    world.now = 200
    world.beat()
    assert world.timers["clients"] == 300
    world.beat_of_rmd()
    assert world.timers["clients"] == 500
    world.now = 600  # a stall, which must be detected when the timer fires
    world.beat()
    world.beat_of_rmd()
    assert world.timers["clients"] == 500


def test_a_failed_replacement_is_retried() -> None:
    """For example, rmd and its workers were blocked on a disk that later recovers."""
    world = World()
    world.beat_of_rmd()
    world.step(Lost(RMD))
    world.step(Finished("replace-rmd", "pid 100 did not end"))
    world.run_to(2_000)
    assert len(world.requests()) == 2


def test_a_missed_deadline_is_reported_to_rmd_but_not_logged_as_a_failure():
    world = World()
    world.step(Received(RMD, Expect(module="cib", pid=7, deadline_ms=300)))
    world.now = 300
    effects = world.step(Fired("clients"))
    assert [effect.message.event for effect in effects if isinstance(effect, Send)] == ["NOHB"]
    assert [effect.event for effect in effects if isinstance(effect, Note)] == [None]
