# SPDX-License-Identifier: GPL-2.0-or-later
"""Instance attributes, meta-attributes and utilization of a resource."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING

from ha.cib.language.element import Element, children
from ha.cib.language.xml_text import quoteattr
from ha.cli.compat.crm_resource.session import OrderError, Session, tell
from ha.client.exit_codes import Exit

if TYPE_CHECKING:
    from ha.pe.model.resource import Resource

NAME = re.compile(r"[A-Za-z_][\w.-]{0,255}")
BLOCKS = {"instance": "instance_attributes", "meta": "meta_attributes", "utilization": "utilization"}


def block_tag(session: Session) -> str:
    """The element that --meta, --utilization or neither mean."""
    if session.options.meta:
        return BLOCKS["meta"]
    return BLOCKS["utilization"] if session.options.utilization else BLOCKS["instance"]


def definition(session: Session) -> Element:
    """The element that defines the resource. Instances of a clone are defined by its child."""
    return session.resource().orig_xml


def find_pair(element: Element, tag: str, name: str) -> Element | None:
    """The first nvpair of that name in any block of the kind."""
    pairs = (pair for block in children(element, tag) for pair in children(block, "nvpair"))
    return next((pair for pair in pairs if pair.get("name") == name), None)


def _blocks(session: Session, element: Element, tag: str) -> list[Element]:
    """Return the resource's own sets, limited by --set-name. A set with an id-ref is another resource's."""
    wanted = session.options.set_name
    return [block for block in children(element, tag) if block.get("id") and wanted in (None, block.get("id"))]


def _find_in(session: Session, element: Element, tag: str, name: str) -> tuple[Element | None, Element | None]:
    """Return the first nvpair of that name that fits --set-name and --nvpair, after its set."""
    for block in _blocks(session, element, tag):
        for pair in children(block, "nvpair"):
            if pair.get("name") == name and session.options.nvpair in (None, pair.get("id")):
                return block, pair
    return None, None


def get_parameter(session: Session) -> int:
    """--get-parameter: the value alone; nothing, and no error, when it is not set."""
    value = value_of(session)
    if value is None:
        tell(f"Attribute '{session.options.get_parameter}' not found for '{session.options.resource}'")
        return Exit.OK
    print(value)
    return Exit.OK


def value_of(session: Session) -> str | None:
    """Return the value in effect for --get-parameter, which may come from a group or clone, or depend on a rule.

    An agent asks for `notify` of its primitive, for example, and the clone around it has it.
    """
    name, resource = session.options.get_parameter, session.resource()
    if session.options.meta:
        return resource.meta.get(name)
    if session.options.utilization:
        pair = find_pair(resource.xml, BLOCKS["utilization"], name)
        return None if pair is None else str(pair.get("value"))
    from ha.pe.core.configuration.operations import parameters
    from ha.pe.model.node import Candidate

    nodes = list(resource.active)
    return parameters(resource, Candidate(nodes[0], 0) if len(nodes) == 1 else None).get(name)


def set_parameter(session: Session) -> int:
    """--set-parameter with --parameter-value."""
    options, tag, resource = session.options, block_tag(session), session.resource()
    name, value = options.set_parameter, options.parameter_value
    if value is None:
        raise OrderError(Exit.USAGE, "--set-parameter needs --parameter-value")
    if tag == BLOCKS["instance"] and not options.force:
        _refuse_meta_name(resource, name)
    holders = _holders(session, resource, name)
    if options.set_name or options.nvpair:
        holders = holders[-1:]  # an id can be used once
    elif options.recursive and options.meta:
        holders += [each for other in _dependents(session, resource) for each in _holders(session, other, name)]
    for element in {each.get("id"): each for each in holders}.values():
        block_id, pair_id = set_value(session, element, tag, name, value)
        session.inform(f"Set '{element.get('id')}' option: id={pair_id} set={block_id} name={name} value={value}")
    return Exit.OK


def _refuse_meta_name(resource: Resource, name: str) -> None:
    """A parameter named like one of the meta-attributes has no effect on the cluster: --meta was forgotten."""
    pair = find_pair(resource.outermost.orig_xml, BLOCKS["meta"], name)
    if pair is not None:
        raise OrderError(
            Exit.MULTIPLE,
            f"{resource.outermost.id} has a meta-attribute {name!r} (id={pair.get('id')}): "
            "add --meta to change it, or --force to set a parameter of the same name",
        )


def _holders(session: Session, resource: Resource, name: str) -> list[Element]:
    """Return the definitions in which an attribute must change for the change to take effect.

    A member's meta-attribute overrides that of its group or clone, so members that have it are included, before the
    resource itself. A cloned resource without a value of its own has it set on the clone. --force turns this off.
    """

    def has_it(element: Element) -> bool:
        return _find_in(session, element, BLOCKS["meta"], name)[1] is not None

    own, parent = resource.orig_xml, resource.parent
    if not session.options.meta or session.options.force or resource.outermost.is_bundle:
        return [own]
    if parent is not None and parent.is_clone and resource.is_primitive:
        return [own if has_it(own) else parent.orig_xml]
    members = [each for each in _members(own) if has_it(each)]
    if resource.is_clone and own.find("primitive") is not None:
        return members or [own]
    return [*members, parent.orig_xml if parent is not None and parent.is_clone and not has_it(own) else own]


def _members(element: Element) -> Iterator[Element]:
    for child in element:
        if child.tag in ("primitive", "group"):
            yield from _members(child)
            yield child


def _dependents(session: Session, resource: Resource) -> list[Resource]:
    """Return the resources that are colocated with this one, directly or through others."""
    from ha.pe.core.constraints.section import read_constraints

    read_constraints(session.cluster)
    found, seen = [resource], {resource.id}
    for primary in found:
        for tie in primary.with_this:
            if tie.score > 0 and tie.dependent.id not in seen:
                seen.add(tie.dependent.id)
                found.append(tie.dependent)
    return found[1:]


def set_value(session: Session, element: Element, tag: str, name: str, value: str) -> tuple[str, str]:
    """Write one nvpair, and return the ids of its set and of itself.

    A new nvpair goes into the set of --set-name, else into the first set without a rule, else into a new one.
    """
    options, resource = session.options, str(element.get("id"))
    block, pair = _find_in(session, element, tag, name)
    if block is None:
        blocks = _blocks(session, element, tag)
        block = next((each for each in blocks if options.set_name or each.find("rule") is None), None)
    block_id = str(block.get("id")) if block is not None else options.set_name or session.unused_id(resource, tag)
    pair_id = str(pair.get("id")) if pair is not None else options.nvpair or session.unused_id(block_id, name)
    xml = (
        f"<{element.tag} id={quoteattr(resource)}><{tag} id={quoteattr(block_id)}>"
        f"<nvpair id={quoteattr(pair_id)} name={quoteattr(name)} value={quoteattr(value)}/></{tag}></{element.tag}>"
    )
    session.write("modify", xml, scope="resources")
    return block_id, pair_id


def delete_parameter(session: Session) -> int:
    """--delete-parameter; nothing to delete is no error."""
    name = session.options.delete_parameter
    for element in _holders(session, session.resource(), name):
        if deleted := delete_value(session, element, block_tag(session), name):
            session.inform(f"Deleted '{element.get('id')}' option: id={deleted} name={name}")
    return Exit.OK


def get_property(session: Session) -> int:
    """--get-property: an attribute of the element that defines the resource; nothing, and no error, without one."""
    value = definition(session).get(session.options.get_property)
    if value is not None:
        print(value)
    return Exit.OK


def set_property(session: Session) -> int:
    """--set-property with --parameter-value, and --resource-type: the definition's kind, to be sure."""
    options, element = session.options, definition(session)
    if options.parameter_value is None or options.resource_type is None:
        raise OrderError(Exit.NO_SUCH_OBJECT, "--set-property needs --parameter-value and --resource-type")
    if options.resource_type != element.tag or options.set_property == "id":
        what = "an id cannot be changed" if options.set_property == "id" else f"{element.get('id')} is a {element.tag}"
        raise OrderError(Exit.NO_SUCH_OBJECT, what)
    if not NAME.fullmatch(options.set_property):
        raise OrderError(Exit.USAGE, f"{options.set_property!r} is no name of an attribute")
    changed = f"id={quoteattr(str(element.get('id')))} {options.set_property}={quoteattr(options.parameter_value)}"
    session.write("modify", f"<{element.tag} {changed}/>", scope="resources")
    return Exit.OK


def delete_value(session: Session, element: Element, tag: str, name: str) -> str:
    """Remove one nvpair. Returns its id, "" when there was none."""
    _, pair = _find_in(session, element, tag, name)
    if pair is None:
        return ""
    session.write("delete", f"<nvpair id={quoteattr(str(pair.get('id')))}/>", scope="resources")
    return str(pair.get("id"))
