# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the cluster links that are down, by what each member receives. Pure functions.

A link counts only between two nodes that another link still connects, because a lost node has its own problem. The
id names only the link, so it stays the same while nodes come and go.

corosync knows which links a node should have. ha.cf does not say which node is on which network, and a cable may join
only two of three nodes. So a link that has never carried a peer's packets is down only if `_is_expected`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from msgspec import Struct

from ha.client.problems import Problem, warning
from ha.config.name_lists import listed
from ha.heartbeat.msg import MediumLine, NodeLine

ALIVE = ("up", "active")
MAX_PAIRS = 4
"""The most pairs of nodes that one message names."""


class Reception(Struct, frozen=True):
    """What one node receives."""

    lines: tuple[NodeLine, ...]
    media: tuple[MediumLine, ...] = ()

    def peers(self, node: str) -> list[NodeLine]:
        return [line for line in self.lines if line.kind == "normal" and line.node != node]

    def has_link(self, link: str) -> bool:
        return any(medium.link == link for medium in self.media)


def link_problems(receptions: Mapping[str, Reception], *, is_corosync: bool) -> Iterator[Problem]:
    """Yield one warning for each link that misses a node which is alive, and one for each silent ping node."""
    gaps: dict[str, set[tuple[str, str]]] = {}
    for receiver, reception in receptions.items():
        for peer in reception.peers(receiver):
            if peer.state in ALIVE and not peer.is_new and any(peer.links.values()):
                for link in _silent_links(receiver, peer, receptions):
                    gaps.setdefault(link, set()).add((peer.node, receiver))
    for link, pairs in sorted(gaps.items()):
        yield _link_down(link, pairs, receptions, is_corosync)
    yield from _ping_problems(receptions)


def _silent_links(receiver: str, peer: NodeLine, receptions: Mapping[str, Reception]) -> Iterator[str]:
    yield from (link for link, is_up in peer.links.items() if not is_up)
    for medium in receptions[receiver].media:
        if medium.link not in peer.links and _is_expected(medium, receiver, peer, receptions):
            yield medium.link


def _is_expected(medium: MediumLine, receiver: str, peer: NodeLine, receptions: Mapping[str, Reception]) -> bool:
    """Return True if the peer's packets should arrive on a medium on which none ever has."""
    peers = receptions[receiver].peers(receiver)
    if len(medium.addresses) >= len(peers):
        return True
    if not any(medium.link in line.links for line in peers):  # it must lead to some node
        owners = [line for line in peers if line.node in receptions and receptions[line.node].has_link(medium.link)]
        return all(line.state in ALIVE and not line.is_new for line in peers) and peer in (owners or peers)
    theirs = receptions.get(peer.node, Reception(()))
    return theirs.has_link(medium.link) and any(
        line.node == receiver and medium.link in line.links and len(line.links) > len(peer.links)
        for line in theirs.lines
    )


def _link_down(
    link: str, gaps: set[tuple[str, str]], receptions: Mapping[str, Reception], is_corosync: bool
) -> Problem:
    """Return the problem of a link with these (sender, receiver) gaps. A node that is part of all is the suspect."""
    paths = {}
    for sender, receiver in sorted(gaps):
        back = receptions.get(sender, Reception(())).lines
        is_one_way = not is_corosync and any(line.node == receiver and line.links.get(link) for line in back)
        first, second = sorted((sender, receiver))
        paths[first, second] = f"from {sender} to {receiver}" if is_one_way else f"between {first} and {second}"
    counts = Counter(node for pair in paths for node in pair)
    suspects = listed(sorted(node for node in counts if counts[node] == len(paths)) or sorted(counts))
    where = listed(paths.values(), MAX_PAIRS)
    text = f"link {link} is down {where}, so one more network fault can split the cluster"
    remedy = f"check the cable, the switch, the address and the firewall of that network on {suspects}"
    remedy += "; `corosync-cfgtool -n` shows the addresses" if is_corosync else ", and its lines in ha.cf"
    return warning("link-down", [link], f"corosync's {text}" if is_corosync else text, remedy, among=sorted(counts))


def _ping_problems(receptions: Mapping[str, Reception]) -> Iterator[Problem]:
    unanswered: dict[str, list[str]] = {}
    for node, reception in sorted(receptions.items()):
        for line in reception.lines:
            if (line.kind, line.state) == ("ping", "dead"):
                unanswered.setdefault(line.node, []).append(node)
    for name, nodes in sorted(unanswered.items()):
        remedy = f"repair the network between {listed(nodes)} and {name}; if it is gone, remove it from ha.cf"
        text = f"the ping node {name} does not answer {listed(nodes)}"
        yield warning("ping-node-down", [name], text, remedy, among=nodes)
