# SPDX-License-Identifier: GPL-2.0-or-later
"""Grants the lease during which this node's sbd may feed the watchdog without its disks (SBD_PACEMAKER=yes).

Problem. A node that survives the loss of its disk never reads the message that fences it.

Rule. The lease rests on fresh proof that a quorum counts this node as a member, and expires by itself. The peers count
a fencing through the disk only once it must have expired (`sbd_expiry`).

* Only an sbd that was seen reading a disk gets a lease. A diskless one would reset the node when the lease ends.
* The node first announces how long its peers must wait. It grants nothing until every member has confirmed that.
* The announced wait is lowered only after the last lease that needed it has expired.
* Under corosync's `two_node`, a node that is alone gets no lease, so its peer can wait without quorum.
* A node that is being fenced while it is still a member withholds its lease.

gatewayd receives the lease, and reports the node as healthy to sbd until its end (`ha.gateway.core.sbd`).
"""

from __future__ import annotations

from functools import partial

from ha.lib.machine import Execute, Instant, Local, Outbox
from ha.stonith.core.cluster import Cluster
from ha.stonith.core.permits import MAX_AGE_MS, Permits
from ha.stonith.core.registry import Registry
from ha.stonith.core.sbd_monitor import SbdMonitor
from ha.stonith.model import sbd_lease
from ha.stonith.model.sbd_lease import ReadSbdSetup, SbdSetup
from ha.stonith.msg import SbdLease

GATEWAYD = Local("gatewayd")
NAME = "lease"
"""The name of both the timer and the operation."""
RENEW_MS = 1_000
REREAD_MS = 10_000
"""The wait after a failure to read sbd's settings."""


