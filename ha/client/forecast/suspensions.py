# SPDX-License-Identifier: GPL-2.0-or-later
"""Suspensions: the settings with which an operator takes a node or a resource out of service for a while."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal, NamedTuple

from lxml.etree import _Element as Element

from ha.cib.language.options import ClusterOptions
from ha.cib.language.values import is_true
from ha.pe.model.cluster import Cluster
from ha.pe.view import standby_remedy

NODE_ATTRIBUTES = ("standby", "maintenance")


class Suspension(NamedTuple):
    """One such setting."""

    kind: Literal["cluster", "standby", "maintenance", "ban", "unmanaged"]
    text: str
    """A clause, such as "n2 is in standby"."""
    remedy: str
    node: str = ""
    resource: str = ""

    @property
    def subject(self) -> str:
        """The subject of its warning."""
        setting = ClusterOptions.maintenance_mode.name if self.kind == "cluster" else "resource-defaults"
        return self.resource or self.node or setting


def suspensions_of(cluster: Cluster) -> Iterator[Suspension]:
    """Yield the suspensions in effect."""
    if cluster.in_maintenance:
        yield Suspension("cluster", "the cluster is in maintenance mode", "ha option unset maintenance-mode")
    for node in cluster.nodes:
        name = node.name
        if is_true(node.attributes.get("standby")):
            yield Suspension("standby", f"{name} is in standby", standby_remedy(node), name)
        if is_true(node.attributes.get("maintenance")):
            yield Suspension("maintenance", f"{name} is in maintenance", f"ha node maintenance {name} --off", name)
    for ban in bans_in(cluster.document.root):
        name = ban.get("rsc", "")
        place = ban.get("node") or next((each.get("value", "") for each in ban.iter("expression")), "")
        yield Suspension("ban", f"{name} is banned from {place}", f"ha resource clear {name}", place, name)
    for pair in unmanaging_pairs_in(cluster.document.root):
        key, holder = pair.get("name"), list(pair.iterancestors())[1]
        if holder.tag == "rsc_defaults":
            remedy = f"crm_attribute --type rsc_defaults --name {key} --delete"
            yield Suspension("unmanaged", f"{key} is set in the resource defaults", remedy)
        else:
            name = holder.get("id", "")
            remedy = f"ha resource set {name} --meta {key}={'false' if key == 'maintenance' else 'true'}"
            yield Suspension("unmanaged", f"{name} is not managed", remedy, resource=name)


def bans_in(cib: Element) -> list[Element]:
    """Return the constraints that a ban or a move by command has made to keep a resource off a node."""
    locations = cib.iterfind("configuration/constraints/rsc_location")
    return [each for each in locations if each.get("id", "").startswith("cli-ban-")]


def unmanaging_pairs_in(cib: Element) -> list[Element]:
    """Return the meta-attributes that make resources unmanaged."""
    pairs = cib.iterfind("configuration//meta_attributes/nvpair")
    return [
        each for each in pairs
        if (each.get("name"), is_true(each.get("value"))) in (("is-managed", False), ("maintenance", True))
    ]  # fmt: skip
