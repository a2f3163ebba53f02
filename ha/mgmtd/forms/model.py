# SPDX-License-Identifier: GPL-2.0-or-later
"""A form as data."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

from msgspec import Struct

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit

Entries = Mapping[str, str]
"""The changed values by the keys of their fields. An empty value removes the setting."""


class FormField(Struct, frozen=True):
    key: str
    """Such as `name`, `params.ip`, `meta.priority` or `op.stop.timeout`."""
    label: str
    summary: str = ""
    description: str = ""
    type: str = "string"
    """An OCF type, `password`, or `flag` for a choice between "true" and nothing."""
    value: str = ""
    """What is stored, with masks for secrets."""
    default: str = ""
    choices: tuple[str, ...] = ()
    """The allowed values of a `select`, and suggestions for other types."""
    required: bool = False
    locked: str = ""
    """The reason why the form cannot change the value."""
    fold: str = ""
    """The title under which a rarely needed field is folded away."""


class FormSection(Struct, frozen=True):
    title: str
    fields: list[FormField]
    about: str = ""
    columns: Literal[2, 3] = 2
    needs: str = ""
    """The key of a field that must have a value for the section to apply."""
    prefix: str = ""
    """If set, the section takes any further key that begins like this."""
    folded: bool = False
    """The section is rarely needed, and shown only on request unless one of its fields has a value."""


class WebForm(Struct, frozen=True):
    title: str
    sections: list[FormSection]
    about: str = ""
    related: tuple[str, ...] = ()
    """The resources around and inside this one, which have forms of their own."""

    @property
    def fields(self) -> dict[str, FormField]:
        return {field.key: field for section in self.sections for field in section.fields}


class FieldError(ClientError):
    """Entered values are refused. `fields` has a message by key, and under "" the one that concerns no single field."""

    def __init__(self, fields: Mapping[str, str]) -> None:
        lines = (f"{text} (field {key})" if key else text for key, text in fields.items())
        super().__init__(Exit.CONFIGURATION, "\n".join(lines))
        self.fields = dict(fields)
