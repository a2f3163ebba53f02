# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a CIB obeys the grammar, and if not, which element on which line breaks which rule.

libxml2 judges, and `schema_faults` explains its refusals.

Only what a transaction touched is judged: a section of the configuration, an entry of the status, or what of these has
a definition of its own (UNITS).
"""

from __future__ import annotations

import copy
import re
from collections.abc import Callable, Iterable, Iterator
from typing import cast

from lxml import etree

from ha.cib.language.limits import MAX_NESTING, MAX_TAG_BYTES, has_long_tag
from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.document import Document, attributes_of
from ha.cib.model.edit import Transaction
from ha.cib.model.release import NEWEST_SCHEMA_MAJOR
from ha.cib.model.schema_faults import RNG, FaultFinder
from ha.cib.model.sections import CONTAINERS, SECTIONS
from ha.cib.model.version import COUNTERS

_STATUS_PARTS = ("node_state", "tickets")
UNITS = ("primitive", "lrm_resource", "transient_attributes")
"""Elements that the grammar defines once, for wherever they stand. If nothing but the inside of one has changed, all
around it obeys as before: to judge 1000 others again took 9 ms."""
_too_deep = etree.XPath(f"(*/*/*{'/*' * MAX_NESTING})[1]")
_KNOWN_SCHEMAS = re.compile(rf"pacemaker-[1-{NEWEST_SCHEMA_MAJOR}]\.\d{{1,3}}")


def _drop_unused(grammar: etree._Element, begin: etree._Element) -> None:
    """Definitions that `begin` does not lead to: libxml2 would compile them too, into 0.7 MB."""
    defines: dict[str, list[etree._Element]] = {}
    for define in grammar.iterchildren(f"{RNG}define"):
        defines.setdefault(str(define.get("name")), []).append(define)
    ahead = [begin]
    while ahead:
        for ref in ahead.pop().iter(f"{RNG}ref"):
            ahead.extend(defines.pop(str(ref.get("name")), []))
    for unused in defines.values():
        for define in unused:
            grammar.remove(define)


class Schema:
    """A compiled grammar. `grammar` is one <grammar> without includes."""

    def __init__(self, grammar: etree._Element) -> None:
        self._grammar = grammar
        self._defines = {str(define.get("name")): define for define in grammar.iterchildren(f"{RNG}define")}
        self._compiled: dict[str, etree.RelaxNG] = {}
        self._faults = FaultFinder(grammar)

    def prepare(self) -> None:
        """Compile now what a recovery's writes are judged by; all else is compiled at its first use."""
        for start in ("cib", "node_state", "lrm_resource", "transient_attributes"):
            self._relaxng(start)

    def _relaxng(self, start: str) -> etree.RelaxNG:
        """The grammar that begins with the definition `start`."""
        if start not in self._compiled:
            grammar = copy.deepcopy(self._grammar)
            for old in grammar.findall(f"{RNG}start"):
                grammar.remove(old)
            begin = etree.SubElement(grammar, f"{RNG}start")
            etree.SubElement(begin, f"{RNG}ref", {"name": start})
            _drop_unused(grammar, begin)
            self._compiled[start] = etree.RelaxNG(grammar)
        return self._compiled[start]

    def check(self, document: Document) -> Refusal | None:
        """Return the first breach of the limits or the grammar in the whole document, or None."""
        unknown = _check_name(document.root) or _beyond_limits(document.root)
        if unknown is not None or _is_off(document.root):
            return unknown
        return _doubled_section(document.root) or self._judge("cib", document.root)

    def check_changes(self, transaction: Transaction) -> Refusal | None:
        """As `check`, for what `transaction` touched. The document was valid before it."""
        root = transaction.document.root
        if _is_off(root):
            return None
        if "validate-with" in transaction.root_changes():  # what was not judged so far may stand anywhere
            return _check_name(root) or _doubled_section(root) or self._judge("cib", root, transaction.line)
        if self._changes_outline(transaction):
            unknown = _check_name(root)
            refusal = unknown or _doubled_section(root) or self._judge("cib", _outline(root))
            # The CIB of a later release is not ours to configure, but it must tell when we have lost the quorum (P1).
            if refusal is not None and (unknown is None or transaction.touches_configuration):
                return refusal
        for element in self._concerned(transaction):
            start = str(element.tag)
            refusal = self._judge(start, element, transaction.line) if start in self._defines else None
            if refusal is not None:
                return refusal
        return None

    def _changes_outline(self, transaction: Transaction) -> bool:
        """Whether the frame around the parts may have changed, or a part may be where it does not belong."""
        if "configuration" in transaction.sections or any(n not in COUNTERS for n in transaction.root_changes()):
            return True
        for part in self._touched(transaction):
            above = part.getparent()
            in_status = above is not None and above.tag == "status"
            if part.tag not in (_STATUS_PARTS if in_status else SECTIONS) or (
                not in_status and transaction.is_added(part)
            ):
                return True
        return False

    def _touched(self, transaction: Transaction) -> Iterator[etree._Element]:
        for part in transaction.parts():
            if isinstance(part.tag, str) and part.getparent() is not None:
                yield part

    def _concerned(self, transaction: Transaction) -> Iterator[etree._Element]:
        """Each touched part, or the units of it outside of which it is as before."""
        units: dict[etree._Element, dict[etree._Element, None]] = {}
        for element in transaction.altered():
            part = transaction.document.part_of(element)
            if part is not None:
                units.setdefault(part, {})[_unit_of(element, part)] = None
        for part in self._touched(transaction):
            inside = units.get(part, {part: None})
            yield from (part,) if part in inside or transaction.is_new(part) else inside

    def _judge(
        self, start: str, element: etree._Element, line: Callable[[etree._Element], int] = line_of
    ) -> Refusal | None:
        relaxng = self._relaxng(start)
        if relaxng.validate(element):
            return None
        explained = self._faults.explain(start, element, line)
        if explained is not None:
            return explained
        errors = [entry for entry in relaxng.error_log if entry.path]
        last = errors[0] if errors else None
        culprit = _at(element, last.path) if last is not None else None
        rule = last.message if last is not None else "does not fit the schema"
        culprit = culprit if culprit is not None else element
        return Refusal(Rc.CONFIG, rule, describe(culprit), line(culprit))


