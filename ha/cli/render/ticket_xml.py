# SPDX-License-Identifier: GPL-2.0-or-later
"""The elements that `crm_ticket --output-as=xml` prints. Source: Pacemaker's API schema, version 2.35."""

from __future__ import annotations

import copy
import time
from collections.abc import Mapping, Sequence

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.values import is_true
from ha.cib.language.xml_text import as_xml, yes_no

States = Mapping[str, Mapping[str, str]]
"""The attributes of each ticket, by its id."""

_RESERVED = frozenset(("id", "status", "attribute", "constraints"))
"""The names that the schema does not allow for a site's own attributes."""
NOT_LISTED = _RESERVED | {"standby", "last-granted", "expires"}
"""The attributes that a list of tickets does not copy from the state. Pacemaker leaves out `expires` too."""


def date_of(seconds: str) -> str | None:
    """Return a number of seconds since 1970 as a local date, or None for any other text."""
    return time.ctime(int(seconds)) if seconds.isascii() and seconds.isdigit() and len(seconds) <= 11 else None


def listing(states: States) -> Element:
    tickets = etree.Element("tickets")
    for name, state in states.items():
        status = "granted" if is_true(state.get("granted")) else "revoked"
        shown = {"id": name, "status": status, "standby": _standby(state)}
        if date := date_of(state.get("last-granted", "")):
            shown["last-granted"] = date
        etree.SubElement(tickets, "ticket", shown | {key: state[key] for key in state if key not in NOT_LISTED})
    return tickets


def stored_states(states: States) -> Element:
    """Return the tickets with the values that the CIB stores. booth reads its own attributes from this form."""
    tickets = etree.Element("tickets")
    for name, state in states.items():
        shown = {"id": name} | {key: state[key] for key in state if key not in _RESERVED}
        if "standby" in state:
            shown["standby"] = _standby(state)
        etree.SubElement(tickets, "ticket", shown)
    return tickets


def _standby(state: Mapping[str, str]) -> str:
    return yes_no(is_true(state.get("standby")))


def attribute(ticket: str, name: str, value: str) -> Element:
    tickets = etree.Element("tickets")
    parent = etree.SubElement(tickets, "ticket", id=as_xml(ticket))
    etree.SubElement(parent, "attribute", name=as_xml(name), value=as_xml(value))
    return tickets


def constraints(found: Sequence[Element]) -> list[Element]:
    """Return a <ticket> for each constraint, and then the resources, without which the references would be invalid."""
    tickets, resources = etree.Element("tickets"), etree.Element("resources")
    names: list[str | None] = []
    for constraint in found:
        ticket = etree.SubElement(tickets, "ticket", id=constraint.get("ticket", ""))
        etree.SubElement(ticket, "constraints").append(copy.deepcopy(constraint))
        names += [constraint.get("rsc"), *(member.get("id") for member in constraint.iter("resource_ref"))]
    for name in dict.fromkeys(filter(None, names)):
        etree.SubElement(resources, "resource", id=name)
    return [tickets, resources]
