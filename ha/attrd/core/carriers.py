# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps this node's attribute with the state of the links that resources require (`ha.cib.language.required_links`).

Problem. A switch that reboots takes the carriers of all nodes away and returns them, at slightly different times.
No resource should move meanwhile.

Rule. A change is published at once, as LOST or RETURNED, and as down or UP only when it has lasted. A running resource
leaves only a link that is down, and only for one that is UP. So the others may lose their carriers LOSS_MS later, and
get them back RETURN_MS earlier.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Interface, IPv6Address, IPv6Interface, ip_address, ip_interface

from ha.attrd.core.context import Context
from ha.attrd.core.owner import Owner
from ha.attrd.core.table import AttributeTable
from ha.attrd.model import Interface, WatchInterfaces
from ha.attrd.msg import Change
from ha.cib.language.required_links import (
    CARRIERS,
    LOSS_MS,
    MAX_TARGETS,
    RETURN_MS,
    WANTED,
    Link,
    State,
    link_in_words,
    links_text,
    read_links,
)
from ha.lib.machine import Execute, Instant

TIMER, RETRY_TIMER = "carriers", "carriers-retry"
RETRY_MS = 10_000


class Carriers:
    def __init__(self, context: Context, table: AttributeTable, owner: Owner) -> None:
        self._context, self._table, self._owner = context, table, owner
        self._wanted = ""
        self._is_watching = False
        """A request or its retry is pending."""
        self._has_read = False
        self._interfaces: tuple[Interface, ...] | None = None
        """None if they cannot be read."""
        self._links: dict[str, Link] = {}
        self._settles_at: dict[str, Instant] = {}
        """For each link that is LOST or RETURNED, when that state ends."""
        self._text: str | None = None
        self._has_news = False
        self._serial = 0

    def take_news(self) -> tuple[frozenset[str], tuple[Interface, ...]] | None:
        """Return the watched targets and their interfaces, or None if nothing has happened since the last call."""
        if not self._has_news:
            return None
        self._has_news = False
        names = {link.interface for link in self._links.values()}
        return frozenset(self._links), tuple(each for each in self._interfaces or () if each.name in names)

    def review(self) -> None:
        """Follow the list of targets, and correct the attribute. The DC may have cleared it, as after a partition."""
        wanted = self._table.value(WANTED) or ""
        if wanted != self._wanted:
            self._wanted = wanted
            self._update()
        if wanted and not self._is_watching:
            self._is_watching = True
            self._context.emit(Execute("interfaces", WatchInterfaces(self._interfaces)))
        if (self._has_read or not wanted) and self._table.value((self._context.node, CARRIERS)) != self._text:
            self._serial += 1
            request_id = f"carriers-{self._context.incarnation}-{self._serial}"
            change = Change(request_id=request_id, node=self._context.node, name=CARRIERS, value=self._text)
            self._owner.apply(self._context.node, change)

    def on_interfaces(self, outcome: object) -> None:
        if isinstance(outcome, tuple):
            self._is_watching = False
        else:
            self._context.log("error", f"cannot watch the network interfaces for requires-link: {outcome}")
            self._context.arm_in(RETRY_TIMER, RETRY_MS)
        if not self._has_read:  # continue where a previous attrd has stopped
            self._links = read_links(self._table.value((self._context.node, CARRIERS)) or "")
        self._has_read = bool(self._wanted)
        self._interfaces = outcome if isinstance(outcome, tuple) and self._wanted else None
        self._update()

    def on_timer(self, timer: str) -> None:
        if timer == RETRY_TIMER:
            self._is_watching = False
        else:
            self._update()

    def _update(self) -> None:
        before, ends = self._links, self._settles_at
        self._links, self._settles_at, self._has_news = {}, {}, True
        if self._interfaces is not None:
            for target in self._wanted.split()[:MAX_TARGETS]:
                found = _present_link(target, self._interfaces, before.get(target))
                self._links[target] = self._delayed(target, found, before.get(target), ends.get(target))
        changed = {link: target for target, link in self._links.items() if link != before.get(target)}
        for link, target in changed.items():
            if target in before or link.state.is_down:
                self._context.log("warning" if link.state.is_down else "notice", link_in_words(target, link))
        self._text = links_text(self._links) or None
        if self._settles_at:
            self._context.arm_at(TIMER, min(self._settles_at.values()))

    def _delayed(self, target: str, found: Link, before: Link | None, end: Instant | None) -> Link:
        """Return the link to publish. The first reading counts at once, so that a node that joins is judged at once."""
        if before is None:
            return found
        now, has_carrier = self._context.now, found.state.has_carrier
        passing, delay_ms = (State.RETURNED, RETURN_MS) if has_carrier else (State.LOST, LOSS_MS)
        if has_carrier != before.state.has_carrier or (before.state is passing and end is None):
            end = now + delay_ms
        if end is None or now >= end:
            return found
        self._settles_at[target] = end
        return Link(found.interface, passing)


def _present_link(target: str, interfaces: Sequence[Interface], before: Link | None) -> Link:
    """Like `find_link`, but keep the former interface of an address. Network managers remove it with the carrier."""
    found = find_link(target, interfaces)
    if found.interface or before is None or not before.interface:
        return found
    former = find_link(before.interface, interfaces)
    return Link(former.interface, State.MISSING) if former.state.has_carrier else former


def find_link(target: str, interfaces: Sequence[Interface]) -> Link:
    """Return the present state of the interface with this name, or of the one that leads to this address.

    That is the interface that has the address, or else the first with the smallest network that contains it.
    """
    address = address_in(target)
    if address is None:
        named = next((each for each in interfaces if each.name == target), None)
        return Link(target, State.MISSING) if named is None else _link_of(named)
    candidates = [
        ((own.ip == address, own.network.prefixlen), each)
        for each in interfaces
        for own in _parsed(each.addresses)
        if address in own.network
    ]
    return _link_of(max(candidates, key=lambda each: each[0])[1]) if candidates else Link("", State.MISSING)


def address_in(word: str) -> IPv4Address | IPv6Address | None:
    """Return the address that a word spells, or None for the name of an interface."""
    try:
        return ip_address(word)
    except ValueError:
        return None


@lru_cache(maxsize=256)
def _parsed(addresses: tuple[str, ...]) -> list[IPv4Interface | IPv6Interface]:
    return list(map(ip_interface, addresses))


def _link_of(interface: Interface) -> Link:
    state = State.UP if interface.has_carrier else State.NO_CARRIER if interface.is_enabled else State.DISABLED
    return Link(interface.name, state)
