# SPDX-License-Identifier: GPL-2.0-or-later
"""A form as a tree of text, lists and mappings. Verbs build one from plain data, and so need no YAML parser."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Literal

from msgspec import Struct

from ha.cib.language.characters import NOT_XML, name_of
from ha.config.form.mistakes import FormError, Mistake, Place

_not_xml = re.compile(NOT_XML).search


Blank = Literal["null", "empty", "cut"]
"""The word null; nothing after the key; or text that YAML's syntax has cut off, as in `{a: 1,2}` and `a: #1`."""


class Node(Struct, frozen=True):
    """A value of the file. In a mapping, `line` is that of the key."""

    value: str | list[Node] | dict[str, Node] | None
    line: int = 0
    blank: Blank = "empty"
    """Why `value` is None, if it is."""
    former_order: tuple[str, ...] = ()
    """For a mapping with `<<`: its keys in the order in which releases up to 0.2.0 read them."""
    dropped: str = ""
    """`&` or `!!` if the text had a first word that YAML took as an unused anchor or an unknown tag."""


class Form(Struct, frozen=True):
    """A YAML file that is well-formed. Its keys are checked when it is merged."""

    source: str
    sections: dict[str, Node]
    is_remote: bool = False
    """True if the form came over HTTP. Masks then stand for stored secrets, and local files and variables are refused.
    """
    is_partial: bool = False
    """True if each entry is added or replaces the one of its name. Otherwise each section replaces the cluster's."""


def form_of(data: Mapping[str, object], source: str = "") -> Form:
    """Return the form for plain data: mappings, lists, text, integers and booleans. Raises FormError."""
    return form_of_root(_node_of(data, source), source)


def form_of_root(root: Node, source: str) -> Form:
    if not root.value:
        raise FormError(Mistake(Place(source, 1), "the file is empty; expected sections such as 'resources:'"))
    if not isinstance(root.value, dict):
        raise FormError(Mistake(Place(source, root.line), "expected sections such as 'resources:' or 'options:'"))
    return Form(source, root.value)


def _node_of(data: object, source: str) -> Node:
    if isinstance(data, Mapping):
        return Node({storable_text(str(key), Place(source)): _node_of(value, source) for key, value in data.items()})
    if isinstance(data, list | tuple):
        return Node([_node_of(each, source) for each in data])
    if data is None:
        return Node(None, blank="null")
    return Node(str(data).lower() if isinstance(data, bool) else storable_text(str(data), Place(source)))


def storable_text(text: str, place: Place) -> str:
    if found := _not_xml(text):
        raise FormError(Mistake(place, f"invalid character {name_of(found[0])}: the CIB cannot store it"))
    return text
