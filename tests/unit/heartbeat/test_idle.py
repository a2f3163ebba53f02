# SPDX-License-Identifier: GPL-2.0-or-later
"""What an idle cluster costs in timers, packets and wake-ups, and that the savings delay no detection."""

from collections import Counter
from itertools import pairwise

import pytest

from ha.heartbeat.io.beat_times import beat_times
from ha.heartbeat.model.ha_cf_parser import parse
from ha.heartbeat.model.ticks import next_tick
from ha.lib.machine import Arm, Disarm, Fired, Wall
from tests.unit.heartbeat.wire_world import WALL_OFFSET_MS, World

KEEPALIVE, DEADTIME = 200, 1000


class Watched(World):
    """Records the steps of node n0, and the timers that they arm or disarm."""

    def __init__(self, size, config=""):
        super().__init__([f"n{number}" for number in range(size)], config)
        self.steps, self.timers = [], Counter()
        for name in self.names:
            self.start(name)
            self.run(37)
        self.run(12_000)
        self.steps.clear()
        self.timers.clear()

    def step(self, name, event):
        effects = super().step(name, event)
        if name == "n0":
            self.steps.append((self.now, event))
            self.timers.update(effect.timer for effect in effects if isinstance(effect, (Arm, Disarm)))
        return effects

    def fired(self):
        return [(at, event.timer) for at, event in self.steps if isinstance(event, Fired)]


@pytest.mark.heavy_repeats
@pytest.mark.parametrize(
    ("size", "config", "keepalive"),
    [(3, "", 200), (16, "", 200), (3, "profile fast", 25), (3, "deadtime 3\ndetector adaptive 1", 200)],
)
def test_an_idle_node_has_one_timer_and_wakes_twice_per_keepalive(size, config, keepalive):
    world = Watched(size, config)
    packets = world.packets
    world.run(20 * keepalive)
    assert world.timers == {"keepalive": 20}
    assert [timer for _, timer in world.fired()] == ["keepalive"] * 20
    assert world.packets - packets == 20 * size
    assert len({at for at, _ in world.steps}) == 2 * 20


@pytest.mark.parametrize("skew_ms", [0, 1, 77, 198, 199])
def test_a_silent_node_is_dead_exactly_at_deadtime_whatever_its_clock_shows(skew_ms):
    world = Watched(3)
    world.step("n1", Wall(WALL_OFFSET_MS + skew_ms))
    world.run(2_000)
    world.kill("n1")
    world.run(2)
    last_heard = world.hosts["n0"].core.peers.nodes["n1"].silence.last_heard
    world.run_until(lambda: world.hosts["n0"].state_of("n1") == "dead", 2 * DEADTIME)
    assert world.now == last_heard + DEADTIME


def test_a_jumping_wall_clock_never_delays_a_keepalive():
    world = Watched(2)
    for jump_ms in (-3_600_001, 1, 199, -199, 86_400_123, -1):
        world.step("n0", Wall(WALL_OFFSET_MS + jump_ms))
        world.run(530)
    times = [at for at, timer in world.fired() if timer == "keepalive"]
    assert max(later - earlier for earlier, later in pairwise(times)) == KEEPALIVE
    assert world.hosts["n1"].state_of("n0") == "active"


@pytest.mark.parametrize(("now", "offset", "tick"), [(1000, 0, 1200), (1199, 0, 1200), (1000, 30, 1170), (0, -30, 30)])
def test_the_next_tick_is_on_the_wall_clock(now, offset, tick):
    assert next_tick(now, offset, 200) == tick


@pytest.mark.parametrize(
    ("config", "interval_ms", "deadline_ms"),
    [("", 205, 333), ("profile fast", 30, 50), ("profile vm", 2000, 5000), ("keepalive 300ms", 133, 333)],
)
def test_apphbd_is_served_with_the_keepalive_if_the_hang_deadline_allows(config, interval_ms, deadline_ms):
    beat = beat_times(parse(f"node a b\nbcast eth0\n{config}\n", "ha.cf").times)
    assert (beat.interval_ms, beat.deadline_ms) == (interval_ms, deadline_ms)
