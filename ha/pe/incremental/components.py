# SPDX-License-Identifier: GPL-2.0-or-later
"""Connected components: sets of resources that constraints link to each other, directly or indirectly, and to no
others.

Problem. A resource can be scheduled apart from others only if their decisions do not depend on each other.

Rule. The decision for a component depends only on its own definitions and history, and on the shared inputs: cluster
options and node states. This holds as long as no node's state is derived from a resource's history. `find_components`
checks that condition in a cluster that has just been scheduled.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct

from ha.cib.language.element import Element, within
from ha.pe.core.configuration.operations import is_probe
from ha.pe.core.kinds.table import kind_of
from ha.pe.core.status.failcounts import base_name
from ha.pe.incremental.node_states import NodeState, is_local_change, state_of
from ha.pe.incremental.options import Options, has_global_change, options_of
from ha.pe.incremental.stable_placements import relevant_nodes_of, unprobed_nodes_of
from ha.pe.model.action import ADDED_TO_GRAPH, OPTIONAL
from ha.pe.model.assignment_counts import CountChanges
from ha.pe.model.cluster import Action, Cluster, Resource
from ha.pe.model.links import has_unsteady_link
from ha.pe.model.relevant_attributes import PER_RESOURCE, attributes_named

RESOURCE_REFERENCES = ("rsc", "with-rsc", "first", "then")
"""The attributes of a constraint that name a resource, a template or a tag."""
PLAIN_KINDS = frozenset(("primitive", "group", "clone", "master"))
"""The kinds of resources that have the same ids in the operation history as in the configuration."""

NODE_TASKS = frozenset(("do_shutdown", "stonith"))
"""Node actions that are ordered with the actions of many resources. While one is planned, all busy components are
scheduled together.
"""

Values = tuple[object, ...]


class Component(Struct):
    """The configuration elements that define and constrain the resources of one connected component.

    A resource that was removed from the configuration has no elements, and is known only from its history.
    """

    resources: list[Element] = []
    constraints: list[Element] = []


class Components(Struct):
    """The connected components of one cluster, and the cached results of the last decision for each."""

    by_number: dict[int, Component]
    number_of: dict[str, int]
    """The component of each resource id. Clone instances are listed without their instance numbers."""
    ranks: dict[str, int]
    """The position of each outermost resource in the order of placement."""
    always_scheduled: set[int]
    """The components that are part of every run: those with fence devices, with failures that put a node in standby,
    with decisions that depend on the time or on the nodes' resource counts, or with removed resources, whose rank
    depends on all histories.
    """
    shared: list[Element]
    """The templates and pattern constraints, which every run reads."""
    global_attributes: set[str]
    """The node attributes on which all components depend."""
    unused: set[str]
    """The ids that constraints refer to but no resource has."""
    options: Options
    nodes: dict[str, NodeState] = {}
    """The state of each node at the last run, by node id."""
    relevant_nodes: dict[int, set[str] | None] = {}
    """The ids of the nodes on which each component's placement depends; None if it may depend on any
    (`stable_placements`).
    """
    unprobed: dict[int, set[str]] = {}
    """The ids of the nodes that have not reported each component's state yet."""
    attribute_users: dict[str, set[int]] = {}
    """The components whose rules use a node attribute, by the attribute's name."""
    attributes: dict[str, Values] = {}
    """The values of each of those attributes on all nodes, at the last run."""
    connected: dict[int, set[int]] = {}
    """The components that new constraints have linked to each component since the last full run."""
    given: dict[str, CountChanges] = {}
    """The count changes that each outermost resource caused (`ha.pe.model.assignment_counts`)."""
    blocked: set[int] = set()
    """The components that need an action which cannot run. A node's shutdown also waits for them."""
    with_fence_devices: set[int] = set()

    def number_for(self, history_id: str) -> int | None:
        """Return the component of a resource id from the operation history or a fail count, or None if it
        is unknown.
        """
        number = self.number_of.get(history_id)
        return self.number_of.get(base_name(history_id)) if number is None else number

    def index_attributes(self, number: int, definition: Element) -> None:
        """Record which node attributes a resource or constraint of component `number` uses."""
        for name in attributes_named(definition):
            self.attribute_users.setdefault(name, set()).add(number)

    def connect(self, numbers: list[int]) -> None:
        """Record that a new constraint links these components, so that they are scheduled together from now on."""
        for other in numbers[1:]:
            self.connected.setdefault(numbers[0], set()).add(other)
            self.connected.setdefault(other, set()).add(numbers[0])

    def with_connected(self, numbers: set[int]) -> set[int]:
        """Return these components and all that new constraints have linked to them, directly or indirectly."""
        found = set(numbers)
        waiting = list(numbers)
        while waiting:
            more = self.connected.get(waiting.pop(), set()) - found
            found |= more
            waiting.extend(more)
        return found

    def update_ranks(self, priorities: dict[str, int], removed: list[str]) -> None:
        """Sort the outermost resources by priority. Ties keep the order of `priorities`, which is that of the
        configuration.

        Resources that were `removed` from the configuration come last, in the order of the operation histories.
        """
        ordered = [*sorted(priorities, key=lambda id: -priorities[id]), *removed]
        self.ranks = {id: rank for rank, id in enumerate(ordered)}

    def skipped_counts(self, wanted: set[int]) -> Iterator[tuple[int, CountChanges]]:
        """Yield the rank and cached placement of each outermost resource outside the `wanted` components."""
        for id, given in self.given.items():
            if self.number_of[id] not in wanted:
                yield self.ranks[id], given

    def also_affected(self, cluster: Cluster, scheduled: set[int], asked: set[int]) -> set[int] | None:
        """Return the components beyond `scheduled` that must be part of this run, or None if a full run is needed.

        `cluster` is compared with the options and nodes of the last run. The components in `asked` have up-to-date
        probes already.
        """
        if not is_separable(cluster) or has_global_change(self.options, options_of(cluster)):
            return None
        found = _always_scheduled(cluster, self.number_of)
        attributes = _attributes(cluster, self.attribute_users)
        for name, components in self.attribute_users.items():
            if attributes[name] != self.attributes.get(name):
                found |= components
        nodes = _node_states(cluster, self.global_attributes)
        if list(nodes) != list(self.nodes):
            return None
        changed = {id for id, state in nodes.items() if state != self.nodes[id]}
        if changed:
            if not all(is_local_change(self.nodes[id], nodes[id]) for id in changed):
                return None
            found |= self.depending_on(changed) | (self.unprobed_on(changed) - asked)
        return found - scheduled

    def depending_on(self, nodes: set[str]) -> set[int]:
        """Return the components whose placement may depend on one of these nodes."""
        return {
            n
            for n in self.by_number
            if (relevant_nodes := self.relevant_nodes.get(n)) is None or not relevant_nodes.isdisjoint(nodes)
        }

    def unprobed_on(self, nodes: set[str]) -> set[int]:
        """Return the components whose state one of these nodes has not reported yet."""
        return {number for number, unprobed in self.unprobed.items() if not unprobed.isdisjoint(nodes)}

    def record_decision(self, cluster: Cluster, scheduled: set[int]) -> None:
        """Cache the results of a run in which the components `scheduled` were scheduled."""
        self.options = options_of(cluster)
        self.nodes = _node_states(cluster, self.global_attributes)
        self.attributes = _attributes(cluster, self.attribute_users)
        self.given = {id: given for id, given in self.given.items() if self.number_of[id] not in scheduled}
        self.given |= cluster.assignment_counts.given
        self.always_scheduled = (self.always_scheduled - scheduled) | _always_scheduled(cluster, self.number_of)
        self.blocked = (self.blocked - scheduled) | _blocked(cluster, self.number_of)
        self.with_fence_devices = {self.number_of[one.id] for one in cluster.resources if _has_fence_device(one)}
        busy = busy_in(cluster, self.number_of, with_recurring=False)
        read = {self.number_of[resource.id] for resource in cluster.resources}
        for number in scheduled:
            # A removed resource is unknown while its node is offline, because that node's history is not read.
            self.relevant_nodes[number] = None if number in busy or number not in read else set()
            self.unprobed[number] = set()
        for resource in cluster.resources:
            number = self.number_of[resource.id]
            relevant_nodes, more = self.relevant_nodes[number], relevant_nodes_of(resource)
            self.relevant_nodes[number] = None if relevant_nodes is None or more is None else relevant_nodes | more
            self.unprobed[number] |= unprobed_nodes_of(resource)


