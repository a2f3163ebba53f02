# SPDX-License-Identifier: GPL-2.0-or-later
"""Fixtures for the tests of the commands."""

from __future__ import annotations

import os

import pytest


@pytest.fixture(autouse=True)
def _no_api_schemas(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the XML output the same whichever Pacemaker is installed."""
    monkeypatch.delenv("PCMK_schema_directory", raising=False)
    monkeypatch.setattr("ha.cli.render.api_form.SCHEMAS", os.devnull)
