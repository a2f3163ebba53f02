# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages of stonithd: fencing requests and results, history, watchdog and sbd reports, and device tests.

The coordinator of a fencing is the stonithd that received the request. The executor is the one that calls the device.
"""

from __future__ import annotations

from typing import Literal

import msgspec

import ha.lib.machine
from ha.ccm.msg import ViewId
from ha.cib.msg import Version


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"stonith.{name}"):
    """The base class of stonithd's messages."""


FenceAction = Literal["on", "off", "reboot"]


class RemoteTarget(msgspec.Struct, frozen=True):
    """The state of a remote node that is to be fenced. ccm does not know such a node."""

    session: str = ""
    """The node's latest session, or "" if it has had none. It takes the place of a cluster node's incarnation."""
    is_connected: bool = False


RaceRole = Literal["dc", "follower", "unsettled"]
"""A node's part before it lost its peer. It is "unsettled" if the two had not agreed on a DC, or it does not know."""


class Race(msgspec.Struct, frozen=True, kw_only=True):
    """What the crmd knows about the race in which two nodes fence each other (`ha.stonith.model.fence_race`)."""

    role: RaceRole
    lead_ms: int
    has_first_name: bool = False
    priority_delay_ms: int = 0
    """priority-fencing-delay, or 0 if no resource has a priority."""
    priority: Literal["lower", "equal", "higher"] = "equal"
    """The total priority of this node's resources against the peer's. It is "equal" without a priority delay."""
    is_unfit: bool = False
    """This node could not run the peer's services."""
    is_peer_older: bool = False
    """The peer runs release 0.5.0."""
    retry_after_ms: int | None = None
    """If an attempt has failed: the time since the peer was lost."""

    @property
    def gives_way(self) -> bool:
        return self.is_unfit or self.priority == "lower"


class FenceNode(Message, frozen=True, kw_only=True):
    """Asks stonithd to fence `target`. Sent by the DC's crmd or a client, and always answered by one Fenced.

    Equal pending requests are merged. A request from an older view than the newest known is refused.
    """

    request_id: str
    target: str
    action: FenceAction
    timeout_ms: int
    delay_ms: int = 0
    race: Race | None = None
    """Set if the target may be fencing this node too. The random part of the devices' delays is then left out."""
    skips_delays: bool = False
    """The devices' pcmk_delay_base and pcmk_delay_max do not apply."""
    view: ViewId | None = None
    cause: str = ""
    """Why the node must be fenced, as text for the log and the history."""
    remote: RemoteTarget | None = None
    """Set by the DC for a remote node. For an operator's request, stonithd reads it from the CIB."""
    cib_version: Version | None = None
    """Set by the DC for an unfencing: the configuration whose device definitions it will record as applied."""


class FenceIfOff(Message, frozen=True, kw_only=True):
    """Asks stonithd to fence the absent `target` with "off", if its devices with detect-power-off report it as off.

    Sent repeatedly by the DC of a view that `needs_proof`. Only a fencing is answered, by Fenced.
    """

    request_id: str
    target: str
    timeout_ms: int
    view: ViewId


class FenceForProgram(Message, frozen=True, kw_only=True):
    """From gatewayd: the FenceNode of a program that uses Pacemaker's libraries. It is answered by one Fenced."""

    request_id: str
    request: FenceNode
    program: str
    is_automatic: bool = False
    """The program is a daemon, not an operator's tool. Disarmed fencing and the rate limit then apply to it."""


BY_HAND = "a person's word"
"""The `device` of a fencing that an operator has confirmed manually."""


class Fenced(Message, frozen=True, kw_only=True):
    """The result of a fencing. It is sent to the requester and to the crmd of every node."""

    request_id: str
    target: str
    action: FenceAction
    ok: bool
    """A device or an operator has confirmed the fencing."""
    is_back: bool = False
    """The target has rejoined since the request, so it is not known to be down."""
    life: str = ""
    """The target's incarnation that was to be fenced, or "" if it was not known. For a remote node: its session."""
    device: str = ""
    executor: str = ""
    reason: str = ""
    at_s: int = 0
    """The Unix time of the result."""
    exec_ms: int = 0
    """The run time of the fence agents."""
    has_no_device: bool | None = None
    """It failed because no device covers the target. None if it was refused, and from release 0.3.0 or earlier."""


