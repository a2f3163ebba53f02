# SPDX-License-Identifier: GPL-2.0-or-later
"""The quorum rules on corosync.

Problem. corosync's verdict is not enough. It counts corosync daemons, whether or not our nodes run beside them. With
`two_node` it gives both halves quorum. And it knows nothing of who has the latest CIB.

Rule. Members have quorum if corosync gives their ring quorum, and they hold

* more than half of the votes, so that one of them has every acknowledged change, or
* exactly half, and are known to have the latest CIB. With `two_node`, the peer must also be known to be down.
  So must the peer of a node that ran last and has started alone, even with a quorum device, unless fencing is off.

Fewer votes never give quorum, whatever a quorum device, `last_man_standing` or lowered expected votes make corosync
report, until an operator forces it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ha.ccm.model.quorum import Facts, Majority, TwoNode
from ha.corosync.model.standing import Standing

FORCE = "if the missing nodes are off, run: ha membership go-on-without"
NO_VERDICT = "corosync has no quorum"


def share_of_votes(members: Collection[str], votes: Mapping[str, int]) -> int:
    """Return 1 if the members hold more than half of the votes, 0 for exactly half, and -1 for less."""
    rule, voters = Majority(votes), [node for node in members if node in votes]
    return 1 if rule.quorate(voters, Facts(False, False, False)) else 0 if rule.tied(voters) else -1


def were_last_quorum(standings: Mapping[str, Standing]) -> bool:
    """Return True if exactly these nodes had quorum last, and no other node has joined any of them since."""
    return all(standing.last_quorum == tuple(sorted(standings)) for standing in standings.values())


def survives_peer(standings: Mapping[str, Standing], votes: Mapping[str, int]) -> bool:
    """Return True if one node of two may go on alone although its peer may have corosync's quorum too."""
    ((node, standing),) = standings.items()
    is_peer_down = votes.keys() - {node} <= set(standing.down)
    facts = Facts(standing.complete, were_last_quorum(standings), is_peer_down, standing.needs_proof)
    return TwoNode(votes).quorate([node], facts)


def _is_alone_of_two(standings: Mapping[str, Standing]) -> bool:
    own, *others = standings.values()
    return not others and len(own.votes) == 2 and len(set(own.votes.values())) == 1


def needs_proof(standings: Mapping[str, Standing]) -> bool:
    """Return True if one node of two ran last and has started alone, so that its quorum depends on its peer's fate."""
    return _is_alone_of_two(standings) and all(standing.needs_proof for standing in standings.values())


def is_survivor(standings: Mapping[str, Standing]) -> bool:
    """Return True if one node of two is alone under `two_node`, and only the fencing of its peer is missing."""
    own = next(iter(standings.values()))
    has_met_peer = _is_alone_of_two(standings) and own.complete and not own.needs_proof
    return has_met_peer and own.two_node and own.has_verdict and bool(why_no_quorum(standings))


def has_latest_cib(standings: Mapping[str, Standing]) -> bool:
    """Return True if half of the cluster, which corosync has chosen, has every acknowledged change.

    A half that has been without quorum may have missed changes of the other half, which has failed since.
    """
    return were_last_quorum(standings) or any(standing.is_current for standing in standings.values())


def written_off(standings: Mapping[str, Standing]) -> tuple[str, ...]:
    """Return the nodes that an operator has declared to be off, and that are still absent."""
    return tuple(sorted({node for standing in standings.values() for node in standing.without} - standings.keys()))


def why_no_quorum(standings: Mapping[str, Standing]) -> str:
    """Return why these members have no quorum, as a clause for the operator, or "" if they have it.

    While corosync's configuration is being reloaded, the members need quorum by each of their node lists.
    """
    if not all(standing.has_verdict for standing in standings.values()):
        return NO_VERDICT
    return next(filter(None, (_why_not_by(standing, standings) for standing in standings.values())), "")


def _why_not_by(own: Standing, standings: Mapping[str, Standing]) -> str:
    without = written_off(standings)
    votes = {node: count for node, count in own.votes.items() if node not in without}
    missing = " ".join(sorted(votes.keys() - standings.keys()))
    share = share_of_votes(standings.keys(), votes)
    if share > 0:
        return ""
    if share < 0:
        return f"the nodes that run the cluster manager have less than half of the votes; {FORCE} {missing}"
    if (own.two_node and len(standings) == 1) or needs_proof(standings):
        if survives_peer(standings, votes):
            return ""
        if own.needs_proof:
            return f"{missing} may have gone on while this node was stopped; {FORCE} {missing}"
        if own.complete:
            return f"{missing} may still be running, and has not been fenced yet"
    elif has_latest_cib(standings):
        return ""
    return f"the missing half of the cluster may have a newer CIB; {FORCE} {missing}"
