# SPDX-License-Identifier: GPL-2.0-or-later
"""Deciding again and again on one CIB that changes by diffs.

Kept is what is dear to work out: the tree, the facts of every node's operation history, and which families of resources
there are (`incremental.components`). Where the diffs tell of some resources only (results, fail counts, definitions,
constraints, attributes that their rules ask for, a node that is lost or set aside), a decision looks at their families
alone; for the others the same is to be done as before. What concerns all (most options, defaults, a node that joins) is
decided on the whole CIB, but maintenance-mode on the own nodes of what stays there (`incremental.maintenance_switch`).
"""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from itertools import chain

from lxml.etree import _Element as Element

from ha.pe.core.engine import Decision, decide_on
from ha.pe.core.graph.text import in_order
from ha.pe.core.reading import read
from ha.pe.incremental.components import Families, find_components, is_plain
from ha.pe.incremental.definitions import SECTIONS, Definitions
from ha.pe.incremental.excerpt import Histories, excerpt
from ha.pe.incremental.maintenance_switch import Rested
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.precomputation import Foresight
from ha.pe.incremental.probes import Asker, Questions
from ha.pe.incremental.state_changes import attributes_of, changes_between, text_without_history
from ha.pe.incremental.synapses import ByFamily, Sorter
from ha.pe.model.cluster import Cluster
from ha.pe.model.heeded import attributes_named
from ha.pe.model.reporter import Reporter

PASSING = frozenset((
    "admin_epoch", "cib-last-written", "epoch", "execution-date", "num_updates", "update-client", "update-origin",
    "update-user",
))  # fmt: skip
"""Attributes of cib by which nothing is decided."""

DEFAULTS = ("rsc_defaults", "op_defaults", "tags")
"""Sections of the configuration that may concern every resource."""


