# SPDX-License-Identifier: GPL-2.0-or-later
"""What ccm says: which nodes form the cluster, by which agreement, and with what right.

The first half is for the other modules and the tools; the second is what the ccms of the nodes say to each other
(`ha.ccm.core` describes the protocol).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Annotated, Literal

import msgspec

import ha.machine

NODES_LIMIT = 256
"""Most nodes a message may speak of; ha.cf allows fewer."""


class Message(ha.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"ccm.{name}"):
    """Base of ccm's messages."""


ERA = 1_000_000
"""When an operator has nodes without quorum go on, the numbers of views and node lists go on from the next multiple of
this: all that the lost nodes may have agreed on among themselves has lower ones."""


class ViewId(msgspec.Struct, frozen=True, order=True):
    """Names one agreed view; never used twice (P2).

    `instance` is the persisted counter of the coordinator, greater than any seen by a member; `coordinator` is that
    ccm's incarnation. Ordered by instance, then coordinator.
    """

    instance: int
    coordinator: str

    @property
    def era(self) -> int:
        """How often an operator has had nodes go on without the quorum."""
        return self.instance // ERA


class Member(msgspec.Struct, frozen=True):
    """A node in a view. `born_on` is the instance in which it joined: members are listed by age, the oldest first.

    `life` names the node from one start of its cluster stack to its end: another after a reboot or a clean leave,
    the same after the restart of a worker.
    """

    node: str
    born_on: int
    life: str = ""


def lives(members: Iterable[Member]) -> dict[str, str]:
    """By node."""
    return {member.node: member.life for member in members}


class View(msgspec.Struct, frozen=True):
    """What every member of `members` holds true while it is in force.

    `joined` and `lost` are against the previous view of this node; without quorum, `lost` also has who was lost before
    and is still away. `left` are those of `lost` that said goodbye after stopping their resources. `evidence` tells per
    lost node who missed it and on what ground. `votes` are the weights of all nodes of the cluster, members or not, by
    the version `node_list` of the node list.
    """

    id: ViewId
    members: tuple[Member, ...]
    quorate: bool
    joined: tuple[str, ...] = ()
    lost: tuple[str, ...] = ()
    left: tuple[str, ...] = ()
    evidence: dict[str, str] = {}
    votes: dict[str, int] = {}
    node_list: int = 0

    def names(self) -> tuple[str, ...]:
        return tuple(member.node for member in self.members)

    def has_majority(self, nodes: Collection[str]) -> bool:
        """Whether more than half of all votes are theirs: any two such sets have a node in common."""
        return 2 * sum(self.votes.get(node, 0) for node in nodes) > sum(self.votes.values())


EventName = Literal["NEW_MEMBERSHIP", "INVALID", "NOT_PRIMARY", "PRIMARY_RESTORED", "EVICTED"]


class MembershipEvent(Message, frozen=True, kw_only=True):
    """To every connected module of the node, at once when it connects and then on each change.

    Source: the classic CCM (class OC_EV_MEMB_CLASS). NEW_MEMBERSHIP: a view with quorum. INVALID: a view without.
    NOT_PRIMARY: the view is in doubt, begin nothing new. PRIMARY_RESTORED: it stands after all, same members; a view
    without quorum is INVALID again then. EVICTED: this node is out; `view` is None.
    """

    event: EventName
    view: View | None


MAX_MULTICAST_BYTES = 320 * 1024
"""Of one body; a larger one is dropped, and the log says so. The longest value of an attribute fits."""


class Multicast(Message, frozen=True, kw_only=True):
    """From a module's shell, for `Send(Members)`: `body`, an encoded message, is for `to_module` on every member. It
    arrives as `ha.heartbeat.msg.Deliver`, in its place among the MembershipEvents."""

    to_module: str
    body: bytes


class GetMembership(Message, frozen=True, kw_only=True):
    """From a program: answer with the latest MembershipEvent."""


class GoOnWithout(Message, frozen=True, kw_only=True):
    """From a program, by an operator's word: these nodes are off, and the others go on without them. What they alone
    had acknowledged is given up. Answered by GoingOn, and said again until that is `done`.

    A member passes it on to the coordinator, which does not answer. `dry_run`: tell only whether it is refused. So the
    nodes can be confirmed down before there is quorum, and are not fenced: that might switch them on.
    """

    nodes: Annotated[tuple[str, ...], msgspec.Meta(min_length=1, max_length=NODES_LIMIT)]
    dry_run: bool = False


class GoingOn(Message, frozen=True, kw_only=True):
    """`refused` says why the nodes that are there do not go on; `done`: they do, with quorum. Neither: soon."""

    refused: str = ""
    done: bool = False


class ConfirmedDown(Message, frozen=True, kw_only=True):
    """From the crmd: these nodes were fenced with confirmation, so a two-node half may count as quorate."""

    nodes: tuple[str, ...]


class Synchronized(Message, frozen=True, kw_only=True):
    """From the cib: this node has, durably, all that the cluster had acknowledged when `view` began.

    Said again whenever the link stands anew. Of two nodes only one that was synchronized with the other may become the
    cluster alone: what was acknowledged while the other was alone is nowhere else.
    """

    view: ViewId


class ChangeNodes(Message, frozen=True, kw_only=True):
    """From the crmd: let `node` be one of the cluster's nodes from now on, with so many `votes`, or no longer.

    Passed on to the coordinator, which answers with NodesChanged. What is so already is no error: it may be repeated.
    """

    request_id: str
    node: str
    change: Literal["add", "delete"]
    votes: int = 1


class NodesChanged(Message, frozen=True, kw_only=True):
    """Answers ChangeNodes. `refused` says why nothing was changed; "": the node list of `version` says what was
    asked for, and a majority has it on its disks."""

    request_id: str
    version: int = 0
    refused: str = ""


