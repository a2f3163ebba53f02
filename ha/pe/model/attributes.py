# SPDX-License-Identifier: GPL-2.0-or-later
"""Attribute sets of a document."""

from __future__ import annotations

from ha.cib.language.attribute_sets import read_sets
from ha.cib.language.element import Element
from ha.cib.language.rules import RuleInput
from ha.pe.model.document import Document


def read_blocks(
    _document: Document, parent: Element | None, tag: str, given: RuleInput, values: dict[str, str],
    first_id: str | None = None,
) -> None:  # fmt: skip
    read_sets(parent, tag, given, values, first_id)
