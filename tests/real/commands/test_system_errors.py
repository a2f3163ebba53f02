# SPDX-License-Identifier: GPL-2.0-or-later
"""A file or a standard stream that cannot be used gives a message and an exit code, and no traceback."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from ha.cli import entry


def run(line, folder):
    environment = {**os.environ, "HA_ROOT": str(folder), "PATH": f"{Path(sys.executable).parent}:{os.defpath}"}
    return subprocess.run(line, shell=True, cwd=folder, env=environment, text=True, capture_output=True, check=False)


def test_a_file_as_the_root_is_named(short_path):
    (short_path / "file").touch()
    done = run("ha config check --root file --output-as json", short_path)
    error = json.loads(done.stdout)["error"]
    assert (done.returncode, error["code"], done.stderr) == (74, 74, f"ha: {error['text']}\n")
    assert error["text"].startswith(f"{short_path}/file/") and error["text"].endswith("Not a directory")


@pytest.mark.parametrize("line", ["ha --help", "crm_error --list", "cibadmin --empty", "ha status --output-as json"])
def test_a_full_standard_output_fails_the_command(short_path, line):
    done = run(f"{line} >/dev/full", short_path)
    assert (done.returncode, done.stderr.count("No space left on device")) == (74, 1), done.stderr
    assert "Traceback" not in done.stderr and "Exception" not in done.stderr


def test_the_exit_code_remains_if_standard_error_is_full_too(short_path):
    assert run("crm_error --list >/dev/full 2>&1", short_path).returncode == 74


@pytest.mark.parametrize("line", ["ha --help >&-", "crm_error --list <&- >&- 2>&-"])
def test_a_closed_stream_discards_the_output(short_path, line):
    done = run(line, short_path)
    assert (done.returncode, done.stderr) == (0, "")


def test_a_missing_permission_has_its_own_exit_code(monkeypatch, capsys):
    def main():
        raise PermissionError(13, "Permission denied", "/etc/ha.d/authkeys")

    monkeypatch.setattr("ha.cli.compat.crm_error.main", main)
    monkeypatch.setattr(sys, "argv", ["crm_error"])
    assert entry.enter("crm_error") == 77
    assert capsys.readouterr().err == "crm_error: /etc/ha.d/authkeys: Permission denied\n"
