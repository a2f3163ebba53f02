# SPDX-License-Identifier: GPL-2.0-or-later
"""One reason to refuse a change; see `ha.client.outages`."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.lib.errors import with_remedy

HarmCode = Literal[
    "service-down", "quorum-lost", "node-fenced", "node-unfenceable", "check-fails", "parameters-rejected"
]


class Harm(Struct, frozen=True):
    """An outage that a change would cause. `str()` is the whole sentence."""

    code: HarmCode
    subjects: tuple[str, ...]
    """The primitives or nodes that it would hit."""
    text: str
    remedy: str

    def __str__(self) -> str:
        return with_remedy(self.text, self.remedy)