class ConfirmFenced(Message, frozen=True, kw_only=True):
    """An operator's confirmation that `target` is down (stonith_admin --confirm). Answered by Fenced."""

    request_id: str
    target: str


class ListDevices(Message, frozen=True, kw_only=True):
    """Asks for the devices that can fence `target`, or for all devices if it is "". Answered by Devices."""

    request_id: str
    target: str = ""


class Devices(Message, frozen=True, kw_only=True):
    request_id: str
    devices: list[str]


class MonitorDevice(Message, frozen=True, kw_only=True):
    """Asks whether the device answers this node's monitor, or else its list. Answered by DeviceMonitored."""

    request_id: str
    device: str


class DeviceMonitored(Message, frozen=True, kw_only=True):
    request_id: str
    is_usable: bool = True
    """False if the device does not exist, or this node may not use it."""
    failure: str = ""


class GetFenceHistory(Message, frozen=True, kw_only=True):
    request_id: str
    target: str = ""


class FenceEvent(msgspec.Struct, frozen=True):
    """One entry of the fencing history. `cause` is why the fencing was requested, and `reason` why it failed."""

    target: str
    action: FenceAction
    client: str
    origin: str
    device: str
    executor: str
    state: Literal["pending", "success", "failed"]
    at_s: int
    reason: str = ""
    exec_ms: int = 0
    cause: str = ""


class FenceHistory(Message, frozen=True, kw_only=True):
    request_id: str
    events: list[FenceEvent]


class DeviceOperation(Message, frozen=True, kw_only=True):
    """Asks stonithd to run a resource operation on a fence device. Sent by the local lrmd.

    start and migrate_from call the agent's monitor action, and mark the device as started on this node. stop removes
    the mark. monitor calls the agent if the device is started, and otherwise returns "not running" (7). migrate_to
    changes nothing. The answer is DeviceOperationDone, and the request may be repeated with the same `request_id`.

    validate-all tests the device with these parameters. It returns 1 if the device does not answer, and 6 if it
    answers, but could not fence one of its targets.
    """

    request_id: str
    device: str
    agent: str
    operation: str
    timeout_ms: int
    parameters: dict[str, str] = {}


class DeviceOperationDone(Message, frozen=True, kw_only=True):
    """The result of a DeviceOperation, sent to the local lrmd. `rc` is an OCF exit code."""

    request_id: str
    rc: int
    timed_out: bool = False
    exit_reason: str = ""
    exec_ms: int = 0
    is_own_error: bool = False
    """The agent could not be run, which shows nothing about the device."""


ROLL_CALL = ""
"""The `device` of a RunDevice that only asks for `DeviceRan.lives`. It is not a message of its own, because releases
before 0.4.0 answer this one too, with a refusal."""


class RunDevice(Message, frozen=True, kw_only=True):
    """Asks an executor node to run one action of `device` against `target`. Sent by the coordinator.

    The answer is DeviceRan with the same `key`. A repeated request is answered again, but not executed again. The
    receiver refuses an outdated view, a device that it does not know or may not use, and itself as the target unless it
    is the only member.
    """

    key: str
    device: str
    action: FenceAction
    target: str
    timeout_ms: int
    view: ViewId | None = None
    confirms: bool = False
    """A success of this step fences the target.

    The executor announces that if the coordinator is the target or gone.
    """
    then_on: tuple[str, ...] = ()
    """The devices that the executor must switch on again if it announces the fencing itself."""
    cause: str = ""
    remote: RemoteTarget | None = None
    skips_delays: bool = False
    skips_random_delay: bool = False
    cib_version: Version | None = None
    """As in FenceNode."""