class SbdLeases:
    def __init__(
        self, outbox: Outbox, cluster: Cluster, registry: Registry, permits: Permits, monitor: SbdMonitor
    ) -> None:
        self._outbox, self._cluster, self._registry = outbox, cluster, registry
        self._permits, self._monitor, self._reports = permits, monitor, registry.sbd
        self._is_wanted = False
        """gatewayd runs, and sbd has tried to connect to it."""
        self._lease: SbdLease | None = None
        self._is_reviewing = False
        """The timer of the next review is armed."""
        self._needs_wait_until: Instant | None = None
        """Until this time, a lease that needs the announced wait may have an effect. None before the first review."""
        self._withheld_until: Instant = 0
        self._awaits_proof = False
        self._reading_pid = 0
        """The inquisitor whose settings are being read, or 0."""
        self._reread_at: Instant = 0
        self._read_failure = ""
        self._logged_wait_ms = 0

    def on_wanted(self) -> None:
        """Begin to grant leases. A restarted gatewayd gets the rest of the present one."""
        self._is_wanted = True
        if self._lease is not None:
            self._grant(self._lease)
        self._monitor.watch(is_wanted=True)
        self.review()

    def on_gatewayd_lost(self) -> None:
        self._is_wanted = False
        self._monitor.watch(is_wanted=False)

    def withhold(self, requester: str) -> None:
        """Grant no lease for as long as an sbd without its disks needs to reset this node."""
        if self._withheld_until <= self._outbox.now:
            text = f"{requester} has fenced this node through the disk, but it still runs: ending sbd's lease"
            self._outbox.log("critical", text)
        self._withheld_until = self._outbox.now + self._reports.lease_wait_ms(self._cluster.node)
        self._grant(SbdLease(until=0))

    def resume(self) -> None:
        """Begin the reviews, unless they run. Called after a view, and after each check of sbd."""
        if not self._is_reviewing:
            self.review()

    def review(self) -> None:
        """Update this node's report, and ask for the proof of a renewal. Repeats itself while there is a need."""
        announced_ms, now = self._reports.lease_wait_ms(self._cluster.node), self._outbox.now
        if self._needs_wait_until is None:
            self._needs_wait_until = now + announced_ms  # the previous stonithd may just have granted a lease
        seen = self._monitor.seen
        has_use = seen.follows_pacemaker and bool(seen.disks)
        self._is_reviewing = has_use or announced_ms > 0
        if self._is_reviewing:
            self._outbox.arm_in(NAME, RENEW_MS)
        self._read_setup()
        wanted_ms, obstacle = self._wanted() if has_use else (0, "")
        if wanted_ms > announced_ms or now >= self._needs_wait_until:
            announced_ms = wanted_ms
        self._reports.report_own(lease_wait_ms=announced_ms, lease_obstacle=obstacle)
        if wanted_ms and not obstacle and not self._awaits_proof:
            self._awaits_proof = True
            self._permits.ask(None, partial(self._on_proof, now))

    def _wanted(self) -> tuple[int, str]:
        """Return the wait that leases would need, or 0 if the settings allow none, and why there is no lease now."""
        setup, layer = self._monitor.seen.setup, self._cluster.layer
        if not self._registry.known or not self._cluster.members:
            return 0, "stonithd is starting"
        if layer is None:
            return 0, sbd_lease.NOT_ON_COROSYNC
        if setup is None:
            return 0, f"sbd's timeouts are not known: {self._read_failure or 'they have not been read yet'}"
        ignores_quorum = self._registry.configuration.options.ignores_quorum
        if obstacle := sbd_lease.obstacle(setup, layer, ignores_quorum=ignores_quorum):
            return 0, obstacle
        if not self._is_wanted:
            return 0, sbd_lease.NOT_CONNECTED
        wait_ms = sbd_lease.wait_ms(setup, layer)
        if unaware := self._reports.unaware_of(wait_ms):
            return wait_ms, f"the lease is not confirmed by {', '.join(unaware)}; releases before 0.4.0 cannot do that"
        if not sbd_lease.has_enough_members(len(self._cluster.members), has_two_node_rule=layer.has_two_node_rule):
            return wait_ms, "with two_node, a lease needs both nodes"
        return wait_ms, ""

    def _on_proof(self, asked_at: Instant, refusal: str) -> None:
        """Renew the lease, unless something has changed while the proof was on its way."""
        self._awaits_proof = False
        setup, layer, now = self._monitor.seen.setup, self._cluster.layer, self._outbox.now
        wait_ms, obstacle = self._wanted()
        announced_ms = self._reports.lease_wait_ms(self._cluster.node)
        if refusal or obstacle or wait_ms > announced_ms or now < self._withheld_until:
            return
        assert setup is not None and layer is not None
        if wait_ms == announced_ms:
            self._needs_wait_until = now + wait_ms
        if self._logged_wait_ms != wait_ms:
            self._logged_wait_ms = wait_ms
            text = (
                "sbd has a lease: this node survives the loss of the disk while it has quorum, and counts as fenced "
                f"{wait_ms / 1_000:g} s after its loss"
            )
            self._outbox.log("notice", text)
        until = max(asked_at, now - MAX_AGE_MS) + sbd_lease.lease_ms(setup, layer)
        self._grant(SbdLease(until=until, grace_ms=sbd_lease.grace_ms(setup), name=self._monitor.seen.slot))

    def _grant(self, lease: SbdLease) -> None:
        self._lease = lease
        if self._is_wanted:
            self._outbox.send(GATEWAYD, lease)

    def _read_setup(self) -> None:
        """Read the settings of a daemon that follows Pacemaker, once, while it reads a disk."""
        seen, disks = self._monitor.seen, self._monitor.watched
        is_needed = seen.follows_pacemaker and seen.setup is None and self._cluster.layer is not None
        if is_needed and disks and not self._reading_pid and self._outbox.now >= self._reread_at:
            self._reading_pid = seen.pid
            self._outbox.emit(Execute(NAME, ReadSbdSetup(tuple(sorted(disks)))))

    def on_setup(self, outcome: SbdSetup | OSError) -> None:
        pid, self._reading_pid = self._reading_pid, 0
        if isinstance(outcome, OSError):
            self._read_failure, self._reread_at = str(outcome), self._outbox.now + REREAD_MS
            return
        self._monitor.keep_setup(pid, outcome)
        self.review()
