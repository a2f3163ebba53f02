# SPDX-License-Identifier: GPL-2.0-or-later
"""Applies one write to a CIB and checks the result against the ACLs, the schema and the limits.

A bad write is undone.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language import parse
from ha.cib.language.limits import MAX_NESTING, MAX_TAG_BYTES, has_long_tag
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model import acl, alerts
from ha.cib.model.acl import WORKER, Permissions, User, acls_apply_to
from ha.cib.model.document import Document, Snapshot
from ha.cib.model.edit import Transaction
from ha.cib.model.node_entries import fold_node_names
from ha.cib.model.operations import perform
from ha.cib.model.pacemaker_syntax import guard
from ha.cib.model.references import dangling, duplicates
from ha.cib.model.restart_rights import RestartRights
from ha.cib.model.schema import Schema
from ha.cib.model.ticket_writes import TicketWrite
from ha.cib.model.web_tokens import entries_of, protect_tokens
from ha.cib.msg import Write

RESERVED_BYTES = 64 * 1024
"""The space kept free for the attributes of <cib> that record the last change."""
_is_too_deep = etree.XPath(f"boolean(*{'/*' * MAX_NESTING})")
_BREACHES = {"alerts": alerts.breaches, "acls": acl.breaches}
"""The checks beyond the schema, by section."""

WHOLE_CIB_OPERATIONS = ("bump", "erase", "sync", "upgrade")
"""The operations that need write access to the whole CIB, whatever they change."""


def apply_write(
    document: Document, write: Write, schema: Schema, user: User = WORKER, *, is_live: bool = False,
    tickets: TicketWrite | None = None,
) -> Transaction:  # fmt: skip
    """Apply `write` to the document and return the transaction. Raises Refusal if it is invalid, and changes nothing
    then.

    `write.force` permits references to missing elements. It does not permit a schema violation, a duplicate id, or a
    change that the ACLs deny to `user`. `is_live` marks the CIB of a running cluster, whose node names are kept in
    lower case, and whose tokens and state of replication are protected. The stamps that `tickets` adds are checked as a
    part of the write.
    """
    before = document.snapshot()
    permissions = Permissions(document.root, user) if acls_apply_to(document.root, user) else None
    if permissions is not None and write.operation in WHOLE_CIB_OPERATIONS:
        whole = permissions.refusal_of_whole()
        if whole is not None:
            raise whole
    tokens = entries_of(document.root) if is_live and user != WORKER else None
    if permissions is None:
        transaction = perform(document, write)
    else:
        may_see = permissions.found_by(write.xpath).__contains__ if write.xpath else permissions.may_see
        transaction = perform(document, write, may_see)
    if tickets is not None:
        tickets.add_stamps(transaction)
    refusal = _unpermitted(permissions, transaction, user) if permissions is not None else None
    if tokens is not None:
        refusal = refusal or protect_tokens(transaction, write, user, tokens)
    if is_live and not transaction.is_empty:
        from ha.cib.model.replication_state import protect_records  # a tool that works on a file does not need it

        fold_node_names(transaction)
        refusal = refusal or protect_records(transaction, write, before)
    refusal = refusal or schema.check_changes(transaction) or guard.new_breach(transaction, before)
    is_validated = document.root.get("validate-with") != "none"
    if refusal is None and is_validated and transaction.touches_configuration and transaction.touches_references:
        refusal = _broken_references(transaction, write, before)
    for section in _BREACHES:
        if refusal is None and is_validated and section in transaction.sections:
            refusal = _new_breach(section, transaction, before)
    refusal = refusal or _excess(before, document.snapshot()) or _unreadable(transaction, before)
    if refusal is not None:
        transaction.rollback()
        raise refusal
    return transaction


def _unpermitted(permissions: Permissions, transaction: Transaction, user: User) -> Refusal | None:
    """Return the refusal if the ACLs forbid the transaction, or None. Raising the version by hand needs write on the
    root.
    """
    before, after = transaction.before, transaction.document.version
    is_by_hand = (
        after.epoch > before.epoch + transaction.touches_configuration or after.num_updates > before.num_updates + 1
    )
    restarts = RestartRights(transaction.document.root, user)
    return permissions.refusal_of_changes(restarts.permits) or (permissions.refusal_of_whole() if is_by_hand else None)


def _excess(before: Snapshot, after: Snapshot) -> Refusal | None:
    """Return a refusal if the write has grown the CIB beyond the size limit, because no node could load it again."""
    size = sum(map(len, after.parts))
    if size <= parse.MAX_DOCUMENT_BYTES - RESERVED_BYTES or size <= sum(map(len, before.parts)):
        return None
    return Refusal(
        Rc.DATA, f"the CIB would have {size} bytes; the limit is {parse.MAX_DOCUMENT_BYTES - RESERVED_BYTES}"
    )


def _unreadable(transaction: Transaction, before: Snapshot) -> Refusal | None:
    """Return a refusal if the changed CIB exceeds the parser's limits on nesting or tag size.

    A request within those limits can still exceed them once it is nested into the CIB, merged and escaped.
    """
    document = transaction.document
    is_frame_touched = "configuration" in transaction.sections  # a new container may bring untouched parts
    for part in document.root.iterfind("*/*") if is_frame_touched else transaction.parts():
        if len(part) and part.getparent() is not None and _is_too_deep(part):
            return Refusal(Rc.DATA, f"contains elements nested deeper than {MAX_NESTING}", parse.describe(part))
    for data in document.snapshot().parts:
        if len(data) > MAX_TAG_BYTES and has_long_tag(data) and data not in before.parts:
            return Refusal(Rc.DATA, f"the attributes of an element would have more than {MAX_TAG_BYTES} bytes")
    return None


def _broken_references(transaction: Transaction, write: Write, snapshot: Snapshot) -> Refusal | None:
    """Return the refusal for the first duplicate id or dangling reference that the write has added, or None."""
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
    """Return the refusal for the first violation that the write has added to the alerts or ACLs, or None."""
    found = _BREACHES[section](transaction.document.root, transaction.line)
    if not found:
        return None
    old = _BREACHES[section](Document.from_bytes(snapshot.to_bytes()).root)
    return next((breach for key, breach in found.items() if key not in old), None)
