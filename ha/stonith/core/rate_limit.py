# SPDX-License-Identifier: GPL-2.0-or-later
"""Holds back automatic fencing: while an operator has disarmed it, or when too many nodes are lost at once.

Neither can cause a split brain, because the resources of a lost node start nowhere else until it is fenced. The rate
limit applies only to lost nodes. A member that must be fenced, for example after a failed stop, may be running a second
instance of a resource, so it is fenced without delay. An operator's request is never held back.
"""

from __future__ import annotations

from ha.lib.machine import Instant, Outbox
from ha.stonith.core.cluster import Cluster
from ha.stonith.core.registry import Registry

MASS_WINDOW_MS = 60_000
"""Node losses within this time count together against fencing-mass-limit."""


class RateLimit:
    def __init__(self, outbox: Outbox, cluster: Cluster, registry: Registry) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._registry = registry
        self._lost: dict[str, Instant] = {}
        """The lost nodes whose fencing the crmd has requested, with the time of the first request."""
        self._waited: dict[str, str] = {}
        """The nodes whose fencing was delayed once already, with the session of a remote node. It is not delayed again.
        """

    def disarmed_reason(self) -> str:
        """Return the reason to refuse automatic fencing while it is disarmed, or "" while it is armed."""
        options = self._registry.configuration.options
        unix_s = self._cluster.unix_ms / 1_000
        if not options.disarmed_at(unix_s):
            return ""
        return f"fencing is disarmed for another {int(options.disarmed_until_s - unix_s)} s; run: ha fencing arm"

    def count_loss(self, target: str, session: str = "") -> int:
        """Count the loss of `target`, and return how long its fencing must wait. Call this once for each request."""
        options = self._registry.configuration.options
        self._lost = {name: at for name, at in self._lost.items() if self._outbox.now - at < MASS_WINDOW_MS}
        self._lost.setdefault(target, self._outbox.now)
        if not options.exceeds_mass_limit(len(self._lost)) or self._waited.get(target) == session:
            return 0
        self._waited[target] = session
        return options.mass_hold_ms

    def on_nodes_up(self, members: tuple[str, ...]) -> None:
        """Stop counting the lost nodes that are members again."""
        self._lost = {name: at for name, at in self._lost.items() if name not in members}
        self._waited = {name: session for name, session in self._waited.items() if name not in members}
