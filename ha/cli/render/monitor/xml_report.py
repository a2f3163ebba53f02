# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's status as XML, in the elements and attributes that pcs, crmsh, Hawk and the exporter read."""

from __future__ import annotations

from collections.abc import Callable

from lxml import etree
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha import __version__
from ha.cib.language.element import Element as CibElement
from ha.cib.language.options import ClusterOptions
from ha.cib.language.values import integer
from ha.cib.language.xml_text import yes_no
from ha.cli.render.api_form import Addition, ApiForm, installed_form
from ha.cli.render.monitor.bans import bans_of, read_shown_constraints
from ha.cli.render.monitor.connectivity import expected_values
from ha.cli.render.monitor.fences import Fences
from ha.cli.render.monitor.history import failed_histories, histories, shown_failures, task_of
from ha.cli.render.monitor.sections import SUMMARY, Sections
from ha.cli.render.monitor.text_report import has_mixed_versions, reported_policy, reports_quorum
from ha.cli.render.monitor.xml_resources import append_resource, append_resources, append_unless_filtered_out
from ha.cli.render.operation_words import rc_in_xml, status_words
from ha.cli.render.status_style import EVERYTHING, Style
from ha.cli.render.status_text import feature_set, resource_counts
from ha.cli.render.ticket_xml import NOT_LISTED
from ha.client.source.operation_history import ResourceHistory
from ha.pe.core.placement.health import health_grade
from ha.pe.model.cluster import Cluster, Node
from ha.pe.view import is_in_maintenance, is_in_standby, is_joining, is_shown, is_there, iso_moment, moment


def report(parent: Element, cluster: Cluster, sections: Sections, fences: Fences, origin: str = "") -> None:
    """Append the XML elements of the selected sections to `parent`.

    `origin` is the node whose running cluster is shown, or "" for a file.
    """
    read_shown_constraints(cluster, sections)
    style, by_node = sections.style, sections.group_by_node
    parts: dict[str, Callable[[], None]] = {
        "nodes": lambda: append_nodes(parent, cluster, style, with_resources=by_node),
        "resources": lambda: append_resources(parent, cluster, style, only_inactive=by_node),
        "attributes": lambda: append_node_attributes(parent, cluster, style),
        "operations": lambda: _history(parent, cluster, style),
        "failcounts": lambda: None if "operations" in sections.parts else append_failcounts(parent, cluster, style),
        "failures": lambda: append_failures(parent, cluster, style),
        "fencing": lambda: fences.append_to(parent, sections.parts),
        "tickets": lambda: _tickets(parent, cluster),
        "bans": lambda: _bans(parent, cluster, sections),
    }
    if sections.parts & (SUMMARY - {"maint-mode"} | {"options"}):
        _summary(parent, cluster, sections.parts, origin)
    for name, append in parts.items():
        if name in sections.parts or name == "fencing":
            append()


def legacy(result: Element) -> str:
    """Return the document of --as-xml: the children of `result` under <crm_mon>."""
    root = etree.Element("crm_mon", version=__version__)
    root.extend(list(result))
    return etree.tostring(root, encoding="unicode", pretty_print=True)


# Summary -------------------------------------------------------------------------------------------------------------


def _summary(parent: Element, cluster: Cluster, parts: frozenset[str], origin: str) -> None:
    """Append <summary>, with the children whose section is in `parts`."""
    root, form = cluster.document.root, installed_form()
    stack = {"type": cluster.options.given(ClusterOptions.cluster_infrastructure) or "unknown"}
    if origin and form.has(Addition.DAEMON_STATE):
        node = cluster.node(origin)
        stack["pacemakerd-state"] = "shutting_down" if node is not None and node.shutdown else "running"
    updated = {"time": moment(cluster.now)} | ({"origin": origin} if origin and form.has(Addition.ORIGIN) else {})
    summary = etree.SubElement(parent, "summary")
    changed = {"time": "cib-last-written", "user": "update-user", "client": "update-client", "origin": "update-origin"}
    counts = zip(("number", "disabled", "blocked"), map(str, resource_counts(cluster)), strict=True)
    for part, tag, attributes in (
        ("stack", "stack", stack),
        ("dc", "current_dc", _dc(cluster)),
        ("times", "last_update", updated),
        ("times", "last_change", {name: str(root.get(source) or "") for name, source in changed.items()}),
        ("counts", "nodes_configured", {"number": str(len(cluster.nodes))}),
        ("counts", "resources_configured", dict(counts)),
        ("options", "cluster_options", _options(cluster, form)),
    ):
        if part in parts:
            etree.SubElement(summary, tag, attributes)


