# SPDX-License-Identifier: GPL-2.0-or-later
"""Classifies a published change of the CIB: what the DC must read again, and whether the scheduler must run."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection

from lxml import etree
from msgspec import Struct

from ha.cib.language.databases import is_replication_option
from ha.cib.language.parse import parse_own
from ha.cib.msg import Changed
from ha.crm.model.status import MAINTENANCE, SHUTDOWN

_PAIR_ID = re.compile(r"""/nvpair\[@id=(['"])(.*?)\1\]$""")
_NODE = re.compile(r"/cib/configuration/nodes/node\[@id=")
_STATE_ID = re.compile(r"""/cib/status/node_state\[@id=(['"])(.*?)\1\]""")


class AttributeChange(Struct, frozen=True):
    """A transient attribute that was written or deleted. For a deletion, the diff has neither `name` nor `value`."""

    node_id: str
    pair_id: str
    name: str = ""
    value: str = ""


class ChangeImpact(Struct, frozen=True):
    """The parts of the CIB that a change has touched."""

    configuration: bool = False
    """The configuration has changed."""
    history: bool = False
    """A writer other than this DC has changed node states or operation history."""
    attributes: bool = False
    """A transient attribute that the scheduler reads has changed."""
    text: str = ""
    """The first relevant change, for the log."""
    shutdowns: tuple[str, ...] = ()
    """The ids of the nodes whose attribute `shutdown` was written."""
    written: tuple[AttributeChange, ...] = ()
    """Each transient attribute that was written or deleted."""
    emptied: tuple[str, ...] = ()
    """The ids of the nodes that have lost a whole set of transient attributes."""

    @property
    def has_replaced_status(self) -> bool:
        """One write has changed both attributes and the rest of the status, which neither attrd nor the DC does."""
        return self.history and self.attributes and not any(each.name == MAINTENANCE for each in self.written)

    @property
    def needs_scheduling(self) -> bool:
        return self.configuration or self.history or self.attributes


def _always(change: AttributeChange) -> bool:
    return True


def impact_of(
    changed: Changed,
    own: bool,
    gone: Collection[str] = (),
    affects_scheduling: Callable[[AttributeChange], bool] = _always,
) -> ChangeImpact:
    """Return what a change has touched, from its diff in the v2 patch format. A change without a diff touches
    everything.

    `own` means that this crmd made the change, and so already knows its effect on the status. `gone` are the ids of
    nodes outside the cluster, whose attributes are irrelevant. `affects_scheduling` returns True for an attribute that
    the scheduler reads.
    """
    if not changed.diff:
        return ChangeImpact(configuration=True, history=True, attributes=True, text="the CIB was replaced")
    root = parse_own(changed.diff, comments=True)
    configuration = history = attributes = False
    first = ""
    shutdowns: dict[str, None] = {}
    written: list[AttributeChange] = []
    emptied: list[str] = []
    for change in root.iter("change"):
        path = change.get("path", "")
        kind = _kind(path, change)
        found = _attributes(path, change) if kind == "attributes" else []
        history = history or any(each.name == MAINTENANCE for each in found)  # as good as a state of the node
        shutdowns.update(dict.fromkeys(each.node_id for each in found if each.name == SHUTDOWN))
        if kind == "attributes" and change.get("operation") == "delete" and not found:
            emptied.append(_node_id(path))
        if kind == "attributes" and (own or _node_id(path) in gone):
            kind = "bookkeeping"
        if kind == "attributes":
            written += found
        if kind in ("configuration", "attributes") and _are_notes(path, change, affects_scheduling):
            kind = "bookkeeping"
        mattering = kind != "bookkeeping" and not (own and kind == "history")
        if mattering and not first:
            first = f"{change.get('operation', 'change')} {path}"
        configuration = configuration or kind in ("configuration", "everything")
        history = history or (kind in ("history", "everything") and not own)
        attributes = attributes or kind in ("attributes", "everything")
    return ChangeImpact(configuration, history, attributes, first, tuple(shutdowns), tuple(written), tuple(emptied))


def _attributes(path: str, change: etree._Element) -> list[AttributeChange]:
    node_id = _node_id(path) or next((state.get("id", "") for state in change.iter("node_state")), "")
    if change.get("operation") == "delete":
        match = _PAIR_ID.search(path)
        return [AttributeChange(node_id, match[2])] if match is not None else []
    return [
        AttributeChange(node_id, pair.get("id", ""), pair.get("name", ""), pair.get("value", ""))
        for pair in change.iter("nvpair")
        if change.get("operation") in ("create", "modify")
    ]


def _node_id(path: str) -> str:
    match = _STATE_ID.match(path)
    return match[2] if match is not None else ""


def _kind(path: str, change: etree._Element) -> str:
    if path.startswith("/cib/configuration"):
        return "configuration"
    if path.startswith("/cib/status"):
        if "/transient_attributes" in path or next(change.iter("transient_attributes"), None) is not None:
            return "attributes"
        return "history"
    if path == "/cib":
        created = {child.tag for child in change}
        if created & {"configuration", "status"}:
            return "everything"
        return "bookkeeping"  # versions, have-quorum, dc-uuid: the writer knows
    return "everything"


def _are_notes(path: str, change: etree._Element, affects_scheduling: Callable[[AttributeChange], bool]) -> bool:
    """Return True if the change touches only node attributes that the scheduler ignores, or only an agent's own option.

    Agents keep private state in attributes, and PostgreSQL's agent uses permanent ones. A change that includes a rule,
    a utilization value or a whole node_state always counts.
    """
    if "/utilization" in path or next(change.iter("rule", "utilization", "node_state"), None) is not None:
        return False
    if path.startswith("/cib/configuration/crm_config"):
        names = [pair.get("name", "") for pair in change.iter("nvpair")]
        # Agents write it during a promotion, and an abort would delay the resources that wait for that.
        return bool(names) and all(map(is_replication_option, names))
    if path.startswith("/cib/configuration") and _NODE.match(path) is None:
        return False
    if change.find("change-list/change-attr[@name='name']") is not None:
        return False  # it had another name before
    found = _attributes(path, change)
    return bool(found) and not any(map(affects_scheduling, found))
