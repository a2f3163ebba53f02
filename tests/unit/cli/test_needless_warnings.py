# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that only votes needs no software, and a service that runs on every node may start at boot."""

import pytest

from ha.client.check.examination import cib_findings
from ha.client.check.shared_result import takeover_threats
from ha.client.problems import warning
from ha.client.status.from_cib import status_of
from ha.config.agents import installed_catalog
from ha.config.validation.validator import validate
from ha.pe.view import view_of
from tests.unit.cli.test_node_checks import NODES, bans, view
from tests.unit.cli.test_validation import pairs
from tests.unit.fake_node import named_root
from tests.unit.pe.small_cib import NOW, cib, operation, running

OPT_IN = {
    "options": {"symmetric-cluster": "false"},
    "constraints": "".join(f'<rsc_location id="on-{each}" rsc="a" node="{each}" score="0"/>' for each in ("n2", "n3")),
}
PLACES = [({"constraints": bans("n1")}, False), (OPT_IN, False), ({}, True), ({"constraints": bans(*NODES)}, True)]
"""Parts of a CIB, and whether it matters that n1 lacks the software of `a`."""
MISSING = 'class="ocf" provider="x" type="y"'


def failures(rc, **parts):
    probe = {"n1": {"a": operation("a", "monitor", "n1", rc=rc, wanted=7)}}
    problems = status_of(view(history=[probe], **parts)).problems
    return [each.id for each in problems if each.code == "operation-failed"]


@pytest.mark.parametrize(("parts", "matters"), PLACES)
@pytest.mark.parametrize("rc", [2, 5])
def test_a_probe_that_misses_the_software_counts_only_where_the_resource_may_run(parts, matters, rc):
    assert failures(rc, **parts) == ["operation-failed:a,monitor"] * matters


def test_any_other_failure_of_a_probe_counts_everywhere():
    assert failures(1, constraints=bans("n1")) == ["operation-failed:a,monitor"]


def checked(root, code, **parts):
    text = cib(nodes=NODES, **parts)
    return [each for each in cib_findings(root, text, view_of(text, NOW)) if each.code == code]


@pytest.mark.parametrize(("parts", "matters"), PLACES)
@pytest.mark.parametrize("history", [[], [running("a", "n2")]], ids=["stopped", "running"])
def test_the_check_names_a_missing_agent_only_where_the_resource_may_run(short_path, parts, matters, history):
    found = checked(
        named_root(short_path), "agent", resources=f'<primitive id="a" {MISSING}/>', history=history, **parts
    )
    runs_only_on_n2 = bool(history) and parts == PLACES[-1][0]
    assert len(found) == (matters and not runs_only_on_n2)


@pytest.mark.parametrize(("banned", "matters"), [("n1", False), ("n2", True)])
def test_a_template_s_agent_is_needed_where_its_resources_may_run(banned, matters):
    cluster = view(f'<template id="t" {MISSING}/><primitive id="a" template="t"/>', constraints=bans(banned))
    finding = warning("agent", ["t", "type"], "its agent is not installed")
    assert list(takeover_threats("n1", cluster, [finding])) == [finding] * matters


@pytest.mark.parametrize(
    ("meta", "banned", "on_n1", "on_some_node"),
    [({}, (), False, False), ({"clone-max": "2"}, (), True, True), ({}, ("n1",), True, True),
     ({"clone-max": "2"}, ("n3",), False, True)],
)  # fmt: skip
def test_a_cloned_unit_may_start_at_boot_where_it_always_runs(short_path, meta, banned, on_n1, on_some_node):
    root = named_root(short_path)
    units = root.path("/etc/systemd/system")
    (units / "multi-user.target.wants").mkdir(parents=True)
    (units / "shop.service").touch()
    (units / "multi-user.target.wants/shop.service").symlink_to("../shop.service")
    parts = {
        "resources": f'<clone id="a">{pairs("meta_attributes", "a", meta)}'
        '<primitive id="shop" class="lsb" type="shop"/></clone>',
        "constraints": bans(*banned),
    }
    assert len(checked(root, "enabled-at-boot", **parts)) == on_n1
    planned = validate(view(**parts).document.root[0], installed_catalog(root))
    assert any(each.kind == "enabled-at-boot" for each in planned) == on_some_node


@pytest.mark.parametrize(
    ("unit", "banned", "is_probed", "matters"),
    [
        ("shop.service", (), True, False),
        ("data.mount", (), True, True),
        ("shop.service", ("n1",), True, True),
        ("shop.service", ("n1",), False, False),
        ("shop.service", ("n1",), "before its probes were turned off", False),
    ],
)
def test_an_enabled_unit_matters_only_without_a_guard_and_where_it_is_probed(
    short_path, unit, banned, is_probed, matters
):
    root = named_root(short_path)
    links = root.path("/etc/systemd/system/multi-user.target.wants")
    links.mkdir(parents=True)
    (links.parent / unit).touch()
    (links / unit).symlink_to(f"../{unit}")
    history = [{"n1": {"a": operation("a", "monitor", "n1", rc=7, wanted=7)}}] if is_probed else []
    resources = f'<primitive id="a" class="systemd" type="{unit}"/>'
    constraints = bans(*banned).replace("/>", ' resource-discovery="never"/>' if isinstance(is_probed, str) else "/>")
    assert (
        len(checked(root, "enabled-at-boot", resources=resources, constraints=constraints, history=history)) == matters
    )
