# SPDX-License-Identifier: GPL-2.0-or-later
"""The cib's messages: queries, writes, change notifications, and replication. "Writer" means the CIB primary."""

from __future__ import annotations

from typing import Literal

import msgspec

import ha.lib.machine
from ha.ccm.msg import ViewId


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"cib.{name}"):
    """The base class of the cib's messages."""


class Version(msgspec.Struct, frozen=True, order=True):
    """A CIB version, admin_epoch.epoch.num_updates, compared in that order. CIBs of equal version are identical."""

    admin_epoch: int
    epoch: int
    num_updates: int

    def __str__(self) -> str:
        return f"{self.admin_epoch}.{self.epoch}.{self.num_updates}"


Operation = Literal["create", "modify", "replace", "delete", "delete-all", "erase", "patch", "bump", "upgrade", "sync"]


class Write(Message, frozen=True, kw_only=True):
    """A request to change the CIB, sent to the local cib. Each caller gets exactly one Written for it."""

    request_id: str
    """Chosen by the caller, and never reused. A retry with the same id is answered again but not applied again."""
    operation: Operation
    scope: str = ""
    """The section to change, such as "configuration", "resources" or "status"."""
    xpath: str = ""
    """Selects the elements to change, instead of `scope`."""
    xml: str = ""
    """The operand of the operation."""
    allow_create: bool = False
    force: bool = False
    dry_run: bool = False
    view: ViewId | None = None
    """If set, the write is refused in any other membership view. The crmd always sets it."""
    origin: str = ""
    user: str = ""
    """As in Query."""
    durable: bool = False
    """Sync a status update to disk before it is acknowledged. Changes of the configuration are always synced."""
    wants_progress: bool = False
    """The caller understands StillWaiting."""


class StillWaiting(Message, frozen=True, kw_only=True):
    """To the caller of a Write with `wants_progress`, every few seconds until Written: the cib has not given up.

    The caller's timeout then needs to cover only a cib that hangs, and not the fencing that a change may wait for.
    """

    request_id: str
    for_fencing: bool = False
    """The write waits for the fencing of the peer in a two-node cluster."""


class Written(Message, frozen=True, kw_only=True):
    """The outcome of a Write.

    After "unknown", the caller can retry with the same request_id to learn the real outcome.
    """

    request_id: str
    outcome: Literal["committed", "refused", "unknown"]
    rc: int = 0
    """An exit code of the tools (`Rc`), such as 78 for a schema violation or 106 for no quorum."""
    reason: str = ""
    """For a refusal: the element, the line and the violated rule. For a commit: a line for each omitted change."""
    version: Version | None = None
    xml: str = ""


class Query(Message, frozen=True, kw_only=True):
    """A request to read this node's CIB: all of it, a section, or the matches of an XPath. The reply is an Answer."""

    request_id: str
    scope: str = ""
    xpath: str = ""
    no_children: bool = False
    user: str = ""
    """The user whose ACLs apply. Only root and hacluster may name a user other than themselves.

    connectd names the remote node that it acts for. Other workers' requests are exempt from ACLs.
    """
    addresses: bool = False
    """Return an <xpath-query-path> with each match's address, not the match. Only from connectd and gatewayd."""
    credentials: tuple[int, int] | None = None
    """From gatewayd: the uid and gid of the program that it acts for. They count like those of a client."""


class Answer(Message, frozen=True, kw_only=True):
    """The reply to a Query: rc 0 with `xml`, or an exit code with `reason`. Several matches are wrapped in
    <xpath-query>.
    """

    request_id: str
    rc: int = 0
    xml: str = ""
    reason: str = ""
    generation: int = 0
    version: Version | None = None


class Subscribe(Message, frozen=True, kw_only=True):
    """A request for a Changed message for every new CIB version.

    The first one, with the current CIB, is sent at once.
    """

    but_status: bool = False
    """Skip the versions that change only the status, and leave the status empty in `Changed.whole`."""


class Changed(Message, frozen=True, kw_only=True):
    """Notifies a subscriber that a new CIB version is in shared memory. Each version gets its own message, in order."""

    generation: int
    """This node's shared-memory generation that holds the version, or the last of several that were committed together.
    """
    version: Version
    digest: str
    """The digest of the new version."""
    diff: str = ""
    """The v2 patch from the previous version; empty if the whole CIB was replaced."""
    whole: str = ""
    """The whole CIB, in the first message after Subscribe and whenever there is no diff."""
    sections: tuple[str, ...] = ()
    """The sections that changed, such as "crm_config", "resources" or "status"."""
    origin: str = ""


