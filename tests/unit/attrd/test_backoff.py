# SPDX-License-Identifier: GPL-2.0-or-later
"""attrd asks a slow cib or a slow owner less and less often."""

from collections import Counter

from ha.attrd.msg import Changes
from ha.cib.msg import Write
from ha.lib.machine import Received
from tests.unit.attrd.test_attrd import update
from tests.unit.attrd.world import World


class CountingWorld(World):
    """Counts the requests that reach the cib or an attrd. While `is_slow`, the cib answers none."""

    is_slow = False

    def __init__(self, *names):
        self.received = Counter()
        super().__init__(*names)

    def step(self, name, event):
        if isinstance(event, Received):
            self.received[type(event.message)] += 1
        super().step(name, event)

    def _at_cib(self, name, starts, message):
        self.received[type(message)] += 1
        if not (self.is_slow and isinstance(message, Write)):
            super()._at_cib(name, starts, message)


def test_unanswered_changes_and_writes_back_off_and_still_complete():
    world = CountingWorld("n1", "n2")
    world.start("n1", "n2")
    world.run(1_000)
    world.received.clear()
    world.is_slow = True
    assert world.ask("n1", update("r1", "a", "value++", "n2"), 15_000) is None
    assert world.received[Write] == 5
    assert 5 <= world.received[Changes] <= 9
    world.is_slow = False
    world.run(1_000)
    assert world.written("n2") == {"a": "1"}
    assert world.nodes["n1"].answers[-1].rc == 0
