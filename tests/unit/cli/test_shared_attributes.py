# SPDX-License-Identifier: GPL-2.0-or-later
"""An attribute that comes by id-ref can be changed and deleted, and its other users keep their value."""

import time

import pytest

from ha.cli.compat import crm_attribute, crm_resource
from ha.client.secrets import stored
from ha.client.source.cib import open_cib
from ha.client.source.xml_input import parsed
from ha.pe.view import view_of
from ha.root import Root
from tests.unit.cli.test_verbs import file as file
from tests.unit.cli.test_verbs import ha
from tests.unit.pe.small_cib import cib

RULE = '<rule id="always" score="0"><date_expression id="since" operation="gt" start="2001-01-01"/></rule>'
USES = {
    "pair": '<{tag} id="own"><nvpair id-ref="shared"/><nvpair id-ref="other"/></{tag}>',
    "named pair": '<{tag} id="own"><nvpair id-ref="shared" name="{name}"/><nvpair id-ref="other"/></{tag}>',
    "set": '<{tag} id-ref="common"/>',
    "set and value": '<{tag} id="own"><nvpair id="mine" name="{name}" value="1"/></{tag}><{tag} id-ref="common"/>',
}
KINDS = [
    ("meta_attributes", "priority", "--meta"),
    ("instance_attributes", "fake", ""),
    ("utilization", "cpu", "--utilization"),
]


def definition(tag, name, value="5"):
    pairs = f'<nvpair id="shared" name="{name}" value="{value}"/><nvpair id="other" name="state" value="7"/>'
    return f'<{tag} id="common" score="10">{RULE}{pairs}</{tag}>'


def write_resources(file, tag, name, use, value="5", wrapper="{}"):
    dummy = '<primitive id="{}" class="ocf" provider="heartbeat" type="Dummy">{}</primitive>'
    user = wrapper.format(dummy.format("b", USES[use].format(tag=tag, name=name)))
    file.write_bytes(cib(resources=dummy.format("a", definition(tag, name, value)) + user))


def cluster_in(file):
    return view_of(file.read_bytes(), int(time.time()))


def in_effect(file, xpath, tag):
    cluster, values = cluster_in(file), {}
    cluster.read_attributes(cluster.document.root.find(xpath), tag, values)
    return values


def of_resources(file, tag):
    return [in_effect(file, f".//primitive[@id='{name}']", tag) for name in "ab"]


@pytest.mark.parametrize("use", USES)
@pytest.mark.parametrize(("tag", "name", "option"), KINDS)
def test_crm_resource_sets_and_deletes_a_shared_attribute(file, use, tag, name, option):
    unchanged = {name: "5", "state": "7"}
    write_resources(file, tag, name, use)
    assert crm_resource.main(f"-r b {option} --set-parameter {name} --parameter-value 9".split()) == 0
    assert of_resources(file, tag) == [unchanged, {name: "9", "state": "7"}]
    write_resources(file, tag, name, use)
    assert crm_resource.main(f"-r b {option} --delete-parameter {name}".split()) == 0
    assert of_resources(file, tag) == [unchanged, {"state": "7"}]


@pytest.mark.parametrize("use", ["pair", "set"])
def test_ha_changes_several_shared_parameters_at_once(file, use):
    write_resources(file, "instance_attributes", "fake", use)
    ha("resource set b fake=9 --unset state")
    assert of_resources(file, "instance_attributes") == [{"fake": "5", "state": "7"}, {"fake": "9"}]


def test_the_other_pairs_of_a_set_stay_shared(file):
    write_resources(file, "instance_attributes", "fake", "set")
    ha("resource set b fake=9")
    ha("resource set a state=8")
    assert of_resources(file, "instance_attributes")[1] == {"fake": "9", "state": "8"}


@pytest.mark.parametrize("use", ["pair", "set"])
@pytest.mark.parametrize("wrapper", ["{}", '<group id="outer">{}</group>', '<clone id="outer">{}</clone>'])
@pytest.mark.parametrize(("verb", "before", "after"), [("stop", "Started", "Stopped"), ("start", "Stopped", "Started")])
def test_a_shared_target_role_does_not_defeat_start_and_stop(file, use, wrapper, verb, before, after):
    write_resources(file, "meta_attributes", "target-role", use, before, wrapper)
    ha(f"resource {verb} {'b' if wrapper == '{}' else 'outer'}")
    assert [each["target-role"] for each in of_resources(file, "meta_attributes")] == [before, after]


