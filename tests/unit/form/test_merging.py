# SPDX-License-Identifier: GPL-2.0-or-later
"""What a file changes in a configuration, what it leaves alone, and how its mistakes are reported."""

import re

import pytest

from ha.config.form.merging import add
from ha.config.form.mistakes import FormError, Place
from ha.config.form.tree import form_of
from ha.config.form.writing import export_text
from tests.documents import REPOSITORY
from tests.unit.form.samples import EVERYTHING, applied, cib_of, merged, refusal, xml

EXAMPLES = re.findall(r"(?s)```yaml\n(.*?)```", (REPOSITORY / "docs/reference/yaml.md").read_text(encoding="utf-8"))
A, B = "a: {agent: 'lsb:a', operations: []}", "b: {agent: 'lsb:b', operations: []}"


def ids(cib, path):
    return [element.get("id") for element in cib.iterfind(f"configuration/{path}")]


def values(cib, path):
    return {pair.get("name"): pair.get("value") for pair in cib.iterfind(f"configuration/{path}//nvpair")}


def ops(cib):
    return [" ".join(value for name, value in op.items() if name != "id") for op in cib.iter("op")]


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ("agent: IPaddr2", ["monitor 10s 20s", "start 0s 60s", "stop 0s 20s"]),
        ("agent: IPaddr2, monitor: 5s", ["monitor 5s 20s", "start 0s 60s", "stop 0s 20s"]),
        ("agent: IPaddr2, monitor: {timeout: 9s}", ["monitor 10s 9s", "start 0s 60s", "stop 0s 20s"]),
        ("agent: IPaddr2, monitor: true", ["monitor 10s 20s", "start 0s 60s", "stop 0s 20s"]),
        ("agent: IPaddr2, monitor: false", ["monitor 0s 20s", "start 0s 60s", "stop 0s 20s"]),
        ("agent: IPaddr2, operations: []", ["monitor 10s 20s", "start 0s 60s", "stop 0s 20s"]),
        ("agent: IPaddr2, operations: {monitor: , start: {timeout: 1s}}",
         ["monitor 10s 20s", "start 0s 1s", "stop 0s 20s"]),
        ("agent: IPaddr2, operations: [{name: monitor, interval: 3s}]",
         ["monitor 3s 20s", "start 0s 60s", "stop 0s 20s"]),
        ("agent: IPaddr2, operations: {start: {on-fail: block}}",
         ["start 0s block 60s", "monitor 10s 20s", "stop 0s 20s"]),
        ("agent: IPaddr2, monitor: false, operations: {start: {meta: {timeout: 5min}}}",
         ["monitor 0s 20s", "start 0s", "stop 0s 20s"]),
        ("agent: pg", ["monitor 16s 20s", "start 0s 60s", "stop 0s 20s", "promote 0s 90s"]),
        ("agent: pg, promotable: true, operations: {promote: {timeout: 1s}}",
         ["promote 0s 1s", "monitor 16s 20s", "monitor 15s Promoted 25s", "start 0s 60s", "stop 0s 20s"]),
        ("agent: pg, promotable: {notify: true}",
         ["monitor 16s 20s", "monitor 15s Promoted 25s", "start 0s 60s", "stop 0s 20s", "promote 0s 90s",
          "notify 0s 5s"]),
        ("agent: pg, promotable: true, monitor: 5s",
         ["monitor 5s 20s", "monitor 4s Promoted 25s", "start 0s 60s", "stop 0s 20s", "promote 0s 90s"]),
        ("agent: missing", ["monitor 60s"]),
    ],
)  # fmt: skip
def test_operations_default_to_the_agents_advice(settings, expected):
    text = f"resources: {{r: {{{settings}}}}}"
    cib = applied(text)
    assert ops(cib) == expected
    assert xml(applied(text, cib)) == xml(cib)


def test_a_default_timeout_replaces_advised_ones_that_are_no_longer():
    cib = applied("defaults: {operation: {timeout: 30s}}\nresources: {r: {agent: IPaddr2}}")
    assert ops(cib) == ["monitor 10s", "start 0s 60s"]
    assert xml(applied("resources: {r: {agent: IPaddr2}}", cib)) == xml(cib)


def test_a_machine_without_the_agent_keeps_provider_and_operations():
    cib = applied("resources: {r: {agent: pg}}")
    cib.find(".//primitive").set("type", "missing")
    assert xml(applied("resources: {r: {agent: missing}}", cib)) == xml(cib)


