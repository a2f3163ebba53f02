# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a user under ACLs may request a restart (`ha.cib.language.restart_requests`).

A request is written to the status, which roles rarely may change. As in Pacemaker, a restart needs the right to stop
the resource instead: to set its target-role or that of an enclosing resource, or to ban its clone from the node.
"""

from __future__ import annotations

import copy
from functools import cached_property

from lxml import etree

from ha.cib.language.ids import derive_id
from ha.cib.language.restart_requests import RESTART
from ha.cib.model.acl import Permissions, User
from ha.cib.model.document import attributes_of

_RESOURCES = ("primitive", "group", "clone", "master", "bundle")
_META, _ROLE = "meta_attributes", "target-role"


class RestartRights:
    """Tries the changes that would stop a resource on a copy of the configuration."""

    def __init__(self, root: etree._Element, user: User) -> None:
        self._root, self._user = root, user
        self._may_disable: dict[etree._Element, bool] = {}

    @cached_property
    def _trial(self) -> etree._Element:
        trial = etree.Element(self._root.tag, attributes_of(self._root))
        trial.extend(map(copy.deepcopy, self._root.iterfind("configuration")))
        return trial

    @cached_property
    def _permissions(self) -> Permissions:
        return Permissions(self._trial, self._user)

    def permits(self, element: etree._Element, changed: set[str]) -> bool:
        """Return True if the change of these attributes of an element is a restart request that the user may make."""
        history = element.getparent()
        if element.tag != "lrm_rsc_op" or changed != {RESTART} or history is None:
            return False
        definition = self._definition(history.get("id", "").partition(":")[0])
        if definition is None:
            return False
        levels = [definition, *definition.iterancestors(*_RESOURCES)]
        if any(map(self._may_set_target_role, reversed(levels))):
            return True
        node = next((state.get("uname", "") for state in history.iterancestors("node_state")), "")
        return levels[-1].tag in ("clone", "master") and self._may_ban(levels[-1].get("id", ""), node)

    def _definition(self, name: str) -> etree._Element | None:
        """Return the primitive of that name, or the bundle after which a container, address or connection is named."""
        primitives = self._trial.iterfind("configuration/resources//primitive")
        if (primitive := next((each for each in primitives if each.get("id") == name), None)) is not None:
            return primitive
        bundles = self._trial.iterfind("configuration/resources/bundle")
        owners = (each for each in bundles if name.startswith(f"{each.get('id')}-"))
        return max(owners, key=lambda each: len(each.get("id", "")), default=None)

    def _may_set_target_role(self, resource: etree._Element) -> bool:
        if resource not in self._may_disable:
            self._may_disable[resource] = self._try_target_role(resource)
        return self._may_disable[resource]

    def _try_target_role(self, resource: etree._Element) -> bool:
        if (pair := resource.find(f"{_META}/nvpair[@name='{_ROLE}']")) is not None:
            return self._permissions.right_on(pair) == "write"
        block = resource.find(f"{_META}[@id]")
        set_id = derive_id(resource.get("id", ""), _META) if block is None else block.get("id", "")
        pair = etree.Element("nvpair", id=derive_id(set_id, _ROLE), name=_ROLE, value="Stopped")
        if block is not None:
            return self._permissions.may_add(block, pair)
        block = etree.Element(_META, id=set_id)
        block.append(pair)
        return self._permissions.may_add(resource, block)

    def _may_ban(self, clone: str, node: str) -> bool:
        identity = derive_id("cli-ban", clone, "on", node)
        ban = etree.Element("rsc_location", id=identity, rsc=clone, role="Started", node=node, score="-INFINITY")
        constraints = self._trial.find("configuration/constraints")
        return constraints is not None and self._permissions.may_add(constraints, ban)
