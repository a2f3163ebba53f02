# SPDX-License-Identifier: GPL-2.0-or-later
"""The meta attribute requires-link."""

from __future__ import annotations

REQUIRES_LINK = "requires-link"
