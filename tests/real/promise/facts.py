# SPDX-License-Identifier: GPL-2.0-or-later
"""Turns machine-readable output into facts about its shape, which do not depend on times, paths or wording."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from lxml import etree
from prometheus_client.parser import text_string_to_metric_families
from ruamel.yaml import YAML, YAMLError

Facts = dict[str, set[str]]
"""The facts of each call, by the call's name."""

TYPES = {bool: "boolean", int: "number", float: "number", str: "text", list: "list", dict: "object"}
ANY_TYPE = "any"
"""The type of a null. A later release may fill the field, but must keep it."""
CODES = ("code", "error", "kind", "severity", "state", "role", "outcome", "changed", "dry_run", "action")
"""Programs compare the values of these keys, so the value is a fact too, if it is a single word."""
BY_CHANCE = ("clock_skews",)
"""Whether these lists have elements depends on the machine's load."""


def of_data(data: object, path: str = "") -> Iterator[str]:
    """Yield the type at each path. All elements of a list have the same path."""
    yield f"{path or '.'}: {TYPES.get(type(data), ANY_TYPE)}"
    if isinstance(data, dict):
        for key, value in data.items():
            yield from of_data([] if key in BY_CHANCE else value, f"{path}.{key}")
            if key in CODES and isinstance(value, str | int) and re.fullmatch(r"[\w-]+", str(value)):
                yield f"{path}.{key} = {value}"
    elif isinstance(data, list):
        for element in data:
            yield from of_data(element, f"{path}[]")


def of_xml(element: etree._Element, parent: str = "") -> Iterator[str]:
    path = f"{parent}/{element.tag}"
    yield path
    yield from (f"{path}/@{name}" for name in element.attrib)
    for child in element.iterchildren(etree.Element):
        yield from of_xml(child, path)


def of_metrics(text: str) -> Iterator[str]:
    for family in text_string_to_metric_families(text):
        for sample in family.samples:
            yield f"{sample.name}{{{','.join(sorted(sample.labels))}}}: {family.type}"


READERS = {
    "exit": lambda text: (),
    "text": lambda text: [f"prints {text!r}"],
    "json": lambda text: of_data(json.loads(text)),
    "json-lines": lambda text: of_data([json.loads(line) for line in text.splitlines()]),
    "yaml": lambda text: of_data(YAML(typ="safe").load(text)),
    "xml": lambda text: of_xml(etree.fromstring(text.encode())),
    "metrics": of_metrics,
}


def of_output(form: str, text: str) -> set[str]:
    """Return the facts of output in one of the forms of READERS. Invalid output has none of the expected facts."""
    try:
        return set(READERS[form](text))
    except (ValueError, etree.XMLSyntaxError, YAMLError):
        return {f"invalid {form}: {text[:200]!r}"}


def missing(recorded: set[str], found: set[str]) -> list[str]:
    """Return the recorded facts that no longer hold."""
    fields = {f"{fact.rpartition(': ')[0]}: {ANY_TYPE}" for fact in found}
    return sorted(recorded - found - fields)
