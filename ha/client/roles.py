# SPDX-License-Identifier: GPL-2.0-or-later
"""What the holder of a token may do through the HTTP API."""

from __future__ import annotations

import enum


class Role(enum.StrEnum):
    """Each role includes the ones before it."""

    VIEWER = "viewer"
    OPERATOR = "operator"
    ADMIN = "admin"

    def includes(self, other: Role) -> bool:
        order = list(Role)
        return order.index(self) >= order.index(other)
