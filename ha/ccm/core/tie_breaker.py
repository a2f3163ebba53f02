# SPDX-License-Identifier: GPL-2.0-or-later
"""The tie-breaker: an outside arbiter that gives quorum to at most one half of an even split.

Problem. Neither half has a majority. If both continued there would be split brain, and a half with an outdated CIB
would lose acknowledged changes.

Rule. The coordinator of a half asks the arbiter, and the members trust its answer. A half may ask only if all its
members come from one view with quorum, its *base* (the latest that any of them held), and one of them has had that
view's CIB. There are two kinds of arbiter:

* A register (a shared folder, an object, an etcd key) holds the latest Grant and supports compare-and-swap. A half
  reads it, and claims the instance of its next view unless the stored grant is later than its base. The half that comes
  second is refused until it has shared a view with the winners, who alone have the changes made meanwhile. So grants
  never expire, and no clock is involved.
* A ping node may answer both halves. So only the half with the most senior member of the base can win, and only if it
  reaches that host.

A node that has booted has no base. With the option fence-absent-peer, one of two nodes asks a register with the last
view whose CIB it has had. It loses if its peer has been granted quorum since, because that peer may go on after a
reboot without asking. If it wins, a new era begins, as its own disk may have failed in that view. The node that ran
last never asks after its start: it needs proof that its peer is down (`quorum.TwoNode`).

Why at most one half has quorum

* Register. For halves of the same base, the swap decides. For bases V < V', either V' was itself granted, and the grant
  is above V. Or V' had a majority, so the half from V has a member that promised V'. A claimed instance is above all
  promises, so the later claim finds a grant above its base. The proposed view has exactly the claimed instance, so a
  claim is void if a member has promised a later one meanwhile.
* Ping. All members of the half hold the base, and have promised only what they hold or what this coordinator proposed.
  Each checks that again when it accepts. So none of them is in a later view with quorum, and the other half cannot form
  one, because it lacks the senior member.

Sources: a grant without expiry is a fencing token (Kleppmann 2016, "How to do distributed locking"). The swap is that
of object stores (RFC 9110, If-Match and If-None-Match).
"""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct

from ha.ccm.core.context import Context
from ha.ccm.model import register
from ha.ccm.model.register import Contents, Failed, Grant, Outdated, ReadRegister, WriteRegister, Written
from ha.ccm.msg import ERA, Change, Propose, Report, TieBreakerTested, View, ViewId, lives, next_era
from ha.lib.machine import Execute, Level

DEADLINE = "tie-breaker-deadline"
"""Timer: the half forms a view without quorum if the tie-breaker has not answered by then."""
RETRY = "tie-breaker-retry"
"""Timer: read the register again after a failure."""
RETRY_MS = 500
MAX_RETRY_MS = 4_000
"""The retry delay doubles with each failure, up to this limit."""

Kind: TypeAlias = Literal["register", "ping"]
Status: TypeAlias = Literal["asking", "won", "lost", "silent"]


class QuorumRequest(Struct):
    """One half's request for quorum to the tie-breaker, and its progress."""

    base: ViewId | None
    """The latest view with quorum that the coordinator has held."""
    lives: dict[str, str]
    """The incarnation of each node of the half."""
    has_cib: bool
    """A node of the half has had the CIB of `base`."""
    status: Status = "asking"
    """"won" and "lost" are final. "silent" means that the deadline has passed without an answer."""
    instance: int = 0
    """The view instance that was claimed in the register, or 0 if no claim was needed."""
    claim: Grant | None = None
    """The grant that is being written to the register."""
    is_unbroken: bool = False
    """The half won without asking, because it is exactly the view with quorum that this node holds."""
    is_ping_state_current: bool = False
    """Enough time has passed for a node without network to have found the ping node dead."""
    retry_ms: int = RETRY_MS
    failure: str = ""
    """The cause of the last failure, which has been logged."""
    version: str | None = None
    """The register's version that the last claim tried to replace."""
    is_rejected: bool = False
    """The last claim was Outdated, and the register has not been read since."""


