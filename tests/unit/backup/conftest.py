# SPDX-License-Identifier: GPL-2.0-or-later
import pytest

from tests.unit.backup.machines import Machines


@pytest.fixture
def old(tmp_path):
    return Machines(tmp_path / "old").with_cluster()


@pytest.fixture
def new(tmp_path):
    return Machines(tmp_path / "new")
