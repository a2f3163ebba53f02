# SPDX-License-Identifier: GPL-2.0-or-later
"""What the environment files give to agents and to workers."""

from __future__ import annotations

import os
import pwd
import subprocess
import sys
from pathlib import Path

import pytest

from ha.admin.node_copy import named
from ha.lib.environment import settings
from ha.lib.environment.files import MAX_FILE_BYTES, read_environment
from ha.lib.ssh import Login
from ha.remote.io.key import key_path
from ha.root import Root
from ha.runner.places import SYSTEM_PATH, agent_environment


def node_with(folder: Path, files: dict[str, str | bytes]) -> Root:
    """Return a root with these files below /etc."""
    for name, content in files.items():
        path = folder / "etc" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
    return Root(str(folder))


@pytest.fixture(autouse=True)
def own_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "environ", {"PATH": SYSTEM_PATH})


@pytest.mark.parametrize("folder", ["default", "sysconfig"])
def test_heartbeats_file_overrides_sbds_which_overrides_pacemakers(tmp_path: Path, folder: str) -> None:
    files = {"pacemaker": "A=p\nB=p\nC=p", "sbd": "B=s\nC=s\nSBD_DEVICE=/dev/a", "heartbeat": "C=h"}
    root = node_with(tmp_path, {f"{folder}/{name}": text for name, text in files.items()})
    assert agent_environment(root, "n1").items() >= {"A": "p", "B": "s", "C": "h", "SBD_DEVICE": "/dev/a"}.items()


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "latin-1"])
def test_a_file_from_windows_reads_like_a_clean_one(tmp_path: Path, encoding: str) -> None:
    root = node_with(tmp_path, {"default/heartbeat": 'A=1\r\n# für Azure\r\nB="a\\\r\nb"\r\n'.encode(encoding)})
    found = read_environment(root)
    assert (found.variables, found.problems) == ({"A": "1", "B": "ab"}, ())


def test_an_unusable_file_is_skipped_and_the_others_apply(tmp_path: Path) -> None:
    root = node_with(tmp_path, {"default/pacemaker": "A=" + "x" * MAX_FILE_BYTES, "default/heartbeat": "B=1"})
    root.path("/etc/default/sbd").mkdir()
    found = read_environment(root)
    assert found.variables == {"B": "1"}
    assert ["pacemaker: longer than" in found.problems[0], "sbd: Is a directory" in found.problems[1]] == [True, True]


def test_no_file_overrides_what_the_cluster_sets(tmp_path: Path) -> None:
    plain = agent_environment(Root(str(tmp_path)), "n1")
    adjustable = {"PATH", "HA_debug", "HA_LOGFACILITY"}
    names = [*plain.keys() - adjustable, "OCF_ROOT", "OCF_RESKEY_ip", "OCF_RESKEY_CRM_meta_interval", "CIB_file"]
    root = node_with(tmp_path, {"default/heartbeat": "".join(f"{name}=/x\n" for name in names)})
    assert agent_environment(root, "n1") == plain


def test_a_file_can_turn_on_the_debugging_of_agents(tmp_path: Path) -> None:
    root = node_with(tmp_path, {"default/pacemaker": "HA_debug=1\nOCF_TRACE_RA=1\nPCMK_logfacility=local3"})
    wanted = {"HA_debug": "1", "OCF_TRACE_RA": "1", "HA_LOGFACILITY": "local3"}
    assert agent_environment(root, "n1").items() >= wanted.items()


def test_a_configured_path_hides_neither_the_clusters_commands_nor_the_systems(tmp_path: Path) -> None:
    root = node_with(tmp_path, {"default/heartbeat": "PATH=/opt/aws/bin:$PATH:."})
    assert agent_environment(root, "n1")["PATH"] == f"{os.path.dirname(sys.executable)}:/opt/aws/bin:{SYSTEM_PATH}"


