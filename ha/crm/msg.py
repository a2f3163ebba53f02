# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages between crmds (election, join, actions and reports), and the requests that programs send to a crmd.

Class and field names are part of the protocol between releases. `Order` and `Leader` in them mean an action and the DC.
"""

from __future__ import annotations

from typing import Annotated, Literal, TypeAlias

import msgspec

import ha.lib.machine
from ha.ccm.msg import ViewId, Voting
from ha.cib.msg import Version
from ha.heartbeat.msg import MediumLine, NodeLine
from ha.ipc.disks import DiskFault
from ha.lib.errors import with_remedy
from ha.lrm.msg import (
    AlertOutcome,
    CancelOperation,
    CheckOutcome,
    CheckTrial,
    FailingCheck,
    ForgetResource,
    OperationLine,
    OperationResult,
    RecurringLine,
    Resource,
    RunOperation,
    UnitPlan,
)
from ha.remote.msg import RemoteHistory, SessionBegun
from ha.rmd.msg import WorkerLine

MAX_VOTES = 1_000
"""The most votes that a node can have, as for node_weight in ha.cf."""
MAX_CHECK_TRIAL_MS = 30_000
"""The longest time that a node spends on the checks of one TryChecks."""
MAX_BATCH = 64
"""The most messages that a crmd puts into one Batch. It bounds the receiver's step."""

Absence: TypeAlias = Literal["not a member", "down", "silent", "busy"]
"""The node is not in the view; its crmd does not run; it has not answered in time; too many requests are pending."""


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"crm.{name}"):
    """Base of the crmd's messages."""


class GetState(Message, frozen=True, kw_only=True):
    """A program asks for the State of this node's crmd, of the crmd on `node`, or of the DC if `node` is "dc"."""

    request_id: str
    node: str = ""
    with_report: bool = False
    """The State is to include a NodeReport. Releases 0.1.0 and 0.2.0 ignore this, and answer without one."""
    with_disks: bool = False
    """The NodeReport is to include `disks`."""
    with_links: bool = False
    """The NodeReport is to include `peers` and `media`."""
    with_votes: bool = False
    """The NodeReport is to include `voting`."""


class NodeReport(msgspec.Struct, frozen=True, kw_only=True):
    """What a member's crmd has just learnt from its rmd, lrmd and connectd."""

    release: str
    workers: tuple[WorkerLine, ...] = ()
    silent: tuple[str, ...] = ()
    """Those of rmd, lrmd and connectd that are down or have not answered in time. Their part of the report is missing.

    connectd counts only while it runs, or while this node holds a connection to a remote node.
    """
    recurring: tuple[RecurringLine, ...] = ()
    operations: tuple[OperationLine, ...] = ()
    remote_nodes: tuple[str, ...] = ()
    """The remote and guest nodes whose operations are included."""
    peers: tuple[NodeLine, ...] | None = None
    """The nodes and links as heartbeat sees them, if the request has `with_links` and heartbeat has answered."""
    disks: tuple[DiskFault, ...] = ()
    """The node's disks that cannot be written, if the request has `with_disks`."""
    media: tuple[MediumLine, ...] = ()
    """Releases before 0.4.0 send none of the fields from here on."""
    voting: Voting | None = None
    """The votes and the arbiter as ccm sees them, if the request has `with_votes` and ccm has answered."""
    failing_checks: tuple[FailingCheck, ...] = ()
    view_age_ms: int = 0
    """The time since the crmd's current view arrived."""
    alerts: tuple[AlertOutcome, ...] = ()


class RestartLoop(msgspec.Struct, frozen=True, kw_only=True):
    """A resource that keeps restarting on a node."""

    resource_id: str
    node: str
    restarts: int
    within_ms: int
    failed_operation: str
    """The operation whose failure preceded the last restart; "" if nothing had failed."""


class RunningAction(msgspec.Struct, frozen=True, kw_only=True):
    """An operation whose result the DC is waiting for."""

    resource_id: str
    operation: str
    interval_ms: int
    node: str
    age_ms: int
    """The time since this DC has requested it, which includes the wait for its turn on the node."""
    timeout_ms: int


class Stall(msgspec.Struct, frozen=True, kw_only=True):
    """Something that a crmd has waited for, without any progress, for longer than a healthy cluster needs."""

    cause: str
    """One of the codes of `ha.crm.model.stalls`. A later release may add others."""
    node: str
    """The node that is waited for."""
    for_ms: int


class Startup(msgspec.Struct, frozen=True, kw_only=True):
    """The progress of a crmd that has just started. Meanwhile the CIB's status may date from before a power cut."""

    awaited: tuple[str, ...] = ()
    """The other nodes that may still be booting."""
    wait_ms: int = 0
    """What remains of `initdead`."""
    reported: tuple[str, ...] = ()
    """The members whose present state is in the CIB. Only the DC knows any."""
    has_quorum: bool = False


