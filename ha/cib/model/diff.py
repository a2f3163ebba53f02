# SPDX-License-Identifier: GPL-2.0-or-later
"""Computes and applies CIB diffs in Pacemaker's v2 format.

Both use a Transaction. `reconcile` turns one tree into another in few steps, and the transaction's record of those
steps is the diff.
"""

from __future__ import annotations

import copy
import re
from bisect import bisect_left
from collections.abc import Iterable
from itertools import islice

from lxml import etree

from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.document import Document, attributes_of
from ha.cib.model.edit import Transaction
from ha.cib.model.path import Finder, key_of

_NAME = re.compile(r"[A-Za-z_][\w.-]*", re.ASCII)
_COMMENT_STEP = "/comment"
"""The last step of a comment's path in Pacemaker's patches. Our own replace the comment's parent instead."""


def reconcile(transaction: Transaction, old: etree._Element, new: etree._Element) -> None:
    """Change `old` in place until it equals `new`, apart from the order of attributes. `new` is not changed."""
    if len(old) and etree.tostring(old, with_tail=False) == etree.tostring(new, with_tail=False):
        return  # most of a large CIB is unchanged, and comparing text is faster than walking the tree
    attributes = attributes_of(new)
    present = attributes_of(old)
    if attributes != present:
        kept = {name: attributes[name] for name in present if name in attributes}
        transaction.set_attributes(old, {**kept, **attributes}, line_of(new))
    old_children, new_children = list(old), list(new)
    old_keys, new_keys = [key_of(c) for c in old_children], [key_of(c) for c in new_children]
    if len(set(old_keys)) < len(old_keys) or len(set(new_keys)) < len(new_keys):
        if len(old) != len(new) or not all(same(a, b) for a, b in zip(old, new, strict=True)):
            _replace_children(transaction, old, new)
        return
    wanted = set(new_keys)
    for key, child in zip(old_keys, old_children, strict=True):
        if key not in wanted:
            transaction.remove(child)
    known = dict(zip(old_keys, old_children, strict=True))
    _place_children(transaction, old, known, new_children)
    for key, child in zip(new_keys, new_children, strict=True):
        if key in known and isinstance(child.tag, str):
            reconcile(transaction, known[key], child)


def same(one: etree._Element, other: etree._Element) -> bool:
    """Return True if two trees are equal apart from the order of their attributes."""
    return (
        key_of(one) == key_of(other)
        and len(one) == len(other)
        and attributes_of(one) == attributes_of(other)
        and all(same(a, b) for a, b in zip(one, other, strict=True))
    )


def _replace_children(transaction: Transaction, old: etree._Element, new: etree._Element) -> None:
    for child in list(old):
        transaction.remove(child)
    for child in new:
        transaction.append(old, child)


def _place_children(
    transaction: Transaction,
    old: etree._Element,
    known: dict[tuple[str, str | None], etree._Element],
    new_children: list[etree._Element],
) -> None:
    """Bring common children into the new order with the fewest moves, and insert copies of the new ones."""
    ranks = {child: rank for rank, child in enumerate(old)}
    common = [(known[key_of(child)], position) for position, child in enumerate(new_children) if key_of(child) in known]
    staying = _longest_rising([ranks[child] for child, _ in common])
    moving = [place for index, place in enumerate(common) if index not in staying]
    arrivals = [(child, position) for position, child in enumerate(new_children) if key_of(child) not in known]
    places = [(position, child) for child, position in (*moving, *arrivals)]
    transaction.place(old, sorted(places, key=lambda place: place[0]))


def _longest_rising(ranks: list[int]) -> set[int]:
    """Return the indices of a longest increasing subsequence of distinct numbers, found by patience sorting."""
    tails: list[int] = []
    tops: list[int] = []
    before: list[int] = [-1] * len(ranks)
    for index, rank in enumerate(ranks):
        pile = bisect_left(tops, rank)
        before[index] = tails[pile - 1] if pile else -1
        if pile == len(tops):
            tops.append(rank)
            tails.append(index)
        else:
            tops[pile] = rank
            tails[pile] = index
    chosen: set[int] = set()
    index = tails[-1] if tails else -1
    while index >= 0:
        chosen.add(index)
        index = before[index]
    return chosen


def diff_of(old: Document, new: Document, with_version: bool = True) -> etree._Element | None:
    """Return the v2 diff that turns `old` into `new`, or None if no diff can express the change.

    For equal documents the diff has no <change>. Neither document is modified.
    """
    work = Document(copy.deepcopy(old.root))
    transaction = Transaction(work)
    reconcile(transaction, work.root, new.root)
    return transaction.diff(with_version)


