# SPDX-License-Identifier: GPL-2.0-or-later
"""Node entries in the CIB of a running cluster.

Problem. The cluster layer reports a node as `n1`, and a CIB from Pacemaker may call it `N1`. If the two counted as
different nodes, `N1` would be a node that never joins. The scheduler would fence it, and so power off `n1`.

Rule. The CIB primary writes the name of every cluster node in lower case, in `nodes` and in `status`, and keeps one
entry for each node. It does so with every write, and when it becomes primary, for a CIB that was stored otherwise.
References to a node, such as constraints and rules, are compared without case and stay as they were written. Remote
nodes are named after their resources, and stay as they are too.
"""

from __future__ import annotations

from collections.abc import Iterable

from lxml import etree

from ha.cib.language.node_names import node_key
from ha.cib.language.values import is_true
from ha.cib.model.document import attributes_of
from ha.cib.model.edit import Transaction


def fold_node_names(transaction: Transaction) -> None:
    """Write the names of cluster nodes in lower case, and merge entries whose names differ only in case."""
    root = transaction.document.root
    nodes = (node for node in root.iterfind("configuration/nodes/node") if node.get("type") != "remote")
    for kept, *others in _misspelt(nodes):
        for other in others:
            transaction.remove(other)
            _adopt_attributes(transaction, kept, other)
        _fold(transaction, kept)
    states = (state for state in root.iterfind("status/node_state") if not is_true(state.get("remote_node")))
    for kept, *others in _misspelt(states):
        for other in others:
            transaction.remove(other)
        _fold(transaction, kept)


def _misspelt(entries: Iterable[etree._Element]) -> list[list[etree._Element]]:
    """Return the entries of each node that has capitals in one of them.

    An entry in lower case comes first, because the running node's history is recorded under its id.
    """
    groups: dict[str, list[etree._Element]] = {}
    for entry in entries:
        groups.setdefault(node_key(entry.get("uname", "")), []).append(entry)
    return [sorted(group, key=_has_capitals) for group in groups.values() if any(map(_has_capitals, group))]


def _has_capitals(entry: etree._Element) -> bool:
    name = entry.get("uname", "")
    return name != node_key(name)


def _fold(transaction: Transaction, entry: etree._Element) -> None:
    transaction.set_attributes(entry, {**attributes_of(entry), "uname": node_key(entry.get("uname", ""))})


def _adopt_attributes(transaction: Transaction, kept: etree._Element, removed: etree._Element) -> None:
    """Give `kept` the attribute sets of `removed`. Where both entries set an attribute, the value of `kept` stays."""
    for block in removed.iterchildren("instance_attributes", "utilization"):
        taken = {pair.get("name") for pair in kept.iterfind(f"{block.tag}/nvpair")} - {None}
        transaction.append(kept, block)
        for pair in kept[-1].findall("nvpair"):
            if pair.get("name") in taken:
                transaction.remove(pair)