@pytest.mark.parametrize("use", ["pair", "named pair", "set"])
@pytest.mark.parametrize(
    ("line", "name", "before", "after"),
    [
        ("stop a", "target-role", "Started", "Stopped"),
        ("start a", "target-role", "Stopped", "Started"),
        ("set a --meta maintenance=true", "maintenance", "false", "true"),
        ("set a --meta is-managed=false", "is-managed", "true", "false"),
    ],
)
def test_an_order_for_the_resource_with_the_definition_spares_its_users(file, use, line, name, before, after):
    write_resources(file, "meta_attributes", name, use, before)
    ha(f"resource {line}")
    assert [each[name] for each in of_resources(file, "meta_attributes")] == [after, before]


def test_a_new_target_role_stays_out_of_a_set_that_others_use(file):
    write_resources(file, "meta_attributes", "priority", "set")
    file.write_text(file.read_text().replace(RULE, ""))
    ha("resource stop a")
    assert [each.get("target-role") for each in of_resources(file, "meta_attributes")] == ["Stopped", None]
    ha("resource set a --meta priority=9")
    assert [each["priority"] for each in of_resources(file, "meta_attributes")] == ["9", "9"]


@pytest.mark.parametrize("use", ["pair", "set"])
@pytest.mark.parametrize("names", ["a b", "b a"])
def test_the_resource_with_the_definition_and_a_user_stop_together(file, use, names):
    write_resources(file, "meta_attributes", "target-role", use, "Started")
    ha(f"resource stop {names}")
    assert [each["target-role"] for each in of_resources(file, "meta_attributes")] == ["Stopped", "Stopped"]
    assert file.read_text().count('name="target-role"') == 2


@pytest.mark.parametrize("use", ["pair", "set"])
def test_a_secret_replaces_a_shared_parameter(file, use):
    write_resources(file, "instance_attributes", "fake", use)
    before = parsed(file.read_bytes(), comments=False)
    assert stored.parameter_in(before, "b", "fake") == "5"
    stored.set_parameter(open_cib(Root.choose(), "test"), before, "b", "fake", "lrm://")
    assert [each["fake"] for each in of_resources(file, "instance_attributes")] == ["5", "lrm://"]


def write_nodes(file, name, use, value="5"):
    text, tag = cib().decode(), "instance_attributes"
    for node, sets in (("n1", definition(tag, name, value)), ("n2", USES[use].format(tag=tag, name=name))):
        text = text.replace(f'<node id="{node}" uname="{node}"/>', f'<node id="{node}" uname="{node}">{sets}</node>')
    file.write_text(text)


def of_nodes(file, name):
    return [in_effect(file, f".//node[@id='{node}']", "instance_attributes").get(name) for node in ("n1", "n2")]


@pytest.mark.parametrize("use", ["pair", "named pair", "set"])
def test_crm_attribute_reads_sets_and_deletes_a_shared_attribute(file, use, capsys):
    write_nodes(file, "rack", use)
    assert crm_attribute.main(["-N", "n2", "-n", "rack", "--query", "--quiet"]) == 0
    assert capsys.readouterr().out == "5\n"
    assert crm_attribute.main(["-N", "n2", "-n", "rack", "--update", "9"]) == 0
    assert (of_nodes(file, "rack"), of_nodes(file, "state")) == (["5", "9"], ["7", "7"])
    write_nodes(file, "rack", use)
    assert crm_attribute.main(["-N", "n2", "-n", "rack", "--delete"]) == 0
    assert of_nodes(file, "rack") == ["5", None]


@pytest.mark.parametrize("use", USES)
@pytest.mark.parametrize(
    ("line", "before", "after"),
    [("standby n2", "off", "on"), ("online n2", "on", None), ("attribute n2 standby=on", "off", "on")],
)
def test_the_verbs_of_a_node_change_a_shared_attribute(file, use, line, before, after):
    write_nodes(file, "standby", use, before)
    ha(f"node {line}")
    first, second = of_nodes(file, "standby")
    assert first == before
    assert second == after or (second, after) == ("1", "on")  # an own value that is true already stays


def test_a_default_and_an_option_that_come_by_reference_are_changed(file):
    write_resources(file, "meta_attributes", "priority", "set")
    defaults = '<rsc_defaults><meta_attributes id-ref="common"/></rsc_defaults></configuration>'
    option = '<nvpair id-ref="shared" name="batch-limit"/></cluster_property_set>'
    file.write_text(file.read_text().replace("</configuration>", defaults).replace("</cluster_property_set>", option))
    assert crm_attribute.main(["--type", "rsc_defaults", "-n", "priority", "--update", "9"]) == 0
    ha("option set batch-limit=3")
    assert in_effect(file, ".//rsc_defaults", "meta_attributes")["priority"] == "9"
    assert in_effect(file, ".//crm_config", "cluster_property_set")["batch-limit"] == "3"
    assert [each["priority"] for each in of_resources(file, "meta_attributes")] == ["5", "5"]
