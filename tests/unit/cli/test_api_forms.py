# SPDX-License-Identifier: GPL-2.0-or-later
"""The tools' XML follows the installed schemas, and the lists of options say what the cluster accepts."""

from pathlib import Path

import pytest
from lxml import etree

from ha.cib.language.meta_attributes import (
    RESOURCE_META,
)
from ha.cib.language.options import BY_NAME
from ha.cib.language.value_types import FENCE_DEVICE
from ha.cli.compat import crm_attribute, crm_mon, crm_resource
from ha.cli.render.api_form import SCHEMAS
from ha.config.without_effect import ONLY_FOR_CLONES, ONLY_FOR_GROUPS
from tests.unit.cli.two_nodes import cib, history, primitive

XML = "--output-as=xml"
WEB = primitive("web").replace("<primitive ", '<primitive description="front &amp; end" ')
CIB = cib(f'<group id="g" description="the shop">{WEB}</group>', on_n1=history("web", "start", rc=1))


@pytest.fixture
def run(short_path, monkeypatch, capsys):
    (short_path / "cib.xml").write_text(CIB)
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setenv("CIB_file", str(short_path / "cib.xml"))

    def call(tool, *arguments, code=0):
        assert tool.main(list(arguments)) == code
        out = capsys.readouterr().out
        return etree.fromstring(out) if XML in arguments else out

    return call


@pytest.fixture
def install(tmp_path, monkeypatch):
    (tmp_path / "api").mkdir()
    monkeypatch.setenv("PCMK_schema_directory", str(tmp_path))

    def add(version, *, is_3=False):
        (tmp_path / f"api/api-result-{version}.rng").touch()
        if is_3:
            (tmp_path / "resources-4.0.rng").touch()

    return add


def test_the_status_follows_each_upgrade_of_the_schemas(run, install):
    added = ["resource/@maintenance", "group/@description", "resource/@removed", "resource_history/@removed",
             "cluster_options/@fencing-enabled", "cluster_options/@fencing-timeout-ms"]  # fmt: skip
    for installed, is_3, shown, count in (
        ("2.9", False, "2.25", 0),
        ("2.30", False, "2.30", 2),
        ("2.38", False, "2.38", 2),
        ("2.38", True, "2.38", 2),
        ("2.42", True, "2.42", 6),
        ("2.100", True, "2.42", 6),
    ):
        install(installed, is_3=is_3)
        root = run(crm_mon, XML, "--show-description")
        assert root.get("api-version") == shown
        assert [path for path in added if root.xpath(f"//{path}")] == added[:count]
        words = root.xpath("//failure/@exitstatus | //failure/@status")
        assert words == (["Error occurred", "Done"] if is_3 else ["error", "complete"])


def test_the_status_is_valid_against_the_schemas_of_this_machine(run, monkeypatch):
    schema = Path(SCHEMAS, "api/api-result.rng")
    if not schema.exists():
        pytest.skip("needs Pacemaker's schemas")
    monkeypatch.setenv("PCMK_schema_directory", SCHEMAS)
    for root in (run(crm_mon, XML, "-R"), run(crm_mon, XML, "-n"), run(crm_resource, XML, "--list")):
        etree.RelaxNG(file=str(schema)).assertValid(root)


def test_descriptions_are_shown_on_request(run):
    text = run(crm_mon, "-1", "--show-description")
    assert "Group: g (the shop):" in text
    assert "N1 (front & end)" in text
    assert "shop" not in run(crm_mon, "-1", "-R")


TYPED_META = [name for name, row in RESOURCE_META.items() if row.type.valid]


@pytest.mark.parametrize(
    ("tool", "kind", "known"),
    [
        (crm_attribute, "cluster", set(BY_NAME)),
        (crm_resource, "primitive", {*TYPED_META, "target-role", "memory-max"} - ONLY_FOR_CLONES - ONLY_FOR_GROUPS),
        (crm_resource, "fencing", {*FENCE_DEVICE, "pcmk_host_map"}),
    ],
)
def test_a_list_has_every_option_that_the_checks_know(run, tool, kind, known):
    assert "--list-options" in run(tool, "--help-all")
    root = run(tool, "--list-options", kind, XML)
    assert known <= set(root.xpath("resource-agent/parameters/parameter[@advanced][@generated]/@name"))
    short, whole = run(tool, "--list-options", kind), run(tool, "--list-options", kind, "--all")
    for each in root.iter("parameter"):
        assert f"* {each.get('name')}: " in whole
        is_ordinary = each.get("advanced") == "0" and each.find("deprecated") is None
        assert (f"* {each.get('name')}: " in short) == is_ordinary
    run(tool, "--list-options", "other", code=64)


def test_a_name_is_deprecated_only_if_the_installed_pacemaker_knows_its_successor(run, install):
    for version, successors in (("2.38", []), ("2.42", ["fencing-enabled"])):
        install(version, is_3=True)
        root = run(crm_attribute, "--list-options=cluster", XML)
        assert root.xpath("//parameter[@name='stonith-enabled']/deprecated/replaced-with/@name") == successors
