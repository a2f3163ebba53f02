# SPDX-License-Identifier: GPL-2.0-or-later
"""The record of a survivor: one of two nodes that has lost its peer, and goes on although the peer is not fenced yet.

Problem. A survivor has no quorum. But agents such as DRBD's handlers read `have-quorum`, and give up unless it is 1, as
it is under Pacemaker with `two_node`.

Rule. The DC writes `have-quorum="1"`, together with a record in its own node_state:

    peer-fence-result="pending db=promoted vip @7/n1-4711-9c-0f"

The words after the first name what the node had when it lost its peer, and the view in which that was recorded. Earlier
releases take the view for an unknown resource. Pacemaker's tools report `have-quorum`, and our own decisions call
`has_quorum`. The schema of every release accepts that attribute, so a peer of an earlier release can take over the CIB.
Only the DC's record counts, because such a peer does not delete it.
"""

from __future__ import annotations

from msgspec import Struct

from ha.cib.language.element import Element
from ha.cib.language.values import is_true

ATTRIBUTE = "peer-fence-result"
PENDING = "pending"
PROMOTED = "=promoted"
VIEW = "@"


class Survivor(Struct, frozen=True):
    """What a survivor may start and promote. The ids are those of the operation history."""

    started: frozenset[str] = frozenset()
    promoted: frozenset[str] = frozenset()
    """A subset of `started`."""
    view: str = ""
    """The membership view in which the record is valid. Empty in a simulation, and from earlier releases."""

    def text(self) -> str:
        """Return the value of ATTRIBUTE."""
        names = [name + PROMOTED * (name in self.promoted) for name in sorted(self.started)]
        return " ".join([PENDING, *names, *([VIEW + self.view] if self.view else [])])


def parse_survivor(text: str | None) -> Survivor | None:
    """Return the record in a value of ATTRIBUTE, or None if there is none."""
    first, *words = (text or "").split() or [""]
    if first != PENDING:
        return None
    view = words.pop().removeprefix(VIEW) if words and words[-1].startswith(VIEW) else ""
    promoted = (word.removesuffix(PROMOTED) for word in words if word.endswith(PROMOTED))
    return Survivor(frozenset(word.removesuffix(PROMOTED) for word in words), frozenset(promoted), view)


def read_survivor(cib: Element) -> Survivor | None:
    """Return the DC's record in a <cib> element, or None."""
    if is_true(cib.get("have-quorum")):
        for state in cib.iterfind("status/node_state"):
            if state.get("id") == cib.get("dc-uuid"):
                return parse_survivor(state.get(ATTRIBUTE))
    return None


def has_quorum(cib: Element) -> bool:
    """Return True if the partition of this <cib> element really has quorum. The element must include the status."""
    return is_true(cib.get("have-quorum")) and read_survivor(cib) is None


def set_quorum(cib: Element, is_quorate: bool, survivor: Survivor | None = None) -> None:
    """Change a copy of the CIB for a simulation. A `survivor` needs the DC's node_state."""
    assert not (is_quorate and survivor), "a survivor has no quorum"
    cib.set("have-quorum", "1" if is_quorate or survivor is not None else "0")
    for state in cib.iterfind("status/node_state"):
        if survivor is not None and state.get("id") == cib.get("dc-uuid"):
            state.set(ATTRIBUTE, survivor.text())
        elif parse_survivor(state.get(ATTRIBUTE)) is not None:
            del state.attrib[ATTRIBUTE]
    assert read_survivor(cib) == survivor, "the DC has no node_state"
