# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares cluster options between scheduler runs, to find out whether a change requires a full run.

Many options matter only in some states: for example, no-quorum-policy is irrelevant while the cluster has quorum. A
change of a relevant option affects every resource.
"""

from __future__ import annotations

from typing import NamedTuple

from ha.cib.language.options import NOT_DECIDED_BY, OPTIONS
from ha.pe.model.cluster import Cluster

COMPARED_ELSEWHERE = frozenset((
    "fence-remote-without-quorum", "node-pending-timeout", "placement-strategy", "shutdown-lock-limit",
    "startup-fencing", "stop-removed-resources",
))  # fmt: skip
"""Options that need no comparison here. Their effect shows in node states or in components that are always scheduled,
or they apply only to clusters that always get full runs (`components.is_separable`).
"""

LOCAL_OPTIONS = frozenset(("maintenance-mode",))
"""Options that affect every resource, but an idle one only on its own nodes (`maintenance_switch`)."""
FENCING_OPTIONS = frozenset(("concurrent-fencing", "fencing-action", "priority-fencing-delay"))
HEALTH_OPTIONS = frozenset(("node-health-base", "node-health-green", "node-health-yellow", "node-health-red"))


class Options(NamedTuple):
    """The value of every cluster option, and the names of those that are `irrelevant` in the cluster's
    current state.
    """

    values: dict[str, str]
    irrelevant: frozenset[str]


def options_of(cluster: Cluster) -> Options:
    irrelevant = NOT_DECIDED_BY | COMPARED_ELSEWHERE
    if cluster.quorate:
        irrelevant |= {"no-quorum-policy"}
    if not any(node.unclean for node in cluster.nodes):
        irrelevant |= FENCING_OPTIONS
    if cluster.option("node-health-strategy").lower() == "none":
        irrelevant |= HEALTH_OPTIONS
    return Options({name: cluster.option(name) for name in OPTIONS}, irrelevant)


def has_global_change(before: Options, after: Options) -> bool:
    """Return True if an option has changed that is relevant before or after the change, apart from
    the LOCAL_OPTIONS.
    """
    irrelevant = (before.irrelevant & after.irrelevant) | LOCAL_OPTIONS
    return any(value != before.values[name] and name not in irrelevant for name, value in after.values.items())


def has_local_change(before: Options, after: Options) -> bool:
    """Return True if one of the LOCAL_OPTIONS has changed."""
    return any(before.values[name] != after.values[name] for name in LOCAL_OPTIONS)