def test_a_cloned_resource_stands_for_its_clone_in_constraints():
    cib = applied("resources: {db: {agent: pg, promotable: {id: dbs}}, web: {id: www, agent: IPaddr2}}")
    cib = applied("constraints: [order: {first: db, then: www}]", cib)
    assert xml(cib.find(".//rsc_order")) == '<rsc_order id="order-dbs-www" first="dbs" then="www"/>'
    text = """
        resources: {db: {agent: pg, promotable: true}, web: {id: www, agent: IPaddr2}}
        constraints: [order: {first: db-clone, then: web}]
    """
    assert xml(applied(text, cib)) == xml(cib)


def test_omitted_sections_are_untouched_and_present_ones_are_complete():
    before = applied(EVERYTHING)
    after = applied("alerts:\ndefaults: {resource: {priority: 1}}", before)
    changed = [new.tag for old, new in zip(before[0], after[0], strict=True) if xml(old) != xml(new)]
    assert changed == ["rsc_defaults", "op_defaults", "alerts"]
    assert (values(after, "rsc_defaults"), ids(after, "op_defaults/*"), ids(after, "alerts/*")) == (
        {"priority": "1"},
        [],
        [],
    )


def test_fence_devices_belong_to_the_fencing_section():
    cib = applied(f"resources: {{{A}, f: {{agent: fence_x}}, {B}}}")
    assert ids(applied(f"resources: {{{B}}}", cib), "resources/*") == ["f", "b"]
    assert ids(applied("fencing: {devices: {g: {agent: fence_x}}}", cib), "resources/*") == ["g", "a", "b"]
    assert xml(applied(f"fencing: {{devices: {{f: {{agent: fence_x}}}}}}\nresources: {{{A}, {B}}}", cib)) == xml(cib)
    assert "the id 'a' is already used" in refusal("fencing: {devices: {a: {agent: fence_x}}}", cib)


def test_resources_take_the_order_of_the_file():
    cib = applied(f"resources: {{{A}, {B}}}")
    text = f"resources: {{c: {{agent: pg}}, {B}, d: {{agent: pg}}, {A}, e: {{agent: pg}}}}"
    assert ids(applied(text, cib), "resources/*") == ["c", "b", "d", "a", "e"]


OPERATED = """
    options: {maintenance-mode: true, dc-version: 1, cluster-name: c, batch-limit: 1}
    nodes: {n1: {id: 1, attributes: {standby: on, rack: a}}, n2: {attributes: {maintenance: on, rack: b}}}
    resources:
      a: {agent: 'lsb:a', meta: {target-role: Stopped, priority: 1}}
      b: {agent: 'lsb:b'}
    constraints:
      - location: {id: cli-prefer-a, resource: a, node: n1}
      - location: {id: cli-ban-b-on-n1, resource: b, node: n1, score: -INFINITY}
"""


def test_temporary_state_stays_unless_the_file_sets_it():
    text = """
        options:
        nodes: {N1: }
        resources: {g: {group: {a: {agent: 'lsb:a'}}}}
        constraints: [location: {resource: a, node: n1}]
    """
    cib = applied(text, applied(OPERATED))
    assert values(cib, "crm_config") == {"maintenance-mode": "true", "dc-version": "1", "cluster-name": "c"}
    assert (ids(cib, "nodes/*"), values(cib, "nodes")) == (["1", "n2"], {"standby": "on", "maintenance": "on"})
    assert values(cib, "resources") == {"target-role": "Stopped"}
    assert ids(cib, "constraints/*") == ["cli-prefer-a", "location-a-n1"]
    assert xml(applied(text, cib)) == xml(cib)
    cib = applied("resources: {a: {agent: 'lsb:a', meta: {target-role: Started}}}", applied(OPERATED))
    assert (values(cib, "resources"), ids(cib, "constraints/*")) == ({"target-role": "Started"}, ["cli-prefer-a"])


def test_a_new_set_with_a_rule_does_not_take_over_an_existing_set():
    sets = "[{score: 9, rule: {all: [date: {operation: gt, start: 2030}]}, values: {x: 1}}, values: {x: 2}]"
    cib = applied(f"options: {sets}\nresources: {{a: {{agent: 'lsb:a', meta: {sets}}}}}", applied(OPERATED))
    assert "x" not in values(cib, "crm_config/*[@id='cib-bootstrap-options']")  # that set would win over the rule
    assert values(cib, "resources//meta_attributes[rule]") == {"x": "1"}
    assert values(cib, "resources")["target-role"] == "Stopped"


