# SPDX-License-Identifier: GPL-2.0-or-later
"""The bundle: a set of containers, each with an address, a remote connection, and an instance of a primitive."""

from __future__ import annotations

from collections.abc import Callable

from ha.cib.language import scores
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.core.actions.operations import resource_pseudo_action
from ha.pe.core.actions.orders import new_ordering, order_starts, order_stops, order_tasks
from ha.pe.core.configuration.bundle_definition import (
    BundleDefinition,
    add_implied_mounts,
    clone_definition,
    read_definition,
)
from ha.pe.core.configuration.digests import needs_host_address, resource_address
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.configuration.resources import unpack_resource
from ha.pe.core.constraints import colocation as colocations
from ha.pe.core.constraints import location as locations
from ha.pe.core.instances import collective_actions, distribution, order, promotion
from ha.pe.core.instances.replicas import Replica, assign_replica, create_parts, create_replicas
from ha.pe.core.kinds.clone import Clone
from ha.pe.core.placement import assignment, colocation_scores, instance_search
from ha.pe.model.action import (
    FIRST_IMPLIES_THEN_GRAPHED,
    GUEST_ALLOWED,
    IF_ON_SAME_NODE,
    NESTED_REMOTE_PROBE,
    ORDERED,
    THEN_IMPLIES_FIRST,
    THEN_IMPLIES_FIRST_GRAPHED,
    UNRUNNABLE_FIRST_BLOCKS,
    actions_on_node,
)
from ha.pe.model.cluster import Action, CandidateTable, Colocation, Location, Node, Place, Resource
from ha.pe.model.collection import Collection
from ha.pe.model.resource import MAX_REPLICAS
from ha.pe.model.roles import Role

_INSIDE_TASKS = frozenset(("notify", "notified", "promote", "promoted", "demote", "demoted"))
_OUTSIDE_TASKS = frozenset(("stop", "stopped", "start", "running", "monitor", "do_shutdown", "stonith"))


