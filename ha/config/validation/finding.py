# SPDX-License-Identifier: GPL-2.0-or-later
"""The record of one mistake in a configuration."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.config.spelling import did_you_mean, with_suggestion

Severity = Literal["error", "warning"]
Kind = Literal[
    "agent",
    "metadata",
    "parameter",
    "missing-parameter",
    "meta",
    "option",
    "node",
    "resource",
    "value",
    "constraint",
    "no-effect",
    "parameter-value",
    "unlikely-value",
    "character",
    "conflict",
    "enabled-at-boot",
]


class Finding(Struct, frozen=True):
    severity: Severity
    kind: Kind
    element: str
    """The id of the resource, operation, constraint or node. For a section such as crm_config, its tag."""
    key: str
    """The name of the parameter, meta attribute, option or XML attribute."""
    text: str
    """What is wrong, with the name of the element. `str()` adds the suggestion, or else the remedy."""
    suggestion: str = ""
    """The nearest valid word."""
    value: str = ""
    """The unknown name or invalid value, if the mistake is not in the key."""
    source_id: str = ""
    """The id of the innermost element with the mistake, such as an nvpair, if that is not `element`."""
    existing: bool = False
    """The previous configuration had the same mistake."""
    remedy: str = ""

    def __str__(self) -> str:
        return f"{self.text}; {self.advice}" if self.advice else self.text

    @property
    def advice(self) -> str:
        """Return the suggestion as a question, or else the remedy."""
        return did_you_mean(self.suggestion) or self.remedy

    @property
    def problem(self) -> str:
        """Return the message without the remedy."""
        return with_suggestion(self.text, self.suggestion)

    @property
    def identity(self) -> tuple[str, ...]:
        """Return a key that is equal for the same mistake in two versions of a configuration."""
        return self.kind, self.element, self.key, self.value