class State(Message, frozen=True, kw_only=True):
    """The state of a crmd, in answer to GetState."""

    request_id: str
    node: str
    fsm: str
    """The state under Pacemaker's name, such as S_IDLE."""
    dc: str = ""
    """The name of the DC, or "" if there is none."""
    idle: bool = False
    """This crmd is the DC and has nothing left to do."""
    transition_id: int = 0
    version: Version | None = None
    """The latest version of the CIB that this crmd has been notified of."""
    waits: tuple[str, ...] = ()
    """What keeps the DC from being idle, as sentences for the operator."""
    restart_loops: tuple[RestartLoop, ...] = ()
    is_backing_off: bool = False
    """Transitions have failed several times in a row, and the DC pauses before the next try."""
    view: ViewId | None = None
    """The membership view of this crmd. Release 0.1.0 does not send it."""
    running: tuple[RunningAction, ...] = ()
    """The oldest of the DC's pending operations, oldest first. Releases 0.1.0 and 0.2.0 do not send them."""
    stalls: tuple[Stall, ...] = ()
    """Releases before 0.4.0 do not send them."""
    is_survivor: bool = False
    """See `ha.ccm.msg.View`. Releases before 0.4.0 send neither this nor the next two."""
    is_fencing_peer: bool = False
    peer_failure: str = ""
    """Why the last attempt to fence the peer has failed, or why none is made."""
    startup: Startup | None = None
    """Set until the crmd first follows a DC, or schedules as the DC. Releases before 0.5.0 do not send it."""
    first_version: Version | None = None
    """The version of the CIB with which this DC has ended its `startup`."""
    report: NodeReport | None = None
    """Set if the request has `with_report`."""
    absence: Absence | None = None
    """Why the crmd of `node` has not answered, if `fsm` is "". Releases 0.1.0 and 0.2.0 do not send it."""


class Cleanup(Message, frozen=True, kw_only=True):
    """A program asks to delete a resource's history and failures on a node, and to probe it again. Answered by Done.

    An empty `resource_id` or `node` means all. With `only_failed`, only histories with a failure are deleted.
    """

    request_id: str
    resource_id: str = ""
    node: str = ""
    operation: str = ""
    interval_ms: int = 0
    only_failed: bool = True


class FailResource(Message, frozen=True, kw_only=True):
    """`crm_resource --fail` asks to treat the resource as failed on `node`. Answered by Done."""

    request_id: str
    resource_id: str
    node: str


class AddNode(Message, frozen=True, kw_only=True):
    """`ha node add` asks to add a node with this number of votes to the cluster. Answered by Done."""

    request_id: str
    node: str
    votes: Annotated[int, msgspec.Meta(ge=0, le=MAX_VOTES)] = 1


class RemoveNode(Message, frozen=True, kw_only=True):
    """A program asks to delete a node that is down, which then cannot rejoin by itself. Answered by Done."""

    request_id: str
    node: str


class Done(Message, frozen=True, kw_only=True):
    request_id: str
    rc: int = 0
    reason: str = ""
    remedy: str = ""
    """The advice with which `reason` ends, if any."""

    @classmethod
    def refusal(cls, request_id: str, rc: int, text: str, remedy: str = "") -> Done:
        return cls(request_id=request_id, rc=rc, reason=with_remedy(text, remedy), remedy=remedy)


class WatchTimeline(Message, frozen=True, kw_only=True):
    """A program asks for the phases of recent recoveries. Answered by Timeline."""

    request_id: str


class Phase(ha.lib.machine.Message, frozen=True, kw_only=True, tag="crm.Phase"):
    """One phase of a recovery."""

    at_ms: int
    """The Unix time in milliseconds."""
    what: str
    """One of loss-seen, view-agreed, fencing, fenced, decided, start-ordered, started and done."""
    detail: str
    """A description for people."""


class Timeline(Message, frozen=True, kw_only=True):
    request_id: str
    phases: list[Phase]


class Validation(msgspec.Struct, frozen=True):
    """The call of an agent's validate-all."""

    resource: Resource
    timeout_ms: int
    parameters: dict[str, str]
    meta: dict[str, str]


class FollowTrial(Message, frozen=True, kw_only=True):
    """`ha resource try` asks the crmd of `node` to run validations, and to keep the results of these primitives.

    Answered by TrialResults. Releases 0.1.0 and 0.2.0 do not know this request, and must not be sent it.
    """

    request_id: str
    node: str
    trial: str
    resources: tuple[str, ...]
    validations: tuple[Validation, ...] = ()


