# SPDX-License-Identifier: GPL-2.0-or-later
"""Describes the difference between two configurations in terms of resources, constraints and options."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Literal, NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.acceptances import accepted_id, is_acceptance
from ha.cib.model.diff import same
from ha.cib.model.document import attributes_of
from ha.cib.model.edit import PASSING_ATTRIBUTES
from ha.client.plan.model import Difference
from ha.lib.masking import MASK, RECIPIENT, STORED, mask_value, secrets_in
from ha.lrm.model.alerts import NO_EVENTS, SHIPPED_NAMES
from ha.root import Root

RESOURCE_KINDS = {
    "primitive": "resource", "group": "group", "clone": "clone", "master": "clone", "bundle": "bundle",
    "template": "template",
}  # fmt: skip
_KINDS = {
    **RESOURCE_KINDS, "rsc_location": "location constraint", "rsc_colocation": "colocation constraint",
    "rsc_order": "order constraint", "rsc_ticket": "ticket constraint", "fencing-level": "fencing level",
    "acl_role": "ACL role", "acl_target": "ACL user", "acl_group": "ACL group",
}  # fmt: skip
_PAIR_SECTIONS = {"crm_config": "option", "rsc_defaults": "resource default", "op_defaults": "operation default"}
_LABELS = {"instance_attributes": "", "meta_attributes": "meta", "operations": "", "attributes": ""}
_WORDS = {"rsc": "resource", "with-rsc": "with", "with-rsc-role": "with-role", "rsc-role": "role"}


class _Object(NamedTuple):
    kind: str
    name: str
    element: Element


def differences(before: Element, after: Element, root: Root | None = None) -> tuple[Difference, ...]:
    """Return the objects and options that are added, changed or deleted between two <cib> elements.

    Secrets are masked. With `root`, that includes those that the metadata of that node's agents declares.
    """
    found = list(_of_root(before, after))
    old_sections, new_sections = _sections(before), _sections(after)
    for tag in {**new_sections, **old_sections}:
        old, new = old_sections.get(tag, etree.Element(tag)), new_sections.get(tag, etree.Element(tag))
        if not _differ(old, new):
            continue
        described = list(_of_pairs(old, new) if tag in _PAIR_SECTIONS else _of_objects(old, new, root))
        if not described and not same(old, new):
            described = [Difference("change", "section", tag, ("only ids, comments or the order differ",))]
        found += described
    return tuple(found)


def _sections(cib: Element) -> dict[str, Element]:
    return {str(section.tag): section for section in cib.iterfind("configuration/*")}


def _of_root(before: Element, after: Element) -> Iterator[Difference]:
    old, new = ({k: v for k, v in attributes_of(cib).items() if k not in PASSING_ATTRIBUTES} for cib in (before, after))
    if old != new:
        yield Difference("change", "CIB", "attributes", tuple(_changed_settings(old, new)))


def _of_pairs(old: Element, new: Element) -> Iterator[Difference]:
    kind = _PAIR_SECTIONS[str(old.tag)]
    was, now = (_numbered(pair for each in section for pair in _settings(each, "")) for section in (old, new))
    for name in {**now, **was}:
        if is_acceptance(name):
            yield from _of_acceptance(was.get(name), now.get(name))
        elif name not in was:
            yield Difference("add", kind, name, (_shown(name, now[name]),))
        elif name not in now:
            yield Difference("delete", kind, name, (f"was {_shown(name, was[name])}",))
        elif was[name] != now[name]:
            yield Difference("change", kind, name, (f"{_shown(name, was[name])} -> {_shown(name, now[name])}",))


def _of_acceptance(was: str | None, now: str | None) -> Iterator[Difference]:
    if was != now:
        change: Literal["add", "change", "delete"] = "add" if was is None else "delete" if now is None else "change"
        yield Difference(change, "accepted warning", accepted_id(now or was or ""))


def _of_objects(old: Element, new: Element, root: Root | None) -> Iterator[Difference]:
    was, now = ({(each.element.tag, each.name): each for each in _objects(section)} for section in (old, new))
    changed = {key: each for key, each in now.items() if key not in was or _differ(was[key].element, each.element)}
    elements = [side[key].element for key in changed for side in (was, now) if key in side]
    histories = (status for section in (old, new) for status in section.getroottree().iterfind("status"))
    declared: frozenset[str] = frozenset()
    if old.tag == "resources" and changed:
        from ha.client.secrets.declared import declared_secrets  # other changes need no agent's metadata

        declared = declared_secrets(root, *elements, *histories)
    for key, (kind, name, element) in changed.items():
        if key not in was:
            lines = (f"{label}: {value}" for label, value in _all_shown(_settings_of(element), declared).items())
            yield Difference("add", kind, name, tuple(lines))
        else:
            before, after = _settings_of(was[key].element), _settings_of(element)
            if details := tuple(_changed_settings(before, after, declared)):
                yield Difference("change", kind, name, details, tuple(each for each in before if each not in after))
    yield from (Difference("delete", gone.kind, gone.name) for key, gone in was.items() if key not in now)


def _differ(old: Element, new: Element) -> bool:
    return etree.tostring(old, with_tail=False) != etree.tostring(new, with_tail=False)


def _objects(parent: Element) -> Iterator[_Object]:
    """Yield the objects of a section, and the resources within resources."""
    for element in parent.iterchildren(etree.Element):
        tag = str(element.tag)
        if parent.tag in RESOURCE_KINDS and tag not in RESOURCE_KINDS:
            continue
        is_device = tag == "primitive" and element.get("class") == "stonith"
        kind = "fence device" if is_device else _KINDS.get(tag, tag)
        yield _Object(kind, element.get("uname") or element.get("id", ""), element)
        if tag in RESOURCE_KINDS:
            yield from _objects(element)


def _settings_of(element: Element) -> dict[str, str]:
    """Return all settings of an object, keyed by labels that do not depend on XML ids."""
    pairs = list(_settings(element, ""))
    if element.tag == "alert" and (agent := SHIPPED_NAMES.get(element.get("path", ""))):
        pairs = [("agent", agent), *(each for each in pairs if each[0] != "path" and each[1] != NO_EVENTS)]
    if members := [child.get("id", "") for child in element if child.tag in RESOURCE_KINDS]:
        pairs.insert(0, ("members", ", ".join(members)))
    return _numbered(pairs)


def _settings(element: Element, label: str) -> Iterator[tuple[str, str]]:
    if not isinstance(element.tag, str):
        return
    own = attributes_of(element)
    if element.tag == "nvpair" and "name" in own:
        yield f"{label} {own['name']}".lstrip(), own.get("value", "")
        return
    if element.tag in ("resource_ref", "obj_ref", "role"):
        yield label, own.get("id", "")
    own.pop("id", None)
    own.pop("uname", None)
    if element.tag in ("primitive", "template") and "type" in own:
        yield "agent", ":".join(own.pop(part) for part in ("class", "provider", "type") if part in own)
    if element.tag == "op":
        label = " ".join(own.pop(part) for part in ("name", "role") if part in own)
        if own.get("interval") in ("0", "0s"):
            del own["interval"]
        yield label, ", ".join(f"{name} {value}" for name, value in sorted(own.items()))
    else:
        yield from ((f"{label} {_WORDS.get(name, name)}".lstrip(), value) for name, value in own.items())
    for child in element.iterchildren(etree.Element):
        if child.tag not in RESOURCE_KINDS:
            word = "" if child.tag == "nvpair" else _LABELS.get(str(child.tag), str(child.tag).replace("_", " "))
            yield from _settings(child, f"{label} {word}".strip())


def _numbered(pairs: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Return the pairs as a mapping, in which a repeated label gets a number."""
    counts: dict[str, int] = {}
    found = {}
    for label, value in pairs:
        count = counts[label] = counts.get(label, 0) + 1
        found[label if count == 1 else f"{label} ({count})"] = value
    return found


