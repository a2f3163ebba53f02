# SPDX-License-Identifier: GPL-2.0-or-later
"""The working set of one scheduler run: the cluster with its nodes, resources, actions and constraints.

These classes share a file because they refer to each other: a resource runs on nodes, a remote node is provided by a
resource, and an action belongs to both. Functions on them are in `node`, `resource` and `action`.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from typing import ClassVar, Literal, NamedTuple, Protocol

from ha.cib.language.digits import number
from ha.cib.language.element import Element
from ha.cib.language.scores import INFINITY
from ha.pe.model.constraint import TicketDependency
from ha.pe.model.document import Document
from ha.pe.model.enums import Discovery, MultiplyActive, Requires
from ha.pe.model.history import ResourceHistory
from ha.pe.model.properties import ClusterProperties
from ha.pe.model.resource_index import ResourceIndex
from ha.pe.model.roles import Role
from ha.pe.model.turns import Turns
from ha.pe.model.wishes import WishesOfAll

FEATURE_SET = "3.20.5"
"""The level of behaviour the engine matches; it is part of every action's attributes."""
SBD_ATTRIBUTE, SBD_MISSING = "#sbd", "missing"
"""The transient attribute of a node that lacks the sbd daemon which its fence device needs, and its value."""


class Node:
    """A node of the cluster as the CIB describes it.

    `score` is what every resource's opinion of the node starts from; it becomes -INFINITY for a node that is
    offline or shutting down. `online`, `unclean` (unsafe until fenced), `shutdown`, `standby`, `maintenance` and
    `pending` (joining) are its states. A remote node has a connection resource in `remote`; a guest node is a remote
    node whose connection is launched by another resource.
    """

    __slots__ = (
        "assigned_count", "attributes", "awaited", "count", "digests", "discovery", "expected_up", "fail_standby", "id",
        "is_remote_kind", "maintenance", "name", "node", "online", "out_of_reach", "pending", "priority",
        "probes_allowed", "remote", "remote_fenced", "remote_maintenance", "remote_reset", "running", "score", "seen",
        "shutdown", "standby", "unclean", "unpacked", "utilization",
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
        self.utilization: dict[str, int] = {}
        self.digests: dict[object, object] = {}
        self.running: list[Resource] = []
        self.remote: Resource | None = None
        self.online = self.unclean = self.shutdown = self.standby = self.maintenance = self.pending = False
        self.fail_standby = self.expected_up = self.seen = self.unpacked = False
        self.awaited = self.out_of_reach = False
        self.remote_fenced = self.remote_maintenance = self.remote_reset = False
        self.probes_allowed = True
        self.priority = 0
        self.assigned_count = 0

    @property
    def is_beyond_the_cut(self) -> bool:
        """Out of reach of a partition that has to stop everything: no failure there may hold that back (P1)."""
        return self.out_of_reach and not self.awaited

    @property
    def lacks_sbd(self) -> bool:
        return self.attributes.get(SBD_ATTRIBUTE) == SBD_MISSING

    @property
    def is_guest(self) -> bool:
        """A guest or bundle node: a remote node that lives inside a resource."""
        return self.is_remote_kind and self.remote is not None and self.remote.launcher is not None

    @property
    def is_remote(self) -> bool:
        """A remote node with a host of its own."""
        return self.is_remote_kind and (self.remote is None or self.remote.launcher is None)

    @property
    def is_bundle_node(self) -> bool:
        return self.is_guest and self.remote is not None and self.remote.is_bundled

    def __repr__(self) -> str:
        return f"Node({self.name})"


class Candidate:
    """One node in one resource's table: its score there, the probe mode, and how many instances it was given."""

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
"""A resource's opinion of the nodes, by node id."""
Place = Node | Candidate
"""Where a resource is (a node) or will be (the entry of its table that was chosen); both have `node`."""


class Relation:
    """One end of an ordering between two actions, as the other end sees it."""

    __slots__ = ("action", "flags", "graphed")

    def __init__(self, action: Action, flags: int) -> None:
        self.action = action
        self.flags = flags
        self.graphed = False


class Action:
    """Something that may have to be done: an operation of a resource on a node, a fencing, a shutdown, a mark.

    `uuid` is the operation key (RESOURCE_TASK_INTERVAL), `meta` and `extra` become the attributes in the graph.
    `before` are the inputs, `after` those that wait for this one, both in order of creation.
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
        """Whether all of `flags` are set."""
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


class Ordering(NamedTuple):
    """An ordering that is not yet applied to actions. Each end is either an action, or a resource and an action key."""

    first_resource: Resource | None
    first_key: str | None
    first_action: Action | None
    then_resource: Resource | None
    then_key: str | None
    then_action: Action | None
    flags: int


class Location:
    """A preference of one resource for some nodes. With a role it holds for instances that will have that role."""

    __slots__ = ("candidates", "discovery", "id", "resource", "role")

    def __init__(self, id: str, resource: Resource, discovery: Discovery) -> None:
        self.id = id
        self.resource = resource
        self.discovery = discovery
        self.role = Role.UNKNOWN
        self.candidates: list[Candidate] = []


class Colocation:
    """`dependent` wants (or, with a negative score, shuns) the place of `primary`.

    The place is the value of `node_attribute`. With `influence` the dependent's wishes move an active primary.
    `explicit` tells a configured constraint from one that groups and containers imply.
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
    """A resource of any kind.

    `xml` is the definition with its template merged in. `orig_role` is the role now, `next_role` the one wanted.
    `active` are the nodes it runs on, `allowed` its table of nodes, `assigned` the entry it was given, if any.
    `failed` says that an operation failed; with `stop_if_failed` recovery goes through a stop. `blocked` means that
    nothing may be done until someone intervenes; `managed` that we may act at all.
    """

    is_primitive: ClassVar[bool] = False
    is_group: ClassVar[bool] = False
    is_clone: ClassVar[bool] = False
    is_bundle: ClassVar[bool] = False
    has_instances: ClassVar[bool] = False
    """True for clones and bundles."""
    IMPLIED_META: ClassVar[dict[str, str]] = {}
    """Meta-attributes that the name of the element says."""

    __slots__ = (
        "actions", "actions_by_key", "actions_by_task", "active", "agent", "allowed", "assigned", "assigning",
        "ban_after_failures", "blocked", "children", "cluster", "critical", "dangling_sources", "exclusive_discovery",
        "failed", "failure_expiration_ms", "fence_device", "history_id", "id", "ignore_failure", "is_remote_connection",
        "launched", "launcher", "locations", "lock_node", "lock_time", "maintenance", "managed", "meta", "migratable",
        "migration_source", "migration_target", "multiply_active", "needs_fencing", "needs_quorum", "needs_unfencing",
        "next_role", "notify", "operation_metas", "operations", "orig_role", "orig_xml", "parameter_cache", "parent",
        "pending_action", "pending_node", "priority", "probed", "promotable", "promotion_priority", "reload",
        "remote_nesting_allowed", "remote_reconnect_ms", "removed", "removed_launched", "replica_container",
        "restarting", "start_pending", "stickiness", "stop_if_failed", "stop_unexpected", "this_with", "tickets",
        "unassigned", "under_way", "unique", "updating_nodes", "utilization", "wishes", "with_this", "xml",
    )  # fmt: skip

    def __init__(self, cluster: Cluster, id: str, xml: Element, orig_xml: Element, parent: Resource | None) -> None:
        self.assigning = self.blocked = self.critical = self.exclusive_discovery = self.failed = False
        self.fence_device = self.ignore_failure = self.is_remote_connection = self.maintenance = self.managed = False
        self.migratable = self.needs_fencing = self.needs_quorum = self.needs_unfencing = self.notify = False
        self.promotable = self.reload = self.remote_nesting_allowed = self.removed = self.removed_launched = False
        self.replica_container = self.restarting = self.start_pending = self.stop_if_failed = False
        self.stop_unexpected = self.unique = self.updating_nodes = False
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
        """By node; None: on every node, as no rule makes them different. "": without a node."""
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
        self.under_way: tuple[tuple[str, Node], ...] = ()
        """Tasks that an earlier transition has begun, and where (`core.actions.under_way`)."""
        self.lock_node: Node | None = None
        self.lock_time = 0
        self.launcher: Resource | None = None
        self.launched: list[Resource] = []
        self.migration_source: Node | None = None
        self.migration_target: Node | None = None
        self.dangling_sources: list[Node] = []
        self.actions: list[Action] = []
        self.actions_by_key: dict[str, list[Action]] = {}
        self.actions_by_task: dict[str, list[Action]] = {}
        self.this_with: list[Colocation] = []
        self.with_this: list[Colocation] = []
        self.wishes: WishesOfAll[Resource] | Literal[False] | None = None
        """Of all that follows it, once added up; False where that cannot be done (`core.placement.wishes`)."""
        self.locations: list[Location] = []
        self.tickets: list[TicketDependency] = []

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.id})"

    @property
    def top(self) -> Resource:
        """The outermost resource this one is part of, not counting a bundle."""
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
        """Whether it is, or is part of, a bundle."""
        return self.outermost.is_bundle

    @property
    def xml_id(self) -> str:
        """The id in the configuration: without the number of an instance."""
        return self.xml.get("id") or ""

    @property
    def printable_id(self) -> str:
        return self.id if self.unique else self.xml_id

    def is_within(self, other: Resource) -> bool:
        """Whether `other` is an ancestor."""
        resource = self.parent
        while resource is not None:
            if resource is other:
                return True
            resource = resource.parent
        return False

    def instances(self) -> list[Resource]:
        """Of a clone or bundle: its instances (a bundle's are its containers)."""
        return self.children

    def any_within(self, flag: str) -> bool:
        """Whether the flag is set on this resource or anything in it."""
        return bool(getattr(self, flag)) or any(child.any_within(flag) for child in self.children)

    def all_within(self, flag: str) -> bool:
        """Whether the flag is set on this resource and everything in it."""
        return bool(getattr(self, flag)) and all(child.all_within(flag) for child in self.children)

    def resource_in_container(self) -> Resource | None:
        """Of a bundle's container: the instance that runs inside."""
        return None

    def force_anonymous(self) -> None:
        """Gives up telling instances apart, for agents that cannot."""
        self.unique = False
        self.meta["globally-unique"] = "false"

    @property
    def bundled_resource(self) -> Resource | None:
        """Of a bundle: the clone of what runs in its containers."""
        return None

    def child_in(self, container: Resource) -> Resource | None:
        """Of a bundle: the instance inside one of its containers."""
        return None

    def replica_on(self, node: Node) -> Resource | None:
        """Of a bundle: the instance inside the container that this bundle node is."""
        return None

    def register(self, action: Action) -> None:
        self.actions.append(action)
        self.actions_by_key.setdefault(action.uuid, []).append(action)
        self.actions_by_task.setdefault(action.task, []).append(action)
        self.actions_changed()

    def rename_task(self, action: Action, task: str) -> None:
        """Makes an action another task (a recurring one becomes its own cancellation), its key unchanged."""
        self.actions_by_task[action.task].remove(action)
        action.task = task
        self.actions_by_task.setdefault(task, []).append(action)
        self.actions_changed()

    def actions_changed(self) -> None:
        """Something in it has an action more, or one with other flags."""
        if self.parent is not None:
            self.parent.actions_changed()

    def newest_actions(self) -> Iterator[Action]:
        return reversed(self.actions)

    def key(self, task: str) -> str:
        return f"{self.id}_{task}_0"

    @abstractmethod
    def is_active(self, all_members: bool) -> bool:
        """Whether it runs anywhere; of a collection with `all_members`: whether everything in it does."""

    @abstractmethod
    def state(self, current: bool) -> Role:
        """The (highest) role now, or the one wanted next."""

    def location(self, current: bool = False, assigned: bool = False, pending: bool = False) -> Place | None:
        """The one place where it is or will be; None if there are none or several."""
        places = self.places(current, assigned, pending)
        return places[0] if len(places) == 1 else None

    def places(self, current: bool = False, assigned: bool = False, pending: bool = False) -> list[Place]:
        """All places where it is or will be, each node once."""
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
        """The nodes it is active on, in the order in which one is looked for that stands for it."""
        return self.active

    @property
    def current_node(self) -> Node | None:
        """The node it is taken to run on. Searching ends with the first one that satisfies."""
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
        """How many instances may share a node."""

    @abstractmethod
    def unpack(self) -> bool:
        """Reads what is special to the kind and creates the children. False if the definition is unusable."""

    @abstractmethod
    def assign(self, prefer: Node | None, stop_if_fail: bool) -> Place | None:
        """Chooses the place. With `stop_if_fail` a resource without one is to be stopped."""

    @abstractmethod
    def colocate_as_dependent(self, primary: Resource, colocation: Colocation) -> int:
        """Applies a colocation to this resource's scores (or promotion priority: the change is returned)."""

    @abstractmethod
    def colocate_as_primary(self, dependent: Resource, colocation: Colocation) -> int:
        """The same, asked of the primary once the dependent is one resource."""

    @abstractmethod
    def colocated_resources(self, origin: Resource | None, found: list[Resource]) -> list[Resource]:
        """Adds everything that must share a node with this resource, itself included, newest first."""

    @abstractmethod
    def collect_with_this(self, origin: Resource, found: list[Colocation]) -> None:
        """Adds the colocations of others with this resource that concern `origin`."""

    @abstractmethod
    def collect_this_with(self, origin: Resource, found: list[Colocation]) -> None:
        """Adds the colocations of this resource with others that concern `origin`."""

    @abstractmethod
    def add_colocated_node_scores(
        self, target: Resource | None, table: CandidateTable | None, colocation: Colocation | None, factor: float,
        select: int,
    ) -> CandidateTable | None:  # fmt: skip
        """`table` (its own, if None) with this resource's wishes, and those of its relations, added by `factor`."""

    @abstractmethod
    def apply_location(self, location: Location) -> None:
        """Adds a location constraint to the table of nodes."""

    @abstractmethod
    def add_utilization(self, origin: Resource, together: list[Resource], total: dict[str, int]) -> None:
        """Adds what it takes of a node's capacity, as far as it has no place yet."""

    @abstractmethod
    def lock_to_shutdown_node(self) -> None:
        """Keeps a resource of a node in clean shutdown for that node (option shutdown-lock)."""

    @abstractmethod
    def internal_constraints(self) -> None:
        """Creates the orderings and colocations that the kind itself implies."""

    @abstractmethod
    def create_actions(self) -> None:
        """Creates the actions that lead from the present role and place to the wanted ones."""

    @abstractmethod
    def create_probe(self, node: Node) -> bool:
        """Creates what finds out whether it is active on a node; whether anything was created."""

    @abstractmethod
    def action_flags(self, action: Action, node: Place | None) -> int:
        """The flags of one of its actions; a collection sums up its members' (on `node`, if given)."""

    @abstractmethod
    def update_ordered(self, first: Action, then: Action, node: Place | None, flags: int, mask: int, kind: int) -> int:
        """Carries one ordering's consequence to its actions; which ends changed (`core.actions.relations`)."""

    @abstractmethod
    def add_to_graph(self, add: Callable[[Action], None]) -> None:
        """Hands its actions to `add` in the order in which they enter the graph, after last changes to them."""

    @abstractmethod
    def add_graph_meta(self, attributes: dict[str, str]) -> None:
        """Adds what an agent is told of it."""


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


