# SPDX-License-Identifier: GPL-2.0-or-later
"""How large and how deep a CIB may be. docs/reference/limits.md is generated from these constants."""

from __future__ import annotations

MAX_DOCUMENT_BYTES = 64 * 1024 * 1024
"""A CIB, and any XML that is given to change it. 32 nodes with 1000 resources make 16 MB."""
MAX_TAG_BYTES = 4 * 1024 * 1024
"""One tag with its attributes, as it is written. libxml2 reads none of 10 MB."""
MAX_NESTING = 64
"""Levels within a section: well below what libxml2 reads, for diffs and answers put more around it."""


def has_long_tag(data: bytes) -> bool:
    """Return True if serialised XML has a tag of more than MAX_TAG_BYTES."""
    at = 0
    while at >= 0 and len(data) - at > MAX_TAG_BYTES:
        at = data.rfind(b"<", at + 1, at + 1 + MAX_TAG_BYTES)
    return at < 0