class Lead(Message, frozen=True, kw_only=True):
    """From the local crmd when it has become DC: become the CIB primary for the `members` of `view`.

    The cib adopts the newest of the members' CIBs, has all members store it, commits a new epoch, and replies with
    Leading.
    """

    view: ViewId
    members: tuple[str, ...]
    patience_ms: int = 0
    """How long to wait for a member that makes no progress (`ha.cib.model.patience`). 0 means for ever."""


class Leading(Message, frozen=True, kw_only=True):
    """To the local crmd: this node is now the CIB primary of `view`, and every member has this version."""

    view: ViewId
    version: Version


class Waiting(Message, frozen=True, kw_only=True):
    """To the local crmd: the CIB primary of `view` works, but cannot commit, or commits without some members.

    It is repeated every second while that lasts, and sent once more when it has ended.
    """

    view: ViewId
    blocked_ms: int
    """For how long a change has waited for its commit without any progress. 0 if none waits."""
    stalled: tuple[str, ...]
    """The members that have made no progress for too long, and without which nothing can be committed."""
    lagging: tuple[str, ...]
    """The members that commits do not wait for until they have caught up."""
    blocks_status: bool
    """A change of the status is among those that wait."""
    has_all_changes: bool
    """This node has every change that was acknowledged."""


class Follow(Message, frozen=True, kw_only=True):
    """From the local crmd: the CIB primary of `view` is the node `writer`, which is empty if there is none yet."""

    view: ViewId
    writer: str
    patience_ms: int = 0
    """As in Lead."""


class PeerFencing(Message, frozen=True, kw_only=True):
    """From the local crmd, the DC of a survivor's view: whether the fencing of the peer is about to bring quorum.

    Without a `failure`, it is repeated every few seconds until the fencing has ended.
    """

    view: ViewId
    failure: str = ""
    """Why the last attempt has failed, or why none is made."""


class ChangeRefused(Message, frozen=True, kw_only=True):
    """To the local crmd: a program's change was refused, because this node is a survivor and fencing is disabled."""


class GetStorage(Message, frozen=True, kw_only=True):
    """From a client program: asks which nodes cannot write the CIB to disk. The reply is a Storage."""

    request_id: str


class Storage(Message, frozen=True, kw_only=True):
    """The disk error of each node that cannot write its CIB: this node's own, and those that the CIB primary has
    reported.
    """

    request_id: str
    failing: dict[str, str] = {}


class Purge(Message, frozen=True, kw_only=True):
    """A request to remove shared memory that a dead worker left. It has no effect: the cib does that whenever it
    starts.
    """


# From cib to cib -----------------------------------------------------------------------------------------------------


class Ballot(msgspec.Struct, frozen=True, order=True):
    """Identifies one term of a CIB primary. A cib that has promised a ballot rejects all lower ones."""

    view: ViewId
    round: int
    """Distinguishes terms within one view: the primary's cib may restart, or the DC may change without a new view."""
    writer: str


OPENING = 1
"""The number of the first entry of each ballot. A member that has this entry has every change acknowledged before it.
"""


class Position(msgspec.Struct, frozen=True):
    """How far a copy of the CIB has come."""

    state: Ballot | None
    """The ballot of its newest entry that was written with quorum."""
    version: Version
    configuration: str
    """The digest of its configuration section."""


class Fork(msgspec.Struct, frozen=True):
    """The latest view whose quorum was forced, and the CIB that it began with (`ha.cib.core.forks`)."""

    view: ViewId
    base: Position


class Entry(msgspec.Struct, frozen=True, kw_only=True):
    """One change in the replicated log, which every member applies, stores and acknowledges."""

    seq: int
    ballot: Ballot
    quorate: bool
    """The ballot's view had quorum."""
    version: Version
    before: str
    """The digest of the CIB before the change."""
    digest: str
    """The digest of the CIB after the change."""
    configuration: bool
    """The configuration changes, so enough disks must have synced the entry before it is committed."""
    diff: str = ""
    whole: str = ""
    """The whole new CIB, if `diff`, a v2 patch, cannot express the change."""
    sections: tuple[str, ...] = ()
    request_id: str = ""
    origin: str = ""
    committed: Version | None = None
    """The newest version that was committed when the primary made this entry."""
    durable: bool = False
    """A status update that every working disk must sync before the commit."""
    fork: Fork | None = None
    """Only in the first entry after quorum was forced, or rests on a member with an empty disk."""
    status_only: bool = False
    """The view has quorum, but too few working disks (`ha.cib.core.storage`). `quorate` is False then."""
    undone: tuple[str, ...] = ()
    """The request ids of the uncommitted writes that this entry takes back (`ha.cib.core.undo`)."""


