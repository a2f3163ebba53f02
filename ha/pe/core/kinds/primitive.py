# SPDX-License-Identifier: GPL-2.0-or-later
"""The primitive: a single resource that one agent manages."""

from __future__ import annotations

from collections.abc import Callable

from ha.cib.language.meta_attributes import (
    SENT_TO_LRMD,
)
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.core.actions import probes, relations, roles, shutdown
from ha.pe.core.actions.fencing import order_restart_with_unfencing
from ha.pe.core.actions.operations import set_next_role
from ha.pe.core.actions.orders import order_tasks
from ha.pe.core.configuration.digests import meta_name
from ha.pe.core.constraints import colocation as colocations
from ha.pe.core.constraints import location as locations
from ha.pe.core.placement import assignment, chain_scores, colocation_scores, utilization
from ha.pe.core.placement.node_scores import ban_everywhere, ban_node
from ha.pe.model.action import (
    FIRST_IMPLIES_THEN,
    IF_ON_SAME_NODE,
    INTERMEDIATE_STOP,
    ORDERED,
    PROMOTED_THEN_IMPLIES_FIRST,
    THEN_CANCELS_FIRST,
    THEN_IMPLIES_FIRST,
    UNRUNNABLE_FIRST_BLOCKS,
)
from ha.pe.model.cluster import Action, CandidateTable, Colocation, Location, Node, Place, Resource
from ha.pe.model.node import any_available, by_name, copy_table
from ha.pe.model.roles import Role

_UNIQUE_CLASSES = ("ocf", "stonith")
"""The agent classes that can tell several instances on one node apart."""
_NESTED_REMOTE_SCORE = 10_000


