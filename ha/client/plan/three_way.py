# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries a change over to a configuration that others have changed in the meantime: a three-way merge of XML."""

from __future__ import annotations

import copy
from collections import Counter
from typing import TypeVar

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.parse import describe
from ha.cib.model.diff import same
from ha.cib.model.document import attributes_of
from ha.cib.model.edit import PASSING_ATTRIBUTES
from ha.cib.model.path import key_of

_Key = tuple[str, str | None, int]
_Value = TypeVar("_Value")


class Conflict(Exception):
    """Both sides have changed the element that the text describes."""


def merged_cib(base: Element, mine: Element, theirs: Element) -> Element:
    """Return a copy of the <cib> `theirs` with the change from `base` to `mine`. Raises Conflict.

    The status and the version are those of `theirs`.
    """
    cib = copy.deepcopy(theirs)
    passing = {name: value for name, value in attributes_of(theirs).items() if name in PASSING_ATTRIBUTES}
    settings = _attributes(base, mine, theirs, skipped=PASSING_ATTRIBUTES)
    cib.attrib.clear()
    for name, value in (settings | passing).items():
        cib.set(name, value)
    (old,), (wanted,), (present,) = (each.findall("configuration") for each in (base, mine, cib))
    cib.replace(present, _merged(old, wanted, present))
    return cib


def _merged(base: Element, mine: Element, theirs: Element) -> Element:
    if same(base, mine):
        return copy.deepcopy(theirs)
    if same(base, theirs):
        return copy.deepcopy(mine)
    element = etree.Element(mine.tag, _attributes(base, mine, theirs))
    old, wanted, present = map(_children, (base, mine, theirs))
    for key in _order(list(old), list(wanted), list(present), mine):
        if key in old and key in wanted and key in present:
            element.append(_merged(old[key], wanted[key], present[key]))
            continue
        child, other = (wanted[key], present.get(key)) if key in wanted else (present[key], None)
        unchanged = old.get(key, other)  # one side has deleted it, or both have added it
        if unchanged is not None and not same(child, unchanged):
            raise Conflict(describe(child))
        if key not in old:
            element.append(copy.deepcopy(child))
    return element


def _attributes(base: Element, mine: Element, theirs: Element, skipped: frozenset[str] = frozenset()) -> dict[str, str]:
    old, wanted, present = map(attributes_of, (base, mine, theirs))
    names = (name for name in {**wanted, **present} if name not in skipped)
    chosen = {name: _changed(old.get(name), wanted.get(name), present.get(name), mine) for name in names}
    return {name: value for name, value in chosen.items() if value is not None}


def _changed(old: _Value, wanted: _Value, present: _Value, element: Element) -> _Value:
    """Return the value of the side that has changed it."""
    if old != wanted != present != old:
        raise Conflict(describe(element))
    return present if wanted == old else wanted


def _children(element: Element) -> dict[_Key, Element]:
    seen: Counter[tuple[str, str | None]] = Counter()
    children = {}
    for child in element:
        seen[key := key_of(child)] += 1
        children[(*key, seen[key])] = child
    return children


def _order(old: list[_Key], wanted: list[_Key], present: list[_Key], element: Element) -> list[_Key]:
    """Return the children of both sides. One that only one side has follows its predecessor there."""
    common = set(old) & set(wanted) & set(present)
    before, mine, theirs = ([key for key in side if key in common] for side in (old, wanted, present))
    leading, other = (wanted, present) if _changed(before, mine, theirs, element) == mine else (present, wanted)
    following: dict[_Key | None, list[_Key]] = {}
    known, anchor = set(leading), None
    for key in other:
        if key in known:
            anchor = key
        else:
            following.setdefault(anchor, []).append(key)
    return [*following.get(None, ()), *(each for key in leading for each in (key, *following.get(key, ())))]