def _changed_settings(old: dict[str, str], new: dict[str, str], declared: Collection[str] = ()) -> Iterator[str]:
    changed = [name for name in {**new, **old} if old.get(name) != new.get(name)]
    was, now = (_all_shown({name: side[name] for name in changed if name in side}, declared) for side in (old, new))
    for name in changed:
        yield f"{name}: {was.get(name, '(not set)')} -> {now.get(name, '(not set)')}"


def _all_shown(settings: dict[str, str], declared: Collection[str]) -> dict[str, str]:
    """Return settings for display. A secret among them is also masked where another of them repeats it.

    Secrets from elsewhere are not searched for: the plan of a remote user would confirm a guess.
    """
    secrets = secrets_in(((_name_in(label), value) for label, value in settings.items()), declared)
    return {label: _shown(label, value, declared, secrets) for label, value in settings.items()}


def _name_in(label: str) -> str:
    label = label.partition(" (")[0]
    return RECIPIENT if label == "recipient value" else label.rpartition(" ")[2]


def _shown(label: str, value: str, declared: Collection[str] = (), secrets: Collection[str] = ()) -> str:
    """Return a value for display, with secrets and passwords hidden."""
    if value == STORED:
        return "(secret)"
    shown = mask_value(_name_in(label), value, declared, secrets)
    return "(hidden)" if shown == MASK else shown or '""'
