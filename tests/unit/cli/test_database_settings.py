# SPDX-License-Identifier: GPL-2.0-or-later
"""The mistakes in the settings of our database agents that a plan and `ha config check` name."""

import pytest
from lxml import etree

from ha.client.status.from_cib import status_of
from ha.config.agents import Catalog
from ha.config.validation.validator import validate
from ha.pe.view import view_of
from tests.unit.cli.test_validation import FakeAgents, pairs
from tests.unit.pe.small_cib import NOW, cib


def findings(node_list, agent="PostgreSQL", notify="true", defaults=None, nodes=("n1", "n2", "N3")):
    members = "".join(f'<node id="{name}" uname="{name}"/>' for name in nodes)
    meta = pairs("meta_attributes", "db-clone", {"promotable": "true", **({"notify": notify} if notify else {})})
    configuration = etree.fromstring(
        f'<configuration><nodes>{members}</nodes><resources><clone id="db-clone">{meta}'
        f'<primitive id="db" class="ocf" provider="heartbeat" type="{agent}">'
        f"{pairs('instance_attributes', 'db', {'node_list': node_list})}</primitive></clone></resources>"
        f"<rsc_defaults>{pairs('meta_attributes', 'all', defaults or {})}</rsc_defaults></configuration>"
    )
    found = [each for each in validate(configuration, Catalog(FakeAgents())) if each.key in ("node_list", "notify")]
    assert all(each.severity == "warning" for each in found), "release 0.4.0 has accepted them"
    return [str(each) for each in found]


@pytest.mark.parametrize("agent", ["PostgreSQL", "MariaDBReplication"])
@pytest.mark.parametrize(("node_list", "mistake", "remedy"), [
    ("n1,n2, N3", "has commas", "write node_list='n1 n2 N3'"),
    ("N1 n2 n3", "has N1 for n1, n3 for N3", "write node_list='n1 n2 N3'"),
    ("n1 n2 n4", "has the unknown node 'n4'", "the nodes are n1, n2, N3"),
])  # fmt: skip
def test_a_mistake_in_node_list_is_named_with_its_remedy(agent, node_list, mistake, remedy):
    (found,) = findings(node_list, agent)
    assert found.startswith(f"resource db: node_list {mistake}") and found.endswith(remedy)


@pytest.mark.parametrize("notify", [None, "false"])
def test_postgresql_needs_notifications(notify):
    (found,) = findings("n1 n2", notify=notify, defaults=notify and {"notify": "true"})
    assert found.endswith("ha resource set db-clone --meta notify=true")


PROMOTABLE = {"promotable": "true"}


@pytest.mark.parametrize(("agent", "meta", "parameters", "is_named"), [
    ("heartbeat:redis", PROMOTABLE, {}, True),
    ("heartbeat:redis", PROMOTABLE | {"notify": "true"}, {}, False),
    ("heartbeat:redis", {}, {}, False),
    ("heartbeat:PostgreSQL", PROMOTABLE, {}, True),
    ("heartbeat:pgsql", PROMOTABLE, {"rep_mode": "sync"}, True),
    ("heartbeat:pgsql", PROMOTABLE, {"rep_mode": "slave"}, False),
    ("linbit:drbd", PROMOTABLE, {}, True),
    ("linbit:drbd", PROMOTABLE, {"ignore_missing_notifications": "true"}, False),
    ("heartbeat:galera", PROMOTABLE, {}, False),
    ("pacemaker:Stateful", PROMOTABLE, {}, False),
])  # fmt: skip
def test_the_status_and_the_check_name_a_clone_that_needs_notifications(agent, meta, parameters, is_named):
    provider, name = agent.split(":")
    text = cib(
        resources=f'<clone id="c">{pairs("meta_attributes", "c", meta)}<primitive id="db" class="ocf" '
        f'provider="{provider}" type="{name}">{pairs("instance_attributes", "db", parameters)}</primitive></clone>'
    )
    checked = [each for each in validate(etree.fromstring(text)[0], Catalog(FakeAgents())) if each.key == "notify"]
    shown = [each for each in status_of(view_of(text, NOW)).problems if each.id == "missing-parameter:c,notify"]
    assert [each.severity for each in shown] == ["warning"] * is_named
    assert [(each.severity, each.text) for each in checked] == [(each.severity, each.text) for each in shown]


def test_valid_settings_and_other_agents_raise_no_alarm():
    assert not findings("n1  n2 N3")
    assert not findings("n1 n2", notify=None, defaults={"notify": "yes"})
    assert not findings("n1 n2", "MariaDBReplication", notify=None)
    assert not findings("a,b", "pgsql", notify=None)
    assert not findings("A b", nodes=())
