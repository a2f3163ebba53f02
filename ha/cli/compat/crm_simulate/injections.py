# SPDX-License-Identifier: GPL-2.0-or-later
"""Inject synthetic events into a CIB: node changes, operation results, tickets and quorum."""

from __future__ import annotations

import argparse
import re
from collections.abc import Callable

from lxml import etree

from ha.cib.language.history import split_key
from ha.cib.language.node_names import find_node_name
from ha.cib.language.options import ClusterOptions
from ha.cib.language.survivor import read_survivor, set_quorum
from ha.pe.model.cluster import Cluster
from ha.pe.simulate.edited_cib import EditedCib, EditError, Result
from ha.pe.simulate.failures import count_failure
from ha.pe.simulate.item import Item

_SPEC = re.compile(r"([^@]+)@([^=]+)=(-?\d{1,9})")


def inject(
    cib: EditedCib,
    cluster: Cluster,
    options: argparse.Namespace,
    report: Callable[[Item], None],
    warn: Callable[[str], None],
) -> None:
    """Write the events that the options request into the CIB, and pass a report item for each to `report`."""
    if read_survivor(cib.root) is not None and (options.quorum or _settles_peer(cluster, options)):
        set_quorum(cib.root, True)
    if options.quorum:
        report(Item(f"Setting quorum: {options.quorum}", attributes={"quorum": options.quorum}))
        cib.root.set("have-quorum", options.quorum)
    if options.watchdog:
        report(Item(f"Setting watchdog: {options.watchdog}", attributes={"watchdog": options.watchdog}))
        cib.set_option(ClusterOptions.have_watchdog.name, options.watchdog)
    for name in options.node_up:
        report(_node_item(f"Bringing node {name} online", "Online", name))
        _configure_if_unknown(cib, cluster, name)
        cib.set_node(_spelling(name, cluster), up=True)
    for name in options.node_down:
        report(_node_item(f"Taking node {name} offline", "Offline", name))
        cib.set_node(_spelling(name, cluster), up=False)
        cib.forget_node(_spelling(name, cluster))
    for name in options.node_fail:
        report(_node_item(f"Failing node {name}", "Failing", name))
        cib.set_node(_spelling(name, cluster), up=True, member=False)
    for names, action, text, attribute, value in (
        (options.ticket_grant, "Granting", "Granting ticket {}", "granted", True),
        (options.ticket_revoke, "Revoking", "Revoking ticket {}", "granted", False),
        (options.ticket_standby, "Standby", "Making ticket {} standby", "standby", True),
        (options.ticket_activate, "Activating", "Activating ticket {}", "standby", False),
    ):
        for name in names:
            report(Item(text.format(name), "modify_ticket", {"action": action, "ticket": name}))
            cib.set_ticket(name, attribute, value)
    for spec in options.op_inject:
        report(Item(f"Injecting {spec} into the configuration", "inject_spec", {"spec": spec}))
        try:
            _inject_operation(cib, cluster, spec, report)
        except EditError as error:
            warn(str(error))


def _settles_peer(cluster: Cluster, options: argparse.Namespace) -> bool:
    """Return True if the events bring back the lost peer of a survivor, or show it as down. Either gives quorum."""
    named = (cluster.node(_spelling(name, cluster)) for name in (*options.node_up, *options.node_down))
    return any(node is not None and node is not cluster.dc and not node.is_remote_kind for node in named)


def with_known_node(spec: str, cluster: Cluster) -> str:
    """Return an OPSPEC with its node spelled as in the CIB."""
    return re.sub(r"(?<=@)[^=]+", lambda node: _spelling(node[0], cluster), spec, count=1)


def _spelling(name: str, cluster: Cluster) -> str:
    return find_node_name(name, (node.name for node in cluster.nodes)) or name


def _configure_if_unknown(cib: EditedCib, cluster: Cluster, name: str) -> None:
    """Add a node to the configuration, with its name as its id, unless the cluster has it."""
    configuration = cib.root.find("configuration")
    assert configuration is not None, "the CIB was read"
    nodes = configuration.find("nodes")
    if nodes is None:
        nodes = etree.SubElement(configuration, "nodes")
    known = [*(node.name for node in cluster.nodes), *(node.get("uname", "") for node in nodes.iterfind("node"))]
    if find_node_name(name, known) is None:
        etree.SubElement(nodes, "node", {"id": name, "uname": name})


def _node_item(text: str, action: str, node: str) -> Item:
    return Item(text, "modify_node", {"action": action, "node": node})


def _inject_operation(cib: EditedCib, cluster: Cluster, spec: str, report: Callable[[Item], None]) -> None:
    match = _SPEC.match(spec)
    key = split_key(match.group(1)) if match else None
    if match is None or key is None:
        raise EditError(f"Invalid operation spec: {spec}")
    resource_id, task, interval = key
    node, exit_code = _spelling(match.group(2), cluster), int(match.group(3))
    resource = cluster.find(resource_id)
    if resource is None:
        raise EditError(f"Invalid resource name: {resource_id}")
    state = cib.node_state(node)
    fatal = task == "stop" or (task == "start" and cluster.start_failure_fatal)
    for item in count_failure(cib, state, key, exit_code, fatal):
        report(item)
    agent = {name: resource.xml.get(name) for name in ("class", "provider", "type")}
    history = cib.history(state, (resource_id,), agent, lambda name: cluster.find(name) is not None)
    cib.record(history, Result(resource_id, task, interval, node, exit_code, 0, None))