def apply_diff(transaction: Transaction, diff: etree._Element) -> None:
    """Apply a v2 diff within a transaction. The caller checks the diff's versions, and rolls back after an error.

    Raises Refusal: 65 for an invalid diff, 105 if a path does not exist, and 104 if the diff does not fit the document
    in another way.
    """
    if diff.tag != "diff" or diff.get("format") != "2":
        raise Refusal(Rc.DATA, 'invalid patch: expected <diff format="2">', describe(diff), line_of(diff))
    moves: list[tuple[int, etree._Element, etree._Element | None, etree._Element]] = []
    finder = Finder(transaction.document.root)
    for change in diff.iterchildren("change"):
        target = _target(finder, change)
        operation = change.get("operation")
        if operation == "delete":
            if target is transaction.document.root:
                raise Refusal(Rc.DIGEST, "the root cannot be deleted", describe(change), line_of(change))
            finder.gone()
            transaction.remove(target)
        elif operation == "modify":
            result = _result(change, target)
            if result.get("id") != target.get("id"):
                rule = "a patch cannot change an id: delete the element and create a new one"
                raise Refusal(Rc.DATA, rule, describe(change), line_of(change))
            transaction.set_attributes(target, result, line_of(change))
        elif operation == "create":
            moves.append((_position(change), target, _operand(change), change))
        elif operation == "move":
            moves.append((_position(change), target, None, change))
        else:
            raise Refusal(Rc.DATA, f"unknown operation {operation!r}", describe(change), line_of(change))
    _apply_places(transaction, moves)


def _apply_places(
    transaction: Transaction, places: list[tuple[int, etree._Element, etree._Element | None, etree._Element]]
) -> None:
    places.sort(key=lambda place: place[0])
    moved = [place[1] for place in places if place[2] is None]
    root = transaction.document.root
    is_lost = any(target is not root and root not in target.iterancestors() for _, target, _, _ in places)
    if is_lost or root in moved or len(set(moved)) != len(moved):
        raise Refusal(Rc.DIGEST, "an element is moved twice, or was deleted", line=line_of(places[0][3]))
    by_parent: dict[etree._Element, list[tuple[int, etree._Element]]] = {}
    sizes: dict[etree._Element, int] = {}
    for position, target, operand, change in places:
        parent = target if operand is not None else target.getparent()
        assert parent is not None, "checked above"
        size = sizes[parent] = (sizes[parent] if parent in sizes else len(parent)) + (operand is not None)
        if position >= size:
            raise Refusal(
                Rc.DIGEST,
                f"invalid position {position}: expected at most {size - 1}",
                describe(change),
                line_of(change),
            )
        by_parent.setdefault(parent, []).append((position, target if operand is None else operand))
    for parent, children in by_parent.items():
        transaction.place(parent, children)


def _target(finder: Finder, change: etree._Element) -> etree._Element:
    path = change.get("path", "")
    try:
        target = finder.resolve(path)
        if target is None and path.endswith(_COMMENT_STEP):
            target = _comment(finder.resolve(path.removesuffix(_COMMENT_STEP)), change)
    except ValueError as error:
        raise Refusal(Rc.DATA, str(error), describe(change), line_of(change)) from error
    if target is None:
        raise Refusal(Rc.NO_SUCH, f"no element at {change.get('path')}", describe(change), line_of(change))
    return target


def _comment(parent: etree._Element | None, change: etree._Element) -> etree._Element | None:
    """Return the comment in `parent` that a change deletes or moves, or None.

    A deletion gives its position among the children that earlier deletions have left. Otherwise the first is meant.
    """
    if parent is None or change.get("operation") not in ("delete", "move"):
        return None
    children: Iterable[etree._Element] = parent
    if change.get("operation") == "delete" and "position" in change.attrib:
        children = islice(children, _position(change), _position(change) + 1)
    return next((child for child in children if not isinstance(child.tag, str)), None)


def _result(change: etree._Element, target: etree._Element) -> dict[str, str]:
    """Return an element's attributes after a modify: those in <change-result>, or else the current ones with
    <change-list> applied.
    """
    result = change.find("change-result")
    if result is not None and len(result) == 1:
        return attributes_of(result[0])
    attributes = attributes_of(target)
    for item in change.iterfind("change-list/change-attr"):
        name = item.get("name", "")
        if item.get("operation") == "unset":
            attributes.pop(name, None)
        elif _NAME.fullmatch(name) and name != "xmlns":
            attributes[name] = item.get("value", "")
        else:
            raise Refusal(Rc.DATA, f"invalid attribute name {name[:80]!r}", describe(item), line_of(item))
    return attributes


def _operand(change: etree._Element) -> etree._Element:
    if len(change) != 1:
        raise Refusal(Rc.DATA, "a create change must contain exactly one element", describe(change), line_of(change))
    return change[0]


def _position(change: etree._Element) -> int:
    text = change.get("position", "")
    if not (text.isascii() and text.isdigit() and len(text) < 10):
        raise Refusal(Rc.DATA, f"invalid position {text!r}: expected a number", describe(change), line_of(change))
    return int(text)
