# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps a CIB that says pacemaker-4.0 within that schema, so that Pacemaker 3 and its clients can read it.

Earlier releases stored any syntax under that name. What a CIB already has stays, and can be changed step by step.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from ha.cib.language.element import Element
from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.document import SCHEMA_DEFAULT, Document, Snapshot
from ha.cib.model.edit import Transaction
from ha.cib.model.operations import schema_number
from ha.cib.model.pacemaker_syntax.misfit import Misfit, found_in
from ha.cib.model.pacemaker_syntax.table import DROPPED_IN_4, IN_NO_SCHEMA
from ha.cib.model.upgrade import FreeIds

_NOT_IN_4 = (*DROPPED_IN_4, *IN_NO_SCHEMA)
_MOST_SINGLE_CHECKS = 20
"""With more changed elements than this, one search of the whole configuration is faster."""


def breaches(root: Element, line: Callable[[Element], int] = line_of) -> dict[tuple[str, ...], Refusal]:
    """Return a refusal for each piece of syntax that pacemaker-4.0 rejects, if the CIB names that schema.

    A key is equal for the same breach in two versions of a CIB.
    """
    found: dict[tuple[str, ...], Refusal] = {}
    for key, element, misfit in _found(root):
        schema = root.get("validate-with")
        text = f"the CIB's schema, {schema}, does not allow {misfit.describe(element)}: "
        found[key] = Refusal(Rc.CONFIG, text, describe(element), line(element), misfit.remedy)
    return found


def new_breach(transaction: Transaction, before: Snapshot) -> Refusal | None:
    """Return the refusal for the first breach that the transaction has added, or None."""
    root = transaction.document.root
    if not (transaction.touches_configuration and is_guarded(root) and _may_add_breach(transaction)):
        return None
    found = breaches(root, transaction.line)
    old = breaches(Document.from_bytes(before.to_bytes()).root) if found else {}
    new = next((refusal for key, refusal in found.items() if key not in old), None)
    if new is None or "validate-with" not in transaction.root_changes():
        return new
    remedy = f'{new.remedy}. To keep it, use validate-with="{SCHEMA_DEFAULT}"'
    return Refusal(new.rc, new.text, new.element, new.line, remedy)


def respell(root: Element, old_root: Element) -> None:
    """Rewrite the breaches that `root` has and `old_root` has not, if they are only a matter of spelling."""
    found = [(key, element, misfit.rewrite) for key, element, misfit in _found(root) if misfit.is_spelling]
    if found:
        old, ids = breaches(old_root), FreeIds(root)
        for key, element, rewrite in found:
            if rewrite is not None and key not in old:
                rewrite(element, ids)


def _found(root: Element) -> Iterator[tuple[tuple[str, ...], Element, Misfit]]:
    for element, misfit in found_in(root, _NOT_IN_4 if is_guarded(root) else ()):
        owner = next((each for each in (element, *element.iterancestors()) if each.get("id")), element)
        yield (describe(owner), element.get("id-ref", ""), misfit.describe(element)), element, misfit


def is_guarded(root: Element) -> bool:
    return schema_number(root.get("validate-with", ""))[0] == 4


def _may_add_breach(transaction: Transaction) -> bool:
    """Return False if a look at the changed elements shows that the configuration need not be searched."""
    altered = transaction.altered()
    if len(altered) > _MOST_SINGLE_CHECKS or "validate-with" in transaction.root_changes():
        return True
    added = [child for element in altered for child in transaction.added_to(element)]
    parents = [parent for element in altered if (parent := element.getparent()) is not None]
    changed = [transaction.document.root, *altered, *parents]
    return len(added) > _MOST_SINGLE_CHECKS or any(_is_among(misfit, changed, added) for misfit in _NOT_IN_4)


def _is_among(misfit: Misfit, elements: list[Element], trees: list[Element]) -> bool:
    tags = misfit.tags.split()
    return any(misfit.find(each, "self") for each in elements if each.tag in tags) or any(map(misfit.find, trees))
