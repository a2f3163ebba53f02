# SPDX-License-Identifier: GPL-2.0-or-later
"""The order of resources that a file gives as the keys of a mapping.

Applying a file must not restart a group only because its keys are read in another order. That happens in two ways.
Releases up to 0.2.0 put the mappings that `<<` merges first and in reverse: a cluster that has this order keeps it.
And tools sort keys: that cannot be told from an intended change, so it gets a warning.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ha.config.form.drafts import Draft
from ha.config.form.fields import Element
from ha.config.form.mistakes import Mistake, shortened
from ha.config.form.preserved import RESOURCE_TAGS

_AS_A_LIST = "write the members as a list ('- NAME: {...}')"


def settle_order(resources: Draft, old: Element) -> Iterator[Mistake]:
    """Give the drafts of `resources` and of its groups the order to apply, and yield the warnings about it."""
    groups = {each.get("id"): each for each in old.iterfind("resources//group")}
    for draft in resources.walk():
        existing = old.find("resources") if draft is resources else groups.get(draft.attributes.get("id"))
        if existing is not None and (draft.former_order or draft.is_order_by_keys):
            yield from _settle(draft, [each.get("id", "") for each in existing.iterchildren(*RESOURCE_TAGS)])


def _settle(parent: Draft, present: Sequence[str]) -> Iterator[Mistake]:
    members = [each for each in parent.children if each.tag in RESOURCE_TAGS and each.is_ordered]
    if _keeps_order(members, present):
        return
    names = [_name(each) for each in members]
    positions = {name: position for position, name in enumerate(parent.former_order)}
    former = sorted(members, key=lambda each: positions.get(_name(each), 0))
    if parent.former_order and _keeps_order(former, present):
        ahead, slots = iter(former), set(members)
        parent.children = [next(ahead) if each in slots else each for each in parent.children]
        text = (
            f"the order stays {shortened(', '.join(map(_name, former)))}, as earlier releases read '<<', although the "
            f"file has {shortened(', '.join(names))}. To choose the order, {_AS_A_LIST}"
        )
        yield Mistake(parent.place, text)
    elif parent.is_order_by_keys and names in (sorted(names), sorted(names, key=str.lower)):
        text = (
            f"the start order changes to the alphabetical one, {shortened(', '.join(names))}, which restarts members. "
            f"If a tool has sorted the keys, {_AS_A_LIST}"
        )
        yield Mistake(parent.place, text)


def _name(member: Draft) -> str:
    """Return the key under which the file has a resource. That of a clone is the key of its content."""
    return member.name or member.children[-1].name or ""


def _keeps_order(members: Sequence[Draft], present: Sequence[str]) -> bool:
    """Return True if the members that exist already are in their present order."""
    ids = [each.attributes["id"] for each in members]
    common = set(ids).intersection(present)
    return [each for each in ids if each in common] == [each for each in present if each in common]
