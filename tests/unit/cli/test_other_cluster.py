# SPDX-License-Identifier: GPL-2.0-or-later
"""A command for another cluster, addressed by CIB_server or CIB_port, never works on this one."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from ha.client.errors import ClientError
from ha.client.source.cib import connect
from ha.root import Root


@pytest.fixture(autouse=True)
def _other_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name, value in (("HA_ROOT", "/nonexistent"), ("CIB_shadow_dir", "."), ("CIB_port", "0")):
        monkeypatch.setenv(name, value)


def run(line: str, **variables: str) -> subprocess.CompletedProcess[str]:
    name, *arguments = line.split()
    command = [str(Path(sys.executable).with_name(name)), *arguments]
    return subprocess.run(
        command, env=os.environ | variables, input="", capture_output=True, text=True, timeout=60, check=False
    )


@pytest.mark.heavy
@pytest.mark.parametrize(
    "line",
    ["cibadmin -B", "crm_attribute -n a -v 1", "crm_mon", "attrd_updater -n a -U 1", "stonith_admin -C n2",
     "crm_node -l", "cibsecret -C get a b", "ha status", "ha node standby n1", "ha cluster stop", "ha metrics"],
)  # fmt: skip
def test_a_command_is_refused(line: str) -> None:
    done = run(line)
    assert done.returncode == 102
    assert "unset CIB_port" in done.stderr


def test_a_server_alone_is_refused_also_in_json() -> None:
    done = run("ha timeline --output-as json", CIB_port="", CIB_server="127.0.0.1")
    assert done.returncode == 102
    assert "unset CIB_server" in str(json.loads(done.stdout))


def test_the_python_api_is_refused() -> None:
    with pytest.raises(ClientError, match="CIB_port"):
        connect(Root.choose(), "test")


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("line", ["cibadmin --empty", "cibsecret --help", "ha cluster stop --help"])
def test_a_command_that_needs_no_cluster_works(line: str) -> None:
    assert run(line).returncode == 0


def test_a_file_takes_precedence_but_is_not_committed() -> None:
    assert run("crm_shadow --create-empty try").returncode == 0
    assert run("cibadmin -B", CIB_shadow="try").returncode == run("cibadmin -B", CIB_file="shadow.try").returncode == 0
    assert "unset CIB_port" in run("crm_shadow --commit try --force", CIB_shadow="try").stderr