def find_components(cluster: Cluster) -> Components | None:
    """Return the connected components of a cluster that has been scheduled and whose graph has been written.

    Return None if the cluster cannot be split, because decisions may depend on resources of other components.
    """
    section = cluster.document.section("resources")
    if section is None or not is_separable(cluster) or not _all_plain(cluster):
        return None
    owners = _outermost_ids(cluster, section)
    if owners is None:
        return None
    sets = _DisjointSets()
    unused: set[str] = set()
    constraints = list(_constraints(cluster, owners, sets, unused))
    _connect_by_model(cluster, sets)
    numbers: dict[str, int] = {}
    components: dict[int, Component] = {}
    definitions = {element.get("id"): element for element in section}
    for top in dict.fromkeys(owners.values()):
        number = numbers.setdefault(sets.find(top), len(components))
        component = components.setdefault(number, Component())
        if top in definitions:
            component.resources.append(definitions[top])
    number_of = {id: numbers[sets.find(top)] for id, top in owners.items()}
    for constraint, top in constraints:
        components[numbers[sets.find(top)]].constraints.append(constraint)
    ranks = {resource.id: rank for rank, resource in enumerate(cluster.resources)}
    shared = [element for element in section if element.tag == "template"]
    shared += [element for element in _section_of_constraints(cluster) if element.get("rsc-pattern") is not None]
    global_attributes = _global_attributes(cluster, shared)
    found = Components(components, number_of, ranks, set(), shared, global_attributes, unused, options_of(cluster))
    for number, component in components.items():
        for definition in (*component.resources, *component.constraints):
            found.index_attributes(number, definition)
    return found


