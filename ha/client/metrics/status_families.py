# SPDX-License-Identifier: GPL-2.0-or-later
"""Lost nodes, missing instances and problems, as `ha status` judges them from the CIB."""

from __future__ import annotations

from collections.abc import Iterator
from typing import get_args

from ha.client.metrics.family import Family
from ha.client.status.model import Severity, Status


def families_of(status: Status) -> Iterator[Family]:
    """Yield the families that alert rules need in order to tell a fault from an operator's choice."""
    lost = Family("ha_node_lost", "Whether a node is missing and was not shut down cleanly.")
    for node in status.nodes:
        lost.add(node.lost, node=node.name)
    wanted = Family("ha_resource_instances_wanted", "How many instances should run; 0 if the operator stopped them.")
    running = Family("ha_resource_instances_running", "How many instances run on reachable nodes.")
    for resource in status.resources:
        wanted.add(resource.wanted, resource=resource.id)
        running.add(resource.running, resource=resource.id)
    problems = Family("ha_cluster_problems", "How many problems `ha status` finds in the CIB.")
    for severity in get_args(Severity):
        problems.add(sum(problem.severity == severity for problem in status.problems), severity=severity)
    yield from (lost, wanted, running, problems)
