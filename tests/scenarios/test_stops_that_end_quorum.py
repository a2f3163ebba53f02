# SPDX-License-Identifier: GPL-2.0-or-later
"""Under self-fencing, a planned stop keeps quorum until the resources have stopped, and so resets no node."""

import pytest

from ha.attrd.msg import UpdateAttribute, Updated
from ha.cib.msg import Write
from ha.sim.agents import Misbehaviour
from ha.sim.verdicts import Verdicts
from tests.scenarios.watchdog_cluster import WAIT_S, WithWatchdogs

pytestmark = pytest.mark.heavy

STOP_S = 45
"""Longer than a lease and a watchdog's timeout together."""
COROSYNC = {"ground": "corosync"}
MORE_ORDERS = [
    (3, "n3", "123", 0, COROSYNC),
    (3, "n1", "321", 5, {}),
    (3, "n2", "132", 0.02, {}),
    (4, "n1", "1234", 0, {}),
    (4, "n4", "1234", 3, {}),
    (4, "n1", "4321", 3, COROSYNC),
    (4, "n4", "1234", 3, {"tie_breaker": "register"}),
    (5, "n1", "12345", 0, COROSYNC),
    (5, "n5", "12345", 2, {}),
    (2, "n2", "12", 3, {"tie_breaker": "ping"}),
    (2, "n1", "12", 0, {}),
    (2, "n2", "12", 3, COROSYNC),
]
"""The gate has three nodes on both cluster layers, and pairs with an arbiter."""


class SlowToStop(WithWatchdogs):
    def __init__(self, count, home, *lines, **options):
        super().__init__(count, home, *lines, **options)
        self.misbehave(Misbehaviour("slow", "web", "stop", extra_ms=STOP_S * 1000))

    def stop(self, names, pause_s=0):
        for name in names:
            self.shut_down(name)
            self.run(pause_s)

    def running(self):
        return [name for name, node in self.world.nodes.items() if node.processes]

    def set_shutdown(self, name, value):
        request = UpdateAttribute(request_id=self.request_id(), node=name, name="shutdown", value=value)
        self.ask(name, "attrd", request, Updated)


@pytest.mark.parametrize(
    ("count", "home", "order", "pause_s", "options"),
    [
        (3, "n1", "123", 0, {}),
        (3, "n1", "123", 5, COROSYNC),
        (3, "n3", "123", 5, {}),
        (2, "n1", "12", 0, {"tie_breaker": "register"}),
        (2, "n1", "21", 3, {**COROSYNC, "qdevice": "yes"}),
        *(pytest.param(*case, marks=pytest.mark.release) for case in MORE_ORDERS),
    ],
)
def test_a_stop_of_all_nodes_resets_none(count, home, order, pause_s, options):
    cluster = SlowToStop(count, home, **options)
    cluster.stop([f"n{number}" for number in order], pause_s)
    cluster.run(STOP_S + WAIT_S)
    assert (cluster.resets(), cluster.running(), cluster.places()) == ([], [], {})
    assert cluster.calls == [f"stop web {home}"]


@pytest.mark.parametrize(
    ("leaving", "staying", "policy", "options"), [("n2", "n1", "stop", COROSYNC), ("n1", "n2", "fence", {})]
)
def test_a_stop_that_ends_quorum_waits_for_the_node_that_stays(leaving, staying, policy, options):
    cluster = SlowToStop(3, staying, f"property no-quorum-policy={policy}", **options)
    cluster.stop(["n3", leaving], 5)
    assert cluster.running() == ["n1", "n2"] and staying in cluster.armed(staying)
    texts = [each.text for each in Verdicts(cluster.world).status_on(cluster.node(staying)).problems]
    assert any(f"the votes of {leaving}, whose shutdown waits" in text for text in texts)
    cluster.run(STOP_S + WAIT_S)
    assert (cluster.resets(), cluster.running(), cluster.places()) == ([], [staying], {})
    assert not cluster.logged("withdrawing the watchdog")
    cluster.start_workers(leaving)
    cluster.run(5)
    assert cluster.places() == {"web": [staying]}


@pytest.mark.parametrize("options", [{}, {"weights": "n1:2"}, {"tie_breaker": "ping"}])
def test_a_service_that_moves_to_the_node_that_stays_is_stopped_there_too(options):
    cluster = SlowToStop(2 if options else 3, "n1", **options)
    if not options:
        cluster.power_off("n3")
        cluster.run(2)
    cluster.stop(["n1"])
    cluster.run(2 * (STOP_S + WAIT_S))
    assert (cluster.resets(), cluster.running(), cluster.places()) == ([], ["n2"], {})


@pytest.mark.parametrize(
    ("count", "options"),
    [(3, {}), (2, {"tie_breaker": "register"}), (2, {"tie_breaker": "ping"}), (2, {**COROSYNC, "qdevice": "yes"})],
)
def test_a_stop_that_keeps_quorum_neither_waits_nor_stops_a_service_nor_disarms(count, options):
    cluster = SlowToStop(count, "n1", **options)
    cluster.stop(["n2"], 2)
    assert "n2" not in cluster.running() and "n1" in cluster.armed()
    cluster.run(WAIT_S)
    assert (cluster.resets(), cluster.calls) == ([], [])


