# SPDX-License-Identifier: GPL-2.0-or-later
"""crm_resource --digests, --validate and --clear --expired. Hashes were recorded from Pacemaker 2.1.5."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from lxml import etree

from ha.cli.compat import crm_resource
from ha.cli.compat.crm_resource import command
from ha.client.editing import failures
from tests.unit.cli.contract import CIB
from tests.unit.pe.small_cib import cib, primitive, running

AGENT = """#!/bin/sh
[ "$1" = validate-all ] || exit 3
[ "$OCF_RESKEY_ip" = good ] && exit 0
echo "ocf-exit-reason:ip is $OCF_RESKEY_ip" >&2
exit 6
"""
BANS = (
    '<rsc_location id="cli-ban-d-on-n1" rsc="d" score="-INFINITY" node="n1"/>'
    '<rsc_location id="cli-prefer-d" rsc="d"><rule id="r" score="INFINITY"><expression id="x" attribute="#uname" '
    'operation="eq" value="n2"/><date_expression id="t" operation="lt" end="2001-01-01"/></rule></rsc_location>'
)


@pytest.fixture
def file(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = short_path / "cib.xml"
    path.write_text(CIB.replace("<constraints>", f"<constraints>{BANS}"))
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", str(short_path))
    agent = short_path / "usr/lib/ocf/resource.d/test/checked"
    agent.parent.mkdir(parents=True)
    agent.write_text(AGENT)
    agent.chmod(0o755)
    return path


def answer(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, etree._Element]:
    code = crm_resource.main([*arguments, "--output-as", "xml"])
    return code, etree.fromstring(capsys.readouterr().out)


def test_digests_equal_pacemakers(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    code, root = answer(capsys, "--digests", "--resource", "d", "--node", "n1")
    assert code == 0
    assert {d.get("type"): d.get("hash") for d in root.iter("digest")} == {
        "all": "f2317cad3d54cec5d7d7aa7d0bf35cf8", "nonprivate": "f2317cad3d54cec5d7d7aa7d0bf35cf8",
    }  # fmt: skip
    _, root = answer(capsys, "--digests", "--resource", "d", "--node", "n1", "fake=3", "CRM_meta_interval=10000")
    assert root.xpath("string(//digest[@type='all']/@hash)") == "fe8b39ef91924ecd743e32f91bfff408"


@pytest.mark.parametrize(("arguments", "code"), [
    (("--digests", "--resource", "d"), 64), (("--digests", "--resource", "d", "--node", "n9"), 105),
    (("--digests", "--resource", "d", "--node", "n1", "nonsense"), 64), (("--list", "nonsense=1"), 64),
    (("--validate",), 64), (("--validate", "--class", "stonith", "--agent", "x"), 3),
    (("--validate", "--class", "ocf", "--provider", "test", "--agent", "absent"), 64),
])  # fmt: skip
def test_invalid_calls_are_refused(file: Path, arguments: tuple[str, ...], code: int) -> None:
    assert crm_resource.main(list(arguments)) == code


def test_validate_passes_the_options_to_the_agent(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    agent = ("--validate", "--class", "ocf", "--provider", "test", "--agent", "checked", "--option")
    assert answer(capsys, *agent, "ip=good")[0] == 0
    code, root = answer(capsys, *agent, "ip=bad")
    assert code == 6 and root.find("status").get("code") == "6"  # type: ignore[union-attr]
    assert root.findtext("./resource-agent-action/command/output[@source='stderr']") == "ocf-exit-reason:ip is bad\n"
    assert crm_resource.main([*agent, "ip=bad"]) == 6
    assert "returned 6 (not configured: ip is bad)" in capsys.readouterr().out


def test_only_expired_constraints_are_cleared(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert crm_resource.main(["--clear", "--expired"]) == 0
    assert "cli-prefer-d" not in file.read_text() and "cli-ban-d-on-n1" in file.read_text()
    assert crm_resource.main(["--clear", "--resource", "d"]) == 0
    assert "cli-ban-d-on-n1" not in file.read_text()


def test_a_resource_is_deleted(file: Path) -> None:
    file.write_text(CIB.replace("<constraints>", "<x>").replace("</constraints>", "</x>").split("<x>")[0]
                    + "<constraints/></configuration><status/></cib>")  # fmt: skip
    assert crm_resource.main(["--delete", "--resource", "d"]) == 105
    assert crm_resource.main(["--delete", "--resource", "d", "--resource-type", "primitive"]) == 0
    assert 'id="d"' not in file.read_text()


@pytest.mark.parametrize("order", ["--cleanup", "--refresh"])
def test_a_group_or_clone_is_cleaned_up_member_by_member(
    order: str, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Groups and clones have no operation history of their own."""
    asked = []
    monkeypatch.setattr(failures, "send", lambda root, request: asked.append(request.resource_id))
    file.write_text(
        CIB.replace(
            "<resources>",
            '<resources><clone id="many"><group id="both"><primitive id="one" class="ocf" provider="test" type="t"/>'
            '<primitive id="two" class="ocf" provider="test" type="t"/></group></clone>',
        )
    )
    for name in ("many", "both", "two"):
        assert crm_resource.main([order, "--resource", name]) == 0
    assert asked == ["one", "two"] * 3
    asked.clear()
    assert crm_resource.main([order, "--resource", "two", "--force"]) == 0
    assert asked == ["two"]


def requests_of(arguments: str, text: bytes, file: Path, monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    asked: list[Any] = []
    monkeypatch.setattr(failures, "send", lambda root, request: asked.append(request))
    file.write_bytes(text)
    assert crm_resource.main(arguments.split()) == 0
    return asked


@pytest.mark.parametrize(
    ("unique", "arguments", "name"),
    [
        ("false", "--cleanup -r db:1", "db"),
        ("false", "--refresh -r db:1 --force", "db"),
        ("false", "--fail -r db:1 -N n1", "db"),
        ("true", "--cleanup -r db:1", "db"),
        ("true", "--cleanup -r db:1 --force", "db:1"),
        ("true", "--fail -r db:1 -N n1", "db:1"),
    ],
)
def test_an_instance_is_named_as_its_node_knows_it(
    unique: str, arguments: str, name: str, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    meta = f'<meta_attributes id="m"><nvpair id="u" name="globally-unique" value="{unique}"/></meta_attributes>'
    text = cib(resources=f'<clone id="dbs">{meta}{primitive("db")}</clone>')
    assert [each.resource_id for each in requests_of(arguments, text, file, monkeypatch)] == [name]


@pytest.mark.parametrize(
    ("arguments", "refreshed"), [("--cleanup", ["db"]), ("--cleanup -r db", ["db"]), ("--cleanup -r web", [])]
)
def test_a_cleanup_probes_a_resource_that_is_blocked_because_it_ran_twice(
    arguments: str, refreshed: list[str], file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`ha status` gives that remedy."""
    resources = primitive("db", meta={"multiple-active": "block"}) + primitive("web")
    text = cib(resources=resources, history=[running(name, node) for name in ("db", "web") for node in ("n1", "n2")])
    asked = requests_of(arguments, text, file, monkeypatch)
    assert [each.resource_id for each in asked if not each.only_failed] == refreshed


def test_each_command_names_a_function_that_exists() -> None:
    assert [name for name in command.COMMANDS if not callable(command._handler(name))] == []
