# SPDX-License-Identifier: GPL-2.0-or-later
"""docs/reference/limits.md says what the program does."""

from __future__ import annotations

from ha.ipc import limits
from tests.architecture.limits_table import DOCUMENT, LIMITS, document


def test_the_page_is_made_from_the_constants() -> None:
    assert DOCUMENT.read_text() == document(), "run: python -m tests.architecture.limits_table"


def test_no_limit_of_the_sockets_is_missing() -> None:
    listed = {limit[0] for section in LIMITS.values() for limit in section}
    assert [name for name in vars(limits) if name.startswith("MAX_") and f"ipc.limits.{name}" not in listed] == []
