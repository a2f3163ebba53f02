# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster: everything one run of the engine knows, from the CIB and from its own decisions so far."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.cib.language.attribute_sets import read_sets
from ha.cib.language.element import Element
from ha.cib.language.options import option_value
from ha.cib.language.rules import RuleInput
from ha.cib.language.values import is_true
from ha.pe.model.document import Document
from ha.pe.model.turns import Turns

if TYPE_CHECKING:
    from collections.abc import Callable

    from ha.pe.model.action import Action, Ordering
    from ha.pe.model.constraint import Colocation, Location
    from ha.pe.model.history import ResourceHistory
    from ha.pe.model.node import Node
    from ha.pe.model.pledges import Pledge
    from ha.pe.model.reporter import Reporter
    from ha.pe.model.resource import Resource
    from ha.pe.model.ticket import Ticket

NEVER = 253_402_300_800
"""The year 10000, in seconds since 1970."""
FEATURE_SET = "3.20.5"
"""The level of behaviour the engine matches; it is part of every action's attributes."""


class FailedOperation:
    """A failed entry of the operation history, for the status display."""

    __slots__ = ("element", "key", "node", "resource_id")

    def __init__(self, element: Element, node: Node, resource_id: str, key: str) -> None:
        self.element = element
        self.node = node
        self.resource_id = resource_id
        self.key = key


class ParameterCheck:
    """A comparison of parameters put off until a bundle's address is known; `owner` is the name in the history."""

    __slots__ = ("is_last_failure", "node", "operation", "owner", "resource")

    def __init__(self, operation: Element, owner: str, resource: Resource, node: Node, is_last_failure: bool) -> None:
        self.operation = operation
        self.owner = owner
        self.resource = resource
        self.node = node
        self.is_last_failure = is_last_failure


