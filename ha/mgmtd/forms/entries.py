# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the values that were entered in a form, and assigns each mistake to its field."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

from lxml.etree import _Element as Element

from ha.cib.schema.attribute_types import attribute_type
from ha.client.editing.definitions import require_unused
from ha.client.errors import ClientError
from ha.client.proposals import InvalidChange
from ha.config.form.mistakes import FormError, quoted
from ha.config.form.tree import form_of
from ha.config.validation.finding import Finding
from ha.lib.masking import MASK
from ha.mgmtd.forms.model import Entries, FieldError, FormField, WebForm

_GRAMMAR = {
    "name": ("primitive", "id", "a letter, followed by letters, digits, '-', '_' or '.'"),
    "interval": ("op", "interval", "a duration such as 30s or 2min"),
    "timeout": ("op", "timeout", "a duration such as 30s or 2min"),
}
"""For a type of field: the tag and the attribute whose grammar it has, and what that expects."""


def checked(form: WebForm, entries: Entries) -> dict[str, str]:
    """Return the entries that differ from what the form shows. Raises FieldError with all that do not fit it."""
    fields = form.fields
    for prefix in (section.prefix for section in form.sections if section.prefix):
        fields |= {key: FormField(key, key) for key in entries.keys() - {*fields, prefix} if key.startswith(prefix)}
    changed = {key: value for key, value in entries.items() if key not in fields or value != fields[key].value}
    missing = {key: "" for key, field in fields.items() if field.required and not field.value}
    if mistakes := {key: text for key, value in (missing | changed).items() if (text := _flaw(fields.get(key), value))}:
        raise FieldError(mistakes)
    return changed


def _flaw(field: FormField | None, value: str) -> str:
    if field is None:
        return "the form has no such field"
    if field.locked or not value:
        return field.locked or ("a value is required" if field.required else "")
    if MASK in value:
        return f"{MASK} stands for a secret; to change this value, type all of it"
    try:
        form_of({field.key: value})
    except FormError as error:
        return str(error)
    if field.type in ("select", "flag") and value not in field.choices:
        return f"{quoted(value)} is not one of the choices"
    if field.type in _GRAMMAR:
        tag, attribute, expected = _GRAMMAR[field.type]
        if not attribute_type(tag, attribute).allows(value):
            return f"invalid {field.type} {quoted(value)}: expected {expected}"
    return ""


def under(prefix: str, entries: Entries) -> dict[str, str]:
    """Return the entries whose keys have this prefix, without it."""
    return {key.removeprefix(prefix): value for key, value in entries.items() if key.startswith(prefix)}


@contextlib.contextmanager
def at_field(key: str) -> Iterator[None]:
    """Turn a ClientError into a FieldError for one field."""
    try:
        yield
    except ClientError as error:
        raise FieldError({key: str(error)}) from error


def require_new_name(cib: Element, key: str, name: str) -> None:
    """Raise FieldError if the name in the field `key` is taken."""
    with at_field(key):
        require_unused(cib, name)


@contextlib.contextmanager
def at_their_fields(key_of: Callable[[Finding], str]) -> Iterator[None]:
    """Turn the findings of validation into a FieldError. `key_of` returns "" for one that has no field."""
    try:
        yield
    except InvalidChange as error:
        texts: dict[str, list[str]] = {}
        for finding in error.findings:
            texts.setdefault(key_of(finding), []).append(str(finding))
        raise FieldError({key: "\n".join(lines) for key, lines in texts.items()}) from error
