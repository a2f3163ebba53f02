# SPDX-License-Identifier: GPL-2.0-or-later
"""Draws how a pair is fenced. What follows from that is stated here, without asking the production code."""

from __future__ import annotations

from random import Random
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ha.sim.adapters.stonith import AGENT, STORAGE_AGENT
from ha.sim.fencing_faults import DEVICE, SPARE

NODES = ("n1", "n2")
SBD_DISK = "/dev/a"
STORAGE = f"{STORAGE_AGENT} meta provides=unfencing"
LEAD_MS = 10_000
"""The least time between two turns in a fence race, with a deadtime of up to 16 s."""
AGENT_TIMEOUT_MS = 25_000

Means = Literal["power", "power or storage", "power or watchdog", "storage", "sbd", "watchdog", "none"]
"""With "power or storage", only n1 has a second level that fences through storage."""
MEANS: dict[Means, int] = {
    "power": 9, "power or storage": 1, "power or watchdog": 1, "storage": 1, "sbd": 1, "watchdog": 1, "none": 4,
}  # fmt: skip
"""How often each is drawn."""
POLICIES = ("stop", "stop", "stop", "freeze", "demote", "suicide")


class Pair(Struct, frozen=True):
    means: Means
    policy: str
    """The value of no-quorum-policy."""
    has_tie_breaker: bool = False
    levels: str = ""
    """The fencing levels of both nodes, if there is a second power switch."""
    delay: Literal["", "fixed", "for n1", "random", "priority"] = ""
    delay_s: int = 0
    fences_absent_peer: bool = False

    @property
    def device(self) -> str:
        """The first fence device's agent and the words that it needs, or "" if there is no device."""
        others = {"storage": STORAGE, "sbd": f"fence_sbd params devices={SBD_DISK}", "watchdog": "", "none": ""}
        return others.get(self.means, AGENT)

    @property
    def has_only_power(self) -> bool:
        return self.means == "power"

    @property
    def has_watchdogs(self) -> bool:
        return self.means in ("watchdog", "power or watchdog")

    @property
    def may_run_twice(self) -> bool:
        return self.means == "none" and self.policy == "ignore"

    @property
    def may_fence_quorate_peer(self) -> bool:
        return self.policy == "ignore" or self.fences_absent_peer

    @property
    def needs_proof(self) -> bool:
        """True if only a fence device or an operator lets a node take over from its peer."""
        return not (self.has_tie_breaker or self.may_run_twice)

    def keeps_resources(self, node: str) -> bool:
        """Return True if the peer cannot take over while this node runs, so that it has no reason to stop anything."""
        is_safe = self.means in ("power", "power or watchdog", "none")
        is_safe |= self.means == "power or storage" and node != "n1"
        return is_safe and not self.has_tie_breaker and self.policy != "ignore"

    def stops_resources(self, node: str) -> bool:
        """Return True if this node must stop its resources when it stays without quorum."""
        return not self.keeps_resources(node) and self.policy not in ("freeze", "ignore")

    def longest_wait_ms(self, target: str, *, after_restart: bool = False) -> int:
        """Return how long the other node may wait before it calls the first fence agent.

        That is the third turn of the fence race, or the fifth after a restart of its crmd.
        """
        delay_ms = self.delay_s * 1_000 if self.delay else 0
        if self.has_tie_breaker or not self.device:
            return delay_ms  # there is no race
        if self.delay == "for n1":
            return max(delay_ms, LEAD_MS) + (0 if target == "n1" else LEAD_MS)
        return delay_ms + (4 if after_restart else 2) * LEAD_MS

    @property
    def lines(self) -> tuple[str, ...]:
        """The lines that are merged in order into `ha.sim.stack.swarm_configuration`."""
        lines = [f"property no-quorum-policy={self.policy} stonith-timeout={AGENT_TIMEOUT_MS // 1_000}s"]
        parameter = {"fixed": "base=", "for n1": "base=n1:", "random": "max="}.get(self.delay)
        if parameter:
            agent = self.device.split()[0]
            lines.append(f"primitive {DEVICE} stonith:{agent} params pcmk_delay_{parameter}{self.delay_s}s")
        if self.delay == "priority":
            lines += [f"property priority-fencing-delay={self.delay_s}s", "rsc_defaults priority=1"]
        if self.means == "power or storage":
            lines += [f"primitive {SPARE} stonith:{STORAGE}", f"fencing_topology n1: {DEVICE} {SPARE}"]
            lines.append(f"fencing_topology n2: {DEVICE}")
        if self.fences_absent_peer:
            lines.append("property fence-absent-peer=true")
        if self.levels:
            lines.append(f"primitive {SPARE} stonith:{AGENT}")
            lines += [f"fencing_topology {node}: {self.levels}" for node in NODES]
        return tuple(lines)


def draw_pair(chance: Random) -> Pair:
    """Draw a pair that the manual allows: watchdogs alone need a tie-breaker, and only some may ignore quorum."""
    (means,) = chance.choices(list(MEANS), list(MEANS.values()))
    has_levels = means == "power" and chance.random() < 0.3
    return Pair(
        means=means,
        policy=chance.choice(POLICIES + ("ignore",) * (means in ("power", "sbd", "none"))),
        has_tie_breaker=means == "watchdog" or chance.random() < 0.08,
        levels=chance.choice((f"{DEVICE} {SPARE}", f"{DEVICE},{SPARE}")) if has_levels else "",
        delay="" if means in ("watchdog", "none") else chance.choice(("", "", "fixed", "for n1", "random", "priority")),
        delay_s=chance.randrange(2, 12),
    )


def draw_pair_with_arbiter(chance: Random) -> Pair:
    """Draw a pair with fencing and an arbiter. A storage fence would leave a peer that has gone on with its quorum."""
    pair = draw_pair(chance)
    while pair.means == "none":
        pair = draw_pair(chance)
    return replace(pair, has_tie_breaker=True, fences_absent_peer=pair.means != "storage" and chance.random() < 0.35)
