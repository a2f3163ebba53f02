# SPDX-License-Identifier: GPL-2.0-or-later
"""The window and the batches of one peer: what is sent when, and what is sent again."""

from ha.crm.core.member.context import Context, Settings
from ha.crm.core.member.window import WINDOW, Window
from ha.crm.msg import MAX_BATCH, Batch, OrderSeen, Ping, Pong
from ha.lib.machine import Send


def context_with_peer():
    context = Context(Settings(node="n1", nodes=("n1", "n2"), deadtime_ms=1_000, initdead_ms=1_000))
    context.batches.set_reader("n2", True)
    return context


def window_of(context, count):
    window = Window(context, "timer")
    for number in range(count):
        window.add(number, number)
    return window


def messages(context):
    return [effect.message for effect in context.take() if isinstance(effect, Send)]


def test_an_acknowledgement_makes_room_for_the_next_item():
    window = window_of(context_with_peer(), WINDOW + 5)
    assert window.take_sendable() == list(range(WINDOW))
    assert window.take_sendable() == []
    window.remove(3)
    window.remove(WINDOW)
    assert window.take_sendable() == [WINDOW + 1]


def test_an_item_in_flight_is_not_queued_again():
    window = window_of(context_with_peer(), 1)
    window.take_sendable()
    window.add(0, 0)
    assert window.take_sendable() == []


def test_items_are_resent_in_order_only_after_the_pong():
    context = context_with_peer()
    window = window_of(context, 3)
    window.take_sendable()
    window.on_timer("n2")
    (ping,) = messages(context)
    window.on_pong(Pong(serial=ping.serial + 1))
    assert window.take_sendable() == []
    window.add(3, 3)
    window.on_pong(Pong(serial=ping.serial))
    assert window.take_sendable() == [0, 1, 2, 3]
    window.on_pong(Pong(serial=ping.serial))
    assert window.take_sendable() == []


def test_a_pong_after_the_acknowledgement_resends_nothing():
    context = context_with_peer()
    window = window_of(context, 2)
    window.take_sendable()
    window.on_timer("n2")
    (ping,) = messages(context)
    window.remove(0)
    window.on_pong(Pong(serial=ping.serial))
    assert window.take_sendable() == []


def test_a_peer_that_makes_progress_gets_no_ping():
    context = context_with_peer()
    window = window_of(context, 2)
    window.take_sendable()
    window.remove(0)
    window.on_timer("n2")
    assert messages(context) == []


def test_no_message_overtakes_a_held_batch():
    context = context_with_peer()
    held = [OrderSeen(transition_key="1"), OrderSeen(transition_key="2")]
    for message in held:
        context.send_in_batch("n2", message)
    context.batches.finish_step(hold_ms=250)
    assert messages(context) == []
    context.send_to_peer("n2", Ping(serial=1))
    assert messages(context) == [Batch(messages=held), Ping(serial=1)]


def test_a_full_batch_does_not_wait():
    context = context_with_peer()
    for number in range(MAX_BATCH + 1):
        context.send_in_batch("n2", OrderSeen(transition_key=str(number)))
    assert [len(batch.messages) for batch in messages(context)] == [MAX_BATCH]
