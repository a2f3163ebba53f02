# SPDX-License-Identifier: GPL-2.0-or-later
"""A file means the same after a tool has sorted its keys or written null, and stored files keep their meaning."""

import json

import pytest
from click.testing import CliRunner
from ruamel.yaml import YAML

from ha.cli.ha.config_export import export
from ha.config.form.absent_nodes import skip_absent_nodes
from ha.config.form.export import export_data
from ha.config.form.json_schema import json_schema
from ha.config.form.writing import export_text
from tests.unit.form.samples import EVERYTHING, applied, cib_of, merged, refusal, xml
from tests.unit.form.test_reading import read

A = "{agent: 'lsb:a'}"
LISTED = f"resources:\n  g:\n    group:\n      - vip: {A}\n      - data: {A}\n      - app: {A}\n"


def members(cib):
    return [each.get("id") for each in cib.iter("primitive")]


def with_sorted_keys(text):
    return json.dumps(YAML(typ="safe").load(text), sort_keys=True)


def warnings(text, cib=None):
    return [str(each) for each in merged(text, cib).warnings]


def test_a_list_and_its_export_keep_their_order_when_keys_are_sorted():
    cib = applied(with_sorted_keys(LISTED))
    assert members(cib) == ["vip", "data", "app"]
    assert xml(applied(with_sorted_keys(export_text(cib)), cib)) == xml(cib)


def test_sorted_keys_change_nothing_but_the_order_of_mappings():
    assert export_data(applied(with_sorted_keys(EVERYTHING))) == export_data(applied(EVERYTHING))


def test_resources_can_be_a_list():
    assert members(applied(with_sorted_keys(f"resources: [z: {A}, a: {A}]"))) == ["z", "a"]


def test_a_mapping_that_puts_a_group_into_alphabetical_order_gets_a_warning():
    cib = applied(LISTED)
    assert warnings(json.dumps(export_data(cib)), cib) == []
    [warning] = warnings(json.dumps(export_data(cib), sort_keys=True), cib)
    assert "resources.g: the start order changes to the alphabetical one, app, data, vip" in warning
    assert warnings(f"resources: {{g: {{group: [app: {A}, data: {A}, vip: {A}]}}}}", cib) == []


@pytest.mark.parametrize(
    ("arguments", "form"),
    [([], list), (["--groups", "mapping"], dict), (["--output-as", "json"], dict),
     (["--output-as", "json", "--groups", "list"], list)],
)  # fmt: skip
def test_the_export_has_lists_and_its_json_keeps_mappings(short_path, arguments, form):
    (short_path / "cib.xml").write_text(xml(applied(LISTED)))
    runner = CliRunner(env={"CIB_file": str(short_path / "cib.xml"), "HA_ROOT": str(short_path)})
    assert type(read(runner.invoke(export, arguments).stdout.encode())["resources"]["g"]["group"]) is form


@pytest.mark.parametrize(
    ("group", "order", "former"),
    [
        (f"{{<<: [{{a: {A}}}, {{b: {A}}}], c: {A}}}", "abc", "bac"),
        (f"{{a: {A}, <<: {{b: {A}}}, c: {A}}}", "abc", "bac"),
        (f"{{<<: [{{<<: [{{a: {A}}}, {{b: {A}}}]}}, {{c: {A}}}], a: {A}}}", "abc", "cba"),
    ],
)
def test_merged_members_stand_as_written_unless_the_cluster_has_the_former_order(group, order, former):
    text = f"resources: {{g: {{group: {group}}}}}"
    fresh = applied(text)
    assert members(fresh) == list(order)
    assert warnings(text, fresh) == []

    upgraded = applied(f"resources: {{g: {{group: [{', '.join(f'{name}: {A}' for name in former)}]}}}}")
    assert xml(applied(text, upgraded)) == xml(upgraded)
    [warning] = warnings(text, upgraded)
    assert f"the order stays {', '.join(former)}" in warning


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("null", ["null", "Null", "NULL", "~", "!!null ''", "", " # none"])
def test_a_null_or_empty_value_is_absent(null):
    template = """
        options:
          ? stonith-enabled:
        resources:
          r:
            agent: IPaddr2
            ? template:
            ? description:
            ? monitor:
            ? is-template:
            params:
              ip: 192.0.2.1
              ? nic:
              ? password:
            ? meta:
            clone:
              clone-max: 2
              ? clone-min:
        constraints:
          - location:
              resource: r
              node: n1
              ? score:
              ? role:
              ? exact:
    """
    lines = template.splitlines()
    text = "\n".join(f"{line.replace('? ', '')} {null}" if "? " in line else line for line in lines)
    assert export_data(applied(text)) == export_data(applied("\n".join(line for line in lines if "? " not in line)))
    pytest.importorskip("jsonschema").validate(read(text.encode()), json_schema())


