# SPDX-License-Identifier: GPL-2.0-or-later
"""Replication to slow members: nothing is resent while it may still be queued, and retries back off."""

from collections import Counter

import pytest

from ha.cib.msg import Collect, Fetch, Forward, Have, Propose, Subscribe, Whole
from ha.lib.machine import Local
from tests.unit.cib.world import Node, World


class SlowWorld(World):
    """Links in `stalled` keep their messages queued."""

    def __init__(self):
        self.stalled, self.delivered = set(), Counter()
        super().__init__("n1", "n2", "n3", make=Node)
        self.settle()

    def choices(self):
        return [choice for choice in super().choices() if choice not in self.stalled]

    def happen(self, choice):
        if choice[1]:
            self.delivered[*choice, type(self.links[choice][0])] += 1
        super().happen(choice)

    def form(self, *names):
        self.view(*names)
        self.settle()
        self.delivered.clear()

    def queued(self, link):
        return Counter(map(type, self.links[link]))

    def recover(self):
        self.stalled.clear()
        self.settle(6)
        assert len(self.digests()) == 1


def test_a_slow_member_gets_each_entry_once_and_never_the_whole_cib():
    world = SlowWorld()
    world.form("n1", "n2", "n3")
    world.stalled = {("n1", "n3")}
    requests = [world.option("n1", "a", str(number)) for number in range(5)]
    world.happen(("n1", "n3"))  # n3 has an uncommitted entry, so it keeps reporting its version
    world.settle(15)
    assert world.queued(("n1", "n3")).keys() == {Propose, Collect}
    assert world.queued(("n1", "n3"))[Collect] <= 18
    assert world.delivered["n2", "n1", Have] <= 6
    world.recover()
    assert world.delivered["n1", "n3", Propose] - world.delivered["n1", "n3", Collect] <= 3
    assert not world.delivered["n1", "n3", Whole]
    assert all(world.nodes["n1"].written(request).outcome == "committed" for request in requests)


def test_late_answers_to_repeated_collects_cause_one_whole_cib():
    world = SlowWorld()
    world.form("n1", "n2")
    world.stalled = {("n1", "n3")}
    world.view("n1", "n2", "n3")
    world.settle(10)
    assert 3 <= world.queued(("n1", "n3"))[Collect] <= 7
    world.stalled = {("n3", "n1")}
    world.settle(0)
    world.recover()
    assert world.delivered["n1", "n3", Whole] == 1


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_fetch_is_repeated_only_if_its_answer_is_lost(is_lost):
    world = SlowWorld()
    world.form("n2", "n3")
    world.view("n1", "n2", "n3")
    while not (links := [link for link in world.links if Whole in world.queued(link)]):
        world.happen(world.choices()[0])
    world.stalled = set(links)
    if is_lost:
        world.links[links[0]].clear()
    world.settle(10)
    world.recover()
    assert world.delivered["n1", links[0][0], Fetch] == 1 + is_lost


def test_a_lost_entry_is_resent():
    world = SlowWorld()
    world.form("n1", "n2", "n3")
    request = world.option("n1", "a", "1")
    world.links["n1", "n3"].clear()
    world.settle(1)
    assert world.nodes["n1"].written(request).outcome == "committed"
    assert not world.delivered["n1", "n3", Whole]


def test_a_forwarded_write_is_resent_less_and_less_often():
    world = SlowWorld()
    world.form("n1", "n2", "n3")
    world.stalled = {("n2", "n1")}
    request = world.option("n2", "a", "1")
    world.settle(14)
    assert world.queued(("n2", "n1"))[Forward] == 4
    world.recover()
    assert world.nodes["n2"].written(request).outcome == "committed"


def test_a_subscriber_that_skips_the_status_is_not_sent_it_with_the_whole_cib():
    world = SlowWorld()
    world.form("n1", "n2", "n3")
    world.node_state("n1", "online")
    world.option("n1", "a", "1")
    world.settle()
    node = world.nodes["n2"]
    node.receive(Local("stonithd"), Subscribe(but_status=True))
    assert node.replies[-1].whole.endswith("</configuration><status></status></cib>")
    assert 'name="a"' in node.replies[-1].whole
