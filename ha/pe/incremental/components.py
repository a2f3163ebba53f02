# SPDX-License-Identifier: GPL-2.0-or-later
"""Families: resources that constraints tie together, directly or by way of others, and nothing ties to the rest.

What is decided for a family depends on its own definitions and history and on what all have in common (options, the
states of nodes), as long as no node's state follows from a history. `find_components` checks that in a cluster
that was just decided.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from collections.abc import Set as AbstractSet

from msgspec import Struct

from ha.cib.language.element import Element, within
from ha.pe.core.configuration.operations import is_probe
from ha.pe.core.kinds import kind_of
from ha.pe.core.status.failcounts import base_name
from ha.pe.incremental.node_states import NodeState, concerns_some, state_of
from ha.pe.incremental.options import Options, concerns_all, concerns_each_at_home, options_of
from ha.pe.incremental.stable_placements import homes_of, unasked_of
from ha.pe.model.action import ADDED_TO_GRAPH, OPTIONAL, Action
from ha.pe.model.cluster import Cluster
from ha.pe.model.heeded import PER_RESOURCE, attributes_named
from ha.pe.model.resource import Resource
from ha.pe.model.turns import Given

CONSTRAINED = ("rsc", "with-rsc", "first", "then")
"""Attributes of a constraint that name a resource, a template or a tag."""
TOLD_APART = frozenset(("primitive", "group", "clone", "master"))
"""Kinds of resources that are called in the history as in the configuration."""

OF_NODES = frozenset(("do_shutdown", "stonith"))
"""Tasks that are ordered with actions of many resources. While there are such, whatever is to be done is looked at."""

Values = tuple[object, ...]


class Family(Struct):
    """The elements of the configuration that define its resources and constrain them.

    A resource that was removed has none: its history says what it was.
    """

    resources: list[Element] = []
    constraints: list[Element] = []


class Families(Struct):
    """Those of one cluster, by number.

    `number_of` knows every id that a resource, or an instance without its number, has; `ranks` the order in which the
    outermost ones are decided. `always` are the families that every decision must look at: with them nodes are fenced,
    their failures set a node aside, time alone changes what is decided for them, they choose by how many resources
    each node has, or they were removed, and their place among the others follows from all histories. `shared` are the
    elements beside resources and constraints of single families that every decision reads. `asking` are those that ask
    for a node attribute, by its name; `heeded` the attributes that count for all. `unused` are names in constraints
    that no resource has. `tied` are those that became one since they were told apart. `given` is what each outermost
    resource's turn came to (`model.turns`), `homes` the nodes that matter to a family, `unasked`
    those that have not told yet what it is there. For the `held` ones something would have to be done and cannot: a
    node's shutdown waits for it, too. The `fencers` have fence devices.
    """

    families: dict[int, Family]
    number_of: dict[str, int]
    ranks: dict[str, int]
    always: set[int]
    shared: list[Element]
    heeded: set[str]
    unused: set[str]
    options: Options
    nodes: dict[str, NodeState] = {}
    homes: dict[int, set[str] | None] = {}
    unasked: dict[int, set[str]] = {}
    asking: dict[str, set[int]] = {}
    attributes: dict[str, Values] = {}
    tied: dict[int, set[int]] = {}
    given: dict[str, Given] = {}
    held: set[int] = set()
    fencers: set[int] = set()

    def of(self, history_id: str) -> int | None:
        """The family that a name in the operation history, or of a fail count, belongs to."""
        number = self.number_of.get(history_id)
        return self.number_of.get(base_name(history_id)) if number is None else number

    def ask(self, number: int, definition: Element) -> None:
        """Notes which node attributes a definition of a family asks for."""
        for name in attributes_named(definition):
            self.asking.setdefault(name, set()).add(number)

    def tie(self, numbers: list[int]) -> None:
        for other in numbers[1:]:
            self.tied.setdefault(numbers[0], set()).add(other)
            self.tied.setdefault(other, set()).add(numbers[0])

    def with_tied(self, numbers: set[int]) -> set[int]:
        """These, and all that are one with them."""
        found = set(numbers)
        waiting = list(numbers)
        while waiting:
            more = self.tied.get(waiting.pop(), set()) - found
            found |= more
            waiting.extend(more)
        return found

    def rank(self, priorities: dict[str, int], removed: list[str]) -> None:
        """Sorts the outermost resources anew: `priorities` has them in the order of the configuration.

        Those that were removed from it come last, in the order in which the histories tell of them.
        """
        ordered = [*sorted(priorities, key=lambda id: -priorities[id]), *removed]
        self.ranks = {id: rank for rank, id in enumerate(ordered)}

    def turns_of_others(self, wanted: set[int]) -> Iterator[tuple[int, Given]]:
        """The rank and outcome of each turn, but for these families'."""
        for id, given in self.given.items():
            if self.number_of[id] not in wanted:
                yield self.ranks[id], given

    def missing(self, cluster: Cluster, looked_at: set[int], asked: set[int]) -> set[int] | None:
        """Which families besides these a decision in this cluster concerns; None if it concerns all.

        For the `asked` ones all nodes were asked that have not told of them yet.
        """
        if not is_separable(cluster) or concerns_all(self.options, options_of(cluster)):
            return None
        found = _to_look_at(cluster, self.number_of)
        attributes = _attributes(cluster, self.asking)
        for name, families in self.asking.items():
            if attributes[name] != self.attributes.get(name):
                found |= families
        nodes = _node_states(cluster, self.heeded)
        if list(nodes) != list(self.nodes):
            return None
        changed = {id for id, state in nodes.items() if state != self.nodes[id]}
        if changed:
            if not all(concerns_some(self.nodes[id], nodes[id]) for id in changed):
                return None
            found |= self.at_home(changed) | (self.unsure_of(changed) - asked)
        if concerns_each_at_home(self.options, options_of(cluster)):
            found |= self.families.keys() - self.resting(_online(cluster))
        return found - looked_at

    def concerned_at_home(self, cluster: Cluster) -> set[int]:
        """The families that rest, if an option has changed that says anything to them."""
        return self.resting(_online(cluster)) if concerns_each_at_home(self.options, options_of(cluster)) else set()

    def resting(self, online: AbstractSet[str]) -> set[int]:
        """Those that stay where they are, and of which each of the nodes `online` has told."""
        told = {number for number, unasked in self.unasked.items() if unasked.isdisjoint(online)}
        settled = {number for number, homes in self.homes.items() if homes is not None}
        return (told & settled) - self.always - self.held - self.tied.keys()

    def not_resting(self, cluster: Cluster) -> set[int]:
        """Of the families in a cluster that was decided, those that do not stay where they are."""
        found = _to_look_at(cluster, self.number_of) | _held(cluster, self.number_of)
        found |= busy_in(cluster, self.number_of, with_recurring=False)
        found.update(self.number_of[one.id] for one in cluster.resources if homes_of(one) is None)
        return found

    def fence_devices(self, cluster: Cluster) -> set[int]:
        """The families in a cluster that have any."""
        return {self.number_of[resource.id] for resource in cluster.resources if _has_fence_device(resource)}

    def at_home(self, nodes: set[str]) -> set[int]:
        """The families to which any of these nodes matters."""
        return {n for n in self.families if (homes := self.homes.get(n)) is None or not homes.isdisjoint(nodes)}

    def unsure_of(self, nodes: set[str]) -> set[int]:
        """The families of which any of these nodes has not told yet."""
        return {number for number, unasked in self.unasked.items() if not unasked.isdisjoint(nodes)}

    def settle(self, cluster: Cluster, looked_at: set[int]) -> None:
        """Takes over what a decision for these families came to."""
        self.options = options_of(cluster)
        self.nodes = _node_states(cluster, self.heeded)
        self.attributes = _attributes(cluster, self.asking)
        self.given = {id: given for id, given in self.given.items() if self.number_of[id] not in looked_at}
        self.given |= cluster.turns.given
        self.always = (self.always - looked_at) | _to_look_at(cluster, self.number_of)
        self.held = (self.held - looked_at) | _held(cluster, self.number_of)
        self.fencers = self.fence_devices(cluster)
        busy = busy_in(cluster, self.number_of, with_recurring=False)
        read = {self.number_of[resource.id] for resource in cluster.resources}
        for number in looked_at:
            # Of a removed one nothing is known while its node is away, whose history is not read then.
            self.homes[number] = None if number in busy or number not in read else set()
            self.unasked[number] = set()
        for resource in cluster.resources:
            number = self.number_of[resource.id]
            homes, more = self.homes[number], homes_of(resource)
            self.homes[number] = None if homes is None or more is None else homes | more
            self.unasked[number] |= unasked_of(resource)


