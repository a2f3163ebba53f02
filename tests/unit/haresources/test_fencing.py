# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing with the `stonith` program, which confirms it only by exiting with 0."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ha.haresources.io import fencing
from ha.haresources.io.fencing import fence
from ha.haresources.model.execution import FenceDevice, FencePeer

REQUEST = FencePeer(FenceDevice("*", "external/switch", "alpha beta"), "beta")
ENVIRONMENT = {"PATH": "/bin:/usr/bin", "https_proxy": "http://proxy", "PCMK_service": "pacemaker-execd"}


@pytest.mark.parametrize(
    ("script", "confirmed", "text"),
    [
        ('echo "$@" >&2; exit 0', True, "-t external/switch -F /dev/stdin -T reset beta"),
        ('cat "$4"', True, "alpha beta"),
        ('echo "${PYTEST_CURRENT_TEST:-nothing of ours}"', True, "nothing of ours"),
        ("echo no power >&2; exit 1", False, "no power"),
        ("echo $PCMK_service", True, "pacemaker-fenced"),
        ("echo $https_proxy", True, "http://proxy"),
        ("exit 5", False, "exit code 5"),
    ],
)
def test_the_exit_code_decides_whether_fencing_is_confirmed(
    script: str, confirmed: bool, text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = tmp_path / "stonith"
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/bin:/usr/bin")
    end = fence(REQUEST, ENVIRONMENT)
    assert (end.confirmed, end.text) == (confirmed, text)


def test_without_the_program_nothing_is_confirmed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    assert not fence(REQUEST, ENVIRONMENT).confirmed


def test_the_timeout_also_ends_the_agent_behind_the_program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    program = tmp_path / "stonith"
    program.write_text(f"#!/bin/sh\n(sleep 20; echo reset) >{pipe} &\nwait\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(fencing, "TIMEOUT_S", 0.5)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as device:
        assert not fence(REQUEST, ENVIRONMENT).confirmed
        os.set_blocking(device.fileno(), True)
        assert device.read() == b""
