# SPDX-License-Identifier: GPL-2.0-or-later
"""Transactions: changes of a document that can be undone and expressed as a v2 diff, in time proportional to the
change.

A transaction has four primitives: set an element's attributes, and insert, remove or move a child. It records how to
undo each, and writes the net effect as

    <diff format="2"><version><source .../><target .../></version>
      <change operation="delete" path="..."/>
      <change operation="modify" path="..."><change-list><change-attr name operation="set|unset" value/>...
         </change-list><change-result><TAG attributes/></change-result></change>
      <change operation="create" path="PARENT" position="N"><TAG>...</TAG></change>
      <change operation="move" path="..." position="N"/>
    </diff>

Deletions come first, then modifications, then creations and moves in the order of their positions in the finished
document. Source: the patch sets that crm_diff of Pacemaker 2.1 prints.

lxml keeps children in a linked list. len(), index() and insert() walk it, so none of them is called once per child.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Container, Mapping, Sequence

from lxml import etree

from ha.cib.language.parse import line_of
from ha.cib.model.document import Document, attributes_of
from ha.cib.model.path import FEW, Paths
from ha.cib.model.version import COUNTERS, counters
from ha.cib.msg import Version

PASSING_ATTRIBUTES = frozenset(
    (*COUNTERS, "have-quorum", "dc-uuid", "execution-date", "no-quorum-panic", "cib-last-written", "update-origin",
     "update-client", "update-user")
)  # fmt: skip
"""The attributes of <cib> that describe the current state, and do not count as configuration."""

NAMING_ATTRIBUTES = ("id", "id-ref", "rsc", "with-rsc", "first", "then", "template")


class Transaction:
    """A set of changes to one document, which can be rolled back. Nothing else may change the document meanwhile."""

    def __init__(self, document: Document, may_see: Callable[[etree._Element], bool] = lambda element: True) -> None:
        self.document = document
        self.may_see = may_see
        """Tests whether the author may read an element. Hidden ones never match, or a password could be guessed letter
        by letter.
        """
        self.before: Version = document.version
        self.sections: dict[str, None] = {}
        self.warnings: list[str] = []
        """What the author has asked for, and does not get."""
        self._parts: dict[etree._Element, None] = {}
        self._undo: list[Callable[[], None]] = []
        self._removed: list[str] = []
        self._changed: dict[etree._Element, dict[str, str]] = {}
        self._altered: dict[etree._Element, None] = {}
        self._added: dict[etree._Element, None] = {}
        self._moved: dict[etree._Element, None] = {}
        self._coarse: dict[etree._Element, str] = {}
        """The elements that the diff replaces as a whole, with their paths, because a changed descendant has no unique
        path.
        """
        self._lines: dict[etree._Element, int] = {}
        self._paths = Paths()

    # Primitives ------------------------------------------------------------------------------------------------------

    def set_attributes(self, element: etree._Element, attributes: Mapping[str, str], line: int = 0) -> None:
        """Replace all attributes of an element with `attributes`, in that order."""
        old = attributes_of(element)
        if list(old.items()) == list(attributes.items()):
            return
        self._touch(element)
        if not self.is_new(element):
            self._changed.setdefault(element, old)
        if line:
            self._lines[element] = line
        self._altered[element] = None
        self._undo.append(lambda: _set(element, old))
        self._paths.count(element, -1)
        _set(element, attributes)
        self._paths.count(element, +1)

    def insert(self, parent: etree._Element, index: int, element: etree._Element) -> None:
        """Insert a deep copy of `element` before the child at `index`."""
        self._add(parent, _child_at(parent, index), element)

    def append(self, parent: etree._Element, element: etree._Element) -> None:
        self._add(parent, None, element)

    def _add(self, parent: etree._Element, following: etree._Element | None, element: etree._Element) -> etree._Element:
        new = copy.deepcopy(element)
        self._lines[new] = line_of(element)
        self._attach(parent, following, new)
        if not self.is_new(parent):
            self._added[new] = None
        self._touch(new)
        return new

    def remove(self, element: etree._Element) -> None:
        self._touch(element)
        parent = element.getparent()
        assert parent is not None, "the root cannot be removed"
        self._forget_within(element)
        if element in self._added:
            del self._added[element]
        elif not self.is_new(parent):
            path = self._paths.of(element)
            if path is None:
                self._coarsen(parent)
            else:
                self._removed.append(path)
            self._moved.pop(element, None)
        self._detach(element)

    def place(self, parent: etree._Element, places: Sequence[tuple[int, etree._Element]]) -> None:
        """Put each element at its index among the children of `parent`. The indices must be in ascending order.

        An existing child of `parent` is moved, and any other element is copied.
        """
        moved = dict.fromkeys(element for _, element in places if element.getparent() is parent)
        for element in moved:
            self._touch(element)
            self._detach(element)
        following = _child_at(parent, places[0][0]) if places else None
        at = places[0][0] if places else 0
        for index, element in places:
            assert index >= at, "places are sorted"
            while at < index and following is not None:
                at, following = at + 1, following.getnext()
            at = index
            if element in moved:
                self._attach(parent, following, element)
                if not self.is_new(element):
                    self._moved[element] = None
                self._touch(element)
                following = element
            else:
                following = self._add(parent, following, element)

    def _attach(self, parent: etree._Element, following: etree._Element | None, element: etree._Element) -> None:
        self._altered[parent] = None
        self._undo.append(lambda: parent.remove(element))
        _link(parent, following, element)
        self._paths.count(element, +1)

    def _detach(self, element: etree._Element) -> None:
        parent, following = element.getparent(), element.getnext()
        assert parent is not None, "the root stays where it is"
        self._altered[parent] = None
        self._undo.append(lambda: _link(parent, following, element))
        self._paths.count(element, -1)
        parent.remove(element)

    # Bookkeeping -----------------------------------------------------------------------------------------------------

    def _touch(self, element: etree._Element) -> None:
        part = self.document.touch(element)
        if part is not None:
            self._parts[part] = None
        self.sections[self.document.section_of(element)] = None

    def is_new(self, element: etree._Element) -> bool:
        """Return True if this transaction added the element or one of its ancestors."""
        return element in self._added or any(above in self._added for above in element.iterancestors())

    def _forget_within(self, element: etree._Element) -> None:
        """Drop the recorded changes inside an element that is being removed, because the diff does not need them."""
        if not (self._changed or self._added or self._moved or self._coarse):
            return
        for known in element.iter():
            self._changed.pop(known, None)
            self._moved.pop(known, None)
            self._coarse.pop(known, None)
            if known is not element:
                self._added.pop(known, None)

    def _coarsen(self, element: etree._Element) -> None:
        """Make the diff replace `element` as a whole, or its nearest ancestor that has a unique path."""
        node: etree._Element | None = element
        while node is not None:
            path = self._paths.of(node)
            if path is not None:
                self._coarse[node] = path
                return
            node = node.getparent()
        self._coarse[self.document.root] = "/cib"

    def line(self, element: etree._Element) -> int:
        """Return the line of the request's XML that created or changed `element`, or 0 if the request did neither."""
        if element in self._lines:
            return self._lines[element]
        return line_of(element) if self.is_new(element) else 0

    def parts(self) -> list[etree._Element]:
        """Return the sections and status children that were changed, including removed ones."""
        return list(self._parts)

    def altered(self) -> list[etree._Element]:
        """Return the elements whose own attributes or children were changed, including removed ones."""
        return list(self._altered)

    def is_added(self, element: etree._Element) -> bool:
        """Return True if this transaction inserted `element` itself, not just an ancestor of it."""
        return element in self._added

    def added_to(self, parent: etree._Element) -> list[etree._Element]:
        """Return the children that this transaction inserted into `parent`, which was there before."""
        return [element for element in self._added if element.getparent() is parent]

    def has_changed_attributes(self, element: etree._Element) -> bool:
        """Return True if this transaction set the attributes of `element`, which was there before."""
        return element in self._changed

    @property
    def is_empty(self) -> bool:
        return not (self._removed or self._changed or self._added or self._moved or self._coarse)

    @property
    def touches_configuration(self) -> bool:
        """True if anything has changed other than the status and the PASSING_ATTRIBUTES of <cib>."""
        if any(section not in ("status", "cib") for section in self.sections):
            return True
        return any(name not in PASSING_ATTRIBUTES for name in self.root_changes())

    def root_changes(self) -> list[str]:
        """Return the names of the attributes of <cib> that the transaction has changed."""
        root = self.document.root
        old, new = self._changed.get(root), attributes_of(root)
        return [] if old is None else [name for name in {**old, **new} if old.get(name) != new.get(name)]

    @property
    def touches_references(self) -> bool:
        """True if the transaction may have added, removed or changed an id or a reference to one."""
        if self._removed or self._added or self._coarse:
            return True
        return any(
            old.get(name) != element.get(name) for element, old in self._changed.items() for name in NAMING_ATTRIBUTES
        )

    def rollback(self) -> None:
        """Undo all changes, restoring the document byte for byte."""
        for undo in reversed(self._undo):
            undo()
        self.document.forget(self._parts)
        self._undo.clear()
        self._paths = Paths()

    # Writing the diff ------------------------------------------------------------------------------------------------

    def diff(self, with_version: bool = True) -> etree._Element | None:
        """Return the changes as a v2 diff, or None if they need the whole document because no unique path leads to
        them.
        """
        while True:
            diff = etree.Element("diff", {"format": "2"})
            if with_version:
                version = etree.SubElement(diff, "version")
                etree.SubElement(version, "source", counters(self.before))
                etree.SubElement(version, "target", counters(self.document.version))
            if any(node.getparent() is None for node in self._coarse):
                return None
            nameless = self._write_changes(diff)
            if not nameless:
                return diff
            for element in nameless:
                self._coarsen(element)

    def _write_changes(self, diff: etree._Element) -> list[etree._Element]:
        """Fill `diff`, and return the elements that have no path. If there are any, the diff is incomplete."""
        coarse, nameless = self._outermost_coarse(), []
        replaced = set(coarse.values())
        gone = [path for path in self._removed if not (replaced and _below(path, replaced))]
        for path in [*gone, *coarse.values()]:
            etree.SubElement(diff, "change", {"operation": "delete", "path": path})
        for element, old in self._changed.items():
            if _inside(element, coarse):
                continue
            changed_path = self._paths.of(element)
            if changed_path is None:
                nameless.append(element)
            else:
                _write_modify(diff, element, changed_path, old)
        return nameless or self._write_insertions(diff, coarse)

    def _write_insertions(self, diff: etree._Element, coarse: Mapping[etree._Element, str]) -> list[etree._Element]:
        places: list[tuple[int, etree._Element, etree._Element]] = []
        nameless: list[etree._Element] = []
        positions = _Positions()
        for element in {**coarse, **self._added, **self._moved}:
            parent = element.getparent()
            assert parent is not None, "an element that was added or moved has a parent"
            if _inside(parent, coarse):
                continue
            named = element if element in self._moved and element not in coarse else parent
            path = self._paths.of(named)
            if path is None:
                nameless.append(parent)
                continue
            operation = "move" if named is element else "create"
            position = positions.of(parent, element)
            attributes = {"operation": operation, "path": path, "position": str(position)}
            change = etree.Element("change", attributes)
            if operation == "create":
                change.append(copy.deepcopy(element))
            places.append((position, element, change))
        for _, _, change in sorted(places, key=lambda place: place[0]):
            diff.append(change)
        return nameless

    def _outermost_coarse(self) -> dict[etree._Element, str]:
        """Return the elements to replace as a whole, except those inside another such element or inside a new one."""
        return {
            node: path
            for node, path in self._coarse.items()
            if not self.is_new(node) and not any(above in self._coarse for above in node.iterancestors())
        }


