# SPDX-License-Identifier: GPL-2.0-or-later
"""The working set of one scheduler run: the cluster with its nodes, resources, actions and constraints.

These classes share a file because they refer to each other: a resource runs on nodes, a remote node is provided by a
resource, and an action belongs to both. Functions on them are in `node`, `resource` and `action`.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from typing import ClassVar, Literal, NamedTuple

from ha.cib.language.digits import number
from ha.cib.language.element import Element
from ha.cib.language.scores import INFINITY
from ha.cib.language.stop_bans import StopBan
from ha.pe.model.assignment_counts import AssignmentCounts
from ha.pe.model.constraint import TicketDependency
from ha.pe.model.document import Document
from ha.pe.model.enums import Discovery, MultiplyActive, Requires
from ha.pe.model.history import ResourceHistory
from ha.pe.model.listener import Listener
from ha.pe.model.properties import ClusterProperties
from ha.pe.model.resource_index import ResourceIndex
from ha.pe.model.roles import Role
from ha.pe.model.score_sum import ScoreSum

FEATURE_SET = "3.20.5"
"""The Pacemaker feature set whose behaviour the scheduler matches. Every action carries it as an attribute."""
SBD_ATTRIBUTE, SBD_MISSING = "#sbd", "missing"
"""The transient attribute, and its value, that mark a node that lacks the sbd daemon which its fence device needs."""


class Node:
    """A cluster, remote or guest node.

    `score` is every resource's initial score on the node; it is -INFINITY if the node is offline or shutting down.
    `unclean` means that the node must be fenced, and `pending` that it is still joining. `remote` is the connection
    resource of a remote or guest node. `awaited` means that an unreachable node may still run its resources.
    """

    __slots__ = (
        "assigned_count", "attributes", "awaited", "count", "digests", "discovery", "expected_up", "fail_standby",
        "failure_attributes", "id", "is_remote_kind", "is_unreachable", "maintenance", "name", "never_connected",
        "node", "online", "pending", "priority", "probes_allowed", "remote", "remote_fenced", "remote_maintenance",
        "remote_reset", "running", "score", "seen", "shutdown", "standby", "stop_bans", "unclean", "unpacked",
        "utilization",
    )  # fmt: skip

    def __init__(self, id: str, name: str, is_remote_kind: bool, score: int) -> None:
        self.id = id
        self.name = name
        self.is_remote_kind = is_remote_kind
        self.score = score
        self.node = self
        self.count = 0
        self.discovery = Discovery.ALWAYS
        self.attributes: dict[str, str] = {}
        self.failure_attributes: dict[str, list[tuple[str, str, str]]] | None = None
        """By primitive: the kind, the instance and the value of each fail count and failure time in `attributes`."""
        self.stop_bans: dict[str, StopBan] = {}
        """By the id of the primitive whose failed stop has got the node fenced."""
        self.utilization: dict[str, int] = {}
        self.digests: dict[object, object] = {}
        self.running: list[Resource] = []
        self.remote: Resource | None = None
        self.online = self.unclean = self.shutdown = self.standby = self.maintenance = self.pending = False
        self.fail_standby = self.expected_up = self.seen = self.unpacked = False
        self.awaited = self.is_unreachable = False
        self.remote_fenced = self.remote_maintenance = self.remote_reset = self.never_connected = False
        self.probes_allowed = True
        self.priority = 0
        self.assigned_count = 0

    @property
    def is_in_other_partition(self) -> bool:
        """True if the node is unreachable and our partition must stop everything. Its failures must not block that."""
        return self.is_unreachable and not self.awaited

    @property
    def lacks_sbd(self) -> bool:
        return self.attributes.get(SBD_ATTRIBUTE) == SBD_MISSING

    @property
    def is_guest(self) -> bool:
        """True for a guest or bundle node: a remote node that runs inside a resource, such as a virtual machine."""
        return self.is_remote_kind and self.remote is not None and self.remote.launcher is not None

    @property
    def is_remote(self) -> bool:
        """True for a remote node that is a machine of its own, not a guest."""
        return self.is_remote_kind and (self.remote is None or self.remote.launcher is None)

    @property
    def is_bundle_node(self) -> bool:
        return self.is_guest and self.remote is not None and self.remote.is_bundled

    def __repr__(self) -> str:
        return f"Node({self.name})"


class Candidate:
    """One entry of a resource's score table: a node, its score, its probe mode, and the instances assigned to it."""

    __slots__ = ("count", "discovery", "node", "score")

    def __init__(self, node: Node, score: int, discovery: Discovery = Discovery.ALWAYS, count: int = 0) -> None:
        self.node = node
        self.score = score
        self.discovery = discovery
        self.count = count

    def copy(self) -> Candidate:
        return Candidate(self.node, self.score, self.discovery, self.count)

    def __repr__(self) -> str:
        return f"Candidate({self.node.name}={self.score})"


