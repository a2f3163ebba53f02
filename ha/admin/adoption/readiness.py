# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides from the cluster's status and its plan whether a move disturbs a service."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from lxml.etree import _Element as Element

from ha.admin.adoption.model import Record
from ha.admin.kit.cib_text import absent_nodes
from ha.cib.language.node_names import node_key
from ha.client.plan.model import Step, configured_name
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.view import disabled, primitives


def cluster_nodes(cluster: Cluster) -> tuple[str, ...]:
    return tuple(sorted({node_key(node.name) for node in cluster.nodes if not node.is_remote_kind}))


def connections(cluster: Cluster) -> tuple[str, ...]:
    """Return the ids of the connection resources that run."""
    return tuple(each.id for each in primitives(cluster.resources) if each.is_remote_connection and each.active)


def missing_connections(cluster: Cluster, record: Record) -> list[str]:
    """Return the connection resources that ran before the move, are still enabled, and do not run."""
    former = (each for each in primitives(cluster.resources) if each.id in record.connections)
    return [each.id for each in former if not each.active and not disabled(each)]


def running_services(cluster: Cluster) -> dict[str, tuple[str, ...]]:
    """Return the primitives on each node that keep running without a manager."""
    found: dict[str, set[str]] = {}
    for each in primitives(cluster.resources):
        for node in () if _ends_with_manager(each) or each.removed else each.active:
            found.setdefault(node_key(node.name), set()).add(each.xml_id)
    return {node: tuple(sorted(names)) for node, names in found.items()}


def missing_services(cluster: Cluster, record: Record) -> list[str]:
    """Return the enabled primitives that ran before the move, and that the probes have found on no node."""
    before = {name for names in record.running.values() for name in names}
    now = {name for names in running_services(cluster).values() for name in names}
    return sorted((before - now) & {each.xml_id for each in primitives(cluster.resources) if not disabled(each)})


def disturbances(cluster: Cluster, plan: Iterable[Step]) -> list[Step]:
    """Return the steps that change the state of a node or resource, except starts of fence devices and connections."""
    harmless = {each.xml_id for each in primitives(cluster.resources) if _ends_with_manager(each)}
    changes = (step for step in plan if not step.is_minor)
    return [step for step in changes if step.operation != "start" or configured_name(step.resource) not in harmless]


def unprobed_nodes(cib: Element, cluster: Cluster, plan: Iterable[Step]) -> list[str]:
    """Return the online nodes on which a probe is due or still runs."""
    nodes = {step.node for step in plan if step.is_probe}
    pending = ".//lrm_rsc_op[@op-status='-1'][@operation='monitor'][@interval='0']"
    nodes.update(each.get("uname", "") for each in cib.iterfind("status/node_state") if each.find(pending) is not None)
    return sorted(nodes.difference(absent_nodes(cluster, nodes)))


def described(steps: Collection[Step]) -> list[str]:
    """Return the steps as words, such as `stop web on n1` and `fence n2`."""
    texts = (f"{each.operation} {each.resource}{' on ' * bool(each.resource)}{each.node}" for each in steps)
    return list(dict.fromkeys(texts))


def _ends_with_manager(primitive: Resource) -> bool:
    return primitive.fence_device or primitive.is_remote_connection
