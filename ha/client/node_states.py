# SPDX-License-Identifier: GPL-2.0-or-later
"""Proposes the standby and the maintenance of nodes, and their end. `ha.client.nodes` offers these verbs."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from ha.cib.language.values import is_true
from ha.client.proposals import Goal, Proposal, Proposer, TransientValue, proposes
from ha.client.source.pairs import Pairs
from ha.pe.view import FAILED_ADMISSION
from ha.root import Root


@proposes
def standby(root: Root, names: Sequence[str]) -> Proposal:
    """Move all resources off the nodes, and keep them off until `online`."""
    proposer = Proposer(root)
    nodes = [proposer.editor.node(name) for name in names]
    transient = _switch_on(proposer, nodes, "standby")
    return proposer.propose(*(Goal("stopped", node=node) for node in nodes), transient=transient)


@proposes
def maintenance(root: Root, names: Sequence[str], *, on: bool = True) -> Proposal:
    """Leave the nodes' resources as they are, without monitoring or recovery; or end that."""
    proposer = Proposer(root)
    nodes = [proposer.editor.node(name) for name in names]
    if on:
        return proposer.propose(transient=_switch_on(proposer, nodes, "maintenance"))
    return proposer.propose(
        transient=[each for node in nodes for each in unset_attribute(proposer, node, "maintenance")]
    )


@proposes
def online(root: Root, names: Sequence[str]) -> Proposal:
    """End the standby and the maintenance of the nodes, permanent or transient."""
    proposer = Proposer(root)
    nodes = [proposer.editor.node(name) for name in names]
    transient = [
        each for node in nodes for name in ("standby", "maintenance") for each in unset_attribute(proposer, node, name)
    ]
    warnings = tuple(
        f"{each.node} has not passed the tests for a new machine, so resources may fail there, and so may its fencing"
        for each in transient
        if each.name == FAILED_ADMISSION
    )
    return replace(proposer.propose(transient=transient), warnings=warnings)


def _switch_on(proposer: Proposer, nodes: Sequence[str], name: str) -> list[TransientValue]:
    """Set a permanent attribute to true. Return the deletions of transient values, which would override it."""
    for node in nodes:
        pairs = Pairs(proposer.editor.cib, "nodes", node)
        found = pairs.find(name)
        for pair in found:
            if not is_true(pair.value):
                pairs.update(pair, "on")
        if not found:
            pairs.create(name, "on")
    return [each for node in nodes for each in _transient_deletion(proposer, node, name)]


def unset_attribute(proposer: Proposer, node: str, name: str) -> list[TransientValue]:
    """Delete a permanent attribute. Return the deletions of the transient one, and of the mark of a standby."""
    pairs = Pairs(proposer.editor.cib, "nodes", node)
    for pair in pairs.find(name):
        pairs.delete(pair)
    names = (name, FAILED_ADMISSION) if name == "standby" else (name,)
    return [deletion for each in names for deletion in _transient_deletion(proposer, node, each)]


def _transient_deletion(proposer: Proposer, node: str, name: str) -> list[TransientValue]:
    return [TransientValue(node, name, None)] if Pairs(proposer.editor.cib, "status", node).find(name) else []
