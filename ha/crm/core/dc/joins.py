# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's side of a join, in which each member sends its operation history.

    JoinRequest --> ACKED --JoinConfirm--> CONFIRMED

The JoinRequest is the member's vote in the election. A member stays confirmed across views while neither its crmd nor
the DC restarts, because its results have arrived as reports all along.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum, auto

from msgspec import Struct

from ha.cib.language.values import compare_versions
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.role import Role
from ha.crm.msg import JoinAck, JoinConfirm, JoinRequest, Report, ReportSeen
from ha.lib.machine import Instant

ACK_RETRY_MS = 200
JOIN_WAIT_MS = 1_000
"""How long scheduling waits for members whose crmd is up and that have not confirmed."""
RESULTS_PER_STEP = 500
"""Once a step has taken in histories of this size, further ones wait for the next step."""


class JoinPhase(Enum):
    ACKED = auto()
    """The DC has asked for the member's history."""
    CONFIRMED = auto()


class Joiner(Struct):
    """A member's crmd as the DC knows it."""

    incarnation: str
    phase: JoinPhase = JoinPhase.ACKED
    last_report: int = 0
    """The serial of the last report that the DC has processed."""
    last_ack: JoinAck | None = None
    reports_sbd: bool = False
    """The member's release reports whether sbd runs there."""
    knows_remote_nodes: bool = False
    awaits_standby: bool = False
    """The member starts in standby, and the configuration did not have that at its last message."""
    action_limit: int | None = None


