# SPDX-License-Identifier: GPL-2.0-or-later
"""What a resource and its predecessors create on the node where they run. Pure functions.

A predecessor is an earlier member of its group, or a resource that it is ordered after or colocated with, also
indirectly. Few agents are known by name. Any other may create anything.
"""

from __future__ import annotations

import posixpath
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from msgspec import Struct

from ha.cib.language.required_links import ADDRESS_PARAMETERS
from ha.pe.core.configuration.operations import parameters
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.resource import with_descendants
from ha.pe.model.roles import Role
from ha.pe.view import primitives

_ADDRESSES = frozenset(ADDRESS_PARAMETERS)
_CREATE_NOTHING = frozenset({"Dummy", "MailTo", "SendArp", "ethmonitor", "ping", "pingd", "portblock"})
_ON_INTERFACES = _ADDRESSES | {"IPsrcaddr", "Route", "iface-bridge", "iface-macvlan", "iface-vlan"}
_ON_DEVICES = _ON_INTERFACES | {
    "Filesystem", "LVM", "LVM-activate", "Raid1", "ZFS", "crypt", "drbd", "iSCSILogicalUnit", "mdraid", "mpathpersist",
    "sfex", "sg_persist", "vdo-vol",
}  # fmt: skip
"""The agents that validate a device or an interface, which no control can hide."""
_GOING_DOWN = re.compile(r"_(stop|stopped|demote|demoted)_0$")


class Supplies(Struct, frozen=True):
    """What one node may lack only because the resource runs elsewhere."""

    mounts: tuple[str, ...] = ()
    paths: tuple[str, ...] = ()
    """Other files, folders and devices."""
    addresses: tuple[str, ...] = ()
    creators: tuple[str, ...] = ()
    """The predecessors that are not running there, and may create more than is listed here."""

    @property
    def has_any(self) -> bool:
        return bool(self.mounts or self.addresses or self.creators)


class Predecessors:
    """The predecessors in a view whose constraints have been read."""

    def __init__(self, cluster: Cluster) -> None:
        self._direct: dict[object, dict[object, None]] = defaultdict(dict)
        """By the id of a primitive, or by a pseudo-action, through which sets of resources may be ordered."""
        for first, then in _dependencies(cluster):
            for each in then:
                self._direct[each].update(dict.fromkeys(first))

    def of(self, name: str) -> list[str]:
        """Return the ids of a primitive's predecessors."""
        found: dict[object, None] = {name: None}
        pending: list[object] = [name]
        while pending:
            new = [each for each in self._direct.get(pending.pop(), ()) if each not in found]
            found.update(dict.fromkeys(new))
            pending += new
        return [each for each in found if isinstance(each, str) and each != name]


def _dependencies(cluster: Cluster) -> Iterator[tuple[Sequence[object], Sequence[object]]]:
    for group in (each for top in cluster.resources for each in with_descendants(top) if each.is_group):
        yield from (([first.xml_id], [then.xml_id]) for first, then in pairwise(group.children))
    for colocation in cluster.colocations:
        if colocation.score > 0:
            yield _ids(colocation.primary), _ids(colocation.dependent)
    for order in cluster.orderings:
        if not any(_GOING_DOWN.search(key or "") for key in (order.first_key, order.then_key)):
            first = _ids(order.first_resource) if order.first_resource else [order.first_action]
            yield first, _ids(order.then_resource) if order.then_resource else [order.then_action]


def _ids(resource: Resource) -> list[str]:
    return list(dict.fromkeys(each.xml_id for each in primitives([resource])))


def supplies_for(part: Resource, before: Sequence[Sequence[Resource]], node: Node) -> Supplies:
    """Return what a primitive may lack on a node. `before` has the instances of each of its predecessors."""
    mounts, addresses, creators = [mount_of(part, parameters(part, node))], [], []
    paths: list[str] = []
    for instances in before:
        first = instances[0]
        kind, values = first.xml.get("type"), parameters(first, node)
        if mount := mount_of(first, values):
            mounts.append(mount)
        elif kind in _CREATE_NOTHING or any(_is_complete_on(each, node) for each in instances):
            continue
        elif kind in _ADDRESSES:
            addresses.append((values.get("ip") or values.get("ipv6addr") or values.get("1") or "").partition("/")[0])
        else:
            creators.append(first.xml_id)
            paths += filter(None, map(_path, values.values()))
    return Supplies(*(tuple(dict.fromkeys(filter(None, each))) for each in (mounts, paths, addresses, creators)))


def validates_a_device(part: Resource) -> bool:
    return part.xml.get("type") in _ON_DEVICES


def validates_an_interface(part: Resource) -> bool:
    return part.xml.get("type") in _ON_INTERFACES


def _is_complete_on(instance: Resource, node: Node) -> bool:
    """Return True if the instance has created all that it can on this node."""
    return node in instance.active and (instance.orig_role is Role.PROMOTED or not instance.top.promotable)


def mount_of(part: Resource, values: Mapping[str, str]) -> str:
    kind = part.xml.get("type") or ""
    if kind == "Filesystem":
        return _path(values.get("directory") or values.get("2") or "")
    return point_of_mount_unit(kind) if kind.endswith(".mount") else ""


def point_of_mount_unit(name: str) -> str:
    """Return the mount point of a unit such as srv-data.mount. It is "" for the root."""
    escaped = "/" + name.removesuffix(".mount").replace("-", "/")  # systemd.unit(5), "String escaping"
    return _path(re.sub(r"\\x([0-7][0-9a-f])", lambda code: chr(int(code[1], 16)), escaped))


def _path(value: str) -> str:
    """Return a value as a normal absolute path, or "" if it is none or is the root."""
    return posixpath.normpath("/" + value.lstrip("/")).rstrip("/") if value.startswith("/") else ""
