# SPDX-License-Identifier: GPL-2.0-or-later
"""Records where a resource is active, and applies its multiple-active policy if it is active on several nodes."""

from __future__ import annotations

from ha.cib.language.scores import INFINITY
from ha.pe.core.placement.node_scores import add_node_score, replace_by_ban
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.enums import MultiplyActive
from ha.pe.model.resource import active_nodes
from ha.pe.model.roles import Role


def add_running(resource: Resource, node: Node, failed: bool) -> None:
    """Record that the resource, and every resource that contains it, is active on the node."""
    if node in resource.active:
        return
    resource.active.append(node)
    if resource.is_primitive:
        node.running.append(resource)
        _add_priority(resource, node, failed)
        if node.maintenance:
            resource.managed = False
            resource.maintenance = True
    parent = resource.parent
    if not resource.managed:
        add_node_score(resource, node, INFINITY, "not managed")
        while parent is not None:
            parent.active.append(node)
            parent = parent.parent
        return
    if _is_multiply_active(resource):
        _apply_policy(resource)
    if parent is not None:
        add_running(parent, node, False)


def _add_priority(resource: Resource, node: Node, failed: bool) -> None:
    if resource.priority == 0 or failed:
        return
    priority = resource.priority + (1 if resource.orig_role is Role.PROMOTED else 0)
    node.priority += priority
    if node.remote is not None and node.remote.launcher is not None:
        for host in node.remote.launcher.active:
            host.priority += priority


def _is_multiply_active(resource: Resource) -> bool:
    if not resource.is_primitive:
        return False
    _, total, clean = active_nodes(resource)
    return (total if resource.needs_fencing else clean) > 1


def _must_stop_after_partition(resource: Resource) -> bool:
    """Return True if this partition has lost contact with other nodes and must stop everything.

    multiple-active=block is then ignored, because the other partition relies on the stops. This is an extension.
    """
    return any(node.is_in_other_partition for node in resource.cluster.nodes)


def _apply_policy(resource: Resource) -> None:
    if resource.multiply_active is MultiplyActive.STOP:
        replace_by_ban(resource, "multiple-active=stop_only")
    elif resource.multiply_active is MultiplyActive.BLOCK and not _must_stop_after_partition(resource):
        resource.managed = False
        resource.blocked = True
        parent = resource.parent
        if (
            parent is not None
            and (parent.is_group or parent.is_bundle)
            and (parent.multiply_active is MultiplyActive.BLOCK)
        ):
            for member in parent.children:
                member.managed = False
                member.blocked = True
