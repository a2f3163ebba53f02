# SPDX-License-Identifier: GPL-2.0-or-later
"""The four kinds of constraint, and the ids that are derived for them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ha.cib.language.ids import derive_id
from ha.cib.model.document import attributes_of
from ha.config.form.attribute_sets import RULE
from ha.config.form.drafts import Draft, Item
from ha.config.form.fields import (
    Attribute,
    Children,
    Data,
    Element,
    Field,
    Id,
    JsonSchema,
    Kind,
    Tagged,
    Usage,
    Wrapped,
    attributes,
    child,
    names,
    read_flag,
)

RESOURCE_ATTRIBUTES = ("rsc", "with-rsc", "first", "then")
_NO_SCORE = "none"
_SAME_ACTION = "same"
_USUAL_THEN_ACTION = {"promote": "start", "demote": "stop"}
_MEMBERS_IN_ID = 3


def id_words(tag: str, values: Mapping[str, str], members: Sequence[str]) -> tuple[str, ...]:
    """Return the parts of a constraint's derived id, such as location-web-alpha. `members` are those of its sets."""
    named = (values.get(name) for name in ("ticket", *RESOURCE_ATTRIBUTES))
    pattern = "pattern" if "rsc-pattern" in values else None
    return tuple(
        filter(None, (tag.removeprefix("rsc_"), *named, pattern, *members[:_MEMBERS_IN_ID], values.get("node")))
    )


def id_words_of(constraint: Element) -> tuple[str, ...]:
    return id_words(constraint.tag, attributes_of(constraint), _members(constraint))


def _members(constraint: Element) -> list[str]:
    return [member.get("id", "") for member in constraint.iter("resource_ref")]


def _has_own_id(constraint: Element) -> bool:
    return constraint.get("id") != derive_id(*id_words_of(constraint))


class _Score(Attribute):
    """A score that is INFINITY unless it is given, in a constraint that has the key `needed_by`, or in any."""

    def __init__(self, needed_by: str | None = None) -> None:
        super().__init__("score")
        self._needed_by = needed_by

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if self._needed_by is None or self._needed_by in entries:
            draft.attributes["score"] = "INFINITY"
        elif "score" in entries and "rule" in entries:
            entries["score"].complain("this score needs 'node'; the score of a rule belongs inside 'rule'")
        super().read(entries, draft)
        if self._needed_by is None and draft.attributes["score"] == _NO_SCORE:
            del draft.attributes["score"]

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if self._needed_by is None:
            data["score"] = _NO_SCORE
        super().export(element, usage, data)


class _ThenAction(Attribute):
    """`then-action`, which is start after a promotion and stop after a demotion unless it is given.

    In the CIB it defaults to `first-action`, and such a constraint orders nothing if `then` is not promotable. The word
    `same` stands for that default.
    """

    def __init__(self) -> None:
        super().__init__("then-action")

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if usual := _USUAL_THEN_ACTION.get(draft.attributes.get("first-action", "")):
            draft.attributes[self.name] = usual
        super().read(entries, draft)
        if draft.attributes.get(self.name) == _SAME_ACTION:
            del draft.attributes[self.name]

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if element.get("first-action") in _USUAL_THEN_ACTION:
            data[self.key] = _SAME_ACTION
        super().export(element, usage, data)

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {self.key: {"enum": [*super().describe(tag, definitions)[self.key]["enum"], _SAME_ACTION]}}


class _Exact(Field):
    """`exact: true`: the name of a cloned resource stands for that resource, and not for its clone."""

    keys = ("exact",)
    holds_text = True

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        draft.is_exact = "exact" in entries and read_flag(entries["exact"])

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if not usage.cloned.isdisjoint([*map(element.get, RESOURCE_ATTRIBUTES), *_members(element)]):
            data["exact"] = "true"


def _names_an_action(resource_set: Element) -> bool:
    """Return True for a set whose id matters: with require-all=false, the scheduler names a pseudo action after it."""
    return resource_set.get("require-all") is not None


_SET = Kind(
    "resource_set", Id(_names_an_action), Attribute("id-ref"), names("resources", "resource_ref"),
    *attributes("sequential require-all ordering action role score kind"), needs=["resources"], id_words=["set"],
    short="resources",
)  # fmt: skip
_ID, _RESOURCE, _SETS = Id(_has_own_id), Attribute("rsc", "resource"), Children("sets", _SET)
_LIFETIME = Wrapped("lifetime", Children("lifetime", RULE))

CONSTRAINTS = Tagged("constraints", {
    "location": Kind(
        "rsc_location", _ID, _RESOURCE, Attribute("rsc-pattern", "resource-pattern"), _SETS, Attribute("node"),
        _Score("node"), *attributes("role resource-discovery"), child("rule", RULE), _LIFETIME, _Exact(),
        needs=["resource|resource-pattern|sets", "node|rule"],
    ),
    "colocation": Kind(
        "rsc_colocation", _ID, _RESOURCE, Attribute("rsc-role", "role"), Attribute("rsc-instance", "instance"),
        Attribute("with-rsc", "with"), Attribute("with-rsc-role", "with-role"),
        Attribute("with-rsc-instance", "with-instance"), _Score(),
        *attributes("node-attribute influence symmetrical score-attribute score-attribute-mangle"), _SETS, _LIFETIME,
        _Exact(), needs=["resource|sets", "with|sets"],
    ),
    "order": Kind(
        "rsc_order", _ID, *attributes("first first-action first-instance then"), _ThenAction(),
        *attributes("then-instance kind score symmetrical require-all"), _SETS, _LIFETIME, _Exact(),
        needs=["first|sets", "then|sets"],
    ),
    "ticket": Kind(
        "rsc_ticket", _ID, Attribute("ticket"), _RESOURCE, Attribute("rsc-role", "role"), Attribute("loss-policy"),
        _SETS, _Exact(), needs=["ticket", "resource|sets"],
    ),
})  # fmt: skip
