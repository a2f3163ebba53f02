# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's status as XML, in the elements and attributes that pcs, crmsh, Hawk and the exporter read."""

from __future__ import annotations

from collections.abc import Callable

from lxml import etree
from lxml.etree import _Element as Element

from ha import __version__
from ha.cib.language.element import Element as CibElement
from ha.cib.language.options import ClusterOptions
from ha.cib.language.values import integer
from ha.cib.language.xml_text import yes_no
from ha.cli.render.monitor.bans import bans_of, read_shown_constraints
from ha.cli.render.monitor.connectivity import expected_values
from ha.cli.render.monitor.fences import Fences
from ha.cli.render.monitor.history import failed_histories, histories, shown_failures, task_of
from ha.cli.render.monitor.sections import SUMMARY, Sections
from ha.cli.render.monitor.text_report import STATUS_WORDS, has_mixed_versions
from ha.cli.render.primitive_text import is_pending_recovery
from ha.cli.render.resource_text import shown_replicas
from ha.cli.render.status_style import EVERYTHING, Style, is_listed
from ha.cli.render.status_text import feature_set, resource_counts
from ha.client.source.operation_history import ResourceHistory
from ha.pe.core.kinds.bundle import Bundle
from ha.pe.core.placement.health import health_grade
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.view import (
    RC_WORDS,
    agent_name,
    disabled,
    is_in_maintenance,
    is_in_standby,
    is_joining,
    is_shown,
    is_there,
    iso_moment,
    moment,
    role_text,
)


def report(parent: Element, cluster: Cluster, sections: Sections, fences: Fences) -> None:
    """Append the XML elements of the selected sections to `parent`."""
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
        _summary(parent, cluster, sections.parts)
    for name, append in parts.items():
        if name in sections.parts or name == "fencing":
            append()


def legacy(result: Element) -> str:
    """Return the document of --as-xml: the children of `result` under <crm_mon>."""
    root = etree.Element("crm_mon", version=__version__)
    root.extend(list(result))
    return etree.tostring(root, encoding="unicode", pretty_print=True)


# Summary -------------------------------------------------------------------------------------------------------------


def _summary(parent: Element, cluster: Cluster, parts: frozenset[str]) -> None:
    """Append <summary>, with the children whose section is in `parts`."""
    root = cluster.document.root
    summary = etree.SubElement(parent, "summary")
    changed = {"time": "cib-last-written", "user": "update-user", "client": "update-client", "origin": "update-origin"}
    counts = zip(("number", "disabled", "blocked"), map(str, resource_counts(cluster)), strict=True)
    for part, tag, attributes in (
        ("stack", "stack", {"type": cluster.options.given(ClusterOptions.cluster_infrastructure) or "unknown"}),
        ("dc", "current_dc", _dc(cluster)),
        ("times", "last_update", {"time": moment(cluster.now)}),
        ("times", "last_change", {name: str(root.get(source) or "") for name, source in changed.items()}),
        ("counts", "nodes_configured", {"number": str(len(cluster.nodes))}),
        ("counts", "resources_configured", dict(counts)),
        ("options", "cluster_options", _options(cluster)),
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
        "with_quorum": yes_no(cluster.quorate),
        "mixed_version": yes_no(has_mixed_versions(cluster)),
    }


def _options(cluster: Cluster) -> dict[str, str]:
    return {
        "stonith-enabled": yes_no(cluster.fencing_enabled),
        "symmetric-cluster": yes_no(cluster.symmetric),
        "no-quorum-policy": {"fence": "suicide"}.get(cluster.no_quorum_policy, cluster.no_quorum_policy),
        "maintenance-mode": yes_no(cluster.in_maintenance),
        "stop-all-resources": yes_no(cluster.stop_all),
        "stonith-timeout-ms": str(cluster.options.fencing_timeout_ms),
        "priority-fencing-delay-ms": str(cluster.priority_fencing_ms),
    }


