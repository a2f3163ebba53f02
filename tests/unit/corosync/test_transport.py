# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker heartbeat on corosync: delivery, the evidence of losses, and the answers to clients."""

import random

import pytest
from msgspec.structs import replace

from ha.corosync.core import pieces, send_queue
from ha.corosync.core.transport.frames import Data, encode_frame
from ha.corosync.model import api
from ha.corosync.model.settings import Node
from ha.heartbeat import msg
from ha.heartbeat.core.incoming import MAX_FRAME_BYTES
from ha.lib.log_events import NodeDead
from ha.lib.machine import Connected, Local, Lost
from tests.unit.corosync.transport_world import World

LONG = random.Random(1).randbytes(2_000_000)


def events(host):
    return [note.event for note in host.notes if note.event]


def test_a_message_reaches_only_its_recipient_and_a_broadcast_reaches_everyone():
    n1, n2, n3 = world = World()
    n1.transmit("n2", b"one")
    n1.transmit(None, b"all")
    world.run()
    assert (n1.seen("n1"), n2.seen("n1"), n3.seen("n1")) == ([b"all"], ["up", b"one", b"all"], ["up", b"all"])


def test_the_own_node_is_served_without_corosync():
    n1, _ = world = World(2, is_running=False)
    n1.transmit("n1", b"own")
    n1.transmit(None, b"all")
    world.run(5_000)
    assert n1.seen("n1") == [b"own", b"all"]
    assert n1.states() == {"n1": "init"}
    assert [note.text for note in n1.notes] == ["corosync is not running"]
    world.is_running = True
    world.run()
    assert n1.states() == {"n1": "active", "n2": "active"}


def test_the_largest_message_arrives_and_a_larger_one_is_rejected():
    n1, n2 = world = World(2)
    n1.transmit("n2", bytes(MAX_FRAME_BYTES + 1))
    n1.transmit("n2", bytes(MAX_FRAME_BYTES))
    world.run()
    assert [len(body) for body in n2.seen("n1")[1:]] == [MAX_FRAME_BYTES]
    assert "too large" in n1.notes[-1].text


@pytest.mark.parametrize(("to_node", "module"), [("n3", "cib"), ("n2", "crmd"), (None, "cib")])
def test_a_short_message_overtakes_a_long_one_for_another_node_or_module(to_node, module):
    n1, n2, n3 = world = World()
    n1.transmit("n2", LONG)
    n1.transmit(to_node, b"short", module)
    n1.room = 1
    world.run()
    assert b"short" in (n2 if to_node == "n2" else n3).seen("n1", module)
    assert n2.seen("n1") == ["up"]
    n1.room = None
    world.run()
    assert n2.seen("n1")[:2] == ["up", LONG]


def test_a_long_broadcast_is_multicast_once_and_is_not_overtaken():
    n1, n2, _ = world = World()
    n1.transmit(None, LONG)
    n1.transmit("n2", b"short")
    world.run()
    assert n2.seen("n1") == ["up", LONG, b"short"]
    assert sum(world.pieces) < 1.01 * len(LONG)


def test_a_burst_of_short_messages_shares_pieces():
    n1, n2 = world = World(2)
    world.pieces.clear()
    bodies = [b"%d" % number for number in range(1_000)]
    for body in bodies:
        n1.transmit("n2", body)
    world.run()
    assert n2.seen("n1") == ["up", *bodies]
    assert len(world.pieces) <= 3


def test_the_restart_of_a_transport_is_evidence_of_a_loss_and_no_death():
    n1, n2 = world = World(2)
    world.kill(n2)
    world.run(100)
    n1.transmit("n2", b"lost")
    n2 = world.start(2)
    world.run(10_000)
    assert (n1.seen("n2"), n2.seen("n1")) == (["up", "down", "up"], ["up"])
    assert events(n1) == []


def test_a_loss_at_the_end_of_a_ring_is_reported_on_both_nodes():
    n1, n2, n3 = world = World()
    n2.losses = 1
    n1.transmit("n2", b"lost")
    world.new_ring()
    world.run()
    assert n1.seen("n2") == n2.seen("n1") == ["up", "down", "up"]
    assert n1.seen("n3") == n3.seen("n1") == ["up"]


def test_a_full_queue_is_dropped_and_reported_on_both_nodes(monkeypatch):
    monkeypatch.setattr(send_queue, "MAX_QUEUED_BYTES", 3_000_000)
    n1, n2, n3 = world = World()
    for _ in range(2):
        n1.transmit("n2", LONG)
    n1.transmit("n3", LONG)
    world.run()
    assert n1.seen("n2") == n2.seen("n1") == ["up", "down", "up"]
    assert n3.seen("n1") == ["up", LONG]


def test_a_disconnection_is_reported_although_its_frame_is_dropped_with_a_full_queue(monkeypatch):
    monkeypatch.setattr(send_queue, "MAX_QUEUED_BYTES", 3_000_000)
    n1, n2 = world = World(2)
    n1.transmit("n2", LONG)
    n1.step(Lost(Local("cib")))
    n1.transmit("n2", LONG, "crmd")
    world.run()
    assert n2.seen("n1") == ["up", "down"]


