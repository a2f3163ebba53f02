# SPDX-License-Identifier: GPL-2.0-or-later
"""docs/reference/limits.md says what the program does."""

from __future__ import annotations

from tests.architecture.limits_table import DOCUMENT, document


def test_the_page_is_made_from_the_constants() -> None:
    assert DOCUMENT.read_text() == document(), "run: python -m tests.architecture.limits_table"
