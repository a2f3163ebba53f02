# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses apphbd.cf and the `watchdog` directive of ha.cf, and defines the core's requests to its I/O adapters.

Source: apphbd(8) of Heartbeat 3.0.6. `watchdog_timeout_ms` and `watchdog_pretimeout_ms` are extensions.
"""

from __future__ import annotations

import re

from msgspec import Struct
from msgspec.structs import replace

from ha.apphbd.msg import ClientEvent
from ha.lib.directives import ConfigError, absolute_path, boolean, directives, milliseconds

UNUSED_DIRECTIVES = frozenset({"debug_level", "debugfile", "logfile", "notify_plugin"})
"""Heartbeat's directives that are accepted but ignored: logd writes the logs, and rmd gets the notifications."""

PLAYGROUND_MARKER = "/.playground"
"""A file at the top of a node's own root directory: the node belongs to a playground or a test."""


class Settings(Struct, frozen=True):
    realtime: bool = True
    watchdog_device: str = ""
    watchdog_interval_ms: int = 1000
    watchdog_timeout_ms: int = 0
    """0 keeps the device's own timeout."""
    watchdog_pretimeout_ms: int = 0
    """How long before the reset the watchdog warns the kernel; 0 means no warning."""
    warnings: tuple[str, ...] = ()


def read_apphbd_cf(text: str, source: str) -> Settings:
    """Parse apphbd.cf. Raises ConfigError for an unknown directive or a value out of range."""
    settings = Settings()
    for line in directives(text, source):
        directive = replace(line, value=re.split(r"[\s,]", line.value)[0])  # Heartbeat ignores further words here
        match directive.name:
            case "realtime":
                settings = replace(settings, realtime=boolean(directive))
            case "watchdog_device":
                settings = replace(settings, watchdog_device=absolute_path(directive))
            case "watchdog_interval_ms":
                settings = replace(settings, watchdog_interval_ms=milliseconds(directive, 10, 60_000))
            case "watchdog_timeout_ms":
                settings = replace(settings, watchdog_timeout_ms=milliseconds(directive, 1_000, 600_000))
            case "watchdog_pretimeout_ms":
                settings = replace(settings, watchdog_pretimeout_ms=milliseconds(directive, 1_000, 599_000))
            case name if name in UNUSED_DIRECTIVES:
                warning = f"{directive.where}: {name} has no effect: logd writes the logs, and rmd is always notified"
                settings = replace(settings, warnings=(*settings.warnings, warning))
            case name:
                raise ConfigError(f"{directive.where}: unknown directive {name!r}")
    _check_times(settings)
    return settings


def _check_times(settings: Settings) -> None:
    """Compare the times with each other. Call it after the last line, so that the order of lines does not matter."""
    timeout_ms = settings.watchdog_timeout_ms
    if 0 < timeout_ms < 2 * settings.watchdog_interval_ms:
        raise ConfigError(
            f"watchdog_timeout_ms {timeout_ms} is less than twice watchdog_interval_ms "
            f"{settings.watchdog_interval_ms}: one late keepalive would reset the node"
        )
    if 0 < timeout_ms <= settings.watchdog_pretimeout_ms:
        raise ConfigError(
            f"watchdog_pretimeout_ms {settings.watchdog_pretimeout_ms} must be less than watchdog_timeout_ms "
            f"{timeout_ms}: it is the time before the reset"
        )


def watchdog_of_ha_cf(text: str, source: str) -> str:
    """Return the device of ha.cf's `watchdog` directive, or "" if there is none. Other directives are not checked."""
    device = ""
    for directive in directives(text, source):
        if directive.name == "watchdog" and directive.value:
            device = absolute_path(directive.last_word)
    return device


class ReplaceRmd(Struct, frozen=True):
    """The core's request to kill rmd, wait until the pids in `workers` have exited, and take over as the new rmd.

    On success there is no outcome, because apphbd has become rmd. Otherwise the outcome is an error message.
    """

    pid: int
    workers: tuple[int, ...]
    reason: str
    short_lives: int = 0
    """How many rmds in a row have died early. It is passed on to the new rmd's apphbd."""
    programs: tuple[int, ...] = ()
    """The pids in `workers` that are external programs. Their process groups are killed too."""


class KeepFailure(Struct, frozen=True):
    """The core's request to save a failure that requires a node reset, for the next apphbd. It has no outcome."""

    failure: ClientEvent


class End(Struct, frozen=True):
    """The core's request that apphbd exits without stopping the watchdog, which then resets the node."""

    programs: tuple[int, ...] = ()
    """The process groups of external programs to kill first, because the init system may start a new rmd."""
