# SPDX-License-Identifier: GPL-2.0-or-later
"""The conditions that the deadlines must meet together. docs/internals/timing.md derives each of them.

A breach is an error if it can make a resource run twice or reset a healthy node, and a warning otherwise.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

from msgspec import Struct

from ha.cib.language.options import ClusterOptions
from ha.crm.model.self_fencing import least_corosync_timeout_ms, least_wait_ms, wait_of
from ha.crm.model.takeover import HUNG_WORKER_MS, SKEW_DEADTIMES

GRACE, WATCHDOG_WAIT = ClusterOptions.takeover_grace_ms.name, ClusterOptions.fencing_watchdog_timeout_ms.name
BACK_MS = 150
"""The time from a crash of heartbeat or rmd to the first packet of the new heartbeat worker.

With four busy processes per core, 64 to 115 ms were measured, and 139 ms with a core dump.
"""

PAIR_BACK_MS = 500
"""The time from killing a frozen rmd or apphbd until the watchdog is petted again. A new interpreter takes 350 ms."""

MIN_HANG_MS = 50
"""heartbeat counts as hung after a third of deadtime, but no sooner than this."""


class Timing(Struct, frozen=True):
    """The deadlines of ha.cf, rmd.cf, apphbd.cf and the CIB, in milliseconds."""

    keepalive_ms: int = 200
    deadtime_ms: int = 1_000
    fencing: bool | None = None
    """None if the CIB is unknown. Conditions that depend on it are then skipped."""
    takeover_grace_ms: int | None = None
    """None means `auto`."""
    stop_chain_ms: int = 0
    watchdog_interval_ms: int = 1_000
    watchdog_timeout_ms: int = 0
    """0 if there is no watchdog device, or the device's own timeout applies."""
    watchdog_wait_ms: int = 0
    """stonith-watchdog-timeout. A negative value means twice the watchdog's timeout."""
    tie_breaker_wait_ms: int = 0
    pair_deadline_ms: int = 1_000
    leave_timeout_ms: int = 20 * 60_000
    least_deadtime_ms: int = 0
    """The lower bound of an adaptive deadtime, or 0 if deadtime is fixed."""
    expects_pauses: bool = False
    """The profile is `vm`: the whole machine may pause for almost a deadtime."""
    on_corosync: bool = False

    @property
    def shortest_ms(self) -> int:
        """The shortest silence after which peers may declare a node dead."""
        return self.least_deadtime_ms or self.deadtime_ms

    @property
    def silence_ms(self) -> int:
        """Return the longest time for which a healthy host sends no packet, while its hung heartbeat worker is
        replaced.
        """
        return self.keepalive_ms + max(self.shortest_ms // 3, MIN_HANG_MS) + BACK_MS

    @property
    def auto_grace_ms(self) -> int:
        return max(self.stopped_ms, wait_of(self.watchdog_wait_ms, self.watchdog_timeout_ms))

    @property
    def stopped_ms(self) -> int:
        """The time after which a partitioned node has stopped its resources, if the stops succeed."""
        return SKEW_DEADTIMES * self.deadtime_ms + HUNG_WORKER_MS + self.stop_chain_ms

    @property
    def grace_ms(self) -> int:
        return self.auto_grace_ms if self.takeover_grace_ms is None else self.takeover_grace_ms

    @property
    def longest_petting_gap_ms(self) -> int:
        """The longest time without a pet while a frozen rmd or apphbd is replaced."""
        return self.watchdog_interval_ms + self.pair_deadline_ms + PAIR_BACK_MS


class Breach(Struct, frozen=True):
    weight: Literal["error", "warning"]
    what: str
    remedy: str
    settings: tuple[str, ...]
    """The settings that do not fit together. No two conditions have the same."""


def breaches(timing: Timing) -> Iterator[Breach]:
    """Yield the broken conditions, in the order of docs/internals/timing.md."""
    yield from _silence(timing)
    yield from _grace(timing)
    yield from _watchdog(timing)
    yield from _self_fencing(timing)
    if timing.stop_chain_ms > timing.leave_timeout_ms:
        yield Breach(
            "error", f"leave_timeout_ms {timing.leave_timeout_ms} of rmd.cf is shorter than the longest ordered chain "
            f"of stops, {timing.stop_chain_ms} ms by their timeouts: an orderly stop could end in a reset",
            f"set leave_timeout_ms to {timing.stop_chain_ms} or more", ("leave_timeout_ms",),
        )  # fmt: skip


def _silence(timing: Timing) -> Iterator[Breach]:
    """Check that a hung heartbeat worker is replaced before its node is declared dead."""
    if timing.silence_ms < timing.shortest_ms:
        return
    name = "the least deadtime of the detector," if timing.least_deadtime_ms else "deadtime"
    what = (
        f"{name} {timing.shortest_ms} ms: a healthy host whose heartbeat worker hangs is silent for up to "
        f"{timing.silence_ms} ms (keepalive {timing.keepalive_ms}, its hang deadline, {BACK_MS} to be back)"
    )
    remedy = f"raise {'it' if timing.least_deadtime_ms else 'deadtime'} to {least_deadtime_ms(timing.keepalive_ms)} ms"
    if timing.fencing is False:
        yield Breach("error", f"{what}, and without fencing its resources may then run twice",
                     f"{remedy}, or configure fencing", ("deadtime",))  # fmt: skip
    else:
        yield Breach("warning", f"{what}, and its peers then fence it", remedy, ("deadtime",))


def least_deadtime_ms(keepalive_ms: int) -> int:
    """Return the smallest round deadtime that satisfies the condition of `_silence`."""
    deadtime_ms = 50
    while Timing(keepalive_ms=keepalive_ms, deadtime_ms=deadtime_ms).silence_ms >= deadtime_ms:
        deadtime_ms += 50
    return deadtime_ms


def _grace(timing: Timing) -> Iterator[Breach]:
    """Check that, without fencing, a partitioned node stops its resources before its peers start them."""
    if timing.fencing is not False or not timing.takeover_grace_ms:
        return
    if timing.takeover_grace_ms < timing.stopped_ms:
        yield Breach(
            "error", f"takeover-grace {timing.takeover_grace_ms} ms is shorter than what a partitioned node may "
            f"need to stop its resources: {timing.stopped_ms} ms ({SKEW_DEADTIMES} deadtimes, {HUNG_WORKER_MS} ms "
            f"for a worker that hangs, {timing.stop_chain_ms} ms for the longest ordered chain of stops by timeouts)",
            "set takeover-grace to auto, or shorten the timeouts of the stops; 0 accepts the risk of split brain",
            (GRACE,),
        )  # fmt: skip


def _self_fencing(timing: Timing) -> Iterator[Breach]:
    """Check that peers which rely on a node's watchdog wait until it must have reset the node."""
    timeout_ms = timing.watchdog_timeout_ms
    wait_ms = wait_of(timing.watchdog_wait_ms, timeout_ms)
    if timing.watchdog_wait_ms and not timeout_ms:
        yield Breach(
            "warning", "stonith-watchdog-timeout is set, and this node does not fence itself: apphbd.cf names no "
            "watchdog_device with its watchdog_timeout_ms",
            "set both, or add a fence device for this node: its resources are not recovered until it is fenced",
            ("watchdog_device", WATCHDOG_WAIT),
        )  # fmt: skip
    if not wait_ms:
        return
    least_ms = least_wait_ms(timing.deadtime_ms, timeout_ms, timing.tie_breaker_wait_ms, timing.least_deadtime_ms)
    if timeout_ms and wait_ms < least_ms:
        yield Breach(
            "error", f"stonith-watchdog-timeout {wait_ms} ms: after its peers have lost it, a node may run for "
            f"{least_ms} ms until its watchdog ({timeout_ms} ms) resets it: it will not fence itself",
            f"set stonith-watchdog-timeout to {-(-least_ms // 1000)}s or more", (WATCHDOG_WAIT,),
        )  # fmt: skip
    ring_ms = least_corosync_timeout_ms(timing.deadtime_ms, timing.tie_breaker_wait_ms)
    if timing.on_corosync and 0 < timeout_ms < ring_ms:
        yield Breach(
            "warning", f"watchdog_timeout_ms {timeout_ms} of apphbd.cf: after the loss of a peer, corosync may take "
            f"{ring_ms} ms to confirm quorum, and the watchdog may reset this healthy node meanwhile",
            f"set it to {ring_ms} or more", ("watchdog_timeout_ms", "token"),
        )  # fmt: skip
    if timing.fencing is False and timing.takeover_grace_ms and timing.takeover_grace_ms < wait_ms:
        yield Breach(
            "error", f"takeover-grace {timing.takeover_grace_ms} ms is shorter than stonith-watchdog-timeout "
            f"{wait_ms} ms: peers do not wait for the watchdog of a node whose stops fail",
            "set takeover-grace to auto", (GRACE, WATCHDOG_WAIT),
        )  # fmt: skip


def _watchdog(timing: Timing) -> Iterator[Breach]:
    timeout_ms = timing.watchdog_timeout_ms
    if not timeout_ms:
        return
    if timeout_ms <= timing.longest_petting_gap_ms:
        yield Breach(
            "error", f"watchdog_timeout_ms {timeout_ms} of apphbd.cf: when rmd or apphbd freezes, and is replaced, "
            f"nobody pets the watchdog for up to {timing.longest_petting_gap_ms} ms (watchdog_interval_ms "
            f"{timing.watchdog_interval_ms}, pair_deadline_ms {timing.pair_deadline_ms}, {PAIR_BACK_MS} to be back): "
            "the node would be reset for it",
            f"set it to more than {timing.longest_petting_gap_ms}, or shorten the other two",
            ("watchdog_timeout_ms", "watchdog_interval_ms"),
        )  # fmt: skip
    paused_ms = timing.deadtime_ms - timing.keepalive_ms + timing.watchdog_interval_ms
    if timing.expects_pauses and timeout_ms <= paused_ms:
        yield Breach(
            "warning", f"watchdog_timeout_ms {timeout_ms} of apphbd.cf is too short for profile vm: if the watchdog "
            "keeps counting while this machine is paused, it resets a node that its peers would have waited for",
            f"set it to more than {paused_ms}", ("watchdog_timeout_ms", "profile"),
        )  # fmt: skip
    covered_ms = timing.shortest_ms + timing.grace_ms
    frozen_ms = timeout_ms + timing.keepalive_ms
    if timing.fencing is False and timing.grace_ms and covered_ms <= frozen_ms:
        yield Breach(
            "warning", f"a frozen host is reset by its watchdog within {timeout_ms} ms, and its resources start "
            f"elsewhere after {covered_ms} ms (deadtime and takeover-grace): they may run twice meanwhile",
            f"set takeover-grace to more than {frozen_ms - timing.shortest_ms} ms, or configure fencing",
            ("watchdog_timeout_ms", GRACE),
        )  # fmt: skip
