# SPDX-License-Identifier: GPL-2.0-or-later
"""The meta attribute requires-link, and the attributes through which the nodes report their carriers.

A resource's *target* is the interface, or the address whose interface, it requires. The DC lists all targets in the
shared record WANTED. Each node's attrd watches them, and keeps their state in its transient attribute CARRIERS.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple

from ha.cib.language.value_types import LINK

REQUIRES_LINK = "requires-link"
AUTO = "auto"
WANTED = ("#links", "#required")
"""The node and the name of the private attribute that lists the targets, separated by spaces."""
CARRIERS = "#carriers"
"""Its value is such as "eth0/up/eth0,192.0.2.100 /missing/2001:db8::1": an interface, a state and the targets."""
MAX_TARGETS = 800
"""So many fit into one attribute, however long their names are."""

LOSS_MS = 5_000
"""A shorter loss of carrier moves nothing. Ethernet takes about 3 s to negotiate a link again."""
RETURN_MS = 10_000
"""A carrier that has returned attracts no running resource for this long, because the other nodes' may follow."""

_ADDRESS = re.compile(r"[0-9A-Fa-f:.]{2,45}")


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


_STATES = {state.value: state for state in State}


def target_of(value: str, parameters: Mapping[str, str]) -> str:
    """Return the target for a value of requires-link and a resource's parameters, or "" if there is no valid one."""
    if value.lower() != AUTO:
        return value if LINK.accepts(value) else ""
    if nic := parameters.get("nic", "").partition(":")[0]:
        return nic if LINK.accepts(nic) else ""
    address = parameters.get("ip", "").partition("/")[0]
    return address if _ADDRESS.fullmatch(address) else ""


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
