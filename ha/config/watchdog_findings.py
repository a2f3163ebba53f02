# SPDX-License-Identifier: GPL-2.0-or-later
"""Warnings of `ha config check` about this node's watchdog driver. The device is never opened: that would start it."""

from __future__ import annotations

import os

from ha.apphbd.io import in_force, sysfs
from ha.apphbd.io.settings import read_settings
from ha.apphbd.model.driver import Concern, Kind, concerns
from ha.lib.directives import ConfigError
from ha.rmd.io.pidfile import holder
from ha.root import Root


def watchdog_concerns(root: Root) -> list[Concern]:
    """Return what the running apphbd found for these settings, or else what sysfs predicts.

    An invalid apphbd.cf and an unusable device give nothing here: `ha.rmd.io.config_check` reports them as errors.
    """
    try:
        settings = read_settings(root)
        status = os.stat(settings.watchdog_device)
    except (ConfigError, OSError):
        return []
    running = in_force.load(root)
    if running and running.driver and running.settings == settings and holder(root.run_dir / "rmd.pid") is not None:
        return list(concerns(settings, running.driver))
    return list(concerns(settings, sysfs.read_driver(status))) if sysfs.kind_of(status) is Kind.WATCHDOG else []