def test_incomplete_messages_have_a_limit():
    partial = pieces.Reassembly()
    for number in range(pieces.MAX_PARTIAL_MESSAGES):
        assert partial.add(pieces.Chunk(0, number, 3, 0, b"a"), room=1) is None
    with pytest.raises(pieces.PieceError, match="too many"):
        partial.add(pieces.Chunk(0, 9_999, 3, 0, b"a"), room=1)
    with pytest.raises(pieces.PieceError, match="too many"):
        partial.add(pieces.Chunk(0, 0, 3, 1, b"a"), room=0)
    assert partial.size == pieces.MAX_PARTIAL_MESSAGES - 1


def test_messages_wait_for_a_worker_that_restarts():
    n1, n2 = world = World(2)
    n2.step(Lost(Local("cib")))
    n1.transmit("n2", b"held")
    world.run()
    n2.step(Connected(Local("cib")))
    world.run()
    assert (n1.seen("n2"), n2.seen("n1")) == (["up", "down", "up"], ["up", "up", b"held"])


def test_the_sender_keeps_the_messages_for_a_congested_worker():
    n1, n2, n3 = world = World()
    n2.tell("cib", msg.Backlog(congested=True))
    world.run()
    n1.transmit(None, b"all")
    n1.transmit("n2", b"other", "crmd")
    world.run()
    assert (n2.seen("n1"), n2.seen("n1", "crmd"), n3.seen("n1")) == (["up"], ["up", b"other"], ["up", b"all"])
    n2.tell("cib", msg.Backlog(congested=False))
    world.run()
    assert n2.seen("n1") == ["up", b"all"]


def test_a_lost_node_is_logged_and_every_witness_explains_it():
    n1, _, n3 = world = World()
    world.kill(n3, "node down")
    world.run()
    assert events(n1) == [NodeDead("n3", was_up=True, shut_down=False, silent_ms=2200, is_estimate=True)]
    assert n1.seen("n3") == ["up", "down"]
    answer = n1.ask(msg.GetAccusations(node="n3"))
    assert [(line.accuser, line.node) for line in answer.lines] == [("n1", "n3"), ("n2", "n3")]
    assert (answer.known["n3"], answer.silent) == ("dead", [])


def test_a_node_whose_transport_stays_away_is_dead_after_a_deadtime():
    n1, n2 = world = World(2)
    world.kill(n2)
    world.run(world.settings.deadtime_ms - 1)
    assert n1.states()["n2"] == "active"
    world.run(1)
    assert (n1.states()["n2"], n1.seen("n2")) == ("dead", ["up", "down"])


def test_a_node_on_which_nothing_runs_has_left():
    n1, n2 = world = World(2)
    n2.tell("crmd", msg.NothingRuns())
    world.run()
    world.kill(n2)
    world.run(10_000)
    assert events(n1) == [NodeDead("n2", was_up=True, shut_down=True)]


def test_ccm_is_sent_the_latest_report_of_the_crmd_when_it_connects():
    (n1,) = World(1)
    n1.tell("crmd", msg.NothingRuns())
    n1.step(Connected(Local("ccm")))
    assert n1.sent[-1] == ("ccm", msg.NothingRuns())
    for module in ("crmd", "ccm"):
        n1.sent.clear()
        n1.step(Connected(Local(module)))
        assert n1.sent[-1] == ("ccm", msg.ModuleStatus(node="n1", module="crmd", up=True))


def test_the_loss_of_the_own_corosync_blames_no_other_node():
    n1, _ = world = World(2)
    world.disconnect(n1)
    world.run(100)
    assert n1.states() == {"n1": "init", "n2": "init"}
    world.run(10_000)
    assert (n1.seen("n2"), events(n1)) == (["up", "down", "up"], [])


def test_the_node_lines_follow_the_node_list_and_the_links():
    n1, _, _ = world = World()
    world.links = (api.Link(2, 0, True), api.Link(2, 1, False))
    world.announce(api.SettingsChanged(replace(world.settings, nodes=(*world.settings.nodes[:2], Node("n7", 7)))))
    world.run(2_000)
    answer = n1.ask(msg.GetNodes())
    assert answer.cluster_layer == "corosync"
    assert [(line.node, line.node_id, line.state, line.links) for line in answer.nodes] == [
        ("n1", 1, "active", {}),
        ("n2", 2, "active", {"0": True, "1": False}),
        ("n7", 7, "init", {}),
    ]
    assert [host.ask(msg.GetStrangers()).deleted for host in world] == [False, False, True]


def test_a_piece_of_another_version_is_rejected_with_its_version():
    n1, n2 = world = World(2)
    world.multicast(n2.process, b"\x02" + bytes(40))
    world.run()
    assert any("unknown format version 2" in note.text for note in n1.notes)


def test_the_wire_format_is_stable():
    frame = encode_frame(Data("cib", "cib"), b"body")
    assert frame == b"\x00\x24\x83\xa4type\xa4data\xa6module\xa3cib\xa9to_module\xa3cibbody"
    piece = pieces.encode_piece(7, [pieces.Chunk(to=2, number=3, total=5, offset=1, data=b"ab")])
    assert piece.hex() == "01" + "".join(f"{number:08x}" for number in (7, 2, 3, 5, 1, 2)) + "6162"
