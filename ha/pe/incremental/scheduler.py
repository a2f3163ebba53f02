# SPDX-License-Identifier: GPL-2.0-or-later
"""Scheduling a CIB repeatedly while diffs change it.

Problem. A full scheduler run takes time in proportion to the whole cluster, but most changes affect few resources.

Rule. The result must always equal that of a full run. The scheduler caches the tree, each node's parsed operation
history, the connected components of the resources, and each component's part of the transition graph.

* If the diffs affect only some components, only those are scheduled again, and the cached actions of the others are
  reused. This covers results, fail counts, definitions, constraints, attributes used in rules, and a node that is lost
  or put in standby.
* A change that can affect all components, such as most options, defaults or a new node, causes a full run. So does any
  change whose effect is in doubt.
"""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from itertools import chain

from lxml.etree import _Element as Element

from ha.pe.core.engine import Decision, decide_on
from ha.pe.core.graph.text import in_order
from ha.pe.core.reading import read
from ha.pe.incremental.components import Components, find_components, is_plain
from ha.pe.incremental.definitions import SECTIONS, Definitions
from ha.pe.incremental.excerpt import Histories, excerpt
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.probes import ProbePlan, ProbePlanner
from ha.pe.incremental.state_changes import attributes_of, changes_between, text_without_history
from ha.pe.incremental.synapses import ByComponent, SynapseSorter
from ha.pe.model.cluster import Cluster
from ha.pe.model.relevant_attributes import attributes_named
from ha.pe.model.reporter import Reporter

IGNORED_ROOT_ATTRIBUTES = frozenset((
    "admin_epoch", "cib-last-written", "epoch", "execution-date", "num_updates", "update-client", "update-origin",
    "update-user",
))  # fmt: skip
"""The attributes of <cib> that do not influence a decision."""

DEFAULTS = ("rsc_defaults", "op_defaults", "tags")
"""The sections of the configuration whose changes can affect every resource."""


