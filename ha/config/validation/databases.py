# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the settings that our two database agents need. Earlier releases accepted these mistakes: all are warnings."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from ha.cib.language import databases
from ha.cib.language.node_names import find_node_name
from ha.config.remote_nodes import defined_nodes
from ha.config.validation.finding import Finding, Kind
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.tree import Pair, Tree, label
from ha.runner.secrets import MAGIC

NODE_LIST = "node_list"


def database_findings(tree: Tree, members: Sequence[str]) -> Iterator[Finding]:
    """Yield the mistakes in node_list."""
    for primitive in tree.primitives:
        agent = tree.agent_of(primitive)
        key = agent and (agent.type, agent.agent_class, agent.provider)
        if key not in databases.AGENTS:
            continue
        known = [*members, *(node.name for node in defined_nodes(tree.configuration))] if members else []
        for pair in tree.inherited_pairs(primitive, PARAMETERS):
            if pair.name == NODE_LIST and pair.value != MAGIC:
                yield from _node_list(label(primitive), pair, known)


def _node_list(resource: str, pair: Pair, known: Sequence[str]) -> Iterator[Finding]:
    """`known` has the cluster's nodes, and is empty if there are none yet."""

    def finding(kind: Kind, value: str, text: str, remedy: str) -> Finding:
        text = f"resource {resource}: {NODE_LIST} {text}"
        return Finding("warning", kind, resource, NODE_LIST, text, value=value, source_id=pair.id, remedy=remedy)

    names = re.findall(r"[^\s,]+", pair.value)
    spellings = {name: find_node_name(name, known) if known else name for name in names}
    correction = f"write {NODE_LIST}='{' '.join(own or name for name, own in spellings.items())}'"
    if "," in pair.value:
        text = "has commas, but the agent expects spaces, so no server will start"
        yield finding("parameter-value", pair.value, text, correction)
    if misspelt := {name: own for name, own in spellings.items() if own not in (None, name)}:
        pairs = ", ".join(f"{name} for {own}" for name, own in misspelt.items())
        text = f"has {pairs}, but the agent compares names exactly, so no server will start there"
        yield finding("parameter-value", " ".join(misspelt), text, correction)
    for name in (name for name, own in spellings.items() if own is None):
        text = f"has the unknown node {name!r}, whose server counts as lost, so a failover can be impossible"
        yield finding("node", name, text, f"correct the name or remove it; the nodes are {', '.join(known)}")
