# SPDX-License-Identifier: GPL-2.0-or-later
"""The times of the sbd lease, and when a node cannot have one. docs/internals/timing.md derives the formulas.

With SBD_PACEMAKER=yes, an sbd that has lost its disks goes on feeding the watchdog while its Pacemaker watcher finds
the node healthy. The watcher gets that answer only during a lease. Source: sbd 1.5.2, sbd-pacemaker.c and
sbd-inquisitor.c.
"""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct

from ha.ccm.msg import LayerSettings
from ha.stonith.msg import SbdReport

MIN_LEASE_MS = 3_000
"""A lease is renewed every second, and must outlast a renewal that is late."""
RECOVERY_MS = 4_500
"""Added to a change of corosync's membership, for the age of the last proof and the replacement of a hung worker."""
MARGIN_MS = 2_000
"""sbd compares whole seconds, and the clocks of two machines drift."""

NOT_ON_COROSYNC = "sbd can follow the cluster only on corosync"
NOT_CONNECTED = "sbd has not connected to Pacemaker's sockets, which exist after: ha commands switch"


class ReadSbdSetup(Struct, frozen=True):
    """Read sbd's file and the headers of these disks. The outcome is an SbdSetup or an OSError."""

    disks: tuple[str, ...]


class SbdSetup(Struct, frozen=True):
    """The settings of a running sbd that decide how long it feeds the watchdog without its disks."""

    watchdog_s: int
    loop_s: int
    io_s: int
    has_watchdog: bool = True
    needs_cluster: bool = False
    """The option -z: once sbd has found the cluster healthy, it resets the node whenever the cluster is not."""


def lease_ms(setup: SbdSetup, layer: LayerSettings) -> int:
    """Return how long a lease lasts after its proof.

    The lease and the watchdog's timeout together outlast the loss of a peer, during which corosync delivers no proof.
    """
    return max(MIN_LEASE_MS, layer.deadtime_ms + layer.tie_breaker_wait_ms + RECOVERY_MS - setup.watchdog_s * 1_000)


def grace_ms(setup: SbdSetup) -> int:
    """Return how long the watcher trusts its last answers if the worker that gave them hangs."""
    return setup.watchdog_s * 1_000


def wait_ms(setup: SbdSetup, layer: LayerSettings) -> int:
    """Return the time after a node's last proof by which an sbd without its disks has certainly reset it.

    After the lease and its grace, the inquisitor trusts the watcher for the I/O timeout and one loop. Then the watchdog
    takes its timeout.
    """
    return lease_ms(setup, layer) + grace_ms(setup) + (setup.io_s + setup.loop_s + setup.watchdog_s) * 1_000 + MARGIN_MS


def obstacle(setup: SbdSetup, layer: LayerSettings, *, ignores_quorum: bool) -> str:
    """Return why a lease would be unsafe or useless with these settings, or ""."""
    if setup.needs_cluster:
        return "sbd has the option -z, with which a stop of Heartbeat would reset the node"
    if not setup.has_watchdog:
        return "sbd runs without a watchdog"
    if layer.tie_breaker_wait_ms > setup.watchdog_s * 1_000:
        return (
            f"sbd distrusts a quorum device whose sync_timeout ({layer.tie_breaker_wait_ms / 1_000:g} s) is longer "
            f"than the watchdog timeout on the disk ({setup.watchdog_s} s)"
        )
    if ignores_quorum and not layer.has_two_node_rule:
        return "no-quorum-policy is ignore, and a partition without quorum could not fence a node that has a lease"
    return ""


def has_lease(report: SbdReport) -> bool:
    return report.lease_wait_ms > 0 and not report.lease_obstacle


def needs_lease(report: SbdReport) -> bool:
    """Return True if sbd resets the node unless it has a lease. Releases before 0.5.0 report only `lost`."""
    return report.lacks_disks or bool(report.lost)


def has_enough_members(count: int, *, has_two_node_rule: bool) -> bool:
    """Return True if so many members may have leases, provided that they have quorum."""
    return count >= 2 or not has_two_node_rule


def reset_without(
    dependent: Collection[str], remaining: Collection[str], *, has_two_node_rule: bool, has_quorum: bool
) -> list[str]:
    """Return those of the nodes that depend on their lease which sbd resets once only `remaining` are members."""
    keep_leases = has_quorum and has_enough_members(len(remaining), has_two_node_rule=has_two_node_rule)
    return sorted(node for node in dependent if node not in remaining or not keep_leases)


def describe_reset(nodes: Collection[str], cause: str) -> str:
    """Return the sentence for a `cause`, such as "the stop of n1", that ends the leases of these nodes."""
    return f"{cause} gets {', '.join(nodes)} reset, because sbd cannot read its disks there and loses its lease"
