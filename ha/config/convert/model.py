# SPDX-License-Identifier: GPL-2.0-or-later
"""The result of a conversion. Nothing is dropped silently: every difference from the input gets a remark."""

from __future__ import annotations

from typing import Literal, TypeAlias

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import line_of
from ha.lib.errors import Mistakes

Weight: TypeAlias = Literal["lost", "changed"]
""""lost": the result lacks the setting and its effect. "changed": it has another form, or should be reviewed."""


class Remark(Struct, frozen=True):
    """One difference between the input and the result."""

    weight: Weight
    where: str
    """FILE:LINE in a text file, or the element of a CIB."""
    what: str
    advice: str = ""
    """What to do instead, if anything."""
    source: str = ""
    """FILE:LINE of the element that `where` names."""


class Remarks(Struct):
    """Collects remarks in the order in which they are made. `filename` is that of the CIB whose elements they name."""

    filename: str = ""
    made: list[Remark] = []

    def lost(self, where: str | etree._Element, what: str, advice: str = "") -> None:
        self._add("lost", where, what, advice)

    def changed(self, where: str | etree._Element, what: str, advice: str = "") -> None:
        self._add("changed", where, what, advice)

    def _add(self, weight: Weight, where: str | etree._Element, what: str, advice: str) -> None:
        if isinstance(where, str):
            self.made.append(Remark(weight, where, what, advice))
            return
        line = next(filter(None, map(line_of, (where, *where.iterancestors()))), 0)
        source = f"{self.filename}:{line}" if line else self.filename
        self.made.append(Remark(weight, _name(where), what, advice, source))


def _name(element: etree._Element) -> str:
    if element.tag == "nvpair" and next(element.iterancestors("crm_config"), None) is not None:
        return f"crm_config {element.get('name')}"
    return f"{element.tag} {element.get('uname') or element.get('id', '')}".rstrip()


class Conversion(Struct, frozen=True):
    """The converted files, as text by file name (cib.xml, ha.cf), and the remarks about them."""

    files: dict[str, str]
    remarks: tuple[Remark, ...] = ()

    @property
    def complete(self) -> bool:
        return not any(remark.weight == "lost" for remark in self.remarks)


class ConversionError(Mistakes):
    """The input cannot be used at all. `problems` lists every mistake, with its place."""