def _outermost_ids(cluster: Cluster, section: Element) -> dict[str, str] | None:
    """Map each resource id to the id of its outermost resource.

    Return None if an id is ambiguous, or if a resource implies others, as a bundle or a guest node does.
    """
    owners: dict[str, str] = {}
    for element in section:
        top = element.get("id")
        if element.tag == "template" or top is None:
            continue
        for part in within(element, "primitive", "group", "clone", "master", "bundle"):
            id = part.get("id") or ""
            if id in owners or part.tag == "bundle":
                return None
            owners[id] = top
    for resource in cluster.resources:
        if resource.removed == (resource.id in owners):
            return None
        owners.setdefault(resource.id, resource.id)
    return owners


# Whether a cluster can be split --------------------------------------------------------------------------------------


def is_separable(cluster: Cluster) -> bool:
    """Return True if no node's state depends on a resource, and no resource's placement on another component."""
    return not (
        cluster.have_remote_nodes
        or cluster.unfencing
        or cluster.shutdown_lock
        or any(ticket.expires is not None for ticket in cluster.tickets.values())  # time alone can end it
        or cluster.placement_strategy != "default"
        or has_unsteady_link(cluster)
        or any(node.pending or node.score > 0 for node in cluster.nodes)
        or (any(node.unclean for node in cluster.nodes) and not _is_fencing_independent(cluster))
        or any(resource.removed and not _is_simply_removed(resource) for resource in cluster.resources)
    )


def _is_simply_removed(resource: Resource) -> bool:
    """Return True if a resource known only from the history was a plain one: not a clone instance, nor in
    a container.
    """
    return base_name(resource.id) == resource.id and not resource.removed_launched


def _is_fencing_independent(cluster: Cluster) -> bool:
    """Return True if a node is fenced in the same way whichever of the busy components are part of the run."""
    return not cluster.priority_fencing_ms and any(resource.any_within("managed") for resource in cluster.resources)


def _all_plain(cluster: Cluster) -> bool:
    configuration = cluster.document.root.find("configuration")
    return configuration is not None and is_plain(configuration)


def is_plain(definition: Element) -> bool:
    """Return True if a part of the configuration can be evaluated in an excerpt of the CIB and its result cached.

    It must not depend on the date, use an id-ref or a special kind of resource, or have a rule on fail counts or on an
    attribute name with a pattern.
    """
    for element in within(definition, "date_expression", "expression", "rsc_colocation", "op", "nvpair"):
        names = (element.get("name"), *(name for name, _ in element.items()))
        if element.tag == "date_expression" or "interval-origin" in names:
            return False
    if any(kind_of(tag) is not None for tag in {str(element.tag) for element in definition.iter("*")} - PLAIN_KINDS):
        return False
    for name in attributes_named(definition):
        if name.startswith(PER_RESOURCE) or "%" in name:
            return False
    return next(definition.iterfind(".//*[@id-ref]"), None) is None


def _node_states(cluster: Cluster, global_attributes: set[str]) -> dict[str, NodeState]:
    return {node.id: state_of(node, global_attributes) for node in cluster.nodes}


def _attributes(cluster: Cluster, names: Iterable[str]) -> dict[str, Values]:
    return {name: tuple(node.attributes.get(name) for node in cluster.nodes) for name in names}


def _always_scheduled(cluster: Cluster, number_of: dict[str, int]) -> set[int]:
    """Return the components of `cluster` that must be part of every run (`Components.always_scheduled`)."""
    found = {number_of[id] for id in cluster.unsettled}
    found.update(
        number_of[resource.id] for resource in cluster.resources if resource.removed or _has_fence_device(resource)
    )
    return found


