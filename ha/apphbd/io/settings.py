# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads apphbd's settings from the node's files and the environment."""

from __future__ import annotations

import os

from msgspec.structs import replace

from ha.apphbd.model import Settings, read_apphbd_cf, watchdog_of_ha_cf
from ha.lib.whole_file import config_text
from ha.root import Root

WATCHDOG_VARIABLE = "HA_WATCHDOG"
"""The environment variable with which tests and playgrounds override the watchdog device; "" means none."""


def read_settings(root: Root) -> Settings:
    """Read apphbd.cf. Its watchdog defaults to that of ha.cf, and HA_WATCHDOG overrides both. Raises ConfigError."""
    path = root.config_dir / "apphbd.cf"
    settings = read_apphbd_cf(config_text(path), str(path))
    if not settings.watchdog_device:
        settings = replace(settings, watchdog_device=watchdog_of_ha_cf(config_text(root.ha_cf), str(root.ha_cf)))
    override = os.environ.get(WATCHDOG_VARIABLE)
    return settings if override is None else replace(settings, watchdog_device=override)
