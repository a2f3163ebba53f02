# SPDX-License-Identifier: GPL-2.0-or-later
"""The values that a program gives to a verb, and their form in the CIB."""

from __future__ import annotations

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit

Value = str | int | float | bool
"""What a program may give as a parameter, an attribute or an option."""


def as_text(value: Value) -> str:
    """Return a value as the CIB stores it. Raises ClientError (64) for a type that has no such form."""
    if not isinstance(value, str | int | float):
        raise ClientError(
            Exit.USAGE, f"invalid value of type {type(value).__name__}: expected text, a number or a bool"
        )
    return str(value).lower() if isinstance(value, bool) else str(value)


def given(**keys: object) -> dict[str, object]:
    """Return the keys that have a value, spelled as in the YAML form."""
    return {key.rstrip("_").replace("_", "-"): value for key, value in keys.items() if value not in (None, "", {})}
