# SPDX-License-Identifier: GPL-2.0-or-later
"""The operation history of a node, as crm_mon shows it in text and XML."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element
from ha.cli.render.status_style import EVERYTHING, Style
from ha.client.source.operation_history import ResourceHistory, histories_of, is_probe, resource_entries, states_online
from ha.pe.core.status.history_facts import masks_probe_failure
from ha.pe.model.cluster import Cluster, FailedOperation, Node


def histories(cluster: Cluster, style: Style = EVERYTHING) -> Iterator[tuple[Node, list[ResourceHistory]]]:
    """Yield each online node that has a history and passes the style's filters, in the order of the status section."""
    for node, state in states_online(cluster):
        if not style.shows_node(node):
            continue
        named = (entry for entry in resource_entries(state) if _is_named(cluster, entry.get("id"), style))
        if found := histories_of(cluster, node, named):
            yield node, found


def failed_histories(cluster: Cluster, style: Style = EVERYTHING) -> Iterator[tuple[Node, list[ResourceHistory]]]:
    """Yield each online node with the histories of those of its resources that have a fail count."""
    for node, found in histories(cluster, style):
        if failed := [history for history in found if history.fail_count]:
            yield node, failed


def _is_named(cluster: Cluster, history_id: str | None, style: Style) -> bool:
    """Return True if a resource's history passes the style's resource filter.

    Naming any instance of an anonymous clone, or any part of a bundle, selects the history of all of them.
    """
    if style.resources is None:
        return True
    named = cluster.named(history_id or "")
    return any(style.is_named(each.outermost if each.outermost.is_bundle else each) for each in named)


def task_of(operation: Element) -> str:
    return "probe" if is_probe(operation) else str(operation.get("operation"))


def shown_failures(cluster: Cluster, style: Style = EVERYTHING) -> list[FailedOperation]:
    """Return the failed operations that pass the style's filters.

    A probe that found the agent unusable on a node is left out. The resource is shown as stopped there, with the
    reason.
    """
    return [
        failure
        for failure in cluster.failed
        if style.shows_node(failure.node)
        and _is_named(cluster, failure.resource_id, style)
        and not masks_probe_failure(failure.element)
    ]
