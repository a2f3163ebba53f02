# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads and writes the `ticket_state` elements of a CIB as plain values. Tokens are left out.

The cib keeps two kinds of record there, which tools do not show:

* A *stamp* orders the writes of `granted`, or of `standby`, that different partitions have made (`ticket_writes`).
  Another shows whether `expires` lay in the future when it was written.
* A state that is *set aside* was read from disk after a boot, and is not in effect (`ticket_merge`).
"""

from __future__ import annotations

from typing import TypeAlias

from lxml import etree

from ha.cib.language.tickets import STAMPS, is_stamp
from ha.cib.language.values import is_true
from ha.cib.language.web_tokens import is_token
from ha.cib.model.document import attributes_of
from ha.cib.model.edit import Transaction

State: TypeAlias = dict[str, str]
"""The attributes of a `ticket_state`, without its id."""
States: TypeAlias = dict[str, State]
"""The states by id."""


def is_granted(state: State) -> bool:
    return is_true(state.get("granted"))


def is_withdrawn(state: State, switch: str) -> bool:
    """Return True if `switch`, which is "granted" or "standby", keeps the ticket's resources from running."""
    return is_true(state.get("standby")) if switch == "standby" else not is_granted(state)


def stamp_of(state: State, switch: str) -> int:
    """Return the stamp of the last write of `switch`, or 0 if there is none, as after a write by release 0.2.0."""
    text = state.get(STAMPS[switch], "")
    return int(text) if is_stamp(text) else 0


def states_in(parent: etree._Element, path: str = "status/tickets/ticket_state") -> States:
    """Return the states at `path`, by default those of a <cib>. Elements with one id add up, as for the scheduler."""
    states: States = {}
    for name, element in _elements(parent, path):
        states.setdefault(name, {}).update(attributes_of(element))
        del states[name]["id"]
    return states


def store_states(transaction: Transaction, wanted: States) -> None:
    """Make the document's states equal to `wanted`. Those that are equal already stay untouched."""
    root = transaction.document.root
    present = states_in(root)
    unwritten = {name: state for name, state in wanted.items() if present.get(name) != state}
    changed = {*unwritten, *(present.keys() - wanted.keys())}
    for name, element in _elements(root, "status/tickets/ticket_state"):
        if name in unwritten:
            transaction.set_attributes(element, {"id": name, **unwritten.pop(name)})
        elif name in changed:
            transaction.remove(element)
    for name, state in unwritten.items():
        append_state(transaction, {"id": name, **state})


def append_state(transaction: Transaction, attributes: dict[str, str]) -> None:
    """Add a `ticket_state`, and the elements above it if they are missing."""
    parent = transaction.document.root
    for tag in ("status", "tickets"):
        if parent.find(tag) is None:
            transaction.append(parent, etree.Element(tag))
        parent = next(parent.iterchildren(tag))
    transaction.append(parent, etree.Element("ticket_state", attributes))


def _elements(parent: etree._Element, path: str) -> list[tuple[str, etree._Element]]:
    return [(name, each) for each in parent.iterfind(path) if (name := each.get("id")) and not is_token(name)]
