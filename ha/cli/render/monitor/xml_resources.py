# SPDX-License-Identifier: GPL-2.0-or-later
"""The status of resources as XML, which crm_mon, crm_resource and crm_simulate share."""

from __future__ import annotations

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.xml_text import yes_no
from ha.cli.render.api_form import Addition, ApiForm, installed_form
from ha.cli.render.primitive_text import is_held_by_lost_node, is_pending_recovery
from ha.cli.render.resource_text import shown_replicas
from ha.cli.render.status_style import EVERYTHING, Style, is_listed
from ha.pe.core.kinds.bundle import Bundle
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.view import (
    agent_name,
    disabled,
    role_text,
)


def append_resources(
    parent: Element, cluster: Cluster, style: Style = EVERYTHING, *, only_inactive: bool = False
) -> None:
    listed, form = etree.Element("resources"), installed_form()
    for resource in cluster.resources:
        if is_listed(resource, style) and not (only_inactive and resource.is_active(True)):
            append_resource(listed, resource, style, form)
    append_unless_filtered_out(parent, listed, style)


def append_unless_filtered_out(parent: Element, listed: Element, style: Style) -> None:
    """Append `listed` to `parent`, unless it is empty and the report is filtered by node."""
    if len(listed) or style.nodes is None:
        parent.append(listed)


def _target_role(resource: Resource) -> dict[str, str]:
    """Return the target_role XML attribute, if any. A collection without its own uses that of its first member."""
    role = resource.meta.get("target-role")
    if role is None and resource.children:
        role = resource.children[0].meta.get("target-role")
    return {} if role is None else {"target_role": role}


def append_resource(parent: Element, resource: Resource, style: Style, form: ApiForm) -> None:
    if resource.is_group:
        _group(parent, resource, style, form)
    elif resource.is_clone:
        _clone(parent, resource, style, form)
    elif isinstance(resource, Bundle):
        _bundle(parent, resource, style, form)
    else:
        _primitive(parent, resource, style, form)


def _group(parent: Element, group: Resource, style: Style, form: ApiForm) -> None:
    attributes = {
        "id": group.id,
        "number_resources": str(len(group.children)),
        **_additions(group, style, form),
        "managed": yes_no(group.managed),
        "disabled": yes_no(disabled(group)),
    }
    element = etree.SubElement(parent, "group", attributes)
    for child in filter(style.shows, group.children):
        append_resource(element, child, style, form)


def _clone(parent: Element, clone: Resource, style: Style, form: ApiForm) -> None:
    attributes = {
        "id": clone.id,
        "multi_state": yes_no(clone.promotable),
        "unique": yes_no(clone.unique),
        **_additions(clone, style, form),
        "managed": yes_no(clone.managed),
        "disabled": yes_no(disabled(clone)),
        "failed": yes_no(clone.failed),
        "failure_ignored": yes_no(clone.ignore_failure),
    }
    element = etree.SubElement(parent, "clone", attributes | _target_role(clone))
    for child in filter(style.shows, clone.children):
        append_resource(element, child, style, form)


def _bundle(parent: Element, bundle: Bundle, style: Style, form: ApiForm) -> None:
    attributes = {
        "id": bundle.id,
        "type": next((str(e.tag) for e in bundle.xml if e.get("image")), ""),
        "image": bundle.definition.image or "",
        "unique": yes_no(bundle.unique),
        **_additions(bundle, style, form),
        "managed": yes_no(bundle.managed),
        "failed": yes_no(bundle.failed),
    }
    element = etree.SubElement(parent, "bundle", attributes)
    for replica, parts in shown_replicas(bundle, style):
        listed = etree.SubElement(element, "replica", {"id": str(replica.number)})
        for part in parts:
            append_resource(listed, part, style, form)


def _primitive(parent: Element, resource: Resource, style: Style, form: ApiForm) -> None:
    attributes = {
        "id": resource.printable_id,
        "resource_agent": agent_name(resource),
        "role": role_text(resource),
        **_target_role(resource),
        "active": yes_no(resource.is_active(True)),
        "orphaned": yes_no(resource.removed),
        **({"removed": yes_no(resource.removed)} if form.has(Addition.REMOVED) else {}),
        "blocked": yes_no(resource.blocked),
        **_additions(resource, style, form),
        "managed": yes_no(resource.managed or is_pending_recovery(resource)),
        "failed": yes_no(resource.failed),
        "failure_ignored": yes_no(resource.ignore_failure),
        "nodes_running_on": str(len(resource.active)),
    }
    if resource.pending_action == "monitor":
        attributes["pending"] = "Monitoring"
    if resource.lock_node is not None:
        attributes["locked_to"] = resource.lock_node.name
    element = etree.SubElement(parent, "resource", attributes)
    for node in resource.active:
        cached = yes_no(node.online)
        etree.SubElement(element, "node", {"name": node.name, "id": node.id, "cached": cached})


def _additions(resource: Resource, style: Style, form: ApiForm) -> dict[str, str]:
    """Return the attributes that newer schemas allow for every kind of resource."""
    added = {}
    if form.has(Addition.MAINTENANCE):
        added["maintenance"] = yes_no(resource.maintenance and not is_held_by_lost_node(resource))
    if form.has(Addition.DESCRIPTION) and style.description and (description := resource.xml.get("description")):
        added["description"] = description
    return added
