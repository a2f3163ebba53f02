# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the log settings from the node's files and the environment."""

from __future__ import annotations

import os

from msgspec.structs import replace

from ha.lib.whole_file import config_text
from ha.logd.model import DEFAULT_FACILITY, Settings, log_format, read_ha_cf, read_logd_cf
from ha.root import Root

FORMAT_VARIABLE = "HA_LOG_FORMAT"
"""An environment variable, text or json, that overrides the configuration files."""
SYSLOG_SOCKET = "/dev/log"
JOURNAL_SOCKET = "/run/systemd/journal/socket"


def default_settings(root: Root) -> Settings:
    """Return the settings that apply where no file sets one. Only the machine's own node logs to syslog unasked."""
    syslog, journal = (os.path.realpath(root.path(path)) for path in (SYSLOG_SOCKET, JOURNAL_SOCKET))
    has_journal = os.path.exists(journal) and os.path.dirname(syslog) == os.path.dirname(journal)
    return Settings(facility="" if root.prefix else DEFAULT_FACILITY, is_facility_default=True, has_journal=has_journal)


def read_settings(root: Root) -> Settings:
    """Read ha.cf, logd.cf and HA_LOG_FORMAT, each overriding the one before. Raises ConfigError."""
    settings = read_ha_cf(config_text(root.ha_cf), str(root.ha_cf), default_settings(root))
    path = root.config_dir / "logd.cf"
    settings = read_logd_cf(config_text(path), str(path), settings)
    override = os.environ.get(FORMAT_VARIABLE)
    return settings if override is None else replace(settings, format=log_format(override, FORMAT_VARIABLE))
