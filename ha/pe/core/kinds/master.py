# SPDX-License-Identifier: GPL-2.0-or-later
"""The <master> element, which is the older name for a promotable clone."""

from __future__ import annotations

from ha.pe.core.kinds.clone import Clone


class Master(Clone):
    IMPLIED_META = {"promotable": "true"}
    __slots__ = ()
