# SPDX-License-Identifier: GPL-2.0-or-later
"""Access control: what a user may see of a CIB and change in it, as its <acls> section says.

    <acl_role id="op"><acl_permission id="p1" kind="write" xpath="//crm_config"/>
        ... or reference="ID", or object-type="TAG" [attribute="NAME"] ...</acl_role>
    <acl_target id="alice"><role id="op"/></acl_target>      <acl_group id="ops"><role id="op"/></acl_group>

Judged by the CIB as it is before a change, so that nobody grants himself anything:

* An element has the right that the permissions selecting it give it (deny before write before read), else that of the
  element that holds it; the root has none of itself. Who has no <acl_target>, <acl_group> or <acl_user> has no right.
* Seeing wants read or write. Of an element that may not be seen, and that holds some that may, only tag and id show.
* Changing an attribute, moving or removing an element wants write on it, and on all that goes with it. A new element
  wants write where it is put, or, outside <acls>, a write permission that selects it; a deny that selects it forbids
  it. An empty section or set of attributes in the configuration, outside <acls>, is only a place for others.

The older <acl_user> with <role_ref> and <read>, <write>, <deny> says the same in other words.
Source: Pacemaker Explained, chapter "Access Control Lists"; the behaviour of Pacemaker 2.1. Stricter than there:
removing an element wants write on what is in it, too.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Literal, cast

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.language.values import is_true
from ha.cib.model import acl_xpath
from ha.cib.model.document import attributes_of
from ha.cib.model.query import select
from ha.cib.model.sections import SECTIONS

Right = Literal["", "read", "write", "deny"]
_STRENGTH: dict[str, int] = {"": 0, "read": 1, "write": 2, "deny": 3}
_switches = etree.XPath("configuration/crm_config//nvpair[@name='enable-acl']/@value", smart_strings=False)
_PLACES = {*SECTIONS, "cluster_property_set", "instance_attributes", "meta_attributes", "utilization"} - {"acls"}
_COUNTED = ("epoch", "num_updates")
"""Attributes of <cib> that every change raises."""


class User(Struct, frozen=True):
    """Who asks. The `privileged` (root, hacluster, the cluster's own workers) are not judged."""

    name: str = ""
    groups: tuple[str, ...] = ()
    privileged: bool = False


WORKER = User(privileged=True)


def is_judged(root: etree._Element, user: User) -> bool:
    """Whether ACLs are on and this user is one of those they are for."""
    return not user.privileged and any(is_true(value) for value in cast("list[str]", _switches(root)))


def breaches(root: etree._Element, line: Callable[[etree._Element], int] = line_of) -> dict[tuple[str, str], Refusal]:
    """XPaths that are not evaluated, by (element, XPath). A write may not add one."""
    found: dict[tuple[str, str], Refusal] = {}
    for permission in root.iterfind("configuration/acls//*[@xpath]"):
        xpath, name = permission.get("xpath", ""), describe(permission)
        try:
            if xpath:
                acl_xpath.ways_of(xpath)
        except Refusal as refusal:
            found[name, xpath] = Refusal(refusal.rc, str(refusal), name, line(permission))
    return found


class Permissions:
    """A user's rights on every element of a CIB as it is now."""

    def __init__(self, root: etree._Element, user: User) -> None:
        self._root = root
        self._user = user
        self._permissions = [copy.copy(permission) for permission in _permissions_of(root, user)]
        self._rights: dict[etree._Element, Right] = {}
        self._spread(root, _chosen(root, self._permissions))
        self._attributes = {element: attributes_of(element) for element in self._rights}
        self._parents = {element: element.getparent() for element in self._rights}

    def _spread(self, root: etree._Element, chosen: dict[etree._Element, Right]) -> None:
        for element in root.iter():
            above = element.getparent()
            inherited: Right = "" if above is None else self._rights[above]
            self._rights[element] = chosen.get(element, inherited)

    def right_on(self, element: etree._Element) -> Right:
        return self._rights[element]

    def may_see(self, element: etree._Element) -> bool:
        return self._rights.get(element, "read") in ("read", "write")

    def visible(self) -> etree._Element | None:
        """A copy with what the user may see; None when that is nothing."""
        return self._copy(self._root, {})

    def found_by(self, xpath: str) -> set[etree._Element]:
        """What it finds by way of what the user may see: its tests tell him nothing of the rest. Raises Refusal."""
        originals: dict[etree._Element, etree._Element] = {}
        seen = self._copy(self._root, originals)
        hits = select(seen, xpath) if seen is not None else []
        return {originals[hit] for hit in hits if self.may_see(originals[hit])}

    def _copy(self, element: etree._Element, originals: dict[etree._Element, etree._Element]) -> etree._Element | None:
        if not isinstance(element.tag, str):
            return None
        seen = self.may_see(element)
        kept = attributes_of(element) if seen else {k: v for k, v in attributes_of(element).items() if k == "id"}
        copied = etree.Element(element.tag, kept)
        originals[copied] = element
        copied.extend(part for child in element if (part := self._copy(child, originals)) is not None)
        return copied if seen or len(copied) else None

    def refusal_of_whole(self) -> Refusal | None:
        """For what concerns the CIB as a whole: None with write on its root."""
        return None if self._rights[self._root] == "write" else self._refusal("change", self._root)

    def refusal_of_changes(self) -> Refusal | None:
        """The first difference between the CIB then and now that the user had no right to make."""
        present = dict.fromkeys(self._root.iter())
        for element in self._rights:
            if element not in present and self._rights[element] != "write":
                return self._refusal("remove", element)
        has_new = any(element not in self._rights for element in present)
        chosen = _chosen(self._root, self._permissions) if has_new else {}
        for element in present:
            if element in self._rights:
                if self._is_changed(element) and self._rights[element] != "write":
                    return self._refusal("change", element)
            elif not self._may_create(element, chosen):
                return self._refusal("create", element)
        return self._refusal_of_order()

    def _is_changed(self, element: etree._Element) -> bool:
        before, now = self._attributes[element], attributes_of(element)
        if element is self._root:
            before, now = ({k: v for k, v in side.items() if k not in _COUNTED} for side in (before, now))
        return before != now or element.getparent() is not self._parents[element]

    def _may_create(self, element: etree._Element, chosen: dict[etree._Element, Right]) -> bool:
        """`chosen` is what the user's permissions from before the change select in the changed CIB."""
        is_in_acls = element.tag == "acls" or next(element.iterancestors("acls"), None) is not None
        for node in (element, *element.iterancestors()):
            if node in self._rights:
                if self._rights[node] == "write":
                    return True
                break
            if chosen.get(node) == "deny":
                break
            if chosen.get(node) == "write" and not is_in_acls:
                return True
        is_bare = not [name for name in element.attrib if name != "id"]
        return is_bare and element.tag in _PLACES and next(element.iterancestors("acls", "status"), None) is None

    def _refusal_of_order(self) -> Refusal | None:
        """Known children that have changed places want write on what holds them."""
        order: dict[etree._Element, list[etree._Element]] = {}
        for element, parent in self._parents.items():
            if parent is not None and element.getparent() is parent:
                order.setdefault(parent, []).append(element)
        for parent, children in order.items():
            now = [child for child in parent if child in self._rights]
            if now != children and self._rights[parent] != "write":
                return self._refusal("change the order in", parent)
        return None

    def _refusal(self, what: str, element: etree._Element) -> Refusal:
        known = element not in self._rights or self.may_see(element)
        name = describe(element) if known else f"<{element.tag}>"
        rule = f"user {self._user.name!r} may not {what} it (ACLs are on)"
        return Refusal(Rc.PRIVILEGE, rule, name, line_of(element))


def _chosen(root: etree._Element, permissions: Iterable[etree._Element]) -> dict[etree._Element, Right]:
    """Return the strongest right of each element that a permission selects."""
    chosen: dict[etree._Element, Right] = {}
    for permission in permissions:
        right = _right_of(permission)
        for element in _selected(root, permission):
            if _STRENGTH[right] > _STRENGTH[chosen.get(element, "")]:
                chosen[element] = right
    return chosen


def _permissions_of(root: etree._Element, user: User) -> Iterator[etree._Element]:
    """The permissions and rules of all roles that the user or one of his groups has."""
    acls = root.find("configuration/acls")
    if acls is None:
        return
    roles = {str(role.get("id")): role for role in acls.iterchildren("acl_role")}
    for entry in acls.iterchildren(etree.Element):
        name = entry.get("name", entry.get("id", "")) if entry.tag != "acl_user" else entry.get("id", "")
        who = user.groups if entry.tag == "acl_group" else (user.name,)
        if entry.tag not in ("acl_target", "acl_group", "acl_user") or name not in who:
            continue
        for item in entry.iterchildren(etree.Element):
            if item.tag in ("role", "role_ref"):
                role = roles.get(item.get("id", ""))
                yield from role.iterchildren(etree.Element) if role is not None else ()
            else:
                yield item


def _right_of(permission: etree._Element) -> Right:
    """What is no known kind denies: a mistake must not open anything."""
    kind = permission.get("kind", "") if permission.tag == "acl_permission" else str(permission.tag)
    return "read" if kind == "read" else "write" if kind == "write" else "deny"


def _selected(root: etree._Element, permission: etree._Element) -> Collection[etree._Element]:
    """Where it holds. An XPath that cannot be evaluated denies everything if it was to deny, else gives nothing."""
    try:
        if permission.get("xpath"):
            return acl_xpath.selected(root, permission.get("xpath", ""))
    except Refusal:
        return [root] if _right_of(permission) == "deny" else []
    reference = permission.get("reference", permission.get("ref"))
    tag = permission.get("object-type", permission.get("tag"))
    attribute = permission.get("attribute")
    if reference is None and tag is None and attribute is None:
        return []
    return [
        element
        for element in root.iter(etree.Element)
        if tag in (None, "*", element.tag)
        and (reference is None or element.get("id") == reference)
        and (attribute is None or element.get(attribute) is not None)
    ]
