# SPDX-License-Identifier: GPL-2.0-or-later
"""The problems of disks that cannot be written, and what they cost the cluster. All functions here are pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Set
from typing import TypeAlias

from msgspec.structs import replace

from ha.ccm.msg import View
from ha.cib.model.durability import are_enough_disks
from ha.client.problems import Problem, error, warning
from ha.client.source.member_reports import MemberReport
from ha.config.name_lists import listed
from ha.ipc.disks import REPAIR, DiskFault
from ha.root import Root

STATE_DIR = str(Root("").state_dir)

Faults: TypeAlias = Mapping[str, Sequence[DiskFault]]
"""By node. It has only nodes with a fault."""


def faults_of(
    node: str, own: Sequence[DiskFault], reports: Mapping[str, MemberReport], cib_errors: Mapping[str, str]
) -> Faults:
    """Combine this node's faults with those that the members report.

    A member of release 0.3.0 or older reports none, but its cib sends its error to the CIB primary.
    """
    reported = {name: each.report.disks for name, each in reports.items() if each.report and each.report.disks}
    of_cibs = {name: (DiskFault(STATE_DIR, reason, "cib"),) for name, reason in cib_errors.items()}
    return {**of_cibs, **reported, **({node: own} if own else {})}


def disk_problems(faults: Faults, view: View | None) -> Iterator[Problem]:
    """Yield an error for each failing disk, and then what the cluster of this view can no longer do or survive."""
    return (replace(each, check="disks") for each in _problems(faults, view))


def _problems(faults: Faults, view: View | None) -> Iterator[Problem]:
    for node, found in sorted(faults.items()):
        for place, reason in {_place_of(each): each.reason for each in found}.items():
            effect = "a reboot loses what it has learnt since" if place.endswith(STATE_DIR) else "its log lacks lines"
            text, remedy = f"{node} cannot write {place}: {reason}", f"on {node}, {REPAIR}; until then {effect}"
            yield error("disk-unwritable", [node, place], text, remedy)
    if view is None or not view.quorate or not (failing := _without_storage(faults, view)):
        return
    remedy = f"first repair the disk of {listed(sorted(failing))}"
    if not are_enough_disks(view, set(view.names()), failing):
        text = (
            "the configuration cannot be changed, because too few members can store it; resources are still recovered"
        )
        absent = view.votes.keys() - set(view.names())
        yield error("too-few-disks", (), text, f"{remedy}, or start the absent nodes" if absent else remedy)
    elif needed := [name for name in sorted(view.names()) if _is_needed(name, view, failing)]:
        text = _cost(" or ".join(needed), view, failing)
        yield warning("no-spare-disk", (), text, f"before you stop a node, {remedy}", among=failing)


def warning_before_stop(node: str, faults: Faults, view: View | None) -> str:
    """Return what the cluster loses by a failing disk if `node` stops, or "" if it loses nothing."""
    if view is None or not view.quorate or node not in view.names():
        return ""
    failing = _without_storage(faults, view)
    return _cost(node, view, failing - {node}) if _is_needed(node, view, failing) else ""


def _is_needed(node: str, view: View, failing: Set[str]) -> bool:
    return not are_enough_disks(view, set(view.names()) - {node}, failing)


def _cost(nodes: str, view: View, failing: Set[str]) -> str:
    """One of two nodes has quorum alone only if its disk has had the CIB, so a failing disk may cost its vote."""
    loss = "may have no quorum, and " if len(view.votes) == 2 else ""
    cause = f"{listed(sorted(failing))} cannot write to disk"
    return f"without {nodes}, the cluster {loss}could not change its configuration, because {cause}"


def _without_storage(faults: Faults, view: View) -> set[str]:
    return {node for node in view.names() if any(_place_of(each).endswith(STATE_DIR) for each in faults.get(node, ()))}


def _place_of(fault: DiskFault) -> str:
    """Return the state directory for any worker's folder in it, so that one disk is one problem."""
    prefix, state_dir, _ = fault.path.partition(STATE_DIR)
    return fault.path if fault.worker == "logd" else prefix + state_dir
