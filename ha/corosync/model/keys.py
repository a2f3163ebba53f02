# SPDX-License-Identifier: GPL-2.0-or-later
"""Derives Settings from corosync's keys, with corosync's defaults. corosync.conf and cmap have the same keys.

Sources: corosync.conf(5), votequorum(5), corosync-qdevice(8) and cmap_keys(7) of corosync 3.1.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping
from itertools import count
from typing import TypeAlias

from ha.corosync.model import values
from ha.corosync.model.host import Host
from ha.corosync.model.settings import Device, Node, Settings
from ha.heartbeat.model.directives import is_node_name
from ha.heartbeat.model.ha_cf import MAX_NODES

DEFAULT_TOKEN_MS, DEFAULT_COEFFICIENT_MS = 3_000, 650
DEFAULT_SYNC_TIMEOUT_MS = 30_000
_NODE_KEY = re.compile(r"(nodelist\.node\.([0-9]{1,9})\.)", re.ASCII)

Keys: TypeAlias = Mapping[str, str | int]


class InvalidKey(ValueError):
    """A key of corosync has an unusable value, or is missing."""

    def __init__(self, key: str, text: str) -> None:
        super().__init__(text)
        self.key = key


def settings_of(keys: Keys, host: Host) -> Settings:
    """Return the settings that corosync runs with. Raises InvalidKey. A node without a name gets a placeholder."""
    nodes = _nodes(keys, host)
    token_ms, consensus_ms = timeouts_of(keys)
    device = None
    if keys.get("quorum.device.model"):
        device = Device(
            votes=number_of(keys, "quorum.device.votes", len(nodes) - 1),
            sync_timeout_ms=number_of(keys, "quorum.device.sync_timeout", DEFAULT_SYNC_TIMEOUT_MS),
        )
    has_tie_breaker = device is not None or number_of(keys, "quorum.auto_tie_breaker") != 0
    return Settings(
        cluster=str(keys.get("totem.cluster_name", "")),
        nodes=nodes,
        token_ms=token_ms,
        consensus_ms=consensus_ms,
        two_node=bool(number_of(keys, "quorum.two_node")) and not has_tie_breaker,
        device=device,
    )


def timeouts_of(keys: Keys) -> tuple[int, int]:
    """Return the token and consensus timeouts in effect. Those that a running corosync reports win."""
    token_ms = token_in_effect_ms(
        number_of(keys, "totem.token") or DEFAULT_TOKEN_MS,
        number_of(keys, "totem.token_coefficient", DEFAULT_COEFFICIENT_MS),
        sum(f"{prefix}ring0_addr" in keys for prefix in node_prefixes(keys)),
    )
    token_ms = number_of(keys, "runtime.config.totem.token", token_ms % 2**32)
    consensus_ms = number_of(keys, "totem.consensus") or token_ms * 6 // 5
    return token_ms, number_of(keys, "runtime.config.totem.consensus", consensus_ms)


def token_in_effect_ms(token_ms: int, coefficient_ms: int, nodes: int) -> int:
    return token_ms + max(0, nodes - 2) * coefficient_ms


def crypto_of(keys: Keys) -> tuple[str, str]:
    """Return the cipher and the hash in effect, each "none" if there is none."""
    cipher, digest = ("aes256", "sha256") if keys.get("totem.secauth") == "on" else ("none", "none")
    return str(keys.get("totem.crypto_cipher", cipher)), str(keys.get("totem.crypto_hash", digest))


def node_prefixes(keys: Keys) -> list[str]:
    """Return `nodelist.node.N.` for each entry of the node list, in the order of `Settings.nodes`."""
    found = {int(match[2]): match[1] for match in map(_NODE_KEY.match, keys) if match}
    return [prefix for _, prefix in sorted(found.items())]


def is_address(word: str) -> bool:
    try:
        ipaddress.ip_address(word)
    except ValueError:
        return False
    return True


def number_of(keys: Keys, key: str, default: int = 0) -> int:
    """Return the number that a key has. Raises InvalidKey."""
    try:
        return values.number(key, str(keys[key])) if key in keys else default
    except ValueError as error:
        raise InvalidKey(key, str(error)) from error


def _nodes(keys: Keys, host: Host) -> tuple[Node, ...]:
    prefixes = node_prefixes(keys)
    if not prefixes:
        raise InvalidKey("nodelist.", "the nodelist is missing or empty: list every node with its name and nodeid")
    if len(prefixes) > MAX_NODES:
        raise InvalidKey(f"{prefixes[MAX_NODES]}name", f"more than {MAX_NODES} nodes")
    names = [_listed_name(keys, prefix) for prefix in prefixes]
    ids = [_node_id(keys, prefix, host) for prefix in prefixes]
    spare_ids = (each for each in count(2**32 - 1, -1) if each not in ids)  # for entries that only add votes
    nodes: dict[int, Node] = {}
    for prefix, name, given_id in zip(prefixes, names, ids, strict=True):
        node_id, votes = given_id or next(spare_ids), number_of(keys, f"{prefix}quorum_votes", 1)
        taken = [node.name for node in nodes.values()]
        if name in taken:
            raise InvalidKey(f"{prefix}name", f"node {name} is listed twice")
        address = str(keys.get(f"{prefix}ring0_addr", ""))
        placeholder = address if is_node_name(address) and address not in (*names, *taken) else f"nodeid-{node_id}"
        node = Node(name, node_id, votes) if name else Node(placeholder, node_id, votes, "placeholder")
        if node_id in nodes:
            raise InvalidKey(f"{prefix}nodeid", f"{nodes[node_id].name} and {node.name} have the same nodeid {node_id}")
        nodes[node_id] = node
    return tuple(nodes.values())


def _listed_name(keys: Keys, prefix: str) -> str:
    """Return a node's `name`, or else its first address if that is a host name, as Pacemaker does, or else ""."""
    name, address = (str(keys.get(prefix + key, "")).lower() for key in ("name", "ring0_addr"))
    if is_node_name(name):
        return name
    return address if is_node_name(address) and not is_address(address) else ""


def _node_id(keys: Keys, prefix: str, host: Host) -> int:
    """Return a node's `nodeid`, or else the one that corosync derives from its IPv4 address, or else 0."""
    if (node_id := number_of(keys, f"{prefix}nodeid")) or f"{prefix}ring0_addr" not in keys:
        return node_id
    node_id = next((int(each) for each in host.resolve(str(keys[f"{prefix}ring0_addr"])) if each.version == 4), 0)
    return node_id & 0x7FFF_FFFF if keys.get("totem.clear_node_high_bit") == "yes" else node_id