def test_an_agent_finds_the_home_directory_of_its_user(tmp_path: Path) -> None:
    command = [sys.executable, "-c", "import os; print(os.path.expanduser('~'))"]
    home = subprocess.check_output(command, env=agent_environment(Root(str(tmp_path)), "n1"), text=True)
    assert home == f"{pwd.getpwuid(os.getuid()).pw_dir}\n"


def test_nodes_on_one_machine_share_no_state_of_agents(tmp_path: Path) -> None:
    found = agent_environment(Root(str(tmp_path)), "n1")
    for name in ("HA_RSCTMP", "HA_RSCTMP_OLD", "HA_VARRUN", "HA_VARLOCK", "HA_VARLIB"):
        assert Path(found[name]).is_relative_to(tmp_path), name


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_agents_are_told_the_cluster_layer(tmp_path: Path, layer: str) -> None:
    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True)
    (root.run_dir / "cluster_layer").write_text(f"{layer}\n")
    assert agent_environment(root, "n1")["HA_cluster_type"] == layer


def test_a_worker_has_the_keys_location_without_reading_the_files(tmp_path: Path) -> None:
    root = node_with(tmp_path, {"default/pacemaker": "PCMK_authkey_location=/srv/key\nhttps_proxy=secret"})
    assert key_path(root) == Path("/srv/key")
    settings.pass_to_workers(root, is_node_start=True)
    root.path("/etc/default/pacemaker").unlink()
    assert key_path(root) == Path("/srv/key")
    assert "secret" not in os.environ.values()
    settings.pass_to_workers(root, is_node_start=False)
    assert key_path(root) == root.path("/etc/pacemaker/authkey")
    os.environ["PCMK_authkey_location"] = "/from/stanza"
    assert key_path(root) == Path("/from/stanza")


def test_the_start_state_is_read_only_when_the_node_starts(tmp_path: Path) -> None:
    root = node_with(tmp_path, {"default/pacemaker": "PCMK_node_start_state=standby"})
    settings.pass_to_workers(root, is_node_start=False)
    assert settings.state_at_start() == ""
    settings.pass_to_workers(root, is_node_start=True)
    node_with(tmp_path, {"default/heartbeat": "PCMK_node_start_state=online"})
    settings.pass_to_workers(root, is_node_start=False)
    assert settings.state_at_start() == "standby"


@pytest.mark.parametrize("folder", ["default", "sysconfig"])
def test_every_reader_takes_export_and_comments_in_our_own_file(tmp_path: Path, folder: str) -> None:
    text = "export HA_SSH_USER=admin\nHA_SSH=ssh -p 2222 # the other sshd\n"
    root = node_with(tmp_path, {f"{folder}/heartbeat": text})
    variables = {"HA_SSH_USER": "admin", "HA_SSH": "ssh -p 2222"}
    assert Login.read(root) == Login("ssh -p 2222", "admin")
    assert agent_environment(root, "n1").items() >= variables.items()
    assert named.variables({f"/etc/{folder}/heartbeat": text.encode()}) == variables


@pytest.mark.parametrize("name", ["pacemaker", "sbd"])
def test_a_file_that_systemd_reads_keeps_its_syntax(tmp_path: Path, name: str) -> None:
    root = node_with(tmp_path, {f"default/{name}": "export A=1\nB=2 # why\n"})
    assert read_environment(root).variables == {"B": "2 # why"}


def test_a_remote_shell_may_be_copied_from_a_web_page(tmp_path: Path) -> None:
    root = node_with(tmp_path, {"default/heartbeat": 'HA_SSH="ssh\u00a0-p\u00a02222 -i a#b"\n'})
    assert Login.read(root).command_line("n2", ["true"]) == ["ssh", "-p", "2222", "-i", "a#b", "n2", "true"]


def test_a_value_reaches_a_program_in_a_locale_that_lacks_its_characters(short_path: Path) -> None:
    node_with(short_path, {"default/heartbeat": "HA_SSH=echo Zoë\n"})
    environment = {"HA_ROOT": str(short_path), "LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    output = subprocess.check_output([sys.executable, "-m", "ha.lib.ssh", "n2", "true"], env=environment)
    assert output.decode() == "Zoë n2 true\n"
