# SPDX-License-Identifier: GPL-2.0-or-later
"""What `corosync -t` refuses in the node list and the interface sections. These rules resolve host names.

A link exists if a node has an address on it, or if an interface section sets anything for it. The local node's
addresses replace `bindnetaddr`.

Sources: corosync.conf(5), and the behaviour of corosync 3.1.7 to 3.1.10.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from ha.corosync.model.host import Address, Host
from ha.corosync.model.keys import node_prefixes, number_of
from ha.corosync.model.validation import Problem
from ha.corosync.model.values import invalid

MAX_LINKS = 8
DEFAULT_PORT = 5405
"""That of link 0. Each further link has the next."""
MAX_KNET_NODE_ID = 65_535
_NODE_ADDRESS = re.compile(r"(nodelist\.node\.[0-9]+\.)ring([0-9]+)_addr")
_LINK_KEY = re.compile(r"totem\.interface\.(?=[^.])([0-9]*)[^.]*\.(.+)")
_IP_VERSIONS = {"ipv4": (4,), "ipv6": (6,), "ipv4-6": (4, 6), "ipv6-4": (6, 4)}


def problems(keys: Mapping[str, str], local: str, host: Host) -> list[Problem]:
    """Return the mistakes. `local` is the prefix of this machine's entry. The keys' numbers must be valid."""
    if "nodelist.node.0.name" not in keys and "nodelist.node.0.ring0_addr" not in keys:
        return [("nodelist.", "the first node has neither name nor ring0_addr, so corosync ignores the node list")]
    links = _Links(keys, local, host)
    return [*links.address_problems(), *links.id_problems()] or [*links.list_problems(), *links.interface_problems()]


def addresses_of_others(keys: Mapping[str, str], node: str) -> list[str]:
    """Return the other nodes' addresses on all links, each with its port."""
    found = []
    for match in filter(None, map(_NODE_ADDRESS.fullmatch, keys)):
        address, link = keys[match[0]], int(match[2])
        if keys.get(f"{match[1]}name", address).lower() != node:
            found.append(f"{address} port {port_of(keys, link)}")
    return found


def listed_addresses(keys: Mapping[str, str]) -> list[str]:
    return [address for key, address in keys.items() if _NODE_ADDRESS.fullmatch(key)]


def port_of(keys: Mapping[str, str], link: int) -> int:
    return number_of(keys, _key(link, "mcastport")) or DEFAULT_PORT + link


def is_knet_over_udp(keys: Mapping[str, str], link: int) -> bool:
    return keys.get("totem.transport", "knet") == "knet" and keys.get(_key(link, "knet_transport"), "udp") == "udp"


