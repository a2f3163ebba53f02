# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts a small subset of the crm shell's syntax to CIB XML, for scenarios.

    property stonith-enabled=true no-quorum-policy=stop
    primitive web ocf:heartbeat:Dummy params fake=1 meta migration-threshold=3 op monitor interval=10s timeout=20s
    group site ip web
    clone c web meta interleave=true
    location l web 100: n2
    location p c role=Promoted 100: n2
    colocation c inf: web ip
    order o ip web
    order p c web first-action=promote then-action=start
    rsc_ticket t main: web loss-policy=stop
    rsc_defaults resource-stickiness=100
    op_defaults timeout=30s
    node n2 standby=on
    node r1:remote standby=on
    fencing_topology n1: board outlet-a,outlet-b

Source: crmsh's reference of `crm configure`. Only these forms are supported; a scenario can give anything else as XML.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial

from lxml import etree

SCORES = {"inf": "INFINITY", "-inf": "-INFINITY", "mandatory": "INFINITY"}
SECTIONS = ("crm_config", "nodes", "resources", "constraints", "rsc_defaults", "op_defaults", "fencing-topology")


class ConfigurationError(ValueError):
    """A configuration line or an option of the simulation is invalid. The message names it."""


NO_IDS: Mapping[str, str] = {}


def to_xml(lines: list[str], node_ids: Mapping[str, str] = NO_IDS) -> str:
    """Return the <configuration> element that the lines describe. Raises ConfigurationError.

    `node_ids` maps node names to their ids in the CIB. Any other node gets its name as its id.
    """
    configuration = etree.Element("configuration")
    for name in SECTIONS:
        etree.SubElement(configuration, name)
    for line in lines:
        words = line.split()
        builder = _BUILDERS.get(words[0])
        if builder is None:
            raise ConfigurationError(f"{line!r}: invalid word {words[0]!r}: expected one of {', '.join(_BUILDERS)}")
        try:
            builder(configuration, words[1:])
        except (IndexError, ValueError) as error:
            raise ConfigurationError(f"{line!r}: {error}") from error
    for node in configuration.iterfind("nodes/node"):
        node.set("id", node_ids.get(node.get("uname", ""), node.get("id", "")))
    for section in list(configuration):
        if len(section) == 0:
            configuration.remove(section)
    return etree.tostring(configuration, encoding="unicode")


def node_ids(cib: str) -> dict[str, str]:
    """Return the id of each node by name, from the XML of a CIB or of a part of one."""
    return {node.get("uname", ""): node.get("id", "") for node in etree.fromstring(cib).iterfind(".//node[@uname]")}


def _section(configuration: etree._Element, name: str) -> etree._Element:
    section = configuration.find(name)
    assert section is not None
    return section


def _nvpairs(parent: etree._Element, kind: str, owner: str, words: list[str]) -> None:
    if not words:
        return
    identity = f"{owner}-{kind.replace('_', '-')}"
    pairs = etree.SubElement(parent, kind, id=identity)
    for word in words:
        name, equals, value = word.partition("=")
        if not equals:
            raise ValueError(f"invalid argument {word!r}: expected NAME=VALUE")
        etree.SubElement(pairs, "nvpair", id=f"{identity}-{name}", name=name, value=value)


def _options(words: list[str]) -> dict[str, str]:
    return dict(word.split("=", 1) for word in words)


def _clauses(words: list[str]) -> list[tuple[str, list[str]]]:
    """Split the words at `params`, `meta` and `op`, into (keyword, words) pairs. The first pair has the keyword ""."""
    clauses: list[tuple[str, list[str]]] = [("", [])]
    for word in words:
        if word in ("params", "meta", "op"):
            clauses.append((word, []))
        else:
            clauses[-1][1].append(word)
    return clauses


def _property(configuration: etree._Element, words: list[str]) -> None:
    section = _section(configuration, "crm_config")
    existing = section.find("cluster_property_set")
    pairs = (
        existing
        if existing is not None
        else etree.SubElement(section, "cluster_property_set", id="cib-bootstrap-options")
    )
    for word in words:
        name, _, value = word.partition("=")
        etree.SubElement(pairs, "nvpair", id=f"cib-bootstrap-options-{name}", name=name, value=value)


