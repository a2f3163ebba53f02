# SPDX-License-Identifier: GPL-2.0-or-later
"""Access control lists: which parts of a CIB a user may read and change, according to its <acls> section.

    <acl_role id="op"><acl_permission id="p1" kind="write" xpath="//crm_config"/>
        ... or reference="ID", or object-type="TAG" [attribute="NAME"] ...</acl_role>
    <acl_target id="alice"><role id="op"/></acl_target>      <acl_group id="ops"><role id="op"/></acl_group>

A change is checked against the ACLs from before the change, so users cannot grant themselves rights.

* An element has the strongest right of the permissions that select it (deny, then write, then read), and otherwise
  inherits its parent's. The root has none by default, and neither has a user without an ACL entry.
* Reading needs read or write. A hidden element that contains readable ones shows only its tag and id.
* Changing, moving or removing an element needs write on it, and removing also on its descendants.
* Creating an element needs write on its parent or, outside <acls>, a write permission that selects the new element. A
  deny that selects it forbids it. Empty sections and attribute sets in the configuration, outside <acls>, need no
  right.

The older <acl_user>, with <role_ref>, <read>, <write> and <deny>, has the same meaning. Source: Pacemaker Explained,
"Access Control Lists", and the behaviour of Pacemaker 2.1, which does not check the descendants of a removed element.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import cached_property
from typing import Literal

from lxml import etree
from msgspec import Struct

from ha.cib.language.history import FIRST_STARTS
from ha.cib.language.option_sets import possible_values
from ha.cib.language.options import ClusterOptions
from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model import acl_xpath
from ha.cib.model.document import attributes_of
from ha.cib.model.query import select
from ha.cib.model.sections import SECTIONS

Right = Literal["", "read", "write", "deny"]
Exemption = Callable[[etree._Element, set[str]], bool]
"""Returns True if these attributes may change in an element that the user may only read."""
_STRENGTH: dict[str, int] = {"": 0, "read": 1, "write": 2, "deny": 3}
_PLACES = {*SECTIONS, "cluster_property_set", "instance_attributes", "meta_attributes", "utilization"} - {"acls"}
_COUNTED = ("epoch", "num_updates")
"""The attributes of <cib> that every change raises, and that therefore need no permission."""
_SELECTORS = ("xpath", "reference", "ref", "object-type", "tag", "attribute")
_ROOT_SELECTORS = (
    *({"xpath": path} for path in ("/cib", "//cib", "/*", "//*")),
    {"object-type": "cib"},
    {"tag": "cib"},
)


class User(Struct, frozen=True):
    """The user behind a request. ACLs do not apply to `privileged` users: root, hacluster and the cluster's workers."""

    name: str = ""
    groups: tuple[str, ...] = ()
    privileged: bool = False


WORKER = User(privileged=True)
PRIVILEGED_NAMES = ("", "root", "hacluster")


def acls_apply_to(root: etree._Element, user: User) -> bool:
    """Return True if the user is not privileged, and ACLs are enabled in this CIB or a rule could enable them."""
    configuration = None if user.privileged else root.find("configuration")
    return configuration is not None and any(possible_values(configuration, ClusterOptions.enable_acl))