CandidateTable = dict[str, Candidate]
"""A resource's score table: its `Candidate` for each node, by node id."""
Place = Node | Candidate
"""A node on which a resource runs, or the score table entry that it was assigned. Both have the attribute `node`."""


class Relation:
    """An ordering as stored in one of its two actions: the other `action`, and the ordering's `flags`."""

    __slots__ = ("action", "flags", "graphed")

    def __init__(self, action: Action, flags: int) -> None:
        self.action = action
        self.flags = flags
        self.graphed = False


class Action:
    """A step that may be needed: a resource's operation on a node, a fencing, a shutdown or a pseudo-action.

    `uuid` is the operation key (RESOURCE_TASK_INTERVAL). `meta` and `extra` become its attributes in the graph.
    `before` lists the actions that it waits for and `after` those that wait for it, both in order of creation.
    """

    __slots__ = (
        "after", "after_flags", "before", "cancel_task", "cause", "config", "extra", "flags", "id", "meta", "needs",
        "node", "priority", "reason", "required_runnable_before", "resource", "runnable_before", "task", "uuid",
    )  # fmt: skip

    def __init__(self, id: int, uuid: str, task: str, resource: Resource | None, node: Node | None) -> None:
        self.id = id
        self.uuid = uuid
        self.task = task
        self.resource = resource
        self.node = node
        self.cancel_task: str | None = None
        self.reason: str | None = None
        self.cause: str | None = None
        self.config: Element | None = None
        self.flags = 0
        self.priority = 0
        self.needs = Requires.NOTHING
        self.meta: dict[str, str] = {}
        self.extra: dict[str, str] = {}
        self.before: list[Relation] = []
        self.after: list[Relation] = []
        self.after_flags: dict[int, list[int]] = {}
        self.runnable_before = 0
        self.required_runnable_before = 0

    def has(self, flags: int) -> bool:
        """Return True if all of `flags` are set."""
        return self.flags & flags == flags

    def set(self, flags: int) -> None:
        if ~self.flags & flags:
            self.flags |= flags
            if self.resource is not None:
                self.resource.actions_changed()

    def clear(self, flags: int) -> None:
        if self.flags & flags:
            self.flags &= ~flags
            if self.resource is not None:
                self.resource.actions_changed()

    def give_reason(self, reason: str | None, overwrite: bool = False) -> None:
        if self.reason is None or overwrite:
            self.reason = reason

    @property
    def interval_ms(self) -> int:
        text = self.meta.get("interval")
        return number(text) if text and text.isdecimal() else 0

    def __repr__(self) -> str:
        return f"Action({self.uuid}@{self.node.name if self.node else None})"


class Ordering:
    """An ordering that is not yet applied to actions. Each end is either an action, or a resource and an action key."""

    __slots__ = ("first_action", "first_key", "first_resource", "flags", "then_action", "then_key", "then_resource")

    def __init__(
        self, first_resource: Resource | None, first_key: str | None, first_action: Action | None,
        then_resource: Resource | None, then_key: str | None, then_action: Action | None, flags: int,
    ) -> None:  # fmt: skip
        self.first_resource, self.first_key, self.first_action = first_resource, first_key, first_action
        self.then_resource, self.then_key, self.then_action = then_resource, then_key, then_action
        self.flags = flags


