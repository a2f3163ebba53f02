# SPDX-License-Identifier: GPL-2.0-or-later
"""Turns the XML of crm_mon into facts that do not depend on times, ids, or the choice of the DC."""

from __future__ import annotations

import xml.etree.ElementTree as ET
from collections import defaultdict
from collections.abc import Iterator

COMMAND = ("crm_mon", "--output-as=xml", "--include=all", "--inactive", "--fence-history=3")
NODE_FLAGS = ("standby", "standby_onfail", "maintenance", "pending", "unclean", "shutdown")
RESOURCE_FLAGS = ("failed", "blocked", "orphaned", "failure_ignored")
AGENTS_REASON = "twin:"
"""Exit reasons are prose, and are compared only if an agent has given one that begins like this."""


def facts(status: ET.Element, *, merges_repeats: bool) -> dict[str, str]:
    """Return a value for each subject, such as {"node n1": "online standby", "resource app": "Started on n2"}."""
    found: dict[str, list[str]] = defaultdict(list)
    for name, value in _facts(status):
        is_retry = merges_repeats and name.startswith("fencing history") and value.endswith(" pending")
        if not is_retry:  # whether one is under way depends on the moment
            found[name].append(value)
    return {name: ", ".join(sorted(set(values) if merges_repeats else values)) for name, values in found.items()}


def dc_of(status: ET.Element) -> str:
    dc = status.find("summary/current_dc[@present='true']")
    return "" if dc is None else dc.get("name", "")


def online(status: ET.Element) -> set[str]:
    """Return the nodes that are online, clean and have joined."""
    nodes = status.iterfind("nodes/node[@online='true'][@pending='false'][@unclean='false']")
    return {node.get("name", "") for node in nodes}


def _facts(status: ET.Element) -> Iterator[tuple[str, str]]:
    yield "quorum", "yes" if status.find("summary/current_dc[@with_quorum='true']") is not None else "no"
    for node in status.iterfind("nodes/node"):
        state = "online" if node.get("online") == "true" else "offline"
        yield f"node {node.get('name')}", state + _flags(node, NODE_FLAGS)
    for resource in status.iterfind("resources//resource"):
        yield f"resource {resource.get('id')}", _resource(resource)
    for node in status.iterfind("node_attributes/node"):
        for attribute in node:
            if not attribute.get("name", "").startswith("#"):
                yield f"attribute {attribute.get('name')}", f"{node.get('name')}={attribute.get('value')}"
    for node in status.iterfind("node_history/node"):
        for history in node.iterfind("resource_history[@fail-count]"):
            yield f"fail count {history.get('id')}", f"{node.get('name')}={history.get('fail-count')}"
    for failure in status.iterfind("failures/failure"):
        reason = failure.get("exitreason", "")
        text = f"{failure.get('node')} code {failure.get('exitcode')} {failure.get('status')}"
        yield f"failure {failure.get('op_key')}", f"{text} {reason}" if reason.startswith(AGENTS_REASON) else text
    for ticket in status.iterfind("tickets/ticket"):
        yield f"ticket {ticket.get('id')}", ticket.get("status", "") + _flags(ticket, ("standby",))
    for event in status.iterfind("fence_history/fence_event"):
        yield f"fencing history {event.get('target')}", f"{event.get('action')} {event.get('status')}"


def _resource(resource: ET.Element) -> str:
    nodes = " ".join(sorted(node.get("name", "") for node in resource.iterfind("node")))
    text = resource.get("role", "") + (f" on {nodes}" if nodes else "") + _flags(resource, RESOURCE_FLAGS)
    text += " unmanaged" if resource.get("managed") == "false" else ""
    return text + "".join(f" {name}={resource.get(name)}" for name in ("pending", "locked_to") if resource.get(name))


def _flags(element: ET.Element, names: tuple[str, ...]) -> str:
    return "".join(f" {name}" for name in names if element.get(name) == "true")
