# SPDX-License-Identifier: GPL-2.0-or-later
"""The simulated corosync behaves as the real one does, seen by a client that only records its callbacks."""

from __future__ import annotations

from ha.corosync.model import api
from ha.lib.machine import Execute, Finished, Started
from ha.sim.cluster import Cluster
from ha.sim.rings import service
from ha.sim.stack import MEDIA, corosync_settings
from ha.sim.workers import WorkerKind
from ha.sim.world import Stack, World


class Recorder:
    def __init__(self):
        self.callbacks = []
        self.accepted = []

    def step(self, event, now):
        match event:
            case Started():
                return [Execute("connect", api.Connect("group", follows_quorum=True))]
            case Finished("connect" | "listen", outcome):
                self.callbacks += outcome if isinstance(outcome, tuple) else ()
                return [Execute("listen", api.Listen())]
            case Finished("send", api.Accepted(count)):
                self.accepted.append(count)
        return []


class Hosts:
    """Token + consensus is one second."""

    def __init__(self, count, seed=1, **options):
        self.names = [f"n{number}" for number in range(1, count + 1)]
        stack = Stack((WorkerKind("ccm", lambda setup: Recorder(), deadline_ms=60_000),))
        self.world = World(stack, self.names, seed=seed)
        service.install(self.world, corosync_settings(tuple(self.names), options), MEDIA[:1])
        self.corosync, self.cluster = service.corosync_of(self.world), Cluster(self.world)

    def settled(self):
        self.cluster.start(self.names)
        self.world.run_for(3_000)
        for name in self.names:
            self.client(name).callbacks.clear()
        return self

    def client(self, name):
        return self.cluster.process(name, "ccm").machine

    def seen(self, name, kind=object):
        return [callback for callback in self.client(name).callbacks if isinstance(callback, kind)]

    def send(self, name, data):
        process = self.cluster.process(name, "ccm")
        process.running["send"] = request = api.SendPieces((data,))
        self.world.execute(process, "send", request)
        self.world.run_for(10)
        return process.machine.accepted[-1]

    def isolate(self, name):
        for other in self.names:
            if other != name:
                self.cluster.cut(name, other)


def test_a_partition_gives_no_warning_and_its_messages_come_with_the_next_ring():
    hosts = Hosts(3).settled()
    hosts.isolate("n3")
    hosts.world.run_for(100)
    assert hosts.send("n1", b"meanwhile") == 1
    hosts.world.run_for(850)
    assert hosts.seen("n1") == hosts.seen("n3") == []
    hosts.world.run_for(200)
    ordered = [type(each) for each in hosts.seen("n2") if not isinstance(each, api.QuorumChanged)]
    assert ordered == [api.GroupChanged, api.RingChanged, api.Delivered]
    assert hosts.seen("n3", api.Delivered) == []
    (ours,), (theirs,) = hosts.seen("n1", api.QuorumChanged), hosts.seen("n3", api.QuorumChanged)
    assert (ours.is_quorate, theirs.is_quorate) == (True, False)
    assert ours.ring != theirs.ring
    assert ours.ring.sequence == theirs.ring.sequence


def test_the_quorum_callback_comes_before_or_after_the_ring():
    last = set()
    for seed in range(20):
        hosts = Hosts(3, seed).settled()
        hosts.cluster.power_off("n3")
        hosts.world.run_for(2_000)
        last.add(type(hosts.seen("n1")[-1]))
    assert last == {api.RingChanged, api.QuorumChanged}


def test_a_killed_client_leaves_without_a_new_ring():
    hosts = Hosts(3).settled()
    hosts.cluster.kill("n2", "ccm")
    hosts.world.run_for(3_000)
    down, joined = hosts.seen("n1")
    assert [reason for _, reason in down.left] == ["process down"]
    assert [process.node_id for process in joined.joined] == [2]


def test_messages_wait_for_a_stopped_client():
    hosts = Hosts(2).settled()
    hosts.cluster.freeze("n2", "ccm")
    sent = [data for data in (b"1", b"2", b"3") if hosts.send("n1", data)]
    hosts.world.run_for(7_000)
    hosts.cluster.thaw("n2", "ccm")
    hosts.world.run_for(10)
    assert [each.data for each in hosts.seen("n2")] == [each.data for each in hosts.seen("n1")] == sent != []


def test_a_restarted_corosync_disconnects_its_client_and_makes_one_new_ring():
    hosts = Hosts(3).settled()
    hosts.corosync.kill("n3")
    hosts.corosync.start("n3")
    hosts.world.run_for(500)
    assert [type(each) for each in hosts.seen("n3")] == [api.Disconnected]
    assert [each.node_ids for each in hosts.seen("n1", api.RingChanged)] == [(1, 2, 3)]


def test_ring_sequences_can_start_again():
    hosts, sequences = Hosts(1), []
    for _ in range(20):
        hosts.cluster.start(["n1"])
        hosts.world.run_for(100)
        sequences.append(hosts.seen("n1", api.RingChanged)[0].ring.sequence)
        hosts.cluster.power_off("n1")
    assert sequences != sorted(sequences)


def test_two_node_waits_for_all_and_then_gives_quorum_to_both_halves():
    hosts = Hosts(2)
    hosts.cluster.start(["n1"])
    hosts.world.run_for(5_000)
    assert not hosts.corosync.is_quorate("n1")
    hosts.settled().isolate("n1")
    hosts.world.run_for(2_000)
    for name in hosts.names:
        assert [(len(each.node_ids), each.is_quorate) for each in hosts.seen(name, api.QuorumChanged)] == [(1, True)]


def test_with_a_qdevice_the_loser_gets_its_verdict_seconds_after_the_winner():
    hosts = Hosts(2, qdevice="yes").settled()
    hosts.world.register.unreachable.add("n1")
    hosts.isolate("n1")
    hosts.world.run_for(4_000)
    assert [each.is_quorate for each in hosts.seen("n2", api.QuorumChanged)] == [True]
    assert hosts.seen("n1", api.QuorumChanged) == []
    assert hosts.send("n1", b"try again") == 0
    hosts.world.run_for(6_000)
    assert [each.is_quorate for each in hosts.seen("n1", api.QuorumChanged)] == [False]


def test_a_thawed_node_claims_quorum_for_two_seconds_and_then_the_others_leave_and_join():
    hosts = Hosts(3).settled()
    hosts.world.nodes["n1"].pause()
    hosts.world.run_for(11_000)
    hosts.world.nodes["n1"].resume()
    hosts.world.run_for(1_900)
    assert hosts.seen("n1") == []
    hosts.world.run_for(1_000)
    left, joined = hosts.seen("n1", api.GroupChanged)
    assert [process for process, _ in left.left] == list(joined.joined) != []
    assert [each.is_quorate for each in hosts.seen("n1", api.QuorumChanged)] == [True]


def test_corosyncs_without_clients_vote():
    hosts = Hosts(3)
    hosts.cluster.start(["n1"])
    hosts.cluster.start(["n2"], starts_workers=False)
    hosts.world.run_for(2_000)
    assert hosts.seen("n1", api.QuorumChanged)[-1].is_quorate
    assert len(hosts.seen("n1", api.GroupChanged)[-1].members) == 1