class _Links:
    def __init__(self, keys: Mapping[str, str], local: str, host: Host) -> None:
        self._keys, self._local, self._host = keys, local, host
        self._transport = keys.get("totem.transport", "knet")
        default_versions = _IP_VERSIONS["ipv4" if self._transport == "udp" else "ipv6-4"]
        self._versions = _IP_VERSIONS.get(keys.get("totem.ip_version", ""), default_versions)
        self._resolved: dict[str, list[Address]] = {}
        self._members: dict[int, dict[str, str]] = {}
        """For each link, the key of each node's address, by the node's prefix."""
        for match in filter(None, map(_NODE_ADDRESS.fullmatch, keys)):
            self._members.setdefault(int(match[2]), {})[match[1]] = match[0]
        self._sections: dict[int, str] = {}
        """For each link that an interface section creates, one of its keys."""
        for match in filter(None, map(_LINK_KEY.fullmatch, keys)):
            if self._transport != "udp" or match[2] == "bindnetaddr":
                self._sections.setdefault(int(match[1] or 0), match[0])
        self._links = sorted({*self._members, *self._sections})

    def address_problems(self) -> Iterator[Problem]:
        expected = f"an {' or '.join(f'IPv{each}' for each in sorted(self._versions))} address, or a name that has one"
        for link in self._links:
            used = [*self._members.get(link, {}).values(), self._bind_key(link), _key(link, "mcastaddr")]
            if link >= MAX_LINKS:
                yield self._any_key(link), f"invalid link number {link}: expected 0 to {MAX_LINKS - 1}"
                continue
            for key in dict.fromkeys(used):
                if key in self._keys and self._address(key) is None:
                    yield key, invalid(key, self._keys[key], expected)

    def id_problems(self) -> Iterator[Problem]:
        addressed = {prefix for members in self._members.values() for prefix in members}
        for prefix in node_prefixes(self._keys):
            key, first_address = f"{prefix}nodeid", f"{prefix}ring0_addr"
            node_id = number_of(self._keys, key)
            if self._transport == "knet":
                if not node_id and (prefix in addressed or prefix == self._local):
                    yield key, "a node without a nodeid: transport knet needs one for every node"
                elif node_id > MAX_KNET_NODE_ID and prefix in addressed:
                    yield key, invalid(key, str(node_id), f"at most {MAX_KNET_NODE_ID} with transport knet")
            elif not node_id and first_address in self._keys and self._address(first_address, (4,)) is None:
                yield key, "a node without a nodeid: only an IPv4 address can stand in for it"

    def list_problems(self) -> Iterator[Problem]:
        if not self._links:
            yield "nodelist.", "no node has an address: add `ring0_addr: ADDRESS` to each"
        elif len(self._links) > 1 and self._transport != "knet":
            yield self._any_key(self._links[1]), f"transport {self._transport} has only one link: use knet for more"
        elif len(self._links) > 1:
            yield from self._several_links_problems()
        for link, members in self._members.items():
            if link not in self._sections and self._local not in members:
                yield f"{self._local}ring{link}_addr", f"this node has no ring{link}_addr, as other nodes have"
            first, *others = members.values()
            for key in (key for key in others if self._version(key) != self._version(first)):
                yield key, f"link {link} mixes IPv4 and IPv6: {self._keys[first]} and {self._keys[key]}"

    def _several_links_problems(self) -> Iterator[Problem]:
        counts = {link: len(self._members.get(link, ())) for link in self._links}
        fullest = max(counts, key=counts.__getitem__)
        for link in (link for link, count in counts.items() if count < counts[fullest]):
            problem = f"{counts[fullest]} nodes have a ring{fullest}_addr, and {counts[link]} a ring{link}_addr"
            yield self._any_key(link), f"{problem}: every node needs an address on every link"
        for key in (f"nodelist.node.{position}.name" for position in range(counts[fullest])):
            if key not in self._keys:
                yield key, "a node without a name: with more than one link, every node needs `name: NAME`"

    def interface_problems(self) -> Iterator[Problem]:
        keys = self._keys
        for link in self._links:
            port, ttl, priority, protocol = (
                _key(link, name) for name in ("mcastport", "ttl", "knet_link_priority", "knet_transport")
            )
            zero_means_default = self._local in self._members.get(link, ())
            if keys.get(port) == "0" and not zero_means_default:
                yield port, invalid(port, "0", "a port")
            if keys.get(ttl, "1") != "1" and self._transport != "udp":
                yield ttl, "only transport udp has a ttl"
            if keys.get(priority, "1") not in ("1", "0" if zero_means_default else "1") and self._transport != "knet":
                yield priority, "only transport knet has a knet_link_priority"
            if keys.get(protocol, "udp") not in ("udp", "sctp"):
                yield protocol, invalid(protocol, keys[protocol], "udp or sctp")
            if self._transport == "udp" and keys.get(_key(link, "broadcast")) != "yes":
                yield from self._multicast_problems(link)

    def _multicast_problems(self, link: int) -> Iterator[Problem]:
        key, bind_key = _key(link, "mcastaddr"), self._bind_key(link)
        if key not in self._keys:
            if "totem.cluster_name" not in self._keys:
                yield "totem.transport", "transport udp needs a cluster_name, or an interface with mcastaddr"
        elif (group := self._address(key)) is not None:
            if bind_key in self._keys and group.version != self._version(bind_key):
                yield key, f"link {link} mixes IPv4 and IPv6: {self._keys[bind_key]} and {self._keys[key]}"
            elif group.version == 4 and not group.is_multicast:
                yield key, invalid(key, self._keys[key], "a multicast address")

    def _bind_key(self, link: int) -> str:
        return self._members.get(link, {}).get(self._local, _key(link, "bindnetaddr"))

    def _any_key(self, link: int) -> str:
        return self._sections.get(link) or next(iter(self._members[link].values()))

    def _address(self, key: str, versions: tuple[int, ...] = ()) -> Address | None:
        word = self._keys[key]
        if word not in self._resolved:
            self._resolved[word] = self._host.resolve(word)
        found = self._resolved[word]
        return next((each for version in versions or self._versions for each in found if each.version == version), None)

    def _version(self, key: str) -> int:
        address = self._address(key)
        assert address is not None, key
        return address.version


def _key(link: int, name: str) -> str:
    return f"totem.interface.{link}.{name}"