def _primitive(configuration: etree._Element, words: list[str]) -> None:
    clauses = _clauses(words)
    identity, agent = clauses[0][1]
    parts = agent.split(":")
    attributes = {"id": identity, "class": parts[0], "type": parts[-1]}
    if len(parts) == 3:
        attributes["provider"] = parts[1]
    primitive = etree.SubElement(_section(configuration, "resources"), "primitive", attributes)
    for keyword, values in clauses[1:]:
        if keyword == "params":
            _nvpairs(primitive, "instance_attributes", identity, values)
        elif keyword == "meta":
            _nvpairs(primitive, "meta_attributes", identity, values)
    _operations(primitive, identity, [values for keyword, values in clauses if keyword == "op"])


def _operations(primitive: etree._Element, identity: str, all_values: list[list[str]]) -> None:
    if not all_values:
        return
    operations = etree.SubElement(primitive, "operations")
    for values in all_values:
        options = _options(values[1:])
        options.setdefault("interval", "0")
        name = values[0]
        etree.SubElement(operations, "op", {"id": f"{identity}-{name}-{options['interval']}", "name": name, **options})


def _collection(kind: str, configuration: etree._Element, words: list[str]) -> None:
    """Add a group or clone, and move its members into it. Earlier lines must have defined them."""
    clauses = _clauses(words)
    identity, *members = clauses[0][1]
    resources = _section(configuration, "resources")
    collection = etree.SubElement(resources, kind, id=identity)
    for keyword, values in clauses[1:]:
        if keyword == "meta":
            _nvpairs(collection, "meta_attributes", identity, values)
    for member in members:
        found = next((child for child in resources if child.get("id") == member), None)
        if found is None:
            raise ValueError(f"{member} is not defined before this line")
        collection.append(found)


def _score(word: str) -> str:
    if not word.endswith(":"):
        raise ValueError(f"invalid score {word!r}: expected a colon at its end")
    return SCORES.get(word[:-1].lower(), word[:-1])


def _location(configuration: etree._Element, words: list[str]) -> None:
    identity, resource, *more, score, node = words
    attributes = {"id": identity, "rsc": resource, "score": _score(score), "node": node, **_options(more)}
    etree.SubElement(_section(configuration, "constraints"), "rsc_location", attributes)


def _colocation(configuration: etree._Element, words: list[str]) -> None:
    identity, score, resource, with_resource, *more = words
    attributes = {"id": identity, "score": _score(score), "rsc": resource, "with-rsc": with_resource, **_options(more)}
    etree.SubElement(_section(configuration, "constraints"), "rsc_colocation", attributes)


def _order(configuration: etree._Element, words: list[str]) -> None:
    identity, first, then, *more = words
    attributes = {"id": identity, "first": first, "then": then, **_options(more)}
    etree.SubElement(_section(configuration, "constraints"), "rsc_order", attributes)


def _ticket(configuration: etree._Element, words: list[str]) -> None:
    identity, ticket, resource, *more = words
    attributes = {"id": identity, "ticket": ticket.removesuffix(":"), "rsc": resource, **_options(more)}
    etree.SubElement(_section(configuration, "constraints"), "rsc_ticket", attributes)


def _defaults(kind: str, configuration: etree._Element, words: list[str]) -> None:
    _nvpairs(_section(configuration, f"{kind}_defaults"), "meta_attributes", f"{kind}-options", words)


def _node(configuration: etree._Element, words: list[str]) -> None:
    (name, _, kind), attributes = words[0].partition(":"), words[1:]
    node = etree.SubElement(_section(configuration, "nodes"), "node", id=name, uname=name)
    if kind:
        node.set("type", kind)
    _nvpairs(node, "instance_attributes", f"nodes-{name}", attributes)


def _fencing_topology(configuration: etree._Element, words: list[str]) -> None:
    target, *levels = words
    if not target.endswith(":"):
        raise ValueError(f"invalid target {target!r}: expected a colon at its end")
    for index, devices in enumerate(levels, start=1):
        attributes = {"id": f"level-{target[:-1]}-{index}", "target": target[:-1], "index": str(index)}
        etree.SubElement(_section(configuration, "fencing-topology"), "fencing-level", attributes, devices=devices)


_BUILDERS: dict[str, Callable[[etree._Element, list[str]], None]] = {
    "property": _property,
    "node": _node,
    "primitive": _primitive,
    "group": partial(_collection, "group"),
    "clone": partial(_collection, "clone"),
    "location": _location,
    "colocation": _colocation,
    "order": _order,
    "rsc_ticket": _ticket,
    "rsc_defaults": partial(_defaults, "rsc"),
    "op_defaults": partial(_defaults, "op"),
    "fencing_topology": _fencing_topology,
}
