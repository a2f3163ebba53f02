# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that all members count the same votes, and that each could get the arbiter's. Pure functions."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from ha.ccm.msg import Voting
from ha.client.problems import Problem, warning
from ha.client.source.arbiter import device_obstacle
from ha.config.name_lists import listed


def vote_problems(votings: Mapping[str, Voting], *, is_corosync: bool) -> Iterator[Problem]:
    """Yield the warnings that follow from each member's count. A silent ping node is a problem of `links`."""
    if is_corosync:
        remedy = "make corosync.conf the same on all nodes, then: corosync-cfgtool -R"
        arbiter_remedy = "make corosync.conf the same on all nodes, and restart corosync where it has changed"
    else:
        remedy = "make the lines node and node_weight of ha.cf the same on all nodes, and restart those that change"
        arbiter_remedy = "make the line tie_breaker of ha.cf the same on all nodes, and restart those that change"
    is_changing = len({each.node_list for each in votings.values()}) > 1
    if not is_changing and (counts := _differences(votings, _count)):
        yield warning("votes-differ", (), f"the nodes do not count the same votes: {counts}", remedy)
    if arbiters := _differences(votings, _arbiter):
        text = f"the nodes do not use the same arbiter, so a tie may leave no half with quorum, or both: {arbiters}"
        yield warning("arbiter-differs", (), text, arbiter_remedy)
    if surplus := min((each.surplus_votes for each in votings.values()), default=0):
        text = f"corosync expects {surplus} more than the configured votes, so it can lose quorum too early"
        advice = "remove expected_votes from corosync.conf on all nodes, then: corosync-cfgtool -R"
        yield warning("votes-missing", (), text, advice)
    for node, voting in sorted(votings.items()):
        if found := device_obstacle(node, voting.device):
            yield warning("no-device-vote", [node], found.text, found.remedy)
        if (test := voting.test) is not None and test.problem:
            # On the node itself, the error of `ha.client.source.tie_breaker` has this id and takes its place.
            yield warning("tie-breaker", [node, test.verdict], f"on {node}, {test.problem}", test.remedy)


def _differences(votings: Mapping[str, Voting], describe: Callable[[Voting], str]) -> str:
    """Return which nodes have which value, or "" if all have the same."""
    groups: dict[str, list[str]] = {}
    for node, voting in sorted(votings.items()):
        groups.setdefault(describe(voting), []).append(node)
    return "; ".join(f"on {listed(nodes)}: {value}" for value, nodes in groups.items()) if len(groups) > 1 else ""


def _count(voting: Voting) -> str:
    votes = " ".join(f"{node}={count}" for node, count in sorted(voting.votes.items()))
    return f"{votes} with two_node" if voting.two_node else votes


def _arbiter(voting: Voting) -> str:
    """Return the arbiter's name. Ping nodes may differ, because only the oldest member's is ever asked."""
    if voting.ping:
        return "a ping node"
    return voting.tie_breaker or ("a quorum device" if voting.device else "none")
