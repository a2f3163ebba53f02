# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds ccm's core from its settings."""

from __future__ import annotations

from collections.abc import Mapping

from ha.ccm.core.context import Context
from ha.ccm.core.membership import Ccm
from ha.ccm.core.tie_breaker import TieBreaker
from ha.ccm.model import quorum
from ha.ccm.msg import NodeList
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from ha.lib.machine import Machine

REPEAT_MS = 50
"""The first delay before unanswered messages are repeated. It doubles after each repeat without progress."""
REPEAT_MS_PER_NODE = 8
"""The least repeat delay per node, so that a round of all-to-all replies completes before the next requests."""
RESTART_MS = 1_000
"""The time allowed for replacing heartbeat, whose deadtime begins again then."""
HUNG_CCM_MS = 1_500
"""The time allowed for noticing and replacing another node's hung ccm."""


def build(
    *,
    node: str,
    nodes: tuple[str, ...],
    keepalive_ms: int = 200,
    deadtime_ms: int = 1_000,
    initdead_ms: int = 30_000,
    repeat_ms: int = REPEAT_MS,
    weights: Mapping[str, int] | None = None,
    tie_breaker: TieBreakerConfig | None = None,
    tie_breaker_wait_ms: int = 0,
    autojoin: bool = False,
) -> Machine:
    """Create the ccm of `node`, in a cluster of the `nodes` of ha.cf. Raises ValueError for invalid weights.

    `nodes` apply until the cluster agrees on another list at run time. A node that is not among them has no vote and
    waits to be added. With `autojoin`, unknown nodes are added when heartbeat finds them.

    A ccm that does not respond gets two deadtimes and four keepalives before its node is excluded. That lets rmd
    replace a hung ccm first (after 1 s, or 300 ms with the fast profile). If a ViewProof depends on its answer, it gets
    one deadtime and the time for that replacement, so that it is excluded before this node's watchdog lease expires.

    `tie_breaker_wait_ms` is `HaCf.tie_breaker_wait_ms`. With any tie-breaker but a ping node, the shell must execute
    ReadRegister and WriteRegister.
    """
    node_list = NodeList(quorum.votes_of(nodes, weights or {}))
    context = Context(node=node, node_list=node_list, has_tie_breaker=tie_breaker is not None)
    return Ccm(
        context,
        None if tie_breaker is None else _build_tie_breaker(context, tie_breaker, tie_breaker_wait_ms),
        autojoin=autojoin,
        silence_ms=2 * deadtime_ms + 4 * keepalive_ms,
        proof_silence_ms=deadtime_ms + HUNG_CCM_MS,
        restart_deadline_ms=deadtime_ms + RESTART_MS,
        initdead_ms=initdead_ms,
        repeat_ms=max(repeat_ms, _round_ms(len(nodes), deadtime_ms)),
    )


def _round_ms(nodes: int, deadtime_ms: int) -> int:
    """Return the time allowed for a round in which every node asks every other for its report.

    Each node then reads n reports of n entries. It gets a millisecond for each entry, if deadtime leaves room for that.
    """
    return max(REPEAT_MS_PER_NODE * nodes, min(nodes * nodes, deadtime_ms // 8))


def _build_tie_breaker(context: Context, config: TieBreakerConfig, wait_ms: int) -> TieBreaker:
    if config.kind == "ping":
        return TieBreaker(context, "ping", timeout_ms=wait_ms, name=config.public_name, ping=config.target)
    return TieBreaker(context, "register", timeout_ms=wait_ms, name=config.public_name)
