# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha apply --merge` adds, replaces and keeps in each section."""

import pytest

from ha.config.form.export import export_data
from ha.config.form.mistakes import FormError
from ha.config.form.writing import export_text, to_yaml
from tests.unit.form.samples import EVERYTHING, applied, cib_of, merged, xml

PLAIN = "{agent: 'lsb:x', operations: []}"
ABC = f"resources: {{a: {PLAIN}, b: {PLAIN}, c: {PLAIN}}}\n"
GROUP = f"resources: {{g: {{group: [a: {PLAIN}, b: {PLAIN}, c: {PLAIN}]}}}}\n"


def with_entries(text, cib):
    """Return the CIB with the text merged into it, and assert that a second time changes nothing and is silent."""
    after = applied(text, cib, is_partial=True)
    assert xml(applied(text, after, is_partial=True)) == xml(after)
    assert not warnings(text, after)
    return after


def warnings(text, cib):
    return [str(each) for each in merged(text, cib, is_partial=True).warnings]


def refusal(text, cib):
    with pytest.raises(FormError) as caught:
        merged(text, cib, is_partial=True)
    return str(caught.value)


def tree(cib):
    """Return the resources as text, such as `g(a b) c`."""

    def text(parent):
        children = parent.iterchildren("primitive", "group", "clone", "bundle")
        return " ".join(each.get("id") + (f"({inner})" if (inner := text(each)) else "") for each in children)

    return text(cib.find("configuration/resources"))


def exported_entries():
    for section, content in export_data(applied(EVERYTHING)).items():
        for entry in content:
            inner = content[entry] if isinstance(content, dict) else None
            if section == "acls" or (section, entry) == ("fencing", "devices"):
                yield from ({section: {entry: {name: inner[name]}}} for name in inner)
            elif section == "fencing":
                yield from ({section: {entry: [level]}} for level in inner)
            else:
                yield {section: [entry] if inner is None else {entry: inner}}


def test_an_export_and_each_of_its_entries_change_nothing():
    cib = applied(EVERYTHING)
    empty = "{options: {}, defaults: {}, nodes: {}, fencing: {}, resources: {}, constraints: [], tags: null, acls: {}}"
    for text in (export_text(cib), empty, *map(to_yaml, exported_entries())):
        assert xml(applied(text, cib, is_partial=True)) == xml(cib), text
        assert not warnings(text, cib)


def test_new_entries_of_every_section_leave_all_others_as_they_are():
    before = applied(EVERYTHING)
    text = f"""
        options: {{symmetric-cluster: true}}
        defaults: {{resource: {{priority: 1}}, operation: {{record-pending: true}}}}
        nodes: {{alpha: {{attributes: {{room: 1}}}}, edge: {{remote: {{}}}}}}
        fencing: {{devices: {{pdu: {{agent: fence_apc}}}}, levels: [{{target: alpha, index: 2, devices: [pdu]}}]}}
        resources: {{new: {{template: base}}, other: {PLAIN}}}
        constraints: [colocation: {{resource: new, with: db, with-role: Promoted}}]
        tags: {{added: [new, vip]}}
        alerts: {{second: {{path: /bin/true}}}}
        acls: {{users: {{carol: [viewer]}}}}
    """
    after = with_entries(text, before)
    assert after.find(".//rsc_colocation[@rsc='new']").get("with-rsc") == "db-clone"
    assert tree(after).endswith("whale pdu new other")
    known = {each.get("id") for each in before.iter()}
    added = [each for each in after.iter() if each.get("id") not in known]
    assert {"pdu", "edge", "added", "second", "carol", "fl-alpha-2"} < {each.get("id") for each in added}
    for element in added:
        element.getparent().remove(element)
    assert xml(after) == xml(before)


@pytest.mark.parametrize(
    ("before", "entries", "expected"),
    [
        (ABC, f"d: {PLAIN}, c: {PLAIN}, a: {PLAIN}", "a b c d"),
        (ABC, f"g: {{group: [c: {PLAIN}, a: {PLAIN}]}}", "b g(c a)"),
        (ABC, "c: {agent: 'lsb:x', clone: true}", "a b c-clone(c)"),
        ("resources: {a: {agent: 'lsb:x', clone: {id: many}}}", f"a: {PLAIN}", "a"),
        ("resources: {a: {agent: 'lsb:x', clone: {id: many}}}", "a: {agent: 'lsb:y', clone: true}", "many(a)"),
        (GROUP, f"g: {{group: [a: {PLAIN}, c: {PLAIN}]}}", "g(a c)"),
        (GROUP, f"g: {{group: [a: {PLAIN}, c: {PLAIN}]}}, b: {PLAIN}", "g(a c) b"),
        (GROUP, f"g: {{group: [a: {PLAIN}]}}, h: {{group: [b: {PLAIN}]}}", "g(a) h(b)"),
        (GROUP, f"c: {PLAIN}, d: {PLAIN}, a: {PLAIN}", "g(a b c) d"),
    ],
)
def test_a_resource_replaces_the_one_of_its_name_with_its_clone_and_members(before, entries, expected):
    assert tree(with_entries(f"resources: {{{entries}}}", applied(before))) == expected


