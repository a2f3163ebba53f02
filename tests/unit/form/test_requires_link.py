# SPDX-License-Identifier: GPL-2.0-or-later
"""The key `requires-link`: its meta attribute, its export, and what is reported about it."""

import json

import pytest

from ha.config.convert import way_back
from ha.config.form.fields import Usage
from ha.config.form.resources import export_resources
from ha.config.validation.attributes import value_findings
from ha.config.validation.required_links import link_findings
from ha.config.validation.tree import Tree
from ha.root import Root
from tests.unit.form.samples import applied, refusal, xml

VIP = "agent: IPaddr2, params: {ip: 192.0.2.100}"


def vip(settings):
    return f"resources: {{vip: {{{settings}}}}}\n"


def test_the_key_is_a_meta_attribute_that_is_removed_with_it():
    cib = applied(vip(f"{VIP}, check: {{tcp: 'a:1'}}, requires-link: auto"))
    (meta,) = cib.iter("meta_attributes")
    assert {pair.get("name"): pair.get("value") for pair in meta} == {"check-tcp": "a:1", "requires-link": "auto"}
    assert "requires-link" not in xml(applied(vip(f"{VIP}, requires-link: null"), cib))


@pytest.mark.parametrize(("settings", "keys"), [
    (f"{VIP}, requires-link: auto", {"requires-link"}), (f"{VIP}, meta: {{requires-link: eth0}}", {"requires-link"}),
    (f"{VIP}, requires-link: bond0.10, meta: {{priority: 1}}, clone: true", {"requires-link", "meta"}),
    (f"{VIP}, requires-link: auto, meta: [{{score: 1, values: {{priority: 1}}}}]", {"meta"}),
    (f"requires-link: eth0, group: [a: {{{VIP}}}]", {"requires-link"}),
])  # fmt: skip
def test_an_export_applies_without_a_change(settings, keys):
    cib = applied(vip(settings))
    exported = export_resources(cib.find("configuration/resources"), Usage.of(cib[0]))
    assert exported["vip"].keys() & {"requires-link", "meta"} == keys
    assert xml(applied(json.dumps({"resources": exported}), cib)) == xml(cib)


@pytest.mark.parametrize(("settings", "text"), [
    ("requires-link: [eth0, eth1]", "expected one value"),
    ("requires-link: auto, meta: {requires-link: eth0}", "either 'requires-link'"),
])  # fmt: skip
def test_a_mistake_in_the_form_is_refused(settings, text):
    assert text in refusal(vip(f"{VIP}, {settings}"))


@pytest.mark.parametrize("value", ["true", "eth0 eth1", "eth0,eth1", "eth0:1", "../lo", "a" * 16])
def test_an_invalid_value_is_an_error(value):
    (finding,) = value_findings(Tree(applied(vip(f"{VIP}, requires-link: '{value}'"))[0]))
    assert finding.severity == "error"
    assert "expected auto, false, or the name of a network interface" in finding.text


@pytest.mark.parametrize(("settings", "count"), [
    (f"{VIP}, requires-link: auto", 0), ("agent: Dummy, requires-link: eth0", 0),
    ("agent: Dummy, requires-link: auto", 1), ("agent: Dummy, params: {ip: shop.example.org}, requires-link: auto", 1),
    (f"requires-link: auto, group: [a: {{agent: Dummy}}, b: {{{VIP}}}]", 0),
    ("requires-link: auto, group: [a: {agent: Dummy}]", 1),
    ("bundle: {podman: {image: a}}, meta: {requires-link: eth0}", 1),
])  # fmt: skip
def test_a_key_without_effect_is_reported(settings, count):
    assert [each.kind for each in link_findings(Tree(applied(vip(settings))[0]))] == ["no-effect"] * count


def test_an_address_opts_out_with_false(short_path):
    cib = applied(vip(f"{VIP}, requires-link: false"))
    assert cib.find(".//nvpair[@name='requires-link']").get("value") == "false"
    assert list(value_findings(Tree(cib[0]))) == []
    assert "requires-link" not in str(way_back.examine(Root(str(short_path)), xml(cib).encode()).remarks)


def test_the_way_back_to_pacemaker_names_the_key(short_path):
    cib = applied(vip(f"{VIP}, requires-link: auto"))
    assert "requires-link: Pacemaker ignores" in str(way_back.examine(Root(str(short_path)), xml(cib).encode()).remarks)
