# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha config check` reports about the environment files."""

from __future__ import annotations

from pathlib import Path

import pytest

from ha.client.check.environment import IGNORED, environment_findings
from ha.client.check.examination import examine
from tests.unit.environment.test_files import node_with

MANUAL = Path(__file__).parents[3] / "docs/reference/environment.md"
OF_PACEMAKER = """
    authkey_location blackbox ca_file callgrind_enabled cert_file cluster_type crl_file debug dh_max_bits dh_min_bits
    fail_fast ipc_buffer ipc_type key_file logfacility logfile logfile_mode logpriority node_action_limit
    node_start_state panic_action remote_address remote_pid1 remote_port remote_schema_directory schema_directory stderr
    tls_priorities trace_blackbox trace_files trace_formats trace_functions trace_tags valgrind_enabled
"""
"""The settings in the sysconfig files of Pacemaker 2.1.5 and 3.0."""
HONOURED = {"authkey_location", "node_action_limit", "node_start_state", "tls_priorities"}


def findings(folder: Path, files: dict[str, str | bytes]) -> list[str]:
    return [f"{each.weight}: {each.what}; {each.remedy}" for each in environment_findings(node_with(folder, files))]


def test_each_setting_of_pacemaker_is_honoured_or_named_and_is_in_the_manual(tmp_path: Path) -> None:
    assert IGNORED.keys() | HONOURED == set(OF_PACEMAKER.split())
    for name in OF_PACEMAKER.split():
        value = "2" if name == "node_action_limit" else "standby"
        found = findings(tmp_path, {"default/pacemaker": f"\nPCMK_{name}={value}"})
        assert [f"pacemaker:2: PCMK_{name} is ignored" in each for each in found] == [True] * (name not in HONOURED)
        assert f"`PCMK_{name}`" in MANUAL.read_text()


@pytest.mark.parametrize(
    "text",
    [
        '# PCMK_debug=no\nVALGRIND_OPTS="--leak-check=full --vgdb=no"\n',  # as Debian ships it
        "HA_SSH_USER=admin\nHA_SSH=ssh -p 2222",
        "PCMK_debug=no\nPCMK_remote_port=3121\nPCMK_ca_file=\nPCMK_node_start_state=default",
        "https_proxy=http://proxy\nHA_debug=1\nHA_node_start_state=standby\nMALLOC_CHECK_=3",
    ],
)
def test_defaults_and_variables_for_agents_give_no_finding(tmp_path: Path, text: str) -> None:
    assert findings(tmp_path, {"default/pacemaker": text}) == []


def test_an_empty_value_in_heartbeats_file_ends_a_finding(tmp_path: Path) -> None:
    assert findings(tmp_path, {"default/pacemaker": "PCMK_debug=yes", "default/heartbeat": "PCMK_debug="}) == []


@pytest.mark.parametrize(
    ("line", "finding"),
    [
        ("PCMK_node_start_state=secret", "set it to standby, online or default"),
        ("PCMK_NODE_START_STATE=secret", "check its spelling"),
        ("PCMK_node_action_limit=secret", "is not a number"),
        ("HA_SSH_USER=my secret", "commands cannot reach other nodes"),
        ("HA_SSH='ssh -i \"secret'", "close its quotes"),
        ("HA_logfile=secret", "set `logfile` in ha.cf"),
        ("OCF_RESKEY_password=secret", "OCF_RESKEY_password is ignored"),
        ("export https_proxy=secret", "without `export`"),
    ],
)
def test_a_line_without_effect_is_named_without_its_value(tmp_path: Path, line: str, finding: str) -> None:
    (found,) = findings(tmp_path, {"sysconfig/pacemaker": line})
    assert found.startswith("warning") and finding in found and "secret" not in found.replace(str(tmp_path), "")


def test_the_start_state_is_named_in_haresources_mode(tmp_path: Path) -> None:
    files = {"default/heartbeat": "PCMK_node_start_state=standby", "ha.d/ha.cf": "crm off", "ha.d/haresources": ""}
    assert ["haresources mode" in each for each in findings(tmp_path, {**files})] == [True]


@pytest.mark.parametrize(
    ("name", "line", "lost"),
    [
        ("system/pacemaker.service.d/proxy.conf", 'Environment="A=1 x=y" B=2 C="p q=r"', "A, C; set them"),
        ("system.conf", "#DefaultEnvironment=Z=1\nDefaultEnvironment=A=1 B=2", "A; set them"),
        ("system/heartbeat.service.d/a.conf", "Environment=HA_RECORD=/x\nEnvironmentFile=-/etc/x", "what /etc/x sets"),
    ],
)
def test_variables_that_only_systemd_sets_are_named(tmp_path: Path, name: str, line: str, lost: str) -> None:
    (found,) = findings(tmp_path, {f"systemd/{name}": f"[Section]\n{line}\n", "default/heartbeat": "B=2"})
    assert f"/etc/systemd/{name}: agents do not get {lost}" in found


@pytest.mark.parametrize("folders", [("sysconfig",), ("sysconfig", "default")])
def test_the_remedy_names_the_file_that_the_node_has(tmp_path: Path, folders: tuple[str, ...]) -> None:
    files = {f"{folder}/heartbeat": "" for folder in folders}
    (found,) = findings(tmp_path, {"systemd/system.conf": "[Manager]\nDefaultEnvironment=A=1\n", **files})
    assert found.endswith(f"set them in /etc/{folders[-1]}/heartbeat")


def test_the_check_of_a_node_fails_for_a_file_that_cannot_be_read(tmp_path: Path) -> None:
    root = node_with(tmp_path, {"default/heartbeat/a": ""})
    found = next(each for each in examine(root) if each.code == "environment")
    assert (found.weight, "heartbeat: Is a directory" in found.what) == ("error", True)
