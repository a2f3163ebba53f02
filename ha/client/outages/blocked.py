# SPDX-License-Identifier: GPL-2.0-or-later
"""What a blocked resource, which the cluster cannot stop, means for the stop of its node and for a restart. No I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence

from ha.cib.language.node_names import node_key
from ha.client.outages.model import Harm
from ha.config.name_lists import listed
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there, primitives


def hanging_stops(cluster: Cluster, nodes: Collection[str] | None = None) -> list[Harm]:
    """Return a harm for each of these members (default: all) whose shutdown would wait for a blocked resource."""
    places = [(part, node) for part in primitives(cluster.resources) if part.blocked for node in part.active]
    places += [(each.resource, each.node) for each in cluster.strays if each.is_blocked]
    blocked: dict[str, list[str]] = defaultdict(list)
    for part, node in places:
        is_member = is_there(node) and not (node.unclean or node.is_remote_kind)
        is_stopping = nodes is None or node_key(node.name) in map(node_key, nodes)
        if is_member and is_stopping and not (part.maintenance or node.maintenance):
            blocked[node.name].append(part.xml_id)
    return [_hanging(node, f"the blocked {listed(names)}", _remedy(names[0], node)) for node, names in blocked.items()]


def waiting_stops(unstoppable: Mapping[str, Sequence[str]]) -> list[Harm]:
    """Return a harm for each node with primitives whose stop waits for a blocked or unmanaged one elsewhere."""
    return [
        _hanging(node, listed(names), f"first clean up or manage what depends on {names[0]}; see ha status")
        for node, names in unstoppable.items()
    ]


def _hanging(node: str, awaited: str, remedy: str) -> Harm:
    text = f"the stop of {node} would wait for {awaited} until shutdown-escalation"
    return Harm("node-fenced", (node,), f"{text}, and the node would then be reset or fenced", remedy)


def lasting_stops(cluster: Cluster, stopped: Collection[str]) -> list[Harm]:
    """Return a harm for each of the `stopped` primitives that could not start again: it is blocked on a standby."""
    places = ((each.resource.xml_id, each.node.name) for each in cluster.strays if each.is_blocked)
    return [
        Harm("service-down", (name,), f"{name} would stop and stay down (it is blocked on {node})", _remedy(name, node))
        for name, node in places
        if name in stopped
    ]


def _remedy(name: str, node: str) -> str:
    return f"fix the cause, make sure that {name} does not run on {node}, and run: ha resource cleanup {name}"
