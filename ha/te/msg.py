# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages between the crmd and the transition engine, which communicates with no other process."""

from __future__ import annotations

from typing import Literal

import ha.lib.machine
from ha.ccm.msg import ViewId


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"te.{name}"):
    """The base class of the transition engine's messages."""


class StartTransition(Message, frozen=True, kw_only=True):
    """From the crmd: execute `graph`, in Pacemaker's XML form, as transition `transition_id`.

    Only one runs at a time.
    """

    transition_id: int
    te_uuid: str
    """Identifies the DC in transition keys."""
    graph: str
    view: ViewId
    batch_limit: int = 0
    node_limit: int = 0
    """The most unfinished operations per node, or 0 for no limit. Stops with demotions, recurring operations and all
    others are counted separately. Fence devices are exempt. An action's timeout starts only when it is requested.
    The limits for remote nodes are derived from it.
    """
    action_limits: dict[str, int] = {}
    """The operator's limit on the unfinished operations of all kinds, for each member that has one. As in Pacemaker, a
    connection host's limit covers its remote nodes, and a live migration counts on its source and on its target.
    """
    in_flight: list[tuple[str, str, str]] = []
    """The node, resource and task of the operations that earlier transitions have left running. If the graph repeats
    them, they are the first to take up the limits.
    """


class RequestAction(Message, frozen=True, kw_only=True):
    """To the crmd: execute this action now. The reply is an ActionDone with the same action_id."""

    transition_id: int
    action_id: int
    kind: Literal["rsc_op", "crm_event"]
    """rsc_op is a resource operation. crm_event is an action of the cluster, such as stonith, shutdown or
    clear_failcount.
    """
    task: str
    node: str
    node_uuid: str = ""
    router: str = ""
    """The cluster node that relays the operation to `node`, if it cannot be sent directly."""
    operation_key: str = ""
    transition_key: str = ""
    target_rc: int = 0
    timeout_ms: int = 0
    resource: dict[str, str] = {}
    """The primitive's id, long-id, class, provider and type."""
    attributes: dict[str, str] = {}
    meta: dict[str, str] = {}
    node_is_probed: bool = False
    """The graph has a probe on `node`, so it was computed without knowing everything that runs there."""
    leaving_nodes: tuple[str, ...] = ()
    """For a shutdown: all nodes that the graph shuts down."""
    busy_nodes: tuple[str, ...] = ()
    """For a shutdown: the cluster nodes that the graph fences, or on which it changes the role of a resource."""
    target_attributes: dict[str, str] | None = None
    """For a migrate_to: the attributes of its migrate_from. Rules may give the resource other parameters on the target.
    """


class GuestFenced(Message, frozen=True, kw_only=True):
    """To the crmd: a guest node is down, because its container has stopped or its host was fenced. Not answered."""

    transition_id: int
    node: str


class MaintenanceChanged(Message, frozen=True, kw_only=True):
    """To the crmd: the remote nodes, by id, that have entered (True) or left maintenance. Not answered."""

    transition_id: int
    nodes: dict[str, bool]


class ActionDone(Message, frozen=True, kw_only=True):
    """From the crmd: an action has finished. `ok` is True if its result was the one that the graph expected."""

    transition_id: int
    action_id: int
    ok: bool
    reason: str = ""


class AbortTransition(Message, frozen=True, kw_only=True):
    """From the crmd: start no more actions of this transition below `priority`.

    The reply, TransitionDone, comes when the running actions have finished, or at once without `awaits_running`.
    """

    transition_id: int
    reason: str
    priority: int = 1_000_000
    awaits_running: bool = True
    continues_probes: bool = False
    """Probes that wait for `node_limit` still start, until a later abort without this flag."""


class TransitionDone(Message, frozen=True, kw_only=True):
    """To the crmd: the transition has ended."""

    transition_id: int
    outcome: Literal["complete", "stopped", "failed"]
    """`complete`: all actions succeeded. `stopped`: it was aborted. `failed`: an action failed, timed out or could
    never run.
    """
    done: int = 0
    skipped: int = 0
    reason: str = ""
