# SPDX-License-Identifier: GPL-2.0-or-later
"""The standby that a roll or the stop of the whole cluster has set. Ending it by hand would harm that command."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from ha.attrd.model import STOPPING
from ha.cib.language.node_names import node_key
from ha.cib.language.values import is_true
from ha.client.errors import ClientError
from ha.client.forecast.record import SUSPENDED
from ha.client.problems import Problem
from ha.client.source.roll_record import ATTRIBUTE, newest_record
from ha.client.status.model import Finding
from ha.pe.model.cluster import Cluster

_TRANSIENT_STANDBY = "transient_attributes/instance_attributes/nvpair[@name='standby']"


def with_own_standbys(cluster: Cluster, findings: list[Finding]) -> list[Finding]:
    """Return the findings, with a remedy that leaves such a standby to its command."""
    remedies = dict(_remedies(cluster))

    def corrected(found: Problem) -> Problem:
        remedy = remedies.get(node_key(found.subjects[0])) if found.code in ("node-standby", SUSPENDED) else None
        return replace(found, remedy=remedy) if remedy else found

    return [corrected(each) if isinstance(each, Problem) else each for each in findings] if remedies else findings


def nodes_in_stop_standby(cluster: Cluster) -> Iterator[str]:
    """Yield the names of the nodes that `ha cluster stop --all` has put into standby."""
    for state in cluster.document.root.iterfind("status/node_state"):
        node = cluster.node(state.get("uname"))
        if node is not None and STOPPING in node.attributes and state.find(_TRANSIENT_STANDBY) is not None:
            yield node.name


def has_transient_standby(cluster: Cluster, name: str) -> bool:
    """Return True if the node is in a standby that ends when it leaves the cluster."""
    states = (each for each in cluster.document.root.iterfind("status/node_state") if each.get("uname") == name)
    return any(is_true(pair.get("value")) for state in states for pair in state.iterfind(_TRANSIENT_STANDBY))


def _remedies(cluster: Cluster) -> Iterator[tuple[str, str]]:
    try:
        record = newest_record(node.attributes.get(ATTRIBUTE) for node in cluster.nodes if node.online)
    except ClientError:
        record = None  # `roll_problems` reports that
    if record is not None and record.current is not None and record.current.ends_standby:
        yield node_key(record.current.node), "the roll has set the standby, and ends it when the node is done"
    for name in nodes_in_stop_standby(cluster):
        yield node_key(name), "wait until the cluster is stopped; if that was interrupted, run it again"
