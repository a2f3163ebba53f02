# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses a CIB, but leaves the nodes' histories as text.

They are nine tenths of a large CIB, and the DC parses each only when it needs it (`status.NodeRecord.unread`).
"""

from __future__ import annotations

import re

from lxml import etree

from ha.cib.language.parse import parse_own

_START = re.compile("<lrm(?=[ >])")


def parse_except_histories(xml: str) -> etree._Element:
    """Parse XML from the cib worker. Read the <lrm> elements of the result only through `history_text`.

    The cib escapes "<" and ">" in values, so after the last comment they occur only in tags.
    """
    before, comment_end, plain = xml.rpartition("-->")
    head, *pieces = _START.split(plain)
    parts = [before, comment_end, head]
    for piece in pieces:
        history, end_tag, rest = piece.partition("</lrm>")
        has_content = end_tag and not piece[: piece.index(">")].endswith("/")
        parts.append(f"<unread><![CDATA[<lrm{history}</lrm>]]></unread>{rest}" if has_content else f"<lrm{piece}")
    return parse_own("".join(parts))


def history_text(state: etree._Element) -> bytes:
    """Return the XML of the <lrm> element of a node_state, or b"" if it has none."""
    history = next(state.iterchildren("lrm", "unread"), None)
    if history is None:
        return b""
    return etree.tostring(history) if history.tag == "lrm" else (history.text or "").encode()
