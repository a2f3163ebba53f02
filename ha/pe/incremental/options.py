# SPDX-License-Identifier: GPL-2.0-or-later
"""Which cluster options count for all resources, compared from one decision to the next.

Most count in some clusters only: no-quorum-policy says nothing to one that has quorum. Those that do count concern
every resource, and so does a change of them.
"""

from __future__ import annotations

from typing import NamedTuple

from ha.cib.language.options import NOT_DECIDED_BY, OPTIONS
from ha.pe.model.cluster import Cluster

SEEN_ELSEWHERE = frozenset((
    "fence-remote-without-quorum", "node-pending-timeout", "placement-strategy", "shutdown-lock-limit",
    "startup-fencing", "stop-removed-resources",
))  # fmt: skip
"""What they come to is compared as states of nodes, or concerns what every decision looks at, or clusters of which all
is looked at (`incremental.components.is_separable`)."""

AT_HOME = frozenset(("maintenance-mode",))
"""Those that concern every resource, but of one that rests only what is to be done on its own nodes
(`incremental.maintenance_switch`)."""
OF_FENCING = frozenset(("concurrent-fencing", "fencing-action", "priority-fencing-delay"))
OF_HEALTH = frozenset(("node-health-base", "node-health-green", "node-health-yellow", "node-health-red"))


class Options(NamedTuple):
    """Every option's value; the `idle` ones count for nothing in the cluster as it is."""

    values: dict[str, str]
    idle: frozenset[str]


def options_of(cluster: Cluster) -> Options:
    idle = NOT_DECIDED_BY | SEEN_ELSEWHERE
    if cluster.quorate:
        idle |= {"no-quorum-policy"}
    if not any(node.unclean for node in cluster.nodes):
        idle |= OF_FENCING
    if cluster.option("node-health-strategy").lower() == "none":
        idle |= OF_HEALTH
    return Options({name: cluster.option(name) for name in OPTIONS}, idle)


def concerns_all(before: Options, after: Options) -> bool:
    """Whether an option has changed that counted before, or does now."""
    idle = (before.idle & after.idle) | AT_HOME
    return any(value != before.values[name] and name not in idle for name, value in after.values.items())


def concerns_each_at_home(before: Options, after: Options) -> bool:
    return any(before.values[name] != after.values[name] for name in AT_HOME)