def test_a_replaced_resource_loses_what_the_file_lacks_but_stays_stopped():
    before = applied("resources: {a: {agent: 'lsb:x', params: {p: 1}, meta: {target-role: Stopped, priority: 1}}}")
    after = with_entries(f"resources: {{a: {PLAIN}}}", before)
    assert [pair.get("name") for pair in after.iter("nvpair")] == ["target-role"]


def test_a_member_is_replaced_in_its_place_with_the_advice_for_its_clone():
    text = "resources: {g: {promotable: {notify: true}, params: {x: 1}, group: [a: {agent: pg}, b: {agent: %s}]}}"
    after = with_entries("resources: {b: {agent: pg}}", applied(text % "IPaddr2"))
    first, second = ({(op.get("name"), op.get("role")) for op in each.iter("op")} for each in after.iter("primitive"))
    assert first == second >= {("monitor", "Promoted"), ("notify", None)}
    assert xml(after.find(".//group")[0]) == xml(applied(text % "pg").find(".//group")[0])
    after = with_entries("resources: {httpd: {agent: 'lsb:x'}}", before := applied(EVERYTHING))
    assert after.find(".//bundle[@id='box']/primitive").get("type") == "x"
    assert [each.tag for each in after.find(".//bundle")] == [each.tag for each in before.find(".//bundle")]


@pytest.mark.parametrize("entry", [f"h: {{group: [b: {PLAIN}]}}", "b: {agent: 'lsb:x', clone: true}"])
def test_a_member_is_not_taken_from_a_group_that_the_file_lacks(entry):
    text = refusal(f"resources:\n  d: {PLAIN}\n  {entry}", applied(GROUP))
    assert text.startswith("c.yaml:3: ")
    assert "'b' is a member of the cluster's group g, which the file does not have" in text


def test_a_lost_member_takes_its_ban_along_but_no_other_constraint():
    text = f"resources: {{g: {{group: [a: {PLAIN}]}}}}"
    banned = applied(GROUP + "constraints: [location: {id: cli-ban-b-on-n1, resource: b, node: n1}]")
    assert with_entries(text, banned).find(".//rsc_location") is None
    assert refusal(text, applied(GROUP + "constraints: [location: {resource: b, node: n1}]")).startswith(
        'c.yaml: cannot delete b: <rsc_location id="location-b-n1"> refers to it, and the file does not change that'
    )


def test_an_unknown_resource_is_reported_at_its_line():
    text = "constraints:\n  - order: {first: a, then: b}\n  - order: {first: a, then: z}"
    assert refusal(text, applied(ABC)).startswith("c.yaml:3: constraints[1].order.then: unknown resource 'z'")


def rule(value, score=1, attribute="rack"):
    condition = f"{{attribute: {attribute}, operation: eq, value: {value}}}"
    return f"location: {{resource: a, rule: {{score: {score}, all: [{condition}]}}}}"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("location: {id: own, resource: a, node: N1}", "location: {resource: a, node: n1, score: -5}"),
        ("location: {id: own, resource: a, node: n1}", "location: {id: own, resource: b, node: n2}"),
        (rule("x"), rule("x", score=2)),
        ("colocation: {resource: a, with: b, with-role: Master}",
         "colocation: {resource: a, with: b, with-role: Promoted, score: -INFINITY}"),
        ("order: {first: a, then: b, first-action: start}", "order: {first: a, then: b, kind: Optional}"),
        ("order: {sets: [[a, b, c]]}", "order: {sets: [[a, c, b]]}"),
        ("ticket: {ticket: t, resource: a}", "ticket: {ticket: t, resource: a, loss-policy: fence}"),
    ],
)  # fmt: skip
def test_a_constraint_replaces_the_one_with_its_id_or_subject(old, new):
    before = applied(f"{ABC}constraints: [{old}]")
    assert not warnings(f"constraints: [{new}]", before)
    (replaced,) = with_entries(f"constraints: [{new}]", before).find(".//constraints")
    (former,) = before.find(".//constraints")
    assert replaced.get("id") == former.get("id")
    assert xml(replaced) != xml(former)


