# SPDX-License-Identifier: GPL-2.0-or-later
"""A Python without the calls that rmd needs is refused in a sentence, before anything is started."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ha.rmd.daemon import EXIT_FAILED, main_cli


def test_a_python_without_pidfd_is_refused(
    short_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.delattr(os, "pidfd_open")
    assert main_cli(["--check"]) == EXIT_FAILED
    assert "was built without os.pidfd_open: take your distribution's Python" in capsys.readouterr().err
