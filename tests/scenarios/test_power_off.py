# SPDX-License-Identifier: GPL-2.0-or-later
"""Power-off detection in simulated clusters with `profile vm`: when it shortens the deadtime, and when it must not."""

from __future__ import annotations

import pytest

from ha.admin.setup.times import VIRTUAL_DEADTIME_S
from ha.lib.log_events import NodeDead
from ha.lib.machine import Execute, Fence, Note
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import StatusFault, SwitchFault
from ha.sim.stack import make_world
from ha.sim.world import Watcher
from ha.stonith.core.power_questions import MAX_QUESTIONS
from ha.stonith.model.execution import RunFenceAgent
from ha.stonith.msg import DrillDevices, DrillsBegun, FencingStatus, GetFencingStatus

pytestmark = pytest.mark.heavy_repeats

EARLY_S, DEADTIME_S = 2.5, 14
"""Bounds for the time since a fault, whose node has sent its last packet up to a second before."""


def device(name="power", meta="detect-power-off=true", params=""):
    return f"primitive {name} stonith:fence_switch params pcmk_host_check=none {params} meta {meta}"


def level(devices):
    entry = f'<fencing-level id="level" target-pattern=".*" index="1" devices="{devices}"/>'
    return f"<configuration><fencing-topology>{entry}</fencing-topology></configuration>"


class Story(Watcher):
    """Collects the questions, and the first time of each declaration, fence and start in seconds since `begin`."""

    def __init__(self, world):
        self.world = world
        self.begin()

    def begin(self):
        self.began_us, self.at, self.questions = self.world.agenda.now_us, {}, []

    def note(self, what):
        self.at.setdefault(what, (self.world.agenda.now_us - self.began_us) / 1e6)

    def agent_begins(self, node, call):
        if call.operation == "start":
            self.note("start")

    def carrying_out(self, process, effect):
        match effect:
            case Note(event=NodeDead(node)):
                self.note(f"{node} dead")
            case Fence(_, RunFenceAgent(target=target)):
                self.note(f"fence {target}")
            case Execute(_, RunFenceAgent(action="status", device=name, target=target)):
                self.questions.append((process.host.name, name, target))


class Guests(Cluster):
    """Idle nodes that have tested their devices. n1 is the DC, and web runs on `home`."""

    def __init__(self, *lines, count=3, home="n3", topology="", **options):
        self.names = [f"n{number}" for number in range(1, count + 1)]
        super().__init__(make_world(self.names, {"profile": "vm", **options}, seed=1))
        self.story = Story(self.world)
        self.world.watch(self.story)
        self.start(self.names)
        self.run(12 if "ground" in options else 3)
        self.change(*(lines or [device()]), "primitive web ocf:heartbeat:Dummy", f"location home web 50: {home}")
        if topology:
            assert self.configure("n1", topology).outcome == "committed"
        self.run(5 * count + 0.3)
        assert self.places()["web"] == [home] and self.state("n1").dc == "n1"
        self.story.begin()

    def change(self, *lines):
        assert self.configure("n1", to_xml(list(lines))).outcome == "committed"

    def run(self, seconds):
        self.world.run_for(round(seconds * 1000))

    def answer(self, kind, node="n3", extra_ms=0):
        self.world.switch.status_faults.append(StatusFault(kind, node, extra_ms))

    def lose(self, *nodes, seconds=17):
        self.story.begin()
        for node in nodes:
            self.power_off(node)
        self.run(seconds)
        return self.story.at

    def pause(self, node, seconds):
        self.node(node).pause()
        self.run(seconds)
        self.node(node).resume()

    def isolate(self, node):
        for other in self.names:
            if other != node:
                self.cut(node, other)

    def status(self):
        return self.ask("n1", "stonithd", GetFencingStatus(request_id="1"), FencingStatus)

    def obstacles(self):
        return self.status().power_off_detection


@pytest.mark.parametrize(("count", "lost"), [(3, "n3"), (3, "n1"), (2, "n2"), (2, "n1"), (5, "n2")])
def test_a_node_that_is_off_is_dead_after_one_question_and_is_still_fenced(count, lost):
    guests = Guests(count=count, home=lost)
    assert guests.obstacles() == dict.fromkeys(guests.names, "")
    at = guests.lose(lost)
    assert at[f"{lost} dead"] < at[f"fence {lost}"] < at["start"] < EARLY_S
    assert len(guests.story.questions) == 1


@pytest.mark.heavy
def test_another_node_asks_if_the_first_choice_is_off_too():
    guests = Guests(count=5)
    assert guests.lose("n1", "n3")["start"] < EARLY_S
    assert sorted(guests.story.questions) == [("n2", "power", "n1"), ("n2", "power", "n3")]


@pytest.mark.heavy
@pytest.mark.parametrize("worker", ["heartbeat", "stonithd", "ccm"])
def test_it_works_after_the_restart_of_a_worker(worker):
    guests = Guests()
    guests.kill("n1", worker)
    guests.run(3)
    assert guests.lose("n3")["start"] < EARLY_S


