# SPDX-License-Identifier: GPL-2.0-or-later
"""The mistakes in the settings of our database agents that a plan and `ha config check` name."""

import pytest
from lxml import etree

from ha.config.agents import Catalog
from ha.config.validation.validator import validate
from tests.unit.cli.test_validation import FakeAgents, pairs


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


def test_valid_settings_and_other_agents_raise_no_alarm():
    assert not findings("n1  n2 N3")
    assert not findings("n1 n2", notify=None, defaults={"notify": "yes"})
    assert not findings("n1 n2", "MariaDBReplication", notify=None)
    assert not findings("a,b", "pgsql", notify=None)
    assert not findings("A b", nodes=())
