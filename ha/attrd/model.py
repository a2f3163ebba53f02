# SPDX-License-Identifier: GPL-2.0-or-later
"""The names and values of transient node attributes, and their XML in the CIB.

They follow Pacemaker: attributes are in
/cib/status/node_state[@uname=N]/transient_attributes/instance_attributes/nvpair, and fail counts are named
`fail-count-RESOURCE#OPERATION_INTERVAL`. Utilization attributes are in a <utilization> set beside the others.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable

import msgspec
from lxml import etree
from msgspec import Struct

from ha.attrd.msg import Entry
from ha.cib.language.characters import NOT_XML
from ha.cib.language.node_names import node_key
from ha.cib.language.parse import parse_own
from ha.cib.language.scores import INFINITY, parse_or, readable
from ha.cib.language.value_types import NODE_ATTRIBUTES
from ha.cib.language.xml_text import quoteattr

NAME_LIMIT = 256
VALUE_LIMIT = 65_536
REQUEST_ID_LIMIT = 4_096
"""The longest request id. It is limited because it is multicast with the value (`Entry.cause`)."""
REMOTE_SETS_PATH = "/cib/status/node_state[@remote_node='true']/transient_attributes"
STOPPING = "#stopping"
"""The attribute by which `ha cluster stop --all` marks the transient standby of a node as its own."""
WAS_IN_STANDBY = "was-in-standby"
"""The value of STOPPING on a node that had a transient standby before the stop. That standby is the operator's."""
UTILIZATION = "<utilization>"
"""The prefix of a utilization attribute's name in attrd's table. No valid name begins with it.

It is not a field of the entry, because nodes of earlier releases would drop that when they pass the entry on.
"""

_NAME = re.compile(r"[^\s'\"<>&\x00-\x1f]+")
_NOT_XML = re.compile(NOT_XML)
_COUNT = re.compile(r"(?P<prefix>.*?)(?:(?P<one>\+\+)|\+=(?P<step>[+-]?(?:\d{1,9}|INFINITY)))", re.DOTALL)


class Interface(Struct, frozen=True):
    """A network interface of this node."""

    name: str
    is_enabled: bool
    has_carrier: bool
    addresses: tuple[str, ...] = ()
    """With their prefix lengths, such as 192.0.2.1/24."""


class WatchInterfaces(Struct, frozen=True):
    """A request that ends when the interfaces differ from `known`. The outcome is a tuple of them, or an OSError."""

    known: tuple[Interface, ...] | None


class BadAttribute(ValueError):
    """The node name, attribute name, set id or value of an attribute is invalid. The message gives the reason."""


def check(node: str, name: str, value: str | None, set_id: str = "") -> None:
    """Raise BadAttribute unless the node name, attribute name, value and set id can all be stored in the CIB."""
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


def check_utilization(name: str) -> None:
    """Raise BadAttribute if a utilization attribute of this name would be taken for the state of its node."""
    if not is_of_agents(name) or name in NODE_ATTRIBUTES:
        raise BadAttribute(f"invalid name {name!r} for a utilization attribute: the cluster uses it for a node's state")


def plain_name(name: str) -> str:
    """Return the name that users and the CIB have for a name of the table."""
    return name.removeprefix(UTILIZATION)


def set_tag(name: str) -> str:
    """Return the tag of the set that holds an attribute in the CIB."""
    return "utilization" if name.startswith(UTILIZATION) else "instance_attributes"


def expand(name: str, value: str | None, present: str | None) -> str | None:
    """Return the new value for an increment such as `NAME++`, `value++` or `NAME+=3`. Any other value is returned
    unchanged.
    """
    match = _COUNT.fullmatch(value) if value is not None else None
    if match is None or match["prefix"] not in (plain_name(name), "value", ""):
        return value
    step = 1 if match["one"] else parse_or(match["step"])
    before = parse_or(present)
    # An infinite value stays infinite, even if the step is negative.
    return readable(before if abs(before) >= INFINITY else before + step)


def failure(resource_id: str, operation: str, interval_ms: int, at_s: int, fatal: bool) -> dict[str, str]:
    """Return the updates of fail-count and last-failure for a failed operation.

    The count is an increment, or INFINITY.
    """
    count = fail_count_name(resource_id, operation, interval_ms)
    last = last_failure_name(resource_id, operation, interval_ms)
    return {count: readable(INFINITY) if fatal else f"{count}++", last: str(at_s)}


def fail_count_name(resource_id: str, operation: str, interval_ms: int) -> str:
    return f"fail-count-{resource_id}#{operation}_{interval_ms}"


def last_failure_name(resource_id: str, operation: str, interval_ms: int) -> str:
    return f"last-failure-{resource_id}#{operation}_{interval_ms}"


def is_of_agents(name: str) -> bool:
    """Return True for an attribute that agents or operators set, and False for one that the cluster
    itself maintains.
    """
    return not name.startswith(("fail-count-", "last-failure-", "#", "shutdown", "terminate", "probe_complete"))


def is_promotion_of(name: str, resources: Container[str]) -> bool:
    """Return True if the attribute is the promotion score of one of these resources."""
    prefix, _, resource = name.partition("-")
    return prefix in ("master", "promotion") and resource in resources


def is_failure_of(name: str, resource_id: str, operation: str, interval_ms: int) -> bool:
    """Return True for a fail-count or last-failure attribute of this resource and operation.

    An empty name matches all.
    """
    for prefix in ("fail-count-", "last-failure-"):
        if name.startswith(prefix):
            about, _, suffix = name.removeprefix(prefix).partition("#")
            of_resource = resource_id in ("", about)
            return of_resource and (not operation or suffix == f"{operation}_{interval_ms}")
    return False


