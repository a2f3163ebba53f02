# SPDX-License-Identifier: GPL-2.0-or-later
"""Moved to ha.system_calls."""

from ha.system_calls import lacking

__all__ = ["lacking"]
