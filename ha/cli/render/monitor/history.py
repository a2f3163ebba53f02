# SPDX-License-Identifier: GPL-2.0-or-later
"""The operation history of a node, as crm_mon shows it in text and XML."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element, children
from ha.cib.language.scores import INFINITY
from ha.cib.language.values import integer
from ha.cli.render.status_text import EVERYTHING, Style
from ha.pe.core.status.failcounts import fail_count
from ha.pe.core.status.history_facts import masks_probe_failure
from ha.pe.model.cluster import Cluster, FailedOperation
from ha.pe.model.node import Node
from ha.pe.model.resource import Resource


class ResourceHistory:
    """`operations` are those worth showing, in order of their calls. `resource` is None for one no longer known.

    `last_failure` is in seconds since the epoch, 0 for none.
    """

    __slots__ = ("fail_count", "id", "last_failure", "operations", "resource")

    def __init__(
        self, id: str, resource: Resource | None, operations: tuple[Element, ...], fail_count: int, last_failure: int
    ) -> None:
        self.id = id
        self.resource = resource
        self.operations = operations
        self.fail_count = fail_count
        self.last_failure = last_failure

    @property
    def orphan(self) -> bool:
        return self.resource is None

    @property
    def migration_threshold(self) -> int:
        return self.resource.ban_after_failures if self.resource else INFINITY


def states_online(cluster: Cluster) -> Iterator[tuple[Node, Element]]:
    """The states of the nodes that are online."""
    status = cluster.document.section("status")
    for state in children(status, "node_state") if status is not None else ():
        node = cluster.node_by_id(state.get("id"))
        if node is not None and node.online:
            yield node, state


def histories(cluster: Cluster, style: Style = EVERYTHING) -> Iterator[tuple[Node, list[ResourceHistory]]]:
    """Yield each online node that has a history and passes the style's filters, in the order of the status section."""
    for node, state in states_online(cluster):
        if not style.shows_node(node):
            continue
        entries = state.iterfind("lrm/lrm_resources/lrm_resource")
        wanted = (_history(cluster, node, entry) for entry in entries if _is_named(cluster, entry.get("id"), style))
        if found := [entry for entry in wanted if entry.operations or entry.fail_count]:
            yield node, found


def failed_histories(cluster: Cluster, style: Style = EVERYTHING) -> Iterator[tuple[Node, list[ResourceHistory]]]:
    """Like `histories`, for resources with a fail count."""
    for node, found in histories(cluster, style):
        if failed := [history for history in found if history.fail_count]:
            yield node, failed


def _is_named(cluster: Cluster, history_id: str | None, style: Style) -> bool:
    """Naming any instance of an anonymous clone, or any part of a bundle, selects the history of all of them."""
    if style.resources is None:
        return True
    named = cluster.named(history_id or "")
    return any(style.is_named(each.outermost if each.outermost.is_bundle else each) for each in named)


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
    """A notification is not, nor a probe that found nothing."""
    return operation.get("operation") != "notify" and not (
        is_probe(operation) and operation.get("rc-code") in ("7", "193")
    )


def is_probe(operation: Element) -> bool:
    return operation.get("operation") == "monitor" and (operation.get("interval") or "0") == "0"


def task_of(operation: Element) -> str:
    return "probe" if is_probe(operation) else str(operation.get("operation"))


def shown_failures(cluster: Cluster, style: Style = EVERYTHING) -> list[FailedOperation]:
    """A probe that found the agent unable to work on a node is no failure: the resource is shown as stopped there, with
    the reason."""
    return [
        failure
        for failure in cluster.failed
        if style.shows_node(failure.node)
        and _is_named(cluster, failure.resource_id, style)
        and not masks_probe_failure(failure.element)
    ]
