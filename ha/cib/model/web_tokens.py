# SPDX-License-Identifier: GPL-2.0-or-later
"""Protects the tokens in a running cluster's CIB from writes that are not about them.

Replacing the CIB by an old copy must not revive a revoked token, and erasing it must not lock everybody out.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.language.web_tokens import XPATH, token_entries
from ha.cib.model.acl import User
from ha.cib.model.document import attributes_of
from ha.cib.model.edit import Transaction
from ha.cib.model.tickets import append_state
from ha.cib.msg import Write

Entries = dict[str, dict[str, str]]
"""The attributes of each token's element, by its id."""


def entries_of(cib: etree._Element) -> Entries:
    return {each.get("id", ""): attributes_of(each) for each in token_entries(cib)}


def protect_tokens(transaction: Transaction, write: Write, user: User, before: Entries) -> Refusal | None:
    """Restore the tokens that a write changed as a side effect. Return a refusal if it targets them and may not."""
    after = entries_of(transaction.document.root)
    if after == before:
        return None
    if not write.xpath.startswith(XPATH):
        _restore(transaction, before)
        return None
    if not user.privileged or user.name == "hacluster":
        return Refusal(Rc.PRIVILEGE, "only root may create or revoke tokens")
    changed = next((name for name in before if after.get(name, before[name]) != before[name]), None)
    return None if changed is None else Refusal(Rc.EXISTS, f"{changed} exists already, and tokens cannot be changed")


def _restore(transaction: Transaction, before: Entries) -> None:
    missing = dict(before)
    for element in token_entries(transaction.document.root):
        name = element.get("id", "")
        if missing.get(name) == attributes_of(element):
            del missing[name]
        else:
            transaction.remove(element)
    for attributes in missing.values():
        append_state(transaction, attributes)