class Location:
    """A location constraint: one resource's scores for some nodes. With a `role`, it applies only to that role."""

    __slots__ = ("candidates", "discovery", "id", "resource", "role")

    def __init__(self, id: str, resource: Resource, discovery: Discovery) -> None:
        self.id = id
        self.resource = resource
        self.discovery = discovery
        self.role = Role.UNKNOWN
        self.candidates: list[Candidate] = []


class Colocation:
    """A colocation constraint: `dependent` prefers the node of `primary`, or avoids it if `score` is negative.

    Nodes count as the same if their `node_attribute` is equal. With `influence`, the dependent's scores can move an
    active primary. `explicit` is False for the colocations that groups and containers imply.
    """

    __slots__ = (
        "dependent", "dependent_role", "explicit", "id", "influence", "node_attribute", "primary", "primary_role",
        "score",
    )  # fmt: skip

    def __init__(
        self, id: str, score: int, dependent: Resource, primary: Resource, dependent_role: Role, primary_role: Role,
        node_attribute: str, explicit: bool, influence: bool,
    ) -> None:  # fmt: skip
        self.id = id
        self.score = score
        self.dependent = dependent
        self.primary = primary
        self.dependent_role = dependent_role
        self.primary_role = primary_role
        self.node_attribute = node_attribute
        self.explicit = explicit
        self.influence = influence


