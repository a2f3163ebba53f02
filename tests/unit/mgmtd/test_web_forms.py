# SPDX-License-Identifier: GPL-2.0-or-later
"""What the console's forms show, and what their values change, on a CIB file."""

import pytest

from ha.cib.language import checks
from ha.client.changes import current_cib
from ha.client.errors import ClientError
from ha.client.proposals import commit
from ha.mgmtd.forms import alert_forms, constraint_forms, option_forms, resource_changes, resource_forms
from ha.mgmtd.forms.model import FieldError
from ha.root import Root

METADATA = """<resource-agent><parameters>
<parameter name="old" deprecated="1"/><parameter name="rare" advanced="1"/>
<parameter name="mode"><shortdesc>Speed</shortdesc>
  <content type="select" default="slow"><option value="slow"/><option value="fast"/></content></parameter>
<parameter name="home" required="1"/><parameter name="phrase" private="1"/>
<parameter name="url"/><parameter name="site"/><parameter name="token"/></parameters>
<actions><action name="start" timeout="40"/><action name="monitor" interval="10s"/><action name="promote"/>
<action name="demote"/></actions></resource-agent>"""
SHOP = 'class="ocf" provider="test" type="Shop"'
RULE = '<rule id="{0}" score="5"><expression id="{0}e" attribute="token" operation="eq" value="hush-rule"/></rule>'
CIB = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes><resources>
<clone id="dbs"><primitive id="db" {SHOP} description="with hush-phrase">
  <instance_attributes id="ruled">{RULE.format("r1")}<nvpair id="site" name="site" value="a"/></instance_attributes>
  <instance_attributes id="plain"><nvpair id="home" name="home" value="/srv"/>
    <nvpair id="phrase" name="phrase" value="hush-phrase"/><nvpair id="token" name="token" value="lrm://"/>
    <nvpair id="url" name="url" value="pg://app:hush-url@db/"/></instance_attributes>
  <operations><op id="m1" name="monitor" interval="10s" start-delay="1s"/>
    <op id="m2" name="monitor" interval="11s" role="Promoted"/></operations></primitive></clone>
<group id="web"><primitive id="a" {SHOP}>
    <instance_attributes id="shared"><nvpair id="a-home" name="home" value="/a"/></instance_attributes>
    <meta_attributes id="a-meta"><nvpair id="a-priority" name="priority" value="1"/></meta_attributes>
    <operations><op id="a1" name="monitor" interval="10s"/><op id="a2" name="monitor" interval="1min"/></operations>
  </primitive></group>
<primitive id="b" {SHOP}><instance_attributes id-ref="shared"/></primitive>
<primitive id="far" class="ocf" provider="test" type="Absent">
  <instance_attributes id="f"><nvpair id="f1" name="size" value="1"/></instance_attributes></primitive>
</resources><constraints>
<rsc_location id="by-rule" rsc="web">{RULE.format("r2")}</rsc_location>
<rsc_colocation id="near" rsc="b" with-rsc="web" score="10" influence="false"/>
<rsc_order id="by-set"><resource_set id="set"><resource_ref id="dbs"/><resource_ref id="web"/></resource_set>
</rsc_order></constraints><rsc_defaults><meta_attributes id="d"><nvpair id="d1" name="priority" value="4"/>
</meta_attributes></rsc_defaults></configuration><status/></cib>"""
NEW = {"name": "new", "agent": "ocf:test:Shop", "params.home": "/new"}


@pytest.fixture
def root(short_path, monkeypatch):
    root = Root.choose(short_path)
    agent = root.path("/usr/lib/ocf/resource.d/test/Shop")
    agent.parent.mkdir(parents=True)
    agent.write_text(f"#!/bin/sh\necho '{METADATA}'\n")
    agent.chmod(0o755)
    (short_path / "cib.xml").write_text(CIB)
    monkeypatch.setenv("CIB_file", str(short_path / "cib.xml"))
    return root


def written(root, proposal):
    """Commit, and return the attributes that differ as {"ID.ATTRIBUTE": new value}. `in` is the parent's id."""

    def flat():
        elements = current_cib(root).xpath("configuration//*[@id][not(self::resource_ref)]")
        pairs = ((each, pair) for each in elements for pair in (*each.items(), ("in", each.getparent().get("id"))))
        return {f"{each.get('id')}.{key}": value for each, (key, value) in pairs if key != "id"}

    before = flat()
    commit(root, proposal)
    after = flat()
    return {key: after.get(key) for key in before | after if before.get(key) != after.get(key)}


def edit(root, name, values, for_writing=True):
    return resource_changes.edit(root, name, values, for_writing=for_writing)


def shown(root, name):
    fields = resource_forms.existing(root, current_cib(root), name).fields
    return {key: field.value for key, field in fields.items() if field.value}


