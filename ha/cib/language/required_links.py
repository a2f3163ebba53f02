# SPDX-License-Identifier: GPL-2.0-or-later
"""The meta attribute requires-link, and the attributes through which the nodes report their carriers.

A resource's *target* is the interface, or the address whose interface, it requires. The DC lists all targets in the
shared record WANTED. Each node's attrd watches them, and keeps their state in its transient attribute CARRIERS.
An address that has no value of its own has the value AUTO.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple

from ha.cib.language.value_types import INTERFACE

REQUIRES_LINK = "requires-link"
AUTO = "auto"
ADDRESS_PARAMETERS = {"Address": "ip", "IPaddr": "ip", "IPaddr2": "ip", "IPv6addr": "ipv6addr"}
"""The OCF agents that put an address on an interface, and the parameter that has it."""
WANTED = ("#links", "#required")
"""The node and the name of the private attribute that lists the targets, separated by spaces."""
CARRIERS = "#carriers"
"""Its value is such as "eth0/up/eth0,192.0.2.100 /missing/2001:db8::1": an interface, a state and the targets."""
LINK_FAILURE = "#link-failure-"
"""With a resource's id, the transient attribute that has its LinkFailure on that node."""
ENDED_FAILURE = "ha_ended_failure"
"""The meta-attribute of a clear_failcount that keeps the counts, and only deletes the failure with this transition key.
"""
MAX_TARGETS = 800
"""So many fit into one attribute, however long their names are."""

LOSS_MS = 5_000
"""A shorter loss of carrier moves nothing. Ethernet takes about 3 s to negotiate a link again."""
RETURN_MS = 10_000
"""A carrier that has returned attracts no running resource for this long, because the other nodes' may follow."""

_ADDRESS = re.compile(r"[0-9A-Fa-f:.]{2,45}")
_IPV4_ADDRESS = re.compile(r"[0-9]{1,3}(\.[0-9]{1,3}){3}")
_FAILURE = re.compile(r"(waiting|ended) (\S+) ([^\s/]+)/(\S*)")
_COUNT = re.compile(r" (start|monitor)_([0-9]{1,18})=([0-9]{1,18})")


class State(Enum):
    UP = "up"
    RETURNED = "returned"
    """The carrier has been back for less than RETURN_MS."""
    LOST = "lost"
    """The carrier has been gone for less than LOSS_MS. Afterwards the state is one of the following."""
    NO_CARRIER = "no-carrier"
    DISABLED = "disabled"
    MISSING = "missing"

    @property
    def has_carrier(self) -> bool:
        return self in (State.UP, State.RETURNED)

    @property
    def is_down(self) -> bool:
        return not self.has_carrier and self is not State.LOST


class Link(NamedTuple):
    """The state of one target on one node. `interface` is empty if no interface has ever led to that address."""

    interface: str
    state: State


class LinkFailure(NamedTuple):
    """A resource's latest failure on a node, which a missing link explains (`ha.attrd.core.link_failures`)."""

    has_ended: bool
    key: str
    """The transition key of the failed operation."""
    target: str
    address: str
    """If not empty, the interface also needs an address of its own in the network of this one."""
    counts: dict[tuple[str, int], int]
    """By operation and interval: the fail counts before the link went away."""

    def text(self) -> str:
        """Return the attribute's value, such as "waiting 4:7:0:UUID eth0/192.0.2.100 monitor_10000=2 start_0=0"."""
        counts = (f"{operation}_{interval_ms}={count}" for (operation, interval_ms), count in self.counts.items())
        return " ".join(("ended" if self.has_ended else "waiting", self.key, f"{self.target}/{self.address}", *counts))


def read_link_failure(text: str | None) -> LinkFailure | None:
    """Return the failure in a value of LINK_FAILURE, or None if the value is missing or has an unknown form."""
    found = _FAILURE.match(text or "")
    if found is None:
        return None
    counts = {(operation, int(interval)): int(count) for operation, interval, count in _COUNT.findall(text or "")}
    return LinkFailure(found[1] == "ended", found[2], found[3], found[4], counts)


_STATES = {state.value: state for state in State}


def default_value(agent_type: str | None) -> str:
    """Return the value of requires-link for a resource that has none."""
    return AUTO if agent_type in ADDRESS_PARAMETERS else ""


def target_of(value: str, parameters: Mapping[str, str]) -> str:
    """Return the target for a value of requires-link and a resource's parameters, or "" if it requires no link."""
    if value.lower() != AUTO:
        return value if INTERFACE.accepts(value) else ""
    if nic := parameters.get("nic", "").partition(":")[0]:
        return nic if INTERFACE.accepts(nic) else ""
    return address_of(parameters)


def address_of(parameters: Mapping[str, str]) -> str:
    """Return the address in a resource's parameters, or "". A script of the class heartbeat has it as argument 1."""
    address = (parameters.get("ip") or parameters.get("ipv6addr", "")).partition("/")[0]
    if _ADDRESS.fullmatch(address):
        return address
    argument = parameters.get("1", "").partition("/")[0]
    return argument if _IPV4_ADDRESS.fullmatch(argument) else ""


def links_text(links: Mapping[str, Link]) -> str:
    """Return the value of CARRIERS for the links by target."""
    targets: dict[Link, list[str]] = {}
    for target, link in sorted(links.items()):
        targets.setdefault(link, []).append(target)
    return " ".join(f"{link.interface}/{link.state.value}/{','.join(names)}" for link, names in targets.items())


def read_links(text: str) -> dict[str, Link]:
    """Return the links by target in a value of CARRIERS. An entry in an unknown form is left out."""
    entries = (entry.split("/") for entry in text.split())
    return {
        target: Link(entry[0], _STATES[entry[1]])
        for entry in entries
        if len(entry) >= 3 and entry[1] in _STATES
        for target in entry[2].split(",")
    }


def link_in_words(target: str, link: Link | None) -> str:
    """Return a clause about a target on one node, such as "eth0 has no carrier". None stands for no report."""
    if link is None:
        return f"the state of the link for {target} is not known"
    if link.state is State.MISSING and link.interface != target:
        if link.interface:
            return f"{link.interface} has lost its address in the network of {target}"
        return f"no interface is in the network of {target}"
    words = {
        State.UP: "has a carrier",
        State.RETURNED: f"has had its carrier for less than {RETURN_MS // 1000} s",
        State.LOST: "has just lost its carrier",
        State.NO_CARRIER: "has no carrier",
        State.DISABLED: "is switched off",
        State.MISSING: "does not exist",
    }
    return f"{link.interface} {words[link.state]}"
