# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node is asked that has booted: probes, and nothing else, for resources that stay where they are.

A thousand resources that rest elsewhere have nothing else to do with a node of which nothing is
known, and nothing at all once it has answered that they are not there. So only their probes are made, not a decision;
and once made they are struck out as they are answered.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import count
from typing import NamedTuple

from lxml.etree import _Element as Element

from ha.pe.core.graph.text import Written
from ha.pe.core.reading import read
from ha.pe.incremental.components import Families, busy_in
from ha.pe.incremental.excerpt import excerpt
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.probe_templates import Newcomers, questions_in
from ha.pe.incremental.stable_placements import unasked_of
from ha.pe.model.cluster import Cluster


class Questions(NamedTuple):
    """`more` are families of which more must be decided than what to ask; `nodes` were looked at, `unasked` are those
    of them of which a family still knows nothing. `clean` are those that nothing here says are to be fenced. `left`
    are the probes of families that lost some and got no new ones; `synapses` are without them."""

    synapses: list[Written]
    more: set[int]
    nodes: set[str]
    unasked: dict[int, set[str]]
    clean: set[str]
    left: dict[int, list[Written]]


class Asker:
    """Asks the nodes of one tree, of whose states the history is `known`."""

    def __init__(
        self, root: Element, families: Families, known: Mapping[Element, NodeHistory], newcomers: Newcomers
    ) -> None:
        self._root = root
        self._families = families
        self._known = known
        self._newcomers = newcomers

    def questions(self, wanted: set[int], written: Mapping[int, list[Written]], now_s: int) -> Questions:
        """The probes that are due for these families; `written` are the last ones of those that only answers have
        reached since."""
        families = self._families
        nodes = set[str]().union(*(families.unasked[number] for number in wanted))
        told = {id: history for state, history in self._known.items() if (id := state.get("id") or "") in nodes}
        more = {number for number in wanted if _was_elsewhere(families, number, told)}
        found = Questions([], more, nodes, {number: set() for number in wanted - more}, set(), {})
        for number, unasked in found.unasked.items():
            open = _open(families, number, told)
            if open is not None and number in written and _are_asked(open, written[number], families):
                found.left[number] = [probe for probe in written[number] if probe.probe in open]
                unasked.update(node for _, node in open)
            elif open == set():
                found.left[number] = []
        new = found.unasked.keys() - found.left.keys()
        if new and not self._ask(new, told, found, now_s):
            return Questions([], more | found.unasked.keys(), nodes, {}, set(), {})
        return found

    def _ask(self, wanted: set[int], told: Mapping[str, NodeHistory], found: Questions, now_s: int) -> bool:
        """Adds new probes to `found`; False where there are comments in the tree, and histories cannot be told from
        it."""
        families = self._families
        part, histories = excerpt(self._root, families, (), self._known, found.nodes, constrained=False)
        cluster = read(part, now_s, histories=histories)
        if cluster.document.root is not part:
            return False
        found.clean.update(node.id for node in cluster.nodes if not node.unclean)
        foreseen = self._foreseen(wanted, told, cluster)
        self._work_out(wanted - foreseen, found, now_s)
        actions = count(1 + max((one.action for one in found.synapses), default=0))
        for number in foreseen:
            silent = families.unasked[number]
            found.unasked[number].update(silent)
            online = [node for node in cluster.nodes if node.online and node.id in silent]
            found.synapses.extend(self._newcomers.ask(number, online, actions))
        return True

    def _foreseen(self, wanted: set[int], told: Mapping[str, NodeHistory], cluster: Cluster) -> set[int]:
        """The families of which no node in question knows anything, and is either away or a newcomer as expected."""
        ready = {node.id for node in cluster.nodes if not node.online or self._newcomers.is_one(node)}
        unasked = self._families.unasked
        return {
            number
            for number in wanted
            if self._newcomers.knows(number)
            and unasked[number] <= ready
            and not any(told[id].of_one(number) for id in unasked[number] if id in told)
        }

    def _work_out(self, wanted: set[int], found: Questions, now_s: int) -> None:
        if not wanted:
            return
        families = self._families
        part, histories = excerpt(self._root, families, wanted, self._known, found.nodes, constrained=False)
        cluster = read(part, now_s, histories=histories)
        found.synapses.extend(questions_in(cluster))
        found.more.update(busy_in(cluster, families.number_of))
        for resource in cluster.resources:
            found.unasked[families.number_of[resource.id]].update(unasked_of(resource))


def _was_elsewhere(families: Families, number: int, told: Mapping[str, NodeHistory]) -> bool:
    """Whether any of these nodes, where a family is not at home, knows more of it than that it is not there."""
    homes = families.homes[number] or set()
    return any(
        id not in homes and not all(entry.finds_nothing for entry in history.of_one(number))
        for id, history in told.items()
    )


def _open(families: Families, number: int, told: Mapping[str, NodeHistory]) -> set[tuple[str, str]] | None:
    """The questions of a family that are not answered yet: ids of resources and nodes; None if it has no resources."""
    definitions = families.families[number].resources
    parts = {part.get("id") or "" for element in definitions for part in element.iter("primitive")}
    if not parts:
        return None
    open = set()
    for node in families.unasked[number]:
        absent = {entry.id for entry in told[node].of_one(number) if entry.finds_nothing} if node in told else set()
        open |= {(part, node) for part in parts - absent}
    return open


def _are_asked(open: set[tuple[str, str]], written: list[Written], families: Families) -> bool:
    """Whether these probes ask all that is open, of nodes that can be asked, and nothing else is done."""
    asked = {probe.probe for probe in written if not probe.triggers}
    return (
        len(asked) == len(written)
        and None not in asked
        and all(question in asked or not families.nodes[question[1]].online for question in open)
    )
