# SPDX-License-Identifier: GPL-2.0-or-later
"""The simulated pacemaker-remoted and TCP show the behaviour that makes remote nodes hard, and the checkers see it."""

from __future__ import annotations

import pytest

from ha.lrm.msg import Resource
from ha.remote.model import frames, protocol
from ha.remote.model.protocol import Exec, Executed, NewClient, Poke, Register, RegisterResource
from ha.sim.agents import AgentCall, Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import ConfigurationError
from ha.sim.remote import tcp
from ha.sim.remote.hosts import add_guest, add_remote_host
from ha.sim.stack import make_world
from ha.sim.world import Violation

START = Exec(resource_id="web", action="start", timeout_ms=20_000)
PROBE = Exec(resource_id="web", action="monitor", timeout_ms=20_000)
MONITOR = Exec(resource_id="web", action="monitor", interval_ms=1_000, timeout_ms=20_000)


@pytest.fixture
def world():
    world = make_world(["n1", "n2"], {}, 1)
    add_remote_host(world, "r1")
    Cluster(world).start(["n1", "n2"], starts_workers=False)
    Cluster(world).start(["r1"])
    world.run_for(2_000)
    return world


class Client:
    def __init__(self, world, node):
        self.world, self.decoder = world, frames.Decoder()
        self.socket, accepted = tcp.connect(world, world.nodes[node], world.computers["r1"])
        world.computers["r1"].daemon.accept(accepted)
        self.send(Register(node), RegisterResource(Resource("web", "ocf", "Dummy", "heartbeat")))

    def send(self, *requests):
        for request in requests:
            self.socket.write(b"".join(frames.encode(protocol.encode(request, 1), 1)))
        self.world.run_for(100)

    def received(self, kind):
        messages = map(protocol.decode, self.decoder.feed(self.socket.read()))
        return [message for message in messages if isinstance(message, kind)]

    def results(self):
        return [(result.rc, result.status) for result in self.received(Executed)]


def test_a_start_outlives_its_client_and_a_probe_waits_for_it(world):
    world.misbehaviours.append(Misbehaviour("slow", "web", "start", extra_ms=5_000))
    first = Client(world, "n1")
    first.send(START)
    first.socket.close()
    second = Client(world, "n2")
    second.send(PROBE)
    assert second.results() == []
    world.run_for(5_000)
    assert second.results() == [(0, "done")]


def test_a_monitor_reports_changes_only_and_ends_with_the_last_client(world):
    host, first = world.computers["r1"], Client(world, "n1")
    first.send(START, MONITOR)
    world.run_for(5_000)
    assert first.results() == [(0, "done"), (0, "done")]
    second = Client(world, "n2")
    assert first.received(NewClient) == [NewClient()]
    first.socket.close()
    host.agents.break_resource("web")
    world.run_for(5_000)
    assert second.results() == [(7, "done")]
    second.socket.close()
    world.run_for(10)
    assert host.daemon.executor.recurring == {}


def test_a_connection_stays_half_open_until_data_meets_the_rebooted_host(world):
    client = Client(world, "n1")
    world.computers["r1"].power_cycle("test")
    world.run_for(60_000)
    assert not client.socket.has_ended
    client.send(Poke())
    assert client.socket.has_ended


@pytest.mark.parametrize(("ending", "places"), [("close", {"web": ["r1"]}), ("abort", {})])
def test_a_request_arrives_after_a_partition_unless_its_socket_was_aborted(world, ending, places):
    client, cluster = Client(world, "n1"), Cluster(world)
    cluster.cut("n1", "r1")
    client.send(START)
    getattr(client.socket, ending)()
    world.run_for(10_000)
    assert cluster.places() == {}
    cluster.heal()
    world.run_for(10_000)
    assert cluster.places() == places


def test_the_single_instance_checker_covers_remote_hosts(world):
    Client(world, "n1").send(START)
    with pytest.raises(Violation, match="web starts on n2 while it is started on r1"):
        world.nodes["n2"].agents.run(AgentCall("web", "start", 0, 1_000), lambda outcome: None)


def test_a_guest_runs_as_long_as_its_resource(world):
    add_guest(world, "g1", "vm")
    world.nodes["n1"].agents.run(AgentCall("vm", "start", 0, 1_000), lambda outcome: None)
    world.run_for(2_000)
    assert world.computers["g1"].daemon is not None
    world.nodes["n1"].power_off("test")
    assert (world.computers["g1"].powered, world.computers["g1"].daemon) == (False, None)


def test_a_remote_host_cannot_have_the_name_of_a_node(world):
    with pytest.raises(ConfigurationError, match="n1 exists already"):
        add_remote_host(world, "n1")
