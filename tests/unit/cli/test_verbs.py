# SPDX-License-Identifier: GPL-2.0-or-later
"""The verbs of `ha` on a CIB file."""

import json

import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cli.ha.root_group import main
from tests.unit.pe.small_cib import absent, cib, primitive, running


@pytest.fixture
def file(tmp_path, short_path, monkeypatch):
    path = tmp_path / "cib.xml"
    history = [running("a", "n1"), absent("a", ["n2"])]
    resources = primitive("a") + f'<clone id="c">{primitive("b")}</clone>'
    path.write_bytes(cib(resources=resources, history=history, transient={"n2": {"standby": "on"}}))
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", str(short_path))
    return path


def ha(line, code=0):
    result = CliRunner().invoke(main, line.split(), catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result.output


def found(file, xpath):
    return etree.parse(file).xpath(xpath)


CHANGES = [
    "resource create x Dummy", "resource set a state=/tmp/a", "resource stop a", "resource move a n2", "resource ban a",
    "resource delete a", "constraint location a n1", "constraint colocation a with b", "constraint order b then a",
    "node standby n1", "node maintenance n1", "node online n2", "node attribute n1 rack=a",
    "fencing add f fence_playground socket=/s",
]  # fmt: skip


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("line", CHANGES)
def test_only_a_real_run_changes_the_cib(file, line):
    before = file.read_bytes()
    assert "would" in ha(f"{line} --dry-run")
    assert file.read_bytes() == before
    ha(line)
    assert file.read_bytes() != before


@pytest.mark.parametrize("group", ["resource", "constraint", "node", "fencing", "keys", "membership"])
def test_every_verb_has_an_example(group):
    for verb in main.get_command(None, group).list_commands(None):
        assert f"  ha {group} {verb}" in ha(f"{group} {verb} --help").partition("Example")[2]


def test_the_verbs_and_the_yaml_form_give_the_same_configuration(file, tmp_path):
    ha("resource delete a c")
    ha("resource create vip Dummy state=/v --group web")
    ha("resource create www Dummy --group web --monitor 5s")
    ha("resource create db Dummy --clone")
    ha("constraint order db web")
    by_verbs = [(each.tag, dict(each.attrib)) for each in found(file, "//resources//* | //constraints//*")]
    ha("resource delete web db")
    (form := tmp_path / "cluster.yaml").write_text(
        "resources:\n  web: {group: {vip: {agent: Dummy, params: {state: /v}}, www: {agent: Dummy, monitor: 5s}}}\n"
        "  db: {agent: Dummy, clone: {}}\nconstraints: [{order: {first: db, then: web}}]\n"
    )
    ha(f"apply {form} --yes")
    assert [(each.tag, dict(each.attrib)) for each in found(file, "//resources//* | //constraints//*")] == by_verbs


def test_delete_removes_references_and_what_is_left_empty(file):
    for line in ("constraint order b a", "constraint location a n1", "resource ban b n1", "resource delete b"):
        ha(line)
    assert found(file, "//resources/*/@id") == found(file, "//constraints/*/@rsc") == ["a"]
    assert len(found(file, "//constraints/*")) == 1


def test_a_fencing_level_is_replaced_and_is_deleted_with_any_of_its_devices(file):
    for name in "fg":
        ha(f"fencing add {name} fence_playground socket=/s")
    ha("fencing level N1 1 f")
    ha("fencing level n1 1 f g")
    assert json.loads(ha("fencing level --output-as json"))["levels"] == [
        {"target": "n1", "index": 1, "devices": ["f", "g"]}
    ]
    ha("fencing delete g")
    assert not found(file, "//fencing-level")


def test_online_ends_standby_and_maintenance_of_both_lifetimes(file):
    ha("node maintenance N2")
    ha("node standby n1")
    ha("node online N1 n2")
    assert not found(file, "//nvpair[@name='standby' or @name='maintenance']")


def test_start_undoes_stop_and_clear_undoes_moves(file):
    for line in ("stop a c", "start a b", "move a n2 --for 1h", "ban b n1", "clear a", "clear b"):
        ha(f"resource {line}")
    assert set(found(file, "//nvpair[@name='target-role']/@value")) == {"Started"}
    assert not found(file, "//constraints/*")


def test_clear_of_a_group_includes_its_members(file):
    for line in ("create m Dummy --group web", "ban m n1", "ban m n2", "ban a n1", "clear web n1"):
        ha(f"resource {line}")
    assert found(file, "//constraints/*/@id") == ["cli-ban-m-on-n2", "cli-ban-a-on-n1"]
    ha("resource clear web")
    assert found(file, "//constraints/*/@id") == ["cli-ban-a-on-n1"]


def test_lists_are_json(file):
    ha("constraint location a n1 --score -5")
    listed = json.loads(ha("resource list --output-as json"))["resources"]
    assert [(each["id"], each["nodes"]) for each in listed] == [("a", ["n1"]), ("b", [])]
    assert json.loads(ha("resource show a --output-as json"))["constraints"][0]["text"] == "a avoids n1 (score -5)"


@pytest.mark.parametrize(
    ("line", "code", "text"),
    [
        ("resource stop aa", 105, "did you mean 'a'?"),
        ("node standby n11", 105, "did you mean 'n1'?"),
        ("resource create a Dummy", 108, "already used"),
        ("resource create x Dummy --monitor soon", 78, "invalid duration 'soon'"),
        ("resource create x Dummy state", 2, "expected KEY=VALUE"),
        ("resource move a n2 --for ever", 64, "invalid duration 'ever'"),
        ("constraint order a a", 64, "itself"),
        ("fencing delete a", 105, "fence device 'a'"),
        ("fencing fence n1", 3, "needs a running cluster"),
        ("cluster stop", 3, "needs a running cluster"),
    ],
)
def test_an_error_is_reported_and_changes_nothing(file, line, code, text):
    before = file.read_bytes()
    assert text in ha(line, code)
    assert file.read_bytes() == before
