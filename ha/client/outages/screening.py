# SPDX-License-Identifier: GPL-2.0-or-later
"""Tells cheaply which changes cannot do harm. A wrong suspicion only costs time, because `playing` decides."""

from __future__ import annotations

from typing import TYPE_CHECKING

from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language.parse import parse_own
from ha.client.plan.model import Plan, configured_name
from ha.client.plan.planning import configuration_digest, status_digest

if TYPE_CHECKING:
    from ha.stonith.model.configuration import Configuration

_PRIMITIVES = "configuration/resources//primitive"
_HISTORIES = "status/node_state/lrm/lrm_resources/lrm_resource"


def is_prediction_current(plan: Plan, before: Element, after: Element) -> bool:
    """Return True if nothing that the plan's actions depend on has changed since it was made."""
    return plan.configuration in ("", configuration_digest(before)) and plan.status == status_digest(after)


def may_leave_down(plan: Plan, before: Element) -> bool:
    """Return False if the plan fences nobody, and all that it stops comes back or was asked to stop.

    The forecast's placements include blocked copies, so they prove nothing about a resource with a failure.
    """
    interruptions = plan.interruptions
    if not interruptions:
        return False
    if plan.forecast is None or any(step.operation == "fence" for step in interruptions):
        return True
    end = plan.forecast.end
    names = {configured_name(step.resource) for step in interruptions} - {each.name for each in plan.deletions}
    failed = {configured_name(each.get("id", "")) for each in before.iterfind(_HISTORIES) if _has_failure(each)}
    is_any_down = any(name not in end.placements or name in end.unpromoted or name in failed for name in names)
    return is_any_down and not _only_disables(plan.patch)


def _has_failure(history: Element) -> bool:
    return any("_last_failure_" in each.get("id", "") for each in history.iterchildren("lrm_rsc_op"))


def _only_disables(patch: str) -> bool:
    """Return True if a patch does nothing but set target-role to Stopped."""
    for change in parse_own(patch.encode()).iterchildren("change"):
        is_of_cib = change.get("path") == "/cib"  # its counters
        written = change.findall("change-result/*" if change.get("operation") == "modify" else "*")
        if not is_of_cib and not (written and all(map(_is_disabling, written))):
            return False
    return True


def _is_disabling(element: Element) -> bool:
    if element.tag == "meta_attributes":
        return len(element) > 0 and all(map(_is_disabling, element))
    return element.tag == "nvpair" and (element.get("name"), element.get("value")) == ("target-role", "Stopped")


def new_primitives(before: Element, after: Element) -> list[str]:
    """Return the primitives that only `after` has, except those that take over a definition under another name."""
    old, new = ({each.get("id", ""): each for each in cib.iterfind(_PRIMITIVES)} for cib in (before, after))
    deleted = {_definition(each) for name, each in old.items() if name not in new}
    return [name for name, each in new.items() if name not in old and _definition(each) not in deleted]


def _definition(primitive: Element) -> tuple[object, ...]:
    values = frozenset((each.get("name"), each.get("value")) for each in primitive.iterfind("instance_attributes/*"))
    return (*map(primitive.get, ("class", "provider", "type", "template")), values)


def changes_fencing(before: Element, after: Element) -> bool:
    """Return True if stonithd would read the two CIBs differently. Raises ClientError."""
    old = _as_stonithd_reads(before)
    return old.options.enabled and old != _as_stonithd_reads(after)


def _as_stonithd_reads(cib: Element) -> Configuration:
    from ha.client.fence_state.reported import fencing_of  # a change of a CIB file does not get here

    found = fencing_of(cib)
    has_rules = any(device.sets_with_rules for device in found.devices.values())
    reads_attributes = has_rules or any(level.attribute for level in found.levels)
    return found if reads_attributes else replace(found, node_attributes={})