def find_components(cluster: Cluster) -> Families | None:
    """The families of a cluster that was decided and written; None where one decides with an eye to another."""
    section = cluster.document.section("resources")
    if section is None or not is_separable(cluster) or not _all_plain(cluster):
        return None
    owners = _owners(cluster, section)
    if owners is None:
        return None
    ties = _Ties()
    unused: set[str] = set()
    constraints = list(_constraints(cluster, owners, ties, unused))
    _tie_by_model(cluster, ties)
    numbers: dict[str, int] = {}
    families: dict[int, Family] = {}
    definitions = {element.get("id"): element for element in section}
    for top in dict.fromkeys(owners.values()):
        number = numbers.setdefault(ties.find(top), len(families))
        family = families.setdefault(number, Family())
        if top in definitions:
            family.resources.append(definitions[top])
    number_of = {id: numbers[ties.find(top)] for id, top in owners.items()}
    for constraint, top in constraints:
        families[numbers[ties.find(top)]].constraints.append(constraint)
    ranks = {resource.id: rank for rank, resource in enumerate(cluster.resources)}
    shared = [element for element in section if element.tag == "template"]
    shared += [element for element in _section_of_constraints(cluster) if element.get("rsc-pattern") is not None]
    heeded = _heeded(cluster, shared)
    found = Families(families, number_of, ranks, set(), shared, heeded, unused, options_of(cluster))
    for number, family in families.items():
        for definition in (*family.resources, *family.constraints):
            found.ask(number, definition)
    return found


