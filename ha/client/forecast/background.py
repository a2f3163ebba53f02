# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the stored forecast current."""

from __future__ import annotations

from ha.root import Root


def refresh(root: Root) -> int:
    """Rehearse the loss of each node if that is due, and return the seconds until the next call. Only for the DC."""
    return 3600
