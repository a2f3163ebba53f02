# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds, adds and removes the <op> elements of a primitive, also those that it inherits from a template."""

from __future__ import annotations

import copy

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.values import interval_ms
from ha.cib.model.upgrade import FreeIds
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit

_ROLES = {"": "unpromoted", "started": "unpromoted", "slave": "unpromoted", "master": "promoted"}
"""The other names of a role. An operation without a role applies to every active instance that is not promoted."""


def role_of(operation: Element) -> str:
    """Return "promoted", "unpromoted" or "stopped"."""
    word = operation.get("role", "").lower()
    return _ROLES.get(word, word)


def interval_of(operation: Element) -> int:
    return interval_ms(operation.get("interval"))


class SharedOperations(ClientError):
    """A resource shares its operations with another."""


class Operations:
    """The <op> elements of one primitive or template, changed in place. Raises SharedOperations."""

    def __init__(self, configuration: Element, primitive: Element) -> None:
        self.primitive = primitive
        self.name = primitive.get("id", "")
        self.defaults = configuration.find("op_defaults")
        self._ids = FreeIds(configuration)
        templates = configuration.iterfind("resources/template")
        self.template = next((each for each in templates if each.get("id") == primitive.get("template")), None)
        referred = {each.get("id-ref") for each in configuration.iter("operations", "op")} - {None}
        parts = [
            part for each in (primitive, self.template) if each is not None for part in each.iter("operations", "op")
        ]
        if any(part.get("id-ref") or part.get("id") in referred for part in parts):
            text = f"{self.name} shares operations with another resource by id-ref"
            raise SharedOperations(Exit.UNSAFE, text, "give it its own with: ha config edit")

    def own(self) -> list[Element]:
        return self.primitive.findall("operations/op")

    def inherited(self) -> list[Element]:
        """Return the template's operations that no operation of the same name and role overrides."""
        overridden = {(each.get("name"), role_of(each)) for each in self.own()}
        offered = [] if self.template is None else self.template.findall("operations/op")
        return [each for each in offered if (each.get("name"), role_of(each)) not in overridden]

    def named(self, action: str, *id_words: str) -> list[Element]:
        """Return the operations of this name. Inherited ones are first copied, so that they can be changed."""
        for each in self.inherited():
            if each.get("name") == action:
                self.add(each, *id_words)
        return [each for each in self.own() if each.get("name") == action]

    def add(self, model: Element, *id_words: str) -> Element:
        """Append a copy of an operation, with new ids that contain `id_words`."""
        block = self.primitive.find("operations")
        block = etree.SubElement(self.primitive, "operations") if block is None else block
        block.append(operation := copy.deepcopy(model))
        interval = [operation.get("interval", "")] if interval_of(operation) else []
        operation.set("id", identity := self._ids.claim(self.name, *id_words, operation.get("name", ""), *interval))
        for part in operation.iterfind(".//*[@id]"):
            part.set("id", self._ids.claim(identity, part.get("name") or part.tag))
        return operation

    def set_pair(self, operation: Element, tag: str, name: str, value: str) -> None:
        """Set a parameter or a meta attribute of an operation."""
        pairs = pairs_named(operation, tag, name)
        if not pairs:
            block = next((each for each in operation.iterfind(f"{tag}[@id]") if each.find("rule") is None), None)
            if block is None:
                block = etree.SubElement(operation, tag, id=self._ids.claim(operation.get("id", ""), tag))
            pairs = [etree.SubElement(block, "nvpair", id=self._ids.claim(block.get("id", ""), name), name=name)]
        pairs[0].set("value", value)


def pairs_named(holder: Element, tag: str, name: str) -> list[Element]:
    return [each for each in holder.iterfind(f"{tag}/nvpair") if each.get("name") == name]


def remove(element: Element) -> None:
    """Remove an <op> or an <nvpair>, and its container if that is then empty."""
    container = element.getparent()
    assert container is not None
    container.remove(element)
    if not len(container) and (holder := container.getparent()) is not None:
        holder.remove(container)
