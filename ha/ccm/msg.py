# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm's messages: first those for workers and tools, then those between the ccms of different nodes.

`ha.ccm.core` describes the protocol and its terms.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Annotated, Literal

import msgspec

import ha.lib.machine
from ha.lib.errors import with_remedy

NODES_LIMIT = 256
"""The most nodes that a message may list. ha.cf allows fewer."""


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"ccm.{name}"):
    """Base of ccm's messages."""


ERA = 1_000_000
"""When an operator forces quorum, view and node list numbers jump to the next multiple of this.

Anything that the lost nodes agreed on among themselves then has lower numbers.
"""
ERA_OFFSET_PER_NODE = ERA // 1_000
"""The offset per node within a new era. It keeps the numbers of two separately forced partitions apart until they
merge.
"""


def next_era(known: int, position: int) -> int:
    """Return the first number of the era after `known`, for the node at `position` in the sorted node list."""
    return (known // ERA + 1) * ERA + ERA_OFFSET_PER_NODE * position


class ViewId(msgspec.Struct, frozen=True, order=True):
    """The unique id of a view. Ids are ordered by instance, then by coordinator."""

    instance: int
    """The view's number, greater than any that a member has promised before."""
    coordinator: str
    """The id of the ccm run that proposed the view."""

    @property
    def era(self) -> int:
        """Return how many times an operator had forced quorum before this view."""
        return self.instance // ERA


class Member(msgspec.Struct, frozen=True):
    """A node in a view. Members are listed oldest first."""

    node: str
    born_on: int
    """The instance of the view in which it joined."""
    life: str = ""
    """The node's incarnation. It changes with a reboot or a clean shutdown, but not with the restart of a worker."""


def lives(members: Iterable[Member]) -> dict[str, str]:
    """Return each member's incarnation, by node name."""
    return {member.node: member.life for member in members}


class View(msgspec.Struct, frozen=True):
    """A membership that all its members have agreed on, with the changes since this node's previous view."""

    id: ViewId
    members: tuple[Member, ...]
    quorate: bool
    joined: tuple[str, ...] = ()
    lost: tuple[str, ...] = ()
    """Members of the previous view that are gone. Without quorum, also nodes that were lost earlier and are still
    absent.
    """
    left: tuple[str, ...] = ()
    """The lost nodes that shut down cleanly, after stopping their resources."""
    evidence: dict[str, str] = {}
    """For each lost node, which members lost it and why."""
    votes: dict[str, int] = {}
    """The votes of all nodes of the cluster, members or not."""
    node_list: int = 0
    """The version of the node list that `votes` come from."""
    early_ms: dict[str, int] = {}
    """For each absent node that a fence device has reported as off: how much of its deadtime was skipped.

    The report may be wrong, so a wait for that node to stop or reset itself must be longer by this time.
    """
    is_survivor: bool = False
    """This is one of two nodes without a tie-breaker, which lacks quorum only because its peer may be running.

    The peer has no quorum either until it has fenced this node. A node that has started alone is not a survivor.
    """
    needs_proof: bool = False
    """This is one of two nodes, which ran last and has started alone.

    It has no quorum until its peer is known to be down, or the crmd sends FencingDisabled (`ha.crm.core.dc.proof`).
    """

    def names(self) -> tuple[str, ...]:
        return tuple(member.node for member in self.members)

    def has_majority(self, nodes: Collection[str]) -> bool:
        """Return True if `nodes` have more than half of all votes. Any two such sets share a node."""
        return 2 * sum(self.votes.get(node, 0) for node in nodes) > sum(self.votes.values())


EventName = Literal["NEW_MEMBERSHIP", "INVALID", "NOT_PRIMARY", "PRIMARY_RESTORED", "EVICTED"]


class MembershipEvent(Message, frozen=True, kw_only=True):
    """The membership, sent to each worker of this node when it connects and on every change.

    * NEW_MEMBERSHIP: a view with quorum.
    * INVALID: a view without quorum.
    * NOT_PRIMARY: the view is in doubt, so start nothing new.
    * PRIMARY_RESTORED: the doubted view is confirmed. A view without quorum is confirmed by INVALID.
    * EVICTED: this node is not a member, and `view` is None.

    Source: the classic CCM (class OC_EV_MEMB_CLASS).
    """

    event: EventName
    view: View | None


NO_SUBSCRIBERS = frozenset({"heartbeat", "rmd", "apphbd", "logd"})
"""Workers that may connect to ccm but receive no membership events."""

MAX_MULTICAST_BYTES = 320 * 1024
"""The largest multicast body, enough for the longest attribute value. A larger one is dropped and logged."""


class Multicast(Message, frozen=True, kw_only=True):
    """A worker's request to deliver the encoded message `body` to `to_module` on every member.

    The shell sends it for `Send(Members)`. It arrives as `ha.heartbeat.msg.Deliver`, in order with the
    MembershipEvents.
    """

    to_module: str
    body: bytes


class GetMembership(Message, frozen=True, kw_only=True):
    """A client's request for the latest MembershipEvent."""


class GetViewProof(Message, frozen=True, kw_only=True):
    """A worker's request for a ViewProof from the time `since` or later, which is not in the future.

    ccm answers once, as soon as it has the proof, which may be never. A request replaces the worker's earlier one, and
    must be repeated if ccm restarts.
    """

    since: ha.lib.machine.Instant


class ViewProof(Message, frozen=True, kw_only=True):
    """The reply to GetViewProof: the other members still held `view`, the one last sent to the worker, at `since`.

    If it is `quorate`, no later view with quorum that lacks this node was installed anywhere before that time.
    """

    view: ViewId
    quorate: bool
    since: ha.lib.machine.Instant


class LayerSettings(Message, frozen=True, kw_only=True):
    """The settings that corosync runs with, sent to the crmd and stonithd before any view and after each reload."""

    layer: str
    cluster: str
    node_ids: dict[str, int]
    deadtime_ms: int
    has_tie_breaker: bool
    tie_breaker_wait_ms: int
    has_two_node_rule: bool = False
    """corosync.conf has `two_node`, and neither a quorum device nor auto_tie_breaker."""


class GetRing(Message, frozen=True, kw_only=True):
    """A client's request for a RingStatus. Only ccm on corosync answers it."""


class RingStatus(Message, frozen=True, kw_only=True):
    """What corosync itself reports. The votes are 0 until they are known."""

    unavailable: str = ""
    """Why there is no connection to corosync. The other fields are then empty."""
    ring_id: str = ""
    """As corosync-quorumtool prints it."""
    nodes: tuple[str, ...] = ()
    """The nodes whose corosync is in the ring."""
    quorate: bool = False
    expected_votes: int = 0
    total_votes: int = 0
    quorum: int = 0
    has_device_vote: bool = False
    withheld: str = ""
    """Why this node is in no view with quorum although corosync has quorum, as a clause for the operator."""


class TieBreakerTested(Message, frozen=True, kw_only=True):
    """The report of ccm's own shell on the tie-breaker's register (`ha.ccm.model.proof`)."""

    verdict: str
    problem: str
    """Why the register cannot decide now, or "" if it can."""
    remedy: str


class DeviceVote(msgspec.Struct, frozen=True):
    """The state of corosync's quorum device on one node, as `corosync-quorumtool` shows it."""

    is_registered: bool = False
    is_alive: bool = False
    is_cast: bool = False


class GetVoting(Message, frozen=True, kw_only=True):
    """The crmd's request for a Voting. On corosync, ccm first asks votequorum."""


class Voting(Message, frozen=True, kw_only=True):
    """How one node counts votes, and whether its arbiter could decide a tie now."""

    votes: dict[str, int]
    """The votes of every node of the cluster. Empty while there is no connection to corosync."""
    node_list: int = 0
    """The version of the node list that `votes` come from."""
    members: tuple[str, ...] = ()
    """The members of its view, oldest first."""
    tie_breaker: str = ""
    """The tie-breaker's kind and target, without secrets, or "" if there is none."""
    ping: str = ""
    """The ping node that is the tie-breaker."""
    test: TieBreakerTested | None = None
    """The latest result for a tie-breaker of any other kind."""
    device: DeviceVote | None = None
    """Set if corosync has a quorum device."""
    two_node: bool = False
    surplus_votes: int = 0
    """How many more votes corosync expects than its nodes and its quorum device have."""


class GoOnWithout(Message, frozen=True, kw_only=True):
    """An operator's request to force quorum, confirming that `nodes` are off. Changes that only they have are
    discarded.

    The client repeats it until the reply, GoingOn, is `done`. A member forwards it to the coordinator, which does not
    reply. On corosync, the crmd sends it too, after an ArbiterChoice and the fencing of the peer.
    """

    nodes: Annotated[tuple[str, ...], msgspec.Meta(min_length=1, max_length=NODES_LIMIT)]
    dry_run: bool = False
    """Only check the request. The client can then confirm the nodes down first, as fencing might power them on."""


class GoingOn(Message, frozen=True, kw_only=True):
    """The reply to GoOnWithout: `refused` gives the reason, `done` means that there is quorum, neither means in
    progress.
    """

    refused: str = ""
    done: bool = False
    remedy: str = ""
    """The advice with which `refused` ends, if any."""

    @classmethod
    def refusal(cls, text: str, remedy: str = "") -> GoingOn:
        return cls(refused=with_remedy(text, remedy), remedy=remedy)


class FencesAbsentPeer(Message, frozen=True, kw_only=True):
    """The crmd's request for quorum in `view`, which has one of two nodes. It fences the other before it starts
    anything (the option fence-absent-peer).
    """

    view: ViewId


class ArbiterChoice(Message, frozen=True, kw_only=True):
    """After FencesAbsentPeer: the quorum device has begun or ceased to vote for this node.

    On the built-in layer, only the node that ran last receives it, and is always chosen.
    """

    view: ViewId
    is_chosen: bool


class FencingDisabled(Message, frozen=True, kw_only=True):
    """The crmd's reply to a view that `needs_proof`: no proof can be had, so having run last gives quorum."""


class ConfirmedDown(Message, frozen=True, kw_only=True):
    """The crmd's report that these nodes were fenced successfully, which can give the survivor of two nodes quorum."""

    nodes: tuple[str, ...]


class ViewUsed(Message, frozen=True, kw_only=True):
    """From a local worker that has received a view older than `view`, which it has found on its disk.

    ccm's own record of view numbers may have been lost with a failing disk. It continues above this one, because the
    worker rejects older views.
    """

    view: ViewId

    def is_ahead_of(self, held: View | None, promised: int) -> bool:
        return held is not None and held.id < self.view and promised <= self.view.instance

    def explanation(self) -> str:
        return f"the saved view numbers were out of date; continuing after view {self.view.instance}"


class Synchronized(Message, frozen=True, kw_only=True):
    """The cib's report that this node durably has all changes that were acknowledged before `view` began.

    It is repeated on every reconnection. Of two nodes, only one that has synchronized with its peer may have quorum
    alone, because changes that the peer made alone exist nowhere else.
    """

    view: ViewId


class ChangeNodes(Message, frozen=True, kw_only=True):
    """The crmd's request to add `node` to the cluster with `votes`, or to delete it.

    It is forwarded to the coordinator, which replies with NodesChanged. Repeating it is harmless.
    """

    request_id: str
    node: str
    change: Literal["add", "delete"]
    votes: int = 1


class NodesChanged(Message, frozen=True, kw_only=True):
    """The reply to ChangeNodes. Unless `refused` gives a reason, node list `version` has the change and is on a
    majority's disks.
    """

    request_id: str
    version: int = 0
    refused: str = ""


# Between the ccms of the nodes ---------------------------------------------------------------------------------------

EVIDENCE_LIMIT = 400
"""The most characters of evidence per lost node. The rest is truncated."""


class NodeList(msgspec.Struct, frozen=True):
    """The nodes of the cluster and their votes.

    Version 0 comes from ha.cf. Each later version was agreed by a view with quorum and differs by one node, or was
    forced by an operator.
    """

    votes: dict[str, Annotated[int, msgspec.Meta(ge=0)]]
    version: int = 0
    deleted: Annotated[tuple[str, ...], msgspec.Meta(max_length=NODES_LIMIT)] = ()
    """Nodes that may not join until they are added again, regardless of ha.cf and autojoin."""


class Change(msgspec.Struct, frozen=True):
    """A node list that was proposed to the members of `view`. It may or may not have been decided since."""

    nodes: NodeList
    view: ViewId
    proposer: str = ""
    """The node that may withdraw it. Empty if it was inherited from an earlier view, where it may have been decided."""
    forced: bool = False
    """An operator has forced it in a view without quorum."""


class Report(msgspec.Struct, frozen=True):
    """One node's connectivity and membership state. `starts` and `serial` order its reports, which others may relay."""

    node: str
    incarnation: str
    """The id of this run of its ccm."""
    life: str
    """The node's incarnation."""
    boot: str
    starts: int
    serial: int
    hears: Annotated[tuple[str, ...], msgspec.Meta(max_length=NODES_LIMIT)]
    """The nodes that it receives from, including itself."""
    view: ViewId | None = None
    """The view that it holds. `quorate` and `born_on` refer to this view."""
    quorate: bool = False
    born_on: int = 0
    promised: int = 0
    """It will accept no proposal with this instance or a lower one."""
    promise: ViewId | None = None
    """The proposal that it accepted last, which may yet become its view."""
    base: ViewId | None = None
    """The latest view with quorum that it held in this incarnation."""
    synchronized: ViewId | None = None
    """The latest view with quorum whose CIB it has had. Set only in clusters with a tie-breaker."""
    missed: dict[str, str] = {}
    """The nodes that it does not receive from, with the reason."""
    node_list: int = 0
    """The version of the node list that it uses."""
    change: Change | None = None
    """The node list change that it has accepted, and that may take effect next."""
    multicasts: bool = False
    """Its release supports Casts."""
    early_ms: dict[str, int] = {}
    """As in View, for the nodes that its own heartbeat has declared dead."""
    vouches: bool = False
    """Its release supports AskToVouch."""


class Ended(msgspec.Struct, frozen=True):
    """A node incarnation that has certainly ended, by a clean shutdown or confirmed fencing.

    `life` is empty if the node never reported.
    """

    node: str
    life: str
    how: Literal["left", "fenced"]


class Reach(Message, frozen=True, kw_only=True):
    """A ccm's own report, followed by reports that it relays. With `ask`, the receiver replies with its own."""

    reports: Annotated[tuple[Report, ...], msgspec.Meta(min_length=1, max_length=NODES_LIMIT)]
    ended: Annotated[tuple[Ended, ...], msgspec.Meta(max_length=NODES_LIMIT)] = ()
    ask: bool = False


class Propose(Message, frozen=True, kw_only=True):
    """The coordinator's proposal of the next view, repeated to each member until it accepts."""

    id: ViewId
    members: Annotated[tuple[Member, ...], msgspec.Meta(min_length=1, max_length=NODES_LIMIT)]
    quorate: bool
    evidence: dict[str, str] = {}
    base: ViewId | None = None
    """Set if a tie-breaker granted quorum: the view with quorum that this half comes from."""
    node_list: int = 0
    early_ms: dict[str, int] = {}


class AskToVouch(Message, frozen=True, kw_only=True):
    """A member's question whether it still counts as a member of `view`. `at` is the time on the sender's clock."""

    view: ViewId
    at: ha.lib.machine.Instant


class Vouch(Message, frozen=True, kw_only=True):
    """The answer to AskToVouch, whose fields it repeats."""

    view: ViewId
    at: ha.lib.machine.Instant
    is_member: bool


WINDOW = 256
"""The most casts of one ccm that may be unacknowledged by some member."""


class Cast(msgspec.Struct, frozen=True):
    """One multicast message. `stream` identifies the sending ccm's run, and `number` counts from 1 in each view."""

    node: str
    stream: str
    number: int
    from_module: str
    to_module: str
    body: bytes


class Casts(Message, frozen=True, kw_only=True):
    """Multicasts for another member of `view` to deliver.

    All members have those up to `stable`, which may be dropped.
    """

    view: ViewId
    stream: str
    stable: int
    casts: Annotated[tuple[Cast, ...], msgspec.Meta(max_length=WINDOW)] = ()


class CastsTaken(Message, frozen=True, kw_only=True):
    """The acknowledgement of Casts: the sender has delivered `stream` up to number `last`."""

    view: ViewId
    stream: str
    last: int


class Delivered(msgspec.Struct, frozen=True):
    """The multicasts that a node has delivered in `view`: the `last` number of each stream, and casts that others may
    lack.
    """

    view: ViewId
    last: dict[str, int] = {}
    kept: tuple[Cast, ...] = ()


class Accept(Message, frozen=True, kw_only=True):
    """A member's acceptance of a proposal.

    It has saved its promise, and delivers no more multicasts in its old view.
    """

    id: ViewId
    delivered: Delivered | None = None


class Flush(Message, frozen=True, kw_only=True):
    """Multicasts of the old view that a member lacks. It must deliver them, then accept the proposal `id` again."""

    id: ViewId
    casts: tuple[Cast, ...]


class Enrol(Message, frozen=True, kw_only=True):
    """The coordinator's proposal of the next node list, repeated to each member until it accepts."""

    change: Change


class Enrolled(Message, frozen=True, kw_only=True):
    """A member's acceptance of Enrol.

    It has saved the change, and requires quorum by both lists until it is decided.
    """

    view: ViewId
    version: int


class NodesInForce(Message, frozen=True, kw_only=True):
    """The decided node list, sent to ccms that may still use an older one."""

    nodes: NodeList
