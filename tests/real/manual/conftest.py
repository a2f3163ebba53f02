# SPDX-License-Identifier: GPL-2.0-or-later
"""The playground that the pages of one module share."""

import pytest


@pytest.fixture(scope="module")
def spare():
    terminals = []
    yield terminals
    for terminal in terminals:
        terminal.cleanup.close()