def _dc(cluster: Cluster) -> dict[str, str]:
    if cluster.dc is None:
        return {"present": "false"}
    return {
        "present": "true",
        "version": cluster.options.given(ClusterOptions.dc_version) or "",
        "name": cluster.dc.name,
        "id": cluster.dc.id,
        "with_quorum": yes_no(reports_quorum(cluster)),
        "mixed_version": yes_no(has_mixed_versions(cluster)),
    }


def _options(cluster: Cluster, form: ApiForm) -> dict[str, str]:
    policy = reported_policy(cluster)
    shown = {
        "stonith-enabled": yes_no(cluster.fencing_enabled),
        "symmetric-cluster": yes_no(cluster.symmetric),
        "no-quorum-policy": "suicide" if policy == "fence" and not form.is_pacemaker_3 else policy,
        "maintenance-mode": yes_no(cluster.in_maintenance),
        "stop-all-resources": yes_no(cluster.stop_all),
        "stonith-timeout-ms": str(cluster.options.fencing_timeout_ms),
        "priority-fencing-delay-ms": str(cluster.priority_fencing_ms),
    }
    if form.has(Addition.FENCING_NAMES):
        shown |= {"fencing-enabled": shown["stonith-enabled"], "fencing-timeout-ms": shown["stonith-timeout-ms"]}
    return shown


# Nodes ---------------------------------------------------------------------------------------------------------------


def append_nodes(parent: Element, cluster: Cluster, style: Style = EVERYTHING, *, with_resources: bool = False) -> None:
    listed, form = etree.SubElement(parent, "nodes"), installed_form()
    for node in filter(style.shows_node, cluster.nodes):
        element = _node(listed, cluster, node)
        for resource in filter(style.is_named, node.running if with_resources else ()):
            append_resource(element, resource, replace(style, description=True), form)


def _node(parent: Element, cluster: Cluster, node: Node) -> Element:
    has_features, grade = node.online and not node.is_remote_kind, health_grade(cluster, node)
    attributes = {
        "name": node.name,
        "id": node.id,
        "online": yes_no(is_there(node)),
        "standby": yes_no(is_in_standby(node)),
        "standby_onfail": yes_no(node.fail_standby),
        "maintenance": yes_no(is_in_maintenance(node)),
        "pending": yes_no(is_joining(node)),
        "unclean": yes_no(node.unclean),
        "health": "red" if grade < 0 else "yellow" if grade == 0 else "green",
        **({"feature_set": feature_set(node)} if has_features else {}),
        "shutdown": yes_no(node.shutdown),
        "expected_up": yes_no(node.expected_up),
        "is_dc": yes_no(node is cluster.dc),
        "resources_running": str(len(node.running)),
        "type": "remote" if node.is_remote_kind else "member",
    }
    if node.is_guest and node.remote is not None and node.remote.launcher is not None:
        attributes["id_as_resource"] = node.remote.launcher.id
    return etree.SubElement(parent, "node", attributes)


def append_node_attributes(parent: Element, cluster: Cluster, style: Style = EVERYTHING) -> None:
    listed = etree.Element("node_attributes")
    for node in filter(style.shows_node, cluster.nodes):
        shown = {k: v for k, v in sorted(node.attributes.items()) if is_shown(k)}
        if is_there(node) and shown:
            element = etree.SubElement(listed, "node", {"name": node.name})
            expected = expected_values(node)
            for name, value in shown.items():
                attribute = etree.SubElement(element, "attribute", {"name": name, "value": value})
                if name.lower() in expected:
                    attribute.set("expected", str(expected[name.lower()]))
    if len(listed):
        parent.append(listed)


# History -------------------------------------------------------------------------------------------------------------


def _history(parent: Element, cluster: Cluster, style: Style) -> None:
    listed, form = etree.Element("node_history"), installed_form()
    for node, found in histories(cluster, style):
        element = etree.SubElement(listed, "node", {"name": node.name})
        for history in found:
            entry = etree.SubElement(element, "resource_history", _history_attributes(history, form))
            for operation in history.operations:
                _operation(entry, operation, form)
    append_unless_filtered_out(parent, listed, style)


