# SPDX-License-Identifier: GPL-2.0-or-later
"""Two nodes in haresources mode: which runs each group after each event, and that none runs on both."""

from __future__ import annotations

from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ha.haresources.core.conversation import Conversation
from ha.haresources.core.lost_peer import LostPeer
from ha.haresources.model.execution import FenceEnd
from ha.haresources.model.haresources import parse
from ha.heartbeat.msg import Announced
from ha.lib.machine import Finished, Local, Received, Remote
from tests.unit.haresources.pair_world import BOOT_MS, Node, PairWorld

AT_HOME = {"ip::1": "alpha", "web": "alpha", "ip::2": "beta", "db": "beta"}
ALL_ON_BETA = dict.fromkeys(AT_HOME, "beta")
ALL_ON_ALPHA = dict.fromkeys(AT_HOME, "alpha")


def started(**options: object) -> PairWorld:
    world = PairWorld(**options)  # type: ignore[arg-type]
    world.power_on("alpha", "beta")
    world.run(10_000)
    assert world.where() == AT_HOME
    return world


def test_each_node_starts_its_own_groups_in_order() -> None:
    world = started()
    assert [resource for node, resource in world.starts if node == "alpha"] == ["ip::1", "web"]


def test_standby_and_takeover_move_groups_with_heartbeat_3_messages() -> None:
    world = started()
    world.said.clear()
    world.standby("alpha")
    world.run(5_000)
    assert world.where() == ALL_ON_BETA
    words = [text for _, text in world.said]
    assert words == [
        "ask_resources all me", "ask_resources all other", "resource none full 0 standby", "ask_resources all done",
        "resource all full 1", "ask_resources all done", "resource none full 1",
    ]  # fmt: skip
    world.takeover("alpha", "local")
    world.run(5_000)
    assert world.where() == AT_HOME


@pytest.mark.parametrize(("failback", "after"), [(True, AT_HOME), (False, ALL_ON_BETA)])
def test_a_node_leaves_and_comes_back(failback: bool, after: dict[str, str]) -> None:
    world = started(failback=failback)
    world.leave("alpha")
    world.run(5_000)
    assert world.where() == ALL_ON_BETA
    world.power_on("alpha")
    world.run(10_000)
    assert world.where() == after


def test_groups_fail_back_after_standby_only_when_their_node_rejoins() -> None:
    """Even auto_failback does not undo a standby, whether an operator or a failed start caused it."""
    world = started(failback=True)
    world.standby("alpha")
    world.run(60_000)
    world.kill_worker("beta")
    world.run(60_000)
    assert world.where() == ALL_ON_BETA
    world.leave("alpha")
    world.run(5_000)
    world.power_on("alpha")
    world.run(10_000)
    assert world.where() == AT_HOME


def test_a_client_can_request_standby() -> None:
    """ipfail does this when its node reaches fewer ping nodes. A request with an invalid `rsc_hold` is ignored."""
    world = started()
    for hold in ("", "everything", "all"):
        wish = Announced(node="alpha", fields={"t": "ask_resources", "rsc_hold": hold})
        world.post(world.nodes["alpha"], Received(Local("heartbeat"), wish))
        world.run(5_000)
        assert world.where() == (ALL_ON_BETA if hold == "all" else AT_HOME)


def test_a_lost_node_is_fenced_before_its_groups_start() -> None:
    world = started()
    world.cut_network(True)
    world.run(3_000)
    assert [node.name for node in world.nodes.values() if node.up] == ["alpha"], "the first node by name fences first"
    assert world.where() == ALL_ON_ALPHA


def test_the_nodes_take_turns_while_the_fence_device_fails(monkeypatch) -> None:
    world, calls = started(), []

    def fail(node, operation, target, life):
        calls.append((world.now, node.name))
        world.at(3_000, lambda: world.step(node, Finished(operation, FenceEnd(False))))

    monkeypatch.setattr(world, "_fence", fail)
    world.cut_network(True)
    world.run(60_000)
    assert [name for _, name in calls] == ["alpha", "beta"] * 3
    assert all(later - earlier > 9_000 for (earlier, _), (later, _) in pairwise(calls))