@pytest.mark.heavy
@pytest.mark.parametrize("kind", ["says on", "fails", "hangs", "late"])
def test_any_other_answer_changes_nothing(kind):
    guests = Guests()
    guests.answer(kind, extra_ms=14_000 * (kind == "late"))
    at = guests.lose("n3")
    assert len(guests.story.questions) == 1
    assert at == pytest.approx(Guests(device(meta="detect-power-off=false")).lose("n3"), abs=0.05)
    assert at["n3 dead"] > DEADTIME_S


@pytest.mark.heavy
def test_twenty_pauses_fence_nobody_and_cost_one_question_each():
    guests = Guests()
    for number in range(20):
        guests.pause(guests.names[number % 3], 10)
        guests.run(2.1)
    assert guests.story.at == {} and len(guests.story.questions) == 20


@pytest.mark.heavy
def test_a_node_that_pauses_all_the_time_costs_few_questions():
    guests = Guests()
    for _ in range(15):
        guests.pause("n3", 3)
        guests.run(0.5)
    assert len(guests.story.questions) == MAX_QUESTIONS


@pytest.mark.heavy
def test_a_lost_keepalive_costs_no_question():
    guests = Guests()
    for _ in range(10):
        guests.cut("n3", "n1", both_ways=False)
        guests.run(0.3)
        guests.heal()
        guests.run(1.8)
    assert guests.story.questions == []


@pytest.mark.heavy
def test_an_isolated_node_does_not_ask_about_the_others():
    guests = Guests(count=5)
    guests.isolate("n1")
    guests.run(10)
    assert [asker for asker, _, _ in guests.story.questions].count("n1") <= 2
    assert guests.story.at == {}


@pytest.mark.parametrize("pauses_again", [False, True])
def test_a_packet_voids_a_late_answer(pauses_again):
    guests = Guests()
    guests.answer("says off", extra_ms=5_000)
    guests.pause("n3", 3)
    guests.run(0.1)
    guests.pause("n3", 8 * pauses_again)
    guests.run(20)
    assert guests.story.questions and guests.story.at == {}


@pytest.mark.heavy
def test_a_packet_voids_an_answer_that_is_on_its_way():
    guests = Guests()
    guests.answer("says off", extra_ms=1_000)
    guests.node("n3").pause()
    guests.run(2)
    guests.cut("n3", "n1")
    guests.cut("n1", "n2", both_ways=False)
    guests.node("n3").resume()  # only n2 receives its packets, and then finds it silent again
    guests.run(0.1)
    guests.node("n3").pause()
    guests.run(3)
    guests.heal()
    guests.run(4)
    assert guests.story.questions[0] == ("n1", "power", "n3") and guests.story.at == {}


@pytest.mark.heavy
def test_a_lie_has_no_effect_while_any_node_receives_packets():
    guests = Guests(count=5)
    guests.answer("says off")
    for other in ("n1", "n2", "n4"):
        guests.cut("n3", other, both_ways=False)
    guests.run(10)
    assert guests.story.questions and guests.story.at == {}


@pytest.mark.parametrize("phase_s", [0, 0.25, 0.5, 0.75, 0.95])
def test_the_times_for_virtual_machines_outlast_a_pause_of_almost_six_seconds(phase_s):
    guests = Guests(deadtime=str(VIRTUAL_DEADTIME_S))
    guests.run(phase_s)
    guests.pause("n3", 5.9)
    guests.run(10)
    assert guests.story.at == {}


def test_a_suspended_machine_that_is_reported_as_off_is_fenced_before_anything_starts():
    guests = Guests()
    guests.answer("says off")
    guests.pause("n3", 10)
    assert guests.story.at["fence n3"] < guests.story.at["start"] < EARLY_S and not guests.node("n3").powered


def test_the_answer_does_not_count_as_a_fence():
    guests = Guests()
    guests.break_switch(SwitchFault("fails", "n3"))
    at = guests.lose("n3", seconds=60)
    assert at["n3 dead"] < EARLY_S and "start" not in at


@pytest.mark.heavy
def test_a_question_that_hangs_does_not_delay_a_fence():
    guests = Guests()
    guests.answer("hangs")
    guests.lose("n3", seconds=3)
    guests.fence("n3", at="n2")
    guests.run(1)
    assert len(guests.story.questions) >= 1 and guests.story.at["fence n3"] < 3.05


