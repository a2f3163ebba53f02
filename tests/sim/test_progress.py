# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests that a member that is alive and makes no progress delays a recovery only for a stated time."""

from __future__ import annotations

import pytest

from ha.cib.core import followers
from ha.cib.model.patience import patience_ms
from ha.cib.msg import Fetch
from ha.lib.machine import Event, Machine, Received, Remote
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.host import Slowness
from ha.sim.programs import Program
from ha.sim.verdicts import Verdicts
from tests.sim.planted import Planted
from tests.sim.recovering import SERVICE, dc_of, is_running, recovery_ms, running_cluster

pytestmark = pytest.mark.heavy_repeats

PATIENCE_MS = patience_ms(1_000)
SLACK_MS = 7_000
"""The monitor's interval, the wait for attrd, and the simulated fence device."""
EXTRA = "primitive extra ocf:heartbeat:Dummy"


class IgnoresFetch(Planted):
    def filter_event(self, event: Event) -> Event | None:
        return None if isinstance(event, Received) and isinstance(event.message, Fetch) else event


class IgnoresPeers(Planted):
    def filter_event(self, event: Event) -> Event | None:
        return None if isinstance(event, Received) and isinstance(event.sender, Remote) else event


def node_as(cluster: Cluster, role: str, home: str) -> str:
    dc = dc_of(cluster)
    return {"dc": dc, "home": home}.get(role) or next(name for name in cluster.world.nodes if name not in (dc, home))


def stall(cluster: Cluster, node: str, worker: str) -> None:
    """Pause a worker without rmd noticing."""
    cluster.process(node, worker).freeze()


def keep_killing(cluster: Cluster, node: str, worker: str) -> None:
    """Make a worker slow, and kill it just below rmd's limit until the node loses its power."""
    host = cluster.node(node).host
    boot = host.boot

    def kill() -> None:
        if host.is_up_since(boot):
            if worker in cluster.node(node).processes:
                cluster.kill(node, worker)
            cluster.world.agenda.after(2_100_000, kill)

    cluster.slow_down(node, worker, Slowness(step_us=700_000 if worker != "crmd" else 60_000))
    kill()


def begin_write(cluster: Cluster, node: str, line: str) -> list[object]:
    """Send a change of the configuration, and return the list that receives its outcome."""
    answers: list[object] = []
    Program("operator", cluster.process(node, "cib"), answers.append).send(cluster.merging(to_xml([line])))
    cluster.world.run_for(200)
    return answers


def fenced(cluster: Cluster) -> list[str]:
    return [name for name, node in cluster.world.nodes.items() if not node.host.is_up_since(1)]


def problems(cluster: Cluster, node: str, severity: str) -> str:
    status = Verdicts(cluster.world).status_on(cluster.node(node))
    return "\n".join(each.text for each in status.problems if each.severity == severity)


def logged(cluster: Cluster, text: str) -> bool:
    return any(text in line.text for line in cluster.world.trace)


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("nodes", "role", "worker", "patiences", "is_fenced", "layer"),
    [
        (3, "idle", "cib", 1, False, "heartbeat"),
        (3, "home", "cib", 1, False, "corosync"),
        (3, "dc", "cib", 2, False, "heartbeat"),
        (3, "dc", "pengine", 1, False, "corosync"),
        (2, "dc", "tengine", 1, False, "heartbeat"),
        (2, "dc", "attrd", 0, False, "heartbeat"),
        (3, "idle", "crmd", 2, True, "heartbeat"),
        (2, "home", "crmd", 2, True, "corosync"),
        (2, "home", "cib", 2, True, "heartbeat"),
        (2, "dc", "cib", 3, True, "corosync"),
    ],
)
def test_a_stalled_worker_delays_a_recovery_for_the_stated_time(
    nodes: int, role: str, worker: str, patiences: int, is_fenced: bool, layer: str
) -> None:
    cluster, home = running_cluster(nodes, ground=layer)
    victim = node_as(cluster, role, home)
    stall(cluster, victim, worker)
    begin_write(cluster, next(name for name in cluster.world.nodes if name != victim), EXTRA)
    assert recovery_ms(cluster, home) < patiences * PATIENCE_MS + SLACK_MS
    assert fenced(cluster) == [victim] * is_fenced


@pytest.mark.parametrize(("role", "worker"), [("idle", "cib"), ("dc", "cib"), ("dc", "tengine"), ("dc", "crmd")])
def test_a_worker_that_restarts_again_and_again_does_not_prevent_a_recovery(role: str, worker: str) -> None:
    cluster, home = running_cluster(3)
    victim = node_as(cluster, role, home)
    keep_killing(cluster, victim, worker)
    assert recovery_ms(cluster, home) < 3 * PATIENCE_MS + SLACK_MS
    assert set(fenced(cluster)) <= {victim}