class TrialResults(Message, frozen=True, kw_only=True):
    """The oldest results that a trial has not fetched yet, or why the node could not be asked."""

    request_id: str
    results: list[OperationResult] = []
    failure: str = ""


class TryChecks(Message, frozen=True, kw_only=True):
    """A program asks to try checks once on `node`, before it writes them. Answered by ChecksTried.

    Releases before 0.4.0 do not know this request, and must not be sent it.
    """

    request_id: str
    node: str
    trials: tuple[CheckTrial, ...]
    within_ms: Annotated[int, msgspec.Meta(ge=1, le=MAX_CHECK_TRIAL_MS)]


class ChecksTried(Message, frozen=True, kw_only=True):
    """The outcome of each trial, in the order of the request, or why the node could not try them."""

    request_id: str
    outcomes: tuple[CheckOutcome, ...] = ()
    failure: str = ""


class FollowDrill(Message, frozen=True, kw_only=True):
    """`ha resource drill` asks the crmd of `node` to begin a drill's job, or without a `plan`, whether that has ended.

    Answered by DrillProgress. Releases before 0.4.0 do not know this request, and must not be sent it.
    """

    request_id: str
    node: str
    drill: str
    plan: bytes = b""
    """As in `ha.lrm.msg.RunDrill`."""
    timeout_ms: int = 0


class DrillProgress(Message, frozen=True, kw_only=True):
    """The fields of `ha.lrm.msg.DrillEnded`. While the job runs, there is neither a report nor a failure."""

    request_id: str
    report: bytes = b""
    failure: str = ""
    is_interrupted: bool = False


# Between crmds -------------------------------------------------------------------------------------------------------
#
# `view` and `term` identify the election that a DC has won: the view, and the number of the election within it.
# A DC's messages carry both. A receiver with another view, term or DC rejects them (guarantee: single DC).


class AskLeader(Message, frozen=True, kw_only=True):
    """A crmd that has just started asks a member how it has voted in `view`. Answered by LeaderIs."""

    view: ViewId
    incarnation: str
    feature_set: str = ""


class LeaderIs(Message, frozen=True, kw_only=True):
    """The sender has voted for `dc` ("" for nobody) in this view and term. `established` means that `dc` has won."""

    view: ViewId
    term: int
    dc: str
    established: bool
    feature_set: str = ""


class FeatureSetIs(Message, frozen=True, kw_only=True):
    """The sender's feature set, in reply to an election message that carried a different one."""

    feature_set: str


class JoinOffer(Message, frozen=True, kw_only=True):
    """The sender stands for election in `view`, or has already won if `established`. Answered by JoinRequest or
    JoinRefuse.
    """

    view: ViewId
    term: int
    incarnation: str
    established: bool
    feature_set: str = ""
    reads_batches: bool = False
    """The sender reads Batch, Ping and Pong. Release 0.1.0 does not."""
    knows_remote_nodes: bool = False
    """The sender honours `node` in operations and results. Release 0.1.0 would take them for those of the member."""


class JoinRequest(Message, frozen=True, kw_only=True):
    """A vote for the sender of a JoinOffer. The voter follows no other node in this view while that one lives."""

    view: ViewId
    term: int
    incarnation: str
    feature_set: str
    taken: int = 0
    """The serial up to which a DC, possibly of another view, has acknowledged the voter's reports."""
    to_established: bool = False
    """The voter knows that the receiver has won. The DC repeats its offer until this is true."""
    leaving: bool = False
    alerts: str = ""
    """The digest of the voter's alerts section, or "" if it has none."""
    reads_batches: bool = False
    knows_remote_nodes: bool = False
    """Both as in JoinOffer."""
    awaits_standby: bool = False
    """The voter starts in standby, and the configuration does not have that yet."""


class JoinRelease(Message, frozen=True, kw_only=True):
    """A candidate or the DC withdraws, which cancels all votes for it."""

    view: ViewId


class JoinRefuse(Message, frozen=True, kw_only=True):
    """A member refuses an offer, because it has voted for `dc` or because the offer's term is below `term`."""

    view: ViewId
    term: int
    dc: str


class JoinAck(Message, frozen=True, kw_only=True):
    """The DC accepts a member and asks for its operation history. The DC resends it until JoinConfirm arrives."""

    view: ViewId
    term: int


