# SPDX-License-Identifier: GPL-2.0-or-later
"""One entry of a simulation's report."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

_NOTHING: Mapping[str, str] = MappingProxyType({})
_NO_AMOUNTS: Mapping[str, int] = MappingProxyType({})


class Item:
    """One entry of a report. `text` is its line in text output.

    In XML output it is the element `tag` with `attributes`, and has a child for each of `amounts`. If `tag` is empty,
    the attributes are set on the element of the enclosing section.
    """

    __slots__ = ("amounts", "attributes", "tag", "text")

    def __init__(
        self, text: str, tag: str = "", attributes: Mapping[str, str] = _NOTHING,
        amounts: Mapping[str, int] = _NO_AMOUNTS,
    ) -> None:  # fmt: skip
        self.text = text
        self.tag = tag
        self.attributes = attributes
        self.amounts = amounts
