# SPDX-License-Identifier: GPL-2.0-or-later
"""The problems that `ha` reports, each with its remedy."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner

from ha.cli.ha.root_group import main
from ha.client.check.examination import examine
from ha.heartbeat.io.config import load_as_member
from ha.heartbeat.model import hostcache
from ha.heartbeat.model.ha_cf import HaCfError
from ha.root import Root

HA_CF = "ucast eth0 192.0.2.1\nucast eth1 198.51.100.1\nnode n1 n2 n3\n"
KEYS = f"auth 1\n1 chacha20-poly1305 {'5e' * 32}\n"


def node(short_path: Path, ha_cf: str = HA_CF, keys: str = KEYS, mode: int = 0o600, name: str = "n1") -> Root:
    root = Root.choose(short_path)
    root.config_dir.mkdir(parents=True)
    (root.config_dir / "nodeinfo").write_text(name + "\n")
    root.ha_cf.write_text(ha_cf)
    root.authkeys.write_text(keys)
    root.authkeys.chmod(mode)
    return root


def found(root: Root, weight: str) -> list[str]:
    return [finding.what for finding in examine(root) if finding.weight == weight]


def test_a_valid_configuration_has_no_errors(short_path: Path) -> None:
    root = node(short_path)
    assert found(root, "error") == []
    assert found(root, "warning") == ["the CIB was not checked: the cluster is not running on this node"]


@pytest.mark.parametrize(("command", "code"), [("status", 102), ("cluster start", 1)])
def test_a_machine_without_a_cluster_is_told_how_to_get_one(short_path, command, code):
    done = CliRunner().invoke(main, [*command.split(), "--root", str(short_path)])
    assert done.exit_code == code
    assert "ha cluster init --help" in done.output and "ha cluster add-node NAME=ADDRESS" in done.output
    assert "ha cluster start" not in done.output


@pytest.mark.parametrize("file", ["etc/ha.d/ha.cf", "etc/ha.d/authkeys", "etc/corosync/corosync.conf"])
def test_a_stopped_node_is_told_to_start(short_path, file):
    (short_path / file).parent.mkdir(parents=True)
    (short_path / file).touch()
    done = CliRunner().invoke(main, ["status", "--root", str(short_path)])
    assert "to start this node: ha cluster start" in done.output and "ha cluster init" not in done.output


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"ha_cf": "node n1\n"}, "ha.cf"),
        ({"ha_cf": HA_CF + "nonsense 1\n"}, "ha.cf:4"),
        ({"ha_cf": HA_CF + "deadtime never\n"}, "ha.cf:4"),
        ({"name": "n9"}, "is not in any node line"),
        ({"keys": "auth 1\n1 crc\n"}, "crc does not authenticate"),
        ({"keys": "auth 2\n1 sha1 x\n"}, "authkeys"),
        ({"mode": 0o644}, "chmod 600"),
    ],
)
def test_an_error_is_reported_with_its_location(short_path: Path, changes: dict[str, str], words: str) -> None:
    errors = found(node(short_path, **changes), "error")  # type: ignore[arg-type]
    assert any(words in error for error in errors), errors


def test_a_node_may_be_unlisted_where_heartbeat_allows_it(short_path: Path) -> None:
    """The check accepts the same configurations as the workers."""
    for autojoin, accepted in (("any", True), ("other", False)):
        root = node(short_path / autojoin, HA_CF + f"autojoin {autojoin}\n", name="n9")
        assert (found(root, "error") == []) == accepted
        if accepted:
            assert load_as_member(root).nodes == ("n1", "n2", "n3")
        else:
            with pytest.raises(HaCfError, match="n9"):
                load_as_member(root)


def test_nodes_listed_only_in_ha_cf_are_reported(short_path: Path) -> None:
    root = node(short_path)
    folder = root.state("heartbeat")
    folder.mkdir(parents=True)
    (folder / "hostcache").write_bytes(hostcache.encode({"n1": 1, "n2": 1, "n4": 1}, {}))
    (warning,) = [text for text in found(root, "warning") if "not members" in text]
    assert "not members of the cluster: n3. " in warning


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"ha_cf": "ucast eth0 192.0.2.1\nnode n1 n2 n3\n"}, "one network only"),
        ({"keys": "auth 1\n1 sha1 x\n"}, "sha1 is for peers that run Heartbeat 3"),
    ],
)
def test_a_warning_has_a_remedy(short_path: Path, changes: dict[str, str], words: str) -> None:
    findings = [f for f in examine(node(short_path, **changes)) if words in f.what]  # type: ignore[arg-type]
    assert findings
    assert findings[0].remedy


def test_the_command_exits_with_78_on_errors(short_path: Path) -> None:
    root = node(short_path, keys="auth 1\n1 crc\n")
    result = CliRunner().invoke(main, ["config", "check", "--root", root.prefix])
    assert result.exit_code == 78
    assert "errors: 1," in result.output


CIB = """\
<cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-3.9" have-quorum="{quorum}" dc-uuid="n1">
  <configuration>
    <crm_config><cluster_property_set id="o">
      <nvpair id="o-s" name="stonith-enabled" value="{fencing}"/></cluster_property_set></crm_config>
    <nodes><node id="n1" uname="n1"/><node id="n2" uname="n2"/></nodes>
    <resources><primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/></resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="n2" uname="n2" in_ccm="{n2}" crmd="{n2_crmd}" join="{n2_join}" expected="member"/>
  </status>
</cib>
"""


def test_ignored_cib_options_are_reported(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text = CIB.format(quorum="1", fencing="false", n2="true", n2_crmd="online", n2_join="member")
    slips = (
        '<nvpair id="a" name="no-quorum-policy" value="frieze"/><nvpair id="b" name="maintenance-mod" value="true"/>'
    )
    file = short_path / "cib.xml"
    file.write_text(text.replace("</cluster_property_set>", f"{slips}</cluster_property_set>"))
    monkeypatch.setenv("CIB_file", str(file))
    root = node(short_path)
    assert any("invalid no-quorum-policy 'frieze'" in error for error in found(root, "error"))
    assert any("did you mean 'maintenance-mode'?" in warning for warning in found(root, "warning"))


def test_help_of_every_command_works() -> None:
    for words in (
        [], ["status"], ["config"], ["config", "check"], ["log"], ["metrics"], ["playground"], ["playground", "up"],
        ["timeline"],
    ):  # fmt: skip
        result = CliRunner().invoke(main, [*words, "--help"])
        assert result.exit_code == 0
        assert "Usage" in result.output
