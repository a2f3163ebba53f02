# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the cluster options that stonithd uses.

stonith-enabled           true  false also turns the fence device tests off
stonith-action          reboot  with stonith-timeout (60s): what the DC requests, to compare with sbd's msgwait
fencing-drill-interval    1h    how often each node tests each device that it may use; 0: never
fencing-disarmed-until    0     the Unix time until which automatic fencing is refused (`ha fencing disarm`)
fencing-mass-limit        0     fencing is delayed if more nodes than this are lost within a minute; 0: no limit
fencing-mass-hold         5min  the length of that delay, in which the node may rejoin or an operator may act
stonith-watchdog-timeout  0     when a lost node counts as reset; -1: after twice its watchdog's timeout; 0: never
"""

from __future__ import annotations

from lxml import etree
from msgspec import Struct

from ha.cib.language.option_sets import cluster_options
from ha.cib.language.options import option_value
from ha.cib.language.values import is_true, milliseconds
from ha.stonith.model.device import duration_ms

DEFAULT_TIMEOUT_MS = 60_000
DEFAULT_DRILL_INTERVAL_MS = 3_600_000
MIN_DRILL_INTERVAL_MS = 10_000
DEFAULT_MASS_HOLD_MS = 300_000
OPTIONS = frozenset(
    ("stonith-enabled", "fencing-enabled", "fencing-drill-interval", "fencing-disarmed-until", "fencing-mass-limit",
     "fencing-mass-hold", "stonith-watchdog-timeout", "stonith-action", "fencing-action", "stonith-timeout",
     "fencing-timeout")
)  # fmt: skip
"""The names of these options. A change of any other option does not make stonithd read the configuration."""
AUTO = -1
MAX_UNIX_S = 1 << 40


class FencingOptions(Struct, frozen=True):
    enabled: bool = True
    drill_interval_ms: int = DEFAULT_DRILL_INTERVAL_MS
    disarmed_until_s: int = 0
    mass_limit: int = 0
    mass_hold_ms: int = DEFAULT_MASS_HOLD_MS
    watchdog_wait_ms: int = 0
    """stonith-watchdog-timeout, or AUTO for twice the timeout of the node's watchdog."""
    fences_off: bool = False
    timeout_ms: int = DEFAULT_TIMEOUT_MS

    def disarmed_at(self, unix_s: float) -> bool:
        return unix_s < self.disarmed_until_s


def read_options(configuration: etree._Element) -> tuple[FencingOptions, list[str]]:
    """Return the options of a <configuration>, and a warning for each invalid value that its default replaces."""
    given = cluster_options(configuration)
    complaints: list[str] = []

    def number(name: str, highest: int) -> int:
        text = given.get(name, "0").strip()
        if not text.isascii() or not text.isdigit() or len(text) > 15 or int(text) > highest:
            complaints.append(f"invalid {name} {text!r}: expected a number up to {highest}; using 0")
            return 0
        return int(text)

    def duration(name: str, default_ms: int) -> int:
        text = given.get(name, "")
        value = milliseconds(text)
        if value is not None and value >= 0:
            return duration_ms(text)
        if text:
            complaints.append(f"invalid {name} {text!r}: expected a duration such as 10s; using {default_ms // 1000} s")
        return default_ms

    is_auto = given.get("stonith-watchdog-timeout", "").strip().startswith("-")
    interval_ms = duration("fencing-drill-interval", DEFAULT_DRILL_INTERVAL_MS)
    enabled = is_true(option_value(given, "fencing-enabled"))
    options = FencingOptions(
        enabled=enabled,
        drill_interval_ms=max(MIN_DRILL_INTERVAL_MS, interval_ms) if interval_ms else 0,
        disarmed_until_s=number("fencing-disarmed-until", MAX_UNIX_S),
        mass_limit=number("fencing-mass-limit", 1_000),
        mass_hold_ms=duration("fencing-mass-hold", DEFAULT_MASS_HOLD_MS),
        watchdog_wait_ms=AUTO if is_auto else duration("stonith-watchdog-timeout", 0),
        fences_off=given.get("fencing-action", given.get("stonith-action")) in ("off", "poweroff"),
        timeout_ms=duration_ms(option_value(given, "fencing-timeout")) or DEFAULT_TIMEOUT_MS,
    )
    return options, complaints
