# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the configured watchdog without opening it, for apphbd and for the configuration check."""

from __future__ import annotations

import os

from ha.apphbd.io import sysfs
from ha.apphbd.io.settings import WATCHDOG_VARIABLE, read_settings
from ha.apphbd.model import PLAYGROUND_MARKER, Settings, driver
from ha.lib.directives import ConfigError
from ha.lib.sbd.settings import refuse_shared_watchdog
from ha.root import Root


def allows_fakes(root: Root) -> bool:
    """Return True if the node is marked as part of a test or playground, where a plain file may act as its watchdog."""
    return WATCHDOG_VARIABLE in os.environ or (bool(root.prefix) and root.path(PLAYGROUND_MARKER).exists())


def check_watchdog(root: Root) -> None:
    """Raise ConfigError if apphbd could not use the configured device. It is not opened: that would start it."""
    device = read_settings(root).watchdog_device
    if not device:
        return
    refuse_shared_watchdog(root, device)
    if not os.path.exists(device):
        raise ConfigError(f"watchdog {device}: no such device: load its driver, or remove it from the configuration")
    if reason := driver.refusal(device, sysfs.kind_of(os.stat(device)), fakes_allowed=allows_fakes(root)):
        raise ConfigError(reason)


def check_device(former: Settings, new: Settings) -> None:
    """Raise ConfigError if the `new` settings would stop feeding the watchdog that runs under the `former` ones."""
    if former.watchdog_device not in ("", new.watchdog_device):
        raise ConfigError(
            f"watchdog {former.watchdog_device} is running but no longer configured, and would reset the machine: "
            "stop the node and start it instead"
        )
