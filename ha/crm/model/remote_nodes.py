# SPDX-License-Identifier: GPL-2.0-or-later
"""Derives the state of remote nodes and guest nodes from the status, so that every DC reaches the same conclusions."""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.history import CONNECTION_HOST, JOIN, LAST_FAILURE, OK, SESSION
from ha.crm.model.history import is_held, last_operation, leaves_active
from ha.crm.model.status import NodeRecord, ResourceRecord, Status
from ha.remote.msg import SessionBegun

STOPPED = {"in_ccm": "false", "crm-debug-origin": "left"}
"""The node_state attributes of a node whose connection or container was stopped."""


def connected(begun: SessionBegun, host: str) -> dict[str, str]:
    """Return the node_state attributes of a node that has this session with `host`."""
    return {
        "in_ccm": "true", "node_fenced": "0", SESSION: begun.session, CONNECTION_HOST: host, "crm-debug-origin": JOIN,
    }  # fmt: skip


def fenced(at_s: int) -> dict[str, str]:
    """Return the node_state attributes of a node that was fenced at this Unix time."""
    return {"in_ccm": "false", "node_fenced": str(at_s), "crm-debug-origin": "fenced"}


def may_be_active(record: ResourceRecord | None) -> bool:
    """Return True if the history leaves the resource active, or was deleted while the resource was active."""
    if record is None:
        return False
    return leaves_active(record.operations.values()) or not last_operation(record.operations.values())


def may_run_resources(node: NodeRecord) -> bool:
    return any(may_be_active(each) and (each.operations or not each.is_locked) for each in node.resources.values())


def connection_histories(status: Status, node: str) -> Mapping[str, ResourceRecord]:
    """Return the history of a remote node's connection resource on each cluster node that has one."""
    found = ((host, record.resources.get(node)) for host, record in status.cluster_nodes.items())
    return {host: each for host, each in found if each is not None and each.resource.is_connection}


def possible_hosts(status: Status, node: str) -> list[str]:
    """Return the members on which the node's connection may be active."""
    histories = connection_histories(status, node)
    return [host for host, each in histories.items() if status.nodes[host].in_cluster and may_be_active(each)]


def runs_without_failure(status: Status, node: str, resource_id: str) -> bool:
    """Return True if the resource runs on the node, and every failure of it there has been recovered from."""
    record = status.find(node, resource_id)
    if record is None or not record.operations or record.pending_keys:
        return False
    operations = record.operations.values()
    is_running = is_held(operations) or not last_operation(operations)  # a cleanup may have left only its monitor
    return is_running and all(name != resource_id for name, _ in status.nodes[node].failures())


def is_disconnected_cleanly(status: Status, node: NodeRecord) -> bool:
    """Return True if no member holds the node's connection, and its end was intended.

    The stop that follows a migration leaves the connection on another member. The loss of the connection host leaves no
    stop, and the node keeps its attributes for the next host.
    """
    if possible_hosts(status, node.name):
        return False
    record = status.find(node.connection_host, node.name)
    last = last_operation(record.operations.values()) if record is not None else {}
    is_stopped = (last.get("operation"), last.get("rc-code")) == ("stop", str(OK))
    return is_stopped or (node.shutting_down and not may_run_resources(node))


def is_unclean(status: Status, node: NodeRecord) -> bool:
    """Return True if a remote node may be running resources, or its connection has a failure in its history."""
    connection = status.find(node.connection_host, node.name)
    has_failed = connection is not None and node.name + LAST_FAILURE in connection.operations
    return not node.container and (has_failed or may_run_resources(node))


def successor_of(status: Status, node: str, host: str) -> str:
    """Return a member other than `host` that holds the node's session or is starting its connection, or ""."""
    record = status.nodes.get(node)
    current = record.connection_host if record is not None and record.in_cluster else ""
    for member in possible_hosts(status, node):
        last = last_operation(status.nodes[member].resources[node].operations.values())
        is_starting = (last.get("operation"), last.get("op-status")) == ("start", "-1")
        if member != host and (is_starting or member == current):
            return member
    return ""


def container_of(status: Status, node: NodeRecord) -> str:
    """Return the resource in which a guest node runs, or "" for a remote node."""
    histories = connection_histories(status, node.name).values()
    holders = [each for each in histories if leaves_active(each.operations.values()) and each.has_result]
    return (holders[0].container or "") if holders else node.container


def is_guest_off(status: Status, node: NodeRecord) -> bool:
    """Return True if neither the container nor the connection of a guest node may be active on any node."""
    if not node.container or any(map(may_be_active, connection_histories(status, node.name).values())):
        return False
    hosts = (each for each in status.nodes.values() if not each.container)
    return not any(may_be_active(host.resources.get(node.container)) for host in hosts)