def test_null_is_absent_where_an_empty_mapping_would_create_something():
    nulls = "clone: null, promotable: null, group: null, bundle: null, operations: null, params: {key: {file: null}}"
    text = f"resources: {{r: {{agent: pg, {nulls}}}, s: null, g: {{group: [m: {{agent: pg, {nulls}}}, null]}}}}"
    assert xml(applied(text)) == xml(applied("resources: {r: {agent: pg}, g: {group: [m: {agent: pg}]}}"))


def test_null_removes_a_merged_value():
    cib = applied("options: {<<: {a: 1, b: 2}, a: null}")
    assert export_data(cib)["options"] == {"b": "2"}


def test_a_node_and_an_event_may_have_null_as_their_settings():
    text = "nodes: {n1: null}\nalerts: {a: {path: /a, select: [fencing: null]}}"
    assert xml(applied(text)) == xml(applied("nodes: {n1: {}}\nalerts: {a: {path: /a, select: [fencing]}}"))


def test_a_null_section_stays_and_an_empty_one_is_emptied():
    cib = applied(LISTED)
    assert xml(applied('{"resources": null}', cib)) == xml(cib)
    assert "To empty it, write 'resources: {}'" in warnings("resources: null", cib)[0]
    assert members(applied("resources:", cib)) == []


def test_a_clone_key_without_a_value_keeps_its_meaning_and_gets_a_warning():
    text = "resources:\n  r:\n    agent: pg\n    clone:\n"
    assert applied(text).find(".//clone") is not None
    assert "Write 'clone: true'" in warnings(text)[0]


@pytest.mark.parametrize("word", ['"null"', "'~'", "!!str NULL"])
def test_quoted_null_is_text_also_in_the_export(word):
    cib = applied(f"options: {{a: {word}}}")
    assert YAML(typ="safe").load(export_text(cib))["options"] == YAML(typ="safe").load(f"a: {word}")


@pytest.mark.parametrize("text", ["options: {hosts: n1,n2}", "options:\n  password: #secret"])
def test_a_value_that_the_syntax_cuts_off_is_not_taken_for_absent(text):
    assert "the value is missing" in refusal(text)


@pytest.mark.parametrize("address", ["::1", "::ffff:192.0.2.1", "2001:db8::1", ":8080"])
def test_a_value_in_braces_may_begin_with_a_colon(address):
    text = f'a: {{ip: {address}, b: {{ip:   {address}}}, c: [{address}, {address}], "d":1}}'
    assert read(text.encode()) == {"a": {"ip": address, "b": {"ip": address}, "c": [address] * 2, "d": "1"}}


def test_an_address_that_ends_with_a_colon_gets_a_hint():
    assert "quote an address that ends with '::'" in refusal("options:\n  net: 2001:db8::\n")


def test_a_unit_name_is_a_systemd_agent_and_does_not_respell_an_existing_one():
    text = "resources: {r: {agent: nginx.service}}"
    assert export_data(applied(text))["resources"]["r"]["agent"] == "systemd:nginx.service"
    cib = applied("resources: {r: {agent: 'systemd:nginx'}}")
    assert xml(applied(text, cib)) == xml(cib)


def test_the_entry_of_a_deleted_node_is_skipped_but_a_misspelt_member_is_not():
    cib = cib_of('<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>')
    result, skipped = skip_absent_nodes(merged("nodes: {n1: {}, n2: {}, n3: {id: 3, attributes: {a: b}}}", cib), ())
    assert (skipped, xml(result.configuration)) == (["n3"], xml(cib[0]))
    assert "nodes.n3: the cluster has no node 'n3', so this entry is skipped" in str(result.warnings[0])
    assert skip_absent_nodes(merged("nodes: {n1: {}, m2: {}}", cib), ())[1] == []
    assert skip_absent_nodes(merged("nodes: {n1: {}}"), ())[1] == []
