# SPDX-License-Identifier: GPL-2.0-or-later
"""What a partition without quorum must do while fencing is disabled."""

from __future__ import annotations

from ha.ccm.msg import View
from ha.crm.model.configuration import Configuration


def must_stop_in_time(view: View | None, configuration: Configuration) -> bool:
    """Return True if this partition must stop its resources before the takeover grace on the other side expires."""
    return _is_unfenced_minority(view, configuration) and configuration.stops_without_quorum


def is_frozen_unfenced(view: View | None, configuration: Configuration) -> bool:
    """Return True if this partition keeps its resources (no-quorum-policy=freeze) and will not be fenced."""
    return _is_unfenced_minority(view, configuration) and configuration.freezes


def _is_unfenced_minority(view: View | None, configuration: Configuration) -> bool:
    return view is not None and not view.quorate and not configuration.stonith_enabled
