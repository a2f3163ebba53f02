# SPDX-License-Identifier: GPL-2.0-or-later
"""The node and resource lists as text, in the exact format that clients of Pacemaker's tools parse.

Every line starts with a bullet, and a nested list is indented by two spaces.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.cli.render.resource_text import resource_lines
from ha.cli.render.status_style import EVERYTHING, Style, is_listed, parts_of
from ha.lib.escaping import printable
from ha.pe.core.configuration.resources import is_disabled
from ha.pe.core.placement.health import health_grade
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE
from ha.pe.model.roles import Role
from ha.pe.view import is_in_maintenance, is_there


def status_lines(cluster: Cluster, *, pending: bool = True) -> Iterator[str]:
    """Yield the node list, followed by the full resource list."""
    style = Style(pending=pending)
    if cluster.nodes:
        yield "* Node List:"
        for line in node_lines(cluster):
            yield f"  {line}"
        yield ""
    yield "* Full List of Resources:"
    lines = [
        line for resource in cluster.resources if is_listed(resource, style) for line in resource_lines(resource, style)
    ]
    if not lines:
        yield "  * No resources"
    for line in lines:
        yield f"  {line}"


# Nodes ---------------------------------------------------------------------------------------------------------------


def node_lines(cluster: Cluster, style: Style = EVERYTHING) -> Iterator[str]:
    """Yield a line for each node in a special state, such as standby, and then the other nodes grouped by state."""
    plain: dict[str, list[str]] = {
        "Online": [], "OFFLINE": [], "RemoteOnline": [], "RemoteOFFLINE": [], "GuestOnline": [], "": [],
    }  # fmt: skip
    for node in filter(style.shows_node, cluster.nodes):
        if style.detail or _has_special_state(cluster, node):
            yield f"* {node_text(cluster, node, detail=style.detail)}"
        elif is_there(node):
            title = "GuestOnline" if node.is_guest else "RemoteOnline" if node.is_remote_kind else "Online"
            plain[title].append(node.name)
        else:
            # An offline guest node is not listed; its resource shows that it is stopped.
            title = "RemoteOFFLINE" if node.is_remote else "" if node.is_guest else "OFFLINE"
            plain[title].append(node.name)
    for title, names in plain.items():
        if title and names:
            yield printable(f"* {title}: [ {' '.join(names)} ]")


def node_text(cluster: Cluster, node: Node, *, detail: bool = False) -> str:
    """Return one node's status line: its kind, name, state and health."""
    features = ""
    if detail and node.online and not node.is_remote_kind:
        features = f", feature set {printable(feature_set(node))}"
    return f"{_node_kind(node)} {node_label(node, detail=detail)}: {node_state(node)}{features}{_health(cluster, node)}"


def node_label(node: Node, *, detail: bool = False) -> str:
    """Return the node's name. With `detail`, add its id if that differs, and the host of a guest node."""
    name = node.name
    if detail and node.remote is not None and node.remote.launcher is not None:
        host = node.remote.launcher.current_node
        name += f"@{'' if host is None else host.name}"
    return printable(f"{name} ({node.id})" if detail and node.id != node.name else name)


def feature_set(node: Node) -> str:
    return node.attributes.get(FEATURE_SET_ATTRIBUTE, "<3.15.1")


def node_state(node: Node) -> str:
    """Return a node's state as crm_mon shows it, such as "online" or "UNCLEAN (offline)"."""
    if node.is_unreachable:
        if is_in_maintenance(node):
            return "OFFLINE (maintenance)"
        return "OFFLINE (pending recovery)" if node.awaited else "OFFLINE"
    is_online = is_there(node)
    if node.unclean:
        return f"UNCLEAN ({'online' if is_online else 'pending' if node.pending else 'offline'})"
    if node.pending:
        return "pending"
    if node.fail_standby and is_online:
        return "standby (on-fail)"
    if node.standby:
        if not is_online:
            return "OFFLINE (standby)"
        return "standby (with active resources)" if node.running else "standby"
    if node.maintenance:
        return "maintenance" if is_online else "OFFLINE (maintenance)"
    return "online" if is_online else "OFFLINE"


def _has_special_state(cluster: Cluster, node: Node) -> bool:
    special = node.unclean or node.pending or (node.fail_standby and node.online)
    return special or node.standby or node.maintenance or health_grade(cluster, node) <= 0


def _node_kind(node: Node) -> str:
    return "GuestNode" if node.is_guest else "RemoteNode" if node.is_remote_kind else "Node"


def _health(cluster: Cluster, node: Node) -> str:
    health = health_grade(cluster, node)
    return " (health is RED)" if health < 0 else " (health is YELLOW)" if health == 0 else ""


# Counts --------------------------------------------------------------------------------------------------------------


def resource_counts(cluster: Cluster) -> tuple[int, int, int]:
    """Return the numbers of (all, disabled, blocked) resource instances."""
    counted = [
        resource
        for top in cluster.resources
        for resource in _instances(top)
        if not resource.removed or resource.orig_role > Role.STOPPED
    ]
    return len(counted), sum(is_disabled(r) for r in counted), sum(r.blocked for r in counted)


def _instances(resource: Resource) -> Iterator[Resource]:
    if resource.is_bundle or resource.children:
        for part in parts_of(resource):
            yield from _instances(part)
    else:
        yield resource