def test_a_new_form_follows_the_metadata(root):
    form = resource_forms.new(root, current_cib(root), "resource", "Shop")
    fields, first = form.fields, form.sections[1].fields[0]
    assert (first.key, first.required) == ("params.home", True)
    mode = fields["params.mode"]
    assert (mode.choices, mode.default, mode.summary, mode.fold) == (("slow", "fast"), "slow", "Speed", "")
    assert (fields["params.old"].fold, fields["params.rare"].fold) == ("Deprecated parameters", "Advanced parameters")
    assert (fields["params.phrase"].type, fields["op.start.timeout"].default) == ("password", "40s")
    assert fields["meta.priority"].default == "4"
    assert {f"meta.{name}" for name in checks.ATTRIBUTES.values()} <= fields.keys()


def test_what_is_created_is_shown_again(root):
    own = {"group": "g", "op.monitor.interval": "7s", "op.stop.timeout": "2min", "meta.check-tcp": "127.0.0.1:1"}
    values = NEW | own | {"clone": "clone", "meta.clone-max": "2", "stopped": "true"}
    commit(root, resource_changes.create(root, "resource", values, for_writing=True))
    assert shown(root, "new") == own | {"params.home": "/new", "op.start.timeout": "40s", "meta.target-role": "Stopped"}
    assert shown(root, "g-clone") == {"meta.clone-max": "2"}
    assert list(written(root, edit(root, "new", {"op.stop.timeout": "3min"})).values()) == ["3min"]


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("name", ""), ("name", "db"), ("name", "a b"), ("agent", "Nosuch"), ("agent", "Sh\0p"), ("agent", ""),
        ("group", "b"), ("group", "new"), ("params.home", ""), ("params.home", "a\0"), ("params.mode", "quick"),
        ("op.stop.timeout", "soon"), ("op.monitor.interval", "-1"), ("meta.failure-timeout", "soon"),
        ("meta.check-tcp", "nowhere"), ("stopped", "false"), ("nosuch", "1"),
    ],
)  # fmt: skip
def test_a_mistake_names_its_field(root, key, value):
    with pytest.raises(FieldError) as refusal:
        resource_changes.create(root, "resource", NEW | {key: value}, for_writing=False)
    assert key in refusal.value.fields


@pytest.mark.parametrize(
    ("name", "values", "changes"),
    [
        ("db", {"params.home": "<&'\"\n\t>"}, {"home.value": "<&'\"\n\t>"}),
        ("db", {"params.phrase": "other"}, {"phrase.value": "other"}),
        ("db", {"params.phrase": ""}, {"phrase.name": None, "phrase.value": None, "phrase.in": None}),
        ("db", {"params.rare": "1"}, {"plain-rare.name": "rare", "plain-rare.value": "1", "plain-rare.in": "plain"}),
        ("db", {"description": ""}, {"db.description": None}),
        (
            "db", {"op.monitor:unpromoted.interval": "11s", "op.monitor:promoted.interval": "10s"},
            {"m1.interval": "11s", "m2.interval": "10s"},
        ),
        ("a", {"op.monitor:60000ms.timeout": "9s"}, {"a2.timeout": "9s"}),
        ("a", {"op.monitor:60000ms.interval": ""}, {"a2.name": None, "a2.interval": None}),
        ("b", {"group": "web"}, {"b.in": "web"}),
        ("b", {"group": "other"}, {"b.in": "other"}),
        ("far", {"params.size": "2"}, {"f1.value": "2"}),
    ],
)  # fmt: skip
def test_an_edit_changes_only_what_differs_from_the_form(root, name, values, changes):
    assert written(root, edit(root, name, shown(root, name) | values)) == changes


@pytest.mark.parametrize(
    ("name", "key", "other"), [("web", "meta.priority", "a"), ("db", "meta.priority", "dbs"), ("a", "params.url", "b")]
)
def test_an_edit_leaves_members_clones_and_sharers_alone(root, name, key, other):
    before = shown(root, other)
    commit(root, edit(root, name, {key: "7"}))
    assert (shown(root, name)[key], shown(root, other)) == ("7", before)


@pytest.mark.parametrize(
    ("name", "key", "value", "reason"),
    [
        ("db", "params.site", "b", "rule"), ("db", "params.token", "b", "cibsecret"), ("a", "group", "", "empty"),
        ("db", "params.url", "pg://******@other/", "type all of it"), ("a", "params.home", "/b", "shared"),
        ("b", "params.home", "/b", "shared"), ("b", "meta.priority", "high", "high"),
    ],
)  # fmt: skip
def test_what_a_form_cannot_change_is_refused(root, name, key, value, reason):
    with pytest.raises(FieldError) as refusal:
        edit(root, name, {key: value})
    assert reason in refusal.value.fields[key]


def test_no_form_has_a_secret_and_no_plan_confirms_a_guess(root):
    cib = current_cib(root)
    forms = resource_forms.existing(root, cib, "db"), constraint_forms.existing(root, cib, "by-rule")
    assert "hush" not in repr([forms, constraint_forms.listed(root, cib, None)])
    stored = {"params.phrase": "hush-phrase", "params.url": "pg://app:hush-url@db/", "description": "with hush-phrase"}
    guessed = {key: value.replace("hush", "push") for key, value in stored.items()}
    right, wrong = (edit(root, "db", each, for_writing=False).plan.differences for each in (stored, guessed))
    assert right == wrong
    assert len(right[0].details) == len(stored)


