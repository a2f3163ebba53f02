# SPDX-License-Identifier: GPL-2.0-or-later
"""The first seed of each kind of run.

A new kind of run gets a new range of seeds, so that a seed that once found a bug keeps its meaning.
"""

OPERATOR_SEEDS = 1_000_000
"""From this seed on, operators change the configuration during the faults."""

RECONFIGURED_SEEDS = 2_000_000
"""From this seed on, resources are also reconfigured."""

MIGRATING_SEEDS = 3_000_000
"""From this seed on, one resource also migrates live."""

DISASTER_SEEDS = 4_000_000
"""From this seed on, half of the nodes or more are lost at once, and an operator forces the others to continue."""

RESTART_SEEDS = 5_000_000
"""From this seed on, runs are like the first ones, plus restarts without a reboot and repeated probes."""

PROMOTING_SEEDS = 6_000_000
"""From this seed on, there is also a promotable clone of REPLICA."""

TARGETED_SEEDS = 7_000_000
"""From this seed on, faults of any kind except a disaster are combined and targeted (`ha.sim.targeted_faults`)."""

GIVING_UP_SEEDS = 8_000_000
"""From this seed on, rmd also stops restarting workers."""

LONG_PARTITION_SEEDS = 9_000_000
"""From this seed on, one partition outlasts the takeover grace, and a power cut loses all unsynced data."""

RAPID_CHANGE_SEEDS = 10_000_000
"""From this seed on, there is no long partition. Agents are slow, and the configuration changes rapidly."""

UCAST_SEEDS = 11_000_000
"""From this seed on, runs are like the first ones, but with ucast media and the faults of `ha.sim.closed_ports`."""

UNCONFIRMED_SEEDS = 12_000_000
"""From this seed on, the long partition isolates the DC during a change of what it would stop without quorum."""

BLOCKING_SEEDS = 13_000_000
"""From this seed on, a resource with on-fail=block fails just as the long partition isolates its node."""

REMOTE_SEEDS = 14_000_000
"""From this seed on, there are remote nodes, and sometimes a guest node (`ha.sim.remote.swarm`)."""

ROUND_SEEDS = 15_000_000
"""From this seed on, operators work during faults and slow agents, in rounds that are judged (`ha.sim.rounds`)."""

POWER_OFF_SEEDS = 16_000_000
"""From this seed on, the cluster has `profile vm` and detect-power-off, and the faults of `ha.sim.power_status`."""

PARTIAL_SEEDS = 17_000_000
"""From this seed on, disks, paths, workers and fence devices fail only halfway (`ha.sim.partial_failures`)."""

PAIR_SEEDS = 18_000_000
"""From this seed on, there are two nodes, with every kind of fencing or none (`ha.sim.pairs`)."""

ARBITER_SEEDS = 19_000_000
"""From this seed on, a node of a pair with an arbiter boots out of its peer's reach (`ha.sim.pairs.repaired_node`)."""

PLANNED_STOP_SEEDS = 20_000_000
"""From this seed on, nodes are stopped in maintenance, or after a failure was cleared (`ha.sim.planned_stops`)."""

MIXED_SEEDS = 21_000_000
"""From this seed on, partial failures overlap with operators, maintenance, node changes and an older release."""

PLANNED_ACTION_SEEDS = 22_000_000
"""From this seed on, planned actions must fence and reset nobody (`ha.sim.planned_actions`)."""

FAILING_STOP_SEEDS = 23_000_000
"""From this seed on, a resource's stop fails on some nodes after every boot (`ha.sim.failing_stops`)."""