class Cluster:
    """The working set of one run. `now` is in seconds since the epoch, `kind_of` tells the class of resources whose
    elements have a name."""

    __slots__ = (
        "_by_history", "_by_id", "_node_by_id", "_node_by_name", "actions", "arrivals", "cancel_removed_actions",
        "colocations", "concurrent_fencing", "curtailed", "dc", "document", "failed",
        "failed_keys",
        "fence_action",
        "fence_remote_without_quorum", "fencing_enabled", "have_fencing", "have_remote_nodes", "health_colours",
        "histories", "in_maintenance", "kind_of", "locations", "lrm_index", "next_action_id", "no_quorum_policy",
        "node_pending_ms", "nodes", "now", "on_fail_block", "op_defaults", "options", "orderings", "parameter_checks",
        "placement_strategy", "pledges", "priority_fencing_ms", "probe_resources", "quorate", "recheck_by", "refreshed",
        "reporter", "resources", "restart_marks", "roles_in_doubt", "rsc_defaults", "sanitized", "shutdown_lock",
        "shutdown_lock_ms", "singletons", "start_failure_fatal", "startup_fencing", "stop_all", "stop_needed",
        "stop_removed_resources", "symmetric", "tags", "templates", "tickets", "turns", "unfencing", "unsettled",
        "wants_tables",
    )  # fmt: skip

    def __init__(
        self, document: Document, now: int, reporter: Reporter, kind_of: Callable[[str], type[Resource] | None]
    ) -> None:
        self.document = document
        self.now = now
        self.reporter = reporter
        self.kind_of = kind_of
        self.wants_tables = False
        self.options: dict[str, str] = {}
        self.nodes: list[Node] = []
        self._node_by_name: dict[str, Node] = {}
        self._node_by_id: dict[str, Node] = {}
        self.resources: list[Resource] = []
        self._by_id: dict[str, list[Resource]] = {}
        self._by_history: dict[str, list[Resource]] = {}
        self.dc: Node | None = None
        self.actions: list[Action] = []
        self.next_action_id = 1
        self.singletons: dict[str, Action] = {}
        self.orderings: list[Ordering] = []
        self.locations: list[Location] = []
        self.colocations: list[Colocation] = []
        self.tickets: dict[str, Ticket] = {}
        self.tags: dict[str, list[str]] = {}
        self.templates: dict[str, list[str]] = {}
        self.failed: list[FailedOperation] = []
        self.failed_keys: set[tuple[str, str]] = set()
        """The operation key and node id of each entry of `failed`."""
        self.curtailed: list[str] = []
        """Sentences about resources that get fewer instances than they ask for."""
        self.parameter_checks: list[ParameterCheck] = []
        self.stop_needed: list[Resource] = []
        self.refreshed: dict[str, list[Node]] = {}
        """By resource: where its history was forgotten while it may have been active."""
        self.arrivals: list[tuple[Resource, Node]] = []
        """Where a live migration that is over may have left a resource, and nobody has looked since."""
        self.roles_in_doubt: set[str] = set()
        """Clones of which a node that is awaited may have a promoted instance, unknown or failed as it is (P1)."""
        self.recheck_by: int | None = None
        self.unsettled: dict[str, None] = {}
        """Outermost resources that every decision must look at, whatever has changed: their failures expire, or put a
        node into standby, or a node was chosen for them among equals by how many resources each has so far."""
        self.turns = Turns()
        self.rsc_defaults: Element | None = None
        self.op_defaults: Element | None = None
        self.histories: dict[Element, list[ResourceHistory]] = {}
        self.lrm_index: dict[str, dict[str, Element]] | None = None
        self.on_fail_block: dict[str, list[Element]] | None = None
        self.have_fencing = self.have_remote_nodes = self.unfencing = False
        self.sanitized = False
        self.restart_marks: set[tuple[str, str, str]] = set()
        self.quorate = False
        self.pledges: dict[str, Pledge] = {}
        """Without quorum: those of the nodes that are in reach, by id."""
        self.no_quorum_policy = "stop"
        self.health_colours: dict[str, int] = {}
        self.cancel_removed_actions = self.stop_removed_resources = self.symmetric = True
        self.concurrent_fencing = self.probe_resources = self.start_failure_fatal = True
        self.fencing_enabled = self.startup_fencing = self.fence_remote_without_quorum = False
        self.in_maintenance = self.stop_all = self.shutdown_lock = False
        self.fence_action = "reboot"
        self.placement_strategy = "default"
        self.priority_fencing_ms = self.node_pending_ms = self.shutdown_lock_ms = 0

    @property
    def is_frozen(self) -> bool:
        return not self.quorate and self.no_quorum_policy == "freeze"

    @property
    def stops_everything(self) -> bool:
        """Whether others may start what runs here when the takeover grace is over (P1)."""
        return not (self.quorate or self.fencing_enabled or self.no_quorum_policy in ("ignore", "freeze"))

    def instances_within(self, limit: int, resource_id: str, wanted: int) -> int:
        """As many instances as the resource wants, or `limit`."""
        if wanted > limit:
            self.curtailed.append(f"{resource_id} requests {wanted} instances; using the limit of {limit}")
        return min(wanted, limit)

    # Options ---------------------------------------------------------------------------------------------------

    def option(self, name: str) -> str:
        return option_value(self.options, name)

    def flag(self, name: str) -> bool:
        return is_true(self.option(name))

    # Rules and attributes --------------------------------------------------------------------------------------

    def rule_input(self) -> RuleInput:
        return RuleInput(self.now, self.document.resolve)

    def read_attributes(
        self,
        parent: Element | None,
        tag: str,
        values: dict[str, str],
        given: RuleInput | None = None,
        first_id: str | None = None,
    ) -> None:
        """Adds the attribute sets `tag` of `parent` to `values` (see `language.attribute_sets`)."""
        if parent is None:
            return
        if given is None:
            given = self.rule_input()
        given.next_change = None
        read_sets(parent, tag, given, values, first_id)
        if given.next_change is not None:
            self.recheck_at(given.next_change)

    def recheck_at(self, moment: int) -> None:
        """The decision may be another one from `moment` (seconds since the epoch) on."""
        if self.now < moment < NEVER and (self.recheck_by is None or self.recheck_by > moment):
            self.recheck_by = moment

    # Nodes -----------------------------------------------------------------------------------------------------

    def add_node(self, node: Node) -> None:
        self._node_by_name.setdefault(node.name.lower(), node)
        self._node_by_id.setdefault(node.id.lower(), node)

    def node(self, name: str | None) -> Node | None:
        """The node with this name, in any case."""
        return None if name is None else self._node_by_name.get(name.lower())

    def node_by_id(self, id: str | None) -> Node | None:
        return None if id is None else self._node_by_id.get(id.lower())

    # Resources -------------------------------------------------------------------------------------------------

    def index(self, resource: Resource) -> None:
        """Makes a resource findable; its children index themselves."""
        self._by_id.setdefault(resource.id, []).append(resource)

    def forget(self, resource: Resource) -> None:
        """Makes a resource whose definition turned out to be unusable, and all within it, unknown again."""
        for index in (self._by_id, self._by_history):
            for known in index.values():
                known[:] = [one for one in known if one is not resource and not one.is_within(resource)]

    def set_history_id(self, resource: Resource, history_id: str | None) -> None:
        """The name under which the operation history of an instance goes, where it is not the instance's own."""
        if resource.history_id is not None:
            self._by_history[resource.history_id].remove(resource)
        resource.history_id = history_id
        if history_id is not None:
            self._by_history.setdefault(history_id, []).append(resource)

    def find(self, id: str | None) -> Resource | None:
        """The first resource, or instance, that has this id or this name in the history."""
        if id is None:
            return None
        alone = self._by_id.get(id)
        if alone is not None and len(alone) == 1 and not self._by_history.get(id):
            return alone[0]
        candidates = self._candidates(id)
        if len(candidates) < 2:
            return candidates[0] if candidates else None
        order = self._positions()
        return min(candidates, key=lambda resource: order.get(id_of(resource), len(order)))

    def named(self, id: str) -> list[Resource]:
        """All resources with this id or history name, the last in the configuration first."""
        if not self._by_history.get(id) and len(self._by_id.get(id, ())) < 2:
            return list(self._by_id.get(id, ()))
        candidates = self._candidates(id)
        if len(candidates) > 1:
            order = self._positions()
            candidates.sort(key=lambda resource: -order[id_of(resource)])
        return candidates

    def _candidates(self, id: str) -> list[Resource]:
        found = list(self._by_id.get(id, ()))
        for resource in self._by_history.get(id, ()):
            if all(known is not resource for known in found):
                found.append(resource)
        return found

    def _positions(self) -> dict[int, int]:
        order: dict[int, int] = {}
        stack = list(reversed(self.resources))
        while stack:
            resource = stack.pop()
            order[id_of(resource)] = len(order)
            stack.extend(reversed(resource.children))
        return order


def id_of(resource: Resource) -> int:
    """The identity of a resource within one run. Never used for an order."""
    return id(resource)
