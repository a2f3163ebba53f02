# SPDX-License-Identifier: GPL-2.0-or-later
"""The records of a cluster's status. Their fields are the JSON of `ha status --output-as json`."""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct

from ha.client.forecast.record import NodeLoss
from ha.client.problems import Problem as Problem
from ha.client.problems import Unchecked

NodeState = Literal["online", "standby", "maintenance", "pending", "offline", "unclean", "unknown"]
"""`unknown` only for a user from whom ACLs hide the state."""
NodeKind = Literal["cluster", "remote", "guest"]
ResourceState = Literal["started", "starting", "stopping", "stopped", "failed", "blocked", "unknown"]
PeerFencing = Literal["pending", "failed", "disabled", "unknown"]
Verdict = Literal["error", "warning", "busy", "unchecked", "well"]
"""The first that applies: `--check` fails; there is a warning; actions run; something was not checked; all is well."""
Readiness = Literal["ready", "not-ready", "unknown"]
"""Whether every service would survive the loss of any one node. `unknown` if a part of that could not be checked."""
Finding: TypeAlias = Problem | Unchecked
"""The result of a check: a problem, or what could not be checked."""


class NodeStatus(Struct, frozen=True):
    """One node."""

    name: str
    state: NodeState
    flags: tuple[str, ...] = ()
    """The conditions that apply in addition to the state: standby, maintenance, shutdown, pending-recovery, and
    failed-tests for a new machine that add-node or replace-node has left in standby.
    """
    lost: bool = False
    """The node is missing and was not shut down cleanly."""
    resources: tuple[str, ...] = ()
    """The primitives that are active there."""
    kind: NodeKind = "cluster"
    connection_host: str | None = None
    """The cluster node that is connected to a remote or guest node."""
    reason: str = ""
    """Why a remote or guest node is not online."""
    release: str | None = None
    """The release that a cluster node runs, such as "0.3.0". None if the node has not answered."""


class InstanceState(Struct, frozen=True):
    """The state of a cloned primitive on one node."""

    node: str
    state: ResourceState


class ResourceStatus(Struct, frozen=True):
    """One primitive, by its configured name, with all its instances."""

    id: str
    state: ResourceState
    """`unknown`: it was last seen only on nodes that are now unreachable."""
    nodes: tuple[str, ...]
    """Where it is active."""
    promoted: tuple[str, ...] = ()
    """Where it is promoted."""
    agent: str = ""
    parent: str | None = None
    """The outermost group, clone or bundle that contains it."""
    running: int = 0
    """How many instances run on reachable nodes."""
    wanted: int = 1
    """How many instances should run. 0 for a resource that the operator has stopped."""
    managed: bool = True
    description: str = ""
    implicit: bool = False
    """The cluster has defined it: a guest's connection, or a container, address or connection of a bundle."""
    displaced: int = 0
    """How many more instances of a clone would be wanted if no node were offline or in standby."""
    differing: tuple[InstanceState, ...] = ()
    """The nodes on which its state is not `state`, which is `started` as soon as one instance runs."""
    retry_at_s: int | None = None
    """If its check has failed and no node is left: the Unix time at which the cluster tries to start it again."""
    hidden: bool = False
    """ACLs hide its state on at least one node, so `running` may be too low."""

    @property
    def is_missing(self) -> bool:
        """True if fewer instances run than should."""
        return self.running < self.wanted and not self.hidden


class ReplicaStatus(Struct, frozen=True):
    """One container of a bundle, with the resource in it."""

    name: str
    """The resource in the container has this name among its `nodes`."""
    state: ResourceState
    """`started` only if the container and the resource in it both run."""
    node: str | None
    """Where the container is active."""
    container: str
    """The id of the container's resource."""
    address: str | None = None
    promoted: bool = False


class BundleStatus(Struct, frozen=True):
    """One bundle. Its parts are listed among the resources too."""

    id: str
    image: str
    replicas: tuple[ReplicaStatus, ...]
    enabled: bool = True
    """False if the operator has stopped it."""


class Restarting(Struct, frozen=True):
    """A resource that keeps restarting on one node."""

    resource: str
    node: str
    restarts: int
    within_ms: int
    failed_operation: str | None


class Action(Struct, frozen=True):
    """An operation of a resource that has no result yet."""

    resource: str
    operation: str
    node: str
    age_ms: int
    timeout_ms: int
    interval_ms: int = 0
    """More than 0 for a run of a recurring operation."""
    is_queued: bool = False
    """It waits for its turn on the node. `age_ms` is then the time of that wait, and its timeout has not begun."""


