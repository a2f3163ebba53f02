# SPDX-License-Identifier: GPL-2.0-or-later
"""docs/reference/attributes.md lists exactly the attributes that the product knows, with their defaults and values."""

from __future__ import annotations

import re
from typing import NamedTuple

import pytest
from lxml import etree

from ha.cib.language.meta_attributes import (
    ALERT_META,
    OPERATION_META,
    RESOURCE_META,
    Table,
)
from ha.config import without_effect
from ha.config.validation.attributes import META_WORDS
from ha.crm.model import alerts
from ha.pe.core.configuration.operations import DEFAULT_TIMEOUT_MS
from tests.documents import REPOSITORY
from tests.unit.form.attributes_page import DOCUMENT, updated

PAGE = DOCUMENT.read_text(encoding="utf-8")
RESOURCES, OPERATIONS, ALERTS = "Meta attributes of resources", "Operation attributes", "Meta attributes of alerts"


class Row(NamedTuple):
    default: str
    meaning: str


def section(heading: str) -> str:
    return PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]


def rows(heading: str) -> dict[str, Row]:
    """Return the rows below a heading by attribute name. A row with an empty cell does not count."""
    found = re.findall(r"(?m)^\| (`[^|]+) \| ([^|]+) \| ([^|]+) \|$", section(heading))
    return {name: Row(*cells) for names, *cells in found for name in re.findall(r"`(.+?)`", names)}


def in_operation_schema(path: str) -> set[str]:
    schema = etree.parse(REPOSITORY / "ha/cib/schema/resources.rng")
    found = schema.xpath(f"//r:element[@name='op']//{path}", namespaces={"r": "http://relaxng.org/ns/structure/1.0"})
    return set(found)


@pytest.mark.parametrize(("heading", "known"), [(RESOURCES, RESOURCE_META), (ALERTS, ALERT_META)])
def test_every_meta_attribute_has_a_row(heading: str, known: Table) -> None:
    assert set(rows(heading)) == set(known)


def test_every_operation_attribute_has_a_row() -> None:
    assert set(rows(OPERATIONS)) == set(OPERATION_META) | (in_operation_schema("r:attribute/@name") - {"id", "id-ref"})


def test_the_page_follows_the_table() -> None:
    assert updated(PAGE) == PAGE, "run: python -m tests.unit.form.attributes_page"


def test_an_update_corrects_names_and_defaults() -> None:
    stale = PAGE.replace("| `collocated` |", "| `together` |").replace("| `3121` |", "| `22` |")
    assert stale != PAGE
    assert updated(stale) == PAGE


def test_the_default_timeouts_are_those_of_the_daemons() -> None:
    assert OPERATION_META["timeout"].default_ms == DEFAULT_TIMEOUT_MS
    assert ALERT_META["timeout"].default_ms == alerts.DEFAULT_TIMEOUT_MS


@pytest.mark.parametrize("name", META_WORDS)
def test_every_value_of_a_meta_attribute_is_explained(name: str) -> None:
    assert set(META_WORDS[name]) <= set(re.findall(r"`(.+?)`", rows(RESOURCES)[name].meaning))


def test_every_value_of_on_fail_has_a_row() -> None:
    listed = re.findall(r"(?m)^\| `(.+?)` \|", section("Values of on-fail"))
    assert set(listed) == in_operation_schema("r:attribute[@name='on-fail']//r:value/text()")


def test_attributes_without_effect_are_marked() -> None:
    for heading, names in ((RESOURCES, without_effect.RESOURCE_META), (OPERATIONS, without_effect.OPERATION)):
        assert set(names) <= {name for name, row in rows(heading).items() if "no effect" in row.meaning}
