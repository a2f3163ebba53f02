# SPDX-License-Identifier: GPL-2.0-or-later
"""The status lines of a resource tree: groups, clones and bundles, with their primitives."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cmp_to_key

from ha.cib.language.values import compare_names
from ha.cli.render.primitive_text import code_words, failed_probe, is_internal, primitive_text
from ha.cli.render.status_style import EVERYTHING, Style, is_listed, replica_parts
from ha.lib.escaping import printable
from ha.pe.core.configuration.resources import is_disabled
from ha.pe.core.instances.replicas import Replica
from ha.pe.core.kinds.bundle import Bundle
from ha.pe.core.kinds.clone import Clone
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.node import by_name
from ha.pe.model.roles import Role, parse_role


def resource_lines(resource: Resource, style: Style = EVERYTHING) -> Iterator[str]:
    """Yield the status lines of a resource and of its members, indented."""
    if resource.is_clone or resource.is_bundle:
        yield from _instance_lines(resource, style)
    elif resource.is_group:
        # Stopped members are listed only if the style includes inactive resources.
        members = [c for c in resource.children if style.shows(c) and (style.inactive or c.is_active(False))]
        if members:
            yield f"* {group_title(resource, style.inactive)}{_description(resource, style)}:"
        for child in members:
            for line in resource_lines(child, style):
                yield f"  {line}"
    elif style.detail or not is_internal(resource):
        node = resource.current_node or resource.pending_node
        yield f"* {primitive_text(resource, resource.printable_id, node, style)}"


def _instance_lines(resource: Resource, style: Style) -> Iterator[str]:
    """Yield the status lines of a clone or a bundle, and of its instances."""
    if isinstance(resource, Clone):
        yield from _clone_lines(resource, style)
    elif isinstance(resource, Bundle):
        yield f"* {_bundle_title(resource)}{_description(resource, style)}:"
        for replica, parts in shown_replicas(resource, style):
            if not style.detail and (style.resources is None or resource.id in style.resources):
                yield f"  * {_replica(replica, style)}"
                continue
            is_numbered = len(resource.replicas) > 1
            if is_numbered:
                yield f"  * Replica[{replica.number}]"
            for part in parts:
                text = primitive_text(part, part.printable_id, part.current_node, style)
                yield f"    * {text}" if is_numbered else f"  * {text}"


# Bundles -------------------------------------------------------------------------------------------------------------


def shown_replicas(bundle: Bundle, style: Style) -> Iterator[tuple[Replica, list[Resource]]]:
    """Yield the replicas that pass the style's filters, each with those of its parts that pass."""
    for replica in bundle.replicas:
        assert replica.container is not None
        parts = [part for part in replica_parts(replica) if style.is_named(part)]
        if parts and style.is_placed(replica.container):
            yield replica, parts


def _bundle_title(bundle: Bundle) -> str:
    several = " set" if len(bundle.replicas) > 1 else ""
    unique = " (unique)" if bundle.unique else ""
    special = management(bundle)
    remark = f" ({special[0]})" if special else ""
    return printable(f"Container bundle{several}: {bundle.id} [{bundle.definition.image}]{unique}{remark}")


def _replica(replica: Replica, style: Style) -> str:
    container = replica.container
    assert container is not None
    shown = replica.child or container
    name = (replica.connection or container).printable_id
    if replica.address is not None:
        name += f" ({replica.address})"
    return primitive_text(shown, name, container.current_node, style)


# Clones --------------------------------------------------------------------------------------------------------------


def _clone_title(clone: Clone) -> str:
    remarks = ["promotable"] if clone.promotable else []
    if clone.unique:
        remarks.append("unique")
    if is_disabled(clone):
        remarks.append("disabled")
    return titled(f"Clone Set: {clone.id} [{clone.child_id}]", remarks + management(clone))