class DeviceRan(Message, frozen=True, kw_only=True):
    """The result of a RunDevice, sent to the coordinator. `ok` is True only if the agent succeeded."""

    key: str
    ok: bool
    reason: str = ""
    exec_ms: int = 0
    is_unable: bool = False
    """The agent was not called, because the device does not have the target."""
    is_refused: bool = False
    """The agent was not called, because the executor has no proof of its quorum."""
    lives: tuple[str, ...] | None = None
    """In the answer to a ROLL_CALL: the incarnations that the sender's node has had since its stonithd started."""
    is_unsaved: bool = False
    """In the answer to the ROLL_CALL that follows a watchdog's withdrawal: that is not on the sender's disk yet."""


class FenceReport(Message, frozen=True, kw_only=True):
    """Announces a finished fencing to the stonithd of every node, which adds it to its history and informs its crmd.

    The coordinator sends it. The executor does if the coordinator was the target or has left the cluster.
    """

    fenced: Fenced
    event: FenceEvent


class ForgetFenceHistory(Message, frozen=True, kw_only=True):
    """Asks stonithd to delete the history of `target`, or all history for "".

    Answered by the remaining FenceHistory.
    """

    request_id: str
    target: str = ""


class KnownFences(Message, frozen=True, kw_only=True):
    """The fencing history, sent to a stonithd that has just started by the member whose name sorts first."""

    events: list[FenceEvent]


class GetSelfFencingOption(Message, frozen=True, kw_only=True):
    """Asks for SelfFencingOption, which is sent once the configuration is known. Sent by a crmd that has a watchdog."""


class SelfFencingOption(Message, frozen=True, kw_only=True):
    """Gives the local crmd stonith-watchdog-timeout: on request, on connecting while it is set, and on each change."""

    wait_ms: int
    """A lost node counts as reset after this time. -1 means twice its watchdog's timeout, and 0 never."""
    in_force: bool = False
    """At least one node is known to have an active watchdog, or the votes alone keep this one from having a lease."""
    why_no_lease: str | None = ""
    """Why no peer can rely on this node's watchdog, or "" if one can. None until stonithd knows the votes."""
    panics: bool = False
    """fence-reaction is panic. The message is then sent also without stonith-watchdog-timeout."""


class OwnFencingMethod(Message, frozen=True, kw_only=True):
    """Tells the local crmd how the peer would fence this node. Sent only in a view in which the node is a survivor."""

    view: ViewId
    ends_machine: bool


class FencesItself(Message, frozen=True, kw_only=True):
    """The local crmd's report that this node's watchdog resets it within `wait_ms` after its peers have lost it.

    The node is not reset if it has quorum or runs no resources. 0 means that peers must not rely on the watchdog. Sent
    on connecting and on each change.
    """

    wait_ms: int
    request_id: str = ""
    """If set, the node withdraws a watchdog on which peers may rely, and the crmd waits for WithdrawalStored."""


class WithdrawalStored(Message, frozen=True, kw_only=True):
    """To the local crmd: no later quorum relies on this node's watchdog, so the lease may be released."""

    request_id: str


class SelfFencer(msgspec.Struct, frozen=True):
    """A node's watchdog report (FencesItself) for its incarnation `life`, last known to hold in `view`."""

    node: str
    life: str
    view: ViewId
    wait_ms: int
    withdraws: bool = False
    """The node withdraws this report before it disarms its watchdog under running resources."""


SbdState = Literal["running", "missing", "unknown"]


