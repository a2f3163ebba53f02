# SPDX-License-Identifier: GPL-2.0-or-later
"""The canonical bytes and the digest of one part of a CIB: a section of the configuration, or a child of the status.

Problem. A node_state with the history of 1,000 resources has half a megabyte, and each result changes it.

Rule. A large part that changes reuses its previous version: the bytes of its unchanged lrm_resource elements, and the
state of the hash up to the first difference. The result is the same as without reuse.
"""

from __future__ import annotations

import re
from typing import NamedTuple, cast

from lxml import etree

from ha.lib.crypto import checksum
from ha.lib.crypto.checksum import Checksum

LARGE_BYTES = 64 * 1024
"""Smaller parts are serialised and hashed as a whole, which takes no extra memory."""
BLOCK_BYTES = 16 * 1024
_WAY_TO_HISTORY = ("lrm", "lrm_resources")
_ESCAPED = re.compile('[&<>"\\x00-\\x1f\\x7f-\\x9f]')


class PartText(NamedTuple):
    data: bytes
    digest: bytes
    resources: dict[etree._Element, bytes]
    """The bytes of each lrm_resource. The owner removes the entries of those that change."""
    hashes: list[Checksum]
    """The state of the hash after each complete block of `data`."""


def start_tag(element: etree._Element) -> bytes:
    """Return an element's start tag exactly as libxml2 writes it, such as `<cib epoch="1">`."""
    attributes = dict(cast("list[tuple[str, str]]", element.items()))
    if _ESCAPED.search("".join(attributes.values())) is None:
        pairs = "".join(f' {name}="{value}"' for name, value in attributes.items())
        return f"<{element.tag}{pairs}>".encode()
    text = etree.tostring(etree.Element(element.tag, attributes), encoding="utf-8", xml_declaration=False)
    assert text.endswith(b"/>"), text
    return text[:-2] + b">"


def text_of(part: etree._Element, previous: PartText | None) -> PartText:
    """Serialise and hash a part. `previous` is its text before the latest changes, if that is known."""
    if previous is None or len(previous.data) < LARGE_BYTES:
        data = _serialise(part)
        return PartText(data, checksum.new(data).digest(), {}, [])
    resources: dict[etree._Element, bytes] = {}
    data = b"".join(_pieces(part, _WAY_TO_HISTORY, previous.resources, resources))
    digest, hashes = _hash_from_first_difference(data, previous)
    return PartText(data, digest, resources, hashes)


def _serialise(element: etree._Element) -> bytes:
    """Return the bytes that an element or a comment has inside the whole document.

    In the outermost tag of a subtree, libxml2 before 2.14 writes non-ASCII characters as references such as `&#xE4;`.
    That tag is then written again, so that the digest depends neither on the library nor on how a part is split.
    """
    data = etree.tostring(element, encoding="utf-8", xml_declaration=False, with_tail=False)
    opening = data[: data.index(b">")].removesuffix(b"/")
    if b"&#x" not in opening or not isinstance(element.tag, str):
        return data
    return start_tag(element).removesuffix(b">") + data[len(opening) :]


def _pieces(
    element: etree._Element,
    way: tuple[str, ...],
    known: dict[etree._Element, bytes],
    resources: dict[etree._Element, bytes],
) -> list[bytes]:
    """Return an element's bytes in pieces. Those of the children at the end of `way` are added to `resources`."""
    if next(element.iterchildren(*way[:1]), None) is None:
        return [_serialise(element)]
    pieces = [start_tag(element)]
    if way:
        for child in element:
            pieces += _pieces(child, way[1:], known, resources) if child.tag == way[0] else [_serialise(child)]
    else:
        texts = {child: known.get(child) or _serialise(child) for child in element}
        resources.update(texts)
        pieces += texts.values()
    pieces.append(f"</{element.tag}>".encode())
    return pieces


def _hash_from_first_difference(data: bytes, previous: PartText) -> tuple[bytes, list[Checksum]]:
    """Return the digest of `data`, and the state of the hash after each of its complete blocks."""
    old, new = memoryview(previous.data), memoryview(data)
    hashes: list[Checksum] = []
    at = 0
    for state in previous.hashes:
        if not data.startswith(old[at : at + BLOCK_BYTES], at):
            break
        hashes.append(state)
        at += BLOCK_BYTES
    state = hashes[-1].copy() if hashes else checksum.new()
    while at + BLOCK_BYTES <= len(data):
        state.update(new[at : at + BLOCK_BYTES])
        hashes.append(state.copy())
        at += BLOCK_BYTES
    state.update(new[at:])
    return state.digest(), hashes
