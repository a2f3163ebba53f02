# SPDX-License-Identifier: GPL-2.0-or-later
"""Forwards crmd's watchdog lease to apphbd, and saves it so that it survives a restart of rmd."""

from __future__ import annotations

from ha.apphbd.io import lease_file
from ha.apphbd.msg import LEASE_MS, Lease
from ha.lib.machine import Instant, Local
from ha.rmd.io import clock
from ha.rmd.io.log import Log
from ha.rmd.io.pair import Channel
from ha.rmd.io.rmd_socket import RmdSocket
from ha.rmd.model import CRMD
from ha.rmd.msg import WatchdogArmed
from ha.root import Root


class LeaseKeeper:
    """Holds the watchdog lease. `watchdog_timeout_ms` is 0 until apphbd reports that it feeds a watchdog."""

    def __init__(self, root: Root, channel: Channel, socket: RmdSocket, log: Log) -> None:
        self._root = root
        self._channel = channel
        self._socket = socket
        self._log = log
        self.watchdog_timeout_ms = 0
        self.watchdog_stops_on_close = False
        self.until: Instant | None = None
        self._save_failed = False
        try:
            self.until = lease_file.load(self._root)
        except lease_file.LeaseFileError as error:
            self._log.error(str(error))
            self.until = clock.now()

    def on_watchdog(self, timeout_ms: int, *, stops_on_close: bool) -> None:
        """Record apphbd's report of the watchdog that it feeds, and forward it to crmd."""
        self.watchdog_timeout_ms = timeout_ms
        self.watchdog_stops_on_close = stops_on_close
        self.send_to_crmd()

    def send_to_crmd(self) -> None:
        """Send crmd the watchdog's properties, and whether a lease is in effect."""
        armed = WatchdogArmed(
            timeout_ms=self.watchdog_timeout_ms,
            leased=self.until is not None,
            stops_on_close=self.watchdog_stops_on_close,
        )
        self._socket.send(Local(CRMD), armed)

    def renew(self, until: Instant) -> bool:
        """Extend the lease, by LEASE_MS at most. Return True if it is in effect and has been saved."""
        if not self.watchdog_timeout_ms:
            self._log.warn("ignoring the watchdog lease from crmd: no watchdog device is active on this node")
            return False
        until = min(until, clock.now() + LEASE_MS)
        if self.until is None:
            self._log.info("self-fencing is active: the watchdog is fed only while crmd renews its lease")
        return self._set(until)

    def release(self) -> None:
        if self.until is not None:
            self._log.info("self-fencing is inactive: crmd released its lease, and the watchdog is fed unconditionally")
            self._set(None)

    def send_to_apphbd(self) -> None:
        """Send the current lease to apphbd."""
        self._channel.send(Lease(until=self.until))

    def _set(self, until: Instant | None) -> bool:
        """Set, save and forward the lease. Return False if it could not be saved."""
        self.until = until
        try:
            lease_file.keep(self._root, until)
            self._save_failed = False
        except OSError as error:
            if not self._save_failed:
                self._save_failed = True
                self._log.error(f"cannot save the watchdog lease, so it would not survive a restart of rmd: {error}")
        self.send_to_apphbd()
        return not self._save_failed
