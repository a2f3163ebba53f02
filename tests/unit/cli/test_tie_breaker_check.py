# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config check` tests in advance whether the tie-breaker can decide a partition. `ha status` reports it too."""

from __future__ import annotations

import os
import pwd
from pathlib import Path

import pytest

from ha.ccm import proof_file
from ha.ccm.model.proof import Proof
from ha.client.check.examination import examine
from ha.client.source.tie_breaker import tie_breaker_findings
from ha.rmd.io import directories
from tests.unit.ccm.test_register import store  # noqa: F401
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


def test_a_usable_folder_passes(short_path: Path, folder: Path) -> None:
    assert troubles(short_path, folder) == []


@pytest.mark.skipif(os.geteuid() != 0, reason="only root is somebody else than the cluster's user")
def test_a_folder_that_root_can_write_but_ccm_cannot_is_reported(
    short_path: Path, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    nobody = pwd.getpwnam("nobody")
    for above in folder.parents:
        if not above.stat().st_mode & 1:
            above.chmod(above.stat().st_mode | 0o11)
    monkeypatch.setattr(directories, "cluster_owner", lambda root: (nobody.pw_uid, nobody.pw_gid))
    assert ["Permission denied" in what for what in troubles(short_path, folder)] == [True]


def test_a_hanging_share_does_not_block_the_report(short_path: Path, folder: Path) -> None:
    os.mkfifo(folder / "grant.1")
    assert ["no answer" in what for what in troubles(short_path, folder, "200ms")] == [True]


@pytest.mark.parametrize(
    ("setting", "value", "cause"),
    [
        ("racy", ("If-Match", "If-None-Match"), "is unsafe"),
        ("put_status", 409, "parent folder"),
        ("put_status", 400, "answered 400"),
        ("status", 404, "answered 404"),
    ],
)
def test_a_server_that_cannot_decide_safely_is_an_error(short_path, request, setting, value, cause):
    server = request.getfixturevalue("store")
    setattr(server, setting, value)
    root = node(short_path)
    root.ha_cf.write_text(f"{root.ha_cf.read_text()}tie_breaker http {server.url}?sig=s3cret\n")
    (finding,) = [finding for finding in examine(root) if "tie-breaker" in finding.what]
    assert finding.weight == "error"
    assert cause in finding.what
    assert finding.remedy
    assert "s3cret" not in repr(finding)


def test_a_stored_failed_check_is_reported_only_for_the_configured_register(short_path, folder, monkeypatch):
    monkeypatch.delenv("CIB_file", raising=False)
    root = node(short_path)
    without = root.ha_cf.read_text()
    root.ha_cf.write_text(f"{without}tie_breaker lease {folder}\n")
    assert list(tie_breaker_findings(root)) == []
    proof_file.save(root.tie_breaker_proof, Proof(f"lease in {folder}", "unsafe", "two writers won"))
    ((problem, remedy),) = ((each.text, each.remedy) for each in tie_breaker_findings(root))
    assert problem == "the tie-breaker is unsafe and grants no quorum: two writers won"
    assert (problem, remedy) in [(finding.what, finding.remedy) for finding in examine(root)]
    for other in ("", "tie_breaker lease /elsewhere\n"):
        root.ha_cf.write_text(without + other)
        assert list(tie_breaker_findings(root)) == []
