# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects resources that keep restarting, whatever the cause.

The status holds only the latest start of a resource, and fail counts miss restarts that no failure causes, so the DC
counts them from the results that it receives. A new DC counts from zero.

* A restart is a start on a node where the resource has failed since its last start, or was stopped just before.
* An operator's move, restart or standby excuses the next start of every resource, unless a failure precedes it. The
  DC does not know which resources an order concerns, so it may find a loop one restart later.
* A resource is reported from its third restart in a series, until it has been quiet for twice the longest recent gap
  between its restarts. A loop with the period of cluster-recheck-interval stays reported between two rechecks.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import pairwise

from lxml import etree
from msgspec import Struct

from ha.crm.model.history import counts_as_failure
from ha.crm.msg import RestartLoop
from ha.lib.machine import Instant
from ha.lrm.msg import OperationResult

MIN_RESTARTS = 3
STOP_TO_START_MS = 60_000
"""A start this soon after a stop is a restart."""
MIN_QUIET_MS = 60_000
MAX_GAP_MS = 3_600_000
"""Restarts further apart are not a series, unless rechecks are that rare."""
MAX_REPORTED = 100
SWEEP_INTERVAL_MS = 60_000


class Series(Struct):
    """The restarts of one resource on one node."""

    expires: Instant
    """When it is forgotten, unless there is another result."""
    count: int = 0
    first: Instant | None = None
    latest: tuple[Instant, ...] = ()
    """The last MIN_RESTARTS of them."""
    stopped: Instant | None = None
    is_excused: bool = False
    """An operator has given an order since the last start."""
    failed_operation: str = ""
    """The operation that has failed since the last start."""
    cause: str = ""
    """The operation whose failure preceded the last restart."""

    def is_looping(self, now: Instant) -> bool:
        if self.count < MIN_RESTARTS:
            return False
        gap_ms = max(later - earlier for earlier, later in pairwise(self.latest))
        return now - self.latest[-1] <= max(MIN_QUIET_MS, 2 * gap_ms)


class Restarts:
    def __init__(self) -> None:
        self._series: dict[tuple[str, str], Series] = {}
        self._swept: Instant | None = None
        self._orders: list[bytes] = []

    def on_configuration(self, configuration: etree._Element) -> None:
        """Excuse the next start of every resource if the operators' orders have changed."""
        orders = [etree.tostring(each, with_tail=False) for each in _orders(configuration)]
        if orders != self._orders:
            self._orders = orders
            self.excuse()

    def excuse(self) -> None:
        """Excuse the next start of every resource, because of an operator's order."""
        for series in self._series.values():
            series.is_excused = True

    def on_result(self, node: str, result: OperationResult, now: Instant, recheck_interval_ms: int) -> None:
        """Take a result into account. Pass each result once."""
        failed = counts_as_failure(result)
        if result.status == "cancelled" or not (failed or result.operation in ("start", "stop")):
            return
        self._sweep(now)
        max_gap_ms = max(MAX_GAP_MS, 2 * recheck_interval_ms)
        series = self._series.setdefault((result.resource.id, node), Series(now))
        series.expires = now + max_gap_ms
        if result.operation == "start":
            began = now - result.exec_ms - result.queue_ms
            follows_stop = series.stopped is not None and began - series.stopped <= STOP_TO_START_MS
            if series.failed_operation or (follows_stop and not series.is_excused):
                _count_restart(series, now, max_gap_ms)
            series.stopped, series.failed_operation, series.is_excused = None, "", False
        elif result.operation == "stop":
            series.stopped = now
        if failed:
            series.failed_operation = result.operation

    def loops(self, now: Instant) -> tuple[RestartLoop, ...]:
        """Return the resources that keep restarting, those with the most restarts first."""
        found = [
            RestartLoop(
                resource_id=name,
                node=node,
                restarts=each.count,
                within_ms=now - each.first,
                failed_operation=each.cause,
            )
            for (name, node), each in self._series.items()
            if each.first is not None and each.is_looping(now)
        ]
        return tuple(sorted(found, key=lambda loop: (-loop.restarts, loop.resource_id, loop.node))[:MAX_REPORTED])

    def clear(self, resource_id: str, node: str) -> None:
        """Count from zero after an operator's cleanup of this resource on this node. "" stands for all of either."""
        for name, place in list(self._series):
            if resource_id in ("", name, name.partition(":")[0]) and node in ("", place):
                del self._series[name, place]

    def keep_only(self, is_configured: Callable[[str], bool]) -> None:
        """Forget the resources that were deleted, so that a new one of the same name counts from zero."""
        self._series = {key: series for key, series in self._series.items() if is_configured(key[0].partition(":")[0])}

    def _sweep(self, now: Instant) -> None:
        if self._swept is None or now - self._swept >= SWEEP_INTERVAL_MS:
            self._swept = now
            self._series = {key: series for key, series in self._series.items() if series.expires >= now}


def _orders(configuration: etree._Element) -> Iterator[etree._Element]:
    """Yield the elements by which operators stop, start and move resources."""
    yield from configuration.iterfind("resources//nvpair[@name='target-role']")
    yield from configuration.iterfind("nodes//nvpair[@name='standby']")
    locations = configuration.iterfind("constraints/rsc_location")
    yield from (each for each in locations if each.get("id", "").startswith("cli-"))


def _count_restart(series: Series, now: Instant, max_gap_ms: int) -> None:
    has_ended = series.count >= MIN_RESTARTS and not series.is_looping(now)
    if not series.latest or has_ended or now - series.latest[-1] > max_gap_ms:
        series.count, series.first, series.latest = 0, now, ()
    series.count += 1
    series.latest = (*series.latest, now)[-MIN_RESTARTS:]
    series.cause = series.failed_operation
