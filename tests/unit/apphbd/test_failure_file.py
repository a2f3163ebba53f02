# SPDX-License-Identifier: GPL-2.0-or-later
"""A recorded failure resets the node only once, even if the run directory survives the reset."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

import ha.root
from ha.apphbd.daemon import former_failure
from ha.apphbd.io import failure_file
from ha.apphbd.io.registrations import RegistrationFile
from ha.apphbd.model.registrations import Registration
from ha.apphbd.msg import ClientEvent
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import Root

FAILURE = ClientEvent(event="HUP", module="vital/one", pid=7, silent_ms=5, reset=True, name="vital", instance="one")


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Root:
    monkeypatch.setattr(ha.root, "KERNEL_BOOT_ID", str(tmp_path / "boot_id"))
    Path(ha.root.KERNEL_BOOT_ID).write_text("this boot")
    monkeypatch.setenv(PAIR_VARIABLE, "this start")
    made = Root(str(tmp_path))
    made.run_dir.mkdir(parents=True)
    return made


def test_a_failure_counts_until_the_node_is_restarted(root: Root, monkeypatch: pytest.MonkeyPatch) -> None:
    assert former_failure(root) is None
    failure_file.keep(root, FAILURE)
    assert former_failure(root) == FAILURE
    monkeypatch.setenv(PAIR_VARIABLE, "next start")
    assert former_failure(root) is None


def test_a_failure_does_not_count_after_a_boot(root: Root) -> None:
    failure_file.keep(root, FAILURE)
    Path(ha.root.KERNEL_BOOT_ID).write_text("next boot")
    assert former_failure(root) is None


@pytest.mark.parametrize("data", [b"", b'{"start": "\xff', b'{"more":' + b"[" * 100_000], ids=len)
def test_a_malformed_file_is_logged_and_causes_no_reset(
    root: Root, data: bytes, capsys: pytest.CaptureFixture[str]
) -> None:
    (root.run_dir / failure_file.FILE).write_bytes(data)
    assert former_failure(root) is None
    assert failure_file.FILE in capsys.readouterr().err


def test_an_application_that_ended_with_the_machine_has_not_failed(root: Root) -> None:
    """Otherwise an application with the reset flag would reset the machine at every boot."""
    vital = Registration(name="vital", instance="one", pid=7, uid=0, gid=0, interval_ms=1, warntime_ms=0, reset=True)
    nobody: Any = None
    RegistrationFile(root, nobody).keep((vital,))
    assert [one.name for one in RegistrationFile(root, nobody).load()] == ["vital"]
    Path(ha.root.KERNEL_BOOT_ID).write_text("next boot")
    assert RegistrationFile(root, nobody).load() == ()
