# SPDX-License-Identifier: GPL-2.0-or-later
"""Derives Settings from corosync's keys, with corosync's defaults. corosync.conf and cmap have the same keys.

Sources: corosync.conf(5), votequorum(5), corosync-qdevice(8) and cmap_keys(7) of corosync 3.1.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping
from typing import TypeAlias

from ha.corosync.model.settings import Device, Node, Settings
from ha.heartbeat.model.directives import is_node_name
from ha.heartbeat.model.ha_cf import MAX_NODES

DEFAULT_TOKEN_MS, DEFAULT_COEFFICIENT_MS = 3_000, 650
DEFAULT_SYNC_TIMEOUT_MS = 30_000
_LARGEST = 2**32 - 1
_NODE_KEY = re.compile(r"(nodelist\.node\.([0-9]{1,9})\.)", re.ASCII)

Keys: TypeAlias = Mapping[str, str | int]


class InvalidKey(ValueError):
    """A key of corosync has an unusable value, or is missing."""

    def __init__(self, key: str, text: str) -> None:
        super().__init__(text)
        self.key = key


def settings_of(keys: Keys) -> Settings:
    """Return the settings that corosync runs with. Its own `runtime.config` keys win if given. Raises InvalidKey."""
    nodes = _nodes(keys)
    token_ms = token_in_effect_ms(
        _number(keys, "totem.token", DEFAULT_TOKEN_MS) or DEFAULT_TOKEN_MS,
        _number(keys, "totem.token_coefficient", DEFAULT_COEFFICIENT_MS),
        len(nodes),
    )
    token_ms = _number(keys, "runtime.config.totem.token", token_ms)
    consensus_ms = _number(keys, "totem.consensus", 0) or token_ms * 6 // 5
    device = None
    if keys.get("quorum.device.model"):
        device = Device(
            votes=_number(keys, "quorum.device.votes", len(nodes) - 1),
            sync_timeout_ms=_number(keys, "quorum.device.sync_timeout", DEFAULT_SYNC_TIMEOUT_MS),
        )
    return Settings(
        cluster=str(keys.get("totem.cluster_name", "")),
        nodes=nodes,
        token_ms=token_ms,
        consensus_ms=_number(keys, "runtime.config.totem.consensus", consensus_ms),
        two_node=bool(_number(keys, "quorum.two_node", 0)) and device is None,
        device=device,
    )


def token_in_effect_ms(token_ms: int, coefficient_ms: int, nodes: int) -> int:
    return token_ms + max(0, nodes - 2) * coefficient_ms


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


def _nodes(keys: Keys) -> tuple[Node, ...]:
    nodes: dict[str, Node] = {}
    ids: dict[int, str] = {}
    for prefix in node_prefixes(keys):
        name = _name(keys, prefix)
        if not is_node_name(name):
            raise InvalidKey(f"{prefix}name", f"invalid node name {name!r}: expected what `uname -n` prints")
        if len(nodes) == MAX_NODES:
            raise InvalidKey(f"{prefix}name", f"more than {MAX_NODES} nodes")
        node = Node(name, _node_id(keys, prefix, name), _number(keys, f"{prefix}quorum_votes", 1))
        if name in nodes:
            raise InvalidKey(f"{prefix}name", f"node {name} is listed twice")
        if node.node_id in ids:
            raise InvalidKey(f"{prefix}nodeid", f"{ids[node.node_id]} and {name} have the same nodeid {node.node_id}")
        nodes[name], ids[node.node_id] = node, name
    if not nodes:
        raise InvalidKey("nodelist.", "the nodelist is missing or empty: list every node with its name and nodeid")
    return tuple(nodes.values())


def _name(keys: Keys, prefix: str) -> str:
    """Return a node's `name`, or else its first address if that is a host name, as Pacemaker does."""
    if name := str(keys.get(f"{prefix}name", "")):
        return name.lower()
    address = str(keys.get(f"{prefix}ring0_addr", ""))
    if not address or is_address(address):
        remedy = "add `name: NAME` (uname -n) on every node; `corosync-cfgtool -R` applies that without a restart"
        raise InvalidKey(f"{prefix}name", f"a node without a name{f' ({address})' if address else ''}: {remedy}")
    return address.lower()


def _node_id(keys: Keys, prefix: str, name: str) -> int:
    """Return a node's `nodeid`, or else the one that corosync derives from an IPv4 address."""
    if node_id := _number(keys, f"{prefix}nodeid", 0):
        return node_id
    try:
        node_id = int(ipaddress.IPv4Address(str(keys.get(f"{prefix}ring0_addr", ""))))
    except ValueError:
        raise InvalidKey(f"{prefix}nodeid", f"node {name} has no id: add `nodeid: NUMBER`") from None
    return node_id & 0x7FFF_FFFF if keys.get("totem.clear_node_high_bit") == "yes" else node_id


def _number(keys: Keys, key: str, default: int) -> int:
    word = str(keys.get(key, default))
    if not re.fullmatch(r"[0-9]{1,10}", word) or int(word) > _LARGEST:
        raise InvalidKey(key, f"invalid {key.rpartition('.')[2]} {word!r}: expected a number")
    return int(word)