class ParameterCheck(NamedTuple):
    """A comparison of parameters that waits for a bundle's address. `owner` is the resource's name in the history."""

    operation: Element
    owner: str
    resource: Resource
    node: Node
    is_last_failure: bool


class Listener(Protocol):
    """Receives the reasons for the scheduler's decisions. `reporter.Reporter` implements and documents the methods."""

    def score(self, resource: Resource, node: Node, term: int, total: int, cause: str, fresh: bool = False) -> None: ...
    def tentative(self, resource: Resource) -> None: ...
    def settled(self, resource: Resource, kept: bool) -> None: ...
    def promotion_term(self, resource: Resource, term: int, total: int, cause: str, fresh: bool = False) -> None: ...
    def table(self, stage: str, resource: Resource) -> None: ...
    def promotion(self, resource: Resource, node: Node | None, score: int) -> None: ...
    def assigned(self, resource: Resource, node: Node | None) -> None: ...
    def refused(self, resource: Resource, cause: str) -> None: ...
    def role(self, resource: Resource, role: Role, cause: str) -> None: ...
    def action(self, action: Action, what: str, cause: str) -> None: ...
    def capacity(self, stage: str, node: Node) -> None: ...
    def utilization(self, resource: Resource, node: Node) -> None: ...
    def notice(self, text: str) -> None: ...


