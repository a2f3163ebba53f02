# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks of a merged configuration as a whole, reported at the lines of the file: ids, references and grammar.

Faults that the configuration had before are not reported, so that it can be repaired step by step.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Iterator, Mapping

from lxml import etree

from ha.cib.language.parse import describe
from ha.cib.model.document import Document
from ha.cib.model.pacemaker_syntax import guard
from ha.cib.model.references import dangling, duplicates
from ha.cib.schema import load_lenient
from ha.config.form.drafts import Draft
from ha.config.form.fields import POINTERS, Element
from ha.config.form.mistakes import Mistake, Place, quoted, suggestion
from ha.config.form.preserved import RESOURCE_TAGS
from ha.config.form.tree import Form
from ha.config.name_lists import listed

_KEYS = {
    "'rsc'": "'resource'", "'with-rsc'": "'with'", "'rsc-pattern'": "'resource-pattern'", "'rsc-role'": "'role'",
    "'with-rsc-role'": "'with-role'", "<resource_set>": "'sets'", "<resource_ref>": "'resources'",
    "<obj_ref>": "'resources'", "the attribute ": "the key ",
}  # fmt: skip
"""The YAML keys that replace XML terms in a message from the schema check."""


def check(root: Element, old_root: Element, origins: Mapping[Element, Draft], form: Form) -> Iterator[Mistake]:
    """Yield the mistakes in the <cib> `root`. `origins` has the draft of each element that came from the file."""
    source = form.source
    elements = list(root.iter("*"))
    numbers = {element: number for number, element in enumerate(elements)}
    yield from _duplicates(root, old_root, elements, origins)
    missing = dangling(root, numbers.__getitem__)
    known = dangling(old_root) if missing else {}
    new = {key: refusal for key, refusal in missing.items() if key not in known}
    if new and not form.is_partial:
        yield from _deletions(root, old_root, {wanted for _, wanted in new}, source)
    for (_, wanted), refusal in new.items():
        yield _dangling(root, elements[refusal.line], wanted, origins, form)
    if old_root.get("validate-with") != "none":
        yield from _breach(root, origins, source)
    beyond_schema = guard.breaches(root, numbers.__getitem__)
    stored = guard.breaches(old_root) if beyond_schema else {}
    for refusal in (each for key, each in beyond_schema.items() if key not in stored):
        draft = origins.get(elements[refusal.line])
        yield Mistake(Place(source) if draft is None else draft.place, refusal.text, refusal.remedy)


def _deletions(root: Element, old_root: Element, missing: set[str], source: str) -> Iterator[Mistake]:
    """Name all resources that the file deletes if one is still referred to: its author may have meant to add only."""
    kept = set(_resource_ids(root))
    deleted = [name for name in _resource_ids(old_root) if name not in kept]
    if missing.intersection(deleted):
        yield Mistake(
            Place(source),
            f"the file would delete {listed(deleted)}, because a section of the file replaces that of the cluster. ",
            "To keep what the file lacks, use 'ha apply --merge FILE'",
        )


def _resource_ids(root: Element) -> list[str]:
    sections = root.iterfind("configuration/resources")
    return [each.get("id", "") for section in sections for each in section.iter(*RESOURCE_TAGS)]


def _duplicates(
    root: Element, old_root: Element, elements: list[Element], origins: Mapping[Element, Draft]
) -> Iterator[Mistake]:
    numbers = {element: number for number, element in enumerate(elements)}
    doubled = duplicates(root, numbers.__getitem__)
    known = {refusal.element for refusal in duplicates(old_root)} if doubled else set()
    for second in (elements[refusal.line] for refusal in doubled if refusal.element not in known):
        identity = second.get("id", "")
        rivals = (
            each for each in elements if (each.tag == "node") == (second.tag == "node") and each.tag not in POINTERS
        )
        first = next(each for each in rivals if each.get("id") == identity)
        own, other = (second, first) if second in origins else (first, second)
        if own in origins:
            line = origins[other].place.line if other in origins else 0
            user = f"on line {line}" if line else f"by {describe(other)}"
            yield Mistake(
                origins[own].places.get("id", origins[own].place), f"the id {quoted(identity)} is already used {user}"
            )


def _dangling(root: Element, element: Element, wanted: str, origins: Mapping[Element, Draft], form: Form) -> Mistake:
    draft = origins.get(element)
    if draft is None:
        *_, entry, section, _, _ = [element, *element.iterancestors()]
        text = f"cannot delete {wanted}: {describe(entry)} refers to it, and the file does not change "
        if form.is_partial:
            return Mistake(Place(form.source), f"{text}that entry", "first change or delete the entry")
        remedy = "add that section to the file, without the reference"
        return Mistake(Place(form.source), f"{text}<{section.tag}>", remedy)
    name = next(name for name, value in reversed(draft.attributes.items()) if value == wanted)
    if name == "id-ref":
        noun, tags = "id", [element.tag]
    elif name == "template":
        noun, tags = "template", ["template"]
    elif element.tag in ("role", "role_ref"):
        noun, tags = "role", ["acl_role"]
    else:
        noun, tags = "resource", [*RESOURCE_TAGS, "tag"]
    hint = suggestion(wanted, (each.get("id", "") for each in root.iter(*tags)), or_list=False)
    return Mistake(draft.places.get(name, draft.place), f"unknown {noun} {quoted(wanted)}", hint)


def _breach(root: Element, origins: Mapping[Element, Draft], source: str) -> Iterator[Mistake]:
    """Yield the first schema violation. The lenient schema is enough, because values were checked one by one."""
    if load_lenient().check(Document(root)) is None:
        return
    numbered = copy.deepcopy(root)
    drafts: dict[tuple[str, int], Draft] = {}
    for number, (original, element) in enumerate(zip(root.iter("*"), numbered.iter("*"), strict=True)):
        element.sourceline = number % 65_000 + 1  # type: ignore[assignment]  # libxml2 has 16 bits for it
        if original in origins:
            drafts[describe(element), number % 65_000 + 1] = origins[original]
    refusal = load_lenient().check(Document(numbered))
    assert refusal is not None
    if draft := drafts.get((refusal.element, refusal.line)):
        yield Mistake(draft.place, re.sub("|".join(_KEYS), lambda found: _KEYS[found[0]], refusal.rule))
    else:
        yield Mistake(Place(source), f"the configuration would be invalid: {refusal.element} {refusal.rule}")


def as_cib(configuration: Element, old_root: Element) -> Element:
    """Return a minimal <cib> that contains `configuration`, and is held to pacemaker-4.0 if `old_root` is."""
    root = etree.Element("cib", admin_epoch="0", epoch="0", num_updates="0")
    if guard.is_guarded(old_root):
        root.set("validate-with", old_root.get("validate-with", ""))
    root.extend((configuration, etree.Element("status")))
    return root
