# SPDX-License-Identifier: GPL-2.0-or-later
"""Names and values of transient attributes, and their place in the CIB.

Place, names and the arithmetic of values are Pacemaker's: /cib/status/node_state[@uname=N]/transient_attributes/
instance_attributes/nvpair, fail counts as `fail-count-RESOURCE#OPERATION_INTERVAL`.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable

from lxml import etree

from ha.cib.language.characters import NOT_XML
from ha.cib.language.parse import parse_own
from ha.cib.language.scores import INFINITY, parse_or, readable
from ha.cib.language.xml_text import quoteattr

NAME_LIMIT = 256
VALUE_LIMIT = 65_536
REQUEST_ID_LIMIT = 4_096
"""It is multicast with the value, as its cause."""

_NAME = re.compile(r"[^\s'\"<>&\x00-\x1f]+")
_NOT_XML = re.compile(NOT_XML)
_COUNT = re.compile(r"(?P<prefix>.*?)(?:(?P<one>\+\+)|\+=(?P<step>[+-]?(?:\d{1,9}|INFINITY)))", re.DOTALL)


class BadAttribute(ValueError):
    """A name, node or value cannot be an attribute's; says why."""


def check(node: str, name: str, value: str | None, set_id: str = "") -> None:
    """Raises BadAttribute unless all are fit for the CIB."""
    for what, text in (("node name", node), ("attribute name", name), ("set id", set_id or "-")):
        if not _NAME.fullmatch(text) or _NOT_XML.search(text):
            raise BadAttribute(
                f"invalid {what} {text[:NAME_LIMIT]!r}: expected a name without spaces, quotes, <, > or &"
            )
        if len(text) > NAME_LIMIT:
            raise BadAttribute(f"the {what} has {len(text)} characters; the limit is {NAME_LIMIT}")
    if value is not None and len(value) > VALUE_LIMIT:
        raise BadAttribute(f"the value has {len(value)} characters; the limit is {VALUE_LIMIT}")
    if value is not None and _NOT_XML.search(value):
        raise BadAttribute(f"the value of {name} contains a character that XML does not allow")


def expand(name: str, value: str | None, present: str | None) -> str | None:
    """The value meant by `NAME++`, `value++`, `NAME+=3` ..., counted from the present one; any other as it is."""
    match = _COUNT.fullmatch(value) if value is not None else None
    if match is None or match["prefix"] not in (name, "value", ""):
        return value
    step = 1 if match["one"] else parse_or(match["step"])
    before = parse_or(present)
    # Infinity stays infinite, whatever is taken from it.
    return readable(before if abs(before) >= INFINITY else before + step)


def failure(resource_id: str, operation: str, interval_ms: int, at_s: int, fatal: bool) -> dict[str, str]:
    """The attributes that count and date a failure, as Pacemaker names them; see `expand` for the count."""
    about = f"{resource_id}#{operation}_{interval_ms}"
    count = f"fail-count-{about}"
    return {count: readable(INFINITY) if fatal else f"{count}++", f"last-failure-{about}": str(at_s)}


def is_of_agents(name: str) -> bool:
    """Whether agents and operators set the attribute, not the cluster itself for the life that the node leads now."""
    return not name.startswith(("fail-count-", "last-failure-", "#", "shutdown", "terminate", "probe_complete"))


def is_promotion_of(name: str, resources: Container[str]) -> bool:
    """Whether the attribute is the promotion score of one of these resources."""
    prefix, _, resource = name.partition("-")
    return prefix in ("master", "promotion") and resource in resources


def is_failure_of(name: str, resource_id: str, operation: str, interval_ms: int) -> bool:
    """Whether the attribute counts or dates a failure: of any resource (""), of any operation ("")."""
    for prefix in ("fail-count-", "last-failure-"):
        if name.startswith(prefix):
            about, _, suffix = name.removeprefix(prefix).partition("#")
            of_resource = resource_id in ("", about)
            return of_resource and (not operation or suffix == f"{operation}_{interval_ms}")
    return False


def state_path(node: str) -> str:
    return f"/cib/status/node_state[@uname='{node}']"


def set_path(node: str) -> str:
    return f"{state_path(node)}/transient_attributes"


def pairs_path(node: str, names: Iterable[str]) -> str:
    """The nvpairs of these names, wherever below the node's transient attributes."""
    wanted = " or ".join(f"@name='{name}'" for name in names)
    return f"{set_path(node)}/instance_attributes/nvpair[{wanted}]"


def as_id(name: str) -> str:
    """As Pacemaker makes one of it: several names have the same."""
    return re.sub(r"[^A-Za-z0-9_.-]", ".", name)


def to_xml(node_id: str, pairs: Iterable[tuple[str, str, str]]) -> str:
    """A node_state holding (set id or "", name, value) each, to be merged into the node's own."""
    sets: dict[str, list[str]] = {}
    for set_id, name, value in pairs:
        set_id = set_id or f"status-{node_id}"
        pair_id = as_id(f"{set_id}-{name}")
        pair = f"<nvpair id={quoteattr(pair_id)} name={quoteattr(name)} value={quoteattr(value)}/>"
        sets.setdefault(set_id, []).append(pair)
    inner = "".join(
        f"<instance_attributes id={quoteattr(set_id)}>{''.join(texts)}</instance_attributes>"
        for set_id, texts in sets.items()
    )
    return f"<node_state><transient_attributes id={quoteattr(node_id)}>{inner}</transient_attributes></node_state>"


def read_state(xml: str) -> tuple[str, dict[str, tuple[str, str]]]:
    """A node_state's id and its attributes: name -> (set id, value). ValueError for what is no node_state."""
    try:
        state = parse_own(xml)
    except etree.XMLSyntaxError as error:
        raise ValueError(f"invalid XML: {error}") from error
    if state.tag != "node_state" or not state.get("id"):
        raise ValueError(f"invalid element <{state.tag}>: expected a node_state with an id")
    pairs = {}
    for place in state.iterfind("transient_attributes/instance_attributes"):
        for pair in place.iterfind("nvpair"):
            pairs[pair.get("name", "")] = (place.get("id", ""), pair.get("value", ""))
    return state.get("id", ""), pairs
