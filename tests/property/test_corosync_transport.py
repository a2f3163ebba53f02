# SPDX-License-Identifier: GPL-2.0-or-later
"""Under random faults the transport on corosync delivers in order and once, and reports every loss."""

import random
from itertools import permutations

import msgspec
import pytest

from ha.corosync.core.pieces import Chunk, encode_piece
from ha.corosync.core.transport import frames
from ha.heartbeat.msg import Backlog
from ha.lib.machine import Connected, Local
from tests.unit.corosync.transport_world import World


def inject_fault(world, chance):
    host = chance.choice(list(world))
    match chance.randrange(7):
        case 0:
            world.kill(host, chance.choice(["process down", "node down"]))
            world.start(host.process.node_id)
        case 1:
            world.disconnect(host)
        case 2:
            host.losses = chance.randint(1, 3)
        case 3:
            host.room = chance.choice([0, 2, None])
        case 4:
            host.tell("cib", Backlog(congested=chance.random() < 0.5))
        case 5:
            host.step(Connected(Local("cib")))
        case 6:
            world.new_ring()


def repair(world):
    for host in world:
        host.room, host.losses = None, 0
        host.tell("cib", Backlog(congested=False))
    world.run(1_000)
    world.new_ring()
    world.run(1_000)


@pytest.mark.heavy_repeats("0", "1", "2", "3", "4")
@pytest.mark.parametrize("seed", range(60))
def test_messages_arrive_in_order_or_their_loss_is_reported_afterwards(seed):
    chance, world, sent = random.Random(seed), World(), []
    for number in range(150):
        sender, to_node = chance.choice(list(world)), chance.choice(["n1", "n2", "n3", None])
        body = b"%04d" % number + bytes(chance.choice([0, 0, 0, 9_000, 300_000]))
        sender.transmit(to_node, body)
        sent += [
            (sender, host, body, len(sender.seen(host.name)))
            for host in world
            if host is not sender and to_node in (None, host.name)
        ]
        if chance.random() < 0.05:
            inject_fault(world, chance)
        for _ in range(chance.randrange(12)):
            chance.choice(list(world)).advance()
        if chance.random() < 0.1:
            world.run(chance.choice([10, 300]))
    repair(world)
    for sender, host in permutations(world, 2):
        seen = host.seen(sender.name)
        numbers = [body[:4] for body in seen if isinstance(body, bytes)]
        assert numbers == sorted(set(numbers))
        assert [status for status in seen if isinstance(status, str)][-1] == "up"
    for sender, host, body, position in sent:
        if sender in world and host in world and body not in host.seen(sender.name):
            assert "up" in sender.seen(host.name)[position:], f"{body[:4]} to {host.name} was lost silently"


def garbage(chance, serial):
    headers = [frames.Hello("b", asks=True), frames.Data("cib", "heartbeat"), frames.ModuleUp("cib", 1)]
    frame = bytearray(frames.encode_frame(chance.choice(headers), msgspec.msgpack.encode({"t": "heartbeat.Inquiry"})))
    for _ in range(chance.randrange(3)):
        frame[chance.randrange(len(frame))] = chance.randrange(256)
    total, offset = len(frame) + chance.choice([0, 0, 0, 5, 1 << 31]), chance.choice([0, 0, 0, 5])
    piece = encode_piece(serial, [Chunk(0, chance.randrange(3), total, offset, bytes(frame))])
    return chance.choice([piece, piece, piece[: chance.randrange(len(piece))], chance.randbytes(chance.randrange(60))])


@pytest.mark.parametrize("seed", range(10))
def test_messages_flow_again_after_garbage_from_the_group(seed):
    chance = random.Random(seed)
    n1, n2 = world = World(2)
    for serial in range(500):
        world.multicast(n2.process, garbage(chance, serial))
        world.run(5)
    repair(world)
    n1.transmit("n2", b"question")
    n2.transmit("n1", b"answer")
    world.run()
    assert (n1.seen("n2")[-2:], n2.seen("n1")[-2:]) == (["up", b"answer"], ["up", b"question"])