def _owners(cluster: Cluster, section: Element) -> dict[str, str] | None:
    """The outermost resource of every id, by its own id; None where an id may mean more than one, or another resource
    implies one (a guest's connection)."""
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


# Whether it can be told --------------------------------------------------------------------------------------------


def is_separable(cluster: Cluster) -> bool:
    """Whether every node's state, and every choice, followed from the resource's own family."""
    return not (
        cluster.have_remote_nodes
        or cluster.unfencing
        or cluster.shutdown_lock
        or cluster.placement_strategy != "default"
        or any(node.pending or node.score > 0 for node in cluster.nodes)
        or (any(node.unclean for node in cluster.nodes) and not _fenced_by_themselves(cluster))
        or any(resource.removed and not _is_simply_removed(resource) for resource in cluster.resources)
    )


def _is_simply_removed(resource: Resource) -> bool:
    """Whether what is in the history only was a resource by itself, not an instance of one, or inside a container."""
    return base_name(resource.id) == resource.id and not resource.removed_launched


def _fenced_by_themselves(cluster: Cluster) -> bool:
    """Whether the fencing of a node is the same whichever of the busy resources are looked at."""
    return not cluster.priority_fencing_ms and any(resource.any_within("managed") for resource in cluster.resources)


def _all_plain(cluster: Cluster) -> bool:
    configuration = cluster.document.root.find("configuration")
    return configuration is not None and is_plain(configuration)


def is_plain(definition: Element) -> bool:
    """Whether a part of the configuration means the same in a year and wherever it is read, resource by resource."""
    for element in within(definition, "date_expression", "expression", "rsc_colocation", "op", "nvpair"):
        names = (element.get("name"), *(name for name, _ in element.items()))
        if element.tag == "date_expression" or "interval-origin" in names:
            return False
    if any(kind_of(tag) is not None for tag in {str(element.tag) for element in definition.iter("*")} - TOLD_APART):
        return False
    for name in attributes_named(definition):
        if name.startswith(PER_RESOURCE) or "%" in name:
            return False
    return next(definition.iterfind(".//*[@id-ref]"), None) is None


def _online(cluster: Cluster) -> set[str]:
    return {node.id for node in cluster.nodes if node.online}


def _node_states(cluster: Cluster, heeded: set[str]) -> dict[str, NodeState]:
    return {node.id: state_of(node, heeded) for node in cluster.nodes}


def _attributes(cluster: Cluster, names: Iterable[str]) -> dict[str, Values]:
    return {name: tuple(node.attributes.get(name) for node in cluster.nodes) for name in names}


def _to_look_at(cluster: Cluster, number_of: dict[str, int]) -> set[int]:
    """The families every decision must look at."""
    found = {number_of[id] for id in cluster.unsettled}
    found.update(
        number_of[resource.id] for resource in cluster.resources if resource.removed or _has_fence_device(resource)
    )
    return found


