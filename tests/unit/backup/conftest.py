# SPDX-License-Identifier: GPL-2.0-or-later
import pytest

from tests.unit.backup.machines import Machines


@pytest.fixture(autouse=True)
def _quick_disk(monkeypatch):
    monkeypatch.setattr("os.fsync", lambda descriptor: None)


@pytest.fixture
def old(tmp_path):
    return Machines(tmp_path / "old").with_cluster()


@pytest.fixture
def new(tmp_path):
    return Machines(tmp_path / "new")
