# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the membership adapter's core from its settings."""

from __future__ import annotations

from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.machine import Membership
from ha.lib.machine import Machine

INITDEAD_MS = 10_000
"""How long nodes that start without a cluster wait for the others, which they would otherwise fence."""


def build(*, node: str, boot_id: str, initdead_ms: int = INITDEAD_MS) -> Machine:
    """Create the ccm of `node`. It takes the node list and all other times from corosync."""
    return Membership(Context(node, boot_id), initdead_ms)
