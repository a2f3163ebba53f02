# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that the resources and nodes which a configuration refers to exist."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ha.cib.language.element import Element
from ha.cib.language.node_names import node_key
from ha.config.remote_nodes import defined_nodes
from ha.config.spelling import nearest
from ha.config.validation.finding import Finding, Severity
from ha.config.validation.tree import Tree, label
from ha.stonith.model.configuration import WATCHDOG
from ha.stonith.model.device import Device

RESOURCE_ATTRIBUTES = ("rsc", "with-rsc", "first", "then")
MAX_SUGGESTIONS = 50
"""The most findings that get a suggestion. Each one compares a name with all resources or nodes, which is slow."""


class Reference(NamedTuple):
    place: str
    """The referring element, as a message names it."""
    holder: Element
    key: str
    name: str
    severity: Severity = "error"
    source_id: str = ""


def resource_findings(tree: Tree) -> Iterator[Finding]:
    """Yield the references to resources, templates and tags that do not exist."""
    known = {label(each) for each in (*tree.resources, *tree.configuration.findall("tags/tag"))}
    unknown = (each for each in _resource_references(tree) if each.name not in known)
    for number, each in enumerate(unknown):
        suggestion = nearest(each.name, known) if number < MAX_SUGGESTIONS else ""
        text = f"{each.place}: unknown {'template' if each.key == 'template' else 'resource'} {each.name!r}"
        yield Finding(each.severity, "resource", label(each.holder), each.key, text, suggestion, each.name)


def known_members(tree: Tree, cluster_nodes: tuple[str, ...], before: Element | None) -> list[str]:
    """Return the names of the cluster nodes: the given ones and those of `before`, or else the configuration's own."""
    return [*cluster_nodes, *_listed_nodes(before)] or _listed_nodes(tree.configuration)


def node_findings(tree: Tree, members: Sequence[str]) -> Iterator[Finding]:
    """Yield the references to unknown nodes. Yield none if no node is known, as before the first start."""
    if not members:
        return
    known = {node_key(name) for name in (*members, *_remote_nodes(tree))}
    bundles = {node_key(label(each)) for each in tree.resources if each.tag == "bundle"}
    unknown = (
        each for each in _node_references(tree)
        if node_key(each.name) not in known and re.sub(r"-\d+$", "", node_key(each.name)) not in bundles
    )  # fmt: skip
    for number, each in enumerate(unknown):
        suggestion = nearest(each.name, known) if number < MAX_SUGGESTIONS else ""
        if re.sub(r"\d", "", suggestion) == re.sub(r"\d", "", node_key(each.name)):
            suggestion = ""  # n3 is another node than n1, and no misspelling
        text = f"{each.place}: unknown node {each.name!r}"
        remedy = (
            f"if that node was deleted, remove the reference; to add it, run: ha cluster add-node {each.name}=ADDRESS"
        )
        yield Finding(
            each.severity,
            "node",
            label(each.holder),
            each.key,
            text,
            suggestion,
            each.name,
            each.source_id,
            remedy=remedy,
        )


def _resource_references(tree: Tree) -> Iterator[Reference]:
    for primitive in tree.primitives:
        if template := primitive.get("template"):
            yield Reference(f"resource {label(primitive)}", primitive, "template", template)
    for constraint in tree.configuration.findall("constraints/*"):
        place = f"constraint {label(constraint)}"
        for key in RESOURCE_ATTRIBUTES:
            if name := constraint.get(key):
                yield Reference(place, constraint, key, name)
        for member in constraint.iter("resource_ref"):
            yield Reference(place, constraint, "resource_ref", label(member))
    ids = {each.get("id") for each in tree.configuration.iter("*") if each.tag not in ("obj_ref", "resource_ref")}
    for tag in tree.configuration.findall("tags/tag"):
        for member in tag.iter("obj_ref"):
            if label(member) not in ids:  # a tag may also hold constraints and other elements
                yield Reference(f"tag {label(tag)}", tag, "obj_ref", label(member))
    for level in tree.configuration.iter("fencing-level"):
        for device in level.get("devices", "").replace(",", " ").split():
            if device != WATCHDOG.id:
                yield Reference(f"fencing level {label(level)}", level, "devices", device)


def _node_references(tree: Tree) -> Iterator[Reference]:
    for node in tree.configuration.findall("nodes/node"):
        if node.get("type") != "remote" and (name := node.get("uname")):
            yield Reference("nodes", node, "uname", name)
    for location in tree.configuration.iter("rsc_location"):
        place = f"constraint {label(location)}"
        if name := location.get("node"):
            yield Reference(place, location, "node", name)
        for expression in location.iter("expression"):
            is_literal = expression.get("value-source", "literal") == "literal"
            if is_literal and expression.get("attribute") == "#uname" and expression.get("operation") in ("eq", "ne"):
                yield Reference(place, location, "value", expression.get("value", ""), "error", label(expression))
    for level in tree.configuration.iter("fencing-level"):
        if name := level.get("target"):
            yield Reference(f"fencing level {label(level)}", level, "target", name)
    yield from _fence_targets(tree)


def _fence_targets(tree: Tree) -> Iterator[Reference]:
    """Yield the nodes that fence devices name. An unknown one is only a warning: a device may precede its node."""
    for device in tree.primitives:
        for pair in tree.inherited_pairs(device, "instance_attributes"):
            if pair.name in ("pcmk_host_list", "pcmk_host_map") and pair.value != "lrm://":
                for name in sorted(Device("", "", {pair.name: pair.value}).host_list):
                    yield Reference(f"{pair.name} of {label(device)}", device, pair.name, name, "warning", pair.id)


def _listed_nodes(configuration: Element | None) -> list[str]:
    nodes = () if configuration is None else configuration.findall("nodes/node")
    return [name for node in nodes if node.get("type") != "remote" and (name := node.get("uname"))]


def _remote_nodes(tree: Tree) -> Iterator[str]:
    yield from (node.name for node in defined_nodes(tree.configuration))
    yield from (node.get("uname") or "" for node in tree.configuration.findall("nodes/node[@type='remote']"))