class Cluster(ClusterProperties):
    """The state of one scheduler run: what the CIB contains, and what has been decided so far."""

    __slots__ = (
        "_node_by_id", "_node_by_name", "actions", "arrivals", "colocations", "dc", "failed", "failed_keys",
        "histories", "index", "kind_of", "locations", "lrm_index", "next_action_id", "nodes", "on_fail_block",
        "orderings", "parameter_checks", "refreshed", "reporter", "resources", "restart_marks", "roles_in_doubt",
        "singletons", "stop_needed", "turns", "unsettled", "wants_tables",
    )  # fmt: skip

    def __init__(
        self, document: Document, now: int, reporter: Listener, kind_of: Callable[[str], type[Resource] | None]
    ) -> None:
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
        """The operation key and node id of each entry of `failed`."""
        self.parameter_checks: list[ParameterCheck] = []
        self.stop_needed: list[Resource] = []
        self.refreshed: dict[str, list[Node]] = {}
        """By resource: where its history was forgotten while it may have been active."""
        self.arrivals: list[tuple[Resource, Node]] = []
        """Where a live migration that is over may have left a resource, and nobody has looked since."""
        self.roles_in_doubt: set[str] = set()
        """Clones of which a node that is awaited may have a promoted instance, unknown or failed as it is (P1)."""
        self.unsettled: dict[str, None] = {}
        """Outermost resources that every decision must look at, whatever has changed: their failures expire, or put a
        node into standby, or a node was chosen for them among equals by how many resources each has so far."""
        self.turns = Turns()
        self.histories: dict[Element, list[ResourceHistory]] = {}
        self.lrm_index: dict[str, dict[str, Element]] | None = None
        self.on_fail_block: dict[str, list[Element]] | None = None
        self.restart_marks: set[tuple[str, str, str]] = set()

    def add_node(self, node: Node) -> None:
        self._node_by_name.setdefault(node.name.lower(), node)
        self._node_by_id.setdefault(node.id.lower(), node)

    def node(self, name: str | None) -> Node | None:
        """The node with this name, in any case."""
        return None if name is None else self._node_by_name.get(name.lower())

    def node_by_id(self, id: str | None) -> Node | None:
        return None if id is None else self._node_by_id.get(id.lower())

    def find(self, id: str | None) -> Resource | None:
        """Return the first resource or instance in the configuration that has this id or history name."""
        return None if id is None else self.index.first(id, self.resources)

    def named(self, id: str) -> list[Resource]:
        """Return all resources that have this id or history name, in reverse configuration order."""
        return self.index.last_to_first(id, self.resources)
