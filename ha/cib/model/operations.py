# SPDX-License-Identifier: GPL-2.0-or-later
"""The operations of `cibadmin`, applied to a document within a transaction.

Elements are matched by tag and id. The behaviour is that observed in Pacemaker 2.1:

* create adds the operand to its section, and fails with 108 if it exists.
* modify merges the operand into its match anywhere in the scope, and adds missing descendants. Without a match it fails
  with 105, unless creation is allowed.
* replace puts the operand in the place of its match. A whole CIB with an older version fails with 103.
* delete removes the first element with the operand's tag and attributes. It also succeeds if there is none.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import UTC, datetime

from lxml import etree

from ha.cib.language import scores
from ha.cib.language.parse import describe, line_of, parse
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.diff import apply_diff, reconcile
from ha.cib.model.document import SCHEMA_DEFAULT, Document, attributes_of
from ha.cib.model.edit import Transaction
from ha.cib.model.matching import Matcher
from ha.cib.model.path import FEW, child_of, key_of
from ha.cib.model.query import container_of, section, select
from ha.cib.model.sections import SECTIONS
from ha.cib.model.upgrade import upgrade_acls
from ha.cib.model.version import COUNTERS, MAX_BY_HAND, MAX_COUNTER, counters, version_of
from ha.cib.msg import Version, Write

_INCREMENT = re.compile(r"([A-Za-z_][\w.-]*)(?:(\+\+)|\+=(\d{1,9}))\Z")
_SECTION_TAGS = frozenset((*SECTIONS, "status", "configuration"))


def perform(
    document: Document, write: Write, may_see: Callable[[etree._Element], bool] = lambda element: True
) -> Transaction:
    """Apply `write` and raise the CIB version, without validating the result.

    Return the transaction, which the caller keeps or rolls back. Raises Refusal, and leaves the document unchanged
    then.
    """
    operand = parse(write.xml) if write.xml else None
    transaction = Transaction(document, may_see)
    try:
        if operand is not None and write.operation == "modify" and operand.tag == "cib":
            _increment(operand, counters(transaction.before))
        wanted = _wanted_version(operand)
        _OPERATIONS[write.operation](transaction, write, operand)
        if not transaction.is_empty or _is_raised_by_hand(transaction.before, wanted):
            _raise_version(transaction, write, wanted)
    except Refusal:
        transaction.rollback()
        raise
    return transaction


# Versions ------------------------------------------------------------------------------------------------------------


def _is_raised_by_hand(present: Version, wanted: Version | None) -> bool:
    return wanted is not None and (wanted.admin_epoch, wanted.epoch) > (present.admin_epoch, present.epoch)


def _raise_version(transaction: Transaction, write: Write, wanted: Version | None) -> None:
    """Raise epoch for a change of the configuration, or num_updates for a status update. A higher `wanted` version
    wins.
    """
    before = transaction.before
    if write.operation == "erase":
        version = Version(before.admin_epoch + 1, before.epoch, 0)
    elif transaction.touches_configuration or write.operation in ("bump", "upgrade", "sync"):
        version = Version(before.admin_epoch, before.epoch + 1, 0)
    else:
        version = Version(before.admin_epoch, before.epoch, before.num_updates + 1)
    if wanted is not None and _is_raised_by_hand(before, wanted):
        for name in COUNTERS:
            if getattr(wanted, name) > max(MAX_BY_HAND, getattr(version, name)):
                raise Refusal(Rc.CONFIG, f"{name} can be raised to {MAX_BY_HAND} at most")
        version = max(version, wanted)
    set_version(transaction, version)


def _wanted_version(operand: etree._Element | None) -> Version | None:
    if operand is None:
        return None
    if operand.tag == "cib":
        return version_of(operand)
    target = operand.find("version/target") if operand.tag == "diff" else None
    return version_of(target) if target is not None else None


def set_version(transaction: Transaction, version: Version) -> None:
    root = transaction.document.root
    transaction.set_attributes(root, {**attributes_of(root), **counters(version)})


def stamp(transaction: Transaction, write: Write, program: str, unix_ms: int) -> None:
    """Record in the attributes of <cib> when the configuration was last changed, and by which program, user
    and node.
    """
    root = transaction.document.root
    when = datetime.fromtimestamp(unix_ms / 1000, UTC)
    attributes = attributes_of(root)
    attributes["cib-last-written"] = when.strftime("%a %b %e %H:%M:%S %Y")
    for name, value in (("update-origin", write.origin), ("update-client", program), ("update-user", write.user)):
        if value:
            attributes[name] = value
        else:
            attributes.pop(name, None)
    transaction.set_attributes(root, attributes)


# Operations ----------------------------------------------------------------------------------------------------------


def _required(write: Write, operand: etree._Element | None) -> etree._Element:
    if operand is None:
        raise Refusal(Rc.USAGE, f"{write.operation} needs XML input")
    return operand


def _scope(transaction: Transaction, write: Write, operand: etree._Element) -> etree._Element:
    """Return the section that the write applies to, and create it if the document lacks it."""
    root = transaction.document.root
    name = write.scope or (operand.tag if operand.tag in _SECTION_TAGS else "")
    found = section(root, name)
    if found is None:
        above = container_of(root, name)
        if above is None:
            raise Refusal(Rc.NO_SUCH, f"the CIB has no place for section {name!r}")
        transaction.append(above, etree.Element(name))
        found = section(root, name)
        assert found is not None, "just created"
    return found


def _selected(transaction: Transaction, write: Write) -> list[etree._Element]:
    return list(filter(transaction.may_see, select(transaction.document.root, write.xpath)))


def _hits(transaction: Transaction, write: Write) -> list[etree._Element]:
    hits = _selected(transaction, write)
    if not hits:
        raise Refusal(Rc.NO_SUCH, f"no element matches {write.xpath}")
    return hits


def _create(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    operand = _required(write, operand)
    if write.xpath:
        transaction.append(_hits(transaction, write)[0], operand)
        return
    if operand.tag == "cib":
        _modify(transaction, write, operand)
        return
    place = _scope(transaction, write, operand)
    taken = {key_of(other) for other in place}
    for child in [*operand] if operand.tag == place.tag else [operand]:
        if key_of(child) in taken:
            raise Refusal(Rc.EXISTS, f"already exists in <{place.tag}>", describe(child), line_of(child))
        taken.add(key_of(child))
        transaction.append(place, child)


def _modify(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    operand = _required(write, operand)
    if write.xpath:
        hit = _hits(transaction, write)[0]
        if key_of(hit) != key_of(operand) and not (operand.get("id") is None and hit.tag == operand.tag):
            raise Refusal(
                Rc.NO_SUCH, f"does not match the selected element {describe(hit)}", describe(operand), line_of(operand)
            )
        _merge(transaction, hit, operand)
        return
    place = _scope(transaction, write, operand) if operand.tag != "cib" else transaction.document.root
    target = _find(place, operand)
    if target is not None:
        _merge(transaction, target, operand)
    elif write.allow_create:
        transaction.append(place, _counted_from_zero(operand))
    else:
        raise Refusal(Rc.NO_SUCH, f"not found in <{place.tag}>", describe(operand), line_of(operand))


def _merge(transaction: Transaction, target: etree._Element, operand: etree._Element) -> None:
    """Merge the operand into `target`.

    Its attributes overwrite, and its children are merged by tag and id, or added.
    """
    attributes = attributes_of(target)
    for name, value in attributes_of(operand).items():
        if target is transaction.document.root and name in COUNTERS:
            continue
        attributes[name] = _incremented(attributes.get(name, ""), name, value)
    transaction.set_attributes(target, attributes, line_of(operand))
    known = {key_of(child): child for child in reversed(target)} if len(operand) > FEW else None
    for child in operand:
        match = known.get(key_of(child)) if known is not None else _matching_child(target, child)
        if match is None:
            transaction.append(target, _counted_from_zero(child))
            if known is not None:
                known[key_of(child)] = target[-1]
        elif isinstance(child.tag, str):
            _merge(transaction, match, child)


def _matching_child(target: etree._Element, child: etree._Element) -> etree._Element | None:
    """Return the child of `target` that has the same tag and id as `child`, or None."""
    if isinstance(child.tag, str):
        return child_of(target, child.tag, child.get("id"))
    return next((other for other in target if key_of(other) == key_of(child)), None)


def _incremented(old: str, name: str, value: str) -> str:
    """Return the new score for an increment such as `value="value++"` or `value="value+=2"`, and other values
    unchanged.
    """
    step = _step_of(name, value)
    return value if step is None else scores.readable(scores.add(scores.parse_or(old), step))


def _step_of(name: str, value: str) -> int | None:
    step = _INCREMENT.match(value)
    if step is None or step.group(1) != name:
        return None
    return 1 if step.group(2) else int(step.group(3))


def _increment(operand: etree._Element, present: dict[str, str]) -> None:
    """Replace `epoch="epoch++"` and the like by the version that results. Counters, unlike scores, have no INFINITY."""
    steps = {name: _step_of(name, operand.get(name, "")) for name in present}
    if any(step is not None for step in steps.values()):
        for name, step in steps.items():
            if step is not None or name not in operand.attrib:
                operand.set(name, str(int(present[name]) + (step or 0)))


def _counted_from_zero(operand: etree._Element) -> etree._Element:
    """Expand the increments in an operand that is added, and so has no present values."""
    for element in operand.iter(etree.Element):
        for name, value in attributes_of(element).items():
            if "+" in value:
                element.set(name, _incremented("", name, value))
    return operand


def _find(place: etree._Element, operand: etree._Element) -> etree._Element | None:
    """Return the first element at or below `place` with the operand's tag and, if the operand has an id, that id."""
    identity = operand.get("id")
    if place.tag == operand.tag and identity in (None, place.get("id")):
        return place  # iter() would search the whole section for a second match before it yields the first
    for element in place.iter(operand.tag):
        if identity is None or element.get("id") == identity:
            return element
    return None


