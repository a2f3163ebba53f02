# SPDX-License-Identifier: GPL-2.0-or-later
"""How the CIB serves remote hosts: the user that their tools run as, and the XPaths that they may send."""

from __future__ import annotations

import re

from lxml import etree

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model import acl_xpath
from ha.cib.model.acl import PRIVILEGED_NAMES, User
from ha.cib.model.query import MAX_XPATH_HITS, MAX_XPATH_LENGTH, address_of, answer_of
from ha.cib.msg import Query

_ATTRIBUTE_AT_END = re.compile(r"(//?)(@[\w.-]+|@\*)\Z")


def remote_user(node: str) -> User:
    """Return the user whose ACLs apply to a remote node's tools. It is named like the node.

    A node named root becomes `remote:root`, because the CIB primary of any release exempts such names from ACLs.
    """
    return User(f"remote:{node}" if node in PRIVILEGED_NAMES else node)


def answer_remote_query(root: etree._Element, query: Query) -> etree._Element:
    """Return the result of a query with an XPath, in time linear in the size of the CIB. Raises Refusal.

    Pacemaker's tools send XPaths that libxml2 has no such bound for, and cannot evaluate them on a copy as ours do.
    """
    try:
        found = acl_xpath.selected(root, _of_owners(query.xpath), "a remote host")
    except Refusal as refusal:
        raise Refusal(Rc.USAGE, refusal.rule) from refusal
    if len(found) > MAX_XPATH_HITS:
        raise Refusal(Rc.USAGE, f"XPath has more than {MAX_XPATH_HITS} matches")
    hits = [element for element in root.iter() if element in found] if len(found) > 1 else list(found)
    if not query.addresses or not hits:
        return answer_of(hits, query.xpath, query.no_children)
    addresses = etree.Element("xpath-query")
    for hit in hits:
        etree.SubElement(addresses, "xpath-query-path", id=address_of(hit))
    return addresses


def _of_owners(xpath: str) -> str:
    """Rewrite an XPath that ends in an attribute, so that it matches the attribute's element."""
    end = _ATTRIBUTE_AT_END.search(xpath) if len(xpath) <= MAX_XPATH_LENGTH else None
    if end is None:
        return xpath
    return f"{xpath[: end.start()]}{'//*' if end[1] == '//' else ''}[{end[2]}]"
