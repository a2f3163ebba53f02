# SPDX-License-Identifier: GPL-2.0-or-later
"""One sender whose peer says nothing: when it repeats, and how much it keeps. Whole groups are in tests/sim."""

from __future__ import annotations

import pytest

from ha.ccm.core.context import Context
from ha.ccm.core.multicast import MAX_REPEAT_MS, REPEAT_MS, TIMER, Multicaster
from ha.ccm.msg import CastsTaken, Member, Multicast, NodeList, View, ViewId


def install(sender: Multicaster, instance: int) -> None:
    view = View(ViewId(instance, "ccm"), (Member("a", 1), Member("b", 1)), quorate=True)
    sender.context.save(view=view, promised=instance)


def say(sender: Multicaster, size_bytes: int = 1) -> None:
    sender.submit("attrd", Multicast(to_module="attrd", body=bytes(size_bytes)))
    sender.advance()


@pytest.fixture
def sender() -> Multicaster:
    context = Context(node="a", node_list=NodeList({"a": 1, "b": 1}), has_tie_breaker=False)
    context.incarnation, context.in_force = "ccm", True
    sender = Multicaster(context)
    install(sender, 1)
    return sender


@pytest.mark.parametrize("end", ["another view", "acknowledged"])
def test_backing_off_ends_with_its_cause(sender: Multicaster, end: str) -> None:
    context = sender.context
    say(sender)
    while context.armed[TIMER] - context.now < MAX_REPEAT_MS:
        context.now = context.armed.pop(TIMER)
        sender.fired()
    if end == "another view":
        install(sender, 2)
    else:
        sender.taken("b", CastsTaken(view=ViewId(1, "ccm"), stream="ccm", last=1))
    say(sender)
    assert context.armed[TIMER] - context.now == REPEAT_MS