@pytest.mark.parametrize(
    ("old", "new", "is_similar"),
    [
        ("location: {resource: a, node: n1}", "location: {resource: a, node: n2}", True),
        ("location: {resource: a, node: n1}", "location: {id: own, resource: a, node: n1, score: -1}", True),
        ("location: {resource: a, node: n1}", "location: {resource: a, node: n2, score: -1}", False),
        ("location: {resource: a, node: n1}", "location: {resource: b, node: n1}", False),
        ("location: {id: cli-prefer-a, resource: a, node: n1}", "location: {resource: a, node: n1}", False),
        (rule("x"), rule("y"), True),
        (rule("x"), rule("x", attribute="room"), False),
        ("colocation: {resource: a, with: b}", "colocation: {resource: b, with: a}", True),
        ("colocation: {resource: a, with: b}", "colocation: {resource: a, with: b, with-role: Promoted}", True),
        ("colocation: {resource: a, with: b}", "colocation: {resource: a, with: c}", False),
        ("order: {first: a, then: b}", "order: {first: a, first-action: promote, then: b}", True),
        ("order: {sets: [[a, b]]}", "order: {sets: [[a, b, c]]}", True),
        ("ticket: {ticket: t, resource: a}", "ticket: {ticket: u, resource: a}", True),
    ],
)
def test_any_other_constraint_is_added_with_a_warning_if_a_similar_one_stays(old, new, is_similar):
    before = applied(f"{ABC}constraints: [{old}]")
    (former,) = before.find(".//constraints")
    kept, _added = with_entries(f"constraints: [{new}]", before).find(".//constraints")
    assert xml(kept) == xml(former)
    commands = [each.rpartition("run: ")[2] for each in warnings(f"constraints: [{new}]", before)]
    assert commands == [f"ha constraint delete {former.get('id')}"] * is_similar


@pytest.mark.parametrize(("was", "now", "name"), [("false", "true", "a-clone"), ("true", "false", "a")])
def test_a_constraint_follows_its_resource_into_and_out_of_a_clone(was, now, name):
    text = f"resources: {{a: {{agent: 'lsb:x', clone: %s}}, b: {PLAIN}}}\nconstraints: [order: {{first: a, then: b}}]"
    assert [each.get("first") for each in with_entries(text % now, applied(text % was)).iter("rsc_order")] == [name]


def test_an_option_changes_in_the_set_and_under_the_name_that_take_effect():
    sets = """options:
        - {id: low, values: {batch-limit: 1, migration-limit: 1}}
        - {id: high, score: 5, values: {batch-limit: %s}}
        - {id: cib-bootstrap-options, values: {stonith-enabled: %s, cluster-delay: 1s%s}}"""
    text = "options: {batch-limit: 3, fencing-enabled: false, node-action-limit: 4}"
    after = with_entries(text, applied(sets % (2, "true", "")))
    assert export_data(after) == export_data(applied(sets % (3, "false", ", node-action-limit: 4")))


def test_a_set_with_a_rule_changes_the_set_with_that_rule_or_is_added_with_a_warning():
    text = "defaults: {resource: [{rule: {all: [resource: {type: %s}]}, values: {%s}}]}"
    before = applied(text % ("x", "priority: 1, critical: false"))
    after = with_entries(text % ("x", "priority: 2"), before)
    assert xml(after) == xml(before).replace('value="1"', 'value="2"')
    assert len(with_entries(text % ("y", "priority: 2"), before).find(".//rsc_defaults")) == 2
    (warning,) = warnings(text % ("y", "priority: 2"), before)
    assert warning.endswith("which also has priority, stays. To replace that set, give this one 'id: rsc-defaults'")


def test_the_clusters_default_timeout_counts_unless_the_file_has_one():
    before = applied("defaults: {operation: {timeout: 90s}}")
    text = "defaults: {%s}\nresources: {r: {agent: IPaddr2}}"
    assert not with_entries(text % "resource: {priority: 1}", before).findall(".//op[@timeout]")
    assert len(with_entries(text % "operation: {timeout: 30s}", before).findall(".//op[@timeout]")) == 1


def test_a_node_keeps_what_the_file_lacks():
    nodes = """<nodes><node id="1" uname="N1" description="old"><instance_attributes id="nodes-1">
        <nvpair id="s" name="pgsql-data-status" value="LATEST"/><nvpair id="r" name="rack" value="%s"/>
        </instance_attributes><utilization id="u"><nvpair id="c" name="cpu" value="2"/></utilization></node>
        <node id="2" uname="n2"><utilization id="v"><nvpair id="d" name="cpu" value="2"/></utilization></node>
        </nodes>"""
    after = with_entries("nodes: {n1: {attributes: {rack: b}}}", cib_of(nodes % "a"))
    assert xml(after.find(".//nodes")) == xml(cib_of(nodes % "b").find(".//nodes"))


def test_levels_tags_alerts_and_acl_entries_are_replaced_whole():
    text = """
        fencing: {levels: [{id: own, target: ALPHA, index: 1, devices: [power]}]}
        tags: {both: [two]}
        alerts: {mail: {path: /bin/true}}
        acls: {roles: {viewer: {permissions: [{kind: read, xpath: //nodes}]}}}
    """
    before, after = export_data(applied(EVERYTHING)), export_data(with_entries(text, applied(EVERYTHING)))
    levels = after["fencing"]["levels"]
    assert levels == [before["fencing"]["levels"][1], {"target": "ALPHA", "index": "1", "devices": ["power"]}]
    assert (after["tags"], after["alerts"]) == ({"both": ["two"]}, {"mail": {"path": "/bin/true"}})
    roles = {"viewer": {"permissions": [{"kind": "read", "xpath": "//nodes"}]}}
    assert after["acls"] == before["acls"] | {"roles": roles}
