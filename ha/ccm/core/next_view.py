# SPDX-License-Identifier: GPL-2.0-or-later
"""Building the next view: its members with their ages, and the nodes that joined or were lost."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping

from msgspec.structs import replace

from ha.ccm.core.connectivity import Connectivity
from ha.ccm.msg import Ended, EventName, Member, Propose, Report, View, lives


def build_members(
    base: View | None, reports: Mapping[str, Report], group: Iterable[str], instance: int
) -> tuple[Member, ...]:
    """Return the members of a new view, oldest first.

    A member of `base`, the coordinator's view, keeps its age unless it has been in a later view. All others join at
    `instance`.
    """
    ages = {} if base is None else {(m.node, m.life): m.born_on for m in base.members}
    members = []
    for node in group:
        report = reports[node]
        age = ages.get((node, report.life))
        moved_on = base is not None and report.view is not None and report.view.instance > base.id.instance
        members.append(Member(node, instance if age is None or moved_on else age, report.life))
    return tuple(sorted(members, key=lambda member: (member.born_on, member.node)))


def evidence(base: View | None, links: Connectivity, members: Iterable[Member]) -> dict[str, str]:
    """Return, for each member of `base` that is lost in the new view, a text on which nodes lost it and why."""
    if base is None:
        return {}
    staying = lives(members)
    return {
        member.node: links.why_lost(member.node, staying)
        for member in base.members
        if staying.get(member.node) != member.life
    }


def early_ms(base: View | None, links: Connectivity, group: Collection[str]) -> dict[str, int]:
    """Return, for each node outside `group`, the longest part of its deadtime that any member has skipped.

    The entries of `base` carry over, because the member that reported them may be gone.
    """
    reports = links.reports()
    longest: dict[str, int] = {}
    for known in ({} if base is None else base.early_ms, links.early_ms(), *(reports[each].early_ms for each in group)):
        longest |= {node: max(skipped_ms, longest.get(node, 0)) for node, skipped_ms in known.items()}
    return {node: skipped_ms for node, skipped_ms in longest.items() if node in links.peers and node not in group}


def build_view(
    previous: View | None, agreed: Propose, node: str, links: Connectivity, votes: Mapping[str, int]
) -> View:
    """Return the View for an agreed proposal, with `joined` and `lost` relative to this node's previous view."""
    view = View(
        agreed.id,
        agreed.members,
        agreed.quorate,
        votes=dict(votes),
        node_list=agreed.node_list,
        early_ms=agreed.early_ms,
    )
    after = lives(agreed.members)
    return as_seen(view, previous, node, links.ended, lambda n: agreed.evidence.get(n) or links.why_lost(n, after))


def as_seen(
    agreed: View, previous: View | None, node: str, ended: Mapping[str, Ended], why_lost: Callable[[str], str]
) -> View:
    """Return the view with its changes since `previous`, the last view of `node`."""
    before = {} if previous is None else lives(previous.members)
    after = lives(agreed.members)
    gone = {name: life for name, life in before.items() if after.get(name) != life and name != node}
    away: dict[str, str] = {}
    if previous is not None and not previous.quorate and not agreed.quorate:
        # Without quorum nobody has recovered the earlier losses, and a crmd that starts now receives only this view.
        open = set(previous.lost) - set(previous.left) - before.keys() - after.keys()
        away = {name: previous.evidence.get(name, "") for name in open}
    lost = tuple(sorted({*gone, *away}))
    return replace(
        agreed,
        joined=tuple(sorted(name for name, life in after.items() if before.get(name) != life)),
        lost=lost,
        left=tuple(name for name in lost if name in gone and _left(ended.get(name), gone[name])),
        evidence={name: away.get(name) or why_lost(name) for name in lost},
    )


def _left(ended: Ended | None, life: str) -> bool:
    return ended is not None and ended.how == "left" and ended.life == life


def event_name(view: View) -> EventName:
    return "NEW_MEMBERSHIP" if view.quorate else "INVALID"


def describe_change(before: View | None, view: View) -> str:
    """Return the log line for a change of view, with the reason for each lost node."""
    old = "no view" if before is None else f"view {before.id.instance} ({', '.join(before.names())})"
    lost = "".join(f"; lost {node}: {view.evidence.get(node, '?')}" for node in view.lost)
    kind = "with quorum" if view.quorate else "WITHOUT quorum"
    return f"{old} => view {view.id.instance} ({', '.join(view.names())}) {kind}{lost}"
