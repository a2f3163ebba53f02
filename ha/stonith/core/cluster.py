# SPDX-License-Identifier: GPL-2.0-or-later
"""What stonithd knows about the cluster: the membership, the newest view and the wall clock."""

from __future__ import annotations

from collections.abc import Collection

from ha.ccm.msg import LayerSettings, View, ViewId, ViewUsed, lives
from ha.lib.machine import Everyone, Instant, Local, Outbox, Persist
from ha.stonith.model.records import VIEW, RecordError, decode, encode
from ha.stonith.model.watchdog_reliance import others_can_have_quorum

CRMD = Local("crmd")
EVERY_STONITHD = Everyone("stonithd")


class Cluster:
    """The state that all parts of stonithd read. It changes only through the methods below."""

    def __init__(self, outbox: Outbox, node: str, *, has_tie_breaker: bool = False) -> None:
        self._outbox = outbox
        self._has_tie_breaker = has_tie_breaker
        self.votes: dict[str, int] = {}
        """The votes of all nodes in the last view that ccm reported."""
        self.node = node
        """The name of the local node."""
        self.layer: LayerSettings | None = None
        """corosync's settings. None on the built-in layer."""
        self.view: View | None = None
        self.members: tuple[str, ...] = ()
        """The members of the last view that ccm reported."""
        self.incarnations: dict[str, str] = {}
        """The latest incarnation of every node that has been a member since this stonithd started."""
        self.own_lives: set[str] = set()
        """All incarnations that the local node has had in that time."""
        self.joined_at: dict[str, Instant] = {}
        """When each of those nodes last became a member."""
        self.early_ms: dict[str, int] = {}
        """For each lost node that was reported as off: how much of its deadtime was skipped."""
        self.quorate = False
        self.survivor_in: ViewId | None = None
        """The current view, if this node is the survivor of two in it."""
        self.newest_view: ViewId | None = None
        """The newest view that ccm or any request has named. Requests from older views are rejected."""
        self._view_on_disk: ViewId | None = None
        self._wall_offset_ms = 0

    @property
    def unix_ms(self) -> int:
        """Return the time of the current step as Unix time."""
        return self._outbox.now + self._wall_offset_ms

    @property
    def unix_s(self) -> int:
        return self.unix_ms // 1_000

    def is_quorum(self, nodes: Collection[str]) -> bool:
        """Return True if the view has quorum, and these nodes are all its members or have a majority of the votes."""
        view = self.view
        return view is not None and view.quorate and (set(nodes) >= set(view.names()) or view.has_majority(nodes))

    def has_quorum_without(self, node: str) -> bool:
        """Return True if the other nodes can have quorum while this one may be running, or if that is not known yet."""
        # On corosync, auto_tie_breaker or a corosync that runs without us can also decide a tie.
        half_may_win = self._has_tie_breaker if self.layer is None else not self.layer.has_two_node_rule
        return not self.votes or others_can_have_quorum(node, self.votes, half_may_win=half_may_win)

    def restore(self, data: bytes | None) -> None:
        """Load the newest view that an earlier stonithd saved, if there is one."""
        if data is None:
            return
        try:
            self.newest_view = self._view_on_disk = decode(data, ViewId)
        except RecordError as error:
            self._outbox.log("error", f"cannot read the saved view; accepting requests of any view: {error}")

    def on_wall_clock(self, offset_ms: int) -> None:
        self._wall_offset_ms = offset_ms

    def on_view(self, view: View | None) -> None:
        """Apply a view from ccm. Without a view, quorum is lost and the last members are kept."""
        self.view, self.quorate = view, view is not None and view.quorate
        self.survivor_in = view.id if view is not None and view.is_survivor else None
        if view is not None:
            if self._view_on_disk is not None and view.id < self._view_on_disk:
                self._outbox.send(Local("ccm"), ViewUsed(view=self._view_on_disk))
            self.learn_view(view.id)
            self.joined_at.update({node: self._outbox.now for node in view.names() if node not in self.members})
            self.members, self.early_ms, self.votes = view.names(), view.early_ms, view.votes
            self.incarnations.update(lives(view.members))
            self.own_lives.update(member.life for member in view.members if member.node == self.node)

    def learn_view(self, view: ViewId | None) -> None:
        """Save `view` durably if it is newer than every view seen so far."""
        if view is not None and (self.newest_view is None or view > self.newest_view):
            self.newest_view = view
            self._outbox.emit(Persist(VIEW, encode(view)))
