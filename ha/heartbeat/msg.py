# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's messages: node states, the transport of workers' messages, and queries from clients."""

from __future__ import annotations

from typing import Literal

import msgspec

import ha.lib.machine


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"heartbeat.{name}"):
    """Base of heartbeat's messages."""


class Transmit(Message, frozen=True, kw_only=True):
    """A worker's request to send the encoded message `body` to `to_module` on `to_node`, or on all nodes for None.

    Delivery is reliable and in the sender's order as long as both heartbeat workers keep running.
    """

    to_node: str | None
    to_module: str
    body: bytes


class Deliver(Message, frozen=True, kw_only=True):
    """An authenticated message from `from_module` on `from_node`, passed to the shell of the receiving worker."""

    from_node: str
    from_module: str
    body: bytes


class Backlog(Message, frozen=True, kw_only=True):
    """The report of heartbeat's own shell that a worker has fallen behind in reading its socket, or has caught up."""

    congested: bool


class NothingRuns(Message, frozen=True, kw_only=True):
    """The resource manager's report that all resources on this node are stopped, so heartbeat may send a leave message.

    The crmd or the haresources worker sends it when it shuts down. It is void once that worker reconnects.
    """


class PortClosed(Message, frozen=True, kw_only=True):
    """An ICMP port unreachable for a peer's heartbeat port. It can be forged, so it never shortens a fixed deadtime."""


MAX_ANNOUNCED_FIELDS, MAX_ANNOUNCED_LENGTH = 20, 1000
"""How many fields a message about resources may have, and how long each of them may be."""


class Announce(Message, frozen=True, kw_only=True):
    """The haresources worker's request to send a resource message to the other node, which may run Heartbeat 3.0.6.

    The field `t` is the type: starting, resource, ask_resources, hb_takeover, shutdone or stonith.
    """

    fields: dict[str, str]


class Announced(Message, frozen=True, kw_only=True):
    """A resource message from `node` for the haresources worker.

    If `node` is the worker's own, it is an API client's request (ask_resources) to give up the groups in `rsc_hold`.
    """

    node: str
    fields: dict[str, str]


class ResourcesHeld(Message, frozen=True, kw_only=True):
    """The groups that haresources holds, for `cl_status rscstatus`: none, local, foreign, all or transition."""

    rsc_hold: str


NodeState = Literal["init", "up", "active", "dead", "left"]


class NodeStatus(Message, frozen=True, kw_only=True):
    """A node's state, sent to ccm or the haresources worker when it changes and when they connect."""

    node: str
    state: NodeState
    """`left` follows an authenticated leave message. `dead` usually follows deadtime of silence."""
    generation: int = 0
    """Grows with each start of the node's heartbeat."""
    boot_id: str = ""
    """Changes only when the node's machine boots."""
    evidence: str = ""
    """A text on what was observed: the link, the last packet, and any stall of this node."""
    more_within_ms: int = 0
    """The time within which other silent nodes will either be declared dead too or respond. 0 if there are none."""
    returned_in: int = 0
    """For this node only: the latest generation that began after a clean shutdown in the same boot."""
    early_ms: int = 0
    """How long before the end of its deadtime the node was declared dead, because it was reported to be off."""
    is_restart: bool = False
    """For this node only: this generation has replaced another under the same rmd, as in a reload, without leaving."""


class NodeFenced(Message, frozen=True, kw_only=True):
    """ccm's report that the fencing of `node` was confirmed while heartbeat still considers it alive.

    A few keepalives of silence then suffice to declare it dead. If it sends again, it has been restarted.
    """

    node: str


class DetectPowerOff(Message, frozen=True, kw_only=True):
    """stonithd's request for SilentNodes, because a fence device has detect-power-off. It is void after a reconnect."""

    is_enabled: bool


class SilentNode(msgspec.Struct, frozen=True):
    """One silence of a live node."""

    node: str
    last_status: tuple[int, int]
    """The generation and the sequence number of its last status packet."""
    deadline: ha.lib.machine.Instant
    """The end of its deadtime."""


class SilentNodes(Message, frozen=True, kw_only=True):
    """The live nodes that have been silent for a small part of the deadtime, sent to stonithd on each change."""

    nodes: tuple[SilentNode, ...] = ()
    obstacle: str = ""
    """Why no node is reported even if it falls silent."""
    remaining_ms: int = 0
    """The part of the deadtime that is left when a silent node is reported."""


class PowerIsOff(Message, frozen=True, kw_only=True):
    """The answer of `devices` that a silent node is off. Every stonithd receives it, and passes it to its heartbeat."""

    node: str
    last_status: tuple[int, int]
    """As in the SilentNode of the node that has asked."""
    devices: tuple[str, ...]


class SetNodes(Message, frozen=True, kw_only=True):
    """The node list that the cluster has agreed on at run time, sent by ccm. It replaces the nodes of ha.cf.

    heartbeat saves it in hostcache and delhostcache, and replies with a NodeStatus for each listed peer.
    """

    nodes: dict[str, int]
    deleted: tuple[str, ...] = ()
    """Nodes whose packets are ignored, even with autojoin."""
    farewell: bytes = b""
    """An encoded message for the ccm of a deleted node, which is sent to it when it makes contact."""


class LinkStatus(Message, frozen=True, kw_only=True):
    """A link to a node has come up or gone silent."""

    node: str
    link: str
    up: bool


