# SPDX-License-Identifier: GPL-2.0-or-later
"""Instance attributes, meta-attributes and utilization of a resource."""

from __future__ import annotations

import re

from ha.cib.language.element import Element, children
from ha.cli.crm_resource.session import OrderError, Session, tell
from ha.cli.exit_codes import Exit
from ha.cli.output.xml_text import quoteattr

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
    return _find_in(children(element, tag), name)[1]


def _find_in(blocks: list[Element], name: str) -> tuple[Element | None, Element | None]:
    """The first nvpair of that name, and its block."""
    found = ((block, pair) for block in blocks for pair in children(block, "nvpair") if pair.get("name") == name)
    return next(found, (None, None))


def get_parameter(session: Session) -> int:
    """--get-parameter: the value alone; nothing, and no error, when it is not set."""
    value = value_of(session)
    if value is None:
        tell(f"Attribute '{session.options.get_parameter}' not found for '{session.options.resource}'")
        return Exit.OK
    print(value)
    return Exit.OK


def value_of(session: Session) -> str | None:
    """What --get-parameter asks for. A meta-attribute is the one in force: an agent asks for `notify` of its primitive,
    and the clone around it has it."""
    name, resource = session.options.get_parameter, session.resource()
    if session.options.meta:
        return resource.meta.get(name)
    pair = find_pair(resource.xml, block_tag(session), name)
    return None if pair is None else str(pair.get("value"))


def set_parameter(session: Session) -> int:
    """--set-parameter with --parameter-value."""
    options = session.options
    if options.parameter_value is None:
        raise OrderError(Exit.USAGE, "--set-parameter needs --parameter-value")
    set_value(
        session, definition(session), block_tag(session), options.set_parameter, options.parameter_value,
        quiet=options.output_as == "xml",
    )  # fmt: skip
    return Exit.OK


def set_value(session: Session, element: Element, tag: str, name: str, value: str, *, quiet: bool = False) -> None:
    """Write one nvpair: where it is already, else in the block of --set-name, in the first one, or in a new one."""
    resource, wanted = str(element.get("id")), session.options.set_name
    own = [block for block in children(element, tag) if block.get("id")]  # one with id-ref is another resource's
    blocks = [block for block in own if wanted in (None, block.get("id"))]
    block, pair = _find_in(blocks, name)
    if block is None and blocks:
        block = blocks[0]
    block_id = str(block.get("id")) if block is not None else wanted or f"{resource}-{tag}"
    pair_id = str(pair.get("id")) if pair is not None else f"{block_id}-{name}"
    xml = (
        f"<{element.tag} id={quoteattr(resource)}><{tag} id={quoteattr(block_id)}>"
        f"<nvpair id={quoteattr(pair_id)} name={quoteattr(name)} value={quoteattr(value)}/></{tag}></{element.tag}>"
    )
    session.write("modify", xml, scope="resources")
    if not quiet:
        set_words = f" set={block_id}"
        print(f"Set '{resource}' option: id={pair_id}{set_words} name={name} value={value}")


def delete_parameter(session: Session) -> int:
    """--delete-parameter; nothing to delete is no error."""
    element = definition(session)
    tag, name = block_tag(session), session.options.delete_parameter
    if (deleted := delete_value(session, element, tag, name)) and session.options.output_as != "xml":
        print(f"Deleted '{session.options.resource}' option: id={deleted} name={name}")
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
        raise OrderError(Exit.USAGE, "--set-property needs --parameter-value and --resource-type")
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
    pair = find_pair(element, tag, name)
    if pair is None:
        return ""
    session.write("delete", f"<nvpair id={quoteattr(str(pair.get('id')))}/>", scope="resources")
    return str(pair.get("id"))
