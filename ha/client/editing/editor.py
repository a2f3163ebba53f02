# SPDX-License-Identifier: GPL-2.0-or-later
"""A CIB source together with the scheduler's view of it."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import chain, count

from ha.cib.language.ids import derive_id
from ha.cib.msg import Operation
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cib import CibSource, write_or_fail
from ha.client.source.names import unknown_name
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.document import CibError
from ha.pe.view import view_of


class Editor:
    """Looks up resources and nodes, and writes changes. All methods raise ClientError.

    `cluster` is read once. It shows the editor's own writes only after `reload`.
    """

    def __init__(self, cib: CibSource) -> None:
        self.cib = cib
        self._given: bytes | None = None

    @cached_property
    def cluster(self) -> Cluster:
        with ClientError.wrapping(CibError, Exit.DATA_ERROR):
            return view_of(self._given or self.cib.read(), int(time.time()))

    def reload(self, cib: bytes | None = None) -> Editor:
        """Read the CIB again when it is next needed, or use the given one. Returns the editor."""
        self.__dict__.pop("cluster", None)
        self._given = cib
        return self

    def resource(self, name: str) -> Resource:
        """Return the resource of this name. For a cloned resource, that is its first instance."""
        found = self.cluster.find(name) or next(
            (each for each in with_members(self.cluster.resources) if each.xml_id == name), None
        )
        if found is None:
            raise unknown_name("resource", name, (each.xml_id for each in with_members(self.cluster.resources)))
        return found

    def whole_resource(self, name: str) -> Resource:
        """Like `resource`, but refuse a single instance of a clone, such as `db:0`: no constraint can name one."""
        resource = self.resource(name)
        if ":" in name and resource.top.is_clone:
            raise ClientError(Exit.INVALID_PARAMETER, f"{name} is an instance of a clone: ", f"name {resource.top.id}")
        return resource

    def node(self, name: str) -> str:
        """Return the node's name as the CIB spells it."""
        node = self.cluster.node(name)
        if node is None:
            raise unknown_name("node", name, (each.name for each in self.cluster.nodes))
        return node.name

    def unused_id(self, *parts: str) -> str:
        """Derive a valid id that the configuration does not have yet: different names can derive the same one."""
        configuration = self.cluster.document.root.find("configuration")
        used = {each.get("id") for each in configuration.iter("*")} if configuration is not None else set()
        base = derive_id(*parts)
        candidates = chain([base], (f"{base}-{number}" for number in count(1)))
        return next(each for each in candidates if each not in used)

    def write(self, operation: Operation, xml: str, *, scope: str = "", xpath: str = "") -> None:
        """Change the CIB. A "modify" creates what is missing."""
        write_or_fail(self.cib, operation, scope=scope, xpath=xpath, xml=xml)


def with_members(resources: Iterable[Resource]) -> Iterator[Resource]:
    """Yield each resource, and after it all that it contains."""
    for resource in resources:
        yield resource
        yield from with_members(resource.children)
