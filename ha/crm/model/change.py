# SPDX-License-Identifier: GPL-2.0-or-later
"""What a published change of the CIB means to the DC: whether the cluster has to be scheduled anew."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import parse_own
from ha.cib.msg import Changed
from ha.crm.model.status import MAINTENANCE, SHUTDOWN

_PAIR_ID = re.compile(r"""/nvpair\[@id=(['"])(.*?)\1\]$""")
_NODE = re.compile(r"/cib/configuration/nodes/node\[@id=")
_STATE_ID = re.compile(r"""/cib/status/node_state\[@id=(['"])(.*?)\1\]""")

AGENTS_NOTE = "_REPL_INFO"
"""So ends the name of the option in which agents of MariaDB, MySQL and Redis note whom they promote, while they do so:
the address that waits for the promotion would have to wait for the end of the whole transition."""


class AttributeChange(Struct, frozen=True):
    """A transient attribute that was written, or removed: the nvpair `pair_id` of the node with the id `node_id`.

    Of a removed one the diff tells no name: both `name` and `value` are "".
    """

    node_id: str
    pair_id: str
    name: str = ""
    value: str = ""


class ChangeImpact(Struct, frozen=True):
    """`configuration`: cluster options or nodes may differ. `history`: somebody else touched node states or history.
    `attributes`: transient attributes differ. `shutdowns`: ids of the nodes whose attribute `shutdown` was written.
    `text`: the first thing that changed, for the log. `written`: the transient attributes one by one. `emptied`:
    ids of the nodes of which a whole set of them was removed."""

    configuration: bool = False
    history: bool = False
    attributes: bool = False
    text: str = ""
    shutdowns: tuple[str, ...] = ()
    written: tuple[AttributeChange, ...] = ()
    emptied: tuple[str, ...] = ()

    @property
    def needs_scheduling(self) -> bool:
        return self.configuration or self.history or self.attributes


def _always(change: AttributeChange) -> bool:
    return True


def impact_of(
    changed: Changed,
    own: bool,
    gone: Collection[str] = (),
    is_heeded: Callable[[AttributeChange], bool] = _always,
) -> ChangeImpact:
    """`own`: the crmd of this node wrote it, and knows what it did to the status. `gone`: ids of nodes that are out,
    whose transient attributes matter to nobody. `is_heeded`: whether a node's attribute can change a decision.

    A change without a diff may be anything. The diff's form is the cib's v2 patch: `change` elements with an
    `operation` and a `path` such as /cib/status/node_state[@id='1']/transient_attributes[@id='1'].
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
        if kind in ("configuration", "attributes") and _are_notes(path, change, is_heeded):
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


def _are_notes(path: str, change: etree._Element, is_heeded: Callable[[AttributeChange], bool]) -> bool:
    """Whether only attributes of nodes were written or removed, of which none can change a decision, or only an option
    that is none.

    Agents keep notes there, PostgreSQL's in permanent attributes. A rule may give others their value, a capacity counts
    whatever its name, and with the whole state of a node comes its history.
    """
    if "/utilization" in path or next(change.iter("rule", "utilization", "node_state"), None) is not None:
        return False
    if path.startswith("/cib/configuration/crm_config"):
        names = [pair.get("name", "") for pair in change.iter("nvpair")]
        return bool(names) and all(name.endswith(AGENTS_NOTE) for name in names)
    if path.startswith("/cib/configuration") and _NODE.match(path) is None:
        return False
    if change.find("change-list/change-attr[@name='name']") is not None:
        return False  # it had another name before
    found = _attributes(path, change)
    return bool(found) and not any(map(is_heeded, found))
