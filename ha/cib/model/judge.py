# SPDX-License-Identifier: GPL-2.0-or-later
"""One write, from request to verdict: performed, judged, and either kept or undone."""

from __future__ import annotations

from lxml import etree

from ha.cib.language import parse
from ha.cib.language.limits import MAX_NESTING, MAX_TAG_BYTES, has_long_tag
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model import acl, alerts
from ha.cib.model.acl import WORKER, Permissions, User, is_judged
from ha.cib.model.document import Document, Snapshot
from ha.cib.model.edit import Transaction
from ha.cib.model.node_entries import fold_node_names
from ha.cib.model.operations import perform
from ha.cib.model.references import dangling, duplicates
from ha.cib.model.schema import Schema
from ha.cib.model.web_tokens import entries_of, protect_tokens
from ha.cib.msg import Write

ROOM_BYTES = 64 * 1024
"""For what is said of a change in <cib> itself."""
_is_too_deep = etree.XPath(f"boolean(*{'/*' * MAX_NESTING})")
_BREACHES = {"alerts": alerts.breaches, "acls": acl.breaches}
"""What the grammar cannot say of a section."""

OF_THE_WHOLE = ("bump", "erase", "sync", "upgrade")
"""Operations that concern the whole CIB, whatever they change of it."""


def apply_write(
    document: Document, write: Write, schema: Schema, user: User = WORKER, *, is_live: bool = False
) -> Transaction:
    """Perform `write` on the document if the result is valid. Raises Refusal, with the document as it was.

    `force` permits references to what does not exist; nothing permits a breach of the grammar or a second id, nor what
    the ACLs deny the `user`. `is_live` marks the CIB of a running cluster, whose node names are kept in lower case
    and whose tokens are protected.
    """
    before = document.snapshot()
    permissions = Permissions(document.root, user) if is_judged(document.root, user) else None
    if permissions is not None and write.operation in OF_THE_WHOLE:
        whole = permissions.refusal_of_whole()
        if whole is not None:
            raise whole
    tokens = entries_of(document.root) if is_live and user != WORKER else None
    if permissions is None:
        transaction = perform(document, write)
    else:
        may_see = permissions.found_by(write.xpath).__contains__ if write.xpath else permissions.may_see
        transaction = perform(document, write, may_see)
    refusal = _unpermitted(permissions, transaction) if permissions is not None else None
    if tokens is not None:
        refusal = refusal or protect_tokens(transaction, write, user, tokens)
    if is_live and not transaction.is_empty:
        fold_node_names(transaction)
    refusal = refusal or schema.check_changes(transaction)
    is_on = document.root.get("validate-with") != "none"
    if refusal is None and is_on and transaction.touches_configuration and transaction.touches_references:
        refusal = _broken_references(transaction, write, before)
    for section in _BREACHES:
        if refusal is None and is_on and section in transaction.sections:
            refusal = _new_breach(section, transaction, before)
    refusal = refusal or _excess(before, document.snapshot()) or _unreadable(transaction, before)
    if refusal is not None:
        transaction.rollback()
        raise refusal
    return transaction


def _unpermitted(permissions: Permissions, transaction: Transaction) -> Refusal | None:
    """The version rises with every change. To raise it further is a change of the whole."""
    before, after = transaction.before, transaction.document.version
    is_by_hand = (
        after.epoch > before.epoch + transaction.touches_configuration or after.num_updates > before.num_updates + 1
    )
    return permissions.refusal_of_changes() or (permissions.refusal_of_whole() if is_by_hand else None)


def _excess(before: Snapshot, after: Snapshot) -> Refusal | None:
    """A CIB that has grown beyond what is read could not be loaded again, on any node."""
    size = sum(map(len, after.parts))
    if size <= parse.MAX_DOCUMENT_BYTES - ROOM_BYTES or size <= sum(map(len, before.parts)):
        return None
    return Refusal(Rc.DATA, f"the CIB would have {size} bytes; the limit is {parse.MAX_DOCUMENT_BYTES - ROOM_BYTES}")


def _unreadable(transaction: Transaction, before: Snapshot) -> Refusal | None:
    """That a request could be read does not say so of the CIB: there it lies deeper, is merged, and is escaped."""
    document = transaction.document
    is_frame_touched = "configuration" in transaction.sections  # a new container brings parts that nobody touched
    for part in document.root.iterfind("*/*") if is_frame_touched else transaction.parts():
        if len(part) and part.getparent() is not None and _is_too_deep(part):
            return Refusal(Rc.DATA, f"contains elements nested deeper than {MAX_NESTING}", parse.describe(part))
    for data in document.snapshot().parts:
        if len(data) > MAX_TAG_BYTES and has_long_tag(data) and data not in before.parts:
            return Refusal(Rc.DATA, f"the attributes of an element would have more than {MAX_TAG_BYTES} bytes")
    return None


def _broken_references(transaction: Transaction, write: Write, snapshot: Snapshot) -> Refusal | None:
    """The first breach that was not there before. The state before is only visited when there is one at all."""
    root = transaction.document.root
    line = transaction.line
    doubled, missing = duplicates(root, line), {} if write.force else dangling(root, line)
    if not doubled and not missing:
        return None
    before = Document.from_bytes(snapshot.to_bytes()).root
    known = {breach.element for breach in duplicates(before)}
    for breach in doubled:
        if breach.element not in known:
            return breach
    old = dangling(before) if missing else {}
    return next((breach for key, breach in missing.items() if key not in old), None)


def _new_breach(section: str, transaction: Transaction, snapshot: Snapshot) -> Refusal | None:
    """The first fault of the section that was not there before."""
    found = _BREACHES[section](transaction.document.root, transaction.line)
    if not found:
        return None
    old = _BREACHES[section](Document.from_bytes(snapshot.to_bytes()).root)
    return next((breach for key, breach in found.items() if key not in old), None)