def state_path(node: str, *, any_case: bool = False) -> str:
    """Return the XPath of a node's node_state. A remote node needs `any_case`: its name is spelled as configured."""
    if not any_case:
        return f"/cib/status/node_state[@uname='{node}']"
    letters = "".join(sorted({letter for letter in node if len(letter.upper()) == 1 and letter.islower()}))
    return f"/cib/status/node_state[translate(@uname,'{letters.upper()}','{letters}')='{node}']"


def set_path(state: str) -> str:
    """Return the XPath of all transient attributes below the node_state at the XPath `state`."""
    return f"{state}/transient_attributes"


def identity_path(state: str) -> str:
    """Return the XPath of the node_state at `state` and of its stray attributes, for `read_identity`."""
    return f"{state}|{strays_path(state)}"


def strays_path(state: str) -> str:
    """Return the XPath of a node_state's transient attributes that have another id than the node.

    Releases up to 0.3.0 wrote them after the node's id had changed. The scheduler reads only a node's first element.
    """
    return f"{set_path(state)}[@id!=../@id]"


def with_id(state: str, node_id: str) -> str:
    """Return an XPath that matches the node_state at `state` only while it has this id."""
    quote = '"' if "'" in node_id else "'"
    return f"{state}[@id={quote}{node_id}{quote}]"


def pairs_path(state: str, tag: str, names: Iterable[str]) -> str:
    """Return the XPath of a node_state's transient attributes with these names, in any set with this tag."""
    wanted = " or ".join(f"@name='{plain_name(name)}'" for name in names)
    return f"{set_path(state)}/{tag}/nvpair[{wanted}]"


def as_id(name: str) -> str:
    """Return the XML id for a name, as Pacemaker derives it. Different names can get the same id.

    Unlike `derive_id`, it replaces all non-ASCII letters. Nodes of release 0.1.0 do so too, and must update the same
    nvpair.
    """
    return re.sub(r"[^A-Za-z0-9_.-]", ".", name)


def to_xml(node_id: str, pairs: Iterable[tuple[str, str, str]]) -> str:
    """Return a node_state to merge into the CIB, with an attribute for each (set id, name, value). "" means the default
    set.
    """
    sets: dict[tuple[str, str], list[str]] = {}
    for set_id, name, value in pairs:
        set_id = set_id or f"status-{node_id}{'-utilization' if name.startswith(UTILIZATION) else ''}"
        pair_id = as_id(f"{set_id}-{plain_name(name)}")
        pair = f"<nvpair id={quoteattr(pair_id)} name={quoteattr(plain_name(name))} value={quoteattr(value)}/>"
        sets.setdefault((set_tag(name), set_id), []).append(pair)
    inner = "".join(f"<{tag} id={quoteattr(set_id)}>{''.join(texts)}</{tag}>" for (tag, set_id), texts in sets.items())
    return f"<node_state><transient_attributes id={quoteattr(node_id)}>{inner}</transient_attributes></node_state>"


def read_identity(xml: str) -> tuple[str, bool]:
    """Return the node's id in the matches of `identity_path`, and whether there are strays. Raises ValueError."""
    found = _parse(xml)
    states = found.findall("node_state") if found.tag == "xpath-query" else []
    return _id_of(states[0] if len(states) == 1 else found), bool(states)


def read_state(xml: str) -> dict[str, tuple[str, str]]:
    """Return the set id and value of each attribute in a node_state, by name. Raises ValueError for other XML.

    A stray attribute gets the default set, because the id of its own set is made from the node's former id.
    """
    state = _parse(xml)
    node_id = _id_of(state)
    found: dict[str, tuple[str, str]] = {}
    for holder in state.iterfind("transient_attributes"):
        is_stray = holder.get("id") != node_id
        for name, (set_id, value) in _pairs(holder.iterfind("*")).items():
            found[name] = "" if is_stray else set_id, value
    return found


def _id_of(state: etree._Element) -> str:
    if state.tag != "node_state" or not state.get("id"):
        raise ValueError(f"invalid element <{state.tag}>: expected a node_state with an id")
    return state.get("id", "")


def read_remote_sets(xml: str) -> dict[str, dict[str, tuple[str, str]]]:
    """Return the attributes of each node in the matches of REMOTE_SETS_PATH. Raises ValueError for invalid XML.

    A remote node's id is its name.
    """
    return {
        node_key(sets.get("id", "")): _pairs(sets.iterfind("*")) for sets in _parse(xml).iter("transient_attributes")
    }


def _parse(xml: str) -> etree._Element:
    try:
        return parse_own(xml)
    except etree.XMLSyntaxError as error:
        raise ValueError(f"invalid XML: {error}") from error


def _pairs(sets: Iterable[etree._Element]) -> dict[str, tuple[str, str]]:
    found = {}
    for place in sets:
        prefix = UTILIZATION if place.tag == "utilization" else ""
        for pair in place.iterfind("nvpair"):
            name = pair.get("name", "")
            if not name.startswith(UTILIZATION):  # such a copy was left by an owner of an earlier release
                found[prefix + name] = place.get("id", ""), pair.get("value", "")
    return found


STORAGE_KEY = "kept"
"""The name under which a node that leaves stores its attributes on disk."""


class Saved(msgspec.Struct):
    """The stored form: this node's public attributes that agents had set, and the boot in which they were saved."""

    boot_id: str = ""
    entries: list[Entry] = []