class TieBreaker:
    """Asks the tie-breaker for quorum when this node coordinates exactly half of the votes.

    `timeout_ms` is how long a half waits for a register's answer, or before it trusts the state of the ping node
    `ping`.
    """

    def __init__(self, context: Context, kind: Kind, *, timeout_ms: int, name: str, ping: str = "") -> None:
        self.context = context
        self.kind = kind
        self.timeout_ms = timeout_ms
        self.name = name
        self.ping = ping
        self.ping_up = False
        self.test: TieBreakerTested | None = None
        """Only for the status. The shell itself refuses to use a register that is not proven."""
        self.question: QuorumRequest | None = None
        self.fences_peer_in: ViewId | None = None
        """The view of the crmd's last FencesAbsentPeer."""
        self._operations = 0
        self._operation_in_flight = ""

    # What the agreement asks -----------------------------------------------------------------------------------------

    def wins(self, group: tuple[str, ...]) -> bool:
        """Return True if the tie-breaker has granted quorum to exactly these nodes, in their current incarnations."""
        question = self.question
        return (
            question is not None and question.status == "won" and question.lives == self.context.incarnations_of(group)
        )

    def is_pending(self, group: tuple[str, ...]) -> bool:
        """Return True if a proposal for this group must wait for the tie-breaker's answer."""
        return self._needs_tie_breaker(group) and (self.question is None or self.question.status == "asking")

    def instance(self, group: tuple[str, ...], least: int) -> int | None:
        """Return the instance to propose for `group`: the one claimed in the register, or `least` without a claim.

        If the claimed instance is below `least`, discard the claim and return None.
        """
        question = self.question
        if question is None or not self.wins(group):
            return least
        if question.instance and question.instance < least:
            self.question = None
            return None
        return question.instance or least

    def is_acceptable(self, proposal: Propose) -> bool:
        """Return True if this member may trust the coordinator's claim that the tie-breaker granted quorum."""
        own = self.context.state
        base = proposal.base
        if base is None or not self.context.quorum.tied([member.node for member in proposal.members]):
            return False
        if own.base is not None and own.base.id.instance > base.instance:
            return False
        if self.kind == "register":
            return True
        return (
            own.base is not None
            and own.base.id == base
            and _has_no_foreign_promise(self._report(self.context.node), proposal.id.coordinator)
        )

    # Steps -----------------------------------------------------------------------------------------------------------

    def review(self) -> bool:
        """Start, replace or advance the request to the tie-breaker for the current group. Return True if it changed."""
        group = self.context.links.group()
        if not self._needs_tie_breaker(group):
            self.forget()
            return False
        base, base_id = self.context.state.base, self._base_id()
        present = self.context.incarnations_of(group)
        has_cib = base_id is not None and any(self._report(node).synchronized == base_id for node in group)
        question, asked = self.question, (base_id, present, has_cib)
        if question is not None and (question.base, question.lives, question.has_cib) == asked:
            if question.is_unbroken and not self._is_unbroken(group):
                self.question = None
                return True
            return self.kind == "ping" and self._ask_ping(question, group)
        self.forget()
        self.question = question = QuorumRequest(*asked)
        if self._is_unbroken(group):
            question.status, question.is_unbroken = "won", True
        elif base_id is None or (base is not None and not self._may_ask(base, group)):
            self._lose("the nodes of this partition do not all come from one view with quorum")
        elif not has_cib:
            self._lose("this partition lacks the CIB of its last view with quorum")
        else:
            self.context.arm(DEADLINE, self.timeout_ms)
            if self.kind == "register":
                self._read()
        return True

    def _base_id(self) -> ViewId | None:
        """Return the id of the view with quorum that this node's half comes from, or None if it may not ask."""
        context = self.context
        if context.state.base is not None:
            return context.state.base.id
        is_requested = self.fences_peer_in is not None and context.holds(self.fences_peer_in)
        return context.state.synchronized if is_requested and self.kind == "register" else None

    def forget(self) -> None:
        self.question = None
        self.context.disarm(DEADLINE)
        self.context.disarm(RETRY)

    def on_ping_status(self, name: str, up: bool) -> None:
        if name == self.ping:
            self.ping_up = up

    def on_timer(self, timer: str) -> None:
        question = self.question
        if question is None or question.status in ("won", "lost"):
            return
        if self.kind == "ping":
            question.is_ping_state_current = True
        elif timer == DEADLINE:
            question.status = "silent"
            text = f"the tie-breaker has not replied within {self.timeout_ms} ms; no quorum until it does"
            self.context.log("error", f"{text} ({question.failure})" if question.failure else text)
        else:
            self._read()

    # The register ----------------------------------------------------------------------------------------------------

    def _read(self) -> None:
        if not self._operation_in_flight:
            self._execute(ReadRegister())

    def _execute(self, request: object) -> None:
        """Start a register operation. Only one runs at a time, so that a hung register cannot accumulate threads."""
        self._operations += 1
        self._operation_in_flight = f"tie-breaker/{self._operations}"
        self.context.emit(Execute(self._operation_in_flight, request))

    def on_finished(self, operation: str, outcome: object) -> None:
        assert operation == self._operation_in_flight, operation
        self._operation_in_flight = ""
        question = self.question
        if question is None or question.status in ("won", "lost"):
            return
        base, group = self._base_id(), self.context.links.group()
        if base is None or base != question.base or question.lives != self.context.incarnations_of(group):
            self.question = None  # the group has changed: the next review asks again
            return
        match outcome:
            case Failed(reason):
                question.claim = None
                self._back_off(question, "warning", reason)
            case Contents(version, _) if question.is_rejected and version == question.version:
                question.is_rejected = False
                self._back_off(question, "warning", "the server rejects the claim although no other node has written")
            case Contents(version, data):
                question.is_rejected = False
                self._claim(question, base, version, data)
            case Written():
                self._on_written(question)
            case Outdated():
                question.claim, question.is_rejected = None, True
                self._read()
            case _:
                raise AssertionError(f"no outcome of a register: {outcome!r}")

    def _back_off(self, question: QuorumRequest, level: Level, cause: str) -> None:
        """Retry after a growing delay. The cause is logged only if it differs from the last one."""
        if cause != question.failure:
            self.context.log(level, f"tie-breaker: {cause}")
        self.context.arm(RETRY, question.retry_ms)
        question.failure, question.retry_ms = cause, min(2 * question.retry_ms, MAX_RETRY_MS)

    def _claim(self, question: QuorumRequest, base: ViewId, version: str, data: bytes) -> None:
        """Given the register's contents, write this half's claim, or lose if a later grant is stored there."""
        try:
            granted = register.decode(data) if version else None
        except register.GrantError as error:
            self._back_off(question, "error", f"invalid record: {error}")
            return
        if granted is not None and not self._is_ours(granted):
            self._lose(f"its record belongs to a cluster with other nodes: {', '.join(granted.nodes)}")
            return
        ours = granted is not None and (granted.life, granted.base) == (self.context.state.life, base.instance)
        if granted is not None and granted.instance > base.instance and not ours:
            self._lose(f"granted to {', '.join(sorted(granted.members))} (view {granted.instance}), after our view "
                       f"{base.instance}")  # fmt: skip
            return
        state = self.context.state
        if state.base is None and state.promised // ERA == base.era:
            position = self.context.nodes.index(self.context.node)
            self.context.save(promised=next_era(state.promised, position), promise=None)
        reports = self.context.links.reports()
        highest = max(reports[node].promised for node in question.lives)
        # A repeated claim keeps its instance. Otherwise it would get ahead of the views, and block all later halves.
        question.claim = Grant(
            nodes=self.context.nodes,
            node_list=self.context.node_list.version,
            instance=max(highest + 1, self.context.state.promised + 1, granted.instance if granted else 0),
            base=base.instance,
            life=self.context.state.life,
            members=question.lives,
        )
        question.version = version
        self._execute(WriteRegister(version, register.encode(question.claim)))

    def _is_ours(self, granted: Grant) -> bool:
        """Return True if the grant belongs to this cluster, under the current node list or an earlier one.

        A grant under a later list is for other nodes, which will send that list when the partition heals.
        """
        version = self.context.node_list.version
        if granted.node_list == version:
            return granted.nodes == self.context.nodes
        return granted.node_list < version and bool(set(granted.nodes) & set(self.context.nodes))

    def _on_written(self, question: QuorumRequest) -> None:
        if question.claim is None:
            self._read()  # the write was for an earlier group: read what the register holds now
            return
        question.instance = question.claim.instance
        self._win(question)

    # Answers ---------------------------------------------------------------------------------------------------------

    def _win(self, question: QuorumRequest) -> None:
        question.status = "won"
        self.context.disarm(DEADLINE)
        self.context.disarm(RETRY)
        self.context.log("notice", f"the tie-breaker grants quorum to {', '.join(sorted(question.lives))}")

    def _lose(self, reason: str) -> None:
        assert self.question is not None
        self.question.status = "lost"
        self.context.disarm(DEADLINE)
        self.context.log("warning", f"the tie-breaker denies quorum to this partition: {reason}")

    def _ask_ping(self, question: QuorumRequest, group: tuple[str, ...]) -> bool:
        """Decide the request from the ping node's current state, if possible. Return True if its status changed."""
        base = self.context.state.base
        if question.status in ("won", "lost") or base is None:
            return False
        senior = base.members[0]
        if question.lives.get(senior.node) != senior.life:
            self._lose(f"{senior.node}, the oldest member, is not in this partition")
        elif not question.is_ping_state_current:
            return False
        elif self.ping_up and self._may_ask(base, group):
            self._win(question)
        elif question.status == "asking":
            question.status = "silent"
            self.context.log("warning", f"tie-breaker: {self.ping} does not respond")
        else:
            return False
        return True

    # Conditions ------------------------------------------------------------------------------------------------------

    def _needs_tie_breaker(self, group: tuple[str, ...]) -> bool:
        """Return True if this node coordinates an exact half that only the tie-breaker can give quorum."""
        return (
            group[0] == self.context.node
            and self.context.node in self.context.nodes
            and self.context.quorum.tied(group)
            and all(self._preserves_tie(change, group) for change in self.context.pending_changes(group))
            and not self.context.quorate_alone(group)
            and not self.context.needs_proof(group)
        )

    def _preserves_tie(self, change: Change, group: tuple[str, ...]) -> bool:
        """Return True if this pending node list change cannot give the other half a majority of its own."""
        is_harmless = change.proposer == self.context.node or self.context.quorate_by(change.nodes, group)
        return self.context.holds(change.view) and not change.forced and is_harmless

    def _report(self, node: str) -> Report:
        return self.context.links.reports()[node]

    def _may_ask(self, base: View, group: tuple[str, ...]) -> bool:
        """Return True if the half comes from `base`, and none of its nodes has held or promised a conflicting later
        view.
        """
        before = lives(base.members)
        present = self.context.incarnations_of(group)
        staying = [node for node in group if before.get(node) == present[node]]
        reports = [self._report(node) for node in group]
        latest = max((report.base.instance for report in reports if report.base is not None), default=0)
        if not self.context.quorum.tied(staying) or latest > base.id.instance:
            return False
        return self.kind == "register" or all(
            report.base == base.id and _has_no_foreign_promise(report, self.context.incarnation) for report in reports
        )

    def _is_unbroken(self, group: tuple[str, ...]) -> bool:
        """Return True if the group is exactly the held view with quorum, and no member has promised a later one.

        A ping node must also be reachable.
        """
        view = self.context.state.view
        return (
            view is not None
            and view.quorate
            and (self.kind == "register" or self.ping_up)
            and lives(view.members) == self.context.incarnations_of(group)
            and all(self._report(node).promised <= view.id.instance for node in group)
        )


def _has_no_foreign_promise(report: Report, coordinator: str) -> bool:
    """Return True if the node has promised only the view that it holds, or one that this coordinator proposed."""
    return report.promise is None or report.promise == report.view or report.promise.coordinator == coordinator