class Bundle(Collection):
    """Runs replicas of a container. `child` is the clone of the primitive inside them, if there is one."""

    is_bundle = True
    has_instances = True
    __slots__ = ("child", "definition", "replicas")

    child: Clone | None
    definition: BundleDefinition

    # State -----------------------------------------------------------------------------------------------------

    def is_active(self, all_members: bool) -> bool:
        # One inactive part settles "all", and one active part settles "any".
        for replica in self.replicas:
            for part in (replica.ip, replica.child, replica.container, replica.connection):
                if part is not None:
                    active = part.is_active(all_members)
                    if active is not all_members:
                        return active
        return all_members

    def state(self, current: bool) -> Role:
        return Role.UNKNOWN

    def max_per_node(self) -> int:
        return self.definition.replicas_per_host

    def instances(self) -> list[Resource]:
        return [replica.container for replica in self.replicas]

    def hosts(self) -> list[Node]:
        """Return the nodes on which the bundle's containers are active, in replica order."""
        return list(dict.fromkeys(node for container in self.instances() for node in container.active))

    @property
    def bundled_resource(self) -> Resource | None:
        return self.child

    def replica_on(self, node: Node) -> Resource | None:
        return next((replica.child for replica in self.replicas if replica.node is node), None)

    def child_in(self, container: Resource) -> Resource | None:
        return next((replica.child for replica in self.replicas if replica.container is container), None)

    # Reading the configuration ---------------------------------------------------------------------------------

    def unpack(self) -> bool:
        self.child = None
        self.replicas: list[Replica] = []
        definition = read_definition(self.xml)
        if definition is None:
            return False
        self.definition = definition
        definition.replicas = self.cluster.instances_within(MAX_REPLICAS, self.id, definition.replicas)
        self.unique = definition.unique
        primitive = self.xml.find("primitive")
        if primitive is not None:
            if not definition.has_valid_network:
                return False
            child = unpack_resource(self.cluster, clone_definition(definition, primitive), self)
            if not isinstance(child, Clone):
                return False
            self.child = child
            add_implied_mounts(definition)
        self.replicas = create_replicas(self, definition, self.child)
        for replica in self.replicas:
            if not create_parts(self, definition, replica):
                return False
        if self.child is not None:
            self.children.append(self.child)
        return True

    # Assignment ------------------------------------------------------------------------------------------------

    def assign(self, prefer: Node | None, stop_if_fail: bool) -> Place | None:
        self.assigning = True
        if self.cluster.wants_tables:
            self.cluster.reporter.table("pcmk__bundle_assign", self)
        containers = self.instances()
        order.sort_instances(containers)
        distribution.assign_instances(self, containers, self.definition.replicas, self.max_per_node())
        for replica in self.replicas:
            assign_replica(replica, prefer, stop_if_fail)
        if self.child is not None:
            for entry in self.child.allowed.values():
                inside = any(replica.node is entry.node for replica in self.replicas)
                entry.score = 0 if inside else MINUS_INFINITY
                self.cluster.reporter.score(
                    self.child, entry.node, entry.score, entry.score, f"replica of {self.id}", True
                )
            self.child.assign(prefer, stop_if_fail)
        self.assigning = self.unassigned = False
        return None

    def colocate_as_dependent(self, primary: Resource, colocation: Colocation) -> int:
        raise AssertionError("a container, not its bundle, is the dependent of a colocation")

    def colocate_as_primary(self, dependent: Resource, colocation: Colocation) -> int:
        if self.unassigned:
            return 0
        mandatory = colocation.score >= INFINITY
        if colocation.dependent.has_instances:
            container = self._compatible_container(dependent)
            if container is not None:
                return dependent.colocate_as_dependent(container, colocation)
            if mandatory:
                assignment.assign_resource(dependent, None, True, True)
                self.cluster.reporter.refused(dependent, f"{colocation.id}: no replica of {self.id} to be with")
            return 0
        delta = 0
        places: list[Place] = []
        for replica in self.replicas:
            container = replica.container
            if not mandatory:
                delta = scores.add(delta, container.colocate_as_primary(dependent, colocation))
                continue
            place = container.location(assigned=True)
            if place is None or container.any_within("blocked"):
                continue
            if colocation.primary_role >= Role.PROMOTED and (
                replica.child is None or replica.child.next_role < Role.PROMOTED
            ):
                continue
            places.insert(0, place)
        if mandatory:
            colocation_scores.intersect_nodes(dependent, colocation, places, False)
        return delta

    def _compatible_container(self, dependent: Resource) -> Resource | None:
        place = _host_of(dependent.location(assigned=True))
        if place is not None:
            return self._container_on(place)
        for entry in assignment.sort_table(self.cluster, dependent.allowed, None):
            host = _host_of(entry)
            container = None if host is None else self._container_on(host)
            if container is not None:
                return container
        return None

    def _container_on(self, place: Place) -> Resource | None:
        for replica in self.replicas:
            if instance_search.instance_matches(replica.container, place, Role.UNKNOWN, False, None):
                return replica.container
        return None

    def colocated_resources(self, origin: Resource | None, found: list[Resource]) -> list[Resource]:
        return colocation_scores.colocated_by_constraint(self, origin, found)

    def _colocations_apply_to(self, origin: Resource) -> bool:
        """Return True if the bundle's colocations apply to `origin`.

        They apply to the bundle itself, to its containers, and to the promotion of the instances inside them.
        """
        if origin is self or origin.replica_container:
            return True
        child = self.child
        if child is None or not child.promotable or origin.top is not child:
            return False
        if origin is child:
            return child.promotion_done
        return not origin.unassigned

    def collect_with_this(self, origin: Resource, found: list[Colocation]) -> None:
        if self._colocations_apply_to(origin):
            colocations.add_with_this_list(found, self.with_this)

    def collect_this_with(self, origin: Resource, found: list[Colocation]) -> None:
        if self._colocations_apply_to(origin):
            colocations.add_this_with_list(found, self.this_with)

    def add_colocated_node_scores(
        self,
        target: Resource | None,
        table: CandidateTable | None,
        colocation: Colocation | None,
        factor: float,
        select: int,
    ) -> CandidateTable | None:
        return colocation_scores.add_colocated_scores(self, target, table, colocation, factor, select)

    def apply_location(self, location: Location) -> None:
        locations.apply_to_table(self, location)
        for replica in self.replicas:
            replica.container.apply_location(location)
            if replica.ip is not None:
                replica.ip.apply_location(location)
        if self.child is not None and location.role in (Role.UNPROMOTED, Role.PROMOTED):
            self.child.apply_location(location)
            self.child.locations.append(location)

    def add_utilization(self, origin: Resource, together: list[Resource], total: dict[str, int]) -> None:
        if self.unassigned and self.replicas:
            self.replicas[0].container.add_utilization(origin, together, total)

    def lock_to_shutdown_node(self) -> None:
        # Replicas are interchangeable, so they are never locked to a node.
        pass

    # Actions ---------------------------------------------------------------------------------------------------

    def internal_constraints(self) -> None:
        for replica in self.replicas:
            self._constrain_replica(replica)
        child = self.child
        if child is None:
            return
        order_tasks(self, "start", child, "start", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(child, "running", self, "running", FIRST_IMPLIES_THEN_GRAPHED)
        order_tasks(self, "stop", child, "stop", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(child, "stopped", self, "stopped", FIRST_IMPLIES_THEN_GRAPHED)
        child.internal_constraints()
        if not child.promotable:
            return
        for first, then in promotion.RESTART_ORDER:
            order_tasks(self, first, self, then, ORDERED)
        order_tasks(self, "demote", child, "demote", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(child, "demoted", self, "demoted", FIRST_IMPLIES_THEN_GRAPHED)
        order_tasks(self, "promote", child, "promote", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(child, "promoted", self, "promoted", FIRST_IMPLIES_THEN_GRAPHED)

    def _constrain_replica(self, replica: Replica) -> None:
        container = replica.container
        container.internal_constraints()
        order_starts(self, container, UNRUNNABLE_FIRST_BLOCKS | THEN_IMPLIES_FIRST_GRAPHED)
        if replica.child is not None:
            order_stops(self, replica.child, THEN_IMPLIES_FIRST_GRAPHED)
        order_stops(self, container, THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(container, "start", self, "running", FIRST_IMPLIES_THEN_GRAPHED)
        order_tasks(container, "stop", self, "stopped", FIRST_IMPLIES_THEN_GRAPHED)
        if replica.ip is not None:
            replica.ip.internal_constraints()
            order_starts(replica.ip, container, UNRUNNABLE_FIRST_BLOCKS | GUEST_ALLOWED)
            order_stops(container, replica.ip, THEN_IMPLIES_FIRST | GUEST_ALLOWED)
            colocations.new_colocation("#ip-with-container", None, INFINITY, replica.ip, container, influence=True)
        if replica.connection is not None:
            replica.connection.internal_constraints()

    def create_actions(self) -> None:
        for replica in self.replicas:
            for part in (replica.ip, replica.container, replica.connection):
                if part is not None:
                    part.create_actions()
        collective_actions.create_instance_actions(self, self.instances())
        if self.child is None:
            return
        self.child.create_actions()
        if self.child.promotable:
            for task, done in (("promote", "promoted"), ("demote", "demoted")):
                resource_pseudo_action(self, task, True, True)
                resource_pseudo_action(self, done, True, True).priority = INFINITY

    def create_probe(self, node: Node) -> bool:
        created = False
        for replica in self.replicas:
            if replica.ip is not None:
                created = replica.ip.create_probe(node) or created
            if replica.child is not None and replica.node is node:
                created = replica.child.create_probe(node) or created
            if replica.container.create_probe(node):
                created = True
                if self.max_per_node() == 1:
                    self._order_starts_after_probe(replica)
            if replica.connection is not None and replica.connection.create_probe(node):
                created = self._order_connection_probe(replica.container, replica.connection, node) or created
        return created

    def _order_starts_after_probe(self, probed: Replica) -> None:
        # The probe may find this replica on the node where another one is about to start.
        for replica in self.replicas:
            if replica is not probed:
                new_ordering(
                    self.cluster,
                    ORDERED | IF_ON_SAME_NODE,
                    first_resource=probed.container,
                    first_key=probed.container.key("monitor"),
                    then_resource=replica.container,
                    then_key=replica.container.key("start"),
                )

    def _order_connection_probe(self, container: Resource, connection: Resource, node: Node) -> bool:
        probes = actions_on_node(connection, connection.key("monitor"), node)
        if not probes:
            return False
        new_ordering(
            self.cluster,
            NESTED_REMOTE_PROBE,
            first_resource=container,
            first_key=container.key("start"),
            then_resource=connection,
            then=probes[-1],
        )
        return True

    def _sum_up_flags(self, action: Action, node: Place | None) -> int:
        inside = action.task in _INSIDE_TASKS or action.task not in _OUTSIDE_TASKS
        if self.child is not None and inside:
            return collective_actions.collective_flags(action, self.child.children, node)
        return collective_actions.collective_flags(action, self.instances(), node)

    def update_ordered(self, first: Action, then: Action, node: Place | None, flags: int, mask: int, kind: int) -> int:
        return collective_actions.update_ordered_instances(first, then, node, flags, mask, kind)

    # Graph -----------------------------------------------------------------------------------------------------

    def add_to_graph(self, add: Callable[[Action], None]) -> None:
        if self.child is not None:
            self.child.add_to_graph(add)
        for replica in self.replicas:
            connection = replica.connection
            if connection is not None and needs_host_address(connection):
                address = resource_address(connection)
                if address is not None:
                    parameters(connection, None)["addr"] = address
            for part in (replica.ip, replica.container, connection):
                if part is not None:
                    part.add_to_graph(add)

    def add_graph_meta(self, attributes: dict[str, str]) -> None:
        pass


def _host_of(place: Place | None) -> Place | None:
    """Return `place`, or, if it is a bundle node, the place to which that node's container is assigned."""
    if place is not None and place.node.is_bundle_node:
        assert place.node.remote is not None
        assert place.node.remote.launcher is not None
        return place.node.remote.launcher.location(assigned=True)
    return place
