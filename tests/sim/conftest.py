# SPDX-License-Identifier: GPL-2.0-or-later
"""Fixtures for the tests of the simulator."""

from __future__ import annotations

import pytest

from ha.sim.__main__ import main


@pytest.fixture
def sim(capfd, monkeypatch, pytestconfig):
    """Return a function that runs `python -m ha.sim` in this process, and returns its exit code and all its output."""
    monkeypatch.chdir(pytestconfig.rootpath)

    def run(*arguments: str) -> tuple[int, str]:
        return main(arguments), "".join(capfd.readouterr())

    return run
