# SPDX-License-Identifier: GPL-2.0-or-later
import pytest

from tests.unit.roll.shell import FakeShell


@pytest.fixture
def shell(tmp_path):
    return FakeShell(tmp_path)
