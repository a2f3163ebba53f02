# SPDX-License-Identifier: GPL-2.0-or-later
"""The XML reader: from text to a tree.

`parse` is for a CIB, or a part of one, from outside: no entities, no document type, no network, and libxml2's own
limits (depth 256, one text or attribute 10 MB) stay on. `parse_own` is for XML that our own processes wrote, and
`parse_metadata` for the metadata of agents.
"""

from __future__ import annotations

from typing import Any, cast

from lxml import etree

from ha.cib.language.limits import MAX_DOCUMENT_BYTES
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.language.saved_xml import to_utf8, without_misleading_declaration
from ha.cib.language.syntax_errors import line_of_stray_text, stray_text_fault, syntax_refusal
from ha.lib.escaping import printable

__all__ = ["MAX_DOCUMENT_BYTES", "describe", "line_of", "own_pull_parser", "parse", "parse_metadata", "parse_own"]

MAX_DEPTH = 256
"""libxml2's limit on nested elements. The deepest real CIBs, with rules in a cloned group, stay under 20."""

_LAST_COUNTED_LINE = 65535
"""libxml2 gives this number to all later elements."""
_texts = etree.XPath("//text()")
_namespaced = etree.XPath("(//*[namespace-uri()] | //*[@*[namespace-uri()]])[1]")


def _options(*, comments: bool, blanks: bool = False, huge: bool = False) -> dict[str, Any]:
    return {
        "encoding": "utf-8",
        "resolve_entities": False,
        "no_network": True,
        "load_dtd": False,
        "remove_blank_text": not blanks,
        "remove_comments": not comments,
        "remove_pis": True,
        "huge_tree": huge,
    }


def _new_parser(**choices: bool) -> etree.XMLParser:
    return etree.XMLParser(**_options(**choices))


_parser = _new_parser(comments=True)
_parser_without_comments = _new_parser(comments=False)
_own_parsers = {comments: _new_parser(comments=comments, huge=True) for comments in (False, True)}
_metadata_parser = _new_parser(comments=False, blanks=True)


def parse(data: bytes | str, is_own: bool = False, *, comments: bool = True) -> etree._Element:
    """Return the root element of CIB XML. Raises Refusal (65), with the line, for anything but plain, bounded XML.

    Bytes may be in any form that `saved_xml.to_utf8` reads. `is_own` is for text that another cib worker wrote: the
    limits hold, but the checks for people's mistakes are skipped.
    """
    if isinstance(data, str):
        data = without_misleading_declaration(data.removeprefix("\ufeff").encode("utf-8", "surrogatepass"))
    elif not is_own:
        data = to_utf8(data)
    if len(data) > MAX_DOCUMENT_BYTES:
        raise Refusal(Rc.DATA, f"the XML is {len(data)} bytes long; the limit is {MAX_DOCUMENT_BYTES}")
    if (at := max(data.find(b"<!DOCTYPE"), data.find(b"<!ENTITY"))) >= 0:
        raise Refusal(Rc.DATA, "document types and entities are not accepted", line=data.count(b"\n", 0, at) + 1)
    root = _tree(data, _parser if comments else _parser_without_comments)
    if not is_own:
        _check_shape(root, data)
        if b"xmlns" in data:  # an unused declaration would be repeated in each serialised part
            etree.cleanup_namespaces(root)
    return root


def parse_own(data: bytes | str, *, comments: bool = False) -> etree._Element:
    """Return the root element of UTF-8 XML that our own processes wrote, or that `parse` has accepted before.

    Blanks between elements are dropped, and so are comments unless asked for. Raises `etree.XMLSyntaxError`.
    """
    return etree.fromstring(data.encode() if isinstance(data, str) else data, _own_parsers[comments])


def own_pull_parser(tag: str) -> etree.XMLPullParser:
    """Return a parser that reads the same XML as `parse_own` in pieces, and reports the end of each element `tag`."""
    return etree.XMLPullParser(("end",), tag=tag, **_options(comments=False, huge=True))


def parse_metadata(data: bytes) -> etree._Element:
    """Return the root element of an agent's metadata, which has text and often a document type. Raises Refusal."""
    return _tree(to_utf8(data), _metadata_parser)


def _tree(data: bytes, parser: etree.XMLParser) -> etree._Element:
    try:
        return etree.fromstring(data, parser)
    except (etree.XMLSyntaxError, ValueError) as error:
        message, line = getattr(error, "msg", None) or str(error), getattr(error, "lineno", 0) or 0
        if parser is _metadata_parser:  # it has text, which the search for the wrong character does not expect
            raise Refusal(Rc.DATA, f"not well-formed XML: {message}", line=line) from error
        raise syntax_refusal(data, message, line) from error


def _check_shape(root: etree._Element, data: bytes) -> None:
    """Raise Refusal for namespaces or text between elements, which a CIB never has, and remove white space.

    libxml2 keeps the white space in an empty element but drops it once the element has a child. The CIB would then have
    a different digest after being parsed again.
    """
    for text in cast("list[etree._ElementUnicodeResult]", _texts(root)):
        holder = text.getparent()
        assert holder is not None
        if not text.strip(" \t\r\n"):
            setattr(holder, "tail" if text.is_tail else "text", None)
            continue
        above = holder.getparent()
        if text.is_tail and above is not None:
            holder = above
        raise Refusal(Rc.DATA, stray_text_fault(text), describe(holder), line_of_stray_text(data))
    if b"xmlns" not in data and b"xml:" not in data:
        return
    namespaced = cast("list[etree._Element]", _namespaced(root))
    if namespaced:
        rule = "namespaces are not accepted"
        raise Refusal(Rc.DATA, rule, describe(namespaced[0]), line_of(namespaced[0]))


def line_of(element: etree._Element) -> int:
    """Return the element's line, or 0 if it is not known."""
    line = element.sourceline
    return line if isinstance(line, int) and line < _LAST_COUNTED_LINE else 0


def describe(element: etree._Element) -> str:
    """Return the name of an element for use in a message, such as <primitive id="web">."""
    if not isinstance(element.tag, str):
        return "comment"
    identity = element.get("id")
    return f'<{element.tag} id="{printable(identity)}">' if identity is not None else f"<{element.tag}>"
