# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes the loss of nodes into a CIB, as the cluster layer and the controller would before the scheduler sees it.

This module only puts the steps in order. `quorum` and `takeover` ask the daemons' rules for each decision.
"""

from __future__ import annotations

from collections.abc import Sequence

from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.language.survivor import Survivor, set_quorum
from ha.client.fence_state.prediction import Fence, Fencer
from ha.client.forecast.quorum import Survivors
from ha.client.forecast.settings import Settings
from ha.client.forecast.takeover import Takeover, apply_verdict
from ha.client.problems import Problem, error
from ha.crm.model.configuration import Configuration
from ha.crm.model.priorities import weight_of
from ha.crm.model.recovery.verdict import WaitUntil
from ha.crm.model.takeover import detection_skew_ms
from ha.crm.model.two_nodes import fences_for_quorum, keeps_resources, race_of
from ha.pe.model.commitments import StopCommitment
from ha.pe.simulate.edited_cib import EditedCib

_AGREEMENT_MS = 1_000
"""The allowance for a new membership and a DC election, which have no timeout that bounds them."""


class Loss(Struct):
    """What happens between the loss of nodes and the scheduler's first run."""

    detection_ms: int
    has_quorum: bool = False
    wait_ms: int = 0
    """The time spent waiting for takeover-grace, or for the fencing that gives one of two nodes quorum."""
    fences: dict[str, Fence | Problem] = {}
    obstacles: list[Problem] = []
    """Why resources are left on a lost node without fencing, or why an arbiter gives no quorum."""
    notes: list[str] = []
    unnoticed: set[str] = set()
    """The lost remote nodes that the cluster still counts as online."""


class Membership:
    """Plays the loss of members of an idle cluster with this <status>."""

    def __init__(self, settings: Settings, configuration: Configuration, status: Element, fencer: Fencer) -> None:
        self._settings = settings
        self._configuration = configuration
        self._fencer = fencer
        skew_ms = detection_skew_ms(settings.timing.deadtime_ms, settings.timing.tie_breaker_wait_ms)
        self._takeover = Takeover(status, configuration, skew_ms, fencer.watchdog_wait_ms, is_pair=settings.is_pair)

    def lose(self, cib: EditedCib, lost: Sequence[str], survivors: Sequence[str]) -> Loss:
        """Mark the nodes as lost, and set the survivors' quorum and DC."""
        assert survivors
        loss = Loss(self._settings.timing.deadtime_ms + _AGREEMENT_MS)
        self._takeover.write_commitments(cib)
        for name, verdict in self._takeover.verdicts(lost).items():
            if cib.node_state(name).get("id") == cib.root.get("dc-uuid"):
                cib.root.set("dc-uuid", cib.node_state(survivors[0]).get("id", ""))
                loss.notes.append(f"{name} is the DC: the other nodes elect a new one")
            if isinstance(verdict, WaitUntil):
                loss.wait_ms = max(loss.wait_ms, verdict.grace_ms)
            if obstacle := apply_verdict(cib, name, verdict):
                loss.obstacles.append(obstacle)
        if not self._configuration.stonith_enabled:
            is_manual = not loss.wait_ms and loss.obstacles
            wait = "for an operator" if is_manual else f"{loss.wait_ms / 1000:g} s (takeover-grace)"
            loss.notes.append(f"fencing is disabled: recovery waits {wait}")
        self._count_votes(cib, lost, survivors, loss)
        set_quorum(cib.root, loss.has_quorum, None if loss.has_quorum else self._survive(cib, survivors[0]))
        return loss

    def _count_votes(self, cib: EditedCib, lost: Sequence[str], members: Sequence[str], loss: Loss) -> None:
        settings, configuration = self._settings, self._configuration
        survivors = Survivors(settings, members, lost)
        if survivors.arbiter or settings.corosync is not None:  # each new ring waits for a quorum device
            loss.detection_ms += settings.timing.tie_breaker_wait_ms
        if survivors.arbiter:
            loss.notes.append(f"half of the votes are left: {survivors.arbiter} grants quorum")
        if refusal := survivors.refusal:
            loss.notes.append(f"half of the votes are left, and {refusal}")
            loss.obstacles.append(error("no-arbiter-vote", members, refusal, settings.tie_votes.remedy(members)))
        loss.has_quorum = survivors.have_quorum(is_fenced=False)
        must_fence = fences_for_quorum(configuration, len(settings.votes), is_quorate=loss.has_quorum)
        if must_fence and not (settings.has_tie_breaker or configuration.maintenance_mode):
            loss.has_quorum = survivors.have_quorum(is_fenced=self._fence_peer(cib, lost[0], members[0], loss))
        if loss.has_quorum:
            return
        policy = configuration.no_quorum_policy
        if policy != "ignore" and self._keeps_resources(members[0]):
            state = "fenced" if configuration.stonith_enabled else "confirmed as off"
            loss.notes.append(f"{members[0]} has no quorum until {lost[0]} is {state}, but keeps its resources")
        else:
            loss.notes.append(f"quorum is lost with {survivors.votes_left}; no-quorum-policy is {policy}")

    def _keeps_resources(self, node: str) -> bool:
        commitment = self._takeover.record_of(node).commitment
        return self._settings.is_pair and would_keep(node, self._configuration, commitment, self._fencer)

    def _survive(self, cib: EditedCib, node: str) -> Survivor | None:
        """Return the record of a node without quorum that keeps its resources, and make it the DC."""
        if not self._keeps_resources(node):
            return None
        cib.root.set("dc-uuid", cib.node_state(node).get("id", ""))
        return self._takeover.held_by(node)

    def _fence_peer(self, cib: EditedCib, peer: str, survivor: str, loss: Loss) -> bool:
        """Let the survivor of two nodes fence its peer. The bound holds whichever of them is the DC."""
        fence = loss.fences[peer] = self._fencer.after_loss_of(peer, [survivor], quorate=False)
        if isinstance(fence, Problem):
            return False
        configuration, deadtime_ms = self._configuration, self._settings.timing.deadtime_ms
        own_weight, peer_weight = (
            weight_of(self._takeover.record_of(each).resources, configuration.priorities) for each in (survivor, peer)
        )
        races = (race_of(configuration, role, own_weight, peer_weight, deadtime_ms) for role in ("dc", "follower"))
        loss.wait_ms = max(self._fencer.race_wait_ms(race, survivor, peer) for race in races) + fence.bound_ms
        cib.set_node(peer, up=False)
        cib.forget_node(peer)
        return True


def would_keep(node: str, configuration: Configuration, commitment: StopCommitment | None, fencer: Fencer) -> bool:
    """Return True if this node of a pair, with this stop commitment, would keep its resources as a survivor."""
    return keeps_resources(configuration, commitment, fencing_ends_machine=fencer.ends_machine(node))