class Resource(ABC):
    """The base class of the resource kinds in `core.kinds`: a resource's configuration, state and placement.

    `xml` is the definition, merged with its template. `orig_role` is the current role and `next_role` the intended one.
    `active` lists the nodes where it runs, `allowed` is its score table, and `assigned` is the chosen entry, if any.
    `failed` means that an operation failed; with `stop_if_failed`, recovery includes a stop. `blocked` means that
    nothing may be done until an operator intervenes. The cluster starts and stops a resource only if it is `managed`.
    """

    is_primitive: ClassVar[bool] = False
    is_group: ClassVar[bool] = False
    is_clone: ClassVar[bool] = False
    is_bundle: ClassVar[bool] = False
    has_instances: ClassVar[bool] = False
    """True for clones and bundles."""
    IMPLIED_META: ClassVar[dict[str, str]] = {}
    """The meta-attributes that the element's name implies, such as promotable=true for <master>."""

    __slots__ = (
        "actions", "actions_by_key", "actions_by_task", "active", "agent", "allowed", "arriving_on", "assigned",
        "assigning", "ban_after_failures", "blocked", "children", "cluster", "critical", "dangling_sources",
        "exclusive_discovery", "failed", "failure_expiration_ms", "fence_device", "history_id", "id", "ignore_failure",
        "in_flight", "is_remote_connection", "launched", "launcher", "locations", "lock_node", "lock_time",
        "maintenance", "managed", "meta", "migratable", "migration_source", "migration_target", "multiply_active",
        "must_reconnect", "needs_fencing", "needs_quorum", "needs_unfencing", "next_role", "notify", "operation_metas",
        "operations", "orig_role", "orig_xml", "parameter_cache", "parent", "pending_action", "pending_node",
        "priority", "probed", "promotable", "promotion_priority", "reload", "remote_nesting_allowed",
        "remote_reconnect_ms", "removed", "removed_launched", "replica_container", "restart_requested", "restarting",
        "score_sum", "start_pending", "stickiness", "stop_if_failed", "stop_unexpected", "this_with", "tickets",
        "unassigned", "unique", "updating_nodes", "utilization", "with_this", "xml",
    )  # fmt: skip

    def __init__(self, cluster: Cluster, id: str, xml: Element, orig_xml: Element, parent: Resource | None) -> None:
        self.assigning = self.blocked = self.critical = self.exclusive_discovery = self.failed = False
        self.fence_device = self.ignore_failure = self.is_remote_connection = self.maintenance = self.managed = False
        self.migratable = self.needs_fencing = self.needs_quorum = self.needs_unfencing = self.notify = False
        self.promotable = self.reload = self.remote_nesting_allowed = self.removed = self.removed_launched = False
        self.replica_container = self.restarting = self.start_pending = self.stop_if_failed = False
        self.must_reconnect = self.restart_requested = self.stop_unexpected = self.unique = self.updating_nodes = False
        self.unassigned = True
        self.cluster = cluster
        self.id = id
        self.xml = xml
        self.orig_xml = orig_xml
        self.agent = (xml.get("type"), xml.get("class"), xml.get("provider"))
        self.parent = parent
        self.children: list[Resource] = []
        self.operations: list[Element] = []
        self.operation_metas: dict[tuple[str, int], dict[str, str]] = {}
        self.meta: dict[str, str] = {}
        self.utilization: dict[str, int] = {}
        self.parameter_cache: dict[str | None, dict[str, str]] = {}
        """Parameters by node name. The key None is for parameters that are equal on all nodes, and "" for no node."""
        self.priority = self.promotion_priority = self.stickiness = 0
        self.ban_after_failures = INFINITY
        self.failure_expiration_ms = self.remote_reconnect_ms = 0
        self.multiply_active = MultiplyActive.RESTART
        self.orig_role = Role.STOPPED
        self.next_role = Role.UNKNOWN
        self.active: list[Node] = []
        self.probed: dict[str, Node] = {}
        self.allowed: CandidateTable = {}
        self.assigned: Candidate | None = None
        self.history_id: str | None = None
        self.pending_action: str | None = None
        self.pending_node: Node | None = None
        self.in_flight: tuple[tuple[str, Node], ...] = ()
        """The task and node of each operation that an earlier transition started and that has not finished."""
        self.lock_node: Node | None = None
        self.lock_time = 0
        self.launcher: Resource | None = None
        self.launched: list[Resource] = []
        self.migration_source: Node | None = None
        self.migration_target: Node | None = None
        self.arriving_on: Node | None = None
        """The target of an announced migration that is not finished. It wins among nodes of equal score."""
        self.dangling_sources: list[Node] = []
        self.actions: list[Action] = []
        self.actions_by_key: dict[str, list[Action]] = {}
        self.actions_by_task: dict[str, list[Action]] = {}
        self.this_with: list[Colocation] = []
        self.with_this: list[Colocation] = []
        self.score_sum: ScoreSum[Resource] | Literal[False] | None = None
        """The cached sum of its own and its dependents' scores. False if that cannot be cached, None until computed."""
        self.locations: list[Location] = []
        self.tickets: list[TicketDependency] = []

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.id})"

    @property
    def top(self) -> Resource:
        """The outermost resource that contains this one, or this one itself. A bundle does not count as containing."""
        resource = self
        while resource.parent is not None and not resource.parent.is_bundle:
            resource = resource.parent
        return resource

    @property
    def outermost(self) -> Resource:
        resource = self
        while resource.parent is not None:
            resource = resource.parent
        return resource

    @property
    def is_anonymous_clone(self) -> bool:
        return self.is_clone and not self.unique

    @property
    def is_bundled(self) -> bool:
        """True if the resource is a bundle or part of one."""
        return self.outermost.is_bundle

    @property
    def xml_id(self) -> str:
        """The resource's id in the configuration, without an instance number."""
        return self.xml.get("id") or ""

    @property
    def printable_id(self) -> str:
        return self.id if self.unique else self.xml_id

    @property
    def is_on_lost_peer(self) -> bool:
        """True if the survivor of two nodes leaves this resource alone, because its peer may be running it."""
        return self.cluster.keeps_resources and any(node.awaited for node in self.active)

    @property
    def held_role(self) -> Role:
        """The role to which the survivor of two nodes may bring this primitive back. STOPPED in any other partition."""
        survivor, names = self.cluster.survivor, (self.id, self.printable_id)
        if survivor is None or not (self.fence_device or any(name in survivor.started for name in names)):
            return Role.STOPPED
        return Role.PROMOTED if any(name in survivor.promoted for name in names) else Role.UNPROMOTED

    @property
    def highest_frozen_role(self) -> Role:
        """The highest role that this resource may have next in a partition that freezes its resources."""
        if self.cluster.survivor is None:
            return self.orig_role
        return max(self.orig_role, min((child.highest_frozen_role for child in self.children), default=self.held_role))

    def is_within(self, other: Resource) -> bool:
        """Return True if `other` contains this resource, directly or indirectly."""
        resource = self.parent
        while resource is not None:
            if resource is other:
                return True
            resource = resource.parent
        return False

    def instances(self) -> list[Resource]:
        """Return the instances of a clone, or the containers of a bundle."""
        return self.children

    def any_within(self, flag: str) -> bool:
        """Return True if the attribute named `flag` is true for this resource or any of its descendants."""
        return bool(getattr(self, flag)) or any(child.any_within(flag) for child in self.children)

    def all_within(self, flag: str) -> bool:
        """Return True if the attribute named `flag` is true for this resource and all of its descendants."""
        return bool(getattr(self, flag)) and all(child.all_within(flag) for child in self.children)

    def resource_in_container(self) -> Resource | None:
        """Return the instance that runs inside this resource if it is a bundle's container, and otherwise None."""
        return None

    def force_anonymous(self) -> None:
        """Set globally-unique=false, for an agent that cannot tell several instances on one node apart."""
        self.unique = False
        self.meta["globally-unique"] = "false"

    @property
    def bundled_resource(self) -> Resource | None:
        """For a bundle, the clone whose instances run inside its containers. None for other resources."""
        return None

    def child_in(self, container: Resource) -> Resource | None:
        """Return the instance that runs inside `container`, if this is the bundle that owns it, and otherwise None."""
        return None

    def replica_on(self, node: Node) -> Resource | None:
        """Return the instance that runs on the bundle node `node`, if this is that node's bundle, or else None."""
        return None

    def register(self, action: Action) -> None:
        self.actions.append(action)
        self.actions_by_key.setdefault(action.uuid, []).append(action)
        self.actions_by_task.setdefault(action.task, []).append(action)
        self.actions_changed()

    def rename_task(self, action: Action, task: str) -> None:
        """Change an action's task but not its key. This turns a recurring action into its own cancellation."""
        self.actions_by_task[action.task].remove(action)
        action.task = task
        self.actions_by_task.setdefault(task, []).append(action)
        self.actions_changed()

    def actions_changed(self) -> None:
        """Invalidate the cached action flags of enclosing resources, after an action was added or changed."""
        if self.parent is not None:
            self.parent.actions_changed()

    def newest_actions(self) -> Iterator[Action]:
        return reversed(self.actions)

    def key(self, task: str) -> str:
        return f"{self.id}_{task}_0"

    @abstractmethod
    def is_active(self, all_members: bool) -> bool:
        """Return True if the resource runs on any node. With `all_members`, every member of it must be running."""

    @abstractmethod
    def state(self, current: bool) -> Role:
        """Return the current role, or the next if `current` is False. A collection returns its members' highest."""

    def location(self, current: bool = False, assigned: bool = False, pending: bool = False) -> Place | None:
        """Return the only result of `places` for these arguments, or None if there are none or several."""
        places = self.places(current, assigned, pending)
        return places[0] if len(places) == 1 else None

    def places(self, current: bool = False, assigned: bool = False, pending: bool = False) -> list[Place]:
        """Return each node where it runs (`current`), is `assigned`, or has a `pending` operation, as selected."""
        found: list[Place] = []
        if self.children:
            for child in self.children:
                _add_places(found, child.places(current, assigned, pending))
            return found
        if current:
            found.extend(self.active)
        if pending and self.pending_node is not None:
            _add_places(found, [self.pending_node])
        if assigned and self.assigned is not None:
            found.append(self.assigned)
        return found

    def hosts(self) -> list[Node]:
        """Return the nodes where the resource is active, in the order in which `current_node` considers them."""
        return self.active

    @property
    def current_node(self) -> Node | None:
        """The node that counts as the resource's location, if it is active on one or more. None if it is inactive."""
        chosen: Node | None = None
        for node in self.hosts():
            if self.migration_source is not None:
                if node is self.migration_source:
                    return node
            elif self.needs_fencing or (node.online and not node.unclean):
                return node
            chosen = chosen or node
        return chosen

    @abstractmethod
    def max_per_node(self) -> int:
        """Return the number of instances that may run on one node."""

    @abstractmethod
    def unpack(self) -> bool:
        """Read the settings specific to this kind, and create the children. Return False if they are invalid."""

    @abstractmethod
    def assign(self, prefer: Node | None, stop_if_fail: bool) -> Place | None:
        """Choose a node for the resource and return it. With `stop_if_fail`, plan a stop if no node is suitable."""

    @abstractmethod
    def colocate_as_dependent(self, primary: Resource, colocation: Colocation) -> int:
        """Apply a colocation to this dependent's scores or promotion priority. Return the change in that priority."""

    @abstractmethod
    def colocate_as_primary(self, dependent: Resource, colocation: Colocation) -> int:
        """Apply a colocation with this resource to `dependent`. Return the change in that one's promotion priority."""

    @abstractmethod
    def colocated_resources(self, origin: Resource | None, found: list[Resource]) -> list[Resource]:
        """Return `found` with this resource, and all resources that must share a node with it, added at the front."""

    @abstractmethod
    def collect_with_this(self, origin: Resource, found: list[Colocation]) -> None:
        """Add to `found` the colocations that have this resource as their primary and that apply to `origin`."""

    @abstractmethod
    def collect_this_with(self, origin: Resource, found: list[Colocation]) -> None:
        """Add to `found` the colocations that have this resource as their dependent and that apply to `origin`."""

    @abstractmethod
    def add_colocated_node_scores(
        self, target: Resource | None, table: CandidateTable | None, colocation: Colocation | None, factor: float,
        select: int,
    ) -> CandidateTable | None:  # fmt: skip
        """Return `table` plus `factor` times the scores of this resource and of the resources colocated with it.

        If `table` is None, start from this resource's own score table.
        """

    @abstractmethod
    def apply_location(self, location: Location) -> None:
        """Add the scores of a location constraint to the resource's score table."""

    @abstractmethod
    def add_utilization(self, origin: Resource, together: list[Resource], total: dict[str, int]) -> None:
        """Add to `total` the capacity that the resource needs, counting only the parts that have no node yet."""

    @abstractmethod
    def lock_to_shutdown_node(self) -> None:
        """Ban the resource from other nodes while its own node is cleanly shut down (option shutdown-lock)."""

    @abstractmethod
    def internal_constraints(self) -> None:
        """Create the orderings and colocations that this kind implies, such as stop before start."""

    @abstractmethod
    def create_actions(self) -> None:
        """Create the actions that lead from the current role and node to the intended ones."""

    @abstractmethod
    def create_probe(self, node: Node) -> bool:
        """Create the probes that check whether the resource is active on `node`. Return True if any was created."""

    @abstractmethod
    def action_flags(self, action: Action, node: Place | None) -> int:
        """Return the flags of one of its actions. A collection derives them from its members, on `node` if given."""

    @abstractmethod
    def update_ordered(self, first: Action, then: Action, node: Place | None, flags: int, mask: int, kind: int) -> int:
        """Apply the ordering rule `kind` to two actions. Return UPDATED_FIRST and UPDATED_THEN for those changed."""

    @abstractmethod
    def add_to_graph(self, add: Callable[[Action], None]) -> None:
        """Finish the resource's actions, and call `add` for each in the order in which they enter the graph."""

    @abstractmethod
    def add_graph_meta(self, attributes: dict[str, str]) -> None:
        """Add to `attributes` the meta-attributes of this resource that are passed to its agent."""


