# SPDX-License-Identifier: GPL-2.0-or-later
"""Changes the nodes and addresses in the text of a valid ha.cf. Pure functions. All other lines stay as they are.

A network consists of the ucast lines of one interface. All nodes have their networks in the same order.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ha.admin.setup.plan import Address
from ha.cib.language.node_names import node_key
from ha.heartbeat.model.addresses import parse_host_and_port

_UNICAST = ("ucast", "ucast6")
_SHARED = ("bcast", "udp", "mcast", "mcast6")


class Line(NamedTuple):
    """A ucast line."""

    position: int
    kind: str
    interface: str
    address: Address
    """As written, so its host may be a name."""


def networks_in(text: str) -> list[list[Line]]:
    networks: dict[tuple[str, str], list[Line]] = {}
    for position, words in enumerate(map(_words, _split(text))):
        if words and words[0] in _UNICAST:
            line = Line(position, words[0], words[1], Address(*parse_host_and_port(words[2])))
            networks.setdefault((line.kind, line.interface), []).append(line)
    return list(networks.values())


def with_addresses(
    text: str, wanted: Sequence[Sequence[Address]], unwanted: Collection[Address], meaning: Callable[[Line], Address]
) -> str:
    """Return the text with a line for each network's `wanted` addresses. `meaning` resolves a line's address."""
    lines = _split(text)
    for network, addresses in zip(networks_in(text), wanted, strict=False):
        present, last = [meaning(line) for line in network], network[-1]
        for line, address in zip(network, present, strict=True):
            if address in unwanted:
                lines[line.position] = ""
        lines[last.position] += "".join(f"{last.kind} {last.interface} {x}\n" for x in addresses if x not in present)
    return "".join(lines)


def with_nodes(text: str, nodes: Sequence[str]) -> str:
    """Return the text with just these nodes. A new one goes to the end of the last `node` line."""
    lines = _split(text)
    listed = {place: _names(line) for place, line in enumerate(lines) if _words(line)[:1] == ["node"]}
    known = {node_key(name) for names in listed.values() for name in names}
    new = [name for name in nodes if name not in known]
    for place, names in listed.items():
        kept = [*(name for name in names if node_key(name) in nodes), *(new if place == max(listed) else ())]
        if kept != names:
            lines[place] = f"node {' '.join(kept)}{_comment(lines[place])}\n" if kept else ""
    if not listed:
        lines.append(f"node {' '.join(new)}\n")
    gone = known - set(nodes)
    return "".join(x for x in lines if not (_words(x)[:1] == ["node_weight"] and node_key(_words(x)[1]) in gone))


def for_machine(text: str, addresses: Sequence[Address], interfaces: Sequence[str]) -> str:
    """Return the text for a machine that has these addresses on these interfaces, one of each for each network.

    Without ucast lines, the addresses stand for the interfaces of the bcast and mcast lines.
    """
    lines, networks = _split(text), networks_in(text)
    shared = (name for line in lines if _is_shared(line) for name in _interfaces(line))
    former = [network[0].interface for network in networks] or list(dict.fromkeys(shared))
    renamed = dict(zip(former, interfaces, strict=False))
    binds = any(_words(line)[:1] == ["bindaddr"] for line in lines)
    binds |= any(each.port or ip_address(each.host).is_loopback for each in addresses)
    own = {line.position: each for network, each in zip(networks, addresses, strict=False) for line in network}
    result: list[str] = []
    bound = None
    for position, line in enumerate(lines):
        if binds and own.get(position, bound) != bound:
            bound = own[position]
            result.append(f"bindaddr {bound}\n")
        if position in own or _is_shared(line):
            words, count = _words(line), len(_interfaces(line))
            changed = [words[0], *(renamed.get(x, x) for x in _interfaces(line)), *words[1 + count :]]
            result.append(line if changed == words else f"{' '.join(changed)}{_comment(line)}\n")
        elif _words(line)[:1] != ["bindaddr"] or not own:
            result.append(line)
    return "".join(result)


def _split(text: str) -> list[str]:
    """Return the lines, each with its newline. `str.splitlines` would also split at a form feed in a comment."""
    return [f"{line}\n" for line in text.removesuffix("\n").split("\n")]


def _words(line: str) -> list[str]:
    return line.partition("#")[0].split()


def _names(line: str) -> list[str]:
    return _words(line.replace(",", " "))[1:]


def _comment(line: str) -> str:
    return found[0] if (found := re.search(r"[ \t]*#[^\n]*", line)) else ""


def _is_shared(line: str) -> bool:
    return bool(words := _words(line)) and words[0] in _SHARED


def _interfaces(line: str) -> list[str]:
    words = _words(line)
    return _names(line) if words[0] in ("bcast", "udp") else words[1:2]
