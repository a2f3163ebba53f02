# SPDX-License-Identifier: GPL-2.0-or-later
"""A configuration as validation reads it: templates and id-refs are resolved, and every rule counts as passing."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from ha.cib.language.attribute_sets import unconditional_values
from ha.cib.language.element import Element, children, within
from ha.cib.language.references import References
from ha.config.agent_metadata import Agent
from ha.pe.model.resource_rules import operations_of

RESOURCE_TAGS = ("primitive", "template", "group", "clone", "master", "bundle")


class Pair(NamedTuple):
    name: str
    value: str
    id: str


class Tree:
    def __init__(self, configuration: Element) -> None:
        self.configuration = configuration
        self.resources = list(within(configuration, *RESOURCE_TAGS))
        self.primitives = [each for each in self.resources if each.tag == "primitive"]
        self.templates = {each.get("id", ""): each for each in self.resources if each.tag == "template"}
        self._resolve = References(configuration).resolve
        self._referenced = {each.get("id-ref") for each in configuration.iter("*")} - {None}
        self._read_by_rules = {
            each.get("value") for each in configuration.iter("expression") if each.get("value-source")
        }

    def definition_of(self, resource: Element) -> Element:
        """Return the element that names the resource's agent: its template, or itself."""
        return self.templates.get(resource.get("template", ""), resource)

    def agent_of(self, resource: Element) -> Agent | None:
        """Return the agent of a primitive or template. None for other resources, and if its template is missing."""
        definition = self.definition_of(resource)
        agent_class, agent_type = definition.get("class"), definition.get("type")
        if not agent_class or not agent_type:
            return None
        return Agent(agent_class, definition.get("provider", "") if agent_class == "ocf" else "", agent_type)

    def pairs(self, holder: Element, tag: str) -> Iterator[Pair]:
        """Yield the pairs of all the holder's attribute sets with this tag."""
        for child in children(holder, tag):
            attribute_set = self._resolve(child)
            for pair in () if attribute_set is None else attribute_set.iter("nvpair"):
                resolved = self._resolve(pair)
                if resolved is not None and (name := pair.get("name") or resolved.get("name")):
                    yield Pair(name, resolved.get("value", ""), pair.get("id", ""))

    def inherited_pairs(self, resource: Element, tag: str) -> Iterator[Pair]:
        """Yield the resource's own pairs, then those of its template."""
        yield from self.pairs(resource, tag)
        if (definition := self.definition_of(resource)) is not resource:
            yield from self.pairs(definition, tag)

    def values(self, resource: Element, tag: str) -> dict[str, str]:
        """Return the values that hold for a resource whatever the rules say: its own, its template's, its parents'."""
        values: dict[str, str] = {}
        by_rule: set[str | None] = set()
        for holder in (resource, self.definition_of(resource), *resource.iterancestors(*RESOURCE_TAGS)):
            values = unconditional_values(holder, tag, self._resolve) | values
            by_rule.update(pair.get("name") for pair in holder.iterfind(f"{tag}[rule]/nvpair"))
        return {name: value for name, value in values.items() if name not in by_rule}

    def operations(self, resource: Element) -> list[Element]:
        """Return the resource's own <op> elements."""
        return operations_of(resource, self._resolve)

    def is_used_elsewhere(self, pair: Pair) -> bool:
        """Return True if a rule or an id-ref reads the pair, so that its name may be the operator's own."""
        return pair.name in self._read_by_rules or pair.id in self._referenced


def label(element: Element) -> str:
    """Return the element's id, or the tag of a section."""
    return element.get("id") or str(element.tag)
