# SPDX-License-Identifier: GPL-2.0-or-later
"""The state that all parts of the cib's core share, and the outbox through which they act."""

from __future__ import annotations

from ha.ccm.msg import Synchronized, View, ViewId
from ha.cib.model.document import Snapshot
from ha.cib.model.release import too_new
from ha.cib.model.store import KeepDropped
from ha.lib.machine import Client, Execute, Local, Message, Outbox, Remote

Caller = Local | Remote | Client


class Context(Outbox):
    """The cib's outbox, with what this node knows about the membership, the CIB primary and the members' disks."""

    def __init__(self, node: str, folder: str) -> None:
        super().__init__()
        self.node = node
        self.folder = folder
        """Where the CIB is stored, for the log."""
        self.wall_offset_ms = 0
        self.view: ViewId | None = None
        """The view of the last Lead or Follow from the local crmd."""
        self.writer = ""
        """The node that the local crmd last named as CIB primary; empty if there is none."""
        self.patience_ms = 0
        """That of the last Lead or Follow."""
        self.membership: View | None = None
        """The view that ccm last reported; None if this node is not a member, or before the first report."""
        self.ccm_has_reported = False
        """Distinguishes a node outside the cluster from a cib that has just started: neither has a membership."""
        self.disk_error = ""
        """Why this node cannot write its CIB to disk; empty if it can."""
        self.failing_disks: dict[str, str] = {}
        """The disk error of each member that has one, as the CIB primary last reported."""
        self.is_status_only = False
        """This node's ballot has too few working disks (`storage`)."""
        self._synchronized: ViewId | None = None

    @property
    def is_survivor(self) -> bool:
        """True if this is one of two nodes, which has lost its peer and has no quorum yet."""
        return self.membership is not None and self.membership.is_survivor

    def view_of(self, view: ViewId) -> View | None:
        """Return ccm's current membership if it has this id, and None otherwise."""
        return self.membership if self.membership is not None and self.membership.id == view else None

    def quorate(self, view: ViewId) -> bool:
        """Return True if `view` is ccm's current view and has quorum, unless this node's ballot is status-only."""
        known = self.view_of(view)
        return known is not None and known.quorate and not self.is_status_only

    def mark_synchronized(self, view: ViewId) -> None:
        """Report to ccm, once per view, that this node's disk has every change acknowledged before `view`."""
        if self._synchronized != view:
            self._synchronized = view
            self.report_synchronized()

    def is_synchronized(self, view: ViewId) -> bool:
        return self._synchronized == view

    def report_synchronized(self) -> None:
        """Send ccm the last view in which this node's CIB was up to date, if there was one."""
        if self._synchronized is not None:
            self.send(Local("ccm"), Synchronized(view=self._synchronized))

    def send_to_cib(self, node: str, message: Message) -> None:
        """Send a message to the cib of another node."""
        assert node != self.node, "a cib does not send to itself over the network"
        self.send(Remote(node, "cib"), message)

    def answer(self, caller: Caller, message: Message) -> None:
        """Send a message to the client program or worker that made a request."""
        if isinstance(caller, Client):
            self.reply(caller, message)
        else:
            self.send(caller, message)

    def execute(self, operation: str, request: object) -> None:
        """Ask the I/O adapter to execute `request`. The outcome arrives as a Finished event named `operation`."""
        self.emit(Execute(operation, request))

    def save_discarded(self, discarded: Snapshot) -> None:
        """Save a CIB that is being discarded in a file, so that an operator can recover its changes."""
        self.execute(f"keep:{discarded.digest}", KeepDropped(discarded.version, discarded.to_bytes()))

    def log_if_too_new(self, cib: Snapshot) -> None:
        """Log an error if a CIB from disk or from another node needs a later release than this one."""
        if why := too_new(cib.parts[0]):
            self.log("error", why)