def test_without_fencing_a_lost_node_keeps_its_groups_until_an_operator_confirms() -> None:
    world = started(fencing=False)
    world.cut_network(True)
    world.run(60_000)
    assert world.where() == AT_HOME
    assert any("hb_takeover --dead beta" in line for line in world.nodes["alpha"].log)
    world.power_off("beta")
    world.confirm("alpha")
    world.run(5_000)
    assert world.where() == ALL_ON_ALPHA
    assert world.answers[-1].accepted


def test_confirming_a_live_node_as_dead_is_refused() -> None:
    world = started()
    world.confirm("alpha")
    world.run(1_000)
    assert world.answers[-1].text == "node beta is active, not lost"


def test_each_node_keeps_its_own_groups_when_a_split_brain_heals() -> None:
    world = started(fencing=False, unfenced_ms=500)
    world.cut_network(True)
    world.run(5_000)
    assert world.nodes["alpha"].active == world.nodes["beta"].active == set(AT_HOME)
    world.cut_network(False)
    world.run(10_000)
    assert world.where() == AT_HOME
    assert not world.nodes["alpha"].active & world.nodes["beta"].active


def test_a_node_alone_at_first_starts_nothing_that_may_run_elsewhere() -> None:
    world = PairWorld(fencing=False)
    world.power_on("alpha")
    world.run(30_000)
    assert world.where() == {}
    world.power_on("beta")
    world.run(10_000)
    assert world.where() == AT_HOME


def test_a_restarted_worker_restarts_nothing() -> None:
    world = started()
    starts = len(world.starts)
    for name in ("alpha", "beta"):
        world.kill_worker(name)
        world.run(10_000)
    assert world.where() == AT_HOME
    assert len(world.starts) == starts
    world.standby("beta")
    world.run(5_000)
    assert world.where() == ALL_ON_ALPHA


def test_a_resource_that_cannot_be_stopped_is_not_started_elsewhere() -> None:
    world = started()
    world.nodes["alpha"].broken.add(("ip::1", "stop"))
    world.standby("alpha")
    world.run(60_000)
    assert world.where()["ip::1"] == "alpha"
    assert "web" not in world.nodes["beta"].active
    assert any("cannot stop" in line for line in world.nodes["alpha"].log)


def test_a_resource_whose_script_vanished_is_not_started_elsewhere() -> None:
    """A package removed /etc/init.d/web while the service was running."""
    world = started()
    world.nodes["alpha"].missing.add("web")
    world.standby("alpha")
    world.run(60_000)
    assert world.where()["web"] == "alpha"


def test_a_script_that_never_existed_does_not_block_failover() -> None:
    world = PairWorld()
    world.nodes["alpha"].missing.add("web")
    world.power_on("alpha", "beta")
    world.run(60_000)
    assert world.where() == ALL_ON_BETA


def test_groups_may_share_a_resource() -> None:
    world = PairWorld(haresources="alpha ip::1 mail\nbeta ip::2 mail\n", unfenced_ms=60_000)  # allows a split brain
    world.power_on("alpha", "beta")
    world.run(10_000)
    alpha, beta = world.nodes.values()
    world.kill_worker("alpha")
    world.run(5_000)
    assert (alpha.active, beta.active) == ({"ip::1", "mail"}, {"ip::2", "mail"})
    world.standby("alpha")
    world.run(5_000)
    assert (alpha.active, beta.active) == (set(), {"ip::1", "ip::2", "mail"})
    world.takeover("alpha", "local")
    world.run(5_000)
    assert (alpha.active, beta.active) == ({"ip::1", "mail"}, {"ip::2", "mail"})


def test_other_groups_keep_running_when_one_fails_to_stop_for_standby() -> None:
    world = PairWorld(haresources="alpha a\nalpha b\nbeta c\n")
    world.power_on("alpha", "beta")
    world.run(10_000)
    world.nodes["alpha"].broken.add(("b", "stop"))
    world.standby("alpha", "local")
    world.run(60_000)
    assert world.where() == {"a": "alpha", "b": "alpha", "c": "beta"}