class SbdReport(msgspec.Struct, frozen=True):
    """Whether sbd runs on a node, in its incarnation `life`. Reports of one node are ordered by `view` and `serial`."""

    node: str
    life: str
    view: ViewId
    serial: int = 0
    watched: tuple[str, ...] = ()
    """Fence devices whose disks sbd watches on the node, or has lost so that it resets the node without a lease."""
    unwatched: tuple[str, ...] = ()
    """The other fence devices that use sbd."""
    blocks_starts: bool = False
    """Fencing is enabled, and a device whose disks sbd does not watch is meant to fence the node."""
    lost: tuple[str, ...] = ()
    """Those of `watched` and `misaddressed` whose disks sbd has lost."""
    boot: str = ""
    """A text that changes when the node reboots."""
    lease_wait_ms: int = 0
    """Without its disks, sbd may feed the watchdog until this long after the node's loss. 0 if it gets no lease."""
    lease_obstacle: str = ""
    """Why sbd gets no lease at present, although it follows Pacemaker."""
    waits: dict[str, int] | None = None
    """The `lease_wait_ms` of other nodes that this node has stored. None from release 0.3.0 or earlier."""
    slot: str = ""
    """The name of the slot that sbd reads. It is "" if that is not known, and from release 0.4.0 or earlier."""
    slot_failure: str = ""
    """Why the node could not read that name."""
    misaddressed: tuple[str, ...] = ()
    """Devices whose disks sbd watches, but that write to another slot for this node.

    They are in `unwatched`, so that releases which ignore `slot` do not rely on them either.
    """
    lacks_disks: bool = False
    """sbd has lost too many of its own disks, whether or not a device uses them. Releases before 0.5.0 send False."""


class SbdStatus(Message, frozen=True, kw_only=True):
    """Gives the local crmd the sbd reports of all nodes, on connecting and on each change.

    Not sent while there are none.
    """

    reports: list[SbdReport]


class SelfFencers(Message, frozen=True, kw_only=True):
    """Gives other stonithds the sender's watchdog and sbd reports, and those of nodes that are not members."""

    known: list[SelfFencer]
    sbd: list[SbdReport] = []
    """Not a message of its own, because release 0.1.0 ignores unknown fields but logs unknown messages."""
    started_devices: tuple[str, ...] | None = None
    """If given: the fence devices that are started on the sender."""


class ResetYourself(Message, frozen=True, kw_only=True):
    """Asks a member to fence itself with its watchdog. Its stonithd passes the message on to its crmd.

    It is repeated until the node leaves the membership.
    """

    reason: str


class WantSbdLease(Message, frozen=True, kw_only=True):
    """Asks for every SbdLease from now on. Sent by gatewayd once sbd has tried to connect to it."""


class SbdLease(Message, frozen=True, kw_only=True):
    """Lets gatewayd report this node as healthy to sbd, until `until`. It replaces the lease before."""

    until: ha.lib.machine.Instant
    grace_ms: int = 0
    """An answer to sbd must become invalid by itself, at the latest this long after `until`."""
    name: str = ""
    """The name under which sbd looks for its node, which is that of its slot. "" if it is not known."""


class WithholdSbdLease(Message, frozen=True, kw_only=True):
    """Asks a member that was fenced through the disk to end its sbd's lease. It is repeated until the node is lost."""


# Fence device tests --------------------------------------------------------------------------------------------------


class DrillCheck(msgspec.Struct, frozen=True):
    """The result of one check in a fence device test. If it failed, `reason` says why and `remedy` what to do."""

    action: Literal["monitor", "list", "status"]
    ok: bool
    target: str = ""
    reason: str = ""
    remedy: str = ""
    exec_ms: int = 0


class DeviceDrill(msgspec.Struct, frozen=True):
    """The result of testing the fence device `device` from `node`, at the Unix time `at_s`."""

    device: str
    node: str
    definition: str
    """A digest of the tested agent and parameters. The result does not count once they have changed."""
    at_s: int
    exec_ms: int
    checks: list[DrillCheck]
    proved_at_s: int = 0
    """The Unix time of the last test that passed, or 0."""
    seen_on: tuple[str, ...] = ()
    """The nodes that this or an earlier test of the same definition has found on, and no later one wrongly mapped."""

    @property
    def ok(self) -> bool:
        return all(check.ok for check in self.checks)