def _unit_of(element: etree._Element, part: etree._Element) -> etree._Element:
    """The innermost unit that holds `element`, else the whole part."""
    node = element
    while node is not part and node.tag not in UNITS:
        above = node.getparent()
        assert above is not None, "the part holds the element"
        node = above
    return node


def _check_name(root: etree._Element) -> Refusal | None:
    name = root.get("validate-with")
    if name is None or name == "none" or _KNOWN_SCHEMAS.fullmatch(name):
        return None
    known = f"pacemaker-1.0 to pacemaker-{NEWEST_SCHEMA_MAJOR}.0, or none"
    rule = f"invalid validate-with {name!r}: expected {known}"
    return Refusal(Rc.CONFIG, rule, describe(root), line_of(root))


def _beyond_limits(root: etree._Element) -> Refusal | None:
    """Return what the cib worker would refuse for its depth or size, even without validation."""
    for deep in cast("list[etree._Element]", _too_deep(root)):
        return Refusal(Rc.DATA, f"is nested deeper than {MAX_NESTING} levels", describe(deep), line_of(deep))
    for part in root.iterfind("*/*"):
        if has_long_tag(etree.tostring(part, encoding="utf-8")):
            rule = f"contains an element whose attributes have more than {MAX_TAG_BYTES} bytes"
            return Refusal(Rc.DATA, rule, describe(part), line_of(part))
    return None


def _is_off(root: etree._Element) -> bool:
    return root.get("validate-with") == "none"


def _outline(root: etree._Element) -> etree._Element:
    """The root with its containers and sections, all of them empty: the grammar allows every section to be empty."""
    outline = etree.Element(root.tag, attributes_of(root))
    for child in root.iterchildren(etree.Element):
        copied = etree.SubElement(outline, child.tag, attributes_of(child))
        if child.tag in CONTAINERS:
            for grandchild in child.iterchildren(etree.Element):
                if child.tag != "status" or grandchild.tag not in _STATUS_PARTS:
                    etree.SubElement(copied, grandchild.tag, attributes_of(grandchild))
    return outline


def _doubled_section(root: etree._Element) -> Refusal | None:
    seen: set[str] = set()
    for section in root.iterfind("configuration/*"):
        if section.tag in seen:
            rule = "there is such a section already: merge with --modify, or replace it"
            return Refusal(Rc.CONFIG, rule, describe(section), line_of(section))
        seen.add(str(section.tag))
    return None


def _at(element: etree._Element, path: str) -> etree._Element | None:
    try:
        found = element.getroottree().xpath(path)
    except etree.XPathError:
        return None
    hits: Iterable[object] = found if isinstance(found, list) else ()
    return next((hit for hit in hits if isinstance(hit, etree._Element)), None)