@pytest.mark.heavy
def test_a_dc_whose_crmd_keeps_restarting_is_passed_over() -> None:
    cluster, home = running_cluster(2)
    dc = dc_of(cluster)
    for _ in range(5):
        assert cluster.state(home).dc == dc
        cluster.kill(dc, "crmd")
        cluster.world.run_for(2_100)
    assert cluster.state(dc).dc == home


@pytest.mark.parametrize("log_size", [followers.MAX_LOG, 2])
def test_a_lagging_member_is_a_warning_and_catches_up(log_size: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(followers, "MAX_LOG", log_size)
    cluster, home = running_cluster(3)
    dc, victim = dc_of(cluster), node_as(cluster, "idle", home)
    stall(cluster, victim, "cib")
    for number in range(8):
        assert cluster.configure(dc, to_xml([f"property mark={number}"])).outcome == "committed"
    assert f"the cib of {victim} does not keep up" in problems(cluster, home, "warning")
    cluster.thaw(victim, "cib")
    cluster.run_until_idle()
    assert cluster.query(victim).xml == cluster.query(dc).xml
    assert not cluster.state(dc).stalls


def test_a_change_without_the_lagging_member_survives_the_loss_of_the_dc() -> None:
    cluster, home = running_cluster(3)
    dc, victim = dc_of(cluster), node_as(cluster, "idle", home)
    stall(cluster, victim, "cib")
    assert cluster.configure(dc, to_xml(["property mark=kept"])).outcome == "committed"
    cluster.power_off(dc)
    cluster.kill(victim, "cib")
    cluster.run_until_idle()
    assert 'value="kept"' in cluster.query(victim).xml


@pytest.mark.heavy
def test_a_new_primary_fetches_the_cib_from_another_member_if_the_first_does_not_send_it() -> None:
    def wrap(node: str, worker: str, machine: Machine) -> Machine:
        return IgnoresFetch(machine, node) if (node, worker) == ("n2", "cib") else machine

    cluster, _ = running_cluster(3, wrap=wrap)
    cluster.power_off("n1")
    cluster.run_until_idle()
    assert cluster.configure("n3", to_xml(["property mark=kept"])).outcome == "committed"
    for name in ("n2", "n3"):
        cluster.power_off(name)
    cluster.start(["n1", "n2", "n3"])
    assert cluster.world.run_while(lambda: not is_running(cluster), PATIENCE_MS + SLACK_MS)
    assert logged(cluster, "the cib of n2 has made no progress")
    assert 'value="kept"' in cluster.query("n1").xml


@pytest.mark.heavy
def test_without_fencing_a_lagging_member_is_not_expected_to_stop_what_it_knows_as_unmanaged() -> None:
    cluster, home = running_cluster(3, fencing=False)
    dc, line = dc_of(cluster), f"primitive {SERVICE} ocf:heartbeat:Dummy meta is-managed="
    cluster.configure(dc, to_xml([line + "false"]))
    cluster.run_until_idle()
    stall(cluster, home, "cib")
    assert cluster.configure(dc, to_xml([line + "true"])).outcome == "committed"
    cluster.run_until_idle()
    for other in set(cluster.world.nodes) - {home}:
        cluster.cut(home, other)
    cluster.kill(home, "cib")
    cluster.world.run_for(40_000)
    assert cluster.places()[SERVICE] == [home]


@pytest.mark.heavy
def test_a_pair_acknowledges_nothing_alone_and_fences_nobody_for_a_mere_change() -> None:
    cluster, home = running_cluster(2)
    dc = dc_of(cluster)
    stall(cluster, home, "cib")
    answers = begin_write(cluster, dc, "property mark=1")
    cluster.world.run_for(5 * PATIENCE_MS)
    assert [getattr(each, "outcome", None) for each in answers] == ["unknown"]
    assert not fenced(cluster)
    assert f"it waits for the cib of {home} to acknowledge a change" in problems(cluster, dc, "error")
    cluster.thaw(home, "cib")
    cluster.world.run_for(2_000)
    assert not problems(cluster, dc, "error")


@pytest.mark.heavy
@pytest.mark.parametrize("worker", ["cib", "crmd"])
def test_a_dc_that_gets_no_answer_from_most_members_fences_none(worker: str) -> None:
    cluster, _ = running_cluster(3, on_dc=True)
    dc = dc_of(cluster)
    for name in set(cluster.world.nodes) - {dc}:
        stall(cluster, name, worker)
    begin_write(cluster, dc, EXTRA)
    cluster.world.run_for(PATIENCE_MS + 3_000)
    assert f"the DC {dc} has made no progress" in problems(cluster, dc, "error")
    cluster.world.run_for(6 * PATIENCE_MS)
    assert not fenced(cluster)
    assert problems(cluster, dc, "error")


@pytest.mark.heavy
def test_a_dc_whose_own_workers_keep_restarting_gives_way_instead_of_fencing_its_peer() -> None:
    cluster, home = running_cluster(2)
    stall(cluster, home, "cib")
    keep_killing(cluster, dc_of(cluster), "tengine")
    recovery_ms(cluster, home, 2 * PATIENCE_MS + SLACK_MS)
    assert logged(cluster, f"no longer the DC: it gets no answer from {home}")
    assert not fenced(cluster)


@pytest.mark.heavy
def test_one_of_two_that_may_lack_changes_does_not_fence_its_stalled_peer() -> None:
    def wrap(node: str, worker: str, machine: Machine) -> Machine:
        return IgnoresPeers(machine, node) if is_deaf and (node, worker) == ("n2", "cib") else machine

    is_deaf = False
    cluster, _ = running_cluster(2, wrap=wrap)
    is_deaf = True
    for name in ("n1", "n2"):
        cluster.power_off(name)
    cluster.start(["n1", "n2"])
    cluster.world.run_for(4 * PATIENCE_MS)
    assert logged(cluster, "waiting for n2 (replication)")
    assert not logged(cluster, "fencing n2")


@pytest.mark.heavy
def test_a_node_in_maintenance_is_not_fenced() -> None:
    cluster, home = running_cluster(2, on_dc=True)
    peer = node_as(cluster, "idle", home)
    cluster.configure(home, to_xml([f"node {peer} maintenance=on"], cluster.node_ids(home)))
    cluster.run_until_idle()
    stall(cluster, peer, "cib")
    recovery_ms(cluster, home, 4 * PATIENCE_MS)
    assert not fenced(cluster)


@pytest.mark.heavy
def test_without_fencing_the_dc_stops_waiting_for_a_stalled_crmd() -> None:
    cluster, home = running_cluster(3, fencing=False)
    stall(cluster, node_as(cluster, "idle", home), "crmd")
    begin_write(cluster, home, EXTRA)
    assert recovery_ms(cluster, home) < 2 * PATIENCE_MS + SLACK_MS
    assert "extra" not in cluster.places()


@pytest.mark.heavy
def test_a_member_that_does_not_join_a_new_dc_is_fenced_when_it_holds_back_a_start() -> None:
    cluster, home = running_cluster(5)
    dc, victim = dc_of(cluster), node_as(cluster, "idle", home)
    stall(cluster, victim, "crmd")
    cluster.power_off(home)
    cluster.world.run_for(PATIENCE_MS + SLACK_MS)
    assert f"it waits for {victim} to " in problems(cluster, dc, "error")
    assert cluster.world.run_while(lambda: not is_running(cluster), PATIENCE_MS + SLACK_MS)
    assert fenced(cluster) == sorted([victim, home])


def test_an_lrmd_that_does_not_answer_is_an_error() -> None:
    cluster, home = running_cluster(3)
    stall(cluster, home, "lrmd")
    assert f"lrmd on {home} is not answering" in problems(cluster, dc_of(cluster), "error")


@pytest.mark.heavy
def test_a_dc_that_does_not_answer_is_an_error_once_a_result_waits_for_it() -> None:
    cluster, home = running_cluster(3)
    dc = dc_of(cluster)
    stall(cluster, dc, "crmd")
    recovery_ms(cluster, home, PATIENCE_MS + 3_000)
    assert f"the DC {dc} has not acknowledged a result from {home}" in problems(cluster, home, "error")


@pytest.mark.parametrize("cause", ["slow start", "transition-delay", "takeover grace", "slow cib"])
def test_a_legitimate_wait_is_not_a_stall(cause: str) -> None:
    cluster, home = running_cluster(3, fencing=cause != "takeover grace")
    dc = dc_of(cluster)
    if cause == "slow start":
        cluster.configure(dc, to_xml([f"primitive {SERVICE} ocf:heartbeat:Dummy op start timeout=60s"]))
        cluster.misbehave(Misbehaviour("slow", SERVICE, "start", extra_ms=50_000))
    elif cause == "transition-delay":
        cluster.configure(dc, to_xml(["property transition-delay=40s"]))
    elif cause == "takeover grace":
        cluster.power_off(home)
    else:
        cluster.slow_down(home, "cib", Slowness(step_us=200_000))
        for number in range(150):
            begin_write(cluster, dc, f"property mark={number}")
    if cause == "takeover grace":
        assert cluster.world.run_while(lambda: not is_running(cluster), 60_000)
    else:
        assert recovery_ms(cluster, home) < 120_000
    assert not logged(cluster, "no progress")
    assert dc_of(cluster) == dc
