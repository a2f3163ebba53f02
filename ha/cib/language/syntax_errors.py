# SPDX-License-Identifier: GPL-2.0-or-later
"""Messages for XML that is not well-formed.

libxml2 names its own parsing state ("attributes construct error"). People need the character, above all one that they
cannot see: XML pasted from a web page has non-breaking spaces and typographic quotes.
"""

from __future__ import annotations

import re

from ha.cib.language.characters import NOT_XML, name_of, unusual_character_note
from ha.cib.language.refusal import Rc, Refusal
from ha.lib.errors import Error

_BLANKS = " \t\r\n"
_NAME = r"[^\W\d][\w.:-]*+"
_REFERENCE = r"&(?:amp|lt|gt|quot|apos|#[0-9]+|#x[0-9a-fA-F]+);"
# Groups repeat as (?>(?:...)*): in Python 3.11.2 a possessive (?:...)*+ keeps what its failed last round has matched.
_VALUE = rf"""(?:"(?>(?:[^"<&]++|{_REFERENCE})*)"|'(?>(?:[^'<&]++|{_REFERENCE})*)')"""
_EQUALS = rf"[{_BLANKS}]*+=[{_BLANKS}]*+"
_ATTRIBUTES = rf"(?>(?:[{_BLANKS}]++{_NAME}{_EQUALS}{_VALUE})*)"
_OPEN_TAG = rf"</?({_NAME}){_ATTRIBUTES}([{_BLANKS}]*+)"
_MARKUP = rf"(?s)(?>(?:[{_BLANKS}]++|<!--.*?-->|<\?.*?\?>|</?{_NAME}{_ATTRIBUTES}[{_BLANKS}]*+/?>)*)"
"""Well-formed tags, comments and the blanks between them."""
_SHOWN_CHARACTERS = 40


def syntax_refusal(data: bytes, message: str, line: int) -> Refusal:
    """Return the refusal for UTF-8 XML that libxml2 rejected with `message` at `line`."""
    text = data.decode(errors="replace")
    if not text.strip(_BLANKS):
        return Refusal(Rc.DATA, "not well-formed XML: the input is empty", line=1)
    at, fault = _first_fault(text)
    if fault and _line_at(text, at) <= line:
        found = fault if isinstance(fault, Error) else Error(fault)
        return Refusal(Rc.DATA, f"not well-formed XML: {found.text}", line=_line_at(text, at), remedy=found.remedy)
    return Refusal(Rc.DATA, f"not well-formed XML: {message}", line=line)


def line_of_stray_text(data: bytes) -> int:
    """Return the line of the first text that stands between the elements of well-formed XML."""
    text = data.decode(errors="replace")
    return _line_at(text, _end_of(_MARKUP, text, 0))


def stray_text_fault(text: str) -> str:
    shown = text.strip(_BLANKS).partition("\n")[0][:_SHOWN_CHARACTERS]
    return f"text {shown!r} between elements{unusual_character_note(shown)}"


def _line_at(text: str, at: int) -> int:
    return text.count("\n", 0, at) + 1


def _end_of(pattern: str, text: str, at: int) -> int:
    found = re.compile(pattern).match(text, at)
    return found.end() if found else at


def _first_fault(text: str) -> tuple[int, str | Error]:
    """Return the position and description of the first wrong character; no description if the tags are all right."""
    at = _end_of(_MARKUP, text, 0)
    if forbidden := re.compile(NOT_XML).search(text, 0, at + 1):
        return forbidden.start(), f"the character {name_of(forbidden[0])} is not allowed in XML"
    if at == len(text) or text.startswith(("<![", "<!D", "<?"), at):
        return at, ""
    if text.startswith("<!--", at):
        return at, "the comment that begins here has no -->"
    if text[at] != "<":
        return at, stray_text_fault(text[at : at + _SHOWN_CHARACTERS].partition("<")[0])
    tag = re.compile(_OPEN_TAG).match(text, at)
    if tag is None:
        return _unexpected(text, _end_of("</?", text, at), "the name of an element after '<'")
    return _tag_fault(text, tag.end(), tag[1], follows_blank=bool(tag[2]))


def _tag_fault(text: str, at: int, tag: str, *, follows_blank: bool) -> tuple[int, str | Error]:
    """Describe what stands at `at`, after the last complete attribute of a tag."""
    after_name = _end_of(_NAME, text, at)
    name = text[at:after_name]
    if not name:
        return _unexpected(text, _end_of("/", text, at), f"an attribute, '>' or '/>' in <{tag}>")
    if not follows_blank:
        return at, f"expected a space before {name!r} in <{tag}>; check the quotes of the value before it"
    quote = _end_of(_EQUALS, text, after_name)
    if quote == after_name:
        return _unexpected(text, after_name, f"'=' after {name!r} in <{tag}>")
    if not text.startswith(('"', "'"), quote):
        return _unexpected(text, quote, f"the quote (\" or ') that opens the value of {name!r} in <{tag}>")
    end = _end_of(rf"(?>(?:[^<&{text[quote]}]++|{_REFERENCE})*)", text, quote + 1)
    if text.startswith("&", end):
        return end, Error(f"the value of {name!r} in <{tag}> contains '&': ", "write it as &amp;")
    fault = f"the value of {name!r} in <{tag}> has no closing quote, or contains '<' (write &lt;)"
    return quote, fault + unusual_character_note(text[quote:end].partition("\n")[0].rstrip(_BLANKS))


def _unexpected(text: str, at: int, expected: str) -> tuple[int, str]:
    return at, f"expected {expected}, found {name_of(text[at]) if at < len(text) else 'the end of the input'}"
