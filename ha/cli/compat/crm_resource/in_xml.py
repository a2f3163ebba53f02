# SPDX-License-Identifier: GPL-2.0-or-later
"""The XML output of crm_resource's queries, in the form of Pacemaker's API schema."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping

from lxml import etree

from ha.cib.language import scores
from ha.cib.language.values import integer
from ha.cib.language.xml_text import yes_no
from ha.cli.compat.crm_resource import agents
from ha.cli.compat.crm_resource.listing import definition_text, entries_of, operations_of, places
from ha.cli.compat.crm_resource.parameters import definition, value_of
from ha.cli.compat.crm_resource.relations import subject
from ha.cli.compat.crm_resource.session import CommandError, Session
from ha.cli.render import option_lists
from ha.cli.render.api_form import installed_form
from ha.cli.render.monitor.xml_resources import append_resource, append_resources
from ha.cli.render.operation_words import status_words
from ha.cli.render.primitive_text import is_pending_recovery
from ha.cli.render.status_style import EVERYTHING, Style
from ha.client.exit_codes import Exit
from ha.pe.core.configuration.resources import target_role
from ha.pe.core.constraints.section import read_constraints
from ha.pe.core.placement.health import health_grade
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role
from ha.pe.view import moment, primitives, running_nodes


def _element(tag: str, attributes: Mapping[str, str], children: Iterable[etree._Element] = ()) -> etree._Element:
    element = etree.Element(tag, dict(attributes))
    element.extend(list(children))
    return element


def _text(tag: str, text: str, attributes: dict[str, str] | None = None) -> etree._Element:
    element = etree.Element(tag, attributes)
    element.text = text
    return element


def _list(name: str, items: Iterable[tuple[dict[str, str], str]]) -> etree._Element:
    found = [_text("item", text, attributes) for attributes, text in items]
    return _element("list", {"name": name, "count": str(len(found))}, found)


def _resources(session: Session) -> etree._Element:
    parent = etree.Element("parent")
    append_resources(parent, session.cluster, Style(description=True))
    return parent[0]


def _names(session: Session) -> etree._Element:
    return _list("resource names", (({"name": "resource"}, each.id) for each in primitives(session.cluster.resources)))


def _places(session: Session) -> etree._Element:
    nodes = [_text("node", node, {"state": "promoted"} if promoted else {}) for node, promoted in places(session)]
    return _element("nodes", {"resource": str(session.options.resource)}, nodes)


def _definition(session: Session) -> etree._Element:
    resource = session.resource()
    element = etree.Element("resource_config")
    append_resource(element, resource, EVERYTHING, installed_form())
    etree.SubElement(element, "xml").text = etree.CDATA(definition_text(session))
    return element


def _operations(session: Session) -> etree._Element:
    listed, form = etree.Element("operations"), installed_form()
    for node, entry in entries_of(session):
        known = session.cluster.find(str(entry.get("id")))
        for done in operations_of(session, entry):
            attributes = {
                "op": done.get("operation_key") or done.get("id"), "node": node, "call": done.get("call-id"),
                "rc": done.get("rc-code"), "status": status_words(integer(done.get("op-status")), form, "UNKNOWN!"),
                "rsc": entry.get("id"), "agent": _agent(entry if known is None else known.xml),
            }  # fmt: skip
            changed = moment(done.get("last-rc-change"))
            if changed or "exec-time" in done.attrib:  # the schema requires both or neither
                attributes |= {"last-rc-change": changed, "exec-time": done.get("exec-time", "0")}
            etree.SubElement(listed, "operation", {key: text for key, text in attributes.items() if text is not None})
    return listed


def _agent(definition: etree._Element) -> str:
    """Return CLASS:PROVIDER:TYPE, keeping the colon for an empty provider, as in `lsb::exim`."""
    return ":".join(definition.get(name) or "" for name in ("class", "provider", "type"))


def _constraints(session: Session) -> etree._Element:
    resource = subject(session)
    read_constraints(session.cluster)
    recursive = session.options.recursive or session.options.stack
    found = [*_locations(resource)]
    for followers in (True, False):
        found += _colocations(resource, followers=followers, recursive=recursive, above=(resource,))
    return _element("constraints", {}, found)


def _locations(resource: Resource) -> Iterator[etree._Element]:
    for location in reversed(resource.locations):
        for at in location.candidates:
            given = {"node": at.node.name, "rsc": resource.id, "id": location.id, "score": scores.readable(at.score)}
            yield _element("rsc_location", given)


def _colocations(
    resource: Resource, *, followers: bool, recursive: bool, above: tuple[Resource, ...]
) -> Iterator[etree._Element]:
    """Yield elements for a resource's own colocations. Unlike the text output, those of its members are left out."""
    for colocation in resource.with_this if followers else resource.this_with:
        other = colocation.dependent if followers else colocation.primary
        ends = {"id": colocation.id, "rsc": colocation.dependent.id, "with-rsc": colocation.primary.id}
        roles = {"rsc-role": colocation.dependent_role, "with-rsc-role": colocation.primary_role}
        named = {name: role.text for name, role in roles.items() if role is not Role.UNKNOWN}
        named["node-attribute"] = colocation.node_attribute
        yield _element("rsc_colocation", {**ends, "score": scores.readable(colocation.score), **named})
        if other not in above:
            yield from _locations(other)
            if recursive:
                yield from _colocations(other, followers=followers, recursive=True, above=(*above, other))


