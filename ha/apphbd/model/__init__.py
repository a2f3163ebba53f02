# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd.cf, the one directive of ha.cf that apphbd obeys, and what apphbd asks of its adapters.

Source: apphbd(8) of Heartbeat 3.0.6; `watchdog_timeout_ms` and `watchdog_pretimeout_ms` are our additions.
"""

from __future__ import annotations

import re

from msgspec import Struct
from msgspec.structs import replace

from ha.apphbd.msg import ClientEvent
from ha.directives import ConfigError, absolute_path, boolean, directives, milliseconds

UNUSED_DIRECTIVES = frozenset({"debug_level", "debugfile", "logfile", "notify_plugin"})
"""Known to Heartbeat, without effect here: logd writes the logs, rmd takes the notifications."""

PLAYGROUND_MARKER = "/.playground"
"""A file at the top of a node's own root directory: the node belongs to a playground or a test."""


class Settings(Struct, frozen=True):
    realtime: bool = True
    watchdog_device: str = ""
    watchdog_interval_ms: int = 1000
    watchdog_timeout_ms: int = 0
    """0 leaves the device's own."""
    watchdog_pretimeout_ms: int = 0
    """The kernel is warned so long before the reset; 0: it is not."""
    warnings: tuple[str, ...] = ()


def read_apphbd_cf(text: str, source: str) -> Settings:
    """Raises ConfigError for unknown directives and values out of range."""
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
    """The device of ha.cf's `watchdog DEV`, "" without one. Everything else there is heartbeat's to judge."""
    device = ""
    for directive in directives(text, source):
        if directive.name == "watchdog" and directive.value:
            device = absolute_path(directive.last_word)
    return device


class ReplaceRmd(Struct, frozen=True):
    """Request of the core: end rmd if it still lives, see its `workers` (process numbers) end, start a new rmd.

    There is no outcome when it succeeds: apphbd has become the new rmd. Otherwise a text: why it could not be done.
    """

    pid: int
    workers: tuple[int, ...]
    reason: str
    short_lives: int = 0
    """To be handed on to the new rmd's apphbd."""
    programs: tuple[int, ...] = ()
    """Those of `workers` that are programs: their process groups end, too."""


class KeepFailure(Struct, frozen=True):
    """Request of the core: a successor has to know that the node is to be reset for this. No outcome."""

    failure: ClientEvent


class End(Struct, frozen=True):
    """Request of the core: apphbd has nothing left to watch. The watchdog is not disarmed: it has the last word."""

    programs: tuple[int, ...] = ()
    """Of an rmd that is not replaced: their process groups are killed, for init may start another."""
