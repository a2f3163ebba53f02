# SPDX-License-Identifier: GPL-2.0-or-later
"""Fence devices and levels. Functions that return a Proposal change nothing: see `ha.client.proposals`.

All functions raise ClientError.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping, Sequence

from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.language.node_names import is_same_node
from ha.cib.language.values import integer
from ha.client import changes, resources
from ha.client.editing.definitions import require_unused, with_added
from ha.client.editing.given_values import given
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Proposal, Proposer, proposes
from ha.client.source.names import unknown_name
from ha.pe.view import primitives
from ha.root import Root

_LEVELS = "configuration/fencing-topology/fencing-level"


class Level(Struct, frozen=True):
    """A fencing level. Levels are tried by rising `index` until one works. All devices of a level must succeed."""

    target: str
    """A node's name, `/PATTERN/` or `ATTRIBUTE=VALUE`."""
    index: int
    devices: tuple[str, ...]


@proposes
def add(
    root: Root, name: str, agent: str, parameters: Mapping[str, str], *, monitor: str | None = None,
    meta: Mapping[str, str] | None = None,
) -> Proposal:  # fmt: skip
    """Add a fence device."""
    proposer = Proposer(root)
    require_unused(proposer.before, name)
    device = given(agent=agent, params=dict(parameters), meta=dict(meta or {}), monitor=monitor)
    configuration = with_added(proposer.before, {"fencing": {"devices": {name: device}}}, proposer.catalog)
    return proposer.propose(configuration=configuration, check=True)


@proposes
def delete(root: Root, names: Sequence[str]) -> Proposal:
    """Delete fence devices, with the levels and constraints that name them."""
    _require_devices(Proposer(root), names)
    return resources.delete(root, names)


def levels(root: Root, target: str | None = None, index: int | None = None) -> list[Level]:
    """Return all fencing levels, or those of one target or index, sorted by target and index."""
    found = [
        Level(_target(each), integer(each.get("index")) or 0, tuple(each.get("devices", "").split(",")))
        for each in _levels_of(changes.current_cib(root), target, index)
    ]
    return sorted(found, key=lambda level: (level.target, level.index))


@proposes
def set_level(root: Root, node: str, index: int, devices: Sequence[str]) -> Proposal:
    """Make these devices a node's level `index`, in place of the ones that it had."""
    proposer = Proposer(root)
    node = proposer.editor.node(node)
    _require_devices(proposer, devices)
    cib = copy.deepcopy(proposer.before)
    existing = _levels_of(cib, node, index)
    for each in existing:
        each.set("devices", ",".join(devices))
    if existing:
        return proposer.propose(configuration=cib.find("configuration"))
    level = {"target": node, "index": str(index), "devices": list(devices)}
    return proposer.propose(configuration=with_added(cib, {"fencing": {"levels": [level]}}, proposer.catalog))


@proposes
def delete_levels(root: Root, target: str, index: int | None = None) -> Proposal:
    """Delete one level of a target, or all of them. The target is written as `levels` returns it."""
    proposer = Proposer(root)
    cib = copy.deepcopy(proposer.before)
    doomed = _levels_of(cib, target, index)
    if not doomed:
        which = "levels" if index is None else f"level {index}"
        raise ClientError(Exit.NO_SUCH_OBJECT, f"{target} has no fencing {which}", "see ha fencing level")
    for topology in cib.iterfind("configuration/fencing-topology"):
        topology[:] = [each for each in topology if each not in doomed]
    return proposer.propose(configuration=cib.find("configuration"))


def _levels_of(cib: Element, target: str | None, index: int | None) -> list[Element]:
    found = (each for each in cib.iterfind(_LEVELS) if target is None or is_same_node(_target(each), target))
    return [each for each in found if index in (None, integer(each.get("index")))]


def _target(level: Element) -> str:
    if pattern := level.get("target-pattern"):
        return f"/{pattern}/"
    return level.get("target") or f"{level.get('target-attribute')}={level.get('target-value')}"


def _require_devices(proposer: Proposer, names: Sequence[str]) -> None:
    known = [each.xml_id for each in primitives(proposer.editor.cluster.resources) if each.agent[1] == "stonith"]
    for name in names:
        if name not in known:
            raise unknown_name("fence device", name, known)
