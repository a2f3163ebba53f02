# SPDX-License-Identifier: GPL-2.0-or-later
"""Removes the constraints of a move when the move has ended.

* After a move that has succeeded, they are deleted. They stay only if the resource would not stay without them.
* After a move that has failed or was interrupted, the resource's moves and bans are as they were before.
* If the command's timeout passes first, the move goes on. Its constraints stay only if it still needs them.

A constraint that somebody else has written or changed meanwhile is never touched.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterable, Iterator, Mapping

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.language.element import attribute_values
from ha.cib.language.parse import parse_own
from ha.client import changes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.deviations import placements
from ha.client.plan.model import Plan
from ha.client.plan.patches import patched
from ha.client.source.idle import await_idle
from ha.ipc.client import NotConnected
from ha.pe import view
from ha.pe.model.cluster import Cluster, Resource
from ha.root import Root

_PROMOTED = " (promoted)"
_LOCATIONS = "configuration/constraints/rsc_location"


class TemporaryMove(Struct, frozen=True, kw_only=True):
    """A move whose constraints last only until it has ended."""

    resource: str
    source: str
    """For a move without a target: the node that the resource must leave."""
    target: str
    written: dict[str, dict[str, str]]
    """The attributes of each constraint that the move adds or changes, by id."""
    replaced: dict[str, str]
    """The XML of each constraint that the move changes or deletes, by id."""
    superseded: dict[str, dict[str, str]]
    """The attributes of an earlier move to `source`, by id. It ends if this move succeeds."""


def describe(
    before: Element, after: Element, resource: str, source: str, target: str, superseded: Iterable[str]
) -> TemporaryMove | None:
    """Return the record of a move that turns the <cib> element `before` into `after`.

    Return None if the move adds nothing, because an earlier one has the same constraint. That one lasts until `clear`.
    """
    old, new = _locations(before), _locations(after)
    changed = [id for id in {**old, **new} if _attributes(old.get(id)) != _attributes(new.get(id))]
    if new.keys().isdisjoint(changed):
        return None
    return TemporaryMove(
        resource=resource,
        source=source,
        target=target,
        written={id: _attributes(new[id]) for id in changed if id in new},
        replaced={id: etree.tostring(old[id], encoding="unicode", with_tail=False) for id in changed if id in old},
        superseded={id: _attributes(new[id]) for id in superseded},
    )


@contextlib.contextmanager
def ended_afterwards(root: Root, move: TemporaryMove | None, timeout_s: float) -> Iterator[list[str]]:
    """End a written move after the block, which waits for the cluster. Raises ClientError if that is impossible.

    Yields a list, which afterwards has the reason if the constraints stay.
    """
    notes: list[str] = []
    if move is None:
        yield notes
        return
    try:
        yield notes
    except ClientError as error:
        try:
            kept = _end(root, move, goes_on=error.code == Exit.TIMEOUT)
        except ClientError as failure:
            kept = str(failure)
        if not kept:
            raise
        raise type(error)(error.code, f"{error}\n{kept}").quoting([error.remedy, _remedy(move)]) from error
    except BaseException:
        _end(root, move)
        raise
    if kept := _end(root, move):
        notes.append(kept)
    else:  # a move that was restored can move the resource again
        with ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED):
            await_idle(root, time.monotonic() + timeout_s, unless_stalled=True)


def _end(root: Root, move: TemporaryMove, *, goes_on: bool = False) -> str:
    """Remove the constraints and return "", or else return why they stay."""
    kept = ""

    def planned() -> Plan:
        nonlocal kept
        cib = changes.current_cib(root)
        plan, kept = _plan_end(root, cib, move, goes_on=goes_on)
        return plan

    def write(plan: Plan) -> None:
        if not kept:
            changes.write(root, plan, force=True)  # it leaves the resource where it is, or restores what was before

    try:
        changes.write_replanned(planned(), planned, write)
    except ClientError as error:
        text = f"{_stays(move)}, because it cannot be removed: {error.text}"
        raise ClientError(error.code, text, _remedy(move)) from error
    return f"{_stays(move)}, because {kept}; {_remedy(move)}" if kept else ""


def _plan_end(root: Root, cib: Element, move: TemporaryMove, *, goes_on: bool) -> tuple[Plan, str]:
    """Return the plan that ends the move, and the reason not to write it, or ""."""
    cluster = view.view_of(etree.tostring(cib), int(time.time()))
    resource = cluster.find(move.resource)
    if resource is None or not _unchanged(cib, move.written):
        return changes.plan_edit(root, lambda _: None, cib=cib), ""
    is_hidden = not _parts(resource).isdisjoint(changes.hidden_resources(root, cluster))
    reached = set() if _has_failed(move, resource) else _arrivals(move, resource, placements(cluster))
    if not (reached or goes_on or is_hidden):
        return changes.plan_edit(root, lambda after: _undo(after, move), cib=cib), ""
    plan = changes.plan_edit(root, lambda after: _delete(after, move.written | move.superseded), cib=cib)
    if is_hidden:
        return plan, f"ACLs hide from this user where {move.resource} runs"
    end = plan.forecast.end.placements if plan.forecast is not None else {}
    remaining = _arrivals(move, resource, end)
    if remaining and reached <= remaining:
        return plan, ""
    if not reached:
        return plan, "the move is still in progress"
    return plan, _why_it_would_leave(patched(cib, plan.patch), move, resource, reached - remaining, end)


def _arrivals(move: TemporaryMove, resource: Resource, places: Mapping[str, tuple[str, ...]]) -> set[tuple[str, str]]:
    """Return each primitive of the resource that `places` has where the move wants it, with that node."""
    return {(part, node) for part, node in _places(resource, places) if _is_wanted(move, node)}


def _places(resource: Resource, places: Mapping[str, tuple[str, ...]]) -> set[tuple[str, str]]:
    """Return the resource's primitives with their nodes. Of a promotable resource, only the promoted role counts."""
    found = ((part, place) for part in _parts(resource) for place in places.get(part, ()))
    role = _PROMOTED if resource.top.promotable else ""
    return {(part, place.removesuffix(_PROMOTED)) for part, place in found if place.endswith(role)}


