# SPDX-License-Identifier: GPL-2.0-or-later
"""Which parts of the cluster's state a user under ACLs cannot see. Pure functions.

The scheduler reads a node without an entry as lost, and a resource without a history as stopped. The ACLs may be
hidden too, so whatever lacks its entry in such a user's CIB counts as hidden.
"""

from __future__ import annotations

from msgspec import Struct

from ha.pe.model.cluster import Cluster
from ha.pe.view import present_members, primitives


class HiddenParts(Struct, frozen=True):
    """The defaults describe a user who sees the whole CIB."""

    quorum: bool = False
    """The attributes of <cib>, which also name the DC."""
    options: bool = False
    nodes: tuple[str, ...] = ()
    """The nodes whose state is hidden."""
    resources: frozenset[str] = frozenset()
    """The primitives whose history is hidden on a node where they might run."""


def hidden_parts(cluster: Cluster) -> HiddenParts:
    """Return what is missing in the CIB of a user who may not see all of it."""
    root = cluster.document.root
    states = {state.get("id"): state for state in root.iterfind("status/node_state") if state.get("uname")}
    nodes = tuple(node.name for node in cluster.nodes if node.id not in states and not node.is_remote_kind)
    known = {part.xml_id for part in primitives(cluster.resources)} if cluster.nodes and not nodes else set()
    for node in (each for each in present_members(cluster) if each.id in states):
        entries = states[node.id].iterfind("lrm/lrm_resources/lrm_resource[lrm_rsc_op]")
        known &= {entry.get("id", "").partition(":")[0] for entry in entries}
    if nodes:
        nodes += tuple(node.name for node in cluster.nodes if node.is_remote_kind and node.id not in states)
    return HiddenParts(
        quorum=not root.attrib,
        options=root.find("configuration/crm_config//nvpair") is None,
        nodes=nodes,
        resources=frozenset(part.xml_id for part in primitives(cluster.resources)) - known,
    )