@pytest.mark.parametrize("first", ["alpha", "beta"])
def test_a_group_reassigned_in_the_file_moves_when_both_nodes_have_read_it(first: str) -> None:
    world = PairWorld(haresources="alpha a\nalpha b\nbeta c\n")
    world.power_on("alpha", "beta")
    world.run(10_000)
    world.haresources = parse("alpha a\nbeta b\nbeta c\n", "haresources")
    for name in (first, world.nodes[first].peer):
        world.kill_worker(name)
        world.run(30_000)
    assert world.where() == {"a": "alpha", "b": "beta", "c": "beta"}


def test_a_failed_stop_resets_the_node_and_the_peer_takes_over() -> None:
    world = started(resets=True)
    world.nodes["alpha"].broken.add(("ip::1", "stop"))
    world.standby("alpha")
    world.run(BOOT_MS)
    assert world.where() == ALL_ON_BETA
    assert world.nodes["alpha"].boots == 1
    world.run(BOOT_MS)
    assert world.nodes["alpha"].boots == 2
    assert world.where() == ALL_ON_BETA


def test_a_shutdown_with_a_failed_stop_sends_no_leave_message() -> None:
    world = started()
    world.nodes["alpha"].broken.add(("ip::1", "stop"))
    world.leave("alpha")
    world.run(14_000)
    assert not world.nodes["alpha"].left


def test_a_group_that_cannot_start_goes_to_the_other_node() -> None:
    world = PairWorld()
    world.nodes["alpha"].broken.add(("web", "start"))
    world.power_on("alpha", "beta")
    world.run(60_000)
    assert world.where() == ALL_ON_BETA


def test_a_group_that_cannot_start_moves_once_the_busy_peer_is_stable() -> None:
    world = PairWorld()
    world.nodes["alpha"].broken.add(("web", "start"))
    world.nodes["beta"].broken.add(("db", "stop"))
    world.power_on("alpha", "beta")
    world.run(25_000)
    world.post(world.nodes["alpha"], Received(Remote("beta", "haresources"), Announced(node="beta", fields={
        "t": "resource", "rsc_hold": "local", "rtype": "full", "isstable": "0"})))  # fmt: skip
    world.run(20_000)
    assert "web" not in world.where()
    world.post(world.nodes["alpha"], Received(Remote("beta", "haresources"), Announced(node="beta", fields={
        "t": "resource", "rsc_hold": "local", "rtype": "full", "isstable": "1"})))  # fmt: skip
    world.run(60_000)
    assert world.where() == ALL_ON_BETA


def test_a_group_that_cannot_start_is_tried_again_when_there_is_no_other_node() -> None:
    world = started()
    world.nodes["alpha"].broken.add(("db", "start"))
    world.power_off("beta")
    world.run(10_000)
    assert "db" not in world.where()
    world.nodes["alpha"].broken.clear()
    world.run(40_000)
    assert world.where() == ALL_ON_ALPHA


def test_a_leaving_node_does_not_fence_its_peer(monkeypatch: pytest.MonkeyPatch) -> None:
    """The unreachable peer may be the only node that still runs resources."""
    shots = []

    def fail(self: PairWorld, node: Node, operation: str, _target: str, life: int) -> None:
        assert node.worker is not None
        shots.append((node.name, node.worker.conversation.phase))
        self.at(100, lambda: self.step(node, Finished(operation, FenceEnd(False))) if node.lives == life else None)

    monkeypatch.setattr(PairWorld, "_fence", fail)
    world = started()
    world.cut_network(True)
    world.run(5_000)
    world.nodes["alpha"].broken.add(("web", "stop"))
    world.leave("alpha")
    world.run(9_000)
    assert ("alpha", "waiting") in shots
    assert ("alpha", "leaving") not in shots


def test_a_heartbeat_restart_does_not_undo_an_operators_standby() -> None:
    world = started(failback=True)
    world.standby("alpha")
    world.run(5_000)
    world.restart_heartbeat("beta")
    world.run(60_000)
    assert world.where() == ALL_ON_BETA


