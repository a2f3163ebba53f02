# SPDX-License-Identifier: GPL-2.0-or-later
"""Explains why an element violates the schema, in terms of its attributes and children.

libxml2 decides whether a CIB is valid, but its messages often name the wrong element. So the same grammar is read here
as a list of forms for each element, one for each combination of its alternatives. The violation is described against
the form that is closest to the element.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import product

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.characters import unusual_character_note
from ha.cib.language.parse import describe
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.document import attributes_of

RNG = "{http://relaxng.org/ns/structure/1.0}"
_KINDS = {
    "interval": "a time such as 10s, 2min or PT5M",
    "score": "a score (an integer or INFINITY)",
    "boolean": "true or false",
    "NCName": "a name that begins with a letter or '_' and has only letters, digits, '_', '-' and '.'",
    "port": "a port number, or a range such as 80-89",
    "integer": "an integer",
    "nonNegativeInteger": "a number from 0 up",
}
_SHOWN_CHARACTERS = 200


class _Form(Struct, frozen=True):
    """One combination of attributes and children that the grammar allows for an element."""

    attributes: Mapping[str, Element] = {}
    """The <attribute> pattern of each allowed name."""
    children: Mapping[str, Element] = {}
    """The <element> pattern of each allowed tag."""
    required: tuple[str, ...] = ()
    """The required attributes, written as `'id'`, and children, written as `<op>`."""
    repeatable: frozenset[str] = frozenset()
    order: frozenset[tuple[str, str]] = frozenset()
    """The pairs (a, b) for which the grammar has a child a before a child b."""
    takes_any_attribute: bool = False

    def __add__(self, other: _Form) -> _Form:
        return _Form(
            {**self.attributes, **other.attributes},
            {**self.children, **other.children},
            self.required + other.required,
            self.repeatable | other.repeatable | (self.children.keys() & other.children.keys()),
            self.order | other.order | set(product(self.children, other.children)),
            self.takes_any_attribute or other.takes_any_attribute,
        )

    def missing(self, present: Iterable[str]) -> list[str]:
        return [each for each in self.required if each not in present]

    def excess(self, present: Iterable[str]) -> list[str]:
        allowed = {*map(repr, self.attributes), *(f"<{tag}>" for tag in self.children)}
        return [each for each in present if each not in allowed and (each[0] == "<" or not self.takes_any_attribute)]


class FaultFinder:
    """Explains elements that libxml2 has rejected by `grammar`."""

    def __init__(self, grammar: Element) -> None:
        self._defines = {str(define.get("name")): define for define in grammar.iterchildren(f"{RNG}define")}
        self._forms: dict[Element, tuple[list[_Form], _Form]] = {}
        self._value_tests: dict[Element, Callable[[str], bool]] = {}

    def explain(self, start: str, element: Element, line: Callable[[Element], int]) -> Refusal | None:
        """Return the first fault of an element that should match the definition `start`; None if none is found."""
        pattern = self._defines[start].find(f"{RNG}element")
        assert pattern is not None, f"{start} defines no element"
        for culprit, fault in self._faults(pattern, element):
            return Refusal(Rc.CONFIG, fault, describe(culprit), line(culprit))
        return None

    def _faults(self, pattern: Element, element: Element) -> Iterator[tuple[Element, str]]:
        if pattern not in self._forms:
            forms = self._sequence(pattern)
            self._forms[pattern] = forms, sum(forms, _Form())
        forms, union = self._forms[pattern]
        for name, value in attributes_of(element).items():
            if name in union.attributes:
                yield from ((element, fault) for fault in self._value_faults(union.attributes[name], name, value))
            elif not union.takes_any_attribute:
                known = ", ".join(union.attributes) or "none"
                yield element, f"has no attribute {name!r}; it may have {known}{unusual_character_note(name)}"
        children = list(element.iterchildren(etree.Element))
        for child in children:
            if child.tag not in union.children:
                yield (
                    child,
                    f"is not allowed in {describe(element)}, which takes {', '.join(union.children) or 'nothing'}",
                )
        yield from _form_faults(forms, element, children)
        for child in children:
            yield from self._faults(union.children[str(child.tag)], child)

    # Forms -----------------------------------------------------------------------------------------------------------

    def _sequence(self, pattern: Element) -> list[_Form]:
        forms = [_Form()]
        for node in pattern:
            options = self._options(node)
            forms = [form + option for form in forms for option in options]
        return forms

    def _options(self, node: Element) -> list[_Form]:
        name = node.get("name", "")
        match etree.QName(node).localname:
            case "ref":
                return self._sequence(self._defines[name])
            case "element":
                return [_Form(children={name: node}, required=(f"<{name}>",))]
            case "attribute":
                return [_Form({name: node}, required=(repr(name),)) if name else _Form(takes_any_attribute=True)]
            case "choice":
                return [form for option in node for form in self._options(option)]
            case "optional":
                forms = self._sequence(node)
                is_single = len(forms) == 1 and len(forms[0].required) == 1
                return [replace(forms[0], required=())] if is_single else [_Form(), *forms]
            case "zeroOrMore" | "oneOrMore" as kind:
                forms = self._sequence(node)
                union = sum(forms, _Form())
                union = replace(union, required=(), repeatable=frozenset(union.children), order=frozenset())
                return [union] if kind == "zeroOrMore" else [replace(union, required=form.required) for form in forms]
            case _:
                return self._sequence(node)

    # Values ----------------------------------------------------------------------------------------------------------

    def _value_faults(self, pattern: Element, name: str, value: str) -> Iterator[str]:
        if len(pattern) == 0:
            return
        if pattern not in self._value_tests:
            self._value_tests[pattern] = self._compile_value_test(pattern)
        if not self._value_tests[pattern](value):
            words = [str(word.text) for word in self._leaves(pattern) if word.tag == f"{RNG}value"]
            kinds = [_kind_of(data) for data in self._leaves(pattern) if data.tag == f"{RNG}data"]
            expected = " or ".join(dict.fromkeys([f"one of {' '.join(words)}", *kinds] if words else kinds))
            note = unusual_character_note(value) or ("; it contains a space" if " " in value else "")
            yield f"{name}={value[:_SHOWN_CHARACTERS]!r} is not allowed: it must be {expected}{note}"

    def _leaves(self, pattern: Element) -> Iterator[Element]:
        """Yield the <value>, <data> and <text> patterns that an attribute may match."""
        for node in pattern.iter(f"{RNG}ref", f"{RNG}value", f"{RNG}data", f"{RNG}text"):
            yield from self._leaves(self._defines[str(node.get("name"))]) if node.tag == f"{RNG}ref" else (node,)

    def _compile_value_test(self, pattern: Element) -> Callable[[str], bool]:
        """Return a function that validates one attribute value with libxml2, whose patterns and names differ from
        Python's.
        """
        library = "http://www.w3.org/2001/XMLSchema-datatypes"
        holder = etree.Element(f"{RNG}element", name="holder", datatypeLibrary=library)
        choice = etree.SubElement(etree.SubElement(holder, f"{RNG}attribute", name="value"), f"{RNG}choice")
        choice.extend(copy.deepcopy(leaf) for leaf in self._leaves(pattern))
        grammar = etree.RelaxNG(holder)
        return lambda value: grammar.validate(etree.Element("holder", value=value))


def _kind_of(data: Element) -> str:
    """Return in words what a <data> pattern matches."""
    definition = next(data.iterancestors(f"{RNG}define")).get("name", "")
    pattern = data.findtext(f"{RNG}param[@name='pattern']")
    return _KINDS.get(definition) or (f"text that matches {pattern}" if pattern else _KINDS[data.get("type", "")])


def _form_faults(forms: list[_Form], element: Element, children: list[Element]) -> Iterator[tuple[Element, str]]:
    """Yield what the element lacks, or has too much of, for the forms that it is closest to."""
    present = dict.fromkeys([*map(repr, attributes_of(element)), *(f"<{child.tag}>" for child in children)])

    def distance(form: _Form) -> tuple[int, int]:
        return len(form.excess(present)), -sum(each in present for each in form.required)

    nearest = min(map(distance, forms))
    closest = [form for form in forms if distance(form) == nearest]
    if excess := closest[0].excess(present):
        rival = min((form for form in forms if not form.excess(excess[:1])), key=distance)
        yield element, f"cannot have both {excess[0]} and {' and '.join(rival.excess(present))}"
    if all(form.missing(present) for form in closest):
        yield element, _lack([form.missing(present) for form in closest])
    order = closest[0].order
    seen: dict[str, None] = {}
    for child in children:
        if child.tag in seen and not any(child.tag in form.repeatable for form in closest):
            yield child, f"is repeated: {describe(element)} may contain only one <{child.tag}>"
        for earlier in seen:
            if (child.tag, earlier) in order and (earlier, child.tag) not in order:
                yield child, f"must come before <{earlier}> in {describe(element)}"
        seen[str(child.tag)] = None


def _lack(alternatives: list[list[str]]) -> str:
    """Return the message for a missing attribute or child: one that all alternatives need, or else the list of
    alternatives.
    """
    for needed in alternatives[0]:
        if all(needed in other for other in alternatives):
            return f"contains no {needed}" if needed[0] == "<" else f"lacks the attribute {needed}"
    least = [one for one in alternatives if not any(set(other) < set(one) for other in alternatives)]
    return f"lacks {', or '.join(dict.fromkeys(' and '.join(one) for one in least))}"