def busy_in(cluster: Cluster, number_of: dict[str, int], *, with_recurring: bool = True) -> set[int]:
    """The families for which more is to be done than to ask nodes for them, and than to begin or end their recurring
    operations, if these do not count."""
    return {
        number_of[action.resource.outermost.id]
        for action in cluster.actions
        if action.resource is not None
        and action.has(ADDED_TO_GRAPH)
        and not is_probe(action.task, action.interval_ms)
        and (with_recurring or not action.interval_ms)
    }


def _held(cluster: Cluster, number_of: dict[str, int]) -> set[int]:
    return {
        number_of[action.resource.outermost.id]
        for action in cluster.actions
        if action.resource is not None and not action.flags & (OPTIONAL | ADDED_TO_GRAPH)
    }


def _has_fence_device(resource: Resource) -> bool:
    return resource.fence_device or any(map(_has_fence_device, resource.children))


# Which attributes of nodes they ask for ----------------------------------------------------------------------------


def _heeded(cluster: Cluster, shared: list[Element]) -> set[str]:
    """The attributes that count for all."""
    configuration = cluster.document.root.find("configuration")
    assert configuration is not None
    sections = [section for section in configuration if section.tag not in ("resources", "constraints")]
    return set[str]().union(*map(attributes_named, (*sections, *shared)))


# What ties them ----------------------------------------------------------------------------------------------------


class _Ties:
    """Disjoint sets of names."""

    def __init__(self) -> None:
        self._above: dict[str, str] = {}

    def find(self, name: str) -> str:
        """The name that stands for the set of `name`."""
        top = name
        while (above := self._above.setdefault(top, top)) != top:
            top = above
        while name != top:
            self._above[name], name = top, self._above[name]
        return top

    def tie(self, one: str, other: str) -> None:
        self._above[self.find(one)] = self.find(other)


def _section_of_constraints(cluster: Cluster) -> Iterable[Element]:
    section = cluster.document.section("constraints")
    return () if section is None else section


def _constraints(
    cluster: Cluster, owners: dict[str, str], ties: _Ties, unused: set[str]
) -> Iterator[tuple[Element, str]]:
    """Ties what a constraint names; (element, one of them) for each that names anything."""
    for constraint in _section_of_constraints(cluster):
        named: list[str] = []
        for element in constraint.iter("*"):
            ids = [element.get("id")] if element.tag == "resource_ref" else [element.get(name) for name in CONSTRAINED]
            for id in ids:
                if id is not None:
                    candidates = _meant(cluster, id)
                    named.extend(owners[candidate] for candidate in candidates if candidate in owners)
                    unused.update(candidate for candidate in candidates if candidate not in owners)
        for other in named[1:]:
            ties.tie(named[0], other)
        if named:
            yield constraint, named[0]


def _meant(cluster: Cluster, id: str) -> list[str]:
    """The resources that an id, or a tag or template of that name, may mean."""
    candidates = [id, base_name(id), *cluster.tags.get(id, ()), *cluster.templates.get(id, ())]
    candidates.extend([base_name(candidate) for candidate in candidates[2:]])
    return candidates


def _tie_by_model(cluster: Cluster, ties: _Ties) -> None:
    """What kinds, histories and decisions tie besides."""
    for colocation in cluster.colocations:
        ties.tie(colocation.dependent.outermost.id, colocation.primary.outermost.id)
    for ordering in cluster.orderings:
        ends = [resource.outermost.id for resource in (ordering.first_resource, ordering.then_resource) if resource]
        actions = (ordering.first_action, ordering.then_action)
        ends.extend(_name(action) for action in actions if action and action.task not in OF_NODES)
        for other in ends[1:]:
            ties.tie(ends[0], other)
    for action in cluster.actions:
        name = _name(action)
        for relation in action.before:
            if not {action.task, relation.action.task} & OF_NODES:
                ties.tie(name, _name(relation.action))
    for resource in cluster.resources:
        for launched in resource.launched:
            ties.tie(resource.id, launched.outermost.id)


def _name(action: Action) -> str:
    # No id of a resource has a space: what belongs to none ties what it is ordered with.
    return f"action {action.id}" if action.resource is None else action.resource.outermost.id
