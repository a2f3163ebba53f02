# SPDX-License-Identifier: GPL-2.0-or-later
"""An apphbd dies while its configuration is being edited."""

from __future__ import annotations

from pathlib import Path

import pytest

from ha.apphbd.daemon import choose_settings
from ha.apphbd.io import in_force
from ha.apphbd.model import Settings
from ha.root import Root


def edited(folder: Path, text: str) -> Root:
    root = Root(str(folder))
    for place in (root.run_dir, root.config_dir):
        place.mkdir(parents=True)
    in_force.keep(root, in_force.InForce("this start", Settings(watchdog_device="/dev/first")))
    (root.config_dir / "apphbd.cf").write_text(text)
    return root


@pytest.mark.parametrize("text", ["", "watchdog_device /dev/other", "watchdog_device /dev/first\nrealtime perhaps"])
def test_a_successor_keeps_feeding_the_active_device(tmp_path: Path, text: str) -> None:
    settings = choose_settings(edited(tmp_path, text), "this start")
    assert settings.watchdog_device == "/dev/first"
    assert "keeping the settings of the previous apphbd" in settings.warnings[0]


def test_other_changes_are_applied(tmp_path: Path) -> None:
    assert not choose_settings(edited(tmp_path, "watchdog_device /dev/first\nrealtime no"), "this start").realtime


def test_the_configuration_applies_at_a_new_start_or_if_saved_settings_are_malformed(tmp_path: Path) -> None:
    root = edited(tmp_path, "watchdog_device /dev/other")
    assert choose_settings(root, "next start").watchdog_device == "/dev/other"
    (root.run_dir / in_force.FILE).write_bytes(b'{"pair": "\xff')
    assert choose_settings(root, "this start").watchdog_device == "/dev/other"
