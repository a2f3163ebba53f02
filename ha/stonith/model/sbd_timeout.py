# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the timeouts of an sbd device with its disks' msgwait.

The agent writes its message and then sleeps for msgwait, so a shorter timeout fails every fence. Sources: sbd(8), and
fence_sbd of fence-agents 4.7 and later.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from ha.cib.language.options import ClusterOptions
from ha.cib.language.values import is_true
from ha.stonith.model.configuration import Configuration
from ha.stonith.model.device import Device, duration_ms
from ha.stonith.model.sbd import FENCE_SBD

DEFAULT_POWER_TIMEOUT = "30"


class ReadSbdMsgwait(Struct, frozen=True):
    """Read msgwait from these disks, or else from sbd's configured ones. The outcome is seconds or an OSError."""

    disks: tuple[str, ...]


def short_timeouts(configuration: Configuration, device: Device, msgwait_s: int) -> Iterator[tuple[str, str]]:
    """Yield (problem, remedy) for each timeout that would end a fence by the device before the agent does."""
    delay_ms = duration_ms(device.parameters.get("delay", "")) if device.agent == FENCE_SBD else 0
    limits: dict[str, tuple[int, int]] = {}  # setting -> its value, and the agent's own delay that falls into it
    for action in _actions(configuration, device):
        own_ms = device.timeout_ms(action, 0)
        setting = f"pcmk_{action}_timeout of {device.id}" if own_ms else ClusterOptions.fencing_timeout_ms.name
        limits[setting] = own_ms or configuration.options.timeout_ms, delay_ms
    if power_ms := _power_timeout_ms(device):
        limits[f"power_timeout of {device.id}"] = power_ms, 0
    for setting, (limit_ms, extra_ms) in limits.items():
        if limit_ms <= msgwait_s * 1_000 + extra_ms:
            delay = f" after a delay of {extra_ms / 1_000:g} s" if extra_ms else ""
            enough_s = msgwait_s + max(msgwait_s // 5, 5) + extra_ms // 1_000
            yield (
                f"{setting} is {limit_ms / 1_000:g} s, but the agent waits for the disk's msgwait of {msgwait_s} s"
                f"{delay}: every fence by {device.id} would time out",
                f"set {setting} to {enough_s} or more",
            )


def _actions(configuration: Configuration, device: Device) -> list[str]:
    """Return the actions with which the cluster fences by the device. A level of several devices uses "off"."""
    sizes = [len(level.devices) for level in configuration.levels if device.id in level.devices] or [1]
    return sorted({"off" if configuration.options.fences_off or size > 1 else "reboot" for size in sizes})


def _power_timeout_ms(device: Device) -> int:
    """Return fence_sbd's own limit, or 0 for none. The cluster turns it off unless `disable_timeout` is false."""
    if device.agent != FENCE_SBD or is_true(device.parameters.get("disable_timeout", "true")):
        return 0
    return duration_ms(device.parameters.get("power_timeout", DEFAULT_POWER_TIMEOUT))
