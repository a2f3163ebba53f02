# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads what a move has to know about one node's sbd and watchdog. No watchdog is opened."""

from __future__ import annotations

import os
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ha.apphbd.io import sysfs
from ha.apphbd.io.settings import read_settings
from ha.apphbd.model.driver import Driver, Kind
from ha.ccm.msg import LayerSettings
from ha.corosync.io import active, conf
from ha.corosync.model.settings import layer_settings
from ha.lib.proc import PROC, as_text
from ha.lib.saved_text import ConfigError
from ha.lib.sbd.header import read_timeouts_s
from ha.lib.sbd.model import Usage
from ha.lib.sbd.settings import SbdSettings, canonical_watchdog, read_settings_file
from ha.lib.sbd.watchers import find_usage
from ha.root import Root
from ha.stonith.io.sbd import read_setup
from ha.stonith.model.sbd_lease import SbdSetup

_REQUIRING_UNITS = ("corosync", "pacemaker")


class SbdFacts(Struct, frozen=True):
    """One node's sbd and watchdog. The default stands for a node with neither."""

    settings: SbdSettings | None = None
    """sbd's file, or None if sbd is not installed."""
    running: Usage | None = None
    unreadable: tuple[str, ...] = ()
    """The real paths of the disks that the running sbd should watch and does not, or that cannot be read now."""
    is_enabled: bool = False
    """systemd starts sbd together with corosync or Pacemaker."""
    file_is_newer: bool = False
    """sbd's file has been written since the running sbd started."""
    own_watchdog: str = ""
    """The device that apphbd.cf or ha.cf names; "" for none."""
    shares_watchdog: bool = False
    """The running sbd holds that device."""
    driver: Driver = Driver()
    """The driver of `own_watchdog`, or else of sbd's watchdog."""
    deadtime_ms: int = 0
    """The time that corosync needs to exclude a lost node."""
    device_wait_ms: int = 0
    """The time that the quorum device may need to vote; 0 if there is none."""
    two_node: bool = False
    lease_basis: tuple[SbdSetup, LayerSettings] | None = None
    """The settings on which a lease would depend. None unless sbd follows Pacemaker and can read a disk."""
    error: str = ""
    """Why the facts could not be read. No other field counts then."""

    @property
    def disks(self) -> tuple[str, ...]:
        """The real paths of the disks that the running sbd reads or is meant to read."""
        return tuple(sorted({*self.running.disks, *self.unreadable})) if self.running else ()

    @property
    def is_diskless(self) -> bool:
        return self.running is not None and not self.disks


def read_sbd_facts(root: Root, proc: Path = PROC) -> SbdFacts:
    """Return this node's facts. Needs root. A failure is returned in `error`, and becomes a blocking finding."""
    try:
        return _read(root, proc)
    except (ConfigError, OSError) as error:
        return SbdFacts(error=as_text(str(error)))


def _read(root: Root, proc: Path) -> SbdFacts:
    settings, running, own = read_settings_file(root), find_usage(proc), read_settings(root).watchdog_device
    if settings is None and running is None and not own:
        return SbdFacts()
    held = running.watchdog if running else ""
    links = (root.path(f"/etc/systemd/system/{unit}.service.requires/sbd.service") for unit in _REQUIRING_UNITS)
    corosync = active.settings(root) or conf.load(root)
    unreadable = _unreadable(root, settings, running, proc) if running else ()
    readable = tuple(set(running.disks) - set(unreadable)) if running and running.follows_pacemaker else ()
    return SbdFacts(
        settings=settings,
        running=replace(running, disks=tuple(map(as_text, running.disks)), watchdog=as_text(held)) if running else None,
        unreadable=tuple(map(as_text, unreadable)),
        is_enabled=any(map(os.path.lexists, links)),
        file_is_newer=bool(settings and running and os.stat(settings.source).st_mtime > running.started_s),
        own_watchdog=own,
        shares_watchdog=bool(own and held and canonical_watchdog(own) == canonical_watchdog(held)),
        driver=_driver(own or held),
        deadtime_ms=corosync.deadtime_ms,
        device_wait_ms=corosync.device_wait_ms,
        two_node=corosync.two_node,
        lease_basis=(read_setup(root, readable), layer_settings(corosync)) if readable else None,
    )


def _unreadable(root: Root, settings: SbdSettings | None, running: Usage, proc: Path) -> tuple[str, ...]:
    """Return the disks that lack a watcher, whose watcher hangs, or whose header cannot be read.

    `read_timeouts_s` applies stonithd's rule for a watcher. Its own reading also finds a hang that has only just begun.
    """
    unreadable = {os.path.realpath(disk) for disk in (settings.disks if settings else ())} - set(running.disks)
    for disk in running.disks:
        try:
            read_timeouts_s(root, [disk], "msgwait", proc=proc)
        except OSError:
            unreadable.add(disk)
    return tuple(sorted(unreadable))


def _driver(device: str) -> Driver:
    if not os.path.exists(device):
        return Driver()
    status = os.stat(device)
    return sysfs.read_driver(status) if sysfs.kind_of(status) is Kind.WATCHDOG else Driver()