@pytest.mark.parametrize(
    ("kind", "values"),
    [
        ("location", {"rsc": "b", "node": "n2", "score": "-5", "role": "Started"}),
        (
            "colocation",
            {"rsc": "b", "with-rsc": "dbs", "score": "5", "rsc-role": "Started", "with-rsc-role": "Started"},
        ),
        ("order", {"first": "a", "then": "b", "kind": "Optional", "first-action": "stop", "then-action": "start"}),
    ],
)
def test_a_constraint_is_created(root, kind, values):
    changes = written(root, constraint_forms.create(root, kind, values | {"id": "c"}))
    assert changes == {f"c.{key}": value for key, value in values.items()}


def test_an_edit_of_a_constraint_keeps_its_rules_sets_and_other_attributes(root):
    for name, key, value in (("by-rule", "rsc", "b"), ("by-set", "kind", "Optional"), ("near", "score", "-INFINITY")):
        assert written(root, constraint_forms.edit(root, name, {key: value})) == {f"{name}.{key}": value}
    for values, reason in (({"score": "much"}, "field score"), ({"score": ""}, "required"), ({"rsc": "web"}, "itself")):
        with pytest.raises(ClientError, match=reason):
            constraint_forms.edit(root, "near", values)


def test_cluster_options_are_set_shown_and_removed(root):
    def shown():
        return {
            key: each.value for key, each in option_forms.form(root, current_cib(root)).fields.items() if each.value
        }

    commit(root, option_forms.edit(root, "", {"maintenance-mode": "true", "fencing-drill-interval": "2h"}))
    assert shown() == {"maintenance-mode": "true", "fencing-drill-interval": "2h"}
    commit(root, option_forms.edit(root, "", {"maintenance-mode": ""}))
    assert shown() == {"fencing-drill-interval": "2h"}


@pytest.mark.parametrize("key", ["fencing-drill-interval", "no-quorum-policy", "dc-version", "nosuch"])
def test_a_wrong_cluster_option_is_refused_at_its_field(root, key):
    with pytest.raises(FieldError) as refusal:
        option_forms.edit(root, "", {key: "soon"})
    assert list(refusal.value.fields) == [key]


def test_a_preflight_is_entered_in_its_section_and_a_mistake_is_refused(root):
    values = {
        "meta.preflight-command": "shop-config",
        "meta.preflight-same": "/etc/shop",
        "meta.preflight-timeout": "5s",
    }
    commit(root, resource_changes.edit(root, "b", values, for_writing=True))
    (section,) = (
        each for each in resource_forms.existing(root, current_cib(root), "b").sections if each.title == "Preflight"
    )
    assert {each.key: each.value for each in section.fields} == values
    with pytest.raises(FieldError, match="invalid preflight-same"):
        resource_changes.edit(root, "b", {"meta.preflight-same": "etc/shop"}, for_writing=True)


PAGER = {"name": "pager", "webhook": "https://events.example.org/hush-url", "format": "pagerduty"}


def test_a_new_webhook_has_its_format_and_its_plan_has_no_secret(root):
    proposal = alert_forms.create(root, "alert", {**PAGER, "routing_key": "hush-key"})
    assert "hush" not in repr((proposal.plan.differences, proposal.warnings))
    assert {"pagerduty", "hush-key", PAGER["webhook"]} <= set(written(root, proposal).values())


@pytest.mark.parametrize(("values", "keys"), [
    (PAGER, ["routing_key"]), ({**PAGER, "webhook": "hush-url"}, ["webhook"]), ({**PAGER, "name": "web"}, ["name"]),
    ({"name": "team"}, ["mail", "webhook"]), ({**PAGER, "mail": "ops@example.org"}, ["mail", "webhook"]),
    ({"name": "team", "mail": "ops@example.org", "format": "slack"}, ["format"]),
])  # fmt: skip
def test_a_mistake_in_a_new_alert_stands_at_its_field(root, values, keys):
    with pytest.raises(FieldError) as refusal:
        alert_forms.create(root, "alert", values)
    assert list(refusal.value.fields) == keys and "hush" not in str(refusal.value)


def test_a_new_check_shortens_the_advised_interval_and_a_monitor_takes_a_tolerance(root):
    values = {"meta.check-tcp": "127.0.0.1:1", "op.monitor:10000ms.tolerate-timeouts": "2"}
    proposal = resource_changes.edit(root, "a", values, for_writing=True)
    assert "resource a: the new check shortens the monitor's interval from 10s to 4s" in proposal.warnings
    changed = written(root, proposal)
    assert changed["a1.interval"] == "4s" and "a2.interval" not in changed
    assert (
        resource_forms.existing(root, current_cib(root), "a").fields["op.monitor:4000ms.tolerate-timeouts"].value == "2"
    )