class Joins:
    def __init__(self, context: Context, membership: Membership, role: Role) -> None:
        self._context, self._membership, self._role = context, membership, role
        self.joiners: dict[str, Joiner] = {}
        self.deadline: Instant = 0
        """When scheduling stops waiting for members. Its timer only causes a step."""
        self._is_wait_pending = False
        self._deferred: dict[str, JoinConfirm] = {}
        """Confirmations that arrived before the CIB was loaded, and those of postponed nodes."""
        self.postponed: set[str] = set()
        """The nodes whose confirmation is kept back if they have just booted (`returning_primaries`)."""
        self._acked_at: Instant = 0

    def is_confirmed(self, node: str) -> bool:
        return node in self.joiners and self.joiners[node].phase is JoinPhase.CONFIRMED

    def lacks_remote_nodes(self, node: str) -> bool:
        """Return True if the member is known to run a release without remote nodes."""
        return node in self.joiners and not self.joiners[node].knows_remote_nodes

    def confirmed_members(self) -> list[str]:
        return [node for node in self._membership.members if self.is_confirmed(node)]

    def is_complete(self) -> bool:
        """Return True if every member with a live crmd has joined, or the deadline has passed."""
        if self._context.now >= self.deadline:
            return self._deferred.keys() <= self.postponed
        awaited = (node for node in self._membership.members if node not in self.postponed)
        return all(self.is_confirmed(node) or self._membership.is_absent(node) for node in awaited)

    def waiting_postponed(self) -> list[str]:
        """Return the postponed nodes that have sent their confirmation."""
        return sorted(self.postponed & self._deferred.keys())

    def on_elected(self) -> None:
        self.joiners = {node: each for node, each in self.joiners.items() if node in self._membership.members}
        self._deferred = {}
        self.deadline, self._is_wait_pending = self._context.now + JOIN_WAIT_MS, True
        self._context.arm_at("join/wait", self.deadline)

    def take_expired_wait(self) -> bool:
        """Return True once for each election, at the first call after the deadline."""
        has_expired = self._is_wait_pending and self._context.now >= self.deadline
        if has_expired:
            self._is_wait_pending = False
        return has_expired

    def drop(self, nodes: Iterable[str]) -> None:
        """Make these nodes join again, with their whole history."""
        for node in list(nodes):
            self.joiners.pop(node, None)
            self._deferred.pop(node, None)

    def close(self) -> None:
        self._context.disarm("join/ack")
        self._context.disarm("join/wait")
        self._context.disarm("join/next")

    def on_request(self, node: str, request: JoinRequest) -> bool:
        """Ask a member for its history. Return True instead if the DC's copy of that history is still complete."""
        own = self._context.settings.feature_set
        if compare_versions(request.feature_set, own) != 0:
            self._context.log("notice", f"{node} has feature set {request.feature_set}; this node has {own}")
        joiner = self.joiners.get(node)
        if joiner is None or joiner.incarnation != request.incarnation:
            self.joiners[node] = Joiner(request.incarnation)
        elif joiner.phase is JoinPhase.CONFIRMED:
            if joiner.last_report >= request.taken:
                return True
            self.joiners[node] = Joiner(request.incarnation)  # the DC of another partition has taken reports
        self.joiners[node].knows_remote_nodes = request.knows_remote_nodes
        self.joiners[node].awaits_standby = request.awaits_standby
        # A member answers both the candidate's offer and the DC's. Its history is needed only once.
        if self.joiners[node].last_ack != self._current_ack():
            self._send_ack(node)
            self._acked_at = self._context.now
            self._context.arm_in("join/ack", ACK_RETRY_MS)
        return False

    def on_confirmation(self, node: str, message: JoinConfirm, *, is_cib_loaded: bool) -> bool:
        """Return True if the member has now joined. If it is too early, keep the message for `take_deferred`."""
        joiner = self.joiners.get(node)
        if not self._role.is_dc or (message.view, message.term) != (self._membership.view_id, self._role.term):
            return False
        if joiner is None or joiner.incarnation != message.incarnation or joiner.phase is JoinPhase.CONFIRMED:
            return False
        if message.results or message.running or message.remotes or message.leaving:
            self.postponed.discard(node)
        if not is_cib_loaded or node in self.postponed:
            self._deferred[node] = message
            return False
        self._deferred.pop(node, None)
        joiner.phase, joiner.last_report, joiner.reports_sbd = (
            JoinPhase.CONFIRMED,
            message.reported,
            message.reports_sbd,
        )
        joiner.awaits_standby, joiner.action_limit = message.awaits_standby, message.action_limit
        return True

    def take_deferred(self) -> list[tuple[str, JoinConfirm]]:
        """Return the deferred confirmations that fit into one step. The timer "join/next" expires if more remain."""
        taken, size = [], 0
        for node in sorted(self._deferred):
            if size >= RESULTS_PER_STEP:
                self._context.arm_in("join/next", 0)
                break
            message = self._deferred.pop(node)
            taken.append((node, message))
            size += len(message.results)
        return taken

    def is_deferred(self, node: str) -> bool:
        return node in self._deferred

    def accept_report(self, node: str, report: Report) -> bool:
        """Acknowledge a report of a confirmed member. Return True if it is the next one, and not a duplicate.

        A report after a gap is ignored, because the member resends it together with the missing one.
        """
        joiner = self.joiners[node]
        if joiner.phase is not JoinPhase.CONFIRMED or joiner.incarnation != report.incarnation:
            return False
        if report.serial > joiner.last_report + 1:
            return False
        self._context.send_in_batch(node, ReportSeen(incarnation=report.incarnation, serial=report.serial))
        if report.serial <= joiner.last_report:
            return False
        joiner.last_report = report.serial
        return True

    def resend_acks(self) -> None:
        waiting = [node for node in sorted(self.joiners) if not self.is_confirmed(node) and node not in self._deferred]
        for node in waiting:
            self._send_ack(node)
        if waiting:
            self._context.arm_retry("join/ack", ACK_RETRY_MS, self._acked_at)

    def _current_ack(self) -> JoinAck:
        return JoinAck(view=self._membership.required_view().id, term=self._role.term)

    def _send_ack(self, node: str) -> None:
        ack = self.joiners[node].last_ack = self._current_ack()
        self._context.send_to_peer(node, ack)
