# SPDX-License-Identifier: GPL-2.0-or-later
"""What the form supplies beside the listed operations: a unit's stop timeout, and a clone's notifications."""

import copy

import pytest

from ha.config.agents import AgentError, Catalog
from ha.config.form.merging import merge
from ha.config.form.reading import read_form
from ha.config.form.writing import export_text
from ha.lrm.model.stop_limits import advised_timeout_s, lowering_for
from ha.lrm.model.units import unit_metadata
from tests.unit.form.samples import applied, as_written, cib_of, xml

UNANSWERED = AgentError("systemd does not answer")
LISTED = "operations: [{name: start, timeout: 2min}, {name: monitor, interval: 10s}]"


class Node:
    """A node on which every agent is a unit with this TimeoutStopSec."""

    def __init__(self, limit_s):
        self.limit_s = limit_s
        self.warnings = ()

    def has(self, agent):
        return True

    def metadata_xml(self, agent):
        return unit_metadata(agent.type)

    def stop_limit_ms(self, agent):
        if isinstance(self.limit_s, AgentError):
            raise self.limit_s
        return self.limit_s * 1000

    def apply(self, text, cib=None):
        result = cib_of() if cib is None else copy.deepcopy(cib)
        merged = merge(read_form(text.encode(), "c.yaml"), result, Catalog(self))
        result.replace(result[0], merged.configuration)
        self.warnings = merged.warnings
        return result


def shop(settings=""):
    return f"resources: {{shop: {{agent: 'systemd:shop', {settings}}}}}\n"


def timeouts(cib, name="shop"):
    return {op.get("name"): op.get("timeout") for op in cib.iterfind(f".//*[@id='{name}']/operations/op")}


@pytest.mark.parametrize("settings", ["", LISTED, "operations: {stop: {on-fail: block}}"])
@pytest.mark.parametrize(("limit_s", "timeout"), [(5, "15s"), (90, "100s"), (200, "210s"), (2**64 // 10**6, "300s")])
def test_a_stop_gets_the_units_limit_and_a_margin(settings, limit_s, timeout):
    assert timeouts(Node(limit_s).apply(shop(settings)))["stop"] == timeout


@pytest.mark.parametrize("limit_s", [0.05, 1, 10, 90, 290])
def test_a_stop_with_the_advised_timeout_gets_the_whole_limit(limit_s):
    limit_ms = int(limit_s * 1000)
    assert lowering_for(advised_timeout_s(limit_ms) * 1000).after_ms > limit_ms


@pytest.mark.parametrize("other", [Node(200), Node(90), Node(UNANSWERED)])
@pytest.mark.parametrize("settings", ["", LISTED])
def test_another_node_applies_the_file_and_the_export_without_a_change(other, settings):
    cib = Node(200).apply(shop(settings))
    for text in (shop(settings), export_text(cib)):
        assert (xml(other.apply(text, cib)), other.warnings) == (xml(cib), ())


def test_the_timeout_follows_a_raised_limit_and_the_removal_of_the_users_own():
    assert timeouts(Node(200).apply(shop(), Node(90).apply(shop())))["stop"] == "210s"
    for own in ("5s", "4min", "600s"):
        cib = Node(90).apply(shop(f"operations: {{stop: {{timeout: {own}}}}}"))
        assert (timeouts(cib)["stop"], timeouts(Node(90).apply(shop(), cib))["stop"]) == (own, "100s")


def test_an_unknown_limit_is_reported():
    node = Node(UNANSWERED)
    assert timeouts(node.apply(shop()))["stop"] == "100s"
    assert "cannot read the unit's TimeoutStopSec (systemd does not answer)" in str(node.warnings[0])


@pytest.mark.parametrize(("default", "settings", "expected"), [
    ("{timeout: 30s}", "", {"monitor": "100s", "start": "100s"}),
    ("{timeout: 30s}", LISTED, {"monitor": None, "start": "2min"}),
    ("[{rule: {all: [op: {name: stop}]}, values: {timeout: 1h}}]", LISTED, {"monitor": "100s", "start": "2min"}),
    ("[{rule: {all: [resource: {class: ocf}]}, values: {timeout: 1h}}]", LISTED,
     {"monitor": "100s", "start": "2min", "stop": "210s"}),
])  # fmt: skip
def test_a_default_timeout_counts_as_the_users(default, settings, expected):
    cib = Node(200).apply(f"defaults: {{operation: {default}}}\n{shop(settings)}")
    assert timeouts(cib) == expected
    assert xml(Node(200).apply(shop(settings), cib)) == xml(cib)


@pytest.mark.parametrize("settings", [LISTED, "operations: []", "operations: {start: {timeout: 1s}}"])
def test_stored_operations_stay_until_the_list_changes(settings):
    cib = as_written(shop(settings))
    assert xml(Node(90).apply(shop(settings), cib)) == xml(Node(90).apply(export_text(cib), cib)) == xml(cib)
    changed = Node(90).apply(shop("operations: {start: {timeout: 3min}}"), cib)
    assert timeouts(changed) == {"start": "3min", "monitor": "100s", "stop": "100s"}


def test_a_resource_gets_only_what_its_template_lacks():
    text = "resources: {a: {template: t}, b: {template: t, monitor: 5s}, t: {is-template: true, agent: 'systemd:t'}}"
    cib = Node(200).apply(text)
    assert (timeouts(cib, "t")["stop"], timeouts(cib, "a"), timeouts(cib, "b")) == ("210s", {}, {"monitor": "100s"})
    assert xml(Node(200).apply(text, cib)) == xml(cib)


def redis(clone):
    return f"resources: {{r: {{agent: 'ocf:heartbeat:redis', {clone}}}}}\n"


@pytest.mark.parametrize(("text", "values"), [
    (redis("promotable: true"), ["true"]), (redis("promotable: {clone-max: 2}"), ["true"]),
    (redis("master: true"), ["true"]), (redis("clone: {meta: {promotable: true}}"), ["true"]),
    ("resources: {g: {promotable: true, group: {r: {agent: 'ocf:linbit:drbd'}, s: {agent: 'ocf:linbit:drbd'}}}}",
     ["true"]),
    (redis("promotable: {notify: false}"), ["false"]), (redis("clone: true"), []),
    (redis("promotable: true") + "defaults: {resource: {notify: true}}", []),
    ("resources: {r: {agent: pg, promotable: true}}", []),
])  # fmt: skip
def test_a_clone_gets_notifications_if_its_agent_needs_them(text, values):
    cib = applied(text)
    assert cib.xpath("//resources/*/meta_attributes/nvpair[@name='notify']/@value") == values
    assert xml(applied(text, cib)) == xml(applied(export_text(cib), cib)) == xml(cib)


def test_a_stored_clone_gets_notifications_only_when_it_begins_to_need_them():
    stored = as_written(redis("promotable: true"))
    assert xml(applied(export_text(stored), stored)) == xml(stored)
    assert "notify" in xml(applied(redis("promotable: true"), as_written(redis("clone: true"))))
