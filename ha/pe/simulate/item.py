# SPDX-License-Identifier: GPL-2.0-or-later
"""One entry of a simulation's report."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

_NOTHING: Mapping[str, str] = MappingProxyType({})
_NO_AMOUNTS: Mapping[str, int] = MappingProxyType({})


class Item:
    """One thing that is told. `text` is its line for people; for programs it is the element `tag`, with a child for
    each of `amounts`. Without a tag, the attributes belong to the section's own element."""

    __slots__ = ("amounts", "attributes", "tag", "text")

    def __init__(
        self, text: str, tag: str = "", attributes: Mapping[str, str] = _NOTHING,
        amounts: Mapping[str, int] = _NO_AMOUNTS,
    ) -> None:  # fmt: skip
        self.text = text
        self.tag = tag
        self.attributes = attributes
        self.amounts = amounts