def breaches(root: etree._Element, line: Callable[[etree._Element], int] = line_of) -> dict[tuple[str, str], Refusal]:
    """Return a refusal for each invalid or too expensive XPath in the ACLs, by (element, XPath). A write may not add
    one.
    """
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
    """One user's rights on every element of a CIB, as of the moment when this object was created."""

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

    @cached_property
    def _hides_anything(self) -> bool:
        return not all(map(self.may_see, self._rights))

    def visible(self) -> etree._Element | None:
        """Return a copy of the CIB with only what the user may read, or None if that is nothing."""
        return self._copy(self._root, {})

    def found_by(self, xpath: str) -> set[etree._Element]:
        """Return the elements that an XPath matches within the user's view, so that it reveals nothing hidden. Raises
        Refusal.
        """
        originals: dict[etree._Element, etree._Element] = {}
        seen = self._copy(self._root, originals)
        hits = select(seen, xpath) if seen is not None else []
        return {originals[hit] for hit in hits if self.may_see(originals[hit])}

    def _copy(self, element: etree._Element, originals: dict[etree._Element, etree._Element]) -> etree._Element | None:
        if not isinstance(element.tag, str):
            return None
        seen = self.may_see(element)
        kept = attributes_of(element) if seen else {k: v for k, v in attributes_of(element).items() if k == "id"}
        if element.tag == "node_state" and self._hides_anything:  # that attribute names all resources
            kept = {k: v for k, v in kept.items() if k != FIRST_STARTS}
        copied = etree.Element(element.tag, kept)
        originals[copied] = element
        copied.extend(part for child in element if (part := self._copy(child, originals)) is not None)
        return copied if seen or len(copied) else None

    def refusal_of_whole(self) -> Refusal | None:
        """Return the refusal for an operation on the whole CIB, or None if the user has write access to the root."""
        return None if self._rights[self._root] == "write" else self._refusal("change", self._root)

    def refusal_of_changes(self, is_exempt: Exemption = lambda element, changed: False) -> Refusal | None:
        """Return the refusal for the first change since this object was created that the user had no right to make, or
        None.
        """
        present = dict.fromkeys(self._root.iter())
        for element in self._rights:
            if element not in present and self._rights[element] != "write":
                return self._refusal("remove", element)
        has_new = any(element not in self._rights for element in present)
        chosen = _chosen(self._root, self._permissions) if has_new else {}
        for element in present:
            if element in self._rights:
                if self._is_changed(element) and not self._may_change(element, is_exempt):
                    return self._refusal("change", element)
            elif not self._may_create(element, chosen):
                return self._refusal("create", element)
        return self._refusal_of_order()

    def _is_changed(self, element: etree._Element) -> bool:
        before, now = self._attributes[element], attributes_of(element)
        if element is self._root:
            before, now = ({k: v for k, v in side.items() if k not in _COUNTED} for side in (before, now))
        return before != now or element.getparent() is not self._parents[element]

    def _may_change(self, element: etree._Element, is_exempt: Exemption) -> bool:
        if self._rights[element] != "read" or element.getparent() is not self._parents[element]:
            return self._rights[element] == "write"
        changed = self._attributes[element].items() ^ attributes_of(element).items()
        return is_exempt(element, {name for name, _ in changed})

    def may_add(self, parent: etree._Element, new: etree._Element) -> bool:
        """Return True if the user may append `new`, with its descendants, to `parent`. The CIB stays as it is."""
        parent.append(new)
        chosen = _chosen(self._root, self._permissions)
        is_permitted = all(self._may_create(each, chosen) for each in new.iter())
        parent.remove(new)
        return is_permitted

    def _may_create(self, element: etree._Element, chosen: dict[etree._Element, Right]) -> bool:
        """Return True if the user may create this element. `chosen` is what the old permissions select in the changed
        CIB.
        """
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
        """Return a refusal if existing children were reordered in an element that the user may not write, and None
        otherwise.
        """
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


def entries_that_read_the_root(root: etree._Element) -> tuple[frozenset[str], frozenset[str]]:
    """Return the users and the groups with a permission that grants access to <cib> without any condition."""

    def grants_root(permission: etree._Element) -> bool:
        conditions = {key: value for key, value in attributes_of(permission).items() if key in _SELECTORS}
        return _right_of(permission) != "deny" and conditions in _ROOT_SELECTORS

    return _entries_with(root, grants_root)


def entries_that_deny(root: etree._Element) -> tuple[frozenset[str], frozenset[str]]:
    """Return the users and the groups that have a deny permission, even if it selects nothing at present."""
    return _entries_with(root, lambda permission: _right_of(permission) == "deny")


def _entries_with(
    root: etree._Element, is_wanted: Callable[[etree._Element], bool]
) -> tuple[frozenset[str], frozenset[str]]:
    found = [(is_group, name) for is_group, name, permissions in _entries(root) if any(map(is_wanted, permissions))]
    return (
        frozenset(name for is_group, name in found if not is_group),
        frozenset(name for is_group, name in found if is_group),
    )


def _permissions_of(root: etree._Element, user: User) -> Iterator[etree._Element]:
    """Yield the permissions of the user and the user's groups."""
    for is_group, name, permissions in _entries(root):
        if name in (user.groups if is_group else (user.name,)):
            yield from permissions


def _entries(root: etree._Element) -> Iterator[tuple[bool, str, Iterator[etree._Element]]]:
    """Yield for each user or group whether it is a group, its name, and its permissions, direct or from roles."""
    acls = root.find("configuration/acls")
    if acls is None:
        return
    roles = {str(role.get("id")): role for role in acls.iterchildren("acl_role")}

    def permissions_in(entry: etree._Element) -> Iterator[etree._Element]:
        for item in entry.iterchildren(etree.Element):
            if item.tag in ("role", "role_ref"):
                role = roles.get(item.get("id", ""))
                yield from role.iterchildren(etree.Element) if role is not None else ()
            else:
                yield item

    for entry in acls.iterchildren("acl_target", "acl_group", "acl_user"):
        name = entry.get("name", entry.get("id", "")) if entry.tag != "acl_user" else entry.get("id", "")
        yield entry.tag == "acl_group", name, permissions_in(entry)


def _right_of(permission: etree._Element) -> Right:
    """Return the right that a permission grants. An unknown kind counts as deny, so that a mistake grants nothing."""
    kind = permission.get("kind", "") if permission.tag == "acl_permission" else str(permission.tag)
    return "read" if kind == "read" else "write" if kind == "write" else "deny"


def _selected(root: etree._Element, permission: etree._Element) -> Collection[etree._Element]:
    """Return the elements to which a permission applies. With an unusable XPath, a deny covers the root and a grant
    nothing.
    """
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
