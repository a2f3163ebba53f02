# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that this node's DLM can have a lost node fenced. Source: dlm_controld(8)."""

from __future__ import annotations

import os
from collections.abc import Iterator

from ha.client.problems import Problem, warning
from ha.client.source.dlm import (
    CONF,
    PID_FILE,
    dlm_resources,
    fence_obstacle,
    own_program,
)
from ha.config.validation.dlm import FENCING_OPTIONS
from ha.lib.saved_text import ConfigError
from ha.pe.model.cluster import Cluster, Resource
from ha.root import Root

_DAEMON = "dlm_controld"


def dlm_findings(root: Root, cluster: Cluster) -> Iterator[Problem]:
    """Yield a warning if this node uses DLM, as a resource or outside the cluster, with an unusable fence program."""
    resources = [each for each in dlm_resources(cluster) if not each.removed]
    if not (resources or os.path.exists(root.path(PID_FILE))) or any(map(_has_fencing_options, resources)):
        return
    node = root.node_name()
    subjects = [resources[0].xml_id if resources else _DAEMON, node]
    try:
        obstacle = fence_obstacle(root)
    except ConfigError as failure:
        if os.geteuid() == 0 or not isinstance(failure.__cause__, PermissionError):
            yield warning("dlm", subjects, str(failure), "correct the file, which names DLM's fence program")
        return
    if obstacle:
        restart = "put the node into standby and back" if resources else f"restart {_DAEMON}"
        remedy = f"on {node}, write `fence_all {own_program()}` into {CONF}. Then {restart}"
        yield warning("dlm", subjects, obstacle, remedy)


def _has_fencing_options(resource: Resource) -> bool:
    arguments = resource.xml.iterfind("instance_attributes/nvpair[@name='args']")
    return any(FENCING_OPTIONS.search(each.get("value", "")) for each in arguments)