def start_after_a_lie(meta, properties, then, **options):
    """Partition n3, whose device reports it as off and cannot fence it. Return the times of the story."""
    guests = Guests(device(meta=meta), f"property {properties}", **options)
    guests.answer("says off")
    guests.break_switch(SwitchFault("fails", "n3"))
    guests.isolate("n3")
    guests.run(16)
    then(guests)
    guests.run(80)
    return guests.story.at


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("properties", "then", "options"),
    [
        ("stonith-watchdog-timeout=-1 stonith-timeout=5s", lambda guests: None, {"watchdog": "20000"}),
        ("takeover-grace=30s", lambda guests: guests.change("property stonith-enabled=false"), {}),
    ],
    ids=["watchdog", "takeover grace"],
)
def test_the_waits_for_a_partitioned_node_count_from_the_full_deadtime(properties, then, options):
    asked, usual = (start_after_a_lie(f"detect-power-off={value}", properties, then, **options) for value in (1, 0))
    assert asked["n3 dead"] < EARLY_S and usual["n3 dead"] > DEADTIME_S
    assert asked["start"] == pytest.approx(usual["start"], abs=0.05)


@pytest.mark.heavy
def test_the_wait_for_the_watchdog_outlasts_the_restart_of_workers():
    guests = Guests(device(), "property stonith-watchdog-timeout=-1", watchdog="20000")
    guests.break_switch(SwitchFault("fails", "n3"))
    guests.lose("n3", seconds=3)
    for node in ("n1", "n2"):
        for worker in ("ccm", "stonithd", "crmd"):
            guests.kill(node, worker)
    guests.run(80)
    assert guests.story.at["start"] > DEADTIME_S + 40


@pytest.mark.heavy
@pytest.mark.parametrize(("answers", "questions"), [(["says on"], 1), (["says off", "says on"], 2), ([], 2)])
def test_every_device_of_the_level_must_answer_off(answers, questions):
    guests = Guests(device("a"), device("b"), topology=level("a,b"))
    for kind in answers:
        guests.answer(kind)
    assert (guests.lose("n3")["n3 dead"] < EARLY_S) == (not answers)
    assert len(guests.story.questions) == questions


@pytest.mark.parametrize(
    ("lines", "options", "obstacle"),
    [
        ([device("a"), device("b", "priority=0")], {"topology": level("a,b")}, "b does not have detect-power-off"),
        ([device(meta="detect-power-off=true provides=unfencing")], {}, "storage or the network"),
        ([device(params="network-fencing=on")], {}, "storage or the network"),
        ([device(), "property fencing-drill-interval=0"], {}, "no test"),
        ([device(), "property stonith-enabled=false"], {}, "fencing is disabled"),
        ([device(), "property fencing-disarmed-until=2000000000"], {}, "fencing is disarmed"),
        ([], {"profile": "default"}, "deadtime is shorter"),
        ([], {"ground": "corosync"}, "corosync decides"),
    ],
)
def test_no_device_is_asked_and_the_status_gives_the_reason(lines, options, obstacle):
    guests = Guests(*lines, **options)
    assert obstacle in guests.obstacles()["n3"]
    assert "n3 dead" in guests.lose("n3") and guests.story.questions == []


def test_it_is_off_unless_set_and_follows_the_configuration():
    guests = Guests(device(meta="priority=0"))
    for setting, questions in (("priority=1", 0), ("detect-power-off=true", 1), ("detect-power-off=false", 0)):
        guests.change(device(meta=setting))
        guests.run(14)
        guests.story.begin()
        guests.pause("n3", 3)
        assert len(guests.story.questions) == questions and bool(guests.obstacles()) == bool(questions)


@pytest.mark.heavy
def test_a_device_that_reports_a_running_node_as_off_is_no_longer_asked_about_it():
    guests = Guests()
    for _ in range(20):
        guests.answer("says off")
    guests.ask("n1", "stonithd", DrillDevices(request_id="1"), DrillsBegun)
    guests.run(20)
    assert [node for node, obstacle in guests.obstacles().items() if obstacle] == ["n3"]
    guests.pause("n3", 10)
    assert guests.story.at == {}


@pytest.mark.heavy
@pytest.mark.parametrize(("extra_ms", "is_late"), [(6_000, False), (7_000, True)])
def test_the_status_names_a_device_whose_answer_takes_too_long(extra_ms, is_late):
    guests = Guests()
    for _ in range(4):
        guests.answer("late", extra_ms=extra_ms)
    guests.ask("n1", "stonithd", DrillDevices(request_id="1"), DrillsBegun)
    guests.run(30)
    reason = "power needed more than the 6650 ms that it gets for the power status"
    assert guests.status().power_off_limits == ({"n3": reason} if is_late else {})
    assert (guests.lose("n3")["n3 dead"] > DEADTIME_S) == is_late


@pytest.mark.heavy
def test_a_changed_device_must_pass_a_test_again_and_a_returning_node_is_tested_soon():
    guests = Guests()
    guests.lose("n3")
    guests.change(device(params="ip=192.0.2.9"))
    guests.run(1)
    assert all(guests.obstacles().values())
    guests.run(10)
    guests.start(["n3"])
    guests.run(20)
    assert guests.obstacles() == dict.fromkeys(guests.names, "")