def _is_wanted(move: TemporaryMove, node: str) -> bool:
    return node == move.target if move.target else node != move.source


def _has_failed(move: TemporaryMove, resource: Resource) -> bool:
    """Return True if a failed part of the resource still counts as active on the target, as after a failed stop."""
    failed = (part for part in view.instances(resource) if part.failed)
    return any(node.name == move.target for part in failed for node in part.active)


def _parts(resource: Resource) -> set[str]:
    return {part.xml_id for part in view.primitives([resource])}


def _why_it_would_leave(
    cib: Element,
    move: TemporaryMove,
    resource: Resource,
    lost: set[tuple[str, str]],
    end: Mapping[str, tuple[str, ...]],
) -> str:
    """Return what would happen in `cib`, which lacks the constraints, and why. `lost` has the parts that leave."""
    from ha.pe.explain.account import node_account  # most moves need no explanation
    from ha.pe.explain.recorded_run import judge, reaches

    part, node = min(lost)
    others = ", ".join(sorted(other for name, other in _places(resource, end) if name == part and other != node))
    if resource.top.promotable:
        outcome = f"the promotion scores would move the role to {others}" if others else "it would be demoted"
        return f"{move.resource} would not stay promoted on {node} without it: {outcome}"
    text = f"without it {move.resource} would leave {node}" + (f" for {others}" if others else "")
    judged = judge(etree.tostring(cib), int(time.time()))
    subject, place = _found(judged.cluster, move.resource), judged.cluster.node(node)
    if place is None or reaches(subject, place):  # only a later transition would move it
        return text
    return f"{text}: {node_account(judged, subject, place).reason}"


def _found(cluster: Cluster, name: str) -> Resource:
    resource = cluster.find(name)
    assert resource is not None, "only constraints were deleted"
    return resource


def _undo(cib: Element, move: TemporaryMove) -> None:
    """Delete the move's constraints, and restore those that it has replaced."""
    _delete(cib, move.written)
    section = cib.find("configuration/constraints")
    assert section is not None, "it had the move's constraints"
    present = _locations(cib)
    section.extend(parse_own(xml.encode()) for id, xml in move.replaced.items() if id not in present)


def _delete(cib: Element, constraints: Mapping[str, Mapping[str, str]]) -> None:
    for section in cib.iterfind("configuration/constraints"):
        for element in _unchanged(cib, constraints):
            section.remove(element)


def _unchanged(cib: Element, constraints: Mapping[str, Mapping[str, str]]) -> list[Element]:
    """Return those of the constraints that still have the given attributes."""
    return [element for id, element in _locations(cib).items() if constraints.get(id) == _attributes(element)]


def _locations(cib: Element) -> dict[str, Element]:
    return {str(each.get("id")): each for each in cib.iterfind(_LOCATIONS)}


def _attributes(constraint: Element | None) -> dict[str, str]:
    return {} if constraint is None else attribute_values(constraint)


def _stays(move: TemporaryMove) -> str:
    return f"the constraint {' with '.join(move.written)} stays"


def _remedy(move: TemporaryMove) -> str:
    return f"to remove it, run: ha resource clear {move.resource}"
