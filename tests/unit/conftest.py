# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the machine's own cluster, services and settings out of the unit tests."""

import tempfile

import pytest


@pytest.fixture(scope="module", autouse=True)
def empty_default_root():
    """A command without `--root` gets an empty root directory, instead of the machine's /etc and /run."""
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp") as folder, pytest.MonkeyPatch.context() as patch:
        patch.setenv("HA_ROOT", folder)
        yield
