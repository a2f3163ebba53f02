# SPDX-License-Identifier: GPL-2.0-or-later
"""Changes by which a service passes from one definition to another, such as a rename.

Problem. An agent knows its service by its parameters, not by the resource's name. If one write deletes `fs` and adds
`data`, the probe of `data` finds the file system that `fs` is about to unmount. The cluster then takes `data` for
running, and never starts it. Two resources that swap their parameters start each other's service before it has stopped.

Rule. Such a change takes two writes. The first keeps the old definitions and disables the resources that give up a
service, so that they stop with their own parameters and in their own order. The second is the change.
"""

from __future__ import annotations

import copy
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.client.editing.references import delete_with_references
from ha.client.plan import deletion
from ha.pe import view
from ha.pe.core.configuration.operations import parameters
from ha.pe.model.cluster import Cluster, Resource

OVERRIDE_SUFFIX = "-held-for-change"
"""Ends the id of each override, which is a set of meta attributes that the first write adds."""


class Service(NamedTuple):
    """What a primitive or a bundle runs, and where."""

    agent: tuple[object, ...]
    """The agent, with what else decides how it is called: the bundle around it, and unique instance numbers."""
    parameters: dict[str, str]
    is_cloned: bool
    is_promotable: bool
    nodes: tuple[str, ...]
    is_enabled: bool


def unit_of(instance: Resource) -> str:
    """Return the configured name of a primitive. A part that a bundle defines by itself has the bundle's name."""
    is_implicit = instance.is_bundled and not instance.top.is_clone
    return instance.outermost.id if is_implicit else instance.xml_id


def keeps_definitions(before: Element, after: Element) -> bool:
    """Return True if every resource of `before` is in `after`, unchanged. No service changes hands then."""
    old, new = (
        {etree.tostring(each, with_tail=False) for each in cib.iterfind("configuration/resources/*")}
        for cib in (before, after)
    )
    return old <= new


def services(cluster: Cluster) -> dict[str, Service]:
    """Return the service of each configured resource. A fence device has none, and must stay usable."""
    found: dict[str, Service] = {}
    for instance in view.primitives(cluster.resources):
        if instance.removed or instance.fence_device:
            continue
        name, top = unit_of(instance), instance.top
        nodes = tuple(node.name for node in instance.active if view.is_there(node))
        if name in found:
            found[name] = found[name]._replace(nodes=found[name].nodes + nodes)
            continue
        bundle = instance.outermost.id if instance.is_bundled else ""
        agent = ("bundle",) if name == bundle else (*instance.agent, bundle, top.is_clone and top.unique)
        values = {} if name == bundle else parameters(instance, None)
        found[name] = Service(agent, values, top.is_clone, top.promotable, nodes, not view.disabled(instance))
    return found


def leaving(old: dict[str, Service], new: dict[str, Service], stopped: Collection[str]) -> list[str]:
    """Return the resources that must have stopped before the change is written.

    `stopped` names those that the change would stop or restart anyway. An enabled resource counts although it does not
    run, because the cluster may be about to start it.
    """
    arriving = {name: now for name, now in new.items() if name not in old or _differs(old[name], now)}
    has_new_kind = any(name not in old or old[name].agent != now.agent for name, now in arriving.items())

    def must_stop(name: str, was: Service) -> bool:
        now = new.get(name)
        if now is None and has_new_kind:
            return True  # nothing shows that IPaddr and IPaddr2, or nginx and systemd:nginx, run the same service
        if now is not None:
            if was.agent != now.agent or (was.is_promotable and not now.is_promotable):
                return bool(was.nodes)
            if was.is_cloned and not now.is_cloned and len(was.nodes) > 1:
                return True
            if name not in stopped and (was.nodes or name not in arriving):
                return False
        others = ((old.get(other), each) for other, each in arriving.items() if other != name)
        return any(_takes_over(was, now, *other) for other in others)

    return [name for name, was in old.items() if (was.nodes or was.is_enabled) and must_stop(name, was)]


def _differs(was: Service, now: Service) -> bool:
    return (was.agent, was.parameters) != (now.agent, now.parameters)


def _takes_over(was: Service, now: Service | None, other_was: Service | None, other: Service) -> bool:
    """Return True if another resource gets the old definition of this one, or a value that this one gives up."""
    given_up, gained = _values(was) - _values(now), _values(other) - _values(other_was)
    return not _differs(was, other) or not given_up.isdisjoint(gained)


def _values(service: Service | None) -> set[str]:
    return set() if service is None else set(service.parameters.values())


def with_disabled(
    before: Element, names: Collection[str], *, alone: Collection[str] = (), sticky: Iterable[str] = ()
) -> Element:
    """Return a copy of the CIB in which the resources `names` are disabled.

    Those in `alone` are to be deleted, and are taken out of their groups and constraints, so that what depended on them
    runs on. Those in `sticky` stay on their nodes.
    """
    cib = without(before, alone)
    if alone:
        deletion.keep_disabled(before, cib, set(alone))
    settings = dict.fromkeys(sticky, ("resource-stickiness", "INFINITY"))
    settings |= {name: ("target-role", "Stopped") for name in names if name not in alone}
    _remove_overrides(cib, settings)
    for element in list(_units(cib)):
        if (name := element.get("id", "")) in settings:
            key, value = settings[name]
            override = etree.Element("meta_attributes", id=name + OVERRIDE_SUFFIX, score="INFINITY")
            etree.SubElement(override, "nvpair", id=f"{name}{OVERRIDE_SUFFIX}-{key}", name=key, value=value)
            element.insert(0, override)
    return cib


def without(cib: Element, names: Collection[str]) -> Element:
    """Return a copy of the CIB without these resources and what refers to them."""
    reduced = copy.deepcopy(cib)
    for configuration in reduced.iterchildren("configuration"):
        delete_with_references(configuration, "resources", names)
    return reduced


def without_overrides(cib: Element) -> Element:
    """Return the CIB without the overrides that an interrupted change has left. `cib` itself is not changed."""
    if not any(_overrides(cib)):
        return cib
    cib = copy.deepcopy(cib)
    _remove_overrides(cib, {unit.get("id", "") for unit, _ in _overrides(cib)})
    return cib


def _units(cib: Element) -> Iterator[Element]:
    return (each for part in cib.iterfind("configuration/resources") for each in part.iter("primitive", "bundle"))


def _overrides(cib: Element) -> Iterator[tuple[Element, Element]]:
    for unit in _units(cib):
        for each in unit.iterchildren("meta_attributes"):
            if each.get("id", "").endswith(OVERRIDE_SUFFIX):
                yield unit, each


def _remove_overrides(cib: Element, names: Collection[str]) -> None:
    for unit, override in list(_overrides(cib)):
        if unit.get("id") in names:
            unit.remove(override)
