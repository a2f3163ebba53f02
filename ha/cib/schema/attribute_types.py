# SPDX-License-Identifier: GPL-2.0-or-later
"""The values that the grammar allows for each attribute, to check one value at a time and to offer the choices."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache

from lxml import etree
from msgspec import Struct

from ha.cib.language.ids import derive_id
from ha.cib.model.schema_faults import RNG
from ha.cib.schema import grammar

_PATTERNS = {"nonNegativeInteger": r"\s*\+?[0-9]+\s*"}


class AttributeType(Struct, frozen=True):
    """The values that the grammar allows for one attribute.

    Without `words`, `pattern` or `is_id`, any text is allowed.
    """

    name: str = ""
    """The definition in values.rng, such as "interval", if the attribute uses one."""
    words: tuple[str, ...] = ()
    pattern: str | None = None
    is_id: bool = False

    def allows(self, value: str) -> bool:
        if self.is_id:
            return derive_id(value) == value
        if self.pattern is not None:
            return re.fullmatch(self.pattern, value, re.ASCII) is not None
        return not self.words or value in self.words


_ANY_TEXT = AttributeType()


def attribute_type(tag: str, name: str) -> AttributeType:
    return attribute_types().get((tag, name), _ANY_TEXT)


@lru_cache(maxsize=1)
def attribute_types() -> dict[tuple[str, str], AttributeType]:
    """Return the type of every attribute, by tag and name."""
    whole = grammar("cib.rng")
    defines = {define.get("name", ""): define for define in whole.iterchildren(f"{RNG}define")}
    return {
        (element.get("name", ""), attribute.get("name", "")): _type_of(attribute, defines)
        for element in whole.iter(f"{RNG}element")
        for attribute in _attributes(element, defines)
    }


def _attributes(pattern: etree._Element, defines: dict[str, etree._Element]) -> Iterator[etree._Element]:
    for node in pattern:
        if node.tag == f"{RNG}attribute":
            yield node
        elif node.tag != f"{RNG}element":
            yield from _attributes(defines[node.get("name", "")] if node.tag == f"{RNG}ref" else node, defines)


def _type_of(attribute: etree._Element, defines: dict[str, etree._Element]) -> AttributeType:
    reference = attribute.find(f"{RNG}ref")
    name = "" if reference is None else reference.get("name", "")
    content = defines.get(name, attribute)
    data = content.find(f"{RNG}data")
    if data is None:
        return AttributeType(name, tuple(str(word.text) for word in content.iter(f"{RNG}value")))
    pattern = data.findtext(f"{RNG}param") or _PATTERNS.get(data.get("type", ""))
    return AttributeType(name, pattern=pattern, is_id=data.get("type") == "NCName")
