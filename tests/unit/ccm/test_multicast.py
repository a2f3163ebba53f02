# SPDX-License-Identifier: GPL-2.0-or-later
"""A multicast sender whose peer does not respond: retries and queue limits. Whole groups are in tests/sim."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.ccm.core.context import Context
from ha.ccm.core.multicast import MAX_REPEAT_MS, REPEAT_MS, TIMER, WINDOW_BYTES, Multicaster
from ha.ccm.msg import (
    MAX_MULTICAST_BYTES,
    WINDOW,
    Accept,
    Cast,
    Casts,
    CastsTaken,
    Delivered,
    Member,
    Multicast,
    NodeList,
    View,
    ViewId,
)
from ha.heartbeat.core.incoming import MAX_FRAME_BYTES
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.ipc import codec
from ha.lib.machine import Note, Send


def install(sender: Multicaster, instance: int) -> None:
    view = View(ViewId(instance, "ccm"), (Member("a", 1), Member("b", 1)), quorate=True)
    sender.context.save(view=view, promised=instance)


def say(sender: Multicaster, size_bytes: int = 1) -> None:
    sender.submit("attrd", Multicast(to_module="attrd", body=bytes(size_bytes)))
    sender.advance()


@pytest.fixture
def sender() -> Multicaster:
    context = Context(node="a", node_list=NodeList({"a": 1, "b": 1}), has_tie_breaker=False)
    context.incarnation, context.is_installed = "ccm", True
    sender = Multicaster(context)
    install(sender, 1)
    return sender


@pytest.mark.parametrize("end", ["another view", "acknowledged"])
def test_backoff_is_reset_by_a_new_view_or_an_acknowledgement(sender: Multicaster, end: str) -> None:
    context = sender.context
    say(sender)
    while context.armed[TIMER] - context.now < MAX_REPEAT_MS:
        context.now = context.armed.pop(TIMER)
        sender.on_timer()
    if end == "another view":
        install(sender, 2)
    else:
        sender.on_acknowledged("b", CastsTaken(view=ViewId(1, "ccm"), stream="ccm", last=1))
    say(sender)
    assert context.armed[TIMER] - context.now == REPEAT_MS


def kept(sender: Multicaster) -> tuple[Cast, ...]:
    """Return the multicasts that the sender would include in its Accept."""
    sender.context.save(promised=2)
    delivered = sender.delivered()
    assert delivered is not None
    return delivered.kept


def test_a_multicast_over_the_limit_is_dropped_and_holds_up_no_other(sender: Multicaster) -> None:
    say(sender, MAX_MULTICAST_BYTES + 1)
    say(sender, MAX_MULTICAST_BYTES)
    assert [len(cast.body) for cast in kept(sender)] == [MAX_MULTICAST_BYTES]
    assert [effect.level for effect in sender.context.take() if isinstance(effect, Note)] == ["error"]


def test_a_multicast_that_does_not_fit_into_the_window_waits(sender: Multicaster) -> None:
    say(sender, WINDOW_BYTES - 1)
    say(sender, 2)
    sender.on_acknowledged("b", CastsTaken(view=ViewId(1, "ccm"), stream="ccm", last=1))
    say(sender, MAX_MULTICAST_BYTES)
    assert [len(cast.body) for cast in kept(sender)] == [2]


def test_the_full_windows_of_the_largest_cluster_fit_into_one_accept(sender: Multicaster) -> None:
    for size_bytes in [WINDOW_BYTES // WINDOW] * (WINDOW - 1) + [MAX_MULTICAST_BYTES]:
        say(sender, size_bytes)
    casts = tuple(replace(cast, node="n" * 255, stream="s" * 255) for cast in kept(sender))
    accept = Accept(id=ViewId(2, "ccm"), delivered=Delivered(ViewId(1, "ccm"), {"s" * 255: WINDOW}, casts))
    assert MAX_NODES * len(codec.encode(accept)) <= MAX_FRAME_BYTES


def sent_numbers(sender: Multicaster) -> list[int]:
    messages = [effect.message for effect in sender.context.take() if isinstance(effect, Send)]
    return [cast.number for message in messages if isinstance(message, Casts) for cast in message.casts]


@pytest.mark.parametrize(
    ("answers", "resent"),
    [([1, 2, 3, 4, 5, 5], []), ([1, 2, 2], [3, 4, 5]), ([1, 2, 2, 2, 2], [3, 4, 5]), ([1, 2, 0], [3, 4, 5])],
    ids=["slow", "lost three", "skips several", "restarted"],
)
def test_only_casts_that_a_member_lacks_are_resent(sender: Multicaster, answers: list[int], resent: list[int]) -> None:
    for _ in range(5):
        say(sender)
    sender.context.take()
    sender.on_timer()
    assert sent_numbers(sender) == [5]
    for last in answers:
        sender.on_acknowledged("b", CastsTaken(view=ViewId(1, "ccm"), stream="ccm", last=last))
    assert sent_numbers(sender) == resent
