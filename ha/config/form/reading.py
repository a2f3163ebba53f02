# SPDX-License-Identifier: GPL-2.0-or-later
"""From YAML text to a tree of text, lists and mappings, with line numbers.

The tree is built from the parser's events, so no scalar is ever converted: `on`, `010` and `1.10` stay text. Only
null is recognized. Limits are checked at each event, before the rest of the file is parsed.

An unquoted password can look like any syntax, such as an alias or a tag. So a message gives its place, not its text.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, NoReturn

from msgspec import Struct
from msgspec.structs import replace
from ruamel.yaml import YAML, events
from ruamel.yaml.error import MarkedYAMLError
from ruamel.yaml.reader import ReaderError
from ruamel.yaml.scanner import Scanner, ScannerError

from ha.cib.language.characters import name_of
from ha.config.form.mistakes import FormError, Mistake, Place, quoted
from ha.config.form.tree import Form, Node, form_of_root, storable_text
from ha.lib.saved_text import ConfigError, decoded

MAX_FORM_BYTES = 4 * 1024 * 1024
"""The size limit of a YAML file. An export of 1,000 resources has about 0.3 MB."""
MAX_FORM_NESTING = 150
"""The nesting limit of a YAML file. A nested rule takes two levels, so it is enough for the deepest CIB."""
MAX_ALIASED_VALUES = 200_000
"""The most values that all YAML aliases of a file may expand to."""
MAX_ALIASED_CHARACTERS = 4 * MAX_FORM_BYTES

_TOO_DEEP = f"nested deeper than {MAX_FORM_NESTING} levels"
_MERGE_KEY = "<<"
_NULL_WORDS = ("null", "Null", "NULL", "~")
_NULL_TAG = "tag:yaml.org,2002:null"
_TEXT_TAGS = {f"tag:yaml.org,2002:{name}" for name in ("str", "binary", "bool", "float", "int", "timestamp")}
_ALIAS = re.compile(r"\*([^\s,\[\]{}]+)")
_FOUND_TEXT = re.compile(r"""(, but found|(?<=escape character)) ['"](?!<[a-z ]+>').*""")
"""Matches where a message of the scanner quotes the file."""
_UNKNOWN_TAG = "unknown YAML tag in column {}; quote text that begins with '!'"
_SIGNS = frozenset("&*!|>@%`")
"""Unquoted text cannot begin with these."""
_COMMENTED_VALUE = re.compile(r"[ \t]+#\S")
_COLON = re.compile(r"\s*:")
_ENDS_A_WORD = "\0 \t\r\n\x85\u2028\u2029,[]{}"
_JSON_START = re.compile(r'\s*\{\s*"')
_STRING_OR_TAB = re.compile(r'"(?:[^"\\]++|\\.)*+"?|\t')
_ESCAPE = re.compile(r"(\\ud[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2})|\\.", re.IGNORECASE)


def read_form(data: bytes, source: str) -> Form:
    """Parse a YAML file. `source` names it in messages. Raises FormError."""
    try:
        text = decoded(data, source, MAX_FORM_BYTES)
    except ConfigError as error:
        raise FormError(Mistake(Place(""), str(error))) from error
    if _JSON_START.match(text):
        text = _STRING_OR_TAB.sub(_json_as_yaml, text)
    yaml = YAML(typ="base", pure=True)
    yaml.Scanner = _Scanner
    try:
        root = _Composer(yaml.parse(text), text, source).document()
    except FormError:
        raise
    except ReaderError as error:
        place = Place(source, text.count("\n", 0, error.position) + 1)
        raise FormError(Mistake(place, f"invalid character {name_of(text[error.position])}")) from error
    except MarkedYAMLError as error:
        raise FormError(_syntax_mistake(error, text, source)) from error
    except (AssertionError, ValueError, OverflowError) as error:  # from ruamel.yaml, for "%YAML 1.9" or "\UFFFFFFFF"
        raise FormError(Mistake(Place(source), f"invalid YAML: {error}")) from error
    return form_of_root(root, source)


def _json_as_yaml(found: re.Match[str]) -> str:
    """Rewrite the two things in JSON that the YAML parser does not take: tabs for indentation, and surrogate pairs."""
    if found[0] == "\t":
        return " "
    return _ESCAPE.sub(lambda each: json.loads(f'"{each[0]}"') if each[1] else each[0], found[0])


def _syntax_mistake(error: MarkedYAMLError, text: str, source: str) -> Mistake:
    mark = error.problem_mark or error.context_mark
    lines = text.rstrip("\n").split("\n")
    line = min(text.count("\n", 0, mark.index) + 1, len(lines))
    if text[mark.index : mark.index + 1] == "\t" or re.match(r" *\t", lines[line - 1]):
        return Mistake(Place(source, line), "found a tab; YAML needs spaces for indentation and between words")
    problem = error.problem or error.context or ""
    if "tag handle" in problem:
        return Mistake(Place(source, line), _UNKNOWN_TAG.format(mark.column + 1))
    message = f"invalid YAML: {_FOUND_TEXT.sub('', problem) if isinstance(error, ScannerError) else problem}"
    if error.problem and error.context and error.context_mark is not None:
        message += f" ({error.context} that begins on line {error.context_mark.line + 1})"
    start = (error.context_mark or mark).index
    if isinstance(error, ScannerError) and (sign := text[start : start + 1]) in _SIGNS:
        message += f"; quote text that begins with {quoted(sign)}"
    if re.search(r"::(\s|$)", lines[line - 1]):
        message += "; quote an address that ends with '::'"
    for number in range(max(line - 1, 1), line + 1):  # the parser may notice only in the next line
        if ":\u00a0" in lines[number - 1] or "\u00a0:" in lines[number - 1]:
            message += f"; line {number} has a no-break space (U+00A0) beside a colon"
    return Mistake(Place(source, line), message)


class _Scanner(Scanner):
    _last_indicator_end = -1
    """The position of the first token after the latest ': '."""

    def fetch_value(self) -> None:
        super().fetch_value()
        if self.flow_level:
            self.scan_to_next_token()
            self._last_indicator_end = self.reader.index

    def check_value(self) -> bool:
        """Return True at the colon after a key. A colon at the start of a value, as in `{ip: ::1}`, is text."""
        return not self._is_at_colon_in_value() and bool(super().check_value())

    def check_plain(self) -> bool:
        return self._is_at_colon_in_value() or bool(super().check_plain())

    def _is_at_colon_in_value(self) -> bool:
        is_value = self.reader.index == self._last_indicator_end
        return is_value and self.reader.peek() == ":" and self.reader.peek(1) not in _ENDS_A_WORD

    def scan_to_next_token(self) -> None:
        """Also skip tabs before a comment or a line end, as YAML allows, and stop early in deep brackets."""
        super().scan_to_next_token()
        while self.reader.peek() == "\t":
            length = 1
            while self.reader.peek(length) in " \t":
                length += 1
            if self.reader.peek(length) not in "#\n\0":
                break
            self.reader.forward(length)
            super().scan_to_next_token()
        if self.flow_level > MAX_FORM_NESTING:  # the scanner reads ahead, in quadratic time
            raise ScannerError(problem=_TOO_DEEP, problem_mark=self.reader.get_mark())


class _Anchored(Struct, frozen=True):
    """The value of an anchor, and its size with all aliases in it expanded."""

    node: Node
    values: int
    characters: int
    height: int


class _Composer:
    def __init__(self, stream: Iterator[Any], text: str, source: str) -> None:
        self._events = stream
        self._text = text
        self._source = source
        self._anchors: dict[str, _Anchored] = {}
        self._aliased_names = set(_ALIAS.findall(text))
        self._values = self._characters = self._deepest = 0
        self._aliased_values = self._aliased_characters = 0

    def document(self) -> Node:
        root = Node(None)
        for event in self._events:
            if isinstance(event, events.DocumentStartEvent):
                node = self._node(next(self._events), 0)
                if root.value is not None and node.value is not None:
                    self._fail(event, "found a second YAML document; the configuration must be one document")
                root = root if node.value is None else node
        return root

    def _fail(self, event: Any, text: str) -> NoReturn:
        raise FormError(Mistake(Place(self._source, event.start_mark.line + 1), text))

    def _node(self, event: Any, depth: int) -> Node:
        if isinstance(event, events.AliasEvent):
            return self._alias(event, depth)
        self._reach(event, depth)
        if event.anchor is None:
            return self._content(event, depth)
        values, characters, deepest, self._deepest = self._values, self._characters, self._deepest, depth
        node = self._content(event, depth)
        size = self._values - values, self._characters - characters, self._deepest - depth
        self._anchors[event.anchor] = _Anchored(node, *size)
        self._deepest = max(self._deepest, deepest)
        return node

    def _reach(self, event: Any, depth: int) -> None:
        if depth > MAX_FORM_NESTING:
            self._fail(event, _TOO_DEEP)
        self._deepest = max(self._deepest, depth)

    def _alias(self, event: Any, depth: int) -> Node:
        anchored = self._anchors.get(event.anchor)
        if anchored is None:
            alias = f"the alias in column {event.start_mark.column + 1}"
            self._fail(event, f"{alias} has no complete anchor before it; quote text that begins with '*'")
        self._reach(event, depth + anchored.height)
        self._values += anchored.values
        self._characters += anchored.characters
        self._aliased_values += anchored.values
        self._aliased_characters += anchored.characters
        if self._aliased_values > MAX_ALIASED_VALUES:
            self._fail(event, f"aliases expand to more than {MAX_ALIASED_VALUES} values")
        if self._aliased_characters > MAX_ALIASED_CHARACTERS:
            self._fail(event, f"aliases expand to more than {MAX_ALIASED_CHARACTERS} characters")
        return replace(anchored.node, line=event.start_mark.line + 1)

    def _content(self, event: Any, depth: int) -> Node:
        line = event.start_mark.line + 1
        self._values += 1
        if event.tag is not None and not str(event.tag).startswith("tag:yaml.org,2002:"):
            self._fail(event, _UNKNOWN_TAG.format(event.start_mark.column + 1))
        if isinstance(event, events.ScalarEvent):
            self._characters += len(event.value)
            if event.tag == _NULL_TAG or (event.value in _NULL_WORDS and not event.style and event.tag is None):
                return Node(None, line, "null")
            is_typed = event.value or event.style or event.tag in _TEXT_TAGS  # `!!word` has no value
            value = storable_text(str(event.value), Place(self._source, line)) if is_typed else None
            return Node(value, line, dropped=self._dropped(event))
        if isinstance(event, events.MappingStartEvent):
            return self._mapping(depth + 1, line)
        items = []
        while not isinstance(event := next(self._events), events.SequenceEndEvent):
            items.append(self._node(event, depth + 1))
        return Node(items, line)

    def _dropped(self, scalar: Any) -> str:
        """Return the sign of an anchor or a tag that has no use, and so may be the beginning of unquoted text."""
        if scalar.style:
            return ""
        if scalar.anchor is not None and scalar.anchor not in self._aliased_names:
            return "&"
        return "!!" if scalar.tag is not None and scalar.tag not in _TEXT_TAGS else ""

    def _mapping(self, depth: int, line: int) -> Node:
        own: dict[str, Node] = {}
        merged: list[tuple[int, Node]] = []
        while not isinstance(event := next(self._events), events.MappingEndEvent):
            key = self._node(event, depth)
            name = event.value if isinstance(event, events.ScalarEvent) and key.blank == "null" else key.value
            if not isinstance(name, str):
                self._fail(event, "a key must be text; quote a value that begins with '{' or '['")
            if name in own and not _COLON.match(self._text, event.end_mark.index):
                self._fail(event, "duplicate key without a value; quote text that has a comma or begins with '{'")
            if name in own:
                self._fail(event, f"duplicate key {quoted(name)}, first used on line {own[name].line}")
            node = self._value(event, depth)
            if name == _MERGE_KEY and isinstance(event, events.ScalarEvent) and not event.style:
                for other in node.value if isinstance(node.value, list) else [node]:
                    if not isinstance(other.value, dict) and other.blank != "null":
                        self._fail(event, "'<<' needs a mapping or a list of mappings")
                    merged.append((len(own), other))
            else:
                own[name] = replace(node, line=key.line)
        return _with_merged(own, merged, line) if merged else Node(own, line)

    def _value(self, key_event: Any, depth: int) -> Node:
        node = self._node(next(self._events), depth)
        if node.value is not None or node.blank == "null":
            return node
        colon = _COLON.match(self._text, key_event.end_mark.index)
        is_cut = colon is None or _COMMENTED_VALUE.match(self._text, colon.end())
        return replace(node, blank="cut") if is_cut else node


def _with_merged(own: dict[str, Node], merged: list[tuple[int, Node]], line: int) -> Node:
    """Return a mapping in which the merged keys stand where `<<` does. `merged` has the number of own keys before each.

    An own key overrides a merged one and takes its position. Among merged mappings, the first wins.
    """
    inherited: dict[str, Node] = {}
    positions: dict[str, int] = {}
    former: list[str] = []
    for position, other in merged:
        entries = other.value if isinstance(other.value, dict) else {}
        for key in (each for each in entries if each not in inherited):
            inherited[key], positions[key] = entries[key], position
    for _, other in reversed(merged):
        former += other.former_order or (other.value if isinstance(other.value, dict) else ())
    positions |= {key: position for position, key in enumerate(own) if key not in inherited}
    values = inherited | own
    ordered = {key: values[key] for key in sorted(positions, key=positions.__getitem__)}
    return Node(ordered, line, former_order=tuple(dict.fromkeys([*former, *own])))
