# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out in advance whether this node, one of two, would keep its resources after the loss of its peer."""

from __future__ import annotations

import logging

from ha.cib.language.node_names import node_key
from ha.client.check.two_nodes import is_pair
from ha.client.errors import ClientError
from ha.client.fence_state.reading import status as fencing_status
from ha.crm.model.configuration import read_configuration
from ha.crm.model.two_nodes import keeps_resources
from ha.pe.model.cluster import Cluster
from ha.pe.model.commitments import read_commitments
from ha.root import Root

STONITHD_TIMEOUT_MS = 300

log = logging.getLogger(__name__)


def would_survive(root: Root, cluster: Cluster) -> bool:
    """Return True if the peer cannot take over while this node runs, and False if it can or that is unknown."""
    node, section = cluster.node(root.node_name()), cluster.document.root.find("configuration")
    if node is None or section is None or not is_pair(root, cluster):
        return False
    configuration = read_configuration(section, cluster.now)
    commitment = read_commitments(cluster.document.section("status")).get(node.id)
    ends_machine = configuration.stonith_enabled and _fencing_ends_machine(root, node_key(node.name))
    return keeps_resources(configuration, commitment, fencing_ends_machine=ends_machine)


def _fencing_ends_machine(root: Root, node: str) -> bool:
    try:
        reported = fencing_status(root, STONITHD_TIMEOUT_MS)
    except ClientError as error:
        log.info("health checks need the peer's confirmation, because stonithd has not answered: %s", error)
        return False
    return not reported.watchdogs.get(node) and any(each.ends_machine for each in reported.nodes if each.node == node)
