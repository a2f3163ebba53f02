# SPDX-License-Identifier: GPL-2.0-or-later
"""The metrics that come from the CIB: nodes, resources, failures and constraints.

Source: names, labels and meanings follow ClusterLabs' ha_cluster_exporter (doc/metrics.md), so that its dashboards and
alert rules keep working.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from datetime import UTC, datetime

from ha.cib.language import scores
from ha.cib.language.element import children
from ha.cib.language.scores import INFINITY
from ha.client.metrics.family import Family, single_value
from ha.client.source.operation_history import histories_of, resource_entries, states_online
from ha.lib.masking import is_counter, mask_value
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.view import agent_name, is_in_maintenance, is_shown, is_there, primitives, role_text

PREFIX = "ha_cluster_pacemaker"


def families_of(cluster: Cluster) -> Iterator[Family]:
    yield _nodes(cluster)
    yield _node_attributes(cluster)
    yield _resources(cluster)
    yield from _failures(cluster)
    yield _location_constraints(cluster)
    yield single_value(f"{PREFIX}_stonith_enabled", "Whether fencing is enabled.", cluster.fencing_enabled)
    help = "Whether the whole cluster is in maintenance-mode."
    yield single_value(f"{PREFIX}_maintenance_mode_enabled", help, cluster.in_maintenance)
    changed = Family(f"{PREFIX}_config_last_change", "When the configuration was changed last, in Unix seconds.")
    if (at_s := last_change_s(str(cluster.document.root.get("cib-last-written") or ""))) is not None:
        changed.add(at_s)
    yield changed


def last_change_s(text: str) -> float | None:
    """Convert a cib-last-written value, which is in UTC, to Unix seconds. Return None if it is not a valid date."""
    try:
        return datetime.strptime(" ".join(text.split()), "%a %b %d %H:%M:%S %Y").replace(tzinfo=UTC).timestamp()
    except ValueError:
        return None


def _nodes(cluster: Cluster) -> Family:
    family = Family(f"{PREFIX}_nodes", "The nodes of the cluster; one line for each status, 1 for those that hold.")
    for node in cluster.nodes:
        kind = "remote" if node.is_remote_kind else "member"
        statuses = {
            "online": is_there(node),
            "standby": node.standby,
            "standby_onfail": node.fail_standby,
            "maintenance": is_in_maintenance(node),
            "pending": node.pending,
            "unclean": node.unclean,
            "shutdown": node.shutdown,
            "expected_up": node.expected_up,
            "dc": node is cluster.dc,
        }
        for status, holds in statuses.items():
            family.add(holds, node=node.name, type=kind, status=status)
    return family


def _node_attributes(cluster: Cluster) -> Family:
    family = Family(f"{PREFIX}_node_attributes", "The attributes of nodes that are online, in the labels; always 1.")
    for node in cluster.nodes:
        for name, value in sorted(node.attributes.items()):
            if node.online and is_shown(name):
                shown = value if is_counter(name, value) else mask_value(name, value)
                family.add(1, node=node.name, name=name, value=shown)
    return family


def _resources(cluster: Cluster) -> Family:
    family = Family(
        f"{PREFIX}_resources",
        "The resources on each node; one line for each status, 1 for those that hold; without a node: nowhere.",
    )
    nowhere: set[str] = set()
    for resource in primitives(cluster.resources):
        if not resource.active:
            # The stopped instances of an anonymous clone have equal labels, so only one is reported.
            if resource.printable_id in nowhere:
                continue
            nowhere.add(resource.printable_id)
        group, clone = _collections(resource)
        statuses = {
            "active": resource.is_active(True),
            "orphaned": resource.removed,
            "blocked": resource.blocked,
            "failed": resource.failed,
            "failure_ignored": resource.ignore_failure,
        }
        for name in [node.name for node in resource.active] or [""]:
            for status, holds in statuses.items():
                family.add(
                    holds, node=name, resource=resource.printable_id, agent=agent_name(resource), group=group,
                    clone=clone, role=role_text(resource).lower(), managed=str(resource.managed).lower(), status=status,
                )  # fmt: skip
    return family


def _collections(resource: Resource) -> tuple[str, str]:
    """Return the ids of the group and the clone that contain a primitive, with "" where there is none."""
    group = clone = ""
    level = resource.parent
    while level is not None:
        if level.is_group and not group:
            group = level.xml_id
        elif level.is_clone and not clone:
            clone = level.xml_id
        level = level.parent
    return group, clone


def _failures(cluster: Cluster) -> Iterator[Family]:
    counts = Family(f"{PREFIX}_fail_count", "How often a resource has failed on a node.")
    thresholds = Family(
        f"{PREFIX}_migration_threshold", "After how many failures a resource may not run on the node any more."
    )
    for node, state in states_online(cluster):
        for history in histories_of(cluster, node, resource_entries(state)):
            counts.add(_score(history.fail_count), node=node.name, resource=history.id)
            thresholds.add(history.migration_threshold, node=node.name, resource=history.id)
    yield counts
    yield thresholds


def _location_constraints(cluster: Cluster) -> Family:
    family = Family(f"{PREFIX}_location_constraints", "Location constraints; the value is the score.")
    section = cluster.document.section("constraints")
    for constraint in children(section, "rsc_location") if section is not None else ():
        score = scores.parse(constraint.get("score"))
        if score is not None:  # otherwise the score comes from a node attribute or a rule
            family.add(
                _score(score), constraint=constraint.get("id") or "", node=constraint.get("node") or "",
                resource=constraint.get("rsc") or "", role=(constraint.get("role") or "").lower(),
            )  # fmt: skip
    return family


def _score(value: int) -> float:
    return math.copysign(math.inf, value) if abs(value) >= INFINITY else value
