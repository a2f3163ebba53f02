# SPDX-License-Identifier: GPL-2.0-or-later
"""The limits on the size and depth of a CIB. docs/reference/limits.md is generated from these constants."""

from __future__ import annotations

MAX_DOCUMENT_BYTES = 64 * 1024 * 1024
"""The largest CIB, and the largest XML in a request. A cluster of 32 nodes with 1,000 resources needs 16 MB."""
MAX_TAG_BYTES = 4 * 1024 * 1024
"""The largest serialised tag, with its attributes. libxml2 cannot read one of 10 MB."""
MAX_NESTING = 64
"""The most levels within a section. It is well below libxml2's limit, because diffs and answers add levels."""


def has_long_tag(data: bytes) -> bool:
    """Return True if serialised XML has a tag of more than MAX_TAG_BYTES."""
    at = 0
    while at >= 0 and len(data) - at > MAX_TAG_BYTES:
        at = data.rfind(b"<", at + 1, at + 1 + MAX_TAG_BYTES)
    return at < 0