@pytest.mark.parametrize("powers_off", [False, True])
def test_half_of_the_nodes_on_corosync_stop_their_service_only_if_quorum_ends(powers_off):
    cluster = SlowToStop(4, "n1", **COROSYNC)
    cluster.stop(["n3", "n4"], 2)
    for name in ("n3", "n4") if powers_off else ():
        cluster.power_off(name)
    cluster.run(STOP_S + WAIT_S)
    assert (cluster.resets(), cluster.calls) == ([], ["stop web n1"] if powers_off else [])
    assert ("n1" in cluster.armed()) is not powers_off


@pytest.mark.parametrize("setting", ["no-quorum-policy=freeze", "maintenance-mode=true"])
def test_a_node_that_keeps_its_service_without_quorum_withdraws_its_watchdog(setting):
    cluster = SlowToStop(3, "n1")
    cluster.change(f"property {setting}")
    cluster.stop(["n2", "n3"])
    cluster.run(WAIT_S)
    assert (cluster.resets(), cluster.running(), cluster.places()) == ([], ["n1"], {"web": ["n1"]})


def test_a_node_that_is_partitioned_during_the_wait_is_still_reset():
    cluster = SlowToStop(3, "n1")
    cluster.stop(["n1", "n2", "n3"])
    cluster.run(3)
    cluster.isolate("n1")
    cluster.run(WAIT_S)
    assert cluster.resets() == ["n1"] and not {"n2", "n3"} & set(cluster.running())


def test_a_stop_that_fails_during_the_wait_is_fenced_and_the_others_leave():
    cluster = WithWatchdogs(3, "n3")
    cluster.misbehave(Misbehaviour("hangs", "web", "stop"))
    cluster.change("op_defaults timeout=10s")
    for name in ("n1", "n2", "n3"):
        cluster.shut_down(name)
    cluster.run(3 * WAIT_S)
    assert cluster.node("n3").host.boot > cluster.node("n1").host.boot
    assert not cluster.node("n1").processes and not cluster.node("n2").processes


def test_the_wait_ends_before_the_shutdown_is_escalated():
    cluster = SlowToStop(3, "n1", "property shutdown-escalation=10s")
    cluster.stop(["n2", "n3"])
    cluster.run(8)
    assert cluster.running() == ["n1", "n2", "n3"]
    cluster.run(WAIT_S)
    assert not cluster.logged("shutdown-escalation has expired") and not cluster.logged("withdrawing the watchdog")
    assert cluster.resets() == ["n1"]


def test_the_service_returns_if_the_shutdown_is_cancelled():
    cluster = SlowToStop(3, "n1")
    cluster.stop(["n3"], 2)
    cluster.set_shutdown("n2", "1")
    cluster.run(5)
    cluster.set_shutdown("n2", None)
    cluster.run(STOP_S)
    assert (cluster.running(), cluster.calls) == (["n1", "n2"], ["stop web n1", "start web n1"])


def test_the_service_returns_and_the_node_leaves_if_another_one_joins():
    cluster = SlowToStop(3, "n1")
    cluster.stop(["n3", "n2"], 2)
    cluster.start_workers("n3")
    cluster.run(STOP_S + 5)
    assert (cluster.resets(), cluster.running(), cluster.places()) == ([], ["n1", "n3"], {"web": ["n1"]})


@pytest.mark.release  # The gate has the same wait without a restart.
@pytest.mark.parametrize("worker", ["crmd", "tengine", "cib", "stonithd"])
def test_the_wait_outlasts_the_restart_of_a_worker_on_the_dc(worker):
    cluster = SlowToStop(3, "n1")
    cluster.stop(["n3", "n2"], 3)
    cluster.kill("n1", worker)
    cluster.run(STOP_S + WAIT_S)
    assert (cluster.resets(), cluster.running(), cluster.calls) == ([], ["n1"], ["stop web n1"])


def test_without_self_fencing_no_node_waits():
    cluster = SlowToStop(3, "n1", "primitive switch stonith:fence_switch")
    cluster.change("property stonith-watchdog-timeout=0")
    cluster.stop(["n1", "n2", "n3"])
    cluster.run(2)
    assert cluster.running() == ["n1"]


@pytest.mark.parametrize("is_deleted", [True, False])
def test_a_resource_without_a_probe_counts_as_active_only_until_it_is_deleted(is_deleted):
    cluster = WithWatchdogs(3, "n3")
    never = '<rsc_location id="never" rsc="web" node="n3" score="-INFINITY" resource-discovery="never"/>'
    cluster.change("primitive web ocf:heartbeat:Dummy meta is-managed=false")
    cluster.configure("n1", f"<configuration><constraints>{never}</constraints></configuration>")
    cluster.clean_up("web", "n1", only_failed=False)
    cluster.run_until_idle()
    if is_deleted:
        for xpath in ("/cib/configuration/constraints/*", "/cib/configuration/resources/*"):
            cluster.write("n1", Write(request_id=cluster.request_id(), operation="delete-all", xpath=xpath))
        cluster.run_until_idle()
    cluster.cut("n3", "n1")
    cluster.cut("n3", "n2")
    cluster.run(WAIT_S)
    assert cluster.resets() == ([] if is_deleted else ["n3"])