# Between the ccms of the nodes ---------------------------------------------------------------------------------------

EVIDENCE_LIMIT = 400
"""Most characters of evidence per lost node; the rest is cut off."""


class NodeList(msgspec.Struct, frozen=True):
    """Which nodes the cluster consists of, and how much the vote of each weighs.

    Version 0 is what ha.cf says. Each later one was agreed by the members of a view with quorum, and differs from the
    one before by one node; or it was forced (`Change`). `deleted` are nodes that do not come in by themselves, whatever
    ha.cf or autojoin say.
    """

    votes: dict[str, Annotated[int, msgspec.Meta(ge=0)]]
    version: int = 0
    deleted: Annotated[tuple[str, ...], msgspec.Meta(max_length=NODES_LIMIT)] = ()


class Change(msgspec.Struct, frozen=True):
    """A node list that was put to the members of `view`: it may have been decided since, or not.

    `proposer` is the node that puts it and that could take it back; "" when it was taken over from an earlier view,
    where it may have been decided already: then nobody can. `forced`: by an operator's word, in a view without quorum.
    """

    nodes: NodeList
    view: ViewId
    proposer: str = ""
    forced: bool = False


class Report(msgspec.Struct, frozen=True):
    """What one node says of itself. `starts` and `serial` order its reports; others pass them on unchanged.

    `hears` names the nodes (itself included) that it hears, `missed` says of others on what ground not. `view` is the
    view it holds, `quorate` and `born_on` are that view's quorum and its own age there. It has promised not to agree
    to an instance up to `promised` any more; `promise` is the agreed proposal that may yet become its view. `base` is
    the latest view with quorum that it held in this life, `synchronized` the latest one whose CIB it has had (said only
    where there is a tie-breaker). It counts by version `node_list` of the node list; `change` is the one that it has
    accepted and that may come next. `multicasts`: it is of a release that knows Casts.
    """

    node: str
    incarnation: str
    life: str
    boot: str
    starts: int
    serial: int
    hears: Annotated[tuple[str, ...], msgspec.Meta(max_length=NODES_LIMIT)]
    view: ViewId | None = None
    quorate: bool = False
    born_on: int = 0
    promised: int = 0
    promise: ViewId | None = None
    base: ViewId | None = None
    synchronized: ViewId | None = None
    missed: dict[str, str] = {}
    node_list: int = 0
    change: Change | None = None
    multicasts: bool = False


class Ended(msgspec.Struct, frozen=True):
    """A life that is over for certain: the node said goodbye after stopping its resources, or its fencing is confirmed.

    `life` is empty when the node was never heard.
    """

    node: str
    life: str
    how: Literal["left", "fenced"]


class Reach(Message, frozen=True, kw_only=True):
    """To every ccm: my own report first, then those that some listener of mine cannot hear for itself.

    `ask`: answer with yours.
    """

    reports: Annotated[tuple[Report, ...], msgspec.Meta(min_length=1, max_length=NODES_LIMIT)]
    ended: Annotated[tuple[Ended, ...], msgspec.Meta(max_length=NODES_LIMIT)] = ()
    ask: bool = False


class Propose(Message, frozen=True, kw_only=True):
    """From the coordinator to each of `members`: let this be our next view. Repeated until all of them accepted.

    `base` is given by a half that has quorum by a tie-breaker: the view with quorum that it comes from.
    """

    id: ViewId
    members: Annotated[tuple[Member, ...], msgspec.Meta(min_length=1, max_length=NODES_LIMIT)]
    quorate: bool
    evidence: dict[str, str] = {}
    base: ViewId | None = None
    node_list: int = 0


WINDOW = 256
"""Most casts of one ccm that not all members have acknowledged."""


class Cast(msgspec.Struct, frozen=True):
    """One multicast. `stream` is the incarnation of the ccm on `node`; `number` counts from 1 in each view."""

    node: str
    stream: str
    number: int
    from_module: str
    to_module: str
    body: bytes


class Casts(Message, frozen=True, kw_only=True):
    """To each other member of `view`: deliver these. Those up to `stable` all members have: forget them."""

    view: ViewId
    stream: str
    stable: int
    casts: Annotated[tuple[Cast, ...], msgspec.Meta(max_length=WINDOW)] = ()


class CastsTaken(Message, frozen=True, kw_only=True):
    """Answers Casts: I have delivered your stream up to `last`."""

    view: ViewId
    stream: str
    last: int


class Delivered(msgspec.Struct, frozen=True):
    """What a node has delivered in `view`: the `last` number of each stream, and the casts that others may lack."""

    view: ViewId
    last: dict[str, int] = {}
    kept: tuple[Cast, ...] = ()


class Accept(Message, frozen=True, kw_only=True):
    """To the proposer: I have promised, durably, to agree to nothing older than this, and deliver no more in the view
    that I come from, if there is one."""

    id: ViewId
    delivered: Delivered | None = None


class Flush(Message, frozen=True, kw_only=True):
    """From the proposer of `id`: others have delivered these in the view you come from. Do so, and accept again."""

    id: ViewId
    casts: tuple[Cast, ...]


class Enrol(Message, frozen=True, kw_only=True):
    """From the coordinator to each other member of a view at rest: let this be our next node list. Repeated until all
    of them have accepted."""

    change: Change


class Enrolled(Message, frozen=True, kw_only=True):
    """To the coordinator: I keep that change, durably, and count by both lists until it is decided."""

    view: ViewId
    version: int


class NodesInForce(Message, frozen=True, kw_only=True):
    """To a ccm that counts by an older node list: this one was decided."""

    nodes: NodeList
