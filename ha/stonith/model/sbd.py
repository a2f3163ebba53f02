# SPDX-License-Identifier: GPL-2.0-or-later
"""Fence devices that depend on an sbd daemon on the target, and what stonithd asks to find that daemon."""

from __future__ import annotations

from msgspec import Struct

from ha.stonith.model.configuration import Configuration
from ha.stonith.model.device import Device

AGENTS = ("fence_sbd", "external/sbd")
REQUIRED_SETTINGS = "SBD_PACEMAKER=no and SBD_SYNC_RESOURCE_STARTUP=no"


class FindSbdWatchers(Struct, frozen=True):
    """Find out which of these disks the local sbd daemon watches. The outcome is SbdWatchers or an OSError."""

    disks: tuple[str, ...]
    with_configured: bool = False
    """Look for the disks in sbd's own configuration too."""


class SbdWatchers(Struct, frozen=True):
    watched: frozenset[str] = frozenset()
    """The requested and configured disks that sbd watches on this node."""
    configured: tuple[str, ...] = ()
    """The disks in sbd's own configuration, which external/sbd uses if its device names none."""

    def cover(self, device: Device) -> bool:
        """Return True if sbd would read the device's message. The agent succeeds once most disks have the message."""
        disks = disks_of(device) or self.configured
        return 2 * sum(disk in self.watched for disk in disks) > len(disks)


def uses_sbd(device: Device) -> bool:
    return (device.parameters.get("plugin") if device.agent == "fence_legacy" else device.agent) in AGENTS


def sbd_devices(configuration: Configuration) -> list[Device]:
    return [device for device in configuration.devices.values() if uses_sbd(device)]


def disks_of(device: Device) -> tuple[str, ...]:
    name, separator = ("devices", ",") if device.agent == "fence_sbd" else ("sbd_device", ";")
    return tuple(filter(None, (disk.strip() for disk in device.parameters.get(name, "").split(separator))))


def remedy(device: Device, where: str) -> str:
    """Return how to get sbd running for the device. `where` names the nodes."""
    disks = ";".join(disks_of(device)) or "DISK"
    return (
        f'on {where}, set SBD_DEVICE="{disks}", {REQUIRED_SETTINGS} in /etc/default/sbd, then run: '
        "systemctl daemon-reload && systemctl restart heartbeat (docs/howto/sbd.md)"
    )
