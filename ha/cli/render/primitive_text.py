# SPDX-License-Identifier: GPL-2.0-or-later
"""The status line of one primitive resource, in the form that clients of Pacemaker's tools parse."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.history import split_key
from ha.cib.language.node_names import is_same_node
from ha.cib.language.values import integer, is_true
from ha.cli.render.status_style import EVERYTHING, Style
from ha.client.exit_codes import words
from ha.lib.escaping import printable
from ha.pe.core.kinds.clone import Clone
from ha.pe.core.status.history_facts import masks_probe_failure
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.roles import Role, parse_role
from ha.pe.view import displayed_role, is_in_maintenance

_PENDING_STATES = {
    "start": "Starting", "stop": "Stopping", "migrate_to": "Migrating", "migrate_from": "Migrating",
    "promote": "Promoting", "demote": "Demoting",
}  # fmt: skip
_AGENT_WORDS = {
    4: "Insufficient privileges", 6: "Not configured", 8: "Promoted", 9: "Failed in promoted role",
    190: "Service is active but might fail soon", 191: "Service is promoted but might fail soon",
}  # fmt: skip
"""Descriptions of the exit codes that have a special meaning for resource agents."""
_WITH_PROVIDER = ("ocf",)


def is_internal(resource: Resource) -> bool:
    """Return True for a resource that the cluster created itself, such as the connection to a guest node."""
    return resource.meta.get("internal_rsc") == "true"


def primitive_text(resource: Resource, name: str, node: Node | None, style: Style = EVERYTHING) -> str:
    """Return a primitive's status line: its name, agent, role, node, and flags such as "unmanaged"."""
    if not style.places:
        node = None
    elif node is None:
        node = resource.lock_node
    several = len(resource.active) > 1
    if several:
        node = None
    orphaned = " ORPHANED" if resource.removed else ""
    text = f"{orphaned} {_role_words(resource, style.pending)}"
    if node is not None:
        text += f" {node.name}"
    if displayed_role(resource) is Role.STOPPED:
        probed = failed_probe(resource, node.name if node is not None else None)
        if probed is not None:
            text += f" ({code_words(probed)}) "
    flags = list(_flag_words(resource, node, style.pending))
    if flags:
        text += f" ({', '.join(flags)})"
    if (several or style.description or not style.places) and (description := resource.xml.get("description")):
        text += f" ({description})"
    if several and style.places:
        text += f" [ {' '.join(node.name for node in resource.active)} ]"
    return "\t".join(map(printable, (name, f"({agent_of(resource)}):", text)))


def agent_of(resource: Resource) -> str:
    standard, kind = resource.xml.get("class"), resource.xml.get("type")
    provider = resource.xml.get("provider") if standard in _WITH_PROVIDER else None
    return f"{standard}:{provider}:{kind}" if provider else f"{standard}:{kind}"


def _role_words(resource: Resource, pending: bool) -> str:
    role = displayed_role(resource)
    if resource.failed:
        return f"FAILED {role.text}" if role > Role.UNPROMOTED else "FAILED"
    in_flight = _PENDING_STATES.get(resource.pending_action or "") if pending else None
    return in_flight or role.text


def _flag_words(resource: Resource, node: Node | None, pending: bool) -> Iterator[str]:
    if node is not None and not node.online and node.unclean:
        yield "UNCLEAN"
    if node is not None and node is resource.lock_node:
        yield "LOCKED"
    if pending and resource.pending_action == "monitor":
        yield "Monitoring"
    target = resource.meta.get("target-role")
    wanted = parse_role(target)
    if wanted is Role.STOPPED:
        yield "disabled"
    elif wanted is Role.UNPROMOTED and resource.top.promotable:
        yield f"target-role:{target}"
    if resource.blocked:
        yield "blocked"
    elif is_pending_recovery(resource):
        yield "pending recovery"
    elif resource.maintenance:
        yield "unmanaged" if is_held_by_lost_node(resource) else "maintenance"
    elif not resource.managed:
        yield "unmanaged"
    if resource.ignore_failure:
        yield "failure ignored"


def is_pending_recovery(resource: Resource) -> bool:
    """Return True if the scheduler leaves a managed resource alone only because its node is unreachable."""
    managed = resource.meta.get("is-managed", "default")
    return is_held_by_lost_node(resource) and (managed.lower() == "default" or is_true(managed))


def is_held_by_lost_node(resource: Resource) -> bool:
    if resource.cluster.in_maintenance or is_true(resource.meta.get("maintenance")):
        return False
    return any(node.awaited for node in resource.active) and not any(map(is_in_maintenance, resource.active))


def failed_probe(resource: Resource, node_name: str | None) -> int | None:
    """Return the exit code of a probe that found the resource unable to run on a node, or None if there is none.

    If `node_name` is None, a probe on any node counts.
    """
    id = resource.id
    if isinstance(resource.top, Clone):
        id = resource.top.child_id
    for failure in resource.cluster.failed:
        element = failure.element
        probed_on = element.get("on_node")
        is_wanted = probed_on is not None and (node_name is None or is_same_node(node_name, probed_on))
        if is_wanted and masks_probe_failure(element):
            parts = split_key(failure.key)
            if parts is not None and parts[0] == id:
                return integer(element.get("rc-code")) or 0
    return None


def code_words(code: int) -> str:
    """Return the description of a resource agent's exit code."""
    return _AGENT_WORDS.get(code) or words(code)
