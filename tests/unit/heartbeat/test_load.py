# SPDX-License-Identifier: GPL-2.0-or-later
"""What a burst of messages costs in packets and retransmissions."""

from __future__ import annotations

import random
import zlib

import msgspec
import pytest

from ha.heartbeat.core import pacing
from ha.heartbeat.core.incoming import Incoming, Violation
from ha.heartbeat.core.outgoing import MAX_UNANSWERED, Outgoing
from ha.heartbeat.model import batch
from ha.heartbeat.model.stream import LAZY_ACK_MS, Chunk, Frame
from ha.heartbeat.msg import Backlog
from tests.unit.heartbeat.wire_world import Weather, World

MIB = 1024 * 1024


def settled(names="ab", **how):
    world = World(list(names), **how)
    world.start(modules=("ccm", "cib", "crmd"))
    world.run(1_000)
    world.packets = 0
    return world


def result(number):
    """Return 500 bytes that resemble an operation's entry in the CIB."""
    entry = f'<lrm_rsc_op id="r{number}_last_0" operation="monitor" call-id="{number}" rc-code="7" op-status="0"/>'
    return (entry * 6).encode()[:500]


def test_a_burst_of_short_messages_takes_few_packets():
    world = settled()
    bodies = [result(number) for number in range(1_000)]
    for body in bodies:
        world.transmit("a", "b", body)
    world.run(100)
    assert world.hosts["b"].bodies("cib", "a") == bodies
    assert world.packets < 40


def test_a_steady_stream_shares_packets():
    world = settled()
    for number in range(1_000):
        world.transmit("a", "b", result(number))
        world.run(number % 2)
    world.run(20)
    assert len(world.hosts["b"].bodies("cib", "a")) == 1_000
    assert world.packets < 250


def test_requests_and_replies_are_not_delayed():
    world = settled()
    for number in range(1, 200):
        for here, there in ("ab", "ba"):
            world.transmit(here, there, b"commit")
            world.transmit(here, there, b"propose")
            world.run(1)
            assert len(world.hosts[there].bodies("cib", here)) == 2 * number


def test_a_late_reply_carries_the_acknowledgement():
    world = settled(config="keepalive 10\ndeadtime 60")
    for _ in range(10):
        for here, there in ("ab", "ba"):
            world.transmit(here, there, b"x")
            world.run(LAZY_ACK_MS - 5)
    world.run(500)
    assert world.packets == 20 + 1


@pytest.mark.parametrize(("module", "within_ms"), [("ccm", 45), ("crmd", 45 + LAZY_ACK_MS)])
def test_a_lost_message_is_resent_soon(module, within_ms):
    world = settled()
    world.transmit("a", "b", b"acknowledged lazily")
    world.cut.add(("a", "b"))
    world.transmit("a", "b", b"lost", module=module, to=module)
    world.cut.clear()
    world.run(within_ms)
    assert world.hosts["b"].bodies(module, "a") == [b"lost"]


def test_a_membership_message_overtakes_a_burst():
    world = settled()
    for number in range(100):
        world.transmit("a", "b", result(number))
    world.transmit("a", "b", b"view", module="ccm", to="ccm")
    world.run(1)
    assert world.hosts["b"].bodies("ccm", "a") == [b"view"]
    assert len(world.hosts["b"].bodies("cib", "a")) == MAX_UNANSWERED


def test_a_long_message_is_compressed():
    world = settled()
    body = b"".join(result(number) for number in range(4_000))
    world.transmit("a", "b", body)
    world.run(200)
    assert world.hosts["b"].bodies("cib", "a") == [body]
    assert world.packets < len(body) / 1200 / 10


