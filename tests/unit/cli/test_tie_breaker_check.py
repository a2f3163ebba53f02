# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config check` finds out before a split whether the shared folder can decide one."""

from __future__ import annotations

import os
import pwd
from pathlib import Path

import pytest

from ha.cli.config.check import examine
from ha.rmd.io import directories
from tests.unit.cli.test_for_people import node


def troubles(short_path: Path, folder: Path, timeout: str = "2") -> list[str]:
    root = node(short_path)
    root.ha_cf.write_text(f"{root.ha_cf.read_text()}tie_breaker lease {folder} {timeout}\n")
    return [finding.what for finding in examine(root) if "tie-breaker" in finding.what]


@pytest.fixture
def folder(short_path: Path) -> Path:
    made = short_path / "share"
    made.mkdir()
    (made / "tie-breaker").touch()
    return made


def test_a_folder_that_can_decide(short_path: Path, folder: Path) -> None:
    assert troubles(short_path, folder) == []


@pytest.mark.skipif(os.geteuid() != 0, reason="only root is somebody else than the cluster's user")
def test_root_may_write_where_ccm_may_not(short_path: Path, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    nobody = pwd.getpwnam("nobody")
    for above in folder.parents:
        if not above.stat().st_mode & 1:
            above.chmod(above.stat().st_mode | 0o11)
    monkeypatch.setattr(directories, "cluster_owner", lambda root: (nobody.pw_uid, nobody.pw_gid))
    assert ["Permission denied" in what for what in troubles(short_path, folder)] == [True]


def test_a_share_that_hangs_holds_up_no_report(short_path: Path, folder: Path) -> None:
    os.mkfifo(folder / "grant.1")
    assert ["no answer" in what for what in troubles(short_path, folder, "200ms")] == [True]