def _replace(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    operand = _required(write, operand)
    root = transaction.document.root
    if write.xpath:
        _replace_element(transaction, _hits(transaction, write)[0], operand)
        return
    if operand.tag == "cib" and write.scope in ("", "cib", "all"):
        _refuse_older(transaction.before, version_of(operand))
        reconcile_whole(transaction, operand)
        return
    if operand.tag == "cib":
        inner = section(operand, write.scope)
        if inner is None:
            raise Refusal(Rc.DATA, f"the XML has no section {write.scope!r}", describe(operand), line_of(operand))
        operand = inner
    place = root if operand.tag in _SECTION_TAGS else _scope(transaction, write, operand)
    target = _find(place, operand)
    if target is None and operand.tag in _SECTION_TAGS:
        target = _scope(transaction, write, operand)
    if target is None:
        raise Refusal(Rc.NO_SUCH, f"not found in <{place.tag}>", describe(operand), line_of(operand))
    _replace_element(transaction, target, operand)


def _replace_element(transaction: Transaction, target: etree._Element, operand: etree._Element) -> None:
    if target is transaction.document.root:
        raise Refusal(Rc.USAGE, "to replace the root element, give a whole <cib> and no XPath")
    if key_of(target) == key_of(operand):
        reconcile(transaction, target, operand)
        return
    parent = target.getparent()
    assert parent is not None, "only the root has none"
    index = parent.index(target)
    transaction.remove(target)
    transaction.insert(parent, index, operand)


def _refuse_older(present: Version, offered: Version) -> None:
    if offered < present:
        raise Refusal(Rc.OLD, f"the given CIB has version {offered}, which is older than the current {present}")


def reconcile_whole(transaction: Transaction, operand: etree._Element) -> None:
    """Make the document equal to `operand`, except that it keeps its version. The operand's version is overwritten."""
    for name, value in counters(transaction.document.version).items():
        operand.set(name, value)
    reconcile(transaction, transaction.document.root, operand)


def _delete(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    if write.xpath:
        hits = _selected(transaction, write)
        for hit in hits if write.operation == "delete-all" else hits[:1]:
            if any(above is transaction.document.root for above in hit.iterancestors()):
                transaction.remove(hit)
        return
    operand = _required(write, operand)
    place = section(transaction.document.root, write.scope)
    if place is None:
        return
    matcher = Matcher(place, transaction.may_see)
    for wanted in [*operand] if operand.tag == place.tag and len(operand) else [operand]:
        while (match := matcher.first(wanted)) is not None:
            transaction.remove(match)
            if write.operation != "delete-all":
                break


def _erase(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    """Empty the CIB, keeping the attributes of its root. Raises Refusal without `force`."""
    if not write.force:
        raise Refusal(Rc.UNSAFE, "erasing the whole CIB requires --force")
    root = transaction.document.root
    empty = Document.empty().root
    for name in attributes_of(empty):
        del empty.attrib[name]
    for name, value in attributes_of(root).items():
        empty.set(name, value)
    reconcile(transaction, root, empty)


def _fits(source: etree._Element, present: Version) -> bool:
    """Return True if a patch's source is the present version. With ignore-status, num_updates does not count."""
    made_for = version_of(source)
    if source.get("ignore-status") == "true":
        return (made_for.admin_epoch, made_for.epoch) == (present.admin_epoch, present.epoch)
    return made_for == present


def _patch(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    operand = _required(write, operand)
    source = operand.find("version/source")
    if source is not None and not _fits(source, transaction.before):
        present, made_for = transaction.before, version_of(source)
        raise Refusal(Rc.OLD, f"the patch was made for version {made_for}; the CIB has {present}")
    own = counters(transaction.before)
    apply_diff(transaction, operand)
    root = transaction.document.root
    transaction.set_attributes(root, {**attributes_of(root), **own})


def _bump(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    root = transaction.document.root
    version = transaction.before
    if version.epoch >= MAX_COUNTER:
        raise Refusal(Rc.CONFIG, "the epoch is at its limit; raise admin_epoch")
    bumped = counters(Version(version.admin_epoch, version.epoch + 1, 0))
    transaction.set_attributes(root, {**attributes_of(root), **bumped})


def _upgrade(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    """Convert obsolete ACL syntax and set validate-with to the default schema, unless it names that or a newer one
    already.

    Nothing else needs converting, because one grammar covers all schema versions.
    """
    root = transaction.document.root
    if schema_number(root.get("validate-with", "")) < schema_number(SCHEMA_DEFAULT):
        upgrade_acls(transaction)
        transaction.set_attributes(root, {**attributes_of(root), "validate-with": SCHEMA_DEFAULT})


def schema_number(name: str) -> tuple[int, int]:
    """Return the version in a schema name, such as (3, 9) for pacemaker-3.9, or (0, 0) for any other text."""
    match = re.fullmatch(r"pacemaker-(\d{1,3})\.(\d{1,3})", name)
    return (int(match.group(1)), int(match.group(2))) if match else (0, 0)


def _sync(transaction: Transaction, write: Write, operand: etree._Element | None) -> None:
    """Raise the epoch without changing the content, so that every member stores and acknowledges the CIB."""
    _bump(transaction, write, operand)


_OPERATIONS: dict[str, Callable[[Transaction, Write, etree._Element | None], None]] = {
    "create": _create,
    "modify": _modify,
    "replace": _replace,
    "delete": _delete,
    "delete-all": _delete,
    "erase": _erase,
    "patch": _patch,
    "bump": _bump,
    "upgrade": _upgrade,
    "sync": _sync,
}
