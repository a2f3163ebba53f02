# SPDX-License-Identifier: GPL-2.0-or-later
"""Get, set and delete a resource's instance attributes, meta-attributes, utilization and XML attributes."""

from __future__ import annotations

import re

from lxml import etree

from ha.cib.language.element import Element
from ha.cib.language.parse import parse_own
from ha.cib.language.xml_text import quoteattr
from ha.cli.compat.crm_resource.session import CommandError, Session
from ha.cli.render.api_form import Addition, installed_form
from ha.cli.render.people import echo
from ha.client.editing.values import META, PARAMETERS, UTILIZATION, Values, find_pair
from ha.client.exit_codes import Exit
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.constraints.section import read_constraints
from ha.pe.model.cluster import Candidate, Resource

NAME = re.compile(r"[A-Za-z_][\w.-]{0,255}", re.ASCII)


def block_tag(session: Session) -> str:
    """Return the tag of the attribute set that the options select: meta-attributes, utilization or parameters."""
    if session.options.meta:
        return META
    return UTILIZATION if session.options.utilization else PARAMETERS


def definition(session: Session) -> Element:
    """Return the CIB element that defines --resource. For a clone's instance, that is the cloned resource."""
    return session.resource().orig_xml


def _values(session: Session) -> Values:
    return Values(session.editor, block_tag(session), session.options.set_name, session.options.nvpair)


def get_parameter(session: Session) -> None:
    """Run --get-parameter: print the value. If it is unset, print only a note on standard error, and return 0."""
    value = value_of(session)
    if value is None:
        echo(f"Attribute '{session.options.get_parameter}' not found for '{session.options.resource}'", err=True)
    else:
        print(value)


def value_of(session: Session) -> str | None:
    """Return the value in effect for --get-parameter, which may come from a group or clone, or depend on a rule.

    An agent asks for `notify` of its primitive, for example, and the clone around it has it.
    """
    name, resource = session.options.get_parameter, session.resource()
    if session.options.element:
        return resource.xml.get(_xml_name(name))
    if session.options.meta:
        return resource.meta.get(name)
    if session.options.utilization:
        pair = find_pair(resource.xml, UTILIZATION, name)
        return None if pair is None else pair.get("value")
    nodes = list(resource.active)
    return parameters(resource, Candidate(nodes[0], 0) if len(nodes) == 1 else None).get(name)


def set_parameter(session: Session) -> None:
    """Run --set-parameter: write --parameter-value to the resource's definition."""
    options, tag, resource = session.options, block_tag(session), session.resource()
    name, value = options.set_parameter, options.parameter_value
    if value is None:
        raise CommandError(Exit.USAGE, "--set-parameter needs --parameter-value")
    if options.element:
        _change_element(session, name, value)
        session.inform(f"Set attribute: name={name} value={value}")
        return
    if tag == PARAMETERS and not options.force:
        _refuse_meta_name(resource, name)
    holders = _holders(session, resource, name)
    if options.set_name or options.nvpair:
        holders = holders[-1:]  # an id can be used once
    elif options.recursive and options.meta:
        holders += [each for other in _dependents(session, resource) for each in _holders(session, other, name)]
    settings = etree.Element("resource-settings")
    for element in {each.get("id"): each for each in holders}.values():
        block_id, pair_id = _values(session).set(element, name, value)
        session.inform(f"Set '{element.get('id')}' option: id={pair_id} set={block_id} name={name} value={value}")
        kind = "clone" if element.tag == "master" else str(element.tag)
        block = etree.SubElement(etree.SubElement(settings, kind, id=str(element.get("id"))), tag, id=block_id)
        etree.SubElement(block, "nvpair", id=pair_id, value=value, name=name)
    if installed_form().has(Addition.RESOURCE_SETTINGS):
        session.results.append(settings)


def _refuse_meta_name(resource: Resource, name: str) -> None:
    """Raise CommandError if the resource has a meta-attribute of this name, because --meta was probably forgotten."""
    pair = find_pair(resource.outermost.orig_xml, META, name)
    if pair is not None:
        raise CommandError(
            Exit.MULTIPLE,
            f"{resource.outermost.id} has a meta-attribute {name!r} (id={pair.get('id')}): "
            "add --meta to change it, or --force to set a parameter of the same name",
        )


def _holders(session: Session, resource: Resource, name: str) -> list[Element]:
    """Return the definitions in which the attribute changes: with --force, only the resource's own."""
    return [resource.orig_xml] if session.options.force else _values(session).holders(resource, name)


def _dependents(session: Session, resource: Resource) -> list[Resource]:
    """Return the resources that are colocated with this one, directly or through others."""
    read_constraints(session.cluster)
    found, seen = [resource], {resource.id}
    for primary in found:
        for colocation in primary.with_this:
            if colocation.score > 0 and colocation.dependent.id not in seen:
                seen.add(colocation.dependent.id)
                found.append(colocation.dependent)
    return found[1:]


def delete_parameter(session: Session) -> None:
    """Run --delete-parameter. A parameter that is not set is not an error."""
    name = session.options.delete_parameter
    if session.options.element:
        _change_element(session, name, None)
        session.inform(f"Deleted attribute: {name}")
        return
    for element in _holders(session, session.resource(), name):
        if deleted := _values(session).delete(element, name):
            session.inform(f"Deleted '{element.get('id')}' option: id={deleted} name={name}")


def get_property(session: Session) -> None:
    """Run --get-property: print an XML attribute of the resource's definition, or nothing if it is not set."""
    value = definition(session).get(session.options.get_property)
    if value is not None:
        print(value)


def set_property(session: Session) -> None:
    """Run --set-property: set an XML attribute of the resource's definition, whose tag must equal --resource-type."""
    options, element = session.options, definition(session)
    if options.parameter_value is None or options.resource_type is None:
        raise CommandError(Exit.NO_SUCH_OBJECT, "--set-property needs --parameter-value and --resource-type")
    if options.resource_type != element.tag or options.set_property == "id":
        what = "an id cannot be changed" if options.set_property == "id" else f"{element.get('id')} is a {element.tag}"
        raise CommandError(Exit.NO_SUCH_OBJECT, what)
    _change_element(session, options.set_property, options.parameter_value)


def _xml_name(name: str) -> str:
    if not NAME.fullmatch(name):
        raise CommandError(Exit.USAGE, f"invalid attribute name {name!r}")
    return name


def _change_element(session: Session, name: str, value: str | None) -> None:
    """Set an XML attribute of the resource's definition, or remove it if `value` is None."""
    element = definition(session)
    if _xml_name(name) == "id":
        raise CommandError(Exit.NO_SUCH_OBJECT, "an id cannot be changed")
    stored = parse_own(session.editor.cib.query(scope="resources"))  # the scheduler's copy has generated resources too
    found = next((each for each in stored.iter(str(element.tag)) if each.get("id") == element.get("id")), None)
    if found is None:
        raise CommandError(Exit.NO_SUCH_OBJECT, f"{element.get('id')} has no definition of its own in the CIB")
    if value is not None:
        changed = f"id={quoteattr(str(element.get('id')))} {name}={quoteattr(value)}"
        session.editor.write("modify", f"<{element.tag} {changed}/>", scope="resources")
    elif name in found.attrib:
        del found.attrib[name]
        session.editor.write("replace", etree.tostring(found, encoding="unicode", with_tail=False), scope="resources")
