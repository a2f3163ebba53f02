# SPDX-License-Identifier: GPL-2.0-or-later
"""Rewrites a CIB so that a release of Pacemaker loads it, and reads in it what we read."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

from lxml import etree
from msgspec import Struct

from ha.cib.language.element import Element
from ha.cib.language.ids import derive_id
from ha.cib.model.pacemaker_syntax import rewrites
from ha.cib.model.pacemaker_syntax.misfit import Misfit, found_in
from ha.cib.model.pacemaker_syntax.table import DROPPED_IN_4, IN_NO_SCHEMA, NOT_IN_3
from ha.cib.model.references import dangling, duplicates
from ha.cib.model.sections import SECTIONS
from ha.cib.model.unique_clones import DIFFERENCE, implicitly_unique_clones
from ha.cib.model.upgrade import FreeIds


class Note(Struct, frozen=True):
    """What became of one element that Pacemaker would not have accepted as it was."""

    outcome: Literal["rewritten", "dropped", "rejected"]
    """"dropped": it stays, but only schemas before pacemaker-4.0 have it. "rejected": it stays, and none has it."""
    element: Element
    what: str
    remedy: str = ""


def fit(root: Element, *, for_2: bool, for_3: bool) -> list[Note]:
    """Rewrite a <cib> in place for Pacemaker 2, Pacemaker 3 or both. Its `validate-with` is left to the caller."""
    ids = FreeIds(root)
    for configuration in root.findall("configuration"):
        configuration.extend([etree.Element(tag) for tag in SECTIONS[:4] if configuration.find(tag) is None])
    targets = {(each.tag, each.get("id")): each for each in root.iterfind("configuration//*[@id]")}
    misfits = (*IN_NO_SCHEMA, *(DROPPED_IN_4 if for_3 else ()), *NOT_IN_3)
    notes = [*_remove_dangling(root, ids), *_rewrite(root, misfits, ids), *_fit_acls(root, ids)]
    for _ in targets:  # a restored element may contain further references, and even one to itself
        if not _restore_targets(root, targets, ids):
            break
        notes += _rewrite(root, misfits, ids)
    for clone in implicitly_unique_clones(root) if for_2 else ():
        rewrites.add_meta(clone, "globally-unique", "true", ids)
        notes.append(Note("rewritten", clone, f"added globally-unique=true: {DIFFERENCE}"))
    return [*notes, *_remaining(root, misfits)]


def _rewrite(root: Element, misfits: tuple[Misfit, ...], ids: FreeIds) -> Iterator[Note]:
    for element, misfit in found_in(root, (each for each in misfits if each.rewrite)):
        assert misfit.rewrite is not None
        release = "Pacemaker 3" if misfit in DROPPED_IN_4 else "Pacemaker"
        what = f"{release} does not allow {misfit.describe(element)}"
        misfit.rewrite(element, ids)
        done = "removed, since it has no effect" if misfit.rewrite is rewrites.remove else "rewritten"
        yield Note("rewritten", element, f"{done}: {what}")


def _remaining(root: Element, misfits: tuple[Misfit, ...]) -> Iterator[Note]:
    for element, misfit in found_in(root, (each for each in misfits if not each.rewrite)):
        if misfit in DROPPED_IN_4:
            yield Note("dropped", element, f"Pacemaker 3 does not support {misfit.describe(element)}", misfit.remedy)
        else:
            yield Note("rejected", element, f"Pacemaker does not allow {misfit.describe(element)}", misfit.remedy)
    for refusal in (*duplicates(root), *dangling(root).values()):
        yield Note("rejected", root, f"{refusal.element}: {refusal.rule}", "correct or remove the element")


def _remove_dangling(root: Element, ids: FreeIds) -> Iterator[Note]:
    """Remove the references that a forced write has left without a target, if we ignore them."""
    elements = list(root.iter("*"))
    numbers = {element: number for number, element in enumerate(elements)}
    for refusal in dangling(root, numbers.__getitem__).values():
        element = elements[refusal.line]
        if element.tag not in ("primitive", "rule", "resource_set", "resource_ref"):
            rewrites.remove(element, ids)
            yield Note("rewritten", element, f"removed: it {refusal.rule}")


def _fit_acls(root: Element, ids: FreeIds) -> Iterator[Note]:
    """Rewrite the references and group names that are not XML ids of the configuration, as Pacemaker requires."""
    for permission in root.findall("configuration/acls/acl_role/acl_permission[@reference]"):
        target = "configuration//*[@id=$id][not(self::node or self::acl_target or self::obj_ref)]"
        if not root.xpath(target, id=permission.get("reference", "")):
            rewrites.selectors_to_xpath(permission, ids)
            yield Note("rewritten", permission, "rewritten as an XPath: Pacemaker does not allow this reference")
    for group in root.findall("configuration/acls/acl_group"):
        if derive_id(name := group.get("id", "")) != name:
            group.attrib.update({"id": ids.claim(name), "name": group.get("name", name)})
            yield Note("rewritten", group, f"moved {name!r} to the attribute name: Pacemaker does not allow this id")


def _restore_targets(root: Element, targets: dict[tuple[str, str | None], Element], ids: FreeIds) -> bool:
    """Replace each reference to an element that a rewrite has removed by a copy. Return True if there was one."""
    has_restored = False
    for reference in root.findall("configuration//*[@id-ref]"):
        target, parent = targets.get((reference.tag, reference.get("id-ref"))), reference.getparent()
        if target is not None and parent is not None and root not in target.iterancestors():
            twin = targets[reference.tag, reference.get("id-ref")] = rewrites.duplicate(target, ids)
            twin.set("id", reference.get("id-ref", ""))
            if name := reference.get("name"):
                twin.set("name", name)
            parent.replace(reference, twin)
            has_restored = True
    return has_restored
