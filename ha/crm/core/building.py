# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the crmd's core from its settings."""

from __future__ import annotations

from ha.crm.core.controller import Controller
from ha.crm.core.member.context import Settings
from ha.crm.model import PROTOCOL_VERSION

DEFAULT_DEADTIME_MS = 1_000
DEFAULT_INITDEAD_MS = 30_000


def build(
    *,
    node: str,
    nodes: tuple[str, ...],
    deadtime_ms: int = DEFAULT_DEADTIME_MS,
    initdead_ms: int = DEFAULT_INITDEAD_MS,
    feature_set: str = PROTOCOL_VERSION,
    has_tie_breaker: bool = False,
    has_ping_tie_breaker: bool = False,
    tie_breaker_wait_ms: int = 0,
    least_deadtime_ms: int = 0,
    start_state: str = "",
    start_id: str = "",
    action_limit: int | None = None,
) -> Controller:
    """Return the crmd of `node`. `Settings` describes the arguments."""
    return Controller(
        Settings(
            node=node,
            nodes=nodes,
            deadtime_ms=deadtime_ms,
            initdead_ms=initdead_ms,
            feature_set=feature_set,
            has_tie_breaker=has_tie_breaker,
            has_ping_tie_breaker=has_ping_tie_breaker,
            tie_breaker_wait_ms=tie_breaker_wait_ms,
            least_deadtime_ms=least_deadtime_ms,
            start_state=start_state,
            start_id=start_id,
            action_limit=action_limit,
        )
    )
