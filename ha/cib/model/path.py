# SPDX-License-Identifier: GPL-2.0-or-later
"""The paths that v2 diffs use to name one element: /cib/configuration/resources/primitive[@id='web'].

Source: the observed form of Pacemaker's patch sets. An element without an id is named by its tag alone, which is a
good name only where it fits one child; comments have no name.
"""

from __future__ import annotations

import re
from collections import Counter

from lxml import etree

_STEP = re.compile(r"""/([A-Za-z_][\w.-]*)(?:\[@id=(?:'([^']*)'|"([^"]*)")\])?""")
MAX_PATH_LENGTH = 16 * 1024


def key_of(element: etree._Element) -> tuple[str, str | None]:
    """What makes two elements of the same parent the same one: tag and id; a comment is its text."""
    if isinstance(element.tag, str):
        return element.tag, element.get("id")
    return "#comment", element.text


def _step(element: etree._Element, twins: int) -> str | None:
    """The step that names `element` among its siblings, of which so many fit it; None when none can."""
    identity = element.get("id")
    if not isinstance(element.tag, str) or twins != 1:
        return None
    if identity is None:
        return f"/{element.tag}"
    quote = '"' if "'" in identity else "'"
    return None if quote in identity else f"/{element.tag}[@id={quote}{identity}{quote}]"


def path_of(element: etree._Element) -> str | None:
    """The path of `element`, or None when it or an element above cannot be told from its siblings."""
    return Paths().of(element)


class Paths:
    """Computes the paths of many elements of one document, counting the children of each parent only once.

    Whoever changes the document meanwhile calls `count` for every child that comes, goes or changes its id.
    """

    def __init__(self) -> None:
        self._twins: dict[etree._Element, Counter[tuple[object, str | None]]] = {}

    def of(self, element: etree._Element) -> str | None:
        """As path_of."""
        parent = element.getparent()
        if parent is None:
            return _step(element, 1)
        if parent not in self._twins:
            self._twins[parent] = _count(parent)
        above = self.of(parent)
        step = _step(element, self._twins[parent][element.tag, element.get("id")])
        if above is None or step is None or len(above) + len(step) > MAX_PATH_LENGTH:
            return None
        return above + step

    def count(self, child: etree._Element, change: int) -> None:
        """Record that `child` has just been added to its parent (+1), or is about to leave it (-1)."""
        parent = child.getparent()
        if parent is not None and parent in self._twins:
            for identity in {child.get("id"), None}:
                self._twins[parent][child.tag, identity] += change


def _count(parent: etree._Element) -> Counter[tuple[object, str | None]]:
    """The children by tag and id. Whoever has no id is known by the tag alone, so all with that tag are its twins."""
    twins = Counter[tuple[object, str | None]]((child.tag, child.get("id")) for child in parent)
    for tag, count in Counter(child.tag for child in parent).items():
        twins[tag, None] = count
    return twins


FEW = 4
"""So many children of one element are looked for one by one; for more an index of them pays."""


def child_of(parent: etree._Element, tag: str, identity: str | None) -> etree._Element | None:
    """The first child with this tag and id (None: without an id)."""
    return next((child for child in parent.iterchildren(tag) if child.get("id") == identity), None)


class Finder:
    """Finds elements by their paths in one document, which loses and changes elements meanwhile but gains none."""

    def __init__(self, root: etree._Element) -> None:
        self._root = root
        self._indices: dict[etree._Element, dict[tuple[str, str | None], list[etree._Element]]] = {}
        """The children of a parent by tag and id, the first of several twins last."""
        self._searched: dict[etree._Element, int] = {}
        self._latest: tuple[str, etree._Element | None] | None = None

    def resolve(self, path: str) -> etree._Element | None:
        """The first element at `path`, or None. Raises ValueError for what is no such path."""
        if self._latest is None or self._latest[0] != path:  # what is created together often has one parent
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
        twins = index.get((step.group(1), identity), [])
        while twins and twins[-1].getparent() is not parent:
            twins.pop()
        return twins[-1] if twins else None

    def gone(self) -> None:
        """An element is about to be taken out."""
        self._latest = None


def resolve(root: etree._Element, path: str) -> etree._Element | None:
    """As Finder.resolve, for one path."""
    return Finder(root).resolve(path)


def _identity(step: re.Match[str]) -> str | None:
    return step.group(2) if step.group(2) is not None else step.group(3)


def _fits(element: etree._Element, step: re.Match[str]) -> bool:
    identity = _identity(step)
    return element.tag == step.group(1) and (identity is None or element.get("id") == identity)