class JoinConfirm(Message, frozen=True, kw_only=True):
    """A member's operation history and its running operations, in answer to JoinAck."""

    view: ViewId
    term: int
    incarnation: str
    results: list[OperationResult]
    running: list[RunOperation]
    reported: int = 0
    """The serial of the last report that the history includes. Later results follow as Reports."""
    leaving: bool = False
    """The member is shutting down."""
    reports_sbd: bool = False
    """The member reports whether sbd runs there. Release 0.1.0 does not."""
    remotes: list[RemoteHistory] = []
    """The sessions with remote nodes that the member has."""
    awaits_standby: bool = False
    """As in JoinRequest. Only a transient attribute keeps resources off the member."""
    action_limit: int | None = None
    """The member's PCMK_node_action_limit, if it is set."""


class Leave(msgspec.Struct, frozen=True, tag_field="t", tag="crm.Leave"):
    """An action that allows a node to shut down, because its resources have been moved away.

    The node answers with OrderSeen, or with a failed OrderDone if it has active resources that are not in `active`.
    """

    active: tuple[str, ...] | None = None
    """The unmanaged resources that the DC knows to stay active there. None disables the check."""
    in_maintenance: bool = False
    """The node is in maintenance, so nothing was stopped there."""
    must_withdraw: tuple[str, ...] = ()
    """The members that would keep resources running if this shutdown ended quorum. They get WithdrawWatchdog first."""


class WithdrawWatchdog(Message, frozen=True, kw_only=True):
    """A node that is about to leave asks a member to give up its watchdog lease while there is still quorum.

    Releases before 0.5.0 do not answer.
    """

    request_id: str


class WatchdogWithdrawn(Message, frozen=True, kw_only=True):
    """The answer to a WithdrawWatchdog that has found the member without a lease."""

    request_id: str


class Order(Message, frozen=True, kw_only=True):
    """The DC asks a member to run an action. A duplicate is recognised by its transition key.

    The member answers with OrderSeen at once. A RunOperation then ends with a Report, and other actions with OrderDone.
    """

    view: ViewId
    term: int
    transition_key: str
    what: RunOperation | CancelOperation | ForgetResource | Leave


class OrderSeen(Message, frozen=True, kw_only=True):
    """A member acknowledges that it has received an action."""

    transition_key: str


class OrderDone(Message, frozen=True, kw_only=True):
    """A member reports the end of an action that calls no agent."""

    transition_key: str
    ok: bool = True
    reason: str = ""


class AgentTraits(msgspec.Struct, frozen=True):
    """The part of an agent's metadata that digests need: its parameters, and which are reloadable or private."""

    reloadable: tuple[str, ...] = ()
    private: tuple[str, ...] = ()
    parameters: tuple[str, ...] = ()
    reloads: bool = False
    old_reload: bool = False
    """The agent's reload action is called `reload`, as before OCF 1.1."""


class Report(Message, frozen=True, kw_only=True):
    """A member reports the result of an operation to the DC, and keeps it until ReportSeen has the same serial.

    Each crmd numbers its reports consecutively. The DC accepts them only in order, so that a resent old result cannot
    overwrite a newer one.
    """

    incarnation: str
    serial: int
    result: OperationResult | SessionBegun
    traits: AgentTraits | None = None


class ReportSeen(Message, frozen=True, kw_only=True):
    incarnation: str
    serial: int


Batchable: TypeAlias = Order | OrderSeen | OrderDone | Report | ReportSeen


class Batch(Message, frozen=True, kw_only=True):
    """Several messages, which the receiver handles in this order."""

    messages: list[Batchable]


class Ping(Message, frozen=True, kw_only=True):
    """Asks for a Pong with the same serial, which shows that the receiver has handled all earlier messages."""

    serial: int


class Pong(Message, frozen=True, kw_only=True):
    serial: int


class SetAlerts(Message, frozen=True, kw_only=True):
    """The DC sends the alerts section of the CIB, or "" if no alert is configured. Answered by AlertsHeld."""

    view: ViewId
    term: int
    xml: str


class AlertsHeld(Message, frozen=True, kw_only=True):
    """A member reports the digest of the alerts section that it now has."""

    digest: str


class SetUnitPlan(Message, frozen=True, kw_only=True):
    """The DC sends what a member's lrmd must know about the systemd units. Answered by UnitPlanHeld."""

    view: ViewId
    term: int
    request_id: str
    plan: UnitPlan


class UnitPlanHeld(Message, frozen=True, kw_only=True):
    request_id: str


class Relay(Message, frozen=True, kw_only=True):
    """A crmd forwards a program's request to the crmd that can answer it. Answered by Relayed with the same serial."""

    serial: int
    request: (
        GetState | Cleanup | FailResource | AddNode | RemoveNode | WatchTimeline | FollowTrial | FollowDrill | TryChecks
    )


class Relayed(Message, frozen=True, kw_only=True):
    serial: int
    answer: State | Done | Timeline | TrialResults | DrillProgress | ChecksTried
