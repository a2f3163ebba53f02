# SPDX-License-Identifier: GPL-2.0-or-later
"""The options, defaults and node attributes of a partial form. Each name is an entry, and none is deleted.

A plain mapping changes each value in the set from which it takes effect. In a list of sets, each set stands for the
existing one with its id, or else with its rule and score.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence

from ha.cib.language.attribute_sets import ranked_sets
from ha.cib.language.option_sets import BOOTSTRAP_SET
from ha.cib.language.options import BY_NAME
from ha.cib.model.document import attributes_of
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element
from ha.config.form.matching import match_by_key
from ha.config.form.mistakes import Mistake
from ha.config.form.partial.constraints import conditions


def kept_attributes(owner: Draft, old: Element) -> Iterator[Element]:
    """Give the sets of `owner` the ids of the sets of `old` that they change. Yield the sets and pairs that stay."""
    changed: dict[Draft, Element] = {}
    for tag in dict.fromkeys(each.tag for each in owner.children):
        sets = [each for each in owner.children if each.tag == tag]
        if len(sets) == 1 and _is_plain(sets[0]):
            owner.children.remove(sets[0])
            owner.children += (sets := _spread(sets[0], old))
        changed |= _existing_sets(sets, old.findall(tag))
    kept = [each for each in old.iterchildren("*") if each not in changed.values()]
    yield from kept
    for draft in owner.children:
        draft.is_ordered = False
        if draft in changed:
            yield from _kept_pairs(draft, changed[draft])
        else:
            draft.warnings += _twin_warnings(draft, kept)


def _is_plain(attribute_set: Draft) -> bool:
    return not attribute_set.attributes and all(each.tag == "nvpair" for each in attribute_set.children)


def _spread(plain: Draft, old: Element) -> list[Draft]:
    """Return drafts of the existing sets in which the pairs of `plain` belong, or `plain` if there is no such set."""
    ranked = ranked_sets(old, plain.tag, lambda each: None if "id-ref" in each.attrib else each, BOOTSTRAP_SET)
    sets = [each for each in old.iterchildren(plain.tag) if each in ranked and each.find("rule") is None]
    if not sets:
        return [plain]
    sets.sort(key=ranked.index)
    homes = {pair.get("name"): each for each in reversed(sets) for pair in each.iterchildren("nvpair")}
    given = {pair.attributes.get("name") for pair in plain.children}
    drafts: dict[Element, Draft] = {}
    for pair in plain.children:
        name = pair.attributes.get("name", "")
        if plain.tag == "cluster_property_set" and name in BY_NAME:  # the cluster may have another name of the option
            present = next((each for each in BY_NAME[name].names if each in homes), name)
            name = pair.attributes["name"] = name if present in given else present
        home = homes.get(name, sets[0])
        drafts.setdefault(home, Draft(plain.tag, plain.place, attributes_of(home))).children.append(pair)
    return list(drafts.values())


def _existing_sets(drafts: Sequence[Draft], olds: Sequence[Element]) -> dict[Draft, Element]:
    by_id = {each.get("id"): each for each in olds if "id" in each.attrib}
    found = {each: by_id[name] for each in drafts if (name := each.attributes.get("id")) in by_id}
    unnamed = [each for each in drafts if "id" not in each.attributes]
    found |= match_by_key(unnamed, [each for each in olds if each not in found.values()], _subject)
    for draft, existing in found.items():
        if identity := existing.get("id"):
            draft.attributes["id"] = identity
    return found


def _subject(attribute_set: Element) -> Hashable:
    rules = tuple(map(conditions, attribute_set.iterchildren("rule")))
    return attribute_set.get("id-ref"), attribute_set.get("score"), rules


def _kept_pairs(draft: Draft, old: Element) -> Iterator[Element]:
    keys = ("name", "id", "id-ref")
    given = {(key, pair.attributes[key]) for pair in draft.children for key in keys if key in pair.attributes}
    return (each for each in old.iterchildren("nvpair") if given.isdisjoint((key, each.get(key)) for key in keys))


def _twin_warnings(new: Draft, kept: Sequence[Element]) -> Iterator[Mistake]:
    """Yield a warning for each set that stays, and of which the new set may be an edited version."""
    names = {pair.attributes.get("name") for pair in new.children} - {None}
    has_rule = any(each.tag == "rule" for each in new.children)
    for other in (each for each in kept if each.tag == new.tag and (each.find("rule") is not None) == has_rule):
        if shared := next((name for pair in other.iterchildren("nvpair") if (name := pair.get("name")) in names), None):
            yield Mistake(
                new.place,
                f"this set is added, and the set {other.get('id')}, which also has {shared}, stays. ",
                f"To replace that set, give this one 'id: {other.get('id')}'",
            )
