# SPDX-License-Identifier: GPL-2.0-or-later
"""Variants of a cluster without one kind of obstacle. Rehearsing them shows why a service would stay down.

The scheduler's reasons are not enough for that. They name a node's standby even if the service is also banned there, so
that ending the standby would not help.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.drbd_bans import drbd_bans_in
from ha.cib.language.ids import derive_id
from ha.cib.language.options import ClusterOptions
from ha.cib.language.survivor import set_quorum
from ha.client.forecast.baseline import Baseline, configuration_of
from ha.client.forecast.convergence import ban
from ha.client.forecast.suspensions import NODE_ATTRIBUTES, bans_in, unmanaging_pairs_in
from ha.pe.core.status.failcounts import base_name
from ha.pe.model.cluster import Node
from ha.pe.model.relevant_attributes import resource_of
from ha.pe.simulate.edited_cib import EditedCib

_PERMANENT = "configuration/nodes/node/instance_attributes/nvpair"
_TRANSIENT = "status/node_state/transient_attributes/instance_attributes/nvpair"


def without_suspensions(baseline: Baseline) -> bytes:
    """Return the CIB without any standby, maintenance or ban by command."""
    cib = EditedCib(baseline.cib)
    attributes = (*cib.root.iterfind(_PERMANENT), *cib.root.iterfind(_TRANSIENT))
    _remove(each for each in attributes if each.get("name") in NODE_ATTRIBUTES)
    _remove((*bans_in(cib.root), *unmanaging_pairs_in(cib.root)))
    _unset(cib, ClusterOptions.maintenance_mode.name)
    _forget_scores(cib, {(each.resource, node) for each in baseline.resources for node in each.nodes})
    return cib.text()


def with_nodes(baseline: Baseline, offline: Iterable[Node]) -> bytes:
    """Return the CIB in which these cluster nodes and remote nodes have started again."""
    cib = EditedCib(baseline.cib)
    for node in offline:
        if node.is_remote_kind:
            _reconnect(cib, node.name)
        else:
            cib.set_node(node.name, up=True)
            cib.forget_node(node.name)
    _forget_scores(cib, {(each.resource, node) for each in baseline.resources for node in each.nodes})
    return cib.text()


def by_configuration(baseline: Baseline, lost: str) -> bytes:
    """Return a CIB in which the node is gone, and only the configured places restrict where resources run.

    It starts from nothing, so nothing has failed. It has quorum and unlimited capacity, resources need not stay apart,
    DRBD bans no node, and no rule depends on an attribute that an agent sets. What does not run in it is bound to the
    lost node.
    """
    cib = EditedCib(baseline.cib)
    ignore_rules_on(cib, {each.get("name", "") for each in cib.root.iterfind(_TRANSIENT)})
    _remove((*cib.status.findall("node_state"), *drbd_bans_in(cib.root)))
    for name in baseline.nodes:
        cib.set_node(name, up=name != lost)
    if lost in baseline.remote_nodes:
        ban(cib, lost, baseline.nodes)
    set_quorum(cib.root, True)
    _forget_scores(cib, ())
    _unset(cib, ClusterOptions.placement_strategy.name)
    _unset(cib, ClusterOptions.startup_fencing.name)
    cib.set_option(ClusterOptions.startup_fencing.name, "false")
    configuration = configuration_of(cib)
    _remove(configuration.findall(".//meta_attributes/nvpair[@name='clone-min']"))
    _remove(each for each in configuration.findall("constraints/rsc_colocation") if _is_negative(each))
    return cib.text()


def _reconnect(cib: EditedCib, name: str) -> None:
    """Enable the connection to a remote node, and forget its failures."""
    connections = (each for each in configuration_of(cib).iter("primitive") if each.get("id") == name)
    _remove(pair for each in connections for pair in each.findall("meta_attributes/nvpair[@name='target-role']"))
    _remove(each for each in cib.status.iter("lrm_resource") if each.get("id") == name)
    _remove(each for each in cib.root.iterfind(_TRANSIENT) if resource_of(each.get("name", "")) == name)


def _forget_scores(cib: EditedCib, running: Collection[tuple[str, str]]) -> None:
    """Remove the promotion scores, except where the primitive is running. An agent sets a new one when it starts."""
    for pair in (*cib.root.iterfind(_PERMANENT), *cib.root.iterfind(_TRANSIENT)):
        name, node = pair.get("name", ""), next(pair.iterancestors("node", "node_state")).get("uname", "")
        if name.startswith(("master-", "promotion-")) and (base_name(resource_of(name) or ""), node) not in running:
            _remove([pair])


def ignore_rules_on(cib: EditedCib, attributes: Collection[str]) -> None:
    """Let the location rules that read one of these attributes ban no node, and allow all that they could."""
    for rule in cib.root.findall("configuration/constraints/rsc_location/rule"):
        read = [rule.get("score-attribute"), *(each.get("attribute") for each in rule.iter("expression"))]
        if any(name in attributes for name in read):
            operation = "not_defined" if _is_negative(rule) else "defined"
            rule[:] = []
            rule.attrib.pop("score-attribute", "")
            rule.set("score", "0")
            etree.SubElement(
                rule, "expression", id=derive_id(rule.get("id", ""), "any"), attribute="#uname", operation=operation
            )


def _is_negative(element: Element) -> bool:
    return any(each.get("score", "").startswith("-") for each in (element, *element.iterchildren("resource_set")))


def _unset(cib: EditedCib, option: str) -> None:
    _remove(configuration_of(cib).findall(f"crm_config/cluster_property_set/nvpair[@name='{option}']"))


def _remove(elements: Iterable[Element]) -> None:
    for element in list(elements):
        parent = element.getparent()
        assert parent is not None
        parent.remove(element)
