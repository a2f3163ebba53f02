# SPDX-License-Identifier: GPL-2.0-or-later
"""Which nodes receive from which, according to this node's heartbeat and the other ccms' reports.

Reports spread like link states in OSPF (RFC 2328). Each node describes itself under a growing serial number, others
relay the report unchanged to nodes that cannot hear its author, and every node computes its group from the same set.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import islice

import msgspec
from msgspec.structs import replace

from ha.ccm.core.clique import broken_links, fully_connected, partition
from ha.ccm.msg import EVIDENCE_LIMIT, Change, Ended, Report, View, ViewId
from ha.heartbeat.msg import NodeState, NodeStatus

SETTLED: frozenset[NodeState] = frozenset({"active", "dead", "left"})
"""The states in which heartbeat has determined whether a node is present. In `init` and `up` it has not yet."""

RELAYERS = 2
"""How many nodes relay a report to a node that lacks it. If all did, merging partitions would send n³ reports."""

MAX_REASONS = 4
"""The most unreachable nodes for which a report includes the reason."""


class Peer(msgspec.Struct):
    """What this ccm knows about one node of the cluster, which may be its own."""

    node: str
    state: NodeState | None = None
    active: bool = False
    boot: str = ""
    generation: int = 0
    evidence: str = ""
    early_ms: int = 0
    is_unconfirmed: bool = False
    """`active` stems from a heartbeat that has exited since, and no later one has reached this node."""
    silent: str = ""
    """The reason, if the node is excluded because its ccm does not respond."""
    held: str = ""
    """The reason, if the node is excluded because it is flapping."""
    refused: str = ""
    """The reason, if the node is excluded because this one cannot write to its disk."""
    report: Report | None = None
    hears: frozenset[str] = frozenset()
    """The nodes that it receives from according to its report, including itself."""


class Connectivity:
    """The latest status and report of every node, and the fully connected groups that follow from them."""

    def __init__(self, node: str, nodes: Iterable[str]) -> None:
        self.node = node
        self.peers = {name: Peer(name) for name in sorted(set(nodes))}
        self.ended: dict[str, Ended] = {}
        self._held: View | None = None
        self._groups: tuple[tuple[str, ...], ...] | None = None
        assert node in self.peers

    def set_nodes(self, nodes: Iterable[str]) -> None:
        """Replace the set of known nodes, always keeping this one. New nodes start without status or report."""
        names = sorted({*nodes, self.node})
        self.peers = {name: self.peers.get(name) or Peer(name) for name in names}
        self.ended = {name: ended for name, ended in self.ended.items() if name in self.peers}
        self._groups = None

    # Input from heartbeat --------------------------------------------------------------------------------------------

    def on_node_status(self, message: NodeStatus) -> None:
        """Record heartbeat's status of a node. A new boot id discards the node's report."""
        peer = self.peers[message.node]
        if message.boot_id and peer.boot and message.boot_id != peer.boot:
            peer.report = None
            peer.silent = ""
        peer.state = message.state
        peer.boot = message.boot_id or peer.boot
        peer.generation = max(peer.generation, message.generation)
        if peer.report is not None and peer.boot and peer.report.boot != peer.boot:
            peer.report = None
        if message.state in SETTLED:
            peer.active = message.state == "active"
            peer.evidence = message.evidence[:EVIDENCE_LIMIT]
            peer.early_ms = message.early_ms
        self._groups = None

    def set_unresponsive(self, node: str, reason: str) -> None:
        """Exclude a node because its ccm does not respond. An empty `reason` ends the exclusion."""
        self.peers[node].silent = reason
        self._groups = None

    def set_flapping(self, node: str, reason: str) -> None:
        """Exclude a node because it is flapping. An empty `reason` ends the exclusion."""
        self.peers[node].held = reason
        self._groups = None

    def set_refused(self, node: str, reason: str) -> None:
        """Exclude a node because of this node's disk. An empty `reason` ends the exclusion."""
        self.peers[node].refused = reason
        self._groups = None

    # Input from the ccms ---------------------------------------------------------------------------------------------

    def store_report(self, report: Report, *, direct: bool) -> None:
        """Store a node's report unless it is outdated. A relayed one (not `direct`) counts only for a node we do not
        hear.
        """
        peer = self.peers[report.node]
        known = peer.report
        if direct:
            if peer.silent:
                self.set_unresponsive(report.node, "")
            if peer.boot and report.boot and report.boot != peer.boot:
                # Sent before the node rebooted, and delivered after heartbeat reported the reboot.
                return
            if known is not None and known.incarnation == report.incarnation and known.serial > report.serial:
                return
        elif self.hears(report.node) or (known is not None and _version(known) >= _version(report)):
            return
        self._store(report)
        ended = self.ended.get(report.node)
        if direct and ended is not None and ended.life != report.life:
            del self.ended[report.node]
            self._groups = None

    def _store(self, report: Report) -> None:
        peer = self.peers[report.node]
        known, peer.report = peer.report, report
        if known is None or known.hears != report.hears:
            peer.hears = frozenset((*report.hears, report.node))
        if known is None or _group_fields(known) != _group_fields(report):
            self._groups = None

    def set_held_view(self, view: View | None) -> None:
        """Record the view that this node holds. Its members are assumed to hold it too, even if their reports are
        older.
        """
        if view != self._held:
            self._held = view
            self._groups = None

    def store_own_report(self, report: Report) -> None:
        assert report.node == self.node
        self._store(report)

    def record_promise(self, node: str, view: ViewId) -> None:
        """Update a node's stored report to show that it has accepted `view`, without waiting for its next report."""
        report = self.peers[node].report
        if report is not None and report.promised < view.instance:
            self.peers[node].report = replace(report, promised=view.instance, promise=view)
            self._groups = None

    def restore_ended(self, ended: Mapping[str, Ended]) -> None:
        self.ended = dict(ended)

    def record_ended(self, ended: Ended) -> None:
        self.ended[ended.node] = ended
        self._groups = None

    # Queries ---------------------------------------------------------------------------------------------------------

    def hears(self, node: str) -> bool:
        """Return True if the node is this one, or is active and not excluded, and its incarnation has not ended."""
        peer = self.peers[node]
        if node == self.node:
            return True
        ended = self.ended.get(node)
        over = ended is not None and peer.report is not None and peer.report.life == ended.life
        return peer.active and not (peer.silent or peer.held or peer.refused or over)

    def heard(self) -> tuple[str, ...]:
        return tuple(node for node in self.peers if self.hears(node))

    def incarnation_of(self, node: str) -> str:
        """Return the node's incarnation from its latest report, or "" if there is no report."""
        report = self.peers[node].report
        return "" if report is None else report.life

    def proved_down(self, node: str) -> bool:
        """Return True if the node is certainly down: its last incarnation was fenced or left, and no new one has
        appeared.
        """
        ended = self.ended.get(node)  # None also for a node that is not in the list yet
        return ended is not None and not self.peers[node].active and self.incarnation_of(node) in ("", ended.life)

    def reports(self) -> Mapping[str, Report]:
        return {node: peer.report for node, peer in self.peers.items() if peer.report is not None}

    def group(self) -> tuple[str, ...]:
        """Return the fully connected set of nodes that this node belongs to, the most senior first."""
        return self.groups()[-1]

    def groups(self) -> tuple[tuple[str, ...], ...]:
        """Split the reporting nodes into fully connected groups, best first, ending with this node's group.

        While the holders of the latest view with quorum are fully connected, none of them is dropped in favour of other
        nodes.
        """
        if self._groups is None:
            reports = self.expected_reports()
            assert self.node in reports
            order = by_seniority(reports)
            hearing = self._hearing()
            first = reports[order[0]]
            core = [node for node in order if first.quorate and reports[node].view == first.view]
            fitting = order
            if not any(broken_links(core, hearing)):
                all_hear = frozenset(order).intersection(*(hearing[node] for node in core))
                fitting = [node for node in order if node in all_hear and hearing[node].issuperset(core)]
            best = fully_connected(fitting, hearing)
            rest = [node for node in order if node not in best]
            self._groups = (best,) if self.node in best else (best, *partition(rest, hearing, self.node))
        return self._groups

    def is_fully_connected(self, nodes: Iterable[str]) -> bool:
        """Return True if these nodes, which must all have reported, all receive from each other."""
        return not any(broken_links(tuple(nodes), self._hearing()))

    def _hearing(self) -> dict[str, frozenset[str]]:
        """Return, for each node, the nodes that it receives from. This node's entry is current, not from its report."""
        hearing = {node: peer.hears for node, peer in self.peers.items() if peer.report is not None}
        hearing[self.node] = frozenset(self.heard())
        return hearing

    def relays(self, nodes: Iterable[str]) -> dict[str, list[Report]]:
        """Return the reports that this node must relay to each of `nodes`, because that node has lost their authors.

        Only nodes that hear this one are served. An author that a booting node has not found yet is not relayed.
        """
        reports = self.reports()
        listeners = (node for node in nodes if node != self.node and self.node in self.peers[node].hears)
        lacking = [node for node in listeners if node in reports and reports[node].missed]
        authors = self._reachable_authors().intersection(reports) - {self.node} if lacking else frozenset()
        lacks = {node: lack for node in lacking if (lack := authors.intersection(reports[node].missed))}
        heard = [self.peers[node] for node in self.heard()] if lacks else []
        hearers = {
            author: [peer.node for peer in heard if author in peer.hears] for author in set().union(*lacks.values())
        }
        return {
            node: [reports[author] for author in sorted(lack) if self._is_relayer(node, hearers[author])]
            for node, lack in lacks.items()
        }

    def _is_relayer(self, listener: str, hearers: list[str]) -> bool:
        """Return True if we are among the first RELAYERS `hearers` that the listener hears, or it hears none."""
        first = list(islice(filter(self.peers[listener].hears.__contains__, hearers), RELAYERS))
        return not first or self.node in first

    def _reachable_authors(self) -> frozenset[str]:
        """Return the nodes whose reports can reach this node, directly or through relays."""
        heard, before = frozenset(self.heard()), frozenset[str]()
        while heard != before:
            known = (self.peers[node] for node in heard - before if node in self.peers)
            heard, before = heard.union(*(peer.hears for peer in known)), heard
        return heard

    def missed(self) -> dict[str, str]:
        """Return the nodes that this node does not hear although their state is known, with the reason for the first
        few.

        If many are missing, the network is the cause, and the reasons would be most of the traffic when it recovers.
        """
        missed = [node for node, peer in self.peers.items() if not self.hears(node) and peer.state in SETTLED]
        return {node: self._reason_missing(node) if number < MAX_REASONS else "" for number, node in enumerate(missed)}

    def early_ms(self) -> dict[str, int]:
        """Return the nodes that this node's heartbeat has declared dead early, each with the time that it skipped."""
        return {node: peer.early_ms for node, peer in self.peers.items() if peer.early_ms}

    def _reason_missing(self, node: str) -> str:
        peer = self.peers[node]
        return peer.silent or peer.held or peer.refused or peer.evidence or str(peer.state)

    def why_lost(self, node: str, group: Iterable[str]) -> str:
        """Return a text that explains why `node` is not in `group`: which members have lost it, and for what reason."""
        reports = self.reports()
        own = self._reason_missing(node) if node in self.peers else ""
        reasons = [
            f"{member}: {(member == self.node and own) or reports[member].missed.get(node) or 'no contact'}"
            for member in group
            if member in reports and node not in reports[member].hears
        ]
        deaf = [member for member in group if node in reports and member not in reports[node].hears]
        if deaf:
            reasons.append(f"it receives nothing from {', '.join(deaf)}")
        return "; ".join(reasons)[:EVIDENCE_LIMIT] or "restarted"

    def expected_reports(self) -> dict[str, Report]:
        """Return the reports as they will be once all members that can install this node's view have done so."""
        reports = dict(self.reports())
        for member in () if self._held is None else self._held.members:
            report = reports.get(member.node)
            if self._held is None or report is None or report.life != member.life:
                continue
            if not dropped(report, self._held.id):
                reports[member.node] = replace(
                    report, view=self._held.id, quorate=self._held.quorate, born_on=member.born_on
                )
        return reports


