# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks that `crm_verify`, `ha config check` and `ha status` share. None of them runs the scheduler."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.invalid_values import invalid_values
from ha.cib.language.meta_attributes import LIMITS
from ha.config.cluster_options import KNOWN_NAMES
from ha.config.spelling import nearest, with_suggestion
from ha.config.validation.constraints import colocated_tags
from ha.config.validation.finding import Finding
from ha.lrm.model.limits import LimitError, read_limits
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.resource import with_descendants
from ha.pe.model.roles import Role, parse_role

TYPO_SIMILARITY = 0.85
"""How similar an unknown option's name must be to a known one to count as a typo."""


def value_errors(cluster: Cluster) -> Iterator[tuple[tuple[str, str], str]]:
    """Yield the element and the name, and a message, for each value that passes the schema but is invalid."""
    yield from (((each.element, each.name), str(each)) for each in invalid_values(cluster.document.root))
    for name, agent_class in cluster.unpromotable.items():
        text = f"{name} is ignored: class {agent_class} cannot be promotable. Use an OCF agent, or a plain clone"
        yield (name, "promotable"), text
    for resource in (each for top in cluster.resources for each in with_descendants(top)):
        yield from (((resource.id, "target-role"), text) for text in _target_role_errors(resource))
        yield from _limit_errors(resource)


def constraint_errors(cluster: Cluster) -> Iterator[Finding]:
    """Yield a finding for each constraint that passes the schema but is invalid, and so is ignored."""
    for configuration in cluster.document.root.findall("configuration"):
        yield from colocated_tags(configuration)


def fences(cluster: Cluster) -> bool:
    """Return True if the configuration has a means of fencing: a fence device, or watchdog self-fencing."""
    return cluster.have_fencing or fences_by_watchdog(cluster)


def fences_by_watchdog(cluster: Cluster) -> bool:
    return cluster.options.fencing_watchdog_timeout_ms != 0


def unknown_options(cluster: Cluster) -> Iterator[str]:
    """Yield a message for each unknown cluster option that looks like a typo. Other unknown names are allowed."""
    for name in sorted(cluster.options.others().keys() - KNOWN_NAMES):
        if like := nearest(name, KNOWN_NAMES, TYPO_SIMILARITY):
            yield with_suggestion(f"unknown cluster option {name!r} is ignored", like)


def _target_role_errors(resource: Resource) -> Iterator[str]:
    """Yield a message if target-role is invalid. An inherited value is reported only for the group or clone."""
    value = resource.meta.get("target-role")
    above = None if resource.parent is None else resource.parent.meta.get("target-role")
    if value is None or value == above or value.lower() == "default":
        return
    role = parse_role(value)
    if role is Role.UNKNOWN:
        yield f"invalid target-role {value!r} of {resource.id} is ignored: expected Started, Stopped or Promoted"
    elif role > Role.STARTED and not resource.top.promotable:
        yield f"target-role of {resource.id}: {value!r} is ignored: it applies only to promotable clones"


def _limit_errors(resource: Resource) -> Iterator[tuple[tuple[str, str], str]]:
    """Yield a message for each invalid resource limit. An inherited value is reported only for the group or clone."""
    for name in LIMITS:
        value = resource.meta.get(name)
        if value is None or (resource.parent is not None and resource.parent.meta.get(name) == value):
            continue
        try:
            read_limits({name: value})
        except LimitError as error:
            yield (resource.id, name), f"{resource.id}: {error}; it is ignored"