@pytest.mark.parametrize("example", EXAMPLES, ids=range(len(EXAMPLES)))
def test_the_examples_of_the_reference_can_be_applied(example):
    before = applied("resources: {web: &a {agent: pg}, db: *a, disk1: *a, disk2: *a}")
    assert ids(applied(example, before), "constraints/*")


def test_a_changed_element_keeps_its_ids():
    cib = cib_of("""<resources><primitive id="a" class="lsb" type="a"><instance_attributes id="s">
        <nvpair id="p" name="x" value="1"/></instance_attributes></primitive></resources>
        <constraints><rsc_location id="mine" rsc="a" node="n" score="1"/></constraints>""")
    text = """
        resources: {a: {agent: 'lsb:a', params: {x: 2}, operations: []}}
        constraints: [location: {resource: a, node: n, score: 2}]
    """
    assert xml(applied(text, cib)) == xml(cib).replace('value="1"', 'value="2"').replace('score="1"', 'score="2"')


def test_secrets_expectations_and_places_are_returned_and_not_stored():
    result = merged("""
        nodes: {n9: }
        resources:
          db:
            agent: pg
            params:
              password: {file: /root/pw}
              token: {env: TOKEN}
        expect:
          - {lose: any-node, running: [db], within: 90s}
    """)
    assert [(each.resource, each.parameter, each.file, each.env) for each in result.secrets] == [
        ("db", "password", "/root/pw", None), ("db", "token", None, "TOKEN"),
    ]  # fmt: skip
    assert [pair.get("value") for pair in result.configuration.iter("nvpair")] == ["lrm://", "lrm://"]
    assert [(each.lose, each.running, each.within_ms) for each in result.expectations] == [
        (("any-node",), ("db",), 90_000)
    ]
    assert result.new_nodes == {"n9": Place("c.yaml", 2, "nodes.n9")}
    assert str(result.place("db", "agent")) == "c.yaml:5: resources.db.agent"
    assert (
        result.place("db-params-token")
        == result.place("db", "token")
        == Place("c.yaml", 8, "resources.db.params.token")
    )


