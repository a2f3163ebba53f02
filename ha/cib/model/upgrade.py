# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts obsolete ACL syntax for `cibadmin --upgrade`. Other old syntax is left as it is, since the grammar accepts
it.

Until pacemaker-1.3, <acl_user> held <role_ref>, and permissions were <read>, <write> and <deny> with tag and ref. Since
2.0 they are <acl_target> with <role>, and <acl_permission> with object-type and reference. A user's own permissions
become a role "auto-USER". Source: documents before and after `cibadmin --upgrade` of Pacemaker 2.1.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language.ids import derive_id
from ha.cib.model.document import attributes_of
from ha.cib.model.edit import Transaction

_NEW_NAMES = {"tag": "object-type", "ref": "reference"}
_KINDS = ("read", "write", "deny")


def upgrade_acls(transaction: Transaction) -> None:
    """Convert the ACL permissions and users of schemas before 2.0 to the current syntax, keeping their order."""
    acls = transaction.document.root.find("configuration/acls")
    if acls is None:
        return
    ids = FreeIds(transaction.document.root)
    for element in list(acls):
        if element.tag == "acl_role":
            for rule in [rule for rule in element if rule.tag in _KINDS]:
                _put(transaction, rule, [_permission(rule)])
        elif element.tag == "acl_user":
            _put(transaction, element, _target(ids, element))


def _put(transaction: Transaction, old: etree._Element, new: list[etree._Element]) -> None:
    parent = old.getparent()
    assert parent is not None, "it lies in <acls>"
    index = parent.index(old)
    transaction.remove(old)
    for place, element in enumerate(new, index):
        transaction.insert(parent, place, element)


def _permission(rule: etree._Element) -> etree._Element:
    renamed = {_NEW_NAMES.get(name, name): value for name, value in attributes_of(rule).items()}
    identity = renamed.pop("id", "")
    return etree.Element("acl_permission", {"id": identity, "kind": str(rule.tag), **renamed})


def _target(ids: FreeIds, user: etree._Element) -> list[etree._Element]:
    """Return the elements that replace an <acl_user>: a role for its own permissions, if it has any, and its
    <acl_target>.
    """
    name = user.get("id", "")
    target = etree.Element("acl_target", {"id": name})
    rules = [rule for rule in user if rule.tag in _KINDS]
    made: list[etree._Element] = []
    if rules:
        role = etree.Element("acl_role", {"id": ids.claim("auto", name)})
        role.extend(_permission(rule) for rule in rules)
        etree.SubElement(target, "role", {"id": role.get("id", "")})
        made.append(role)
    for reference in user.iterchildren("role_ref"):
        etree.SubElement(target, "role", {"id": reference.get("id", "")})
    return [*made, target]


class FreeIds:
    """Hands out valid ids that no element of a document has, each in constant time."""

    def __init__(self, root: etree._Element) -> None:
        self._taken = {element.get("id") for element in root.iter(etree.Element)}
        self._last_number: dict[str, int] = {}

    def claim(self, *parts: str, separator: str = "-") -> str:
        """Return an id made of `parts`, followed by `separator` and a number if that id is taken."""
        wanted = identity = derive_id(*parts)
        while identity in self._taken:
            number = self._last_number[wanted] = self._last_number.get(wanted, 1) + 1
            identity = f"{wanted}{separator}{number}"
        self._taken.add(identity)
        return identity
