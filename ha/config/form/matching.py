# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the existing element that each draft stands for, so that the element keeps its id and its position."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence

from ha.cib.language.option_sets import BOOTSTRAP_SET
from ha.cib.language.values import interval_ms
from ha.cib.model.document import attributes_of
from ha.config.form.constraints import id_words_of
from ha.config.form.drafts import Draft
from ha.config.form.fields import POINTERS, Element, is_zero
from ha.config.form.preserved import is_record, is_temporary_constraint

SET_TAGS = ("instance_attributes", "meta_attributes", "utilization", "cluster_property_set")
CONSTRAINT_TAGS = ("rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket")
_NAMED_BY = {
    "nvpair": ("name",),
    "op": ("name", "role"),
    "expression": ("attribute",),
    "fencing-level": ("target", "target-pattern", "target-attribute", "target-value", "index"),
    "recipient": ("value",),
    "attribute": ("name",),
    "port-mapping": ("port", "range"),
    "storage-mapping": ("target-dir",),
}
"""The attributes that tell an element from its siblings."""


def match(drafts: Sequence[Draft], olds: Sequence[Element], given_ids: set[tuple[str, str]]) -> dict[Draft, Element]:
    """Pair drafts with siblings: by id, else by name, and among several of one name by content and then by position.

    `given_ids` has the tag and id of each draft in the file that has an id. No other draft may take those.
    Nor does a draft inherit an id with a meaning: that of a move or ban, or, in a list of sets, cib-bootstrap-options.
    """
    pairs: dict[Draft, Element] = {}
    by_id: dict[Hashable, deque[Element]] = {}
    by_name: dict[Hashable, list[Element]] = {}
    is_plain = any(draft.is_id_absolute for draft in drafts)
    for old in olds:
        if (old.tag, old.get("id")) in given_ids:
            by_id.setdefault((old.tag, old.get("id")), deque()).append(old)
        elif not is_temporary_constraint(old) and (is_plain or old.get("id") != BOOTSTRAP_SET):
            words = id_words_of(old) if old.tag in CONSTRAINT_TAGS else None
            by_name.setdefault(words or _name(old.tag, attributes_of(old), old), []).append(old)
    unnamed: dict[Hashable, list[Draft]] = {}
    for draft in drafts:
        if "id" not in draft.attributes:
            words = draft.id_words if draft.tag in CONSTRAINT_TAGS else None
            unnamed.setdefault(words or _name(draft.tag, draft.attributes, draft.children), []).append(draft)
        elif found := by_id.get((draft.tag, draft.attributes["id"])):
            pairs[draft] = found.popleft()
    for name, group in unnamed.items():
        pairs.update(_match_group(group, by_name.get(name, [])))
    return pairs


def match_by_key(
    drafts: Iterable[Draft], olds: Iterable[Element], key: Callable[[Element], Hashable]
) -> dict[Draft, Element]:
    """Pair drafts with elements that have the same key, and among several by content and then by position."""
    groups: dict[Hashable, tuple[list[Draft], list[Element]]] = {}
    for draft in drafts:
        groups.setdefault(key(draft.as_element()), ([], []))[0].append(draft)
    for old in olds:
        groups.setdefault(key(old), ([], []))[1].append(old)
    return dict(pair for group in groups.values() if group[0] for pair in _match_group(*group))


def _name(tag: str, values: Mapping[str, str], children: Iterable[Draft | Element]) -> Hashable:
    has_rule = tag in SET_TAGS and any(each.tag == "rule" for each in children)  # keeps temporary state unconditional
    interval = interval_ms(values.get("interval")) if tag == "op" else None
    return tag, has_rule, interval, values.get("id-ref"), *map(values.get, _NAMED_BY.get(tag, ()))


def _match_group(drafts: list[Draft], olds: list[Element]) -> Iterable[tuple[Draft, Element]]:
    if not olds or len(drafts) == len(olds) == 1:
        return zip(drafts, olds, strict=False)
    by_content: dict[Hashable, deque[Element]] = {}
    for old in olds:
        by_content.setdefault(_content_of_element(old), deque()).append(old)
    pairs = {draft: found.popleft() for draft in drafts if (found := by_content.get(_content_of_draft(draft)))}
    taken = set(pairs.values())
    drafts = [draft for draft in drafts if draft not in pairs]
    names = {pair.attributes.get("name") for draft in drafts for pair in draft.children} - {None}
    rest = sorted(
        (old for old in olds if old not in taken), key=lambda old: names.isdisjoint(each.get("name") for each in old)
    )
    return [*pairs.items(), *zip(drafts, rest, strict=False)]


def meaning(tag: str, name: str, value: str | None) -> str | None:
    """Return a canonical spelling of an attribute value, so that values which export alike compare equal."""
    if tag == "op" and name == "interval" and is_zero(value):
        return "0s"
    return None if name == "boolean-op" and value == "and" else value


def is_unexported(element: Element) -> bool:
    """Return True for an element that configures nothing, such as an empty attribute set."""
    if element.tag == "nvpair":
        return is_record(element.get("name")) and next(element.iterancestors("crm_config"), None) is not None
    if element.tag not in (*SET_TAGS, "operations") or set(element.attrib) - {"id"}:
        return False
    return all(map(is_unexported, element.iterchildren("*")))


def _content(tag: str, values: Mapping[str, str], children: Iterable[tuple[str, Hashable]]) -> Hashable:
    meanings = ((name, meaning(tag, name, value)) for name, value in values.items() if name != "id" or tag in POINTERS)
    return frozenset(each for each in meanings if each[1] is not None), tuple(
        sorted(children, key=lambda each: each[0])
    )


def _content_of_draft(draft: Draft) -> Hashable:
    return _content(draft.tag, draft.attributes, ((each.tag, _content_of_draft(each)) for each in draft.children))


def _content_of_element(element: Element) -> Hashable:
    children = (each for each in element.iterchildren("*") if not is_unexported(each))
    return _content(element.tag, attributes_of(element), ((each.tag, _content_of_element(each)) for each in children))