def test_all_peers_share_one_budget_evenly_and_short_messages_pass():
    world = settled("abcd")
    body = random.Random(1).randbytes(MIB)
    world.transmit("a", None, body)
    world.run(200)
    granted = (pacing.BURST_GRANTS + 200 // pacing.GRANT_MS) * pacing.GRANT_PACKETS
    sent = [world.hosts["a"].core.peers.nodes[name].association.outgoing.next_number for name in "bcd"]
    assert 0.8 * granted < sum(sent) < 1.05 * granted
    assert min(sent) > max(sent) / 2
    world.transmit("a", "d", b"stop", module="crmd", to="crmd")
    world.run(1)
    assert world.hosts["d"].bodies("crmd", "a") == [b"stop"]
    world.run(1_000)
    assert all(host.bodies("cib", "a") == [body] for host in world.hosts.values())


def test_a_silent_peer_is_sent_two_chunks_per_timeout():
    outgoing = Outgoing(fragment_bytes=1200, max_repeat_ms=250)
    outgoing.submit(Frame("message", "cib", "cib", bytes(40 * 1200)))
    assert len(outgoing.due(0)) == 40
    resent = [(now, piece.number) for now in range(1, 500) for piece, _ in outgoing.due(now)]
    assert resent == [(now, number) for now in (20, 60, 140, 300) for number in (1, 40)]


def test_the_answer_to_a_timeout_repairs_a_lost_window():
    world = settled()
    body = random.Random(1).randbytes(40 * 1200)
    world.cut.add(("a", "b"))
    world.transmit("a", "b", body)
    world.cut.clear()
    assert world.run_until(lambda: world.hosts["b"].bodies("cib", "a"), 1_000) < 40


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("fragment_bytes", [1200, 32768])
@pytest.mark.parametrize("seed", range(4))
def test_any_mix_of_messages_arrives_once_and_in_order(seed, fragment_bytes):
    dice = random.Random(seed)
    world = settled(seed=seed, config=f"fragment_size {fragment_bytes}\ndeadtime 10")
    world.weather = Weather(loss=0.1, doubling=0.1, delay_ms=(1, 10))
    sizes = [0, 1, 500, 500, 500, fragment_bytes, fragment_bytes + 1, batch.MAX_DATA_BYTES, 70_000]
    sent = {"cib": [], "crmd": []}
    for _ in range(120):
        module, to, size = dice.choice(list(sent)), dice.choice(list(sent)), dice.choice(sizes)
        body = dice.randbytes(size) if dice.random() < 0.2 else dice.randbytes(1) * size
        sent[module].append((to, body))
        world.transmit("a", "b", body, module=module, to=to)
        world.run(dice.choice([0, 0, 0, 5]))
    world.run(5_000)
    for module, messages in sent.items():
        assert [(to, each.body) for to, each in world.hosts["b"].delivered if each.from_module == module] == messages
    assert world.hosts["a"].core.peers.nodes["b"].association.outgoing.queued_bytes == 0
    assert world.hosts["b"].core.peers.nodes["a"].association.incoming.waiting_bytes == 0


def plain(*parts):
    return batch.PLAIN + msgspec.msgpack.encode(parts)


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"\2",
        batch.PLAIN + b"\xc1",
        batch.ZLIB + b"not zlib",
        batch.ZLIB + zlib.compress(plain(("cib", b"x", True))[1:])[:-1],
        batch.ZLIB + zlib.compress(plain(("cib", bytes(MIB), True))[1:]),
        plain(("no such name", b"x", True)),
        plain(*[("cib", b"", True)] * (batch.MAX_PARTS + 1)),
        plain(("cib", b"x", False), ("crmd", b"x", True)),
        plain(("cib", b"", False)),
    ],
    ids=range(10),
)
def test_a_malformed_batch_is_a_protocol_violation(body):
    with pytest.raises(Violation):
        Incoming().receive(Chunk(1, 1, 1, 1, 0, "batch", "cib", "", 0, False, body), 0)


def report_backlog(world, congested):
    world.say("b", "cib", Backlog(congested=congested))
    world.run(5)


@pytest.mark.parametrize("end", ["catches up", "is replaced"])
def test_messages_for_a_congested_worker_wait_at_their_sender(end):
    world = settled()
    report_backlog(world, congested=True)
    bodies = [result(1), bytes(MIB), result(2)]
    for body in bodies:
        world.transmit("a", "b", body)
    world.transmit("a", "b", b"stop", module="crmd", to="crmd")
    world.run(3_000)
    assert [each.body for _, each in world.hosts["b"].delivered] == [b"stop"]
    if end == "catches up":
        report_backlog(world, congested=False)
    else:
        world.lose("b", "cib")
        world.connect("b", "cib")
    world.run(100)
    assert world.hosts["b"].bodies("cib", "a") == bodies


def test_a_restarted_peer_learns_of_a_congested_worker():
    world = settled()
    report_backlog(world, congested=True)
    world.kill("a")
    world.start("a")
    world.run(500)
    world.transmit("a", "b", b"later")
    world.run(100)
    assert world.hosts["b"].bodies("cib", "a") == []
    report_backlog(world, congested=False)
    assert world.hosts["b"].bodies("cib", "a") == [b"later"]
