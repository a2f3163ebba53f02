# SPDX-License-Identifier: GPL-2.0-or-later
"""The rules for the survivor of two nodes: when it fences its peer, how long it waits first, and what it keeps."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from ha.crm.model.configuration import Configuration
from ha.pe.model.commitments import StopCommitment
from ha.stonith.model.fence_race import automatic_lead_ms
from ha.stonith.msg import Race, RaceRole

TAKES_TURNS_SINCE = "3.19.5.6"
"""The first PROTOCOL_VERSION whose nodes follow `ha.stonith.model.fence_race`."""


def is_pair(votes: Mapping[str, int], *, has_two_node_rule: bool, has_tie_breaker: bool) -> bool:
    """Return True for two nodes of which neither has quorum while the other may be running."""
    return list(votes.values()) == [1, 1] and has_two_node_rule and not has_tie_breaker


def fences_for_quorum(configuration: Configuration, node_count: int, *, is_quorate: bool) -> bool:
    """Return True if the DC itself must fence a lost peer, because the scheduler may not without quorum."""
    return node_count == 2 and not is_quorate and configuration.stonith_enabled


def race_of(configuration: Configuration, role: RaceRole, own_weight: int, peer_weight: int, deadtime_ms: int) -> Race:
    """Return a node's standing in the fence race. The weights are the total priorities of the nodes' resources."""
    delay_ms = configuration.priority_fencing_delay_ms if configuration.priorities else 0
    race = Race(role=role, lead_ms=automatic_lead_ms(deadtime_ms), priority_delay_ms=delay_ms)
    if not delay_ms or own_weight == peer_weight:
        return race
    return replace(race, priority="lower" if own_weight < peer_weight else "higher")


def committed_policy(configuration: Configuration, *, is_pair: bool) -> str:
    """Return the no-quorum-policy of a stop commitment.

    Neither of two nodes gains quorum by waiting, so neither needs the other's stops. The exceptions are a resource that
    starts without quorum, and a watchdog, which resets a node that does not stop its resources.
    """
    needs_stops = configuration.starts_without_quorum or configuration.watchdog_wait_ms != 0
    is_kept = is_pair and not needs_stops and configuration.mildest_policy == "stop"
    return "freeze" if is_kept else configuration.mildest_policy


def lets_survivor_keep(commitment: StopCommitment | None) -> bool:
    """Return True if a peer of any release waits for an operator before it recovers a node with this commitment.

    With "ignore" it does not, by the operator's choice.
    """
    return commitment is not None and commitment.policy != "stop"


def keeps_resources(
    configuration: Configuration, commitment: StopCommitment | None, *, fencing_ends_machine: bool
) -> bool:
    """Return True if a survivor keeps its resources, because its peer cannot take them over while it runs.

    `fencing_ends_machine` is False if the node has a watchdog lease, and otherwise comes from `ha.stonith.model.plan`.
    """
    return fencing_ends_machine if configuration.stonith_enabled else lets_survivor_keep(commitment)
