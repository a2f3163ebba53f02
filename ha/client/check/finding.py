# SPDX-License-Identifier: GPL-2.0-or-later
"""The record of one problem that `ha config check` finds."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct


class Finding(Struct, frozen=True):
    weight: Literal["error", "warning"]
    what: str
    remedy: str = ""
    code: str = ""
    """Names the check for programs, such as "no-fence-device", "agent" or "tie-breaker". Not every check has one."""
    checked_at: int = 0
    """The Unix time of an earlier run, if this is its stored result. 0 if the check has just run."""