def _add_places(found: list[Place], more: list[Place]) -> None:
    for place in more:
        if all(known.node is not place.node for known in found):
            found.append(place)


class FailedOperation(NamedTuple):
    """A failed entry of the operation history, for the status display."""

    element: Element
    node: Node
    resource_id: str
    key: str


class Stray(NamedTuple):
    """A resource that runs well, and another node on which a failure leaves it possibly active."""

    resource: Resource
    node: Node
    is_blocked: bool
    """Neither a stop nor a fencing may end it there."""


class ParameterCheck(NamedTuple):
    """A comparison of parameters that waits for a bundle's address. `owner` is the resource's name in the history."""

    operation: Element
    owner: str
    resource: Resource
    node: Node
    is_last_failure: bool


class Cluster(ClusterProperties):
    """The state of one scheduler run: what the CIB contains, and what has been decided so far."""

    __slots__ = (
        "_node_by_id", "_node_by_name", "actions", "arrivals", "assignment_counts", "colocations", "dc", "failed",
        "failed_keys", "histories", "index", "kind_of", "locations", "lrm_index", "next_action_id", "nodes",
        "on_fail_block", "orderings", "parameter_checks", "postponed", "refreshed", "reporter", "resources",
        "restart_marks", "roles_in_doubt", "singletons", "stop_needed", "strays", "unsettled", "wants_tables",
    )  # fmt: skip

    def __init__(
        self, document: Document, now: int, reporter: Listener[Resource, Node, Action],
        kind_of: Callable[[str], type[Resource] | None],
    ) -> None:  # fmt: skip
        super().__init__(document, now)
        self.reporter = reporter
        self.kind_of = kind_of
        self.wants_tables = False
        self.nodes: list[Node] = []
        self._node_by_name: dict[str, Node] = {}
        self._node_by_id: dict[str, Node] = {}
        self.resources: list[Resource] = []
        self.index: ResourceIndex[Resource] = ResourceIndex()
        self.dc: Node | None = None
        self.actions: list[Action] = []
        self.next_action_id = 1
        self.singletons: dict[str, Action] = {}
        self.orderings: list[Ordering] = []
        self.locations: list[Location] = []
        self.colocations: list[Colocation] = []
        self.failed: list[FailedOperation] = []
        self.failed_keys: set[tuple[str, str]] = set()
        """The operation key and node id of each entry in `failed`."""
        self.parameter_checks: list[ParameterCheck] = []
        self.stop_needed: list[Resource] = []
        self.refreshed: dict[str, list[Node]] = {}
        """For each resource id, the nodes where it may be active although its history is erased or unverified."""
        self.arrivals: list[tuple[Resource, Node]] = []
        """The resources that a finished live migration may have left on a node, and that must be probed there."""
        self.postponed: list[tuple[Node, ResourceHistory]] = []
        """The histories that are read after all others, because they may show a stray (`core.status.strays`)."""
        self.strays: list[Stray] = []
        self.roles_in_doubt: set[str] = set()
        """Ids of clones that may have a promoted instance on an unreachable node. No other instance is promoted."""
        self.unsettled: dict[str, None] = {}
        """Ids of the outermost resources that the incremental scheduler must reschedule after every change: their
        failures expire or put a node into standby, or a tie between their nodes was broken by resource counts.
        """
        self.assignment_counts = AssignmentCounts()
        self.histories: dict[Element, list[ResourceHistory]] = {}
        self.lrm_index: dict[str, dict[str, Element]] | None = None
        self.on_fail_block: dict[str, list[Element]] | None = None
        self.restart_marks: set[tuple[str, str, str]] = set()

    def add_node(self, node: Node) -> None:
        self._node_by_name.setdefault(node.name.lower(), node)
        self._node_by_id.setdefault(node.id.lower(), node)

    def node(self, name: str | None) -> Node | None:
        """Return the node with this name, ignoring case, or None if there is none."""
        return None if name is None else self._node_by_name.get(name.lower())

    def node_by_id(self, id: str | None) -> Node | None:
        return None if id is None else self._node_by_id.get(id.lower())

    def find(self, id: str | None) -> Resource | None:
        """Return the first resource or instance in the configuration that has this id or history name."""
        return None if id is None else self.index.first(id, self.resources)

    def named(self, id: str) -> list[Resource]:
        """Return all resources that have this id or history name, in reverse configuration order."""
        return self.index.last_to_first(id, self.resources)