def busy_in(cluster: Cluster, number_of: dict[str, int], *, with_recurring: bool = True) -> set[int]:
    """Return the components that have actions other than probes in the transition graph.

    Without `with_recurring`, starting or cancelling a recurring operation does not count either.
    """
    return {
        number_of[action.resource.outermost.id]
        for action in cluster.actions
        if action.resource is not None
        and action.has(ADDED_TO_GRAPH)
        and not is_probe(action.task, action.interval_ms)
        and (with_recurring or not action.interval_ms)
    }


def _blocked(cluster: Cluster, number_of: dict[str, int]) -> set[int]:
    """Return the components that have a required action which could not be added to the transition graph."""
    return {
        number_of[action.resource.outermost.id]
        for action in cluster.actions
        if action.resource is not None and not action.flags & (OPTIONAL | ADDED_TO_GRAPH)
    }


def _has_fence_device(resource: Resource) -> bool:
    return resource.fence_device or any(map(_has_fence_device, resource.children))


# Node attributes -----------------------------------------------------------------------------------------------------


def _global_attributes(cluster: Cluster, shared: list[Element]) -> set[str]:
    """Return the node attributes that options, defaults, templates and pattern constraints use."""
    configuration = cluster.document.root.find("configuration")
    assert configuration is not None
    sections = [section for section in configuration if section.tag not in ("resources", "constraints")]
    return set[str]().union(*map(attributes_named, (*sections, *shared)))


# Connections ---------------------------------------------------------------------------------------------------------


class _DisjointSets:
    """A union-find structure over names."""

    def __init__(self) -> None:
        self._above: dict[str, str] = {}

    def find(self, name: str) -> str:
        """Return the representative of the set that contains `name`."""
        top = name
        while (above := self._above.setdefault(top, top)) != top:
            top = above
        while name != top:
            self._above[name], name = top, self._above[name]
        return top

    def connect(self, one: str, other: str) -> None:
        self._above[self.find(one)] = self.find(other)


def _section_of_constraints(cluster: Cluster) -> Iterable[Element]:
    section = cluster.document.section("constraints")
    return () if section is None else section


def _constraints(
    cluster: Cluster, owners: dict[str, str], sets: _DisjointSets, unused: set[str]
) -> Iterator[tuple[Element, str]]:
    """Connect the resources that each constraint names, and yield the constraint with one of its outermost resources.

    Constraints that name no resource are skipped. Ids that match no resource are added to `unused`.
    """
    for constraint in _section_of_constraints(cluster):
        named: list[str] = []
        for element in constraint.iter("*"):
            ids = (
                [element.get("id")]
                if element.tag == "resource_ref"
                else [element.get(name) for name in RESOURCE_REFERENCES]
            )
            for id in ids:
                if id is not None:
                    candidates = _resources_named(cluster, id)
                    named.extend(owners[candidate] for candidate in candidates if candidate in owners)
                    unused.update(candidate for candidate in candidates if candidate not in owners)
        for other in named[1:]:
            sets.connect(named[0], other)
        if named:
            yield constraint, named[0]


def _resources_named(cluster: Cluster, id: str) -> list[str]:
    """Return all resource ids that `id` may stand for in a constraint, including the members of a tag or template."""
    candidates = [id, base_name(id), *cluster.tags.get(id, ()), *cluster.templates.get(id, ())]
    candidates.extend([base_name(candidate) for candidate in candidates[2:]])
    return candidates


def _connect_by_model(cluster: Cluster, sets: _DisjointSets) -> None:
    """Connect the resources that the scheduler's model links implicitly: by colocation, ordered actions
    or containment.
    """
    for colocation in cluster.colocations:
        sets.connect(colocation.dependent.outermost.id, colocation.primary.outermost.id)
    for ordering in cluster.orderings:
        ends = [resource.outermost.id for resource in (ordering.first_resource, ordering.then_resource) if resource]
        actions = (ordering.first_action, ordering.then_action)
        ends.extend(_set_name(action) for action in actions if action and action.task not in NODE_TASKS)
        for other in ends[1:]:
            sets.connect(ends[0], other)
    for action in cluster.actions:
        name = _set_name(action)
        for relation in action.before:
            if not {action.task, relation.action.task} & NODE_TASKS:
                sets.connect(name, _set_name(relation.action))
    for resource in cluster.resources:
        for launched in resource.launched:
            sets.connect(resource.id, launched.outermost.id)


def _set_name(action: Action) -> str:
    # An action without a resource links everything ordered with it. The space avoids clashes with resource ids.
    return f"action {action.id}" if action.resource is None else action.resource.outermost.id
