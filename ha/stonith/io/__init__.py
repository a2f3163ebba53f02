# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapters of stonithd: they run fence agents and look for the sbd daemon."""

from __future__ import annotations

from ha.stonith.io.agents import FenceAdapter
from ha.stonith.io.sbd import SbdAdapter

__all__ = ["FenceAdapter", "SbdAdapter"]
