# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares where resources run before and after a failure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.client.forecast.model import Outcome, Placement, Recovery
from ha.client.forecast.record import DOWN, FailingStart, Result
from ha.client.forecast.timed_player import Elapsed, Performed, latest
from ha.client.problems import Problem, error, numbered
from ha.pe.core.kinds.bundle import Bundle
from ha.pe.explain.causes import root_causes, sentence
from ha.pe.explain.recorded_run import Judgement
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.roles import Role
from ha.pe.view import is_there, primitives

_RECOVERING = ("start", "promote", "migrate_from")
_OF_A_FAILURE = ("operation-failed", "agent", "failed-too-often")


class Census(NamedTuple):
    """The state of all primitives, by their ids in the configuration."""

    placements: dict[str, Placement]
    held: set[str]
    """The primitives with an instance that has failed or is on a lost node, and has not been stopped."""


def instances_by_id(cluster: Cluster) -> dict[str, list[Resource]]:
    """Return the instances of each configured primitive."""
    found: dict[str, list[Resource]] = {}
    for part in primitives(cluster.resources):
        if not part.removed:
            found.setdefault(part.xml_id, []).append(part)
    return found


def census(cluster: Cluster) -> Census:
    """Return where the primitives serve. The cluster must not be decided yet: deciding changes roles."""
    found = Census({}, set())
    for name, parts in instances_by_id(cluster).items():
        active = [(part, node) for part in parts for node in part.active]
        serving = [(part, node) for part, node in active if is_there(node) and not node.unclean and not part.failed]
        if len(serving) < len(active):
            found.held.add(name)
        nodes = sorted(node.name for _, node in serving)
        promoted = sorted(node.name for part, node in serving if part.orig_role is Role.PROMOTED)
        first = parts[0]
        is_replica = isinstance(first.parent, Bundle) and len(first.parent.replicas) > 1
        found.placements[name] = Placement(
            name, _parents(first), tuple(nodes), tuple(promoted), first.top.is_clone, first.fence_device, is_replica
        )
    return found


def without_nodes(found: Census, nodes: Collection[str]) -> Census:
    """Return the census in which the instances on these nodes do not serve, and are not recovered."""
    result = Census({}, set(found.held))
    for name, old in found.placements.items():
        serving, promoted = (tuple(node for node in each if node not in nodes) for each in (old.nodes, old.promoted))
        result.placements[name] = replace(old, nodes=serving, promoted=promoted)
        if serving != old.nodes:
            result.held.add(name)
    return result


def _parents(part: Resource) -> tuple[str, ...]:
    return () if part.parent is None else (*_parents(part.parent), part.parent.xml_id)


def compare(
    before: Sequence[Placement], after: Census, performed: Sequence[Performed], lost: Collection[str], detection_ms: int
) -> Iterator[Outcome]:
    """Yield the outcomes of the affected primitives, without reasons. Primitives that `after` lacks are unaffected."""
    recovering: dict[str, list[Performed]] = {}
    for each in performed:
        if each.operation in _RECOVERING:
            recovering.setdefault(each.resource, []).append(each)
    serving_bundles = {each.parents for each in after.placements.values() if each.is_replica and each.nodes}
    for old in before:
        new, actions = after.placements.get(old.resource, old), recovering.get(old.resource, [])
        result = _result(old, new, is_held=old.resource in after.held, has_actions=bool(actions))
        if result is None:
            continue
        if result == "stopped" and old.is_replica and old.parents in serving_bundles:
            result = "reduced"
        end = latest(each.end for each in actions) if actions and result not in DOWN else None
        yield Outcome(
            resource=old.resource, result=result, before=old.nodes, after=new.nodes, promoted_before=old.promoted,
            promoted_after=new.promoted, is_problem=_is_problem(old, new, result, lost),
            recovery=None if end is None else _recovery(end, detection_ms),
        )  # fmt: skip


def _result(old: Placement, new: Placement, *, is_held: bool, has_actions: bool) -> Result | None:
    if not old.nodes:
        return "started" if new.nodes else None
    if not new.nodes:
        return "blocked" if is_held else "stopped"
    if old.promoted and not new.promoted:
        return "blocked" if is_held else "demoted"
    if set(new.promoted) - set(old.promoted):
        return "promoted"
    if len(new.nodes) < len(old.nodes) or len(new.promoted) < len(old.promoted):
        return "reduced"
    if new.nodes != old.nodes:
        return "moved"
    return "restarted" if has_actions else None


def _is_problem(old: Placement, new: Placement, result: Result, lost: Collection[str]) -> bool:
    surviving = [node for node in old.nodes if node not in lost]
    if old.is_fence_device and not surviving:  # stonithd uses a device whether it is started or not
        return False
    if old.resource in lost:  # the connection to a lost node
        return False
    return result in DOWN or (bool(lost) and len(new.nodes) < len(surviving))


def _recovery(end: Elapsed, detection_ms: int) -> Recovery:
    is_partly_measured = end.measured_ms is not None and end.has_unmeasured
    actions_ms = end.total_ms - end.fencing_ms
    return Recovery(
        detection_ms + end.total_ms, detection_ms, end.fencing_ms, actions_ms, end.measured_ms, is_partly_measured
    )


def reasons_of(
    judged: Judgement, parts: Sequence[Resource], lost: Collection[str] = (), failed: Collection[FailingStart] = ()
) -> tuple[Problem, ...]:
    """Return why instances of one primitive do not run. The loss of the nodes in `lost` is not listed as a reason.

    The reason for one of the `failed` starts, which were only rehearsed, is its warning, which comes first.
    """
    found = [each.warning for each in failed if each.resource == parts[0].xml_id]
    stopped = [part for part in parts if not part.active]
    for part in (*(part for part in parts if part.active), *stopped[:1]):
        for cause in root_causes(judged, part):
            is_the_loss = bool(cause.nodes) and set(cause.nodes) <= set(lost)
            places = [(cause.subjects[0], node_key(node)) for node in cause.nodes if cause.code in _OF_A_FAILURE]
            if warnings := [each.warning for each in failed if (each.resource, each.node) in places]:
                found += warnings
            elif not is_the_loss and set(lost).isdisjoint(cause.through):
                dependency = (part.xml_id, cause.through[-1]) if cause.through else ()
                subjects = (*dependency, *cause.subjects, *sorted(cause.nodes))
                found.append(error(cause.code, subjects, sentence(part.xml_id, cause), cause.remedy))
    of_starts = {each.warning for each in failed}
    return tuple(numbered(sorted(found, key=lambda each: each not in of_starts)))