def _clone_lines(clone: Clone, style: Style) -> Iterator[str]:
    lines: list[str] = []
    promoted: list[Node] = []
    started: list[Node] = []
    stopped: dict[str, str] = {}
    for child in clone.children:
        if not style.shows(child):
            continue
        if style.detail or _needs_own_line(clone, child, style.pending):
            listed = is_listed(child, style) or clone.unique or child.is_active(False)
            lines.extend(resource_lines(child, style) if listed else ())
        elif not child.is_active(False):
            if not child.removed and style.inactive and not clone.unique:
                stopped[child.id] = "Stopped"
        else:
            place = child.location(current=True)
            assert place is not None
            (promoted if child.state(True) > Role.UNPROMOTED else started).append(place.node)
    if promoted:
        lines.append(f"* Promoted: [ {_names(promoted)} ]")
    if started:
        lines.append(f"* {_started_words(clone)}: [ {_names(started)} ]")
    if style.detail:
        stopped = {}
    elif style.inactive and not clone.unique and clone.clone_max > len(promoted) + len(started):
        stopped = _where_stopped(clone, style)
    by_state: dict[str, list[str]] = {}
    for name, state in stopped.items():
        by_state.setdefault(state, []).append(name)
    for state in sorted(by_state):
        lines.append(printable(f"* {state}: [ {' '.join(sorted(by_state[state], key=cmp_to_key(compare_names)))} ]"))
    if lines or style.inactive:
        yield f"* {_clone_title(clone)}{_description(clone, style)}:"
    for line in lines:
        yield f"  {line}"


def _needs_own_line(clone: Clone, child: Resource, pending: bool) -> bool:
    """Return True if a clone instance needs its own line, instead of an entry in a list of nodes."""
    active = child.is_active(False)
    if clone.unique:
        return active or not clone.removed
    if pending and child.pending_action is not None:
        return True
    if not active:
        return False
    if child.any_within("removed") or not child.all_within("managed") or child.any_within("failed"):
        return True
    place = child.location(current=True) if child.is_active(True) else None
    return place is None or (not place.node.online and place.node.unclean)


def _names(nodes: list[Node]) -> str:
    return printable(" ".join(node.name for node in sorted(nodes, key=by_name)))


def _configured_role(clone: Clone) -> Role:
    role = clone.meta.get("target-role")
    if role is None and clone.children:
        role = clone.children[0].meta.get("target-role")
    return parse_role(role)


def _started_words(clone: Clone) -> str:
    if not clone.promotable:
        return "Started"
    return "Unpromoted (target-role)" if _configured_role(clone) is Role.UNPROMOTED else "Unpromoted"


def _where_stopped(clone: Clone, style: Style) -> dict[str, str]:
    """Return the state to show, by node name, for each allowed node that runs no instance of the clone."""
    candidates = [entry.node for entry in clone.allowed.values()] or list(clone.probed.values())
    state = "Stopped (disabled)" if _configured_role(clone) is Role.STOPPED else "Stopped"
    active = {id(node) for node in clone.active}
    found: dict[str, str] = {}
    for node in sorted(candidates, key=by_name):
        if id(node) not in active and style.shows_node(node):
            code = failed_probe(clone, node.name)
            found[node.name] = state if code is None else f"Stopped ({code_words(code)})"
    return found


# Groups, and what other collections share ----------------------------------------------------------------------------


def titled(title: str, remarks: list[str]) -> str:
    return printable(f"{title} ({', '.join(remarks)})" if remarks else title)


def _description(resource: Resource, style: Style) -> str:
    description = resource.xml.get("description") if style.description else None
    return printable(f" ({description})") if description else ""


def management(resource: Resource) -> list[str]:
    return ["maintenance"] if resource.maintenance else [] if resource.managed else ["unmanaged"]


def group_title(group: Resource, inactive: bool) -> str:
    remarks: list[str] = []
    if not inactive and group.is_active(False):
        idle = sum(not child.is_active(True) for child in group.children)
        if idle:
            remarks.append(f"{idle} member{'' if idle == 1 else 's'} inactive")
    if is_disabled(group):
        remarks.append("disabled")
    kind = str(group.xml.tag).capitalize()
    return titled(f"Resource {kind}: {group.id}", remarks + management(group))
