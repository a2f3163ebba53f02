# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the characters that an operator cannot see in a value, as text pasted from a web page or a document has them.

A message names the character and never shows the value, which may be a secret.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator

from ha.cib.language.characters import name_of
from ha.cib.language.element import Element, attribute_values
from ha.config.validation.attributes import place_of
from ha.config.validation.finding import Finding
from ha.config.validation.tree import label

MAX_NAMED = 3
_CATEGORIES = ("Cc", "Cf", "Zl", "Zp", "Zs")
_BLANK_LETTERS = re.compile("[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180d\u2800\u3164\ufe00-\ufe0f\uffa0]")
"""Letters, marks and symbols that are drawn as nothing."""
_IN_TYPOGRAPHIC_QUOTES = re.compile("[\u2018\u201c\u201e].*[\u2019\u201c\u201d]")
_WHITE_SPACE = {" ": "a space", "\t": "a tab", "\n": "a line break"}
_SETS = ("instance_attributes", "meta_attributes", "utilization", "cluster_property_set")


def character_findings(configuration: Element) -> Iterator[Finding]:
    """Yield a warning for each name or value with invisible characters. Descriptions may have any."""
    for element in configuration.iter("*"):
        values = attribute_values(element)
        is_pair = element.tag == "nvpair"
        if "description" in values or (is_pair and values.get("name") == "description"):
            values = {key: text for key, text in values.items() if key != ("value" if is_pair else "description")}
        for key, text in values.items():
            if not (flaw := hidden_characters(text)):
                continue
            holder = next(each for each in (element, *element.iterancestors()) if each.tag not in ("nvpair", *_SETS))
            name = values.get("name", "") if is_pair else key
            subject = f"the name {name!r}" if is_pair and key == "name" else f"the value of {name}"
            yield character_finding(f"{place_of(holder)}: {subject}", flaw, label(holder), name, label(element))


def character_finding(subject: str, flaw: str, element: str, key: str, source_id: str = "") -> Finding:
    return Finding(
        "warning", "character", element, key, f"{subject} {flaw}, which is taken as part of it", value=flaw,
        source_id=source_id, remedy="if that is not intended, type it again instead of pasting it",
    )  # fmt: skip


def hidden_characters(text: str) -> str:
    """Return a predicate that names what cannot be seen in `text`, such as "ends with a space"; or ""."""
    if not (text.isascii() and text.isprintable()):
        names = [name_of(each) for each in dict.fromkeys(text) if _is_invisible(each)]
        if names:
            return f"contains the invisible character{'s' if len(names) > 1 else ''} {', '.join(names[:MAX_NAMED])}"
        if _IN_TYPOGRAPHIC_QUOTES.fullmatch(text):
            return f"begins with the typographic quote {name_of(text[0])}"
    if not text.strip() or "\n" in text.strip():  # a separator, or several lines
        return ""
    if text[0] in _WHITE_SPACE:
        return f"begins with {_WHITE_SPACE[text[0]]}"
    return f"ends with {_WHITE_SPACE[text[-1]]}" if text[-1] in _WHITE_SPACE else ""


def _is_invisible(character: str) -> bool:
    if character in _WHITE_SPACE:
        return False
    return unicodedata.category(character) in _CATEGORIES or _BLANK_LETTERS.match(character) is not None