class IncrementalScheduler:
    """Schedules one CIB tree repeatedly. Every change of the tree must be reported to `touch`, or the results are
    stale.
    """

    def __init__(self, root: Element) -> None:
        self.root = root
        self.partial = 0
        """The number of decisions so far that scheduled only some of the components."""
        self.share = 0.5
        """The largest fraction of the components for which a partial run is faster than a full one."""
        self._histories: Histories = {}
        self._texts: dict[Element, bytes] = {}
        """The text of each node_state without its operation history, as of the last run."""
        self._node_histories: dict[Element, NodeHistory] = {}
        self._components: Components | None = None
        """None if the next run must be a full one."""
        self._definitions: Definitions | None = None
        self._touched: dict[Element, None] = {}
        self._altered: set[Element] = set()
        self._synapses: ByComponent = {}
        self._sorter = SynapseSorter()
        self._changed: set[int] = set()
        """The components that must be scheduled again."""
        self._to_probe: set[int] = set()
        """The components that only need their probes updated: a node has lost its history of them, or has answered a
        probe.
        """
        self._reopened: set[int] = set()
        """The subset of `_to_probe` that is unprobed on a node whose own state has changed, so cached probes cannot be
        reused.
        """
        self._attributes: dict[str, str] = {}

    def touch(self, parts: Iterable[Element], altered: Iterable[Element]) -> None:
        """Record a change of the tree, for the next call of `schedule`.

        `parts` are the changed sections of the configuration and children of the status; unchanged ones do no harm.
        `altered` are the elements whose own attributes or children changed, including removed elements.
        """
        for part in parts:
            self._histories.pop(part, None)
            self._touched[part] = None
        self._altered.update(altered)

    def schedule(self, now_s: int, reporter: Reporter | None = None) -> Decision:
        """Return the same decision as a full scheduler run on this CIB, reusing cached results. Raises CibError.

        Without a reporter, the decision's `cluster` may contain only the resources that were scheduled again.
        """
        self._find_changed_components()
        decision = self._schedule_partially(now_s) if reporter is None else None
        return self._schedule_fully(now_s, reporter) if decision is None else decision

    # Changes ---------------------------------------------------------------------------------------------------------

    def _find_changed_components(self) -> None:
        """Mark the components that the recorded changes affect.

        If a change may affect all of them, require a full run.
        """
        touched, self._touched = self._touched, {}
        altered, self._altered = self._altered, set()
        changed = {above for element in altered for above in (element, *element.iterancestors())}
        for part in sorted(touched, key=lambda part: part.tag == "node_state"):
            numbers = self._affected_by(part, changed)
            if numbers is None:
                self._components = None
            else:
                self._changed |= numbers

    def _affected_by(self, part: Element, changed: AbstractSet[Element]) -> set[int] | None:
        """Return the numbers of the components that are affected by the `changed` elements in one part of the CIB.

        Return None if all components are affected, or if that cannot be ruled out.
        """
        parent = part.getparent()
        if self._components is None or self._definitions is None or parent is None:
            return None
        if part.tag == "node_state":
            return self._affected_by_state(self._components, part, changed)
        if parent.tag != "configuration" or part.tag in DEFAULTS:
            return None
        if part.tag not in SECTIONS:
            # The effects of options and nodes are compared later. The scheduler ignores the other sections.
            return set() if is_plain(part) and attributes_named(part) <= self._components.global_attributes else None
        numbers = self._definitions.update(part, changed)
        for history in self._node_histories.values():
            if history.has_unknown_resources:
                history.arrange(self._components)
        return numbers

    def _affected_by_state(
        self, components: Components, state: Element, changed: AbstractSet[Element]
    ) -> set[int] | None:
        """Return the components that a change of a node_state requires to be scheduled again, or None for all of them.

        Components that only need their probes updated are added to `_to_probe` instead.
        """
        before = self._texts.get(state)
        if before is None:
            return None
        self._texts[state] = text_without_history(state)
        found = changes_between(before, self._texts[state])
        if found is None:
            return None
        id = state.get("id") or ""
        if id not in components.nodes:
            return None  # Its node was deleted, or has another id in <nodes>.
        numbers = {components.number_for(name) for name in found.names}
        reported = self._node_histories[state].update(changed, components)
        instances = {components.number_for(name) for name in reported if name not in components.number_of}
        for number in {components.number_for(name) for name in reported}:
            relevant_nodes = (
                None if number is None else components.relevant_nodes.get(number)
            )  # None for a new component
            if (
                number is None or relevant_nodes is None or id in relevant_nodes or number in instances
            ):  # a former clone instance
                numbers.add(number)
            else:
                components.unprobed[number].add(id)
                self._to_probe.add(number)
        for attribute in found.attributes:
            numbers |= components.attribute_users.get(attribute, set())
        if found.of_node:
            numbers |= components.depending_on({id})
            self._reopened |= components.unprobed_on({id})
            self._to_probe |= self._reopened
        return None if None in numbers else {number for number in numbers if number is not None}

    # Partial runs ----------------------------------------------------------------------------------------------------

    def _schedule_partially(self, now_s: int) -> Decision | None:
        """Schedule only the affected components, and return the decision. Return None if a full run is needed.

        A run can reveal that further components are affected. It is then repeated with them, until the set stops
        growing.
        """
        components = self._components
        status = self.root.find("status")
        definitions = self._definitions
        if components is None or definitions is None or status is None:
            return None
        if self._root_attributes() != self._attributes:
            return None
        states = [part for part in status if part.tag == "node_state"]
        if states != list(self._texts):
            return None
        busy = self._busy()
        pending = self._to_probe - self._changed - components.always_scheduled - busy
        written = {number: self._synapses.get(number, []) for number in pending - self._reopened}
        probes = ProbePlanner(self.root, components, self._node_histories).plan(pending, written, now_s)
        probed = self._reopened | (self._to_probe - probes.remaining.keys())
        wanted = self._changed | components.always_scheduled | probes.need_decision | (self._to_probe & busy)
        while len(wanted := components.with_connected(wanted)) <= self.share * len(components.by_number):
            part, histories = excerpt(self.root, components, wanted, self._node_histories)
            cluster = read(part, now_s, histories=histories)
            if cluster.document.root is not part:
                return None  # It has comments, so a copy was read, to which the histories do not belong.
            if self._has_unknown_history(cluster):
                return None
            missing = components.also_affected(cluster, wanted, probed)
            if not missing and missing is not None:
                definitions.update_priorities(cluster)
                cluster.assignment_counts.set_skipped(components.skipped_counts(wanted), components.ranks)
                decision = decide_on(cluster)
                missing = components.also_affected(cluster, wanted, probed)
                if missing is not None and any(
                    written.top == "" for written in (*decision.synapses, *self._synapses[None])
                ):
                    missing |= (busy | components.blocked) - wanted
                    if any(node.unclean and node.id in probes.clean for node in decision.cluster.nodes):
                        missing |= probes.unprobed.keys() - wanted  # A node that is to be fenced gets no probes.
                if missing == set():
                    return self._merge_decision(components, decision, wanted, probes)
            if missing is None:
                return None
            wanted |= missing
        return None

    def _has_unknown_history(self, cluster: Cluster) -> bool:
        """Return True if a node's history has operations of a resource that belongs to no component.

        This happens when a node returns that was offline, and so was not read, when the components were computed.
        """
        for state, history in self._node_histories.items():
            node = cluster.node_by_id(state.get("id")) or cluster.node(state.get("uname"))
            if node is not None and node.unpacked and history.has_unknown_operations:
                return True
        return False

    def _merge_decision(
        self, components: Components, decision: Decision, wanted: set[int], probes: ProbePlan
    ) -> Decision:
        """Update the cache from a partial decision, and return the complete one, with the cached actions of all
        components.
        """
        self._changed, self._to_probe, self._reopened = set(), set(), set()
        self.partial += 1
        only_probed = probes.unprobed.keys() - wanted
        self._synapses |= self._sorter.by_component(components, probes.synapses, only_probed)
        self._synapses |= {number: left for number, left in probes.remaining.items() if number not in wanted}
        for number in only_probed:
            components.unprobed[number] = (components.unprobed[number] - probes.nodes) | probes.unprobed[number]
        self._synapses |= self._sorter.by_component(components, decision.synapses, {None, *wanted})
        components.record_decision(decision.cluster, wanted)
        synapses = in_order(chain.from_iterable(self._synapses.values()), components.ranks)
        return Decision(decision.cluster, decision.graph_head, synapses)

    def _busy(self) -> set[int]:
        """Return the components whose cached graph has actions other than probes."""
        return {
            number
            for number, synapses in self._synapses.items()
            if number is not None and any(written.probe is None for written in synapses)
        }

    def _root_attributes(self) -> dict[str, str]:
        return {name: value for name, value in attributes_of(self.root).items() if name not in IGNORED_ROOT_ATTRIBUTES}

    # Full runs -------------------------------------------------------------------------------------------------------

    def _schedule_fully(self, now_s: int, reporter: Reporter | None) -> Decision:
        """Schedule the whole CIB, rebuild the cache from the result, and return the decision."""
        self._components = None
        status = self.root.find("status")
        states = [] if status is None else [part for part in status if part.tag == "node_state"]
        present = set(states)
        for state in [state for state in self._histories if state not in present]:
            del self._histories[state]
        decision = decide_on(read(self.root, now_s, reporter, histories=self._histories))
        self._changed, self._to_probe, self._reopened = set(), set(), set()
        self._node_histories = {}
        self._touched = {}
        self._altered = set()
        is_restricted = bool(decision.cluster.commitments) or decision.cluster.survivor is not None
        if decision.cluster.document.root is self.root and not is_restricted:
            self._components = find_components(decision.cluster)
        self._texts = {}
        if self._components is not None:
            of = {None, *self._components.by_number}
            self._synapses = self._sorter.by_component(self._components, decision.synapses, of)
            self._components.record_decision(decision.cluster, set(self._components.by_number))
            self._texts = {state: text_without_history(state) for state in states}
            self._attributes = self._root_attributes()
            self._definitions = Definitions(self._components, decision.cluster, self.root)
            self._node_histories = {
                state: NodeHistory(state, self._components, self._histories.get(state, ())) for state in states
            }
        return decision
