# SPDX-License-Identifier: GPL-2.0-or-later
"""The crm_resource commands that list resources, their definitions, locations and operation history."""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

from ha.cib.language.element import Element, attribute_values, children
from ha.cib.language.node_names import is_same_node
from ha.cib.language.values import integer
from ha.cli.compat.crm_resource.session import Session
from ha.cli.render.api_form import ApiForm
from ha.cli.render.operation_words import status_words
from ha.cli.render.people import echo
from ha.cli.render.primitive_text import primitive_text
from ha.cli.render.resource_text import resource_lines
from ha.cli.render.status_style import Style, parts_of
from ha.client.editing.editor import with_members
from ha.client.source.pending_operations import without_hidden_operations
from ha.client.status.known_state import as_far_as_known
from ha.pe.model.roles import Role
from ha.pe.view import instances, moment, primitives


def list_resources(session: Session) -> None:
    """Run --list: print all resources in crm_mon's format."""
    if not session.cluster.resources:
        print("No resources")
        return
    print("Full List of Resources:")
    for resource in session.cluster.resources:
        for line in resource_lines(resource, Style(places=False)):
            echo(f"  {line}")


def list_raw(session: Session) -> None:
    """Run --list-raw: print the id of each primitive on its own line."""
    for resource in primitives(session.cluster.resources):
        print(resource.id)


def locate(session: Session) -> None:
    """Run --locate: print a line for each node where the resource runs; with --quiet, only the node's name.

    "NOT running" goes to standard error. The exit code is 0 in both cases.
    """
    name, found = session.options.resource, places(session)
    for node, is_promoted in found:
        if session.options.quiet:
            print(node)
        else:
            echo(f"resource {name} is running on: {node}{' Promoted' if is_promoted else ''}")
    if not found:
        echo(f"resource {name} is NOT running", err=True)


def places(session: Session) -> list[tuple[str, bool]]:
    """Return each node where --resource runs, and whether it is promoted there, the last instance first.

    The plain id of a cloned resource stands for all its instances, `db:0` for one.
    """
    if (known := as_far_as_known(session.root, session.cluster)) is not session.cluster:
        session.editor.reload(etree.tostring(known.document.root))
    resource = session.resource()
    if resource.is_clone:
        parts = resource.children
    elif resource.is_bundle:
        everything = list(parts_of(resource))
        parts = [each for each in everything if each.top.is_clone and each.active] or everything
    elif resource.top.is_clone and ":" not in session.options.resource:
        parts = [each for each in with_members(resource.top.children) if each.xml.get("id") == resource.xml.get("id")]
    else:
        parts = [resource]
    found: dict[tuple[str, str], bool] = {}
    for part in parts:
        for each in primitives([part]):
            for node in each.active:
                key = (resource.id if resource.is_bundle else part.id, node.name)
                found[key] = found.get(key, False) or each.orig_role is Role.PROMOTED
    return [(node, is_promoted) for (_, node), is_promoted in reversed(found.items())]


def query_xml(session: Session) -> None:
    """Run --query-xml: print the resource's definition. With --query-xml-raw, its template is not merged in."""
    resource = session.resource()
    lines = list(resource_lines(resource, Style(inactive=False)))
    for line in lines[1:] if resource.children else lines:
        print(line.strip().removeprefix("* "))
    print("Resource XML:")
    print(definition_text(session), end="")


def definition_text(session: Session) -> str:
    """Return the XML of --resource with standard indentation, whatever its layout in the CIB."""

    def copy(element: Element) -> etree._Element:
        copied = etree.Element(element.tag, attribute_values(element))
        copied.extend(map(copy, element))
        return copied

    element = session.resource().orig_xml if session.options.query_xml_raw else session.resource().xml
    return etree.tostring(copy(element), encoding="unicode", pretty_print=True)


def list_operations(session: Session) -> None:
    """Run --list-operations: print the operation history, one line per operation."""
    for node, entry in entries_of(session):
        _print_operations(session, node, entry)


def entries_of(session: Session) -> Iterator[tuple[str, Element]]:
    """Yield (node name, <lrm_resource> history) for each resource and node, filtered by --resource and --node.

    --resource may name a resource that is no longer configured.
    """
    options = session.options
    wanted_node = session.editor.node(options.node) if options.node else None
    wanted = None
    if options.resource:
        known = session.cluster.find(options.resource)
        wanted = {options.resource, *(each.xml.get("id") for each in (instances(known) if known is not None else ()))}
    status = without_hidden_operations(session.cluster).document.section("status")
    for state in children(status, "node_state") if status is not None else ():
        if wanted_node is None or is_same_node(wanted_node, state.get("uname")):
            for entry in state.iterfind("lrm/lrm_resources/lrm_resource"):
                if wanted is None or entry.get("id") in wanted:
                    yield str(state.get("uname")), entry


def operations_of(session: Session, entry: Element) -> list[Element]:
    """Return a history's operations in the order of their calls, pending ones last.

    --list-operations leaves out those before the last start, and all if a successful stop followed it.
    """

    def call_order(operation: Element) -> tuple[bool, int]:
        call = integer(operation.get("call-id")) or 0
        return call < 0, call

    operations = sorted(children(entry, "lrm_rsc_op"), key=call_order)
    if session.options.list_all_operations:
        return operations
    stopped = started = changed_role = found_running = -1
    for index, operation in enumerate(operations):
        task = operation.get("operation")
        if task == "stop" and operation.get("op-status") == "0":
            stopped = index
        elif task in ("start", "migrate_from"):
            started = index
        elif task in ("promote", "demote"):
            changed_role = index
        elif task == "monitor" and found_running <= stopped and operation.get("rc-code") in ("0", "8"):
            found_running = index
    first = next((index for index in (started, changed_role, found_running) if index >= 0), -1)
    return [] if first < stopped else operations[max(first, 0) :]


def _print_operations(session: Session, node: str, entry: Element) -> None:
    name = str(entry.get("id"))
    known = session.cluster.find(name)
    if known is None or not known.is_primitive:
        title = f"{name}\t({':'.join(v for n in ('class', 'provider', 'type') if (v := entry.get(n)))}):\t REMOVED"
    else:
        title = primitive_text(known, name, None, Style(pending=False))
    for operation in operations_of(session, entry):
        details = f"node={node}, call={operation.get('call-id', '-1')}, rc={operation.get('rc-code', '-1')}"
        if changed := moment(operation.get("last-rc-change")):
            details += f", last-rc-change='{changed}', exec={operation.get('exec-time', '0')}ms"
        key = operation.get("operation_key") or operation.get("id")
        status = status_words(integer(operation.get("op-status")), ApiForm(), "UNKNOWN!")
        echo(f"{title}: {key} ({details}): {status}")
