# SPDX-License-Identifier: GPL-2.0-or-later
"""Validates a CIB against the RELAX NG schema, and reports the element, the line and the rule of a violation.

libxml2 validates, and `schema_faults` explains the failures. After a transaction only the changed parts are validated:
a section of the configuration, a child of the status, or one of the UNITS within them.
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
"""Elements that can be validated on their own when only their content changes. That saves 9 ms with 1,000 resources."""
_too_deep = etree.XPath(f"(*/*/*{'/*' * MAX_NESTING})[1]")
_KNOWN_SCHEMAS = re.compile(rf"pacemaker-[1-{NEWEST_SCHEMA_MAJOR}]\.\d{{1,3}}")


def _drop_unused(grammar: etree._Element, begin: etree._Element) -> None:
    """Remove the definitions that `begin` does not use, because libxml2 would compile them into 0.7 MB of memory."""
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


def _free_attributes(define: etree._Element) -> frozenset[str]:
    """Return the optional attributes of a definition's element that may have any value."""
    alone = (each[0] for each in define.iterfind(f"{RNG}element/{RNG}optional") if len(each) == 1)
    return frozenset(each.get("name", "") for each in alone if each.tag == f"{RNG}attribute" and len(each) == 0)


class Schema:
    """Validates CIBs against `grammar`, which is one RELAX NG <grammar> without includes."""

    def __init__(self, grammar: etree._Element) -> None:
        self._grammar = grammar
        self._defines = {str(define.get("name")): define for define in grammar.iterchildren(f"{RNG}define")}
        self._compiled: dict[str, etree.RelaxNG] = {}
        self._faults = FaultFinder(grammar)
        self._free_in_node_state = _free_attributes(self._defines["node_state"])

    def prepare(self) -> None:
        """Compile in advance the parts of the grammar that validate status updates. The others are compiled on first
        use.
        """
        for start in ("cib", "node_state", "lrm_resource", "transient_attributes"):
            self._relaxng(start)

    def _relaxng(self, start: str) -> etree.RelaxNG:
        """Return the compiled grammar that starts at the definition `start`."""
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
        return _doubled_section(document.root) or self._validate("cib", document.root)

    def check_changes(self, transaction: Transaction) -> Refusal | None:
        """Return the first schema violation in the parts that `transaction` changed, or None. The rest is assumed
        valid.
        """
        root = transaction.document.root
        if _is_off(root):
            return None
        if "validate-with" in transaction.root_changes():  # any part may never have been validated
            return _check_name(root) or _doubled_section(root) or self._validate("cib", root, transaction.line)
        if self._changes_outline(transaction):
            unknown = _check_name(root)
            refusal = unknown or _doubled_section(root) or self._validate("cib", _outline(root))
            # A later release's CIB may not be configured here, but must record a loss of quorum to avoid split brain.
            if refusal is not None and (unknown is None or transaction.touches_configuration):
                return refusal
        for element in self._concerned(transaction):
            start = str(element.tag)
            refusal = self._validate(start, element, transaction.line) if start in self._defines else None
            if refusal is not None:
                return refusal
        return None

    def _changes_outline(self, transaction: Transaction) -> bool:
        """Return True if the transaction may have changed the root, the containers or the set of sections, or misplaced
        a part.
        """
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
        """Yield the elements to validate: each changed part, or only its changed UNITS if the rest of it
        is untouched.
        """
        units: dict[etree._Element, dict[etree._Element, None]] = {}
        for element in transaction.altered():
            part = transaction.document.part_of(element)
            if part is not None:
                found = [] if self._stays_valid(element, transaction) else _units_of(element, part, transaction)
                units.setdefault(part, {}).update(dict.fromkeys(found))
        for part in self._touched(transaction):
            inside = units.get(part, {part: None})
            yield from (part,) if part in inside or transaction.is_new(part) else inside

    def _stays_valid(self, element: etree._Element, transaction: Transaction) -> bool:
        """Return True for a <node_state> that has valid attributes and no new child, without reading its history.

        The grammar requires no child of it. Attributes that cannot be invalid are left out, because libxml2 tries
        every subset of the optional attributes that an element has.
        """
        if element.tag != "node_state" or transaction.is_new(element) or transaction.added_to(element):
            return False
        checked = {name: text for name, text in attributes_of(element).items() if name not in self._free_in_node_state}
        return bool(self._relaxng("node_state").validate(etree.Element("node_state", checked)))

    def _validate(
        self, start: str, element: etree._Element, line: Callable[[etree._Element], int] = line_of
    ) -> Refusal | None:
        """Validate an element against the definition `start`, and return the refusal for its first violation,
        or None.
        """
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


def _units_of(element: etree._Element, part: etree._Element, transaction: Transaction) -> list[etree._Element]:
    """Return the elements to validate because the attributes or children of `element` have changed.

    The grammar lets <lrm_resources> hold any number of <lrm_resource>, so only those that were added can be invalid.
    """
    unit = _unit_of(element, part)
    is_history = element.tag == "lrm_resources" and unit is part and part.tag == "node_state"
    if is_history and not transaction.is_new(element) and not transaction.has_changed_attributes(element):
        added = transaction.added_to(element)
        if all(child.tag == "lrm_resource" for child in added):
            return added
    return [unit]


def _unit_of(element: etree._Element, part: etree._Element) -> etree._Element:
    """Return the innermost of the UNITS that contains `element`, or `part` if there is none."""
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
    """Return a copy of the root with its containers and empty sections, which is valid if that outline is."""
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
