# SPDX-License-Identifier: GPL-2.0-or-later
"""The variables in a stanza's `environment=` that configure monitoring of an external program through sd_notify.

HA_NOTIFY             who may send notifications: main (the main process), all (its descendants too), or
                      none (the program gets no NOTIFY_SOCKET)                                         (main)
HA_WATCHDOG_MS        the program is killed and restarted if it sends no WATCHDOG=1 for this long, as with
                      systemd's WatchdogSec; 0: no deadline                                            (0)
HA_START_DEADLINE_MS  deadline for the first READY=1 or WATCHDOG=1; 0: none   (10000 with HA_WATCHDOG_MS, else 0)
HA_NOTIFY_USER        the user who may send to the socket, for a program that changes its user itself
                                                                                          (the stanza's user)
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

from msgspec import Struct

from ha.lib.directives import ConfigError
from ha.rmd.model import is_number

Access = Literal["none", "main", "all"]

DEFAULT_START_DEADLINE_MS = 10_000
MIN_WATCHDOG_MS = 100
MAX_WATCHDOG_MS = 86_400_000
MAX_START_DEADLINE_MS = 600_000


class NotifySettings(Struct, frozen=True):
    access: Access = "main"
    watchdog_ms: int = 0
    start_deadline_ms: int = 0
    user: str = ""

    def __post_init__(self) -> None:
        assert self.access != "none" or not self.watchdog_ms + self.start_deadline_ms

    @property
    def offered(self) -> bool:
        return self.access != "none"


def notify_settings(environment: Mapping[str, str], program: str) -> NotifySettings:
    """Parse the sd_notify variables of a stanza. Raises ConfigError, naming the program and the variable."""
    access = _access(environment.get("HA_NOTIFY", "main"), program)
    watchdog_ms = _number(environment, "HA_WATCHDOG_MS", 0, MAX_WATCHDOG_MS, program)
    if 0 < watchdog_ms < MIN_WATCHDOG_MS:
        raise ConfigError(f"{program}: invalid HA_WATCHDOG_MS {watchdog_ms}: expected 0 or at least {MIN_WATCHDOG_MS}")
    default_ms = DEFAULT_START_DEADLINE_MS if watchdog_ms else 0
    start_ms = _number(environment, "HA_START_DEADLINE_MS", default_ms, MAX_START_DEADLINE_MS, program)
    if access == "none" and (watchdog_ms or start_ms):
        raise ConfigError(f"{program}: HA_NOTIFY=none cannot be combined with HA_WATCHDOG_MS or HA_START_DEADLINE_MS")
    if watchdog_ms and not start_ms:
        raise ConfigError(
            f"{program}: HA_WATCHDOG_MS needs HA_START_DEADLINE_MS above 0, or monitoring would never begin"
        )
    return NotifySettings(access, watchdog_ms, start_ms, environment.get("HA_NOTIFY_USER", ""))


def refuse_for_worker(environment: Mapping[str, str], worker: str) -> None:
    """Raise ConfigError if a worker's stanza has sd_notify variables. Workers send their own heartbeats instead."""
    for variable in ("HA_NOTIFY", "HA_WATCHDOG_MS", "HA_NOTIFY_USER"):
        if variable in environment:
            raise ConfigError(
                f"{worker}: {variable} applies only to external programs; {worker} is a worker and sends its own "
                "heartbeats"
            )


def _access(word: str, program: str) -> Access:
    match word:
        case "none" | "main" | "all":
            return word
    raise ConfigError(f"{program}: invalid HA_NOTIFY {word!r}: expected main, all or none")


def _number(environment: Mapping[str, str], variable: str, default: int, high: int, program: str) -> int:
    text = environment.get(variable)
    if text is None:
        return default
    if not is_number(text, 0, high):
        raise ConfigError(f"{program}: invalid {variable} {text!r}: expected 0 to {high}")
    return int(text)
