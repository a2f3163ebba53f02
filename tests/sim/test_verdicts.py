# SPDX-License-Identifier: GPL-2.0-or-later
"""The verdict of `ha status` sees each kind of fault, and the comparison with the truth finds a wrong verdict."""

from functools import partial

import pytest
from msgspec.structs import replace

from ha.attrd.msg import UpdateAttribute, Updated
from ha.client.status.verdict import concluded, judge
from ha.lib.machine import Send
from ha.lrm.msg import Account
from ha.sim.__main__ import run_seed
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import SwitchFault
from ha.sim.stack import make_world, swarm_configuration
from ha.sim.survival import Survival
from ha.sim.swarm import Swarm
from ha.sim.verdicts import Verdicts
from ha.sim.world import Violation
from tests.sim.planted import Planted
from tests.sim.test_node_reports import LosesTimers

NODES = ["n1", "n2"]
LINES = [
    "primitive fence stonith:fence_switch params pcmk_host_list=n1,n2 op monitor interval=2s",
    "primitive web ocf:heartbeat:Dummy op monitor interval=2s",
    "location home web 100: n2",
]


def wrapping(bug):
    return lambda node, worker, machine: bug(machine, node) if bug and worker == bug.worker else machine


def watched(bug=None, layer="heartbeat"):
    cluster = Cluster(make_world(NODES, {"ground": layer}, 1, wrapping(bug)))
    cluster.start(NODES)
    cluster.run_until_idle()
    cluster.configure("n1", to_xml(LINES))
    cluster.run_until_idle()
    verdicts = Verdicts(cluster.world)
    verdicts.watch()
    return cluster, verdicts


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_a_healthy_cluster_is_well_on_every_node(layer):
    _, verdicts = watched(layer=layer)
    for _ in NODES:
        verdicts.expect_health(NODES)
    assert verdicts.compared == {"well": 2}


def lose_node(cluster):
    cluster.power_off("n2")


def stop_worker(cluster):
    cluster.node("n2").supervisor.stop("attrd")


def break_switch(cluster):
    cluster.break_switch(SwitchFault("fails"))


def hang_stop(cluster):
    cluster.misbehave(Misbehaviour("hangs", "web", "stop"))
    cluster.configure("n1", to_xml(["location away web -inf: n2"]))


def break_service(cluster):
    cluster.misbehave(Misbehaviour("fails", "web", "start"))
    cluster.node("n2").agents.break_resource("web")


def wait(cluster):
    pass


def reassuring(cluster, observed):
    status = judge(cluster, observed)
    return concluded(replace(status, nodes=(), resources=(), waiting=(), actions=(), planned=0), ())


@pytest.mark.parametrize(
    ("inject", "bug", "fault"),
    [
        (lose_node, None, "n2 is off"),
        (stop_worker, None, "attrd does not run on n2"),
        (break_switch, None, "the fence device is broken"),
        (hang_stop, None, "the stop of web still runs on n2"),
        (break_service, None, "web does not run"),
        (wait, LosesTimers, "web has not been monitored on n2"),
    ],
)
def test_the_verdict_sees_a_fault_and_one_that_does_not_is_found(inject, bug, fault):
    cluster, verdicts = watched(bug)
    inject(cluster)
    assert cluster.world.run_while(lambda: not verdicts.compared, 60_000)
    assert "well" not in verdicts.compared
    verdicts.judge = reassuring
    with pytest.raises(Violation, match=f"{fault}.*, but the verdict on n. is 'well'"):
        cluster.world.run_for(14_000)


class ChangesAccounts(Planted):
    worker = "lrmd"

    def filter_effects(self, event, effects, now):
        return [self._changed(each) for each in super().filter_effects(event, effects, now)]

    def _changed(self, effect):
        if not (isinstance(effect, Send) and isinstance(effect.message, Account)):
            return effect
        lines = [replace(line, late_ms=self.late_ms) for line in effect.message.recurring]
        return replace(effect, message=replace(effect.message, recurring=lines))


class NeverLate(ChangesAccounts, LosesTimers):
    """Runs each monitor only once, and reports that it is on time."""

    late_ms = 0


class AlwaysLate(ChangesAccounts):
    late_ms = 100_000


def test_a_false_account_of_monitors_that_do_not_run_is_found():
    cluster, _ = watched(NeverLate)
    with pytest.raises(Violation, match=r"web has not been monitored .* is 'well'"):
        cluster.world.run_for(60_000)


def test_the_swarm_finds_a_false_alarm():
    result = Swarm(2, partial(make_world, wrap=wrapping(AlwaysLate)), swarm_configuration).run()
    assert result.failure.startswith("verdict: all is well, but")


@pytest.mark.heavy
def test_the_swarm_finds_a_verdict_that_overlooks_faults():
    def failure(seed):
        swarm = Swarm(seed, make_world, swarm_configuration)
        swarm.verdicts.judge = reassuring
        return swarm.run().failure

    assert any("is 'well'" in failure(seed) for seed in range(2, 12))


def with_unfit_replica():
    """Return a pair whose only replica may not be promoted."""
    cluster, verdicts = watched()
    lines = ["primitive db ocf:pacemaker:Stateful", "clone dbs db meta promotable=true"]
    for node, score in (("n1", "10"), ("n2", "-INFINITY")):
        cluster.ask(node, "attrd", UpdateAttribute(request_id=node, name="master-db", value=score), Updated)
    cluster.configure(
        "n1", to_xml([lines[0] + " op monitor interval=2s role=Promoted op monitor interval=3s", lines[1]])
    )
    cluster.run_until_idle()
    return cluster, partial(verdicts.status_on, with_losses=True)


def test_a_copy_confirms_what_the_status_claims_about_each_loss():
    cluster, status_on = with_unfit_replica()
    status, survival = status_on(cluster.node("n2")), Survival(cluster.world, seed=4)
    assert [each.id for each in status.problems] == ["no-failover:dbs"]
    while len(survival.tested) < 2:
        survival.check(status)


def test_a_copy_refutes_a_verdict_without_readiness(monkeypatch):
    monkeypatch.setattr("ha.client.status.losses.needs_forecast", lambda cluster: False)
    cluster, status_on = with_unfit_replica()
    with pytest.raises(Violation, match=r"is 'well' .* without n1 these stay down: db \(promoted\)"):
        Survival(cluster.world, seed=4).check(status_on(cluster.node("n2")))


@pytest.mark.heavy
def test_a_copy_refutes_a_false_alarm():
    cluster, status_on = with_unfit_replica()
    outdated = status_on(cluster.node("n2"))
    cluster.ask("n2", "attrd", UpdateAttribute(request_id="repair", name="master-db", value="5"), Updated)
    cluster.run_until_idle()
    with pytest.raises(Violation, match="all services survive the loss of n1"):
        Survival(cluster.world, seed=4).check(outdated)


@pytest.mark.heavy
@pytest.mark.parametrize("seed", range(2, 40))
def test_the_swarm_with_copies(seed):
    """`make sim` tests readiness in all seeds."""
    assert run_seed(seed, with_copies=True).failure == ""


def test_a_comparison_leaves_no_trace_in_the_run():
    (plain, _), (cluster, verdicts) = watched(), watched()
    verdicts.expect_health(NODES)
    for each in (plain, cluster):
        each.world.run_for(3_000)
    assert cluster.world.fingerprint == plain.world.fingerprint
