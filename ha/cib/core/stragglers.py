# SPDX-License-Identifier: GPL-2.0-or-later
"""What the CIB primary does about a follower that is a member and makes no progress.

Problem. A commit waits for every member. One whose cib keeps restarting, or whose messages do not arrive, would block
all writes and with them every recovery.

Rule. A follower is *stalled* when it has owed an answer for the time in `ha.cib.model.patience`, and has got no further
meanwhile. If at least two other members have a majority of the votes, it becomes *lagging*: the ballot goes on without
it, as it would if the node were down, and counts it again when it has caught up. Every later quorum shares a node with
that majority, so no acknowledged change is lost. Otherwise the primary keeps waiting, and the DC decides
(`ha.crm.core.dc.progress`).

Time is counted in ticks of the primary's timer, so a pause of this node does not count against another.
"""

from __future__ import annotations

from collections.abc import Collection

from ha.cib.core.context import Context
from ha.cib.core.followers import RESEND_MS, Followers
from ha.cib.language.limits import MAX_DOCUMENT_BYTES
from ha.cib.model.patience import allowance_ms
from ha.cib.model.replica import Replica
from ha.cib.msg import OPENING, Waiting
from ha.lib.machine import Instant, Local

FIRST_REPORT_MS = 2_000
REPORT_MS = 900


class Stragglers:
    """Times the waits of the current ballot, moves followers between counted and lagging, and reports to the crmd."""

    def __init__(self, context: Context, replica: Replica, followers: Followers) -> None:
        self._context, self._replica, self._followers = context, replica, followers
        self._stalled: tuple[str, ...] = ()
        self._blocked_ms = 0
        self._committed = -1
        self._reported_at: Instant | None = None
        """When the last report was sent, if it showed a wait or a lagging member."""

    def reset(self) -> None:
        self._stalled, self._blocked_ms, self._committed = (), 0, -1

    def on_tick(self, owing: Collection[str]) -> bool:
        """Count RESEND_MS against the followers that owe an answer. Return True if one has become lagging."""
        followers = self._followers
        for node, follower in followers.members.items():
            follower.count_wait(RESEND_MS, is_owing=node in owing)
        is_blocked = self._committed == followers.committed < followers.seq
        self._committed, self._blocked_ms = followers.committed, self._blocked_ms + RESEND_MS if is_blocked else 0
        stalled = tuple(node for node in owing if self._is_stalled(node))
        goes_on = bool(stalled) and self._may_go_on_without(stalled)
        for node in stalled if goes_on else ():
            text = f"the cib of {node} has made no progress for {followers.members[node].waited_ms} ms"
            self._context.log("warning", f"{text}; committing changes without it until it has caught up")
            followers.leave_behind(node)
        self._stalled = () if goes_on else stalled
        is_due = self._reported_at is None or self._context.now >= self._reported_at + REPORT_MS
        if goes_on or (is_due if self._has_news else self._reported_at is not None):
            self._report()
        return goes_on

    def _is_stalled(self, node: str) -> bool:
        waited_ms, patience_ms = self._followers.members[node].waited_ms, self._context.patience_ms
        if not 0 < patience_ms <= waited_ms:
            return False
        size = MAX_DOCUMENT_BYTES if self._has_only_copy(node) else sum(map(len, self._replica.head.parts))
        return waited_ms >= patience_ms + allowance_ms(size)

    def _has_only_copy(self, node: str) -> bool:
        """Return True if the ballot is fetching a configuration, of unknown size, that only this follower has."""
        reported = {name: each.have.version for name, each in self._followers.members.items() if each.have is not None}
        if self._followers.seq > 0 or (version := reported.pop(node, None)) is None:
            return False
        best = max([self._replica.head.version, *reported.values()])
        return (version.admin_epoch, version.epoch) > (best.admin_epoch, best.epoch)

    def _may_go_on_without(self, stalled: Collection[str]) -> bool:
        """Return True if the other members may commit alone. A new or wiped one is no witness of earlier changes."""
        view, members = self._context.view_of(self._followers.ballot.view), self._followers.members
        others = {self._context.node, *members}.difference(stalled)
        if self._followers.seq == 0:
            states = {name: each.have and each.have.state for name, each in members.items()}
            others = {name for name in others if states.get(name, self._replica.state) is not None}
        return view is not None and view.quorate and len(others) > 1 and view.has_majority(others)

    def on_progress(self, node: str) -> None:
        """Count a lagging follower again if it has everything that is committed."""
        followers = self._followers
        follower = followers.lagging.get(node)
        if follower is not None and min(follower.applied, follower.stored) >= max(followers.committed, OPENING):
            self._context.log("notice", f"the cib of {node} has caught up")
            followers.take_back(node)
            self._report()

    def repeat_report(self) -> None:
        """Report the lagging members to a crmd that has just asked for the lead again."""
        if self._followers.lagging:
            self._report()

    @property
    def _has_news(self) -> bool:
        """False for a crmd that has set no patience, because its release does not know the report."""
        is_waiting = self._blocked_ms >= FIRST_REPORT_MS or bool(self._followers.lagging)
        return is_waiting and self._context.patience_ms > 0

    def _report(self) -> None:
        followers, view = self._followers, self._followers.ballot.view
        self._reported_at = self._context.now if self._has_news else None
        waiting = Waiting(
            view=view, blocked_ms=self._blocked_ms, stalled=self._stalled, lagging=tuple(followers.lagging),
            blocks_status=followers.has_uncommitted_status(), has_all_changes=self._context.is_synchronized(view),
        )  # fmt: skip
        self._context.send(Local("crmd"), waiting)
