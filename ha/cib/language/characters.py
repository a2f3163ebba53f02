# SPDX-License-Identifier: GPL-2.0-or-later
"""The characters that XML allows (XML 1.0, section 2.2), and how messages name a character."""

from __future__ import annotations

import unicodedata

NOT_XML = "[\\x00-\\x08\\x0b\\x0c\\x0e-\\x1f\ud800-\udfff\ufffe\uffff]"
"""A regular expression for one character that XML forbids. Listing the allowed ones would compile ten times slower."""


def name_of(character: str) -> str:
    """Return a character's name for a message: `'&'`, or `U+00A0 (NO-BREAK SPACE)` if it could be mistaken."""
    if "!" <= character <= "~":
        return repr(character)
    name = unicodedata.name(character, "")
    return f"U+{ord(character):04X} ({name})" if name else f"U+{ord(character):04X}"


def unusual_character_note(text: str) -> str:
    """Return a note that names the first character outside printable ASCII, to append to a message; or ""."""
    unusual = next((character for character in text if not " " <= character <= "~"), None)
    return "" if unusual is None else f"; it contains {name_of(unusual)}"