def by_seniority(reports: Mapping[str, Report]) -> list[str]:
    """Return the reporting nodes in order of seniority. The first is the preferred coordinator.

    Holders of a view with quorum come first, the latest view first: two such views share a member, so the later one
    followed from the earlier. Other views are ordered by their oldest member. Within a view, age decides, then the
    name. Nodes without a view come last.
    """
    eldest: dict[ViewId | None, tuple[int, str]] = {}
    for report in reports.values():
        age = (report.born_on, report.node)
        eldest[report.view] = min(age, eldest.get(report.view, age))

    def rank(report: Report) -> tuple[bool, bool, int, tuple[int, str], int, str]:
        instance = report.view.instance if report.view is not None and report.quorate else 0
        return (
            report.view is None, not report.quorate, -instance, eldest[report.view], report.born_on, report.node
        )  # fmt: skip

    return [report.node for report in sorted(reports.values(), key=rank)]


def _group_fields(report: Report) -> Report:
    """Return the report without the fields that cannot affect the groups."""
    return replace(report, serial=0, starts=0, missed={})


def _version(report: Report) -> tuple[int, int]:
    return report.starts, report.serial


def dropped(report: Report, view: ViewId) -> bool:
    """Return True if the reporting node neither holds `view` nor can install it, because it has promised another one.

    A report whose promise is lower than the view's instance is merely old.
    """
    return report.promised >= view.instance and view not in (report.view, report.promise)


def is_withdrawn(change: Change, reports: Mapping[str, Report]) -> bool:
    """Return True if the change's proposer has withdrawn it, so that it can never take effect.

    The proposer is always the first to decide. If it has promised a later view, still uses the old list and has dropped
    the change, no node can have decided it.
    """
    report = reports.get(change.proposer)
    return (
        report is not None
        and report.promised > change.view.instance
        and report.node_list < change.nodes.version
        and report.change != change
    )