class Known(msgspec.Struct, frozen=True):
    """An applied write and the version that it produced. It is remembered so that a retry is not applied again."""

    request_id: str
    version: Version


class Forward(Message, frozen=True, kw_only=True):
    """A write, sent to the CIB primary by the cib that received it."""

    write: Write
    program: str = ""
    module: bool = False
    """The write comes from one of the cluster's workers, not from a client program or a remote host."""
    groups: tuple[str, ...] = ()
    """The groups of `write.user`."""
    privileged: bool = False
    """ACLs do not apply to that user, who is root or hacluster."""


class Forwarded(Message, frozen=True, kw_only=True):
    """The CIB primary's reply to a Forward, with the outcome of the write."""

    written: Written


class Collect(Message, frozen=True, kw_only=True):
    """From the CIB primary: promise this ballot and report your CIB version. It is resent until Have or Outvoted
    arrives.
    """

    ballot: Ballot
    serial: int = 0
    """Counts the Collect messages to this member in this ballot, from 1. Release 0.1.0 does not count them."""


class TicketReport(msgspec.Struct, frozen=True):
    """The tickets in a member's CIB, as a <tickets> element. `ha.cib.model.ticket_merge` describes their use."""

    xml: str
    are_held: bool
    """The member has joined a CIB primary since its boot."""


class Have(Message, frozen=True, kw_only=True):
    """To the CIB primary: a member has promised `ballot`, and has this CIB version on disk."""

    ballot: Ballot
    state: Ballot | None
    """The ballot of the member's newest entry that was written with quorum; None if it has none."""
    version: Version
    digest: str
    serial: int | None = None
    """That of the last Collect that the member has received; 0 if none since its start, and None from release 0.1.0."""
    tickets: TicketReport | None = None
    """None from release 0.2.0 and older."""
    status_only: Ballot | None = None
    """The ballot of the member's newest status-only entry, if that is later than `state`."""


class CannotStore(Message, frozen=True, kw_only=True):
    """To the CIB primary, instead of Have or Accepted: this member cannot write to its disk, for `reason`."""

    have: Have
    """The version that the member has in memory."""
    seq: int
    """The last entry of this ballot that it has applied; -1 if it does not know its position in the log."""
    reason: str


class Outvoted(Message, frozen=True, kw_only=True):
    """To a CIB primary whose ballot is too low: the ballot that the member has promised, or one with its
    current view.
    """

    ballot: Ballot


class Fetch(Message, frozen=True, kw_only=True):
    """From a new CIB primary to the member with the newest CIB: send that CIB. The reply is a Whole."""

    ballot: Ballot


class Whole(Message, frozen=True, kw_only=True):
    """A whole CIB with its replication state: the reply to Fetch, or sent by the CIB primary to a member whose CIB
    differs.
    """

    ballot: Ballot
    state: Ballot | None
    seq: int
    digest: str
    xml: str
    requests: tuple[Known, ...] = ()
    fork: Fork | None = None
    status_only: Ballot | None = None


class Discarded(Message, frozen=True, kw_only=True):
    """To the sender of a Whole with a `fork`: the CIB that it has replaced, which had a newer configuration."""

    version: Version
    xml: str


class Propose(Message, frozen=True, kw_only=True):
    """From the CIB primary: entries for a member to apply and store."""

    ballot: Ballot
    after: int
    """The number of the entry that these follow. A proposal without entries only gives the member this position."""
    entries: tuple[Entry, ...]
    committed: int
    """The number of the last committed entry."""


class Accepted(Message, frozen=True, kw_only=True):
    """To the CIB primary: a member has stored all entries up to `seq` of this ballot on disk."""

    ballot: Ballot
    seq: int


class Commit(Message, frozen=True, kw_only=True):
    """From the CIB primary: the entries up to `seq` are committed and may be published. `failing` lists members' disk
    errors.
    """

    ballot: Ballot
    seq: int
    failing: dict[str, str] = {}


# Requests to adapters ------------------------------------------------------------------------------------------------


class ReadCib(msgspec.Struct, frozen=True):
    """An I/O request to read the CIB from this node's shared memory, without involving the cib worker.

    `generation` 0 means the newest. The outcome is a CibCopy, or CibGone if that generation is no longer available.
    """

    generation: int = 0


class CibCopy(msgspec.Struct, frozen=True):
    """The text of one published CIB version. `term` is described in `ha.cib.model.store.PublishCib`."""

    generation: int
    version: Version
    xml: bytes
    term: int = 0


class CibGone(msgspec.Struct, frozen=True):
    reason: str