def test_adding_appends_and_refuses_an_id_that_exists():
    cib = applied(f"resources: {{{A}}}\nconstraints: [location: {{resource: a, node: n}}]")
    form = {
        "fencing": {"devices": {"f": {"agent": "fence_x"}}},
        "constraints": [{"location": {"resource": "a", "node": "n"}}],
    }
    added = add(form_of(form), cib).configuration
    assert [each.get("id") for each in added.iterfind("*/*")] == ["a", "f", "location-a-n", "location-a-n-2"]
    with pytest.raises(FormError, match="the id 'a' is already used"):
        add(form_of({"resources": {"a": {"agent": "lsb:a"}}}), cib)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("resource: {}", "resource: unknown key 'resource'; did you mean 'resources'?"),
        ("  r: {agnet: pg}", "resources.r.agnet: unknown key 'agnet'; did you mean 'agent'?"),
        ("  r: {params: {}}", "resources.r: missing key 'agent' or 'template'"),
        ("options: a:\xa0b", "options: expected 'key: value' pairs, found 'a:...'; it contains U+00A0"),
        ("  r: pg", "resources.r: expected 'key: value' pairs, found 'pg'"),
        ("  r: {agent: 'ocf:'}", "resources.r.agent: invalid agent"),
        ("  r: {agent: pg, monitor: 5 secnds}", "resources.r.monitor: invalid duration '5 secnds'"),
        ("  r: {agent: pg, params: {ip: a,b}}", "resources.r.params.b: the value is missing"),
        ("  g: {group: [{a: {agent: pg}}, {a: {agent: pg}}]}", "resources.g.group.a: duplicate name 'a'"),
        ("  g: {group: [{a: , agent: pg}]}", "resources.g.group[0]: expected one name with its settings indented"),
        ("  g: {group: [web]}", "resources.g.group[0]: expected one name with its settings indented"),
        ("  g: {group: [a: {agent: pg, clone: true}]}", "resources.g.group.a: a member of a group or bundle cannot"),
        ("  g: {group: []}", "resources.g.group: expected at least one resource"),
        ("  r: {agent: null}", "resources.r: missing key 'agent' or 'template'"),
        ("  r: {agent: pg, parms: null}", "resources.r.parms: unknown key 'parms'"),
        ("  r: {agent: pg, params: {ip: [1]}}", "resources.r.params.ip: expected one value, found a list"),
        ("  r: {agent: pg, meta: {x: {env: X}}}", "resources.r.meta.x: only a parameter of a primitive"),
        ("  r: {agent: pg, clone: , promotable: }", "resources.r.promotable: a resource has either"),
        ("  r: {template: nothing}", "resources.r.template: unknown template 'nothing'"),
        ("  my web: {agent: pg}", "resources.my web: invalid name 'my web'"),
        ("  g: {group: }", "resources.g.group: expected at least one resource"),
        ("  g: {group: {web: {agent: pg}}}", "resources.g.group.web: the id 'web' is already used on line 2"),
        ("constraints: [order: {first: wbe, then: web}]",
         "constraints[0].order.first: unknown resource 'wbe'; did you mean 'web'?"),
        ("constraints: [colocaton: {}]",
         "constraints[0].colocaton: unknown key 'colocaton'; did you mean 'colocation'?"),
        ("constraints: [{order: , first: web}]",
         "constraints[0]: each item of this list needs exactly one of the keys"),
        ("constraints: [order: {first: web, then: web, kind: optional}]",
         "constraints[0].order.kind: invalid value 'optional'; did you mean 'Optional'?"),
        ("constraints: [location: {resource: web, node: n, score: lots}]",
         "constraints[0].location.score: invalid score 'lots'"),
        ("constraints: [location: {resource: web}]", "constraints[0].location: missing key 'node' or 'rule'"),
        ("constraints: [order: {first: web, then: web, sets: [[web]]}]", "constraints[0].order: cannot have both"),
        ("constraints: [location: {resource: web, score: 1, rule: {id-ref: r}}]",
         "constraints[0].location.score: this score needs 'node'"),
        ("options: [rule: {all: []}]", "options[0].rule.all: expected at least one condition"),
        ("fencing: {devices: {f: {agent: 'lsb:f'}}}", "fencing.devices.f: a fence device needs a fence agent"),
        ("fencing: {levels: [{target: n, index: 0, devices: f}]}", "fencing.levels[0].index: invalid index '0'"),
        ("expect: [{lose: any-node, within: soon}]", "expect[0].within: invalid duration 'soon'"),
    ],
)  # fmt: skip
def test_a_mistake_names_file_line_and_key(line, message):
    text = refusal(f"resources:\n  web: {{agent: pg}}\n{line}")
    assert text.startswith(f"c.yaml:3: {message}")
    assert "\n" not in text


def test_a_resource_that_an_omitted_section_needs_is_not_deleted():
    cib = applied(f"resources: {{{A}, {B}}}\nconstraints: [order: {{first: a, then: b}}]")
    assert 'cannot delete a: <rsc_order id="order-a-b"> refers to it' in refusal(f"resources: {{{B}}}", cib)


def test_an_invalid_value_that_the_configuration_has_does_not_block_other_changes():
    cib = cib_of("""<resources><primitive id="a" class="lsb" type="a"><operations>
        <op id="o" name="start" interval="0" timeout="bad"/></operations></primitive></resources>""")
    text = f"resources: {{a: {{agent: 'lsb:a', operations: [{{name: start, timeout: bad}}]}}, {B}}}"
    assert ids(applied(text, cib), "resources/*") == ["a", "b"]


@pytest.mark.parametrize(
    ("actions", "stored"),
    [
        ("first-action: promote", "start"),
        ("first-action: demote", "stop"),
        ("first-action: stop", None),
        ("first-action: promote, then-action: promote", "promote"),
        ("first-action: promote, then-action: same", None),
    ],
)
def test_an_order_after_a_change_of_role_starts_or_stops_by_default(actions, stored):
    cib = applied(f"{{resources: {{{A}, {B}}}, constraints: [order: {{first: a, then: b, {actions}}}]}}")
    assert cib.find(".//rsc_order").get("then-action") == stored
    assert xml(applied(export_text(cib), cib)) == xml(cib)
