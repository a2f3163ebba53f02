# SPDX-License-Identifier: GPL-2.0-or-later
"""haresources mode with a Heartbeat 3.0.6 peer, which reports groups as released before it has stopped them."""

from __future__ import annotations

import pytest

from ha.heartbeat.msg import Announced, NodeState, NodeStatus
from ha.lib.machine import Local, Received
from tests.unit.haresources.pair_world import PairWorld

HEARTBEAT = Local("heartbeat")


class OldPeer:
    """A scripted Heartbeat 3.0.6 as node beta. Node alpha runs the worker under test."""

    def __init__(self) -> None:
        self.world = PairWorld(fencing=False)
        self.world._see = lambda: None  # type: ignore[method-assign]
        self.world.power_on("alpha")
        self.alpha = self.world.nodes["alpha"]
        self.world.nodes["beta"].generation = 1
        self.state("active")

    def state(self, state: NodeState) -> None:
        self.alpha.peer_state = state
        status = NodeStatus(node="beta", state=state, generation=1)
        self.world.post(self.alpha, Received(HEARTBEAT, status))
        self.world.run(20)

    def say(self, kind: str, hold: str, run_ms: int = 500, **fields: str) -> list[str]:
        """Send a message from beta, and return the messages that alpha sends in response."""
        self.world.said.clear()
        message = Announced(node="beta", fields={"t": kind, "rsc_hold": hold, **fields})
        self.world.post(self.alpha, Received(HEARTBEAT, message))
        self.world.run(run_ms)
        return [text for _, text in self.world.said]


@pytest.fixture
def peer() -> OldPeer:
    made = OldPeer()
    made.world.run(500)
    return made


def stable(peer: OldPeer) -> None:
    peer.say("resource", "local", rtype="full", isstable="1")
    assert peer.alpha.active == {"ip::1", "web"}


def test_two_starting_nodes_wait_for_each_other(peer: OldPeer) -> None:
    peer.say("starting", "")
    peer.say("resource", "none", rtype="full", isstable="0", run_ms=9_000)
    assert peer.alpha.active == set()
    peer.world.run(2_000)
    assert peer.alpha.active == {"ip::1", "web"}


def test_groups_of_a_stopping_peer_start_only_after_it_has_left(peer: OldPeer) -> None:
    peer.say("resource", "none", rtype="full", isstable="0", info="shutdown", run_ms=60_000)
    assert peer.alpha.active == set()
    peer.state("left")
    peer.world.run(1_000)
    assert peer.alpha.active == {"ip::1", "web", "ip::2", "db"}


@pytest.mark.parametrize("restart", [False, True])
def test_groups_of_a_peer_going_standby_start_only_after_its_done(peer: OldPeer, restart: bool) -> None:
    stable(peer)
    assert peer.say("ask_resources", "all", info="me") == ["ask_resources all other"]
    peer.say("resource", "none", rtype="full", isstable="0", info="standby")
    if restart:
        peer.world.kill_worker("alpha")
        peer.world.run(5_000)
    peer.say("resource", "none", rtype="full", isstable="1", run_ms=60_000)
    assert peer.alpha.active == {"ip::1", "web"}
    said = peer.say("ask_resources", "all", info="done")
    assert peer.alpha.active == {"ip::1", "web", "ip::2", "db"}
    assert said == ["resource all full 1", "ask_resources all done"]


def test_groups_handed_to_the_peer_are_not_taken_back_before_its_report(peer: OldPeer) -> None:
    stable(peer)
    peer.world.standby("alpha", "all")
    peer.world.run(100)
    said = peer.say("ask_resources", "all", info="other")
    assert said == ["resource none full 0 standby", "ask_resources all done"]
    peer.say("ask_resources", "all", info="done", run_ms=5_000)
    assert peer.alpha.active == set()
    peer.say("resource", "all", rtype="full", isstable="1", run_ms=5_000)
    assert peer.alpha.active == set()


def test_a_partial_report_from_the_peers_scripts_moves_nothing(peer: OldPeer) -> None:
    stable(peer)
    peer.say("resource", "foreign", info="mach_down", run_ms=5_000)
    assert peer.alpha.active == {"ip::1", "web"}


def blink(peer: OldPeer) -> None:
    """Simulate a restart of the local heartbeat, which then rediscovers the peer."""
    peer.state("init")
    peer.state("active")


@pytest.mark.parametrize("event", ["worker", "heartbeat"])
def test_groups_handed_to_the_peer_are_not_taken_back_after_a_restart(peer: OldPeer, event: str) -> None:
    stable(peer)
    peer.world.standby("alpha", "all")
    peer.world.run(100)
    peer.say("ask_resources", "all", info="other")
    if event == "worker":
        peer.world.kill_worker("alpha")
    else:
        blink(peer)
    peer.world.run(5_000)
    peer.say("resource", "local", rtype="full", isstable="1", run_ms=60_000)
    assert peer.alpha.active == set()
    peer.say("ask_resources", "all", info="done")
    assert peer.alpha.worker is not None
    assert peer.alpha.worker.conversation.phase == "stable"


def test_a_handover_still_waits_for_done_after_a_heartbeat_restart(peer: OldPeer) -> None:
    peer.say("resource", "all", rtype="full", isstable="1")
    peer.say("ask_resources", "foreign", info="me")
    blink(peer)
    peer.say("resource", "local", rtype="full", isstable="1", run_ms=20_000)
    assert peer.alpha.active == set()
    peer.say("ask_resources", "foreign", info="done")
    assert peer.alpha.active == {"ip::1", "web"}


def test_the_peers_done_counts_while_a_restarted_worker_is_probing(peer: OldPeer) -> None:
    stable(peer)
    peer.say("ask_resources", "all", info="me")
    peer.world.kill_worker("alpha")
    peer.world.run(25)
    assert peer.alpha.worker is not None
    assert peer.alpha.worker.conversation.phase == "looking"
    peer.say("ask_resources", "all", info="done", run_ms=2_000)
    assert peer.alpha.active == {"ip::1", "web", "ip::2", "db"}


def test_groups_of_a_stopping_peer_wait_even_if_its_shutdown_message_was_missed(peer: OldPeer) -> None:
    """The peer announced its shutdown before alpha started. Asked now, it reports holding nothing, as at its start."""
    peer.say("resource", "none", rtype="full", isstable="0", run_ms=60_000)
    assert peer.alpha.active == set()
    peer.state("left")
    peer.world.run(1_000)
    assert peer.alpha.active == {"ip::1", "web", "ip::2", "db"}


def test_the_peers_death_cancels_a_handover_even_across_a_worker_restart(peer: OldPeer) -> None:
    stable(peer)
    peer.say("ask_resources", "all", info="me")
    peer.state("dead")
    peer.state("active")
    peer.world.kill_worker("alpha")
    peer.world.run(1_000)
    peer.say("resource", "local", rtype="full", isstable="1")
    assert peer.alpha.worker is not None
    assert peer.alpha.worker.conversation.phase == "stable"
