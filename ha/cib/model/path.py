# SPDX-License-Identifier: GPL-2.0-or-later
"""The paths by which v2 diffs identify an element, such as /cib/configuration/resources/primitive[@id='web'].

An element without an id is identified by its tag alone, which works only if no sibling has that tag. Comments have no
path. Source: Pacemaker's patch sets.
"""

from __future__ import annotations

import re
from collections import Counter

from lxml import etree

_STEP = re.compile(r"""/([A-Za-z_][\w.-]*)(?:\[@id=(?:'([^']*)'|"([^"]*)")\])?""")
MAX_PATH_LENGTH = 16 * 1024


def key_of(element: etree._Element) -> tuple[str, str | None]:
    """Return the key that identifies an element among its siblings: its tag and id or, for a comment, its text."""
    if isinstance(element.tag, str):
        return element.tag, element.get("id")
    return "#comment", element.text


def _step(element: etree._Element, matches: int) -> str | None:
    """Return the path step for `element`, or None if it has no unique one. `matches` is how many siblings the step
    matches.
    """
    identity = element.get("id")
    if not isinstance(element.tag, str) or matches != 1:
        return None
    if identity is None:
        return f"/{element.tag}"
    quote = '"' if "'" in identity else "'"
    return None if quote in identity else f"/{element.tag}[@id={quote}{identity}{quote}]"


class Paths:
    """Computes the paths of many elements of one document, counting the children of each parent only once.

    If the document changes meanwhile, call `count` for every child that is added, removed or given another id.
    """

    def __init__(self) -> None:
        self._matches: dict[etree._Element, Counter[tuple[object, str | None]]] = {}

    def of(self, element: etree._Element) -> str | None:
        """Return the path of `element`, or None if it has no unique one."""
        parent = element.getparent()
        if parent is None:
            return _step(element, 1)
        if parent not in self._matches:
            self._matches[parent] = _count(parent)
        above = self.of(parent)
        step = _step(element, self._matches[parent][element.tag, element.get("id")])
        if above is None or step is None or len(above) + len(step) > MAX_PATH_LENGTH:
            return None
        return above + step

    def count(self, child: etree._Element, change: int) -> None:
        """Record that `child` has just been added to its parent (+1), or is about to leave it (-1)."""
        parent = child.getparent()
        if parent is not None and parent in self._matches:
            for identity in {child.get("id"), None}:
                self._matches[parent][child.tag, identity] += change


def _count(parent: etree._Element) -> Counter[tuple[object, str | None]]:
    """Count an element's children by (tag, id). The key (tag, None) counts all children with that tag."""
    matches = Counter[tuple[object, str | None]]((child.tag, child.get("id")) for child in parent)
    for tag, count in Counter(child.tag for child in parent).items():
        matches[tag, None] = count
    return matches


FEW = 4
"""Up to this many children of one element are searched for linearly. For more, building an index is faster."""


def child_of(parent: etree._Element, tag: str, identity: str | None) -> etree._Element | None:
    """Return the first child with this tag and id, or None. An `identity` of None matches a child without an id."""
    return next((child for child in parent.iterchildren(tag) if child.get("id") == identity), None)


class Finder:
    """Finds elements by path in one document. Meanwhile elements may be removed or changed, but not added."""

    def __init__(self, root: etree._Element) -> None:
        self._root = root
        self._indices: dict[etree._Element, dict[tuple[str, str | None], list[etree._Element]]] = {}
        """The children of each parent by tag and id, in reverse document order."""
        self._searched: dict[etree._Element, int] = {}
        self._latest: tuple[str, etree._Element | None] | None = None

    def resolve(self, path: str) -> etree._Element | None:
        """Return the first element at `path`, or None. Raises ValueError if the path is malformed."""
        if self._latest is None or self._latest[0] != path:  # consecutive creations often share a parent
            self._latest = path, self._follow(path)
        return self._latest[1]

    def _follow(self, path: str) -> etree._Element | None:
        if len(path) > MAX_PATH_LENGTH:
            raise ValueError(f"path longer than {MAX_PATH_LENGTH} characters")
        steps = list(_STEP.finditer(path))
        if not steps or sum(len(step.group()) for step in steps) != len(path):
            raise ValueError(f"invalid path {path[:200]!r} in the patch")
        if not _fits(self._root, steps[0]):
            return None
        node: etree._Element | None = self._root
        for step in steps[1:]:
            node = self._child(node, step) if node is not None else None
        return node

    def _child(self, parent: etree._Element, step: re.Match[str]) -> etree._Element | None:
        identity = _identity(step)
        if identity is None:
            return next(parent.iterchildren(step.group(1)), None)
        index = self._indices.get(parent)
        if index is None:
            searched = self._searched[parent] = self._searched.get(parent, 0) + 1
            if searched <= FEW:
                return child_of(parent, step.group(1), identity)
            index = self._indices[parent] = {}
            for child in reversed(parent):
                index.setdefault(key_of(child), []).append(child)
        matches = index.get((step.group(1), identity), [])
        while matches and matches[-1].getparent() is not parent:
            matches.pop()
        return matches[-1] if matches else None

    def gone(self) -> None:
        """Drop the cached last result. Call it before an element is removed."""
        self._latest = None


def resolve(root: etree._Element, path: str) -> etree._Element | None:
    """Return the first element at `path`, or None. Raises ValueError if the path is malformed."""
    return Finder(root).resolve(path)


def _identity(step: re.Match[str]) -> str | None:
    return step.group(2) if step.group(2) is not None else step.group(3)


def _fits(element: etree._Element, step: re.Match[str]) -> bool:
    identity = _identity(step)
    return element.tag == step.group(1) and (identity is None or element.get("id") == identity)