class PingStatus(Message, frozen=True, kw_only=True):
    """Notifies ccm that a ping node has started or stopped responding."""

    name: str
    up: bool


class ModuleStatus(Message, frozen=True, kw_only=True):
    """Notifies a worker that its peer daemon on `node` has connected to heartbeat there, or has disconnected.

    After a connect, the peer may be a new process that knows nothing of earlier messages.
    """

    node: str
    module: str
    up: bool


class GetNodes(Message, frozen=True, kw_only=True):
    """A client's or a worker's request for the state of all nodes and links. The reply is Nodes."""


class LongSilence(ha.lib.machine.Message, frozen=True, kw_only=True, tag="heartbeat.LongSilence"):
    """A silence of a live peer that came close to the deadtime, and ended `age_ms` ago."""

    silent_ms: int
    age_ms: int
    deadtime_ms: int


class NodeLine(ha.lib.machine.Message, frozen=True, kw_only=True, tag="heartbeat.NodeLine"):
    node: str
    kind: Literal["normal", "ping"]
    state: NodeState
    links: dict[str, bool]
    long_silence: LongSilence | None = None
    node_id: int = 0
    """The node's id in corosync, or 0 on the built-in cluster layer."""
    is_new: bool = False
    """It has just become alive, so some of its links may still be coming up."""


LEAST_LINK_GRACE_MS = 5_000
"""A node `is_new` for a deadtime, and for at least this long."""


class MediumLine(msgspec.Struct, frozen=True):
    """A configured medium, under the name that its link has in a NodeLine."""

    link: str
    kind: str
    addresses: tuple[str, ...] = ()
    """Where packets are sent, as ADDRESS:PORT. Only unicast has addresses."""


class Pace(msgspec.Struct, frozen=True):
    """How often a node sends, and the shortest silence after which it declares a peer dead."""

    keepalive_ms: int
    deadtime_ms: int


class Nodes(Message, frozen=True, kw_only=True):
    nodes: list[NodeLine]
    cluster_layer: Literal["heartbeat", "corosync"] = "heartbeat"
    signing_key: int | None = None
    """For a client, the number of the key in use. None on corosync, and from releases before 0.3.0."""
    accepted_keys: tuple[int, ...] = ()
    media: tuple[MediumLine, ...] = ()
    """Empty on corosync, where each NodeLine has all configured links, and from releases before 0.4.0."""
    pace: Pace | None = None
    """For a client. None on corosync and from release 0.5.0, which do not answer GetPeerSettings."""


class GetPeerSettings(Message, frozen=True, kw_only=True):
    """A client's request for the keys and times of the live peers. The reply is PeerSettings."""


class NodeSettings(msgspec.Struct, frozen=True):
    """The times and keys that a heartbeat uses, as it reports them to a peer."""

    pace: Pace
    signing_key: int
    key_digests: dict[int, bytes]


class PeerLine(msgspec.Struct, frozen=True):
    pace: Pace
    signing_key: int
    shared_keys: tuple[int, ...]
    """The numbers under which the peer accepts the same key as this node."""


class PeerSettings(Message, frozen=True, kw_only=True):
    own_pace: Pace
    peers: dict[str, PeerLine]
    silent: list[str] = []
    """The live peers that have not reported their settings, as one of release 0.5.0 does not."""


class GetAccusations(Message, frozen=True, kw_only=True):
    """A client's request for the failure reports about `node`, or about all nodes for "". The reply is Accusations."""

    node: str = ""


class AccusationLine(ha.lib.machine.Message, frozen=True, kw_only=True, tag="heartbeat.AccusationLine"):
    """One failure report: `accuser` declared `node` dead at `at_ms` (Unix time)."""

    at_ms: int
    accuser: str
    node: str
    evidence: str
    links: list[str]
    """For each link, its state and the last packet received on it."""
    late_ms: int
    """The worst delay of the reporting node's own loop within the preceding deadtime."""


class Accusations(Message, frozen=True, kw_only=True):
    """The failure reports of all reachable nodes, oldest first."""

    lines: list[AccusationLine]
    known: dict[str, NodeState]
    """The current state of every node that heartbeat knows."""
    silent: list[str] = []
    """Nodes that did not answer the request for their evidence. Their reports only name the dead node."""


class GetStrangers(Message, frozen=True, kw_only=True):
    """A client's request for reasons why this node ignores other nodes' packets. The reply is Strangers."""


class Strangers(Message, frozen=True, kw_only=True):
    """Reasons why this node is not in contact with nodes that are running."""

    unopened: list[str]
    """The addresses from which packets have recently failed authentication."""
    deleted: bool
    """The cluster has deleted this node."""


class Inquiry(Message, frozen=True, kw_only=True):
    """One heartbeat's request to another for its failure reports about `node`, or about all nodes for ""."""

    serial: int
    node: str
    wants_settings: bool = False


class InquiryAnswer(Message, frozen=True, kw_only=True):
    """The reply to an Inquiry: the failure reports that the answering node made itself."""

    serial: int
    lines: list[AccusationLine]
    settings: NodeSettings | None = None


class ApiFrame(Message, frozen=True, kw_only=True):
    """One unsigned message of Heartbeat's client protocol, at the register socket; see `ha.heartbeat.model.api`."""

    data: bytes