# Nodes ---------------------------------------------------------------------------------------------------------------


def append_nodes(parent: Element, cluster: Cluster, style: Style = EVERYTHING, *, with_resources: bool = False) -> None:
    listed = etree.SubElement(parent, "nodes")
    for node in filter(style.shows_node, cluster.nodes):
        element = _node(listed, cluster, node)
        for resource in filter(style.is_named, node.running if with_resources else ()):
            _primitive(element, resource)


def _health_word(cluster: Cluster, node: Node) -> str:
    grade = health_grade(cluster, node)
    return "red" if grade < 0 else "yellow" if grade == 0 else "green"


def _node(parent: Element, cluster: Cluster, node: Node) -> Element:
    has_features = node.online and not node.is_remote_kind
    attributes = {
        "name": node.name,
        "id": node.id,
        "online": yes_no(is_there(node)),
        "standby": yes_no(is_in_standby(node)),
        "standby_onfail": yes_no(node.fail_standby),
        "maintenance": yes_no(is_in_maintenance(node)),
        "pending": yes_no(is_joining(node)),
        "unclean": yes_no(node.unclean),
        "health": _health_word(cluster, node),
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


# Resources -----------------------------------------------------------------------------------------------------------


def append_resources(
    parent: Element, cluster: Cluster, style: Style = EVERYTHING, *, only_inactive: bool = False
) -> None:
    listed = etree.Element("resources")
    for resource in cluster.resources:
        if is_listed(resource, style) and not (only_inactive and resource.is_active(True)):
            append_resource(listed, resource, style)
    _append_unless_filtered_out(parent, listed, style)


def _append_unless_filtered_out(parent: Element, listed: Element, style: Style) -> None:
    """Append `listed` to `parent`, unless it is empty and the report is filtered by node."""
    if len(listed) or style.nodes is None:
        parent.append(listed)


def _target_role(resource: Resource) -> dict[str, str]:
    """Return the target_role XML attribute, if any. A collection without its own uses that of its first member."""
    role = resource.meta.get("target-role")
    if role is None and resource.children:
        role = resource.children[0].meta.get("target-role")
    return {} if role is None else {"target_role": role}


def append_resource(parent: Element, resource: Resource, style: Style = EVERYTHING) -> None:
    if resource.is_group:
        _group(parent, resource, style)
    elif resource.is_clone:
        _clone(parent, resource, style)
    elif isinstance(resource, Bundle):
        _bundle(parent, resource, style)
    else:
        _primitive(parent, resource)


def _group(parent: Element, group: Resource, style: Style) -> None:
    attributes = {
        "id": group.id,
        "number_resources": str(len(group.children)),
        "managed": yes_no(group.managed),
        "disabled": yes_no(disabled(group)),
    }
    element = etree.SubElement(parent, "group", attributes)
    for child in filter(style.shows, group.children):
        append_resource(element, child, style)


def _clone(parent: Element, clone: Resource, style: Style) -> None:
    attributes = {
        "id": clone.id,
        "multi_state": yes_no(clone.promotable),
        "unique": yes_no(clone.unique),
        "managed": yes_no(clone.managed),
        "disabled": yes_no(disabled(clone)),
        "failed": yes_no(clone.failed),
        "failure_ignored": yes_no(clone.ignore_failure),
    }
    element = etree.SubElement(parent, "clone", attributes | _target_role(clone))
    for child in filter(style.shows, clone.children):
        append_resource(element, child, style)


def _bundle(parent: Element, bundle: Bundle, style: Style) -> None:
    attributes = {
        "id": bundle.id,
        "type": next((str(e.tag) for e in bundle.xml if e.get("image")), ""),
        "image": bundle.definition.image or "",
        "unique": yes_no(bundle.unique),
        "managed": yes_no(bundle.managed),
        "failed": yes_no(bundle.failed),
    }
    element = etree.SubElement(parent, "bundle", attributes)
    for replica, parts in shown_replicas(bundle, style):
        listed = etree.SubElement(element, "replica", {"id": str(replica.number)})
        for part in parts:
            append_resource(listed, part)


def _primitive(parent: Element, resource: Resource) -> None:
    attributes = {
        "id": resource.printable_id,
        "resource_agent": agent_name(resource),
        "role": role_text(resource),
        **_target_role(resource),
        "active": yes_no(resource.is_active(True)),
        "orphaned": yes_no(resource.removed),
        "blocked": yes_no(resource.blocked),
        "managed": yes_no(resource.managed or is_pending_recovery(resource)),
        "failed": yes_no(resource.failed),
        "failure_ignored": yes_no(resource.ignore_failure),
        "nodes_running_on": str(len(resource.active)),
    }
    if resource.pending_action == "monitor":
        attributes["pending"] = "Monitoring"
    if resource.lock_node is not None:
        attributes["locked_to"] = resource.lock_node.name
    element = etree.SubElement(parent, "resource", attributes)
    for node in resource.active:
        cached = yes_no(node.online)
        etree.SubElement(element, "node", {"name": node.name, "id": node.id, "cached": cached})


# History -------------------------------------------------------------------------------------------------------------


def _history(parent: Element, cluster: Cluster, style: Style) -> None:
    listed = etree.Element("node_history")
    for node, found in histories(cluster, style):
        element = etree.SubElement(listed, "node", {"name": node.name})
        for history in found:
            _resource_history(element, history)
    _append_unless_filtered_out(parent, listed, style)


def append_failcounts(parent: Element, cluster: Cluster, style: Style = EVERYTHING) -> None:
    """Append <node_history> with the fail counts of failed resources, but without their operations."""
    listed = etree.SubElement(parent, "node_history")
    for node, found in failed_histories(cluster, style):
        element = etree.SubElement(listed, "node", {"name": node.name})
        for history in found:
            etree.SubElement(element, "resource_history", _history_attributes(history))


def _resource_history(parent: Element, history: ResourceHistory) -> None:
    element = etree.SubElement(parent, "resource_history", _history_attributes(history))
    for operation in history.operations:
        _operation(element, operation)


def _history_attributes(history: ResourceHistory) -> dict[str, str]:
    attributes = {
        "id": history.id,
        "orphan": yes_no(history.orphan),
        "migration-threshold": str(history.migration_threshold),
    }
    if history.fail_count:
        attributes["fail-count"] = str(history.fail_count)
    if history.last_failure:
        attributes["last-failure"] = moment(history.last_failure)
    return attributes


def _operation(parent: Element, operation: CibElement) -> None:
    interval = operation.get("interval") or "0"
    rc = integer(operation.get("rc-code")) or 0
    attributes = {
        "call": str(operation.get("call-id")),
        "task": task_of(operation),
        "rc": str(rc),
        "rc_text": RC_WORDS.get(rc, "unknown"),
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
    listed = etree.SubElement(parent, "failures")
    for failure in failures:
        operation = failure.element
        rc = integer(operation.get("rc-code")) or 0
        status = integer(operation.get("op-status")) or 0
        attributes = {
            "op_key": failure.key,
            "node": failure.node.name,
            "exitstatus": RC_WORDS.get(rc, "unknown"),
            "exitreason": str(operation.get("exit-reason", "none")),
            "exitcode": str(rc),
            "call": str(operation.get("call-id") or "-1"),
            "status": STATUS_WORDS.get(status, "unknown"),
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
    listed = etree.SubElement(parent, "tickets")
    for name, ticket in sorted(cluster.tickets.items()):
        attributes = {
            "id": name,
            "status": "granted" if ticket.granted else "revoked",
            "standby": yes_no(ticket.standby),
        }
        if ticket.last_granted > -1:
            attributes["last-granted"] = moment(ticket.last_granted)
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
