# SPDX-License-Identifier: GPL-2.0-or-later
"""The outage that `ha timeline` computes from the logs is the one that the simulated service really had."""

from __future__ import annotations

from itertools import pairwise
from pathlib import Path

import pytest

from ha.client.source.log_lines import LogLine
from ha.client.timeline.incidents import incidents_in
from ha.lib.machine import Note
from ha.sim.clock import EPOCH_MS
from ha.sim.scenario import Scenario
from ha.sim.stack import make_world
from ha.stonith.msg import FenceHistory, GetFenceHistory

pytestmark = pytest.mark.heavy_repeats

FENCING = "  primitive fence stonith:fence_switch"
NO_FENCING = "  property stonith-enabled=false takeover-grace=6s"
MOVE = "configure\n  location away web 1000: n3\n"
TOLERANCE_MS = 50
"""The delay of messages and disks between an agent's end and the DC's log line."""
KEEPALIVE_MS = 200
"""A node's last sign of life is up to this much before its loss."""


class Logging:
    """A core whose log lines are collected with the wall clock of its node, as logd would write them."""

    def __init__(self, cluster, node, worker, inner):
        self.cluster, self.node, self.worker, self.inner = cluster, node, worker, inner

    def step(self, event, now):
        effects = self.inner.step(event, now)
        world = self.cluster.scenario.world
        at_ms = now + world.nodes[self.node].clock.wall_offset_ms(world.agenda.now_us)
        for note in (each for each in effects if isinstance(each, Note) and each.event):
            self.cluster.lines.append(LogLine(at_ms, self.node, self.worker, 1, note.level, note.text, note.event))
        return effects


class LoggedCluster:
    """Three nodes, of which n1 is the DC, and the service `web` on `home`."""

    def __init__(self, home, *, fencing=FENCING, options=""):
        self.lines = []
        self.scenario = Scenario(lambda *words: make_world(*words, wrap=lambda *core: Logging(self, *core)), Path())
        self.run(f"""cluster 3{options}
start n1 n2 n3
run until idle
configure
{fencing}
  primitive web ocf:heartbeat:Dummy op monitor interval=10s op stop timeout=8s
  location home web 100: {home}
  location next web 50: n3
run until idle
expect dc n1
expect web on {home}
fence device takes 3 s longer
agent web takes 2 s longer to start
run 25 s""")

    def run(self, commands):
        self.scenario.run(commands)

    def break_by(self, commands):
        """Run the commands and the recovery. Return the Unix time at which the commands began."""
        began_ms = EPOCH_MS + self.scenario.world.agenda.now_us // 1000
        self.run(commands + "\nrun 60 s")
        return began_ms

    def last(self, text):
        """Return the Unix time of the last call of an agent whose trace line begins with `text`."""
        calls = [line for line in self.scenario.world.trace if line.kind == "agent" and line.text.startswith(text)]
        return EPOCH_MS + calls[-1].at_us // 1000

    def outage(self, without=""):
        (incident,) = incidents_in(line for line in self.lines if line.node != without)
        outage = incident.outage
        assert all(one.ends_ms == other.begins_ms for one, other in pairwise(outage.parts))
        assert outage.parts[0].begins_ms == outage.begins_ms
        assert outage.duration_ms in (None, sum(outage.totals_ms().values()))
        return outage

    def assert_outage_since(self, began_ms, tolerance_ms=TOLERANCE_MS):
        """Check that the outage lasts from `began_ms` until the agent of web has started it. Return the outage."""
        outage = self.outage()
        assert outage.duration_ms == pytest.approx(self.last("web start: rc 0") - began_ms, abs=tolerance_ms)
        return outage


def long_parts(outage):
    """Return the activities that took at least half a second, in whole seconds."""
    return {what: round(ms / 1000) for what, ms in outage.totals_ms().items() if ms >= 500}


@pytest.mark.parametrize(("options", "accuracy"), [("", "measured"), (" ground=corosync", "estimated")])
@pytest.mark.parametrize("home", ["n1", "n2"], ids=["dc", "member"])
def test_the_loss_of_a_node_includes_its_detection(home, options, accuracy):
    cluster = LoggedCluster(home, options=options)
    outage = cluster.assert_outage_since(cluster.break_by(f"power off {home}"), KEEPALIVE_MS)
    assert (outage.accuracy, long_parts(outage)) == (accuracy, {"detection": 1, "fencing": 3, "starting": 2})


@pytest.mark.heavy
@pytest.mark.parametrize("skew_s", [-5, 5])
def test_the_clock_of_another_node_does_not_change_the_duration(skew_s):
    cluster = LoggedCluster("n2")
    cluster.run(f"clock of n3 is off by {skew_s} s")
    cluster.assert_outage_since(cluster.break_by("power off n2"), KEEPALIVE_MS)


@pytest.mark.heavy
def test_a_dc_that_is_fenced_for_a_failed_stop_counts_from_that_stop():
    cluster = LoggedCluster("n1")
    began_ms = cluster.break_by("agent web hangs on stop on n1\n" + MOVE)
    outage = cluster.assert_outage_since(began_ms)
    assert (outage.accuracy, long_parts(outage)) == ("measured", {"stopping": 8, "fencing": 3, "starting": 2})

    outage = cluster.outage(without="n1")
    assert (outage.accuracy, long_parts(outage)) == ("at-least", {"fencing": 3, "starting": 2})

    request = GetFenceHistory(request_id="history")
    history = cluster.scenario.cluster.ask("n3", "stonithd", request, FenceHistory).events
    assert [event.exec_ms // 1000 for event in history if event.state == "success"] == [3]


def test_a_failed_monitor_counts_from_the_last_one_that_succeeded():
    cluster = LoggedCluster("n2")
    died_ms = cluster.break_by("web dies on n2")
    outage = cluster.outage()
    assert died_ms - 10_000 < outage.begins_ms <= died_ms
    assert long_parts(cluster.assert_outage_since(outage.begins_ms)) == {"detection": 10, "starting": 2}


@pytest.mark.heavy
def test_a_move_whose_start_fails_counts_from_its_stop():
    cluster = LoggedCluster("n2")
    began_ms = cluster.break_by("repair\nagent web takes 3 s longer to stop\nagent web hangs on start on n3\n" + MOVE)
    assert long_parts(cluster.assert_outage_since(began_ms)) == {"stopping": 6, "starting": 20}


@pytest.mark.heavy
def test_the_takeover_grace_is_a_wait():
    cluster = LoggedCluster("n2", fencing=NO_FENCING)
    outage = cluster.assert_outage_since(cluster.break_by("cut n1 n2\ncut n2 n3"), KEEPALIVE_MS)
    assert long_parts(outage) == {"detection": 1, "waiting": 6, "starting": 2}


@pytest.mark.heavy
def test_an_outage_has_no_duration_until_the_service_runs_again():
    cluster = LoggedCluster("n2")
    began_ms = cluster.break_by("repair\nagent web fails on start\npower off n2")
    assert cluster.outage().duration_ms is None
    cluster.break_by("repair\nclean up web on n1")
    assert long_parts(cluster.assert_outage_since(began_ms, KEEPALIVE_MS))["waiting"] > 50


@pytest.mark.heavy
def test_the_loss_of_an_empty_node_is_no_outage_of_a_service():
    cluster = LoggedCluster("n1")
    cluster.run("configure\n  location power fence inf: n1\nrun until idle")
    cluster.break_by("power off n3")
    outage = cluster.outage()
    assert (outage.has_starts, long_parts(outage)) == (False, {"detection": 1, "fencing": 3})