class Primitive(Resource):
    is_primitive = True
    __slots__ = ()

    def is_active(self, all_members: bool) -> bool:
        return any(node.unclean or node.online or not self.managed for node in self.active)

    def state(self, current: bool) -> Role:
        return self.orig_role if current else self.next_role

    def max_per_node(self) -> int:
        return 1

    def unpack(self) -> bool:
        top = self.top
        standard = (self.xml.get("class") or "").lower()
        if standard not in _UNIQUE_CLASSES and self.unique and top.is_clone:
            _force_anonymous(top)
            _force_anonymous(self)
        if standard != "ocf" and top.promotable:
            self.cluster.unpromotable[self.id.partition(":")[0]] = standard
            return False
        return True

    def resource_in_container(self) -> Resource | None:
        bundle = self.outermost
        return bundle.child_in(self) if bundle.is_bundle else None

    # Assignment ------------------------------------------------------------------------------------------------

    def assign(self, prefer: Node | None, stop_if_fail: bool) -> Place | None:
        cluster = self.cluster
        if self.parent is not None and not self.parent.assigning:
            self.parent.assign(prefer, stop_if_fail)
        if not self.unassigned:
            return self.assigned
        if self.assigning:
            # The colocations form a loop. The outer call for this resource will finish its assignment.
            return None
        self.assigning = True
        self._apply_colocations()
        chain_scores.invalidate_sums(self)
        if self.next_role is Role.STOPPED:
            ban_everywhere(self, "target-role")
        elif cluster.is_frozen and self.next_role > self.highest_frozen_role:
            set_next_role(self, self.highest_frozen_role, "no-quorum-policy=freeze")
        if cluster.wants_tables:
            cluster.reporter.table("pcmk__primitive_assign", self)
        if cluster.fencing_enabled and not cluster.have_fencing:
            # Fencing is enabled but there is no fence device, so no resource can be managed safely.
            self.managed = False
        if not self.managed:
            set_next_role(self, self.orig_role, "unmanaged")
            assignment.assign_resource(self, self.current_node, True, stop_if_fail)
            cluster.reporter.refused(self, "the lost peer may run it" if self.is_on_lost_peer else "it is not managed")
        elif cluster.stop_all:
            assignment.assign_resource(self, None, True, stop_if_fail)
            cluster.reporter.refused(self, "stop-all-resources is set")
        else:
            assignment.assign_best_node(self, prefer, stop_if_fail)
        self.assigning = False
        if self.is_remote_connection:
            self._connection_assigned()
        return self.assigned

    def _apply_colocations(self) -> None:
        # Mandatory ones first, so that the optional ones choose among what is left.
        this_with = colocations.this_with_colocations(self)
        with_this = colocations.with_this_colocations(self)
        for mandatory in (True, False):
            for colocation in this_with:
                if (abs(colocation.score) >= INFINITY) is mandatory:
                    self._colocate_with_primary(colocation)
            for colocation in with_this:
                if (abs(colocation.score) >= INFINITY) is mandatory:
                    colocation_scores.add_dependent_scores(colocation, self)

    def _colocate_with_primary(self, colocation: Colocation) -> None:
        primary = colocation.primary
        backup: CandidateTable | None = None
        if colocation.dependent_role >= Role.PROMOTED or MINUS_INFINITY < colocation.score < 0:
            backup = copy_table(self.allowed)
            self.cluster.reporter.tentative(self)
        if primary.unassigned:
            primary.assign(None, True)
        chain_scores.invalidate_sums(self)
        self.colocate_as_dependent(primary, colocation)
        if backup is not None:
            kept = any_available(self.allowed)
            self.cluster.reporter.settled(self, kept)
            if not kept:
                self.allowed = backup

    def _connection_assigned(self) -> None:
        node = self.cluster.node(self.id)
        assert node is not None
        if self.assigned is not None and self.next_role is not Role.STOPPED:
            node.online = True
            if not node.seen:
                node.unclean = False
        else:
            node.shutdown = True

    def colocate_as_dependent(self, primary: Resource, colocation: Colocation) -> int:
        return primary.colocate_as_primary(self, colocation)

    def colocate_as_primary(self, dependent: Resource, colocation: Colocation) -> int:
        return colocation_scores.apply_directly(dependent, self, colocation)

    def colocated_resources(self, origin: Resource | None, found: list[Resource]) -> list[Resource]:
        return colocation_scores.colocated_by_constraint(self, origin, found)

    def collect_with_this(self, origin: Resource, found: list[Colocation]) -> None:
        if self is origin:
            colocations.add_with_this_list(found, self.with_this)
            if self.parent is not None:
                self.parent.collect_with_this(origin, found)
        else:
            for colocation in self.with_this:
                if colocation.explicit:
                    colocations.add_with_this(found, colocation)

    def collect_this_with(self, origin: Resource, found: list[Colocation]) -> None:
        if self is origin:
            colocations.add_this_with_list(found, self.this_with)
            if self.parent is not None:
                self.parent.collect_this_with(origin, found)
        else:
            for colocation in self.this_with:
                if colocation.explicit:
                    colocations.add_this_with(found, colocation)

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

    def add_utilization(self, origin: Resource, together: list[Resource], total: dict[str, int]) -> None:
        if self.unassigned:
            utilization.release(total, self)

    def lock_to_shutdown_node(self) -> None:
        shutdown.lock_to_node(self)

    # Actions ---------------------------------------------------------------------------------------------------

    def internal_constraints(self) -> None:
        if not self.managed:
            return
        cluster = self.cluster
        order_tasks(self, "stop", self, "start", ORDERED | FIRST_IMPLIES_THEN | INTERMEDIATE_STOP)
        if self.top.promotable or self.orig_role > Role.UNPROMOTED:
            order_tasks(self, "demote", self, "stop", PROMOTED_THEN_IMPLIES_FIRST)
            order_tasks(self, "start", self, "promote", UNRUNNABLE_FIRST_BLOCKS)
        order_tasks(self, "lrm_delete", self, "monitor", IF_ON_SAME_NODE | THEN_CANCELS_FIRST)
        if not self.fence_device and cluster.unfencing and self.needs_unfencing:
            for node in self._allowed_nodes():
                order_restart_with_unfencing(self, node)
        if self.utilization and cluster.placement_strategy != "default":
            utilization.order_stops_before_load(self, self._allowed_nodes())
        if self.launcher is not None:
            self._depend_on_launcher(self.launcher)
        if self.is_remote_connection or self.fence_device:
            _avoid_remote_nodes(self)

    def _allowed_nodes(self) -> list[Node]:
        return sorted([entry.node for entry in self.allowed.values()], key=by_name)

    def _depend_on_launcher(self, launcher: Resource) -> None:
        remote: Resource | None
        if self.is_remote_connection:
            remote = None
            if not self.remote_nesting_allowed:
                _avoid_remote_nodes(launcher)
            order_tasks(launcher, "monitor", self, "stop", ORDERED)
        elif launcher.is_remote_connection:
            remote = launcher
        else:
            remote = contained_connection(launcher)
        if remote is not None:
            for entry in self.allowed.values():
                if entry.node.remote is not remote:
                    ban_node(self, entry, f"with {remote.id}, which contains it")
            return
        order_tasks(launcher, "start", self, "start", FIRST_IMPLIES_THEN | UNRUNNABLE_FIRST_BLOCKS)
        order_tasks(self, "stop", launcher, "stop", THEN_IMPLIES_FIRST)
        score = _NESTED_REMOTE_SCORE if self.remote_nesting_allowed else INFINITY
        colocations.new_colocation("#resource-with-container", None, score, self, launcher, influence=True)

    def create_actions(self) -> None:
        roles.create_role_actions(self)

    def create_probe(self, node: Node) -> bool:
        return probes.probe_on_node(self, node)

    def action_flags(self, action: Action, node: Place | None) -> int:
        return action.flags

    def update_ordered(self, first: Action, then: Action, node: Place | None, flags: int, mask: int, kind: int) -> int:
        return relations.update_ordered_actions(first, then, flags, mask, kind)

    # Graph -----------------------------------------------------------------------------------------------------

    def add_to_graph(self, add: Callable[[Action], None]) -> None:
        for action in self.newest_actions():
            add(action)

    def add_graph_meta(self, attributes: dict[str, str]) -> None:
        for name in ("clone", *SENT_TO_LRMD):
            value = self.meta.get(name)
            if value is not None:
                attributes[meta_name(name)] = value
        level: Resource | None = self
        while level is not None:
            if level.launcher is not None:
                attributes[meta_name("container")] = level.launcher.id
            level = level.parent
        address = self.meta.get("external-ip")
        if address is not None:
            attributes["pcmk_external_ip"] = address


def contained_connection(resource: Resource) -> Resource | None:
    """Return the connection resource of the guest node that runs inside `resource`, or None if there is none."""
    if not resource.cluster.have_remote_nodes:
        return None
    return next((launched for launched in resource.launched if launched.is_remote_connection), None)


def _avoid_remote_nodes(resource: Resource) -> None:
    for entry in resource.allowed.values():
        if entry.node.remote is not None:
            ban_node(resource, entry, "cannot run on a remote node")


def _force_anonymous(resource: Resource) -> None:
    resource.force_anonymous()
    for child in resource.children:
        _force_anonymous(child)
