# SPDX-License-Identifier: GPL-2.0-or-later
"""The next view, as a function of the reports of one round. Every member computes the same."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ha.ccm.msg import Member, ViewId, lives
from ha.corosync.core.membership.wire import Proposal, Report
from ha.corosync.model import quorum
from ha.corosync.model.api import Process


def is_complete(reports: Mapping[Process, Report]) -> bool:
    """Return True if a view can be computed: nobody is awaited, and nobody has to report again."""
    present = {process.node_id for process in reports}
    each = reports.values()
    incarnations = {report.node: report.life for report in each}
    if not reports or len(incarnations) < len(reports) or not all(present.issuperset(r.awaited) for r in each):
        return False
    if any(incarnations.get(ended.node) == ended.life for report in each for ended in report.ended):
        return False
    if any(why_left_behind(report, other) for report in each for other in each):
        return False
    return not all(report.is_booting and report.standing.votes.keys() - incarnations.keys() for report in each)


def why_left_behind(own: Report, other: Report) -> str:
    """Return why the node of `own` must give up its view on seeing `other`, or "" if it need not.

    A view with quorum does not yield to a later one without, such as that of a node whose corosync was restarted.

    Two members that were in different rings have delivered different multicasts, so they cannot leave the view
    together. The junior one joins again as a new member.
    """
    if own.held is None or other.held is None or lives(own.held.members).get(other.node) != other.life:
        return ""
    if other.held.id.instance > own.promised:
        last_quorum = other.standing.last_quorum
        had_quorum_apart = other.held.quorate or (bool(last_quorum) and own.node not in last_quorum)
        is_outranked = had_quorum_apart or not own.held.quorate
        return f"{other.node} is in view {other.held.id.instance} without this node" if is_outranked else ""
    were_apart = other.node in own.separated or own.node in other.separated
    names = own.held.names()
    if were_apart and other.held.id == own.held.id and own.node in names[names.index(other.node) + 1 :]:
        return f"{other.node} has been in a ring without this node"
    return ""


def propose(reports: Collection[Report]) -> Proposal:
    """Return the view that these nodes should hold, which is the one that they do hold if it is still right."""
    standings = {report.node: report.standing for report in reports}
    instance = max(report.promised for report in reports) + 1
    members = _members(reports, instance)
    senior = next(report for report in reports if report.node == members[0].node)
    quorate = not quorum.why_no_quorum(standings)
    without = quorum.written_off(standings) if quorate else ()
    if senior.held is not None:
        same = Proposal(senior.held.id, members, quorate, senior.standing.votes, without)
        if all(report.held == same and report.promised == same.id.instance for report in reports):
            return same
    return Proposal(ViewId(instance, senior.run), members, quorate, senior.standing.votes, without)


def _members(reports: Collection[Report], instance: int) -> tuple[Member, ...]:
    """Return the members, oldest first. Those of the latest view, preferably one with quorum, keep their ages."""
    base = max((r.held for r in reports if r.held is not None), key=lambda held: (held.quorate, held.id), default=None)
    ages = {} if base is None else {(member.node, member.life): member.born_on for member in base.members}
    members = []
    for report in reports:
        has_stayed = base is not None and report.held is not None and report.held.id <= base.id
        born_on = ages.get((report.node, report.life), instance) if has_stayed else instance
        members.append(Member(report.node, born_on, report.life))
    return tuple(sorted(members, key=lambda member: (member.born_on, member.node)))