class UnfencedPeer(Struct, frozen=True):
    """The lost peer of a survivor of two nodes. It is neither fenced nor confirmed as off."""

    node: str
    keeps_resources: bool
    """The survivor keeps what it runs, although it has no quorum."""
    waiting: tuple[str, ...]
    """The resources that were last seen on the peer, and are started or promoted only when it is known to be off."""
    fencing: PeerFencing
    """`failed` between two attempts, and if none can be made. `unknown` if the DC has not answered."""
    failure: str = ""
    """Why the last attempt has failed, or why none is made."""


class Start(Struct, frozen=True, kw_only=True):
    """What is known while a node has just started, and its CIB still has the state from before."""

    dc: str
    has_quorum: bool
    reported: tuple[str, ...]
    """The nodes whose entries in the CIB are current."""
    alive: tuple[str, ...]
    """The nodes from which packets arrive."""
    awaited: tuple[str, ...]
    wait_ms: int


class Accepted(Struct, frozen=True):
    """The operator's acceptance of a warning."""

    id: str
    """The warning's id."""
    user: str
    accepted_at_s: int
    """In seconds since the epoch."""
    expires_at_s: int | None = None
    """None if it lasts until the warning is reopened."""
    problem: Problem | None = None
    """The warning. None while it is absent, or counts again because it has become an error or has spread."""


class Status(Struct, frozen=True):
    """A cluster as one node sees it."""

    cluster: str
    quorum: bool
    """Always true in haresources mode, which needs no quorum."""
    dc: str | None
    nodes: tuple[NodeStatus, ...]
    resources: tuple[ResourceStatus, ...]
    problems: tuple[Problem, ...]
    """Errors first. Accepted warnings are not among them."""
    mode: Literal["crm", "haresources"] = "crm"
    restarting: tuple[Restarting, ...] = ()
    waiting: tuple[str, ...] = ()
    """What keeps the DC from being idle."""
    cluster_layer: Literal["heartbeat", "corosync"] = "heartbeat"
    bundles: tuple[BundleStatus, ...] = ()
    verdict: Verdict = "unchecked"
    unchecked: tuple[str, ...] = ()
    """What could not be checked, and why: the sentences of `unchecked_items`."""
    planned: int = 0
    """How many actions the scheduler has left to do."""
    actions: tuple[Action, ...] = ()
    """The actions that have been running for more than a few seconds, oldest first."""
    unfenced_peer: UnfencedPeer | None = None
    readiness: Readiness = "unknown"
    accepted: tuple[Accepted, ...] = ()
    """The acceptances that have not expired."""
    losses: tuple[NodeLoss, ...] = ()
    """What would happen if each online node failed now. Empty for a cluster of one, and if it was not rehearsed."""
    unchecked_items: tuple[Unchecked, ...] = ()
    """What could not be checked, with a code for programs."""
    quorum_hidden: bool = False
    """ACLs hide the quorum and the DC, so `quorum` and `dc` say nothing."""

    @property
    def accepted_warnings(self) -> tuple[Problem, ...]:
        """The warnings that are present, and do not count."""
        return tuple(each.problem for each in self.accepted if each.problem is not None)

    @property
    def is_busy(self) -> bool:
        """True if actions are running or due."""
        return bool(self.planned or self.actions or self.waiting)

    @property
    def passes_check(self) -> bool:
        """False if a node is lost, a wanted resource is not running, or a problem is an error."""
        return not (
            any(node.lost for node in self.nodes)
            or any(resource.is_missing for resource in self.resources)
            or any(problem.severity == "error" for problem in self.problems)
        )

    def extent_of(self, problem: Problem) -> str:
        """Return what gets worse or better while the id stays: the running instances, such as "2/3". Otherwise ""."""
        resources = self.resources if problem.code == "instances-missing" else ()
        return next((f"{each.running}/{each.wanted}" for each in resources if each.id in problem.subjects), "")


class Peer(Struct, frozen=True):
    """A node or ping node, as one node's heartbeat sees it."""

    node: str
    kind: Literal["normal", "ping"]
    state: str
    links: dict[str, bool]
    """For each heartbeat medium or corosync link, whether packets arrive."""


class Links(Struct, frozen=True):
    """The heartbeat links from `node` to its peers. There are no peers while its heartbeat is down."""

    node: str
    peers: tuple[Peer, ...]


class Pulse(Struct, frozen=True):
    """A cheap sample of a node. When it changes, the status must be read again."""

    links: Links
    workers: object
    """The state of the workers. It is only compared with an earlier sample."""