def test_a_node_whose_daemons_all_died_asks_its_peer_before_starting_groups() -> None:
    """The kernel kept running, so the boot id is unchanged. The peer took over after an operator's confirmation."""
    world = started(fencing=False)
    world.power_off("alpha")
    world.run(3_000)
    world.confirm("beta")
    world.run(5_000)
    alpha = world.nodes["alpha"]
    alpha.boots -= 1  # the same boot id
    alpha.pairs += 1
    world.power_on("alpha")
    world.run(10_000)
    assert world.where() == ALL_ON_BETA


def test_a_stray_resource_is_stopped_at_startup() -> None:
    world = PairWorld()
    world.power_on("beta")
    world.nodes["beta"].active.add("web")
    world.run(300)
    assert world.nodes["beta"].active == set()


def test_a_stray_resource_is_not_started_elsewhere_before_it_is_stopped() -> None:
    world = PairWorld()
    world.power_on("alpha", "beta")
    beta = world.nodes["beta"]
    beta.active.add("web")  # started by the machine's own init scripts
    beta.broken.add(("web", "stop"))
    world.at(5_000, beta.broken.clear)
    world.run(20_000)
    assert world.where() == AT_HOME


def test_the_checker_finds_a_takeover_without_proof(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(LostPeer, "recover", lambda self: self._take("planted"))
    world = started(fencing=False)
    world.cut_network(True)
    with pytest.raises(AssertionError, match="split brain"):
        world.run(5_000)


def test_the_checker_finds_a_release_that_is_announced_too_early(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Conversation, "_disown", lambda self, kinds: setattr(self, "owned", self.owned - kinds))
    world = started()
    world.nodes["alpha"].broken.add(("ip::1", "stop"))
    world.standby("alpha")
    with pytest.raises(AssertionError):
        world.run(30_000)


WORDS = st.sampled_from(["starting", "resource", "ask_resources", "hb_takeover", "shutdone", "all", "local", "none",
                         "1", "0", "me", "other", "done", "", "\0", "x" * 50])  # fmt: skip


@given(st.lists(st.dictionaries(st.sampled_from(["t", "rsc_hold", "isstable", "info", "st"]), WORDS), max_size=8))
@settings(max_examples=60, deadline=None)
def test_no_peer_message_crashes_the_worker(said: list[dict[str, str]]) -> None:
    """False messages from the peer can cause multiple active instances, but must not crash the worker."""
    world = PairWorld(fencing=False, unfenced_ms=60_000)
    world.power_on("alpha", "beta")
    world.run(2_000)
    for fields in said:
        world.post(world.nodes["alpha"], Received(Remote("beta", "haresources"), Announced(node="beta", fields=fields)))
        world.run(30)
    world.run(20_000)
    assert world.nodes["alpha"].worker is not None


@pytest.mark.parametrize("seed", [*range(60), 10339, 12547])
def test_random_faults_cause_no_split_brain(seed: int) -> None:
    """Under random faults and commands, no resource is active on both nodes, and all of them run in the end."""
    world = PairWorld(seed, failback=bool(seed % 2), fencing=bool(seed % 3))
    chance = world.random
    world.power_on("alpha", "beta")
    for _ in range(30):
        world.run(chance.choice([1, 20, 60, 200, 1_500, 6_000]))
        name = chance.choice(["alpha", "beta"])
        node = world.nodes[name]
        deed = chance.choice(["kill", "kill", "standby", "takeover", "leave", "cut", "heal", "off", "on", "blink"])
        if deed == "kill" and node.up:
            world.kill_worker(name)
        elif deed == "blink" and node.up:
            world.restart_heartbeat(name)
        elif deed == "standby":
            world.standby(name, chance.choice(["all", "local", "foreign"]))
        elif deed == "takeover":
            world.takeover(name, chance.choice(["all", "local", "foreign"]))
        elif deed == "leave" and node.up:
            world.leave(name)
        elif deed in ("cut", "heal"):
            world.cut_network(deed == "cut")
        elif deed == "off" and node.up and chance.random() < 0.5:
            world.power_off(name)
        elif deed == "on" and not node.up:
            world.power_on(name)
    world.cut_network(False)
    world.run(100_000)
    for name, node in world.nodes.items():
        if not node.up:
            world.power_on(name)
        world.run(20_000)
    world.run(30_000)
    assert set(world.where()) == set(AT_HOME), [node.log[-12:] for node in world.nodes.values()]
