# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes the loss of nodes into a CIB, as ccm and the controller would before the scheduler sees it.

The rules are those of `ha.ccm.core.quorum`, `ha.crm.core.dc.fencing` and `ha.crm.core.takeover.verdict`. On corosync,
two nodes follow the two-node rule only with `two_node`, and only corosync's options break a tie.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from ha.ccm.core.quorum import Facts, Majority, TwoNode, choose
from ha.cib.language.node_names import node_key
from ha.cib.language.values import is_true
from ha.client.rehearsal.fencing import Fence, Fencer
from ha.client.rehearsal.model import Reason
from ha.client.rehearsal.source import Settings
from ha.crm.core.dc.fencing import RACE_DELAY_DEADTIMES
from ha.crm.model.configuration import Configuration
from ha.pe.core.status.failcounts import base_name
from ha.pe.simulate.edited_cib import EditedCib

_AGREEMENT_MS = 1_000
"""The allowance for a new membership and a DC election, which have no timeout that bounds them."""


class Loss(Struct):
    """What happens between the loss of nodes and the scheduler's first run."""

    detection_ms: int
    has_quorum: bool = False
    wait_ms: int = 0
    """The time spent waiting for takeover-grace, or for the fencing that gives one of two nodes quorum."""
    fences: dict[str, Fence | Reason] = {}
    obstacles: list[Reason] = []
    """Why resources are left on a lost node without fencing."""
    notes: list[str] = []
    unnoticed: set[str] = set()
    """The lost remote nodes that the cluster still counts as online."""


class Membership:
    """The quorum and takeover rules of one cluster."""

    def __init__(self, settings: Settings, configuration: Configuration, fencer: Fencer) -> None:
        self._settings = settings
        self._configuration = configuration
        self._fencer = fencer
        self._quorum = choose(settings.votes, has_tie_breaker=settings.has_tie_breaker)
        if settings.corosync is not None and not settings.corosync.two_node:
            self._quorum = Majority(settings.votes)

    def lose(self, cib: EditedCib, lost: Sequence[str], survivors: Sequence[str]) -> Loss:
        """Mark the nodes as lost, and set the survivors' quorum and DC."""
        assert survivors
        loss = Loss(self._settings.timing.deadtime_ms + _AGREEMENT_MS)
        for name in lost:
            state = cib.node_state(name)
            if state.get("id") == cib.root.get("dc-uuid"):
                cib.root.set("dc-uuid", cib.node_state(survivors[0]).get("id", ""))
                loss.notes.append(f"{name} is the DC: the other nodes elect a new one")
            if self._configuration.stonith_enabled:
                cib.set_node(name, up=False).set("expected", "member")
            else:
                self._take_over(cib, name, loss)
        if not self._configuration.stonith_enabled:
            loss.wait_ms = self._grace_ms()
            loss.notes.append(f"fencing is disabled: recovery waits {loss.wait_ms / 1000:g} s (takeover-grace)")
        self._count_votes(cib, lost, survivors, loss)
        cib.root.set("have-quorum", "1" if loss.has_quorum else "0")
        return loss

    def _count_votes(self, cib: EditedCib, lost: Sequence[str], survivors: Sequence[str], loss: Loss) -> None:
        members, configuration = [node_key(name) for name in survivors], self._configuration
        is_tie_broken = self._settings.has_tie_breaker and self._quorum.tied(members)
        is_duel = isinstance(self._quorum, TwoNode) and not is_tie_broken and len(lost) == 1
        has_fenced = False
        if is_tie_broken or self._settings.corosync is not None:  # each new ring waits for a quorum device
            loss.detection_ms += self._settings.timing.tie_breaker_wait_ms
        if is_tie_broken:
            loss.notes.append(f"half of the votes are left: {self._settings.arbiter} grants quorum")
        elif self._quorum.tied(members) and self._tie_winner([*survivors, *lost]) in members:
            is_tie_broken = True
            loss.notes.append("half of the votes are left: auto_tie_breaker grants quorum")
        elif is_duel and configuration.stonith_enabled and not configuration.maintenance_mode:
            has_fenced = self._fence_peer(cib, lost[0], survivors, loss)
        facts = Facts(complete=True, last_man=False, others_ended=has_fenced)
        loss.has_quorum = is_tie_broken or self._quorum.quorate(members, facts)
        if not loss.has_quorum:
            votes = self._quorum.votes
            left = f"{sum(votes[name] for name in members)} of {sum(votes.values())} votes left"
            loss.notes.append(f"quorum is lost with {left}; no-quorum-policy is {configuration.no_quorum_policy}")

    def _tie_winner(self, online: Sequence[str]) -> str | None:
        """Return the node whose half gets quorum from corosync's `auto_tie_breaker`, if that is on."""
        winners = () if self._settings.corosync is None else self._settings.corosync.tie_winners
        return next((name for name in winners if name in map(node_key, online)), None)

    def _fence_peer(self, cib: EditedCib, peer: str, survivors: Sequence[str], loss: Loss) -> bool:
        """Simulate the survivor of two nodes fencing its peer, which it must do to gain quorum."""
        fence = loss.fences[peer] = self._fencer.fence(peer, survivors, [peer], quorate=False)
        if isinstance(fence, Reason):
            return False
        race_ms = RACE_DELAY_DEADTIMES * self._settings.timing.deadtime_ms
        loss.wait_ms = fence.bound_ms + max(race_ms, self._configuration.priority_fencing_delay_ms)
        cib.set_node(peer, up=False)
        cib.forget_node(peer)
        return True

    def _grace_ms(self) -> int:
        configuration = self._configuration
        if configuration.takeover_grace_ms is not None:
            return configuration.takeover_grace_ms
        if configuration.no_quorum_policy == "ignore":
            return self._fencer.watchdog_wait_ms
        timing = replace(self._settings.timing, stop_chain_ms=configuration.stop_chain_ms)
        return max(timing.stopped_ms + timing.tie_breaker_wait_ms, self._fencer.watchdog_wait_ms)

    def _take_over(self, cib: EditedCib, name: str, loss: Loss) -> None:
        """Without fencing, release only the resources that the lost node would have stopped by itself."""
        state = cib.node_state(name)
        histories = dict(cib.histories(state))
        why = self._configuration.why_nothing_stops_on(name)
        why = why or ("maintenance" if is_true(cib.transient(state, "maintenance")) else "")
        kept = [id for id in histories if why or base_name(id) in self._configuration.left_running]
        if not kept or self._configuration.takeover_grace_ms == 0 or (why and not self._grace_ms()):
            cib.set_node(name, up=False)
            cib.forget_node(name)
            return
        for id in histories.keys() - kept:
            cib.forget_history(name, histories[id])
        why = why or "unmanaged, or tied to an unmanaged resource"
        state.set("awaited", why)
        text = f"fencing is disabled, and {name} would not stop it by itself ({why})"
        loss.obstacles.append(Reason(text, f"make sure that {name} is powered off, then: ha fencing confirm {name}"))