class IncrementalScheduler:
    """Belongs to one tree. Whoever changes the tree tells `touch`, or decisions rest on what was there before."""

    def __init__(self, root: Element) -> None:
        self.root = root
        self.partial = 0
        """How many decisions looked at some families only."""
        self.share = 0.5
        """Of all families; where more must be looked at, looking at all is as fast."""
        self.many = 100
        """With fewer families a decision is fast enough without foresight."""
        self._histories: Histories = {}
        self._texts: dict[Element, bytes] = {}
        self._by_family: dict[Element, NodeHistory] = {}
        self._families: Families | None = None
        self._definitions: Definitions | None = None
        self._touched: dict[Element, None] = {}
        self._altered: set[Element] = set()
        self._foresight: Foresight | None = None
        self._synapses: ByFamily = {}
        self._sorter = Sorter()
        self._changed: set[int] = set()
        self._asked: set[int] = set()
        """Families of which a node knows nothing any more, or has just told what it was asked."""
        self._reopened: set[int] = set()
        """Those of them of which a node knows nothing whose own state has changed."""
        self._attributes: dict[str, str] = {}

    def touch(self, parts: Iterable[Element], altered: Iterable[Element]) -> None:
        """These sections of the configuration, or children of the status, have changed (others may come, too).

        `altered` are the elements that have other attributes or children than before, gone ones included.
        """
        for part in parts:
            self._histories.pop(part, None)
            self._touched[part] = None
        self._altered.update(altered)

    def schedule(self, now_s: int, reporter: Reporter | None = None) -> Decision:
        """The same as `core.schedule` of the same CIB as text. Raises CibError.

        Without a reporter the decision's `cluster` may hold some of the resources only.
        """
        self._note_changes()
        decision = self._look_at_some(now_s) if reporter is None else None
        return self._look_at_all(now_s, reporter) if decision is None else decision

    @property
    def can_look_ahead(self) -> bool:
        """Whether there is so much to decide that it pays."""
        return self._families is not None and len(self._families.families) >= self.many

    def look_ahead(self, now_s: int) -> bool:
        """Works out a little of what may be asked next; for when nothing is to be decided.

        Returns whether there was anything left to do. `schedule` comes to the same without, only later.
        """
        if self._foresight is None or self._touched or not self.can_look_ahead:
            return False
        return self._foresight.look_ahead(now_s)

    # Changes ---------------------------------------------------------------------------------------------------

    def _note_changes(self) -> None:
        """Finds out which families the touched parts are about; there are no families any more if about others."""
        touched, self._touched = self._touched, {}
        altered, self._altered = self._altered, set()
        changed = {above for element in altered for above in (element, *element.iterancestors())}
        for part in sorted(touched, key=lambda part: part.tag == "node_state"):
            numbers = self._numbers(part, changed)
            if numbers is None:
                self._families = None
            else:
                self._changed |= numbers

    def _numbers(self, part: Element, changed: AbstractSet[Element]) -> set[int] | None:
        """The families that a part is about in which these elements have changed.

        None if it is about all, or that cannot be told.
        """
        parent = part.getparent()
        if self._families is None or self._definitions is None or parent is None:
            return None
        if part.tag == "node_state":
            return self._numbers_of_state(self._families, part, changed)
        if parent.tag != "configuration" or part.tag in DEFAULTS:
            return None
        if part.tag not in SECTIONS:
            # What options and nodes come to is compared afterwards; the rest is not for us.
            return set() if is_plain(part) and attributes_named(part) <= self._families.heeded else None
        numbers = self._definitions.revise(part, changed)
        for history in self._by_family.values():
            if history.has_others:
                history.arrange(self._families)
        return numbers

    def _numbers_of_state(self, families: Families, state: Element, changed: AbstractSet[Element]) -> set[int] | None:
        before = self._texts.get(state)
        if before is None:
            return None
        self._texts[state] = text_without_history(state)
        found = changes_between(before, self._texts[state])
        if found is None:
            return None
        id = state.get("id") or ""
        if id not in families.nodes:
            return None  # Its node was deleted, or has another id in <nodes>.
        numbers = {families.of(name) for name in found.names}
        told = self._by_family[state].revise(changed, families)
        instances = {families.of(name) for name in told if name not in families.number_of}
        for number in {families.of(name) for name in told}:
            homes = None if number is None else families.homes.get(number)  # a new one has none yet
            if number is None or homes is None or id in homes or number in instances:  # such as it was a clone's
                numbers.add(number)
            else:
                families.unasked[number].add(id)
                self._asked.add(number)
        for attribute in found.attributes:
            numbers |= families.asking.get(attribute, set())
        if found.of_node:
            numbers |= families.at_home({id})
            self._reopened |= families.unsure_of({id})
            self._asked |= self._reopened
        return None if None in numbers else {number for number in numbers if number is not None}

    # Some ------------------------------------------------------------------------------------------------------

    def _look_at_some(self, now_s: int) -> Decision | None:
        """None where all must be looked at."""
        families = self._families
        status = self.root.find("status")
        definitions, foresight = self._definitions, self._foresight
        if families is None or definitions is None or foresight is None or status is None:
            return None
        if self._root_attributes() != self._attributes:
            return None
        states = [part for part in status if part.tag == "node_state"]
        if states != list(self._texts):
            return None
        busy = self._busy()
        open = self._asked - self._changed - families.always - busy
        written = {number: self._synapses.get(number, []) for number in open - self._reopened}
        asker = Asker(self.root, families, self._by_family, foresight.newcomers)
        asked = asker.questions(open, written, now_s)
        looked_after = self._reopened | (self._asked - asked.left.keys())
        wanted = self._changed | families.always | asked.more | (self._asked & busy)
        rested: Rested | None = None
        while len(wanted := families.with_tied(wanted)) <= self.share * len(families.families):
            part, histories = excerpt(self.root, families, wanted, self._by_family)
            cluster = read(part, now_s, histories=histories)
            if cluster.document.root is not part:
                return None  # There are comments in it, and the histories belong to what was to be read.
            if self._meets_strangers(cluster):
                return None
            missing = families.missing(cluster, wanted, looked_after)
            if not missing and missing is not None:
                definitions.settle(cluster)
                cluster.turns.follow(families.turns_of_others(wanted), families.ranks)
                decision = decide_on(cluster)
                missing = families.missing(cluster, wanted, looked_after)
                if missing is not None and any(
                    written.top == "" for written in (*decision.synapses, *self._synapses[None])
                ):
                    missing |= (busy | families.held | families.concerned_at_home(cluster)) - wanted
                    if any(node.unclean and node.id in asked.clean for node in decision.cluster.nodes):
                        missing |= asked.unasked.keys() - wanted  # A node that is to be fenced is asked nothing.
                if missing == set():
                    resting = families.concerned_at_home(cluster) - wanted
                    rested = rested or foresight.resting.look_at(resting, cluster, now_s)
                    missing = rested.more - wanted
                    if not missing:
                        return self._whole(families, decision, wanted, asked, rested)
            if missing is None:
                return None
            wanted |= missing
        return None

    def _meets_strangers(self, cluster: Cluster) -> bool:
        """Whether a node is back that was away when the families were told apart, and ran what is none's."""
        for state, history in self._by_family.items():
            node = cluster.node_by_id(state.get("id")) or cluster.node(state.get("uname"))
            if node is not None and node.unpacked and history.has_strangers:
                return True
        return False

    def _whole(
        self, families: Families, decision: Decision, wanted: set[int], asked: Questions, rested: Rested
    ) -> Decision:
        """A decision for some, with what others have to be asked, and what was to be done for the rest."""
        assert self._foresight is not None
        self._changed, self._asked, self._reopened = set(), set(), set()
        self.partial += 1
        merely_asked = asked.unasked.keys() - wanted
        self._synapses |= self._sorter.by_family(families, asked.synapses, merely_asked)
        self._synapses |= {number: probes for number, probes in asked.left.items() if number not in wanted}
        for number in merely_asked:
            families.unasked[number] = (families.unasked[number] - asked.nodes) | asked.unasked[number]
        self._synapses |= self._sorter.by_family(families, decision.synapses, {None, *wanted})
        self._synapses |= {number: found for number, found in rested.synapses.items() if number not in wanted}
        families.settle(decision.cluster, wanted)
        self._foresight.settle(decision.cluster, wanted)
        synapses = in_order(chain.from_iterable(self._synapses.values()), families.ranks)
        return Decision(decision.cluster, decision.graph_head, synapses)

    def _busy(self) -> set[int]:
        """The families for which more is to be done than to ask nodes for them."""
        return {
            number
            for number, synapses in self._synapses.items()
            if number is not None and any(written.probe is None for written in synapses)
        }

    def _root_attributes(self) -> dict[str, str]:
        return {name: value for name, value in attributes_of(self.root).items() if name not in PASSING}

    # All -------------------------------------------------------------------------------------------------------

    def _look_at_all(self, now_s: int, reporter: Reporter | None) -> Decision:
        self._families = None
        status = self.root.find("status")
        states = [] if status is None else [part for part in status if part.tag == "node_state"]
        present = set(states)
        for state in [state for state in self._histories if state not in present]:
            del self._histories[state]
        decision = decide_on(read(self.root, now_s, reporter, histories=self._histories))
        self._changed, self._asked, self._reopened = set(), set(), set()
        self._by_family = {}
        self._touched = {}
        self._altered = set()
        if decision.cluster.document.root is self.root and not decision.cluster.pledges:
            self._families = find_components(decision.cluster)
        self._texts = {}
        self._foresight = None
        if self._families is not None:
            of = {None, *self._families.families}
            self._synapses = self._sorter.by_family(self._families, decision.synapses, of)
            self._families.settle(decision.cluster, set(self._families.families))
            self._texts = {state: text_without_history(state) for state in states}
            self._attributes = self._root_attributes()
            self._definitions = Definitions(self._families, decision.cluster, self.root)
            self._by_family = {
                state: NodeHistory(state, self._families, self._histories.get(state, ())) for state in states
            }
            self._foresight = Foresight(self.root, self._families, self._by_family, self._sorter)
            self._foresight.settle(decision.cluster, set())
        return decision
