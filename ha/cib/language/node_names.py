# SPDX-License-Identifier: GPL-2.0-or-later
"""Node names. They are host names, so `N1` and `n1` are the same node.

The cluster layer reports names in lower case. A CIB or a command line may spell them in any case.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping


def node_key(name: str) -> str:
    """Return the form in which node names are compared, and in which the cluster layer reports them."""
    return name.lower()


def is_same_node(one: str | None, other: str | None) -> bool:
    """Return True if both names are given and mean the same node."""
    return one is not None and other is not None and node_key(one) == node_key(other)


def find_node_name(name: str, known: Iterable[str]) -> str | None:
    """Return the spelling that `known` has for this node, or None. An exact match wins."""
    matches = [each for each in known if is_same_node(each, name)]
    return name if name in matches else next(iter(matches), None)


def numeric_ids(ids: Mapping[str, str]) -> dict[str, str]:
    """Return a number for each node, given the nodes' ids by name. A node without one gets the lowest unused number."""
    taken = {number for number in ids.values() if number.isdecimal()}
    free = (str(n) for n in range(1, 2 * len(ids) + 1) if str(n) not in taken)
    return {node: number if number.isdecimal() else next(free) for node, number in ids.items()}
