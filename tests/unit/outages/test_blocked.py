# SPDX-License-Identifier: GPL-2.0-or-later
"""`web` runs on n1, and its stop has failed on one node, which is not fenced for that."""

import pytest
from lxml import etree

from ha.admin import lifecycle, stopping_all
from ha.cib.language.history import FIRST_STARTS, RESULT, SPARES_NODE
from ha.cli.ha import cluster_stop
from ha.client import nodes, resources
from ha.client.check_trial import CheckReport
from ha.client.errors import ClientError
from ha.client.outages import assessing
from ha.client.outages.model import OutageRefused
from ha.client.proposals import Result as Outcome
from ha.client.proposals import commit
from ha.client.trial import abandoning
from ha.mgmtd.jobs import proposing
from ha.pe.simulate.edited_cib import Result
from tests.unit.outages.test_assessing import TWO, harms
from tests.unit.outages.test_refusing import run

NOT_CONFIGURED = 6


def blocked_on(node):
    def prepare(cluster):
        history = cluster.cib.histories(cluster.cib.node_state(node))["web"]
        cluster.cib.record(history, Result("web", "stop", 0, node, NOT_CONFIGURED, 0, None))
        for entry in history:
            entry.attrib.update({"crm-debug-origin": RESULT, SPARES_NODE: entry.get("transition-magic")})

    return prepare


@pytest.mark.parametrize(
    "verb", [lambda root: nodes.standby(root, ["n1"]), lambda root: resources.set_values(root, "web", {"fake": "x"})]
)
def test_the_healthy_copy_must_not_stop_for_good(start, verb, monkeypatch):
    monkeypatch.setattr(assessing, "try_checks", lambda root, plan: CheckReport())
    node = start(prepare=blocked_on("n3"))
    (harm,) = assessing.assess(node.root, verb(node.root).plan).harms
    assert (harm.code, harm.subjects) == ("service-down", ("web",)) and "ha resource cleanup web" in harm.remedy


def test_unless_that_is_asked_for(start):
    node = start(prepare=blocked_on("n3"))
    assert harms(node, resources.stop(node.root, ["web"])) == harms(node, nodes.standby(node.root, ["n3"])) == []


@pytest.mark.parametrize("name", ["web", "app"])
def test_a_restart_must_not_stop_it_either(start, name):
    node = start(resources=TWO, constraints=[{"order": {"first": "app", "then": "web"}}], prepare=blocked_on("n3"))
    before = node.configuration
    with pytest.raises(OutageRefused) as refused:
        resources.restart(node.root, name)
    assert ([each.subjects for each in refused.value.harms], node.configuration) == ([("web",)], before)
    assert proposing.restart(node.root, name, None).assessment.harms == refused.value.harms


def test_nor_may_it_be_abandoned(start):
    with pytest.raises(ClientError, match="still runs"):
        abandoning.propose(start(prepare=blocked_on("n3")).root, ["web"])


def test_another_resource_may_restart(start):
    assert not proposing.restart(start(resources=TWO, prepare=blocked_on("n3")).root, "app", None).assessment.harms


@pytest.mark.parametrize("name", ["n1", "n3"])
def test_the_node_of_a_blocked_resource_cannot_stop(start, name):
    node = start(prepare=blocked_on(name))
    (harm,) = assessing.assess(node.root, absent=[name]).harms
    assert (harm.code, harm.subjects) == ("node-fenced", (name,)) and "ha resource cleanup web" in harm.remedy
    assert harms(node, absent=["n2"]) == []


def test_nor_can_the_only_node(start):
    assert harms(start(["n1"], prepare=blocked_on("n1")), absent=["n1"]) == [("node-fenced", "n1")]


def test_a_shutdown_does_not_wait_in_maintenance(start):
    def prepare(cluster):
        blocked_on("n1")(cluster)
        cluster.cib.set_option("maintenance-mode", "true")

    assert harms(start(prepare=prepare), absent=["n1"]) == []


def test_the_stop_of_all_nodes_is_refused_unless_it_is_forced(start, monkeypatch):
    node, stopped = start(prepare=blocked_on("n1")), []
    monkeypatch.setattr(lifecycle, "needs_stop", lambda root: True)
    monkeypatch.setattr(lifecycle, "stop_local", lambda root, **_: stopped.append("own"))
    monkeypatch.setattr(cluster_stop, "machines_of", lambda root: None)
    monkeypatch.setattr(stopping_all, "is_rest_of_interrupted_stop", lambda root: False)
    monkeypatch.setattr(stopping_all, "stop_all_resources", lambda root, **_: Outcome(failures=("web still runs",)))
    monkeypatch.setattr(stopping_all, "stop_others", lambda *_, **__: stopped.append("others") or ["n2", "n3"])
    assert isinstance(run(node, cluster_stop.stop, "--all").exception, OutageRefused) and not stopped
    assert run(node, cluster_stop.stop, "--all", "--force").exit_code == 0 and stopped == ["others", "own"]


def test_a_node_cannot_stop_while_its_resource_waits_for_a_blocked_dependant(start):
    constraints = [
        {"order": {"first": "app", "then": "web"}},
        {"location": {"resource": "web", "node": "n1", "score": 100}},
        {"location": {"resource": "app", "node": "n2", "score": 100}},
    ]
    node = start(resources=TWO, constraints=constraints, prepare=blocked_on("n1"))
    (harm,) = assessing.assess(node.root, absent=["n2"]).harms
    assert (harm.code, harm.subjects) == ("node-fenced", ("n2",)) and "would wait for app" in harm.text
    assert harms(node, absent=["n3"]) == []


def test_a_deletion_that_could_not_end_is_refused(start):
    node = start(prepare=blocked_on("n3"))
    with pytest.raises(ClientError, match=r"cannot delete web: it is blocked on n3.*--abandon"):
        resources.delete(node.root, ["web"])


def test_a_blocked_resource_does_not_count_as_started(start):
    node = start(prepare=blocked_on("n1"))
    assert "web is not running" in commit(node.root, resources.start(node.root, ["web"])).failures[-1]


def test_a_command_says_that_its_stop_has_got_a_node_fenced(start):
    node = start()

    def record_ban():
        cib = etree.fromstring(node.cib)
        cib.find("status/node_state[@uname='n1']").set(FIRST_STARTS, "!web=1")
        node.cib = etree.tostring(cib)

    result = commit(node.root, resources.stop(node.root, ["web"]), action=record_ban)
    assert result.notes[0].startswith("n1 is fenced, because the stop of web has failed there")
