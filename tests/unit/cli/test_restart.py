# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource restart` and `crm_resource --restart`: what they write, what they refuse, and what they report."""

from __future__ import annotations

import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cib.msg import Write, Written
from ha.cli.compat import crm_resource
from ha.cli.ha.resource_verbs import restart
from ha.client import resources
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.restart import Restart
from ha.client.proposals import commit
from ha.crm.msg import GetState, State
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE
from ha.pe.simulate.edited_cib import EditedCib
from tests.unit.fake_node import running_node
from tests.unit.forecast.clusters import Idle
from tests.unit.pe.small_cib import cib, operation, primitive, running

RESOURCES = {"db": {"agent": "Dummy"}, "web": {"agent": "Dummy", "clone": True}}
ON_N1 = [{"location": {"resource": "db", "node": "n1", "score": 100}}]


@pytest.fixture
def node(short_path, monkeypatch):
    cluster = Idle(short_path, ["n1", "n2"], resources=RESOURCES, constraints=ON_N1)
    monkeypatch.setenv("HA_ROOT", str(short_path))
    with running_node(short_path, cluster.cib.text()) as node:
        yield node


def order(line):
    return crm_resource.main(["--restart", *line.split()])


def ha(line):
    result = CliRunner().invoke(restart, line.split())
    assert result.exit_code == 0, result.output
    return result.output


def changes(node):
    return [call for call in node.calls if call.startswith(("stop", "start"))]


def refusal(node, *arguments, **options):
    with pytest.raises(ClientError) as refused:
        resources.restart(node.root, *arguments, **options)
    return refused.value.code, str(refused.value)


@pytest.mark.parametrize(
    ("line", "calls"),
    [
        ("-r db", ["stop db n1", "start db n1"]),
        ("-r web-clone --node n2 --lifetime PT1M", ["stop web n2", "start web n2"]),
    ],
)
def test_the_only_change_is_one_durable_write_to_the_status(node, line, calls):
    before, writes = node.configuration, []
    node.on_request = lambda each: writes.append(each) if isinstance(each, Write) and each.xml else None
    assert order(line) == 0
    assert (changes(node), node.configuration) == (calls, before)
    assert [(each.scope, each.durable) for each in writes] == [("status", True)]


def test_mistakes_request_nothing(node, capsys):
    before = node.cib
    assert [order(each) for each in ("-r db --node n2", "-r db --node n9", "-r db --timeout soon")] == [7, 105, 2]
    assert "db is not running on n2" in capsys.readouterr().err
    assert node.cib == before


def test_a_dry_run_shows_both_halves_and_no_wait_leaves_them_to_the_cluster(node):
    before = node.cib
    shown = [line.split()[1:3] for line in ha("db --dry-run").splitlines()]
    assert shown.index(["stop", "db"]) < shown.index(["start", "db"]) and node.cib == before
    assert (ha("db --no-wait"), changes(node)) == ("the cluster is restarting db\n", [])
    node.settle()
    assert changes(node) == ["stop db n1", "start db n1"]


def test_an_unmanaged_resource_is_refused(node):
    commit(node.root, resources.set_values(node.root, "db", {}, {"is-managed": "false"}))
    assert refusal(node, "db")[0] == Exit.TRY_AGAIN


def test_one_instance_in_maintenance_keeps_the_whole_clone_from_restarting(node):
    cib = EditedCib(node.cib)
    cib.set_transient(cib.node_state("n2"), "maintenance", "true")
    node.cib = cib.text()
    assert (order("-r web-clone"), changes(node)) == (Exit.TRY_AGAIN, [])


def test_a_member_with_an_earlier_release_is_named(node):
    cib = EditedCib(node.cib)
    cib.set_transient(cib.node_state("n2"), FEATURE_SET_ATTRIBUTE, "3.19.5")
    node.cib = cib.text()
    code, text = refusal(node, "db")
    assert code == Exit.TRY_AGAIN and "an earlier release runs on n2" in text


def test_a_resource_whose_history_a_refresh_has_erased_is_not_called_restarted(node):
    cib = etree.fromstring(node.cib)
    (history,) = cib.xpath("//node_state[@uname='n1']//lrm_resource[@id='db']")
    history[:] = []
    history.xpath("ancestor::node_state")[0].set("crm-debug-origin", "join")
    node.cib = etree.tostring(cib)
    code, text = refusal(node, "db")
    assert code == Exit.TRY_AGAIN and "db is being probed" in text


def test_a_failed_start_is_an_error(node):
    node.exit_codes["start db"] = 1
    code, text = refusal(node, "db")
    assert code == Exit.ERROR and "db was stopped and does not run again" in text


def test_the_restart_goes_on_after_the_timeout(node):
    def busy(request):
        return State(request_id=request.request_id, node="n1", fsm="S_TRANSITION_ENGINE")

    node.on_request = lambda request: busy(request) if isinstance(request, GetState) else None
    code, text = refusal(node, "db", timeout_s=0.05)
    assert code == Exit.TIMEOUT and "goes on with the restart of db" in text
    node.settle()
    assert changes(node) == ["stop db n1", "start db n1"]


@pytest.mark.parametrize(
    ("outcome", "rc", "words"),
    [("refused", 106, "was refused"), ("refused", 4, "ACLs do not let"), ("unknown", 124, "may have been requested")],
)
def test_a_request_that_is_not_committed_is_an_error(node, outcome, rc, words):
    def answer(request):
        is_request = isinstance(request, Write) and request.durable
        return Written(request_id=request.request_id, outcome=outcome, rc=rc) if is_request else None

    node.on_request = answer
    code, text = refusal(node, "db")
    assert code == rc and words in text


@pytest.mark.parametrize(
    ("banned", "outcome"),
    [
        (["n1"], ["start of b failed on n1: error", "b now runs on n2"]),
        (["n1", "n2"], "a runs again, but not all of b came back: start of b failed on n1: error"),
    ],
)
def test_the_outcome_names_a_dependant_that_has_failed(short_path, banned, outcome):
    failure = operation("b", "start", "n1", rc=1, name="b_last_failure_0") + operation("b", "stop", "n1", call=6)
    text = cib(
        resources=primitive("a") + primitive("b"),
        history=[running("a", "n1"), {"n1": {"b": failure}}],
        constraints="".join(f'<rsc_location id="not-{x}" rsc="b" node="{x}" score="-INFINITY"/>' for x in banned),
    )
    wanted = Restart("a", None, frozenset("a"), (), {"a": ("n1",), "b": ("n1",)})
    with running_node(short_path, text) as node:
        try:
            found = resources.check_restart(node.root, wanted)
        except ClientError as error:
            found = str(error).partition(";")[0]
    assert found == outcome


def test_a_restart_that_leaves_no_primary_fails(short_path):
    wanted = Restart("a", None, frozenset("a"), (), {"a": ("n1 (promoted)",)})
    text = cib(resources=primitive("a"), history=[running("a", "n1")])
    with running_node(short_path, text) as node, pytest.raises(ClientError, match="no instance is promoted"):
        resources.check_restart(node.root, wanted)
