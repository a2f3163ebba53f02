# SPDX-License-Identifier: GPL-2.0-or-later
"""Reloading ha.cf on SIGHUP: which changes take effect at run time, and which need a restart."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from ha.heartbeat.model.ha_cf import HaCf

APPLIED = (
    "times", "profile", "deadping_ms", "framing", "max_rexmit_delay_ms", "log_badpack", "apiauth", "compression",
    "compression_threshold_kib", "traditional_compression", "logfacility", "cluster", "crm",
)  # fmt: skip
"""The fields of HaCf that can change at run time. The others are built into sockets, associations or the process."""

FOLLOW = ("parameters", "warnings")
"""The fields of HaCf that always mirror the file, even if a change was not applied."""


def merge(running: HaCf, read: HaCf) -> tuple[HaCf, list[str], list[str]]:
    """Return the configuration to use from now on, and descriptions of the applied changes and of those needing a
    restart.
    """
    applied, refused = [], []
    changes: dict[str, Any] = {name: getattr(read, name) for name in FOLLOW}
    for name in HaCf.__struct_fields__:
        if name in FOLLOW or getattr(running, name) == getattr(read, name):
            continue
        if name == "times" and _deadtimes(read) != _deadtimes(running):
            # This worker's hang timeout and the crmd's takeover grace are both derived from the deadtime
            # at their start.
            refused.append("deadtime")
        elif name in APPLIED:
            changes[name] = getattr(read, name)
            applied.append(_describe_change(name, read))
        else:
            refused.append(name.removesuffix("_ms"))
    return replace(running, **changes), applied, refused


def _deadtimes(ha_cf: HaCf) -> tuple[int, int]:
    return ha_cf.times.deadtime_ms, ha_cf.times.shortest_ms


def _describe_change(name: str, read: HaCf) -> str:
    times = read.times
    if name == "times":
        return (
            f"keepalive {times.keepalive_ms} ms, warntime {times.warntime_ms} ms, deadtime {times.deadtime_ms} ms, "
            f"initdead {times.initdead_ms} ms"
        )
    value = getattr(read, name)
    return name if isinstance(value, dict) else f"{name.removesuffix('_ms')} {value}"
