# SPDX-License-Identifier: GPL-2.0-or-later
"""Fence devices that depend on an sbd daemon on the target, and what stonithd asks to find that daemon."""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from ha.lib.sbd.model import Daemon, WatchedSlot, disks_needed
from ha.stonith.model.configuration import Configuration
from ha.stonith.model.device import Device
from ha.stonith.model.sbd_lease import SbdSetup

FENCE_SBD = "fence_sbd"
AGENTS = (FENCE_SBD, "external/sbd")


class FindSbdWatchers(Struct, frozen=True):
    """Find out which of these disks the local sbd daemon watches. The outcome is SbdWatchers or an OSError."""

    disks: tuple[str, ...]
    with_configured: bool = False
    """Look for the disks in sbd's own configuration too."""


class SbdWatchers(Struct, frozen=True):
    daemon: Daemon = Daemon()
    """Its `watched` are among the requested and the configured disks."""
    configured: tuple[str, ...] = ()
    """The disks in sbd's own configuration, which a device uses if it names none."""

    def cover(self, device: Device) -> bool:
        """Return True if sbd would read the device's message."""
        return _meets_every_majority(self.daemon.watched, disks_of(device) or self.configured)


class SeenWatchers(Struct, frozen=True):
    """The most that the inquisitor `pid` has been seen to watch. It is stored until the next reboot."""

    pid: int = 0
    disks: frozenset[str] = frozenset()
    watchers: int = 0
    follows_pacemaker: bool = False
    setup: SbdSetup | None = None
    """Read once if the daemon follows Pacemaker."""
    boot: str = ""
    """The incarnation of the stonithd that first stored this record, which stands for the machine's present boot."""
    slot: str = ""
    """The name of the daemon's slot on its disks, or "" until that has been read."""
    named_slots: frozenset[WatchedSlot] = frozenset()
    """The slots that the daemon watched when that name was read."""

    def updated(self, daemon: Daemon) -> SeenWatchers:
        """Return this record with a new observation. It ends with the daemon that it describes."""
        if daemon.feeding == "ceased":
            return self
        known = self if daemon.pid == self.pid else SeenWatchers(daemon.pid, boot=self.boot)
        return replace(
            known, disks=known.disks | daemon.watched, watchers=max(known.watchers, daemon.watchers),
            follows_pacemaker=known.follows_pacemaker or daemon.follows_pacemaker,
        )  # fmt: skip

    def lacks_disks(self, daemon: Daemon) -> bool:
        """Return True if an sbd that follows Pacemaker has lost so many disks that only a lease prevents a reset."""
        is_following = self.follows_pacemaker and daemon.feeding == "on disks or cluster"
        return is_following and self.watchers > 0 and daemon.watchers < disks_needed(self.watchers)

    def reset_is_due(self, found: SbdWatchers, device: Device) -> bool:
        """Return True if sbd has watched the device's disks and no longer feeds the watchdog without a lease.

        The watchdog then resets the node within msgwait or the lease's wait, so the fence holds although nothing reads
        its message.
        """
        disks = disks_of(device) or found.configured
        if not _meets_every_majority(self.disks, disks):
            return False
        needed = disks_needed(max(self.watchers, len(disks)))
        daemon = found.daemon
        # The watcher of Pacemaker is missing while sbd restarts it.
        needs_lease = daemon.feeding == "on disks or cluster" and self.follows_pacemaker
        return daemon.feeding == "ceased" or (
            (daemon.feeding == "on disks" or needs_lease) and daemon.watchers < needed
        )


def _meets_every_majority(watched: frozenset[str], disks: tuple[str, ...]) -> bool:
    """Return True if a message is on a watched disk once the agent succeeds, which needs more than half of `disks`."""
    return bool(disks) and 2 * sum(disk in watched for disk in disks) >= len(disks)


def uses_sbd(device: Device) -> bool:
    return (device.parameters.get("plugin") if device.agent == "fence_legacy" else device.agent) in AGENTS


def sbd_devices(configuration: Configuration) -> list[Device]:
    return [device for device in configuration.devices.values() if uses_sbd(device)]


def disks_of(device: Device) -> tuple[str, ...]:
    name, separator = ("devices", ",") if device.agent == FENCE_SBD else ("sbd_device", ";")
    return tuple(filter(None, (disk.strip() for disk in device.parameters.get(name, "").split(separator))))


def remedy(device: Device, where: str) -> str:
    """Return how to get sbd running for the device. `where` names the nodes."""
    disks = ";".join(disks_of(device)) or "DISK"
    return (
        f'on {where}, set SBD_DEVICE="{disks}" in /etc/sysconfig/sbd (Debian: /etc/default/sbd), then run: '
        "systemctl daemon-reload && systemctl restart heartbeat (docs/howto/sbd.md)"
    )
