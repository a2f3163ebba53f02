# SPDX-License-Identifier: GPL-2.0-or-later
"""From plain data to YAML text, laid out as a person would: short mappings and lists stand on one line."""

from __future__ import annotations

import io
import re
from collections.abc import Iterator, Mapping
from typing import Any

from ruamel.yaml import YAML, events

from ha.config.form.export import export_data, with_lists
from ha.config.form.fields import Element

_WIDTH = 100
_TEXT_TAG = "tag:yaml.org,2002:str"
_NO_FOLDING = 2**31 - 1
_SAFE_WITHOUT_QUOTES = re.compile(
    r"""(?!(?i:y|n|yes|no|on|off|null)$|(?:True|TRUE|False|FALSE)$)[A-Za-z_/][\w./:@+-]*(?:\ [\w./@+-]+)*(?<!:)
      | 0 | -?[1-9][0-9]{0,14} | [+-]INFINITY
      | [0-9]+(?:s|ms|m|min|h) | [0-9]+(?:\.[0-9]+){3}(?:/[0-9]+)?""",
    re.VERBOSE | re.ASCII,
).fullmatch
"""Text that no YAML reader, of version 1.1 or 1.2, would turn into something that is spelt differently."""


def to_yaml(data: Mapping[str, Any]) -> str:
    """Return YAML for a mapping that holds text, lists and mappings."""
    yaml = YAML(typ="rt", pure=True)
    yaml.width = _NO_FOLDING
    yaml.indent(mapping=2, sequence=4, offset=2)
    stream = io.StringIO()
    start = events.StreamStartEvent(), events.DocumentStartEvent()
    yaml.emit([*start, *_events(data, 0, 0), events.DocumentEndEvent(), events.StreamEndEvent()], stream)
    return stream.getvalue()


def _events(data: Any, indent: int, column: int) -> Iterator[Any]:
    """Yield the events of a value that would begin at `column` on one line, or else at `indent` on lines of its own."""
    if isinstance(data, str):
        event = events.ScalarEvent(None, None, (True, True, True), data)
        if not _SAFE_WITHOUT_QUOTES(data):
            event.style, event.tag = '"', _TEXT_TAG  # ruamel.yaml 0.19 fails on empty text without a tag
        yield event
        return
    is_one_line = column < 0 or not data or (indent > 2 and column + _length(data, 2) <= _WIDTH)
    if isinstance(data, list):
        yield events.SequenceStartEvent(None, None, True, flow_style=is_one_line)
        for item in data:
            is_tagged = isinstance(item, Mapping) and len(item) == 1  # such as `- order: {first: a, then: b}`
            yield from _events(item, indent + 2, -1 if is_one_line else _WIDTH if is_tagged else indent + 2)
        yield events.SequenceEndEvent()
        return
    yield events.MappingStartEvent(None, None, True, flow_style=is_one_line)
    for key, value in data.items():
        yield from _events(key, 0, 0)
        yield from _events(value, indent + 2, -1 if is_one_line else indent + len(key) + 2)
    yield events.MappingEndEvent()


def _length(data: Any, levels: int) -> int:
    """Return the length of a value on one line. More than `levels` levels, or a list of mappings, is too long."""
    if isinstance(data, str):
        return len(data) + (0 if _SAFE_WITHOUT_QUOTES(data) else 2)
    if not data:
        return 2
    if levels == 0:
        return _WIDTH
    if isinstance(data, list):
        return sum(_length(item, 0) + 2 for item in data)
    return sum(len(key) + 4 + _length(value, levels - 1) for key, value in data.items())


def export_text(cib: Element) -> str:
    """Return the configuration of a <cib> as YAML. Raises FormError if it is outside the CIB language."""
    return to_yaml(with_lists(export_data(cib)))
