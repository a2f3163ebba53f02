# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares cluster options between scheduler runs, to find out whether a change requires a full run.

Many options matter only in some states: for example, no-quorum-policy is irrelevant while the cluster has quorum. A
change of a relevant option affects every resource.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from ha.cib.language.option import Option
from ha.cib.language.options import OPTIONS, SCHEDULER, ClusterOptions
from ha.pe.model.cluster import Cluster

Rows = frozenset[Option[Any]]

READ_BY_SCHEDULER = tuple(option for option in OPTIONS if option.daemon == SCHEDULER and option.has_effect)
NOT_DECIDED_BY: Rows = frozenset((
    ClusterOptions.batch_limit, ClusterOptions.cluster_delay_ms, ClusterOptions.fencing_timeout_ms,
    ClusterOptions.migration_limit, ClusterOptions.pe_input_series_max, ClusterOptions.start_failure_is_fatal,
))  # fmt: skip
"""Options that affect how a transition is executed or saved, not the scheduler's decision."""

COMPARED_ELSEWHERE: Rows = frozenset((
    ClusterOptions.fence_remote_without_quorum, ClusterOptions.node_pending_timeout_ms,
    ClusterOptions.placement_strategy, ClusterOptions.shutdown_lock_limit_ms, ClusterOptions.startup_fencing,
    ClusterOptions.stop_removed_resources,
))  # fmt: skip
"""Options that need no comparison here. Their effect shows in node states or in components that are always scheduled,
or they apply only to clusters that always get full runs (`components.is_separable`).
"""

FENCING_OPTIONS: Rows = frozenset(
    (ClusterOptions.concurrent_fencing, ClusterOptions.fencing_action, ClusterOptions.priority_fencing_delay_ms)
)
HEALTH_OPTIONS: Rows = frozenset((
    ClusterOptions.node_health_base, ClusterOptions.node_health_green, ClusterOptions.node_health_yellow,
    ClusterOptions.node_health_red,
))  # fmt: skip


class Options(NamedTuple):
    """The text of every option that the scheduler reads, and the options that are irrelevant in the current state."""

    values: dict[Option[Any], str]
    irrelevant: Rows


def options_of(cluster: Cluster) -> Options:
    irrelevant = NOT_DECIDED_BY | COMPARED_ELSEWHERE
    if cluster.quorate:
        irrelevant |= {ClusterOptions.no_quorum_policy}
    if not any(node.unclean for node in cluster.nodes):
        irrelevant |= FENCING_OPTIONS
    if cluster.options.node_health_strategy == "none":
        irrelevant |= HEALTH_OPTIONS
    return Options({option: cluster.options.text(option) for option in READ_BY_SCHEDULER}, irrelevant)


def has_global_change(before: Options, after: Options) -> bool:
    """Return True if an option has changed that is relevant before or after the change."""
    irrelevant = before.irrelevant & after.irrelevant
    return any(value != before.values[row] and row not in irrelevant for row, value in after.values.items())
