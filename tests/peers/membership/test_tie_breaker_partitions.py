# SPDX-License-Identifier: GPL-2.0-or-later
"""Partitions of two real nodes whose tie-breaker is a real server: each leaves exactly one node with quorum."""

from __future__ import annotations

import contextlib
import select
import socket
import threading

import pytest

from ha.ccm import proof_file
from ha.ccm.core.flapping import FREE_RETURNS
from ha.ccm.model import load
from ha.shell import durable
from tests.real.membership.test_ccm_attrd import CONFIG, ClusterNode, agreed
from tests.real.membership.test_ccm_tie_breaker import NAMES, start
from tests.real.support import tie_breaker_servers as servers
from tests.real.support.heartbeat_node import HeartbeatNode
from tests.real.support.ports import free_ports
from tests.real.support.waiting import wait_for


class Cable(threading.Thread):
    """Relays the packets between two nodes. A cut drops both directions at once, so both nodes claim together."""

    def __init__(self):
        super().__init__(daemon=True)
        self.node_ports = free_ports(2)
        self.ends = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in NAMES]
        for end in self.ends:
            end.bind(("127.0.0.1", 0))
        self.is_cut = self.is_closed = False

    def media(self, n):
        return [f"bindaddr 127.0.0.1:{self.node_ports[n]}", f"ucast lo 127.0.0.1:{self.ends[n].getsockname()[1]}"]

    def run(self):
        while not self.is_closed:
            for end in select.select(self.ends, [], [], 0.1)[0]:
                packet, other = end.recv(65536), 1 - self.ends.index(end)
                if not self.is_cut:
                    self.ends[other].sendto(packet, ("127.0.0.1", self.node_ports[other]))
        for end in self.ends:
            end.close()


@contextlib.contextmanager
def cluster(folder, directive):
    cable = Cable()
    cable.start()
    config = f"{CONFIG}\ntie_breaker {directive}"
    nodes = [ClusterNode(HeartbeatNode(folder, name, NAMES, cable.media(n), config)) for n, name in enumerate(NAMES)]
    try:
        start(nodes)
        yield nodes, cable
    finally:
        for node in nodes:
            node.kill()
        cable.is_closed = True
        cable.join()


def verdicts(nodes):
    proofs = [proof_file.load(node.root.tie_breaker_proof) for node in nodes]
    return [proof and proof.verdict for proof in proofs]


def quorum_when_alone(nodes):
    """Return each node's quorum once both have views of themselves alone, else None."""
    views = [node.view() for node in nodes]
    return [view.quorate for view in views] if all(view and len(view.members) == 1 for view in views) else None


def is_whole(nodes):
    view = agreed(nodes, set(NAMES))
    return view and all(load(durable.load(node.root.state("ccm"))).synchronized == view.id for node in nodes)


def restart_ccms(nodes):
    """The survivor stays the same. The restart also resets the hold-out of a flapping node, which grows to a minute."""
    before = quorum_when_alone(nodes)
    for node in nodes:
        node.kill_worker("ccm")
        node.start_worker("ccm")
    wait_for(lambda: quorum_when_alone(nodes) == before, "the restarted ccms have the same survivor", 60)


def refusals(nodes):
    return sum(node.heartbeat.said().count("denies quorum to this partition: granted to") for node in nodes)


@contextlib.contextmanager
def etcd(folder):
    with servers.etcd(folder, 3) as (urls, _):
        yield f"etcd {','.join(urls)} 5 key=/ha/test"


@pytest.mark.parametrize("partitions", [2, 50])
@pytest.mark.parametrize("server", [etcd, servers.seaweedfs])
def test_each_partition_has_exactly_one_survivor(short_path, server, partitions):
    with server(short_path / "server") as directive, cluster(short_path, directive) as (nodes, cable):
        wait_for(lambda: verdicts(nodes) == ["proven"] * 2, "both nodes have proven the server", 180)
        for number in range(partitions):
            wait_for(lambda: is_whole(nodes), f"the nodes are one cluster before partition {number}", 120)
            before = refusals(nodes)
            cable.is_cut = True
            wait_for(lambda: any(quorum_when_alone(nodes) or ()), f"partition {number} has a survivor")
            # A refusal is final, so the loser cannot get quorum later either.
            wait_for(lambda n=before: refusals(nodes) > n, f"one node is refused in partition {number}")
            assert sorted(quorum_when_alone(nodes)) == [False, True], f"partition {number}"
            if number % FREE_RETURNS == 1:
                restart_ccms(nodes)
            cable.is_cut = False


def test_apache_webdav_grants_no_quorum(short_path):
    short_path.chmod(0o755)
    with (
        servers.apache_webdav(short_path / "apache") as url,
        cluster(short_path, f"http {url}/claim 1") as (nodes, cable),
    ):
        wait_for(lambda: verdicts(nodes) == ["unsafe"] * 2, "both nodes have disproved the server")
        cable.is_cut = True
        wait_for(lambda: quorum_when_alone(nodes), "each node is alone")
        assert quorum_when_alone(nodes) == [False, False]
        assert not (short_path / "apache/dav/claim").exists()
        for node in nodes:
            assert "unsafe and grants no quorum" in node.heartbeat.said()
            assert "remedy: use a server with atomic conditional writes" in node.heartbeat.said()
