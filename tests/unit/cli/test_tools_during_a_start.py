# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands that read the state, on a node whose CIB dates from before a power cut."""

from types import SimpleNamespace

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.cli.compat import cibadmin
from ha.cli.compat.crm_mon import command as crm_mon
from ha.cli.compat.crm_resource import listing, session
from ha.client import explanation, resource_list
from ha.client.source import workers
from ha.client.source.cib import open_cib
from ha.crm.msg import Startup, State
from ha.heartbeat.msg import Nodes
from ha.lrm.msg import Activities
from ha.root import Root
from tests.unit.fake_node import named_root
from tests.unit.pe.small_cib import absent, cib, primitive, running

STORED = cib(
    nodes=("n1", "n2", "n3"),
    options={"stonith-enabled": "true"},
    resources=primitive("web"),
    history=[running("web", "n3"), absent("web", ["n1", "n2"])],
).replace(b"<cib ", b'<cib admin_epoch="0" epoch="5" num_updates="1" ')
ALONE = State(request_id="", node="n1", fsm="S_INTEGRATION", dc="n1", startup=Startup(awaited=("n2", "n3")))
FOLLOWER = State(request_id="", node="n1", fsm="S_NOT_DC", dc="n2")
WAITING_DC = replace(ALONE, node="n2", dc="n2", startup=Startup(reported=("n1", "n2"), has_quorum=True))


@pytest.fixture
def node(short_path, monkeypatch):
    """Provide a function that makes the workers of n1 give these answers. It returns the crmds that are then asked."""
    named_root(short_path)
    (short_path / "stored.xml").write_bytes(STORED)
    with monkeypatch.context() as on_file:
        on_file.setenv("CIB_file", str(short_path / "stored.xml"))
        source = open_cib(Root(str(short_path)), "test")
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setattr(crm_mon, "read_cib", lambda *_: STORED)
    monkeypatch.setattr(cibadmin, "open_cib", lambda *_: source)
    monkeypatch.setattr(session, "open_cib", lambda *_: source)
    monkeypatch.setattr(explanation, "read_cib", lambda *_: STORED)
    monkeypatch.setattr(explanation, "dc_waits", lambda _: ())
    monkeypatch.setattr(resource_list, "current_cib", lambda _: etree.fromstring(STORED))

    def answering(own, dc=None, alive=(), active=()):
        asked = []

        def ask(_root, _worker, kind, request, **_):
            if kind is State:
                asked.append(request("id").node)
                return dc if asked[-1] else own
            if kind is Nodes:
                return SimpleNamespace(nodes=[SimpleNamespace(node=name, state="active") for name in alive])
            assert kind is Activities
            return SimpleNamespace(resources=active)

        monkeypatch.setattr(workers, "ask", ask)
        return asked

    return answering


def monitor(capsys):
    """Return the DC's attributes, the state of each node, and whether the resource is active."""
    assert crm_mon.main(["--output-as=xml", "--exclude=fencing"]) == 0
    found = etree.fromstring(capsys.readouterr().out.encode())
    states = [
        next((state for state in ("unclean", "pending", "online") if each.get(state) == "true"), "offline")
        for each in found.iterfind("nodes/node")
    ]
    return found.find("summary/current_dc").get("present"), states, found.find("resources/resource").get("active")


@pytest.mark.parametrize("state", [ALONE, None], ids=["waiting", "before the crmd answers"])
def test_a_node_that_starts_alone_claims_nothing(node, capsys, state):
    node(state)
    assert monitor(capsys) == ("false", ["pending", "unclean", "unclean"], "false")
    assert crm_mon.main(["--simple-status"]) == 1
    assert "No DC" in capsys.readouterr().out


@pytest.mark.parametrize(("active", "nodes"), [((), []), (["db"], ["n3"])], ids=["power cut", "restart of the crmd"])
def test_the_commands_for_one_resource_follow_the_same_rule(node, short_path, active, nodes):
    node(ALONE, active=active)
    root = Root(str(short_path))
    assert [name for name, _ in listing.places(session.Session(root, SimpleNamespace(resource="web")))] == nodes
    assert list(resource_list.statuses(root)[0].nodes) == nodes
    assert ("n3" in [each.node for each in explanation.explain(root, "web").nodes if each.chosen]) == bool(nodes)


def test_a_node_that_follows_a_waiting_dc_does_not_show_the_absent_one_online(node, capsys):
    node(FOLLOWER, WAITING_DC, alive=["n2"])
    assert monitor(capsys) == ("false", ["online", "online", "unclean"], "false")


def test_a_whole_cluster_is_shown_without_a_request_to_the_dc(node, capsys):
    asked = node(FOLLOWER, alive=["n2", "n3"])
    assert monitor(capsys) == ("true", ["online"] * 3, "true")
    assert asked == [""]


def test_a_restart_of_the_crmd_alone_changes_nothing(node, capsys):
    node(ALONE, active=["db"])
    assert monitor(capsys) == ("true", ["online"] * 3, "true")


@pytest.mark.parametrize(
    ("state", "options", "warns"),
    [
        (ALONE, [], True),
        (None, [], True),
        (ALONE, ["--scope", "resources"], True),
        (ALONE, ["--local"], False),
        (replace(ALONE, startup=Startup(has_quorum=True)), [], False),
        (FOLLOWER, [], False),
    ],
)
def test_a_query_warns_while_the_node_starts_without_quorum(node, capsys, state, options, warns):
    node(state)
    assert cibadmin.main(["--query", *options]) == 0
    out, errors = capsys.readouterr()
    assert 'id="web"' in out
    assert ("may lack changes" in errors) is warns