class DrillDevices(Message, frozen=True, kw_only=True):
    """Asks for an immediate test of `device` ("" for all) by every member that may use it. Answered by DrillsBegun."""

    request_id: str
    device: str = ""


class DrillsBegun(Message, frozen=True, kw_only=True):
    """Confirms that the requested device tests have started."""

    request_id: str
    order: str
    """The id of the request. FencingStatus.orders lists each finished test under it."""
    expected: list[tuple[str, str]]
    """The (device, node) of each test."""


class DrillOrder(Message, frozen=True, kw_only=True):
    """Asks every stonithd to test `device` ("" for all) now. `order` is the id of the operator's request."""

    order: str
    device: str = ""


class DrillReport(Message, frozen=True, kw_only=True):
    """Gives every stonithd the result of a device test. `order` is the id of the request that it answers, if any."""

    drill: DeviceDrill
    order: str = ""


class GetFencingStatus(Message, frozen=True, kw_only=True):
    """Asks stonithd for FencingStatus. Sent by a client."""

    request_id: str


class Finding(msgspec.Struct, frozen=True):
    """A problem that could prevent a fencing. `node` and `device` are "" if it is not specific to one."""

    what: str
    remedy: str
    node: str = ""
    device: str = ""
    sbd: SbdState | None = None
    """For a finding about the sbd daemon of `node`: its state. One that is "running" has lost its disks."""
    wrong_slot: bool = False
    """The device's message for `node` would miss the slot that its sbd reads, or would reset another node."""
    shared_outlet: bool = False
    """The device is not used for `node`, because its map gives that node's outlet to another node too."""


class SbdSlot(msgspec.Struct, frozen=True):
    """The slot that a node's sbd reads, by the node's last report."""

    name: str
    is_member: bool


class NodeFencing(msgspec.Struct, frozen=True):
    """The devices that would fence `node`. The levels are tried in order, and all devices of a level must succeed."""

    node: str
    levels: list[list[str]]
    last_fence: FenceEvent | None = None
    ends_machine: bool = False
    """No level could fence the node and leave it running."""


class FencingStatus(Message, frozen=True, kw_only=True):
    """The data that `ha fencing status` shows."""

    request_id: str
    enabled: bool
    nodes: list[NodeFencing]
    drills: list[DeviceDrill]
    findings: list[Finding]
    drill_interval_ms: int
    disarmed_until_s: int = 0
    """The Unix time until which fencing is disarmed, or 0 while it is armed."""
    held: list[str] = []
    """The targets whose fencing the rate limit is delaying."""
    orders: list[tuple[str, str, str]] = []
    """The (request id, device, node) of each requested device test that has finished."""
    watchdogs: dict[str, int] = {}
    """For each node with an active watchdog: the milliseconds after its loss at which it counts as reset."""
    power_off_detection: dict[str, str] = {}
    """If a device has detect-power-off: for each member, why that has no effect for it, or "" if it has."""
    sbd_lease_waits: dict[str, int] = {}
    """For each node whose sbd may have a lease: the milliseconds after its loss before a fencing by sbd counts."""
    sbd_lease_obstacles: dict[str, str] = {}
    """For each member whose sbd has a disk and follows Pacemaker: why it gets no lease, or "" if it does."""
    power_off_limits: dict[str, str] = {}
    """For each member whose devices with detect-power-off will seldom answer "off" in time: the reason."""
    missing_proof: dict[str, str] = {}
    """On one of two nodes that ran last and has started alone: for its peer, why that is not known to be off.

    The reason is "" until the devices have been asked.
    """
    sbd_slots: dict[str, SbdSlot] = {}
    """For each node that has reported it: the slot that its sbd reads."""
    sbd_unchecked_slots: dict[str, str] = {}
    """For each member whose fencing through sbd counts although its slot is not known: why it is not."""


def shown_device(device: str) -> str:
    """Return the `device` of a result as people read it. BY_HAND itself is stored and compared by other nodes."""
    return "an operator" if device == BY_HAND else device
