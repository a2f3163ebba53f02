# SPDX-License-Identifier: GPL-2.0-or-later
"""Files that the workers, which are not root, have to read."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ha.rmd.io import directories
from ha.rmd.io.directories import DirectoryError, check_readable, prepare
from ha.root import Root

NOBODY = 65534 if os.geteuid() != 65534 else 1
"""A uid other than that of the user who runs the tests."""


@pytest.mark.parametrize(
    ("folder", "file", "group", "culprit"),
    [
        (0o755, 0o644, NOBODY, ""),
        (0o755, 0o640, NOBODY, "ha.cf"),
        (0o755, 0o640, os.getegid(), ""),
        (0o755, 0o600, os.getegid(), "ha.cf"),
        (0o700, 0o644, NOBODY, "ha.d"),
    ],
)
def test_a_file_that_workers_cannot_read_is_reported(
    tmp_path: Path, folder: int, file: int, group: int, culprit: str
) -> None:
    root = Root(str(tmp_path))
    check_readable(root, NOBODY, group)  # a missing ha.cf is reported elsewhere
    root.config_dir.mkdir(parents=True)
    root.ha_cf.write_text("node alpha\n")
    root.ha_cf.chmod(file)
    root.config_dir.chmod(folder)
    if not culprit:
        check_readable(root, NOBODY, group)
        return
    with pytest.raises(DirectoryError, match=rf"{culprit}: mode 0[67].0 denies access .*: chmod go\+rX /.*{culprit}$"):
        check_readable(root, NOBODY, group)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
def test_worker_files_are_given_to_a_cluster_user_that_was_created_later(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first start was as root, or the uid of hacluster changed when the system was reinstalled."""
    root = Root(str(tmp_path))
    prepare(root)
    old_log = tmp_path / "ha-log"
    theirs = [root.cib_dir / "cib.xml", root.log_dir / "ha-log", root.state("ccm") / "view", old_log]
    ours = [root.state("lrm") / "secrets" / "password", tmp_path / "other"]
    for path in (*theirs, *ours):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("kept")
    (root.log_dir / "link").symlink_to(ours[1])
    root.config_dir.mkdir(parents=True)
    root.ha_cf.write_text(f"logfile {old_log}\ndebugfile /dev/null\n")
    monkeypatch.setattr(directories, "cluster_owner", lambda root: (NOBODY, NOBODY))
    prepare(root)
    assert {path.stat().st_uid for path in theirs} == {root.state("ccm").stat().st_uid} == {NOBODY}
    assert {path.stat().st_uid for path in (*ours, Path("/dev/null"))} == {0}
