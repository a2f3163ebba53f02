# SPDX-License-Identifier: GPL-2.0-or-later
"""The operations and fail counts that the CIB's status section records for each online node."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from ha.cib.language.element import Element, children
from ha.cib.language.scores import INFINITY
from ha.cib.language.values import integer
from ha.pe.core.status.failcounts import fail_count
from ha.pe.model.cluster import Cluster, Node, Resource


class ResourceHistory(Struct):
    """The recorded operations and failures of one resource on one node."""

    id: str
    resource: Resource | None
    """None if the resource is no longer configured."""
    operations: tuple[Element, ...]
    """The operations that pass `worth_showing`, ordered by call id."""
    fail_count: int
    last_failure: int
    """Unix time in seconds, or 0 if there is no failure."""

    @property
    def orphan(self) -> bool:
        return self.resource is None

    @property
    def migration_threshold(self) -> int:
        return self.resource.ban_after_failures if self.resource else INFINITY


def states_online(cluster: Cluster) -> Iterator[tuple[Node, Element]]:
    """Yield each online node with its node_state element."""
    status = cluster.document.section("status")
    for state in children(status, "node_state") if status is not None else ():
        node = cluster.node_by_id(state.get("id"))
        if node is not None and node.online:
            yield node, state


def resource_entries(state: Element) -> Iterator[Element]:
    """Yield the lrm_resource elements of a node_state."""
    return state.iterfind("lrm/lrm_resources/lrm_resource")


def histories_of(cluster: Cluster, node: Node, entries: Iterator[Element]) -> list[ResourceHistory]:
    """Return the histories of those entries that have a fail count or an operation worth showing."""
    found = (_history(cluster, node, entry) for entry in entries)
    return [history for history in found if history.operations or history.fail_count]


def _history(cluster: Cluster, node: Node, entry: Element) -> ResourceHistory:
    shown = (operation for operation in children(entry, "lrm_rsc_op") if worth_showing(operation))
    resource = cluster.find(entry.get("id"))
    count, last_failure = fail_count(node, resource) if resource is not None else (0, 0)
    return ResourceHistory(
        id=resource.printable_id if resource is not None else str(entry.get("id")),
        resource=resource,
        operations=tuple(sorted(shown, key=lambda operation: integer(operation.get("call-id")) or 0)),
        fail_count=count,
        last_failure=last_failure,
    )


def worth_showing(operation: Element) -> bool:
    """Return True unless the operation is a notification, or a probe that is pending or found the resource stopped."""
    return operation.get("operation") != "notify" and not (
        is_probe(operation) and operation.get("rc-code") in ("7", "193")
    )


def is_probe(operation: Element) -> bool:
    return operation.get("operation") == "monitor" and (operation.get("interval") or "0") == "0"
