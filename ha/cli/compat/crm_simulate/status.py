# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's status before and after a simulation, in crm_mon's text and XML formats."""

from __future__ import annotations

from collections.abc import Iterator

from lxml.etree import _Element as Element

from ha.cli.compat.crm_simulate.options import Shown
from ha.cli.render.monitor import text_report, xml_report, xml_resources
from ha.cli.render.monitor.history import shown_failures
from ha.cli.render.status_text import status_lines
from ha.client.source.operation_history import states_online
from ha.pe.model.cluster import Cluster


def lines(cluster: Cluster, shown: Shown, *, pending: bool) -> Iterator[str]:
    """Yield the status as text. With `pending`, operations in flight show as states such as "Starting"."""
    yield from status_lines(cluster, pending=pending)
    if shown.attributes and (attributes := list(text_report.attribute_lines(cluster))):
        yield ""
        yield from _as_list(iter(attributes))
    if shown.failcounts and _has_history(cluster):
        yield ""
        yield from _as_list(text_report.failcount_lines(cluster))
    if shown.failcounts and (failures := shown_failures(cluster)):
        yield ""
        yield "* Failed Resource Actions:"
        yield from (f"  * {text_report.failure_detail(failure)}" for failure in failures)


def append(parent: Element, cluster: Cluster, shown: Shown) -> None:
    """Append the status as XML elements to `parent`."""
    xml_report.append_nodes(parent, cluster)
    xml_resources.append_resources(parent, cluster)
    if shown.attributes:
        xml_report.append_node_attributes(parent, cluster)
    if shown.failcounts:
        if _has_history(cluster):
            xml_report.append_failcounts(parent, cluster)
        xml_report.append_failures(parent, cluster)


def _has_history(cluster: Cluster) -> bool:
    return any(True for _ in states_online(cluster))


def _as_list(section: Iterator[str]) -> Iterator[str]:
    """Yield a crm_mon section with a bullet before its title, so that it nests in an outer list."""
    yield f"* {next(section)}"
    yield from section