def append_failcounts(parent: Element, cluster: Cluster, style: Style = EVERYTHING) -> None:
    """Append <node_history> with the fail counts of failed resources, but without their operations."""
    listed, form = etree.SubElement(parent, "node_history"), installed_form()
    for node, found in failed_histories(cluster, style):
        element = etree.SubElement(listed, "node", {"name": node.name})
        for history in found:
            etree.SubElement(element, "resource_history", _history_attributes(history, form))


def _history_attributes(history: ResourceHistory, form: ApiForm) -> dict[str, str]:
    attributes = {
        "id": history.id,
        "orphan": yes_no(history.orphan),
        **({"removed": yes_no(history.orphan)} if form.has(Addition.REMOVED) else {}),
        "migration-threshold": str(history.migration_threshold),
    }
    if history.fail_count:
        attributes["fail-count"] = str(history.fail_count)
    if history.last_failure:
        attributes["last-failure"] = moment(history.last_failure)
    return attributes


def _operation(parent: Element, operation: CibElement, form: ApiForm) -> None:
    interval = operation.get("interval") or "0"
    rc = integer(operation.get("rc-code")) or 0
    attributes = {
        "call": str(operation.get("call-id") or "-1"),
        "task": task_of(operation),
        "rc": str(rc),
        "rc_text": rc_in_xml(rc, form),
    }
    if interval != "0":
        attributes["interval"] = f"{interval}ms"
    if operation.get("last-rc-change"):
        attributes["last-rc-change"] = moment(operation.get("last-rc-change"))
    for name in ("exec-time", "queue-time"):
        if operation.get(name) is not None:
            attributes[name] = f"{operation.get(name)}ms"
    etree.SubElement(parent, "operation_history", attributes)


def append_failures(parent: Element, cluster: Cluster, style: Style = EVERYTHING) -> None:
    failures = shown_failures(cluster, style)
    if not failures:
        return
    listed, form = etree.SubElement(parent, "failures"), installed_form()
    for failure in failures:
        operation = failure.element
        rc = integer(operation.get("rc-code")) or 0
        status = integer(operation.get("op-status")) or 0
        attributes = {
            "op_key": failure.key,
            "node": failure.node.name,
            "exitstatus": rc_in_xml(rc, form),
            "exitreason": str(operation.get("exit-reason", "none")),
            "exitcode": str(rc),
            "call": str(operation.get("call-id") or "-1"),
            "status": status_words(status, form),
        }
        if when := iso_moment(operation.get("last-rc-change")):
            attributes["last-rc-change"] = when
            for shown, name in (("queued", "queue-time"), ("exec", "exec-time"), ("interval", "interval")):
                # The schema requires all three attributes, with numeric values.
                attributes[shown] = str(max(0, integer(operation.get(name)) or 0))
            attributes["task"] = str(operation.get("operation"))
        etree.SubElement(listed, "failure", attributes)


# Tickets and bans ----------------------------------------------------------------------------------------------------


def _tickets(parent: Element, cluster: Cluster) -> None:
    if not cluster.tickets:
        return
    listed, form = etree.SubElement(parent, "tickets"), installed_form()
    for name, ticket in sorted(cluster.tickets.items()):
        attributes = {
            "id": name,
            "status": "granted" if ticket.granted else "revoked",
            "standby": yes_no(ticket.standby),
        }
        if ticket.last_granted > -1:
            attributes["last-granted"] = moment(ticket.last_granted)
        if form.has(Addition.TICKET_ATTRIBUTES):
            attributes |= {key: value for key, value in ticket.state.items() if key not in NOT_LISTED}
        etree.SubElement(listed, "ticket", attributes)


def _bans(parent: Element, cluster: Cluster, sections: Sections) -> None:
    found = list(bans_of(cluster, sections))
    if found:
        listed = etree.SubElement(parent, "bans")
        for ban in found:
            promoted = yes_no(ban.promoted_only)
            etree.SubElement(listed, "ban", {
                "id": ban.id, "resource": ban.resource, "node": ban.node.name, "weight": str(ban.weight),
                "promoted-only": promoted, "master_only": promoted,
            })  # fmt: skip
