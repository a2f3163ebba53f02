# SPDX-License-Identifier: GPL-2.0-or-later
"""stonithd's hands: fence agents on disk, run under runners."""

from __future__ import annotations

from ha.stonith.io.agents import FenceAdapter
from ha.stonith.io.sbd import SbdAdapter

__all__ = ["FenceAdapter", "SbdAdapter"]
