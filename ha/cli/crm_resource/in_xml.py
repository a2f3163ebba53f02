# SPDX-License-Identifier: GPL-2.0-or-later
"""What crm_resource tells, as elements for programs: those of its looks that have a form in Pacemaker's schema."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping

from lxml import etree

from ha.cib.language import scores
from ha.cib.language.element import children
from ha.cli.crm_resource import agents
from ha.cli.crm_resource.listing import definition_text, entries_of, execution_words
from ha.cli.crm_resource.parameters import definition, value_of
from ha.cli.crm_resource.relations import outermost, ties_of
from ha.cli.crm_resource.session import OrderError, Session
from ha.cli.exit_codes import Exit
from ha.cli.output.xml_text import yes_no
from ha.cli.source.cluster import agent_name, moment, primitives, promoted_nodes, running_nodes
from ha.pe.core.configuration.resources import target_role
from ha.pe.model.resource import Resource
from ha.pe.model.roles import Role


def _element(
    tag: str, attributes: Mapping[str, str], children: Iterable[etree._Element | tuple[str, str]] = ()
) -> etree._Element:
    """`children` are elements, or (tag, text)."""
    element = etree.Element(tag, dict(attributes))
    for child in children:
        if isinstance(child, tuple):
            etree.SubElement(element, child[0]).text = child[1]
        else:
            element.append(child)
    return element


def _list(name: str, items: Iterable[tuple[dict[str, str], str]]) -> etree._Element:
    found = []
    for attributes, text in items:
        item = etree.Element("item", attributes)
        item.text = text
        found.append(item)
    return _element("list", {"name": name, "count": str(len(found))}, found)


def _resources(session: Session) -> etree._Element:
    from ha.cli.crm_mon.xml_report import append_resources

    parent = etree.Element("parent")
    append_resources(parent, session.cluster)
    return parent[0]


def _names(session: Session) -> etree._Element:
    return _list("resource names", (({"name": "resource"}, each.id) for each in primitives(session.cluster.resources)))


def _places(session: Session) -> etree._Element:
    resource = session.resource()
    promoted = promoted_nodes(resource)
    element = etree.Element("nodes", resource=str(session.options.resource))
    for node in running_nodes(resource):
        etree.SubElement(element, "node", {"state": "promoted"} if node in promoted else {}).text = node
    return element


def _definition(session: Session) -> etree._Element:
    from ha.cli.crm_mon.xml_report import append_resource

    resource = session.resource()
    element = etree.Element("resource_config")
    append_resource(element, resource)
    source = resource.orig_xml if session.options.query_xml_raw else resource.xml
    etree.SubElement(element, "xml").text = etree.CDATA(definition_text(source))
    return element


def _operations(session: Session) -> etree._Element:
    return _element("operations", {}, _each_operation(session))


def _each_operation(session: Session) -> Iterator[etree._Element]:
    for node, entry in entries_of(session):
        known = session.cluster.find(str(entry.get("id")))
        for done in children(entry, "lrm_rsc_op"):
            attributes = {
                "op": done.get("operation_key"), "node": node, "call": done.get("call-id"), "rc": done.get("rc-code"),
                "status": execution_words(done.get("op-status")), "rsc": entry.get("id"),
                "agent": agent_name(known) if known is not None else None,
                "last-rc-change": moment(done.get("last-rc-change")) or None, "exec-time": done.get("exec-time"),
            }  # fmt: skip
            yield _element("operation", {name: str(value) for name, value in attributes.items() if value is not None})


def _constraints(session: Session) -> etree._Element:
    from ha.pe.core.constraints.section import read_constraints

    resource = outermost(session.resource())
    read_constraints(session.cluster)
    recursive = session.options.recursive or session.options.stack
    found = [*_locations(resource)]
    for followers in (True, False):
        found += _tied(resource, followers=followers, recursive=recursive, above=(resource,))
    return _element("constraints", {}, found)


def _locations(resource: Resource) -> Iterator[etree._Element]:
    for location in reversed(resource.locations):
        for at in location.candidates:
            given = {"node": at.node.name, "rsc": resource.id, "id": location.id, "score": scores.readable(at.score)}
            yield _element("rsc_location", given)


def _tied(
    resource: Resource, *, followers: bool, recursive: bool, above: tuple[Resource, ...]
) -> Iterator[etree._Element]:
    """As the text has it (`relations`), without its levels."""
    for tie, other in ties_of(resource, followers=followers):
        ends = {"id": tie.id, "rsc": tie.dependent.id, "with-rsc": tie.primary.id}
        roles = {"rsc-role": tie.dependent_role, "with-rsc-role": tie.primary_role}
        named = {name: role.text for name, role in roles.items() if role is not Role.UNKNOWN}
        yield _element("rsc_colocation", {**ends, "score": scores.readable(tie.score), **named})
        if other not in above:
            yield from _locations(other)
            if recursive:
                yield from _tied(other, followers=followers, recursive=True, above=(*above, other))


def _reason(session: Session) -> etree._Element:
    """What keeps resources from where they would otherwise be; the text of --why tells more."""
    node = session.require_node(session.options.node) if session.options.node else None
    if session.options.resource:
        resource = session.resource()
        places = running_nodes(resource)
        if node is None:
            return _element("reason", {"running": yes_no(bool(places))}, [_check(resource)])
        return _element("reason", {"running_on": node} if node in places else {}, [_check(resource)])
    listed = []
    for resource in session.cluster.resources:
        places = running_nodes(resource)
        if node is None or node in places:
            given = {"id": resource.id, "running": yes_no(bool(places)), **({"host": node} if node else {})}
            listed.append(_element("resource", given, [_check(resource)]))
    return _element("reason", {}, [_element("resources", {}, listed)])


def _check(resource: Resource) -> etree._Element:
    resource = outermost(resource)
    role = target_role(resource)
    given = {"id": resource.id}
    if role is Role.STOPPED:
        given["remain_stopped"] = "true"
    elif role is Role.UNPROMOTED:
        given["promotable"] = "false"
    if not resource.managed:
        given["unmanaged"] = "true"
    if resource.lock_node is not None:
        given["locked-to"] = resource.lock_node.name
    return _element("check", given)


def _standards(session: Session) -> etree._Element:
    return _list("standards", (({}, name) for name in agents.STANDARDS))


def _providers(session: Session) -> etree._Element:
    return _element("providers", {"standard": "ocf"}, [("provider", name) for name in agents.ocf_providers(session)])


def _alternatives(session: Session) -> etree._Element:
    found = agents.alternatives(session)
    return _element("providers", {"for": session.options.list_ocf_alternatives}, [("provider", name) for name in found])


def _agents(session: Session) -> etree._Element:
    standard, _, provider = session.options.list_agents.partition(":")
    given = {"standard": standard} | ({"provider": provider} if provider else {})
    return _element("agents", given, [("agent", name) for name in agents.of_class(session)])


def _metadata(session: Session) -> etree._Element:
    element = etree.Element("metadata")
    element.text = etree.CDATA(agents.metadata(session))
    return element


def _property(session: Session) -> etree._Element:
    name = session.options.get_property
    value = definition(session).get(name)
    if value is None:
        raise OrderError(Exit.OK, f"Attribute '{name}' not found for '{session.options.resource}'")
    return _list("properties", [({"name": name}, str(value))])


def _parameter(session: Session) -> etree._Element:
    name = session.options.get_parameter
    value = value_of(session)
    if value is None:
        raise OrderError(Exit.OK, f"Attribute '{name}' not found for '{session.options.resource}'")
    return _list("attributes", [({"name": name}, value)])


FORMS: dict[str, Callable[[Session], etree._Element]] = {
    "list": _resources, "list_raw": _names, "list_cts": _names, "locate": _places, "query_xml": _definition,
    "query_xml_raw": _definition, "list_operations": _operations, "list_all_operations": _operations,
    "constraints": _constraints, "stack": _constraints, "why": _reason, "list_standards": _standards,
    "list_ocf_providers": _providers, "list_ocf_alternatives": _alternatives, "list_agents": _agents,
    "get_parameter": _parameter, "get_property": _property, "show_metadata": _metadata,
}  # fmt: skip
"""Order -> the element that answers it."""
