# SPDX-License-Identifier: GPL-2.0-or-later
"""Ends the failures of this node that a required link explains, when that link returns.

Problem. An interface that is restarted loses its addresses. The monitor of an address then fails, and so does the next
start. Their fail counts would ban the node for good, although the cause is over in seconds.

Rule. A failed start or monitor is *explained* if the link was away while it ran, or since the monitor last succeeded.
It counts like any other until the link is back. Then the fail counts get their earlier values again.

* The node's own attrd decides, because it owns the fail counts and sees every change of an interface. So the verdict
  needs no other node's clock, and outlasts the DC. It stands in an attribute, which the scheduler reads too.
* The link must have been away since the resource's previous failure, so a resource that always fails gets banned.
* The addresses of resources never count as an interface's own, so no start or stop looks like the return of a link.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from msgspec.structs import replace

from ha.attrd.core.carriers import Carriers, address_in, find_link
from ha.attrd.core.context import Context
from ha.attrd.core.owner import Owner
from ha.attrd.core.table import AttributeTable
from ha.attrd.model import Interface, fail_count_name, last_failure_name
from ha.attrd.msg import Change, RequiredLink
from ha.cib.language import scores
from ha.cib.language.required_links import LINK_FAILURE, WANTED, LinkFailure, read_link_failure
from ha.lib.machine import Instant

LATE_NEWS_MS = 2_000
"""A failure can arrive before the change of the interface that caused it, by at most this time."""
OWN_ADDRESS_MS = 3_600_000
"""An interface that has lacked an address of its own for longer is not expected to get it back."""
MAX_READINGS = 256


class _Reading(NamedTuple):
    """The interfaces of the watched targets, from the instant `at` until the next reading."""

    at: Instant
    targets: frozenset[str]
    interfaces: tuple[Interface, ...]


class _Suspect(NamedTuple):
    """A failure that is explained if its link was away at any time after `since`."""

    resource_id: str
    failure: LinkFailure
    since: Instant
    reported_at: Instant


class LinkFailures:
    def __init__(self, context: Context, table: AttributeTable, owner: Owner, carriers: Carriers) -> None:
        self._context, self._table, self._owner, self._carriers = context, table, owner, carriers
        self._wall_offset_ms = 0
        self._readings: deque[_Reading] = deque(maxlen=MAX_READINGS)
        self._floating: frozenset[str] = frozenset()
        self._suspects: list[_Suspect] = []
        self._failed_at: dict[str, Instant] = {}
        self._explained: dict[str, LinkFailure] = {}
        """By resource: its latest failure, if that is explained."""
        self._waiting: set[str] = set()
        """The resources whose explained failure has not ended."""
        self._cleared: object = None
        self._is_loaded = False
        self._serial = 0

    def on_wall_clock(self, offset_ms: int) -> None:
        self._wall_offset_ms = offset_ms

    def on_failure(self, link: RequiredLink) -> str | None:
        """Note a failure whose fail count is about to rise. Return the value that the resource's attribute keeps."""
        self._load()
        name, now = link.resource_id, self._context.now
        self._floating = frozenset(link.floating)
        count = self._count(name, link.operation, link.interval_ms)
        address = link.address if self._had_network(link.target, link.address) else ""
        failure = LinkFailure(False, link.key, link.target, address, {(link.operation, link.interval_ms): count})
        since = min(link.since_s * 1000 - self._wall_offset_ms, now)
        self._suspects.append(_Suspect(name, failure, max(since, self._failed_at.get(name, since)), now))
        self._failed_at[name] = now
        if name in self._waiting and self._explained[name].target == link.target:
            return self._explained[name].text()
        self._explained.pop(name, None)
        self._waiting.discard(name)
        return None

    def review(self) -> None:
        """Judge the recent failures, and end those whose link is back. Call it after every event."""
        self._load()
        is_changed = self._read_interfaces()
        if is_changed:
            self._forget_unwanted()
        if is_changed or self._suspects:
            self._judge_suspects()
            self._end_waiting()
        if (cleared := self._table.cleared.get(self._context.node)) != self._cleared:
            self._cleared = cleared  # the DC does that after a partition, but the failures stay in the history
            for name in list(self._explained):
                self._publish(name, self._explained[name])

    def _load(self) -> None:
        """Continue where a previous attrd has stopped."""
        if self._is_loaded:
            return
        self._is_loaded = True
        for key in self._table.keys_of(self._context.node):
            failure = read_link_failure(self._table.value(key)) if key[1].startswith(LINK_FAILURE) else None
            if failure is not None:
                self._explained[key[1].removeprefix(LINK_FAILURE)] = failure
        self._waiting = {name for name, failure in self._explained.items() if not failure.has_ended}

    def _read_interfaces(self) -> bool:
        """Add a reading if the watched interfaces have changed, and return True if so."""
        news = self._carriers.take_news()
        if news is None:
            return False
        targets, interfaces = news
        reading = _Reading(self._context.now, targets, _without(interfaces, targets | self._floating))
        if self._readings and self._readings[-1][1:] == reading[1:]:
            return False
        self._readings.append(reading)
        return True

    def _judge_suspects(self) -> None:
        recent = [each for each in self._suspects if self._context.now - each.reported_at <= LATE_NEWS_MS]
        self._suspects = []
        for suspect in recent:
            name, failure = suspect.resource_id, suspect.failure
            if all(self._is_usable(failure, each) for each in self._readings_since(suspect.since, failure.target)):
                self._suspects.append(suspect)
                continue
            earlier = self._explained[name].counts if name in self._waiting else {}
            counts = {key: min(count, earlier.get(key, count)) for key, count in (earlier | failure.counts).items()}
            self._waiting.add(name)
            self._publish(name, failure._replace(counts=counts))

    def _forget_unwanted(self) -> None:
        """Drop the failures whose link no resource requires any more. One that has not ended then counts for good."""
        wanted = set((self._table.value(WANTED) or "").split())
        for name in [name for name, failure in self._explained.items() if failure.target not in wanted]:
            self._waiting.discard(name)
            del self._explained[name]
            self._set(LINK_FAILURE + name, None)

    def _end_waiting(self) -> None:
        for name in sorted(self._waiting):
            failure = self._explained[name]
            present = next(self._readings_since(self._context.now, failure.target), None)
            if present is not None and self._is_usable(failure, present):
                self._end(name, failure)

    def _end(self, name: str, failure: LinkFailure) -> None:
        self._context.log("notice", f"the link for {failure.target} is back, so the failure of {name} has ended")
        for (operation, interval_ms), before in failure.counts.items():
            if self._count(name, operation, interval_ms) > before:
                self._set(fail_count_name(name, operation, interval_ms), str(before) if before else None)
                if not before:
                    self._set(last_failure_name(name, operation, interval_ms), None)
        self._waiting.remove(name)
        self._publish(name, failure._replace(has_ended=True, counts={}))

    def _readings_since(self, since: Instant, target: str) -> Iterator[_Reading]:
        """Yield the readings of a target that held at `since` or later, the latest first."""
        for reading in reversed(self._readings):
            if target in reading.targets:
                yield reading
            if reading.at <= since:
                return

    def _is_usable(self, failure: LinkFailure, reading: _Reading) -> bool:
        interfaces = _without(reading.interfaces, self._floating)
        if not find_link(failure.target, interfaces).state.has_carrier:
            return False
        return not failure.address or _is_in_network(failure.target, failure.address, interfaces)

    def _had_network(self, target: str, address: str) -> bool:
        """Return True if the interface named `target` has lately had an address of its own in the address's network."""
        readings = self._readings_since(self._context.now - OWN_ADDRESS_MS, target) if address else ()
        return any(_is_in_network(target, address, _without(each.interfaces, self._floating)) for each in readings)

    def _count(self, name: str, operation: str, interval_ms: int) -> int:
        return scores.parse_or(self._table.value((self._context.node, fail_count_name(name, operation, interval_ms))))

    def _publish(self, name: str, failure: LinkFailure) -> None:
        self._explained[name] = failure
        self._set(LINK_FAILURE + name, failure.text())

    def _set(self, attribute: str, value: str | None) -> None:
        self._serial += 1
        node, request_id = self._context.node, f"link-failures-{self._context.incarnation}-{self._serial}"
        self._owner.apply(node, Change(request_id=request_id, node=node, name=attribute, value=value))


def _is_in_network(name: str, address: str, interfaces: Sequence[Interface]) -> bool:
    return find_link(address, [each for each in interfaces if each.name == name]).interface == name


def _without(interfaces: Sequence[Interface], addresses: Collection[str]) -> tuple[Interface, ...]:
    """Return the interfaces without these addresses. A word that is no address is ignored."""
    unwanted = _spelled_alike(frozenset(addresses))
    return tuple(
        replace(each, addresses=tuple(own for own in each.addresses if own.partition("/")[0] not in unwanted))
        for each in interfaces
    )


@lru_cache(maxsize=4)
def _spelled_alike(words: frozenset[str]) -> frozenset[str]:
    """Return the addresses among the words, in the spelling of `Interface.addresses`."""
    return frozenset(str(address) for address in map(address_in, words) if address is not None)