def _reason(session: Session) -> etree._Element:
    """Return the <reason> element of --why: whether resources run, and what blocks them. The text form has more."""
    node = session.cluster.node(session.editor.node(session.options.node)) if session.options.node else None
    if session.options.resource:
        resource = session.resource()
        here = running_nodes(resource)
        if node is None:
            return _element("reason", {"running": yes_no(bool(here))}, [_check(resource, node)])
        return _element("reason", {"running_on": node.name} if node.name in here else {}, [_check(resource, node)])
    listed = []
    for resource in session.cluster.resources if node is None else node.running:
        given = {"id": resource.id, "running": yes_no(bool(running_nodes(resource)))}
        listed.append(_element("resource", given | ({"host": node.name} if node else {}), [_check(resource, node)]))
    return _element("reason", {}, [_element("resources", {}, listed)])


def _check(resource: Resource, node: Node | None) -> etree._Element:
    role = target_role(resource)
    given = {"id": resource.top.id}
    if role is Role.STOPPED:
        given["remain_stopped"] = "true"
    elif role is Role.UNPROMOTED:
        given["promotable"] = "false"
    if not resource.managed and not is_pending_recovery(resource):
        given["unmanaged"] = "true"
    if resource.lock_node is not None:
        given["locked-to"] = resource.lock_node.name
    nodes = [node] if node is not None else [each.node for each in resource.allowed.values()]
    if nodes and all(_is_unhealthy(resource.cluster, each) for each in nodes):
        given["unhealthy"] = "true"
    return _element("check", given)


def _is_unhealthy(cluster: Cluster, node: Node) -> bool:
    """Return True if the node's health alone keeps resources away from it."""
    lowest_allowed = {"migrate-on-red": 0, "only-green": 1}.get(cluster.options.node_health_strategy)
    return lowest_allowed is not None and health_grade(cluster, node) < lowest_allowed


def _standards(session: Session) -> etree._Element:
    return _list("standards", (({}, name) for name in agents.STANDARDS))


def _providers(session: Session) -> etree._Element:
    found = [_text("provider", name) for name in agents.ocf_providers(session)]
    return _element("providers", {"standard": "ocf"}, found)


def _alternatives(session: Session) -> etree._Element:
    found = [_text("provider", name) for name in agents.alternatives(session)]
    return _element("providers", {"for": session.options.list_ocf_alternatives}, found)


def _agents(session: Session) -> etree._Element:
    standard, _, provider = session.options.list_agents.partition(":")
    given = {"standard": standard} | ({"provider": provider} if provider else {})
    return _element("agents", given, [_text("agent", name) for name in agents.of_class(session)])


def _metadata(session: Session) -> etree._Element:
    element = etree.Element("metadata")
    element.text = etree.CDATA(agents.metadata(session))
    return element


def _options(session: Session) -> etree._Element:
    return option_lists.as_element(session.options.list_options)


def _property(session: Session) -> etree._Element:
    name = session.options.get_property
    return _value(session, "properties", name, definition(session).get(name))


def _parameter(session: Session) -> etree._Element:
    return _value(session, "attributes", session.options.get_parameter, value_of(session))


def _value(session: Session, title: str, name: str, value: str | None) -> etree._Element:
    if value is None:
        raise CommandError(Exit.OK, f"Attribute '{name}' not found for '{session.options.resource}'")
    return _list(title, [({"name": name}, value)])


FORMS: dict[str, Callable[[Session], etree._Element]] = {
    "list": _resources, "list_raw": _names, "list_cts": _names, "locate": _places, "query_xml": _definition,
    "query_xml_raw": _definition, "list_operations": _operations, "list_all_operations": _operations,
    "constraints": _constraints, "stack": _constraints, "why": _reason, "list_standards": _standards,
    "list_ocf_providers": _providers, "list_ocf_alternatives": _alternatives, "list_agents": _agents,
    "get_parameter": _parameter, "get_property": _property, "show_metadata": _metadata, "list_options": _options,
}  # fmt: skip
"""Command -> the function that builds its XML result."""