class _Positions:
    """Finds the indices of children in a document that does not change meanwhile."""

    def __init__(self) -> None:
        self._searches: dict[etree._Element, int] = {}
        self._known: dict[etree._Element, int] = {}

    def of(self, parent: etree._Element, child: etree._Element) -> int:
        searches = self._searches[parent] = self._searches.get(parent, 0) + 1
        if searches <= FEW:
            return parent.index(child)
        if child not in self._known:
            self._known.update((each, index) for index, each in enumerate(parent))
        return self._known[child]


def _child_at(parent: etree._Element, index: int) -> etree._Element | None:
    return parent[index] if index < len(parent) else None


def _link(parent: etree._Element, following: etree._Element | None, element: etree._Element) -> None:
    """Put `element` before `following`, or at the end of `parent` if that is None."""
    if following is None:
        parent.append(element)
    else:
        following.addprevious(element)


def _set(element: etree._Element, attributes: Mapping[str, str]) -> None:
    present = attributes_of(element)
    if list(present) != list(attributes):
        element.attrib.clear()
        present = {}
    for name, value in attributes.items():
        if present.get(name) != value:
            element.set(name, value)


def _below(path: str, coarse: Container[str]) -> bool:
    while path and path not in coarse:
        path = path.rpartition("/")[0]
    return bool(path)


def _inside(element: etree._Element, coarse: Mapping[etree._Element, str]) -> bool:
    return element in coarse or any(above in coarse for above in element.iterancestors())


def _write_modify(diff: etree._Element, element: etree._Element, path: str, old: Mapping[str, str]) -> None:
    change = etree.SubElement(diff, "change", {"operation": "modify", "path": path})
    changes = etree.SubElement(change, "change-list")
    for name, value in element.attrib.items():
        if old.get(str(name)) != value:
            attributes = {"name": str(name), "operation": "set", "value": str(value)}
            etree.SubElement(changes, "change-attr", attributes)
    for name in old:
        if name not in element.attrib:
            etree.SubElement(changes, "change-attr", {"name": name, "operation": "unset"})
    result = etree.SubElement(change, "change-result")
    etree.SubElement(result, element.tag, attributes_of(element))
