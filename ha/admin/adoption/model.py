# SPDX-License-Identifier: GPL-2.0-or-later
"""The values that the nodes exchange during a move. All nodes must have the same release."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.admin.adoption.sbd.facts import SbdFacts
from ha.cib.model.tickets import States

Manager: TypeAlias = Literal["Heartbeat", "Pacemaker"]
OTHER: dict[Manager, Manager] = {"Heartbeat": "Pacemaker", "Pacemaker": "Heartbeat"}
COMMAND: dict[Manager, str] = {"Heartbeat": "ha cluster adopt", "Pacemaker": "ha cluster hand-back"}
"""The command that moves a cluster to each manager."""
MANUAL = "docs/howto/from-pacemaker.md"

Epochs: TypeAlias = tuple[int, int]
"""The admin_epoch and epoch of a CIB."""


class Concern(Struct, frozen=True, kw_only=True):
    """Something that blocks a move, or that would behave differently after it."""

    blocks: bool
    code: str
    """Names the kind for programs, such as "dlm"."""
    text: str
    remedy: str
    steps: tuple[tuple[str, str], ...] = ()
    """The remedy's commands in order, each as (where to run it, the command)."""
    nodes: tuple[str, ...] = ()
    """The nodes that have reported it. Empty if it is about the cluster as a whole."""
    subjects: tuple[str, ...] = ()
    id: str = ""
    """Both as in `ha.client.problems.Problem`. The survey adds the nodes to the subjects, and makes the id."""


def blocker(code: str, text: str, remedy: str, about: Iterable[str] = ()) -> Concern:
    return Concern(blocks=True, code=code, text=text, remedy=remedy, subjects=tuple(about))


def difference(code: str, text: str, remedy: str, about: Iterable[str] = ()) -> Concern:
    return Concern(blocks=False, code=code, text=text, remedy=remedy, subjects=tuple(about))


class Carried(Struct, frozen=True, kw_only=True):
    """The part of the old manager's status that the new one cannot find out by probing."""

    at_s: int
    """The Unix time at which it was read."""
    tickets: States = {}
    remote_attributes: dict[str, dict[str, str]] = {}
    """The transient attributes of remote nodes. Cluster nodes keep their own: see `ha.admin.swap_attributes`."""
    standby: dict[str, bool] = {}
    """Each node's permanent standby, if PCMK_node_start_state would overwrite it."""


class Record(Struct, frozen=True, kw_only=True):
    """The cluster before an unfinished move. Every node stores it until the move has ended."""

    serial: int
    """Of the nodes' copies, the one with the highest number counts."""
    nodes: tuple[str, ...]
    was_in_maintenance: bool
    maintenance_text: str | None
    """The former value of the nvpair that the move sets, or None if there was none."""
    epochs: Epochs
    """No manager is stopped or started on a node whose cib.xml is older."""
    running: dict[str, tuple[str, ...]]
    """The primitives that ran on each node, without fence devices and connections."""
    connections: tuple[str, ...]
    """The ids of the connection resources of the remote nodes that were online."""
    carried: Carried | None
    """None once it is restored, and on a node that has rebooted since."""


class NodeState(Struct, frozen=True, kw_only=True):
    release: str
    manager: Manager | None
    """The manager that runs on the node."""
    record: Record | None = None
    stored_epochs: Epochs = (0, 0)
    """The version of the CIB that Heartbeat has from an earlier run."""
    has_start_state: bool = False


class Membership(Struct, frozen=True, kw_only=True):
    """What corosync.conf says about quorum."""

    size: int
    has_two_node: bool
    has_quorum_device: bool
    skew_ms: int
    """How much later than its peers a partitioned node may notice the partition."""
    waits_for_all: bool = False
    """A corosync that has started gives no quorum until it has seen all nodes."""
    starts_with_half: bool = False
    """Half of the nodes get quorum without the others, and without a quorum device, right after they have started."""
    keeps_minority: bool = False
    """Fewer than half of the nodes can keep quorum."""


class NodeReport(Struct, frozen=True, kw_only=True):
    concerns: tuple[Concern, ...]
    membership: Membership | None
    """None if corosync.conf cannot be used."""
    sbd: SbdFacts


class GetState(Struct, frozen=True, tag=True):
    """Answered by NodeState."""


class GetCib(Struct, frozen=True, tag=True):
    """Answered by the text of the running manager's CIB."""


class Check(Struct, frozen=True, tag=True):
    """Answered by NodeReport. `name` is the node's name in `cib`."""

    target: Manager
    name: str
    cib: str


class Store(Struct, frozen=True, tag=True):
    """Replace the node's record, or remove it."""

    record: Record | None


class Stop(Struct, frozen=True, tag=True):
    """Stop this manager if it runs."""

    manager: Manager


class Switch(Struct, frozen=True, tag=True):
    """Give the command names and pacemaker.service to this manager."""

    manager: Manager


class Start(Struct, frozen=True, tag=True):
    """Start this manager unless it runs."""

    manager: Manager


class TryConnection(Struct, frozen=True, tag=True):
    """Fail unless the remote host of this stopped connection resource accepts the node."""

    resource: str


Request: TypeAlias = GetState | GetCib | Check | Store | Stop | Switch | Start | TryConnection
