# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages between connectd and the lrmd and crmd of its node.

The crmd also sends lrmd's RunOperation, CancelOperation and ForgetResource to connectd, with `node` set to a remote
node. connectd answers them as lrmd does, with the same `node`.
"""

from __future__ import annotations

import msgspec

import ha.lib.machine
from ha.lrm.msg import OperationResult, RunOperation


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"remote.{name}"):
    """The base class of connectd's messages."""


# Between lrmd and connectd -------------------------------------------------------------------------------------------


class HoldConnections(Message, frozen=True, kw_only=True):
    """lrmd's first message on every link: the connection resources that are started on this node.

    Each is given by a request with its parameters. A restarted connectd connects to them again.
    """

    connections: list[RunOperation]


class ConnectionOperation(Message, frozen=True, kw_only=True):
    """Asks connectd to run one action of a connection resource, whose id is the remote node's name.

    A recurring monitor arrives once for each run. lrmd repeats the request on a new link. Answered by
    ConnectionOperationDone within the request's timeout.
    """

    request_id: str
    request: RunOperation


class ConnectionOperationDone(Message, frozen=True, kw_only=True):
    """The result of a ConnectionOperation. `rc` is an OCF exit code."""

    request_id: str
    rc: int
    timed_out: bool = False
    is_lost: bool = False
    """The connection has ended. As in Pacemaker, the operation's status is then `error`."""
    exit_reason: str = ""
    exec_ms: int = 0


class ConnectionLost(Message, frozen=True, kw_only=True):
    """Tells lrmd that a started connection has ended unexpectedly. lrmd then runs the connection's monitor at once."""

    node: str


# Between connectd and the crmd ---------------------------------------------------------------------------------------


class SessionBegun(Message, frozen=True, kw_only=True):
    """connectd has connected to a remote node. The crmd reports this to the DC, before all results of the session.

    Unless the session is a migration, results may have been missed, so the DC has the node's resources probed again.
    """

    node: str
    session: str
    """Unique in the cluster and over time."""
    is_migration: bool = False
    start_state: str = ""
    """The remote host's PCMK_node_start_state, if the start of the connection resource has begun the session."""
    is_dropped: bool = False
    """The message is repeated because the channel has failed. A DC of release 0.2.0 ignores it as a duplicate."""


class GetRemoteHistories(Message, frozen=True, kw_only=True):
    """Asks connectd for RemoteHistories. connectd first cancels the starts and promotions that it has not sent yet."""


class RemoteHistory(msgspec.Struct, frozen=True, kw_only=True):
    """The results and the unfinished operations of one established session. Earlier sessions are not included."""

    begun: SessionBegun
    results: list[OperationResult]
    running: list[RunOperation]


class RemoteHistories(Message, frozen=True, kw_only=True):
    histories: list[RemoteHistory]
