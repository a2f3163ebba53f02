# SPDX-License-Identifier: GPL-2.0-or-later
"""Helpers for displaying the cluster as the scheduler reads it: nodes, resources, their locations and failures."""

from __future__ import annotations

import time
from collections.abc import Iterator

from lxml.etree import _Element as Element

from ha.cib.language.history import CONNECTION_HOST, NOT_INSTALLED, WITHOUT_DEGRADATION, message_of
from ha.cib.language.values import integer, is_true
from ha.pe.core.configuration.resources import is_disabled
from ha.pe.core.reading import read
from ha.pe.core.status.failcounts import base_name
from ha.pe.model.cluster import Cluster, FailedOperation, Node, Resource
from ha.pe.model.parts import primitives as primitives
from ha.pe.model.roles import Role

RC_WORDS = {
    0: "ok", 1: "error", 2: "invalid parameter", 3: "unimplemented feature", 4: "insufficient privileges",
    5: "not installed", 6: "not configured", 7: "not running", 8: "promoted", 9: "promoted (failed)",
    190: "degraded", 191: "degraded promoted", 193: "(pending)",
}  # fmt: skip
"""The description of each agent exit code, worded as Pacemaker's clients expect it."""
FAILED_ADMISSION = "#failed-admission"
"""The transient attribute of a new machine that has not passed its tests. It is removed with the standby."""


def reason_of(failure: FailedOperation) -> str:
    """Return why an operation failed, in the agent's words if there are any, or else the exit code in words."""
    rc = integer(failure.element.get("rc-code")) or 0
    words = "the agent, or what it needs, is not installed there" if rc == NOT_INSTALLED else RC_WORDS.get(rc)
    return agent_words(failure.element) or words or f"exit code {rc}"


def agent_words(entry: Element) -> str:
    """Return the exit reason of a history entry, and the line that the agent has logged with it."""
    return "; ".join(filter(None, (entry.get("exit-reason"), message_of(entry))))


def is_degraded(entry: Element) -> bool:
    """Return True for a history entry that is listed as a failure, although its resource runs."""
    return integer(entry.get("rc-code")) in WITHOUT_DEGRADATION


def view_of(cib: bytes, now_s: int) -> Cluster:
    """Return the cluster that a CIB describes, without scheduling it. Raise CibError if the text is not a valid CIB."""
    return read(cib, now_s)


MAX_SECONDS = 253_402_300_799
"""The end of the year 9999, in Unix seconds. Later timestamps in a CIB are treated as invalid."""


def moment(seconds: str | int | float | None) -> str:
    """Format a Unix time like ctime(), as Pacemaker's clients expect. Return "" if it is invalid or out of range."""
    count = _seconds(seconds)
    return time.ctime(count) if count else ""


def iso_moment(seconds: str | int | None) -> str:
    """Format a Unix time as 2026-11-23 19:00:00Z, for failure reports. Return "" if it is invalid or out of range."""
    count = _seconds(seconds)
    return time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(count)) if count else ""


def _seconds(given: str | int | float | None) -> int:
    count = integer(given) or 0 if isinstance(given, str) else int(given or 0)
    return count if 0 < count <= MAX_SECONDS else 0


def is_there(node: Node) -> bool:
    """Return True if the node should be displayed as online.

    An unreachable node is displayed as offline, although the scheduler may treat it as online because it may still run
    resources. So is a remote node to which the cluster is still connecting.
    """
    return node.online and not node.is_unreachable and not is_reconnecting(node)


def present_members(cluster: Cluster) -> list[Node]:
    """Return the cluster nodes that `is_there` accepts. Remote and guest nodes are no members."""
    return [node for node in cluster.nodes if is_there(node) and not node.is_remote_kind]


def is_reconnecting(node: Node) -> bool:
    """Return True if a remote node has not answered the start of its connection. The scheduler counts it as online."""
    if node.remote is None or node.remote.pending_action != "start" or node.remote.pending_node is None:
        return False
    host = node.remote.pending_node.name
    return not any(
        state.get("id") == node.id and is_true(state.get("in_ccm")) and state.get(CONNECTION_HOST) in (None, host)
        for state in node.remote.cluster.document.root.iterfind("status/node_state")
    )


def is_in_maintenance(node: Node) -> bool:
    """Return True if the operator has put the node into maintenance.

    `node.maintenance` is not enough, because the scheduler also sets it for an unreachable node.
    """
    return is_true(node.attributes.get("maintenance")) if node.is_unreachable else node.maintenance


def is_joining(node: Node) -> bool:
    """Return True if the node is joining. An unreachable node is not, although the scheduler marks it as pending."""
    return node.pending and not node.is_unreachable


def is_in_standby(node: Node) -> bool:
    """Return True if the node is in standby, or is joining, which Pacemaker displays as standby too."""
    return is_true(node.attributes.get("standby")) if node.pending and node.is_unreachable else node.standby


def start_remedy(names: str) -> str:
    """Return how to bring back offline nodes. The cluster cannot tell whether their machines have power."""
    return f"power on {names} if necessary; if the cluster does not start at boot, run there: ha cluster start"


def has_failed_admission(node: Node) -> bool:
    """Return True if a new machine is in standby because it has not passed the tests of add-node or replace-node."""
    return FAILED_ADMISSION in node.attributes and is_in_standby(node)


def standby_remedy(node: Node) -> str:
    """Return how to end a node's standby."""
    if has_failed_admission(node):
        return (
            f"fix what `ha cluster add-node` or `ha cluster replace-node` has reported for {node.name}, and repeat "
            "that command: it tests the node again, and ends the standby"
        )
    return f"ha node online {node.name}"


def instances(resource: Resource) -> Iterator[Resource]:
    """Yield the primitives that the resource consists of. If it is part of a clone, yield those of all instances."""
    asked = {each.xml.get("id") for each in primitives([resource])}
    while resource.parent is not None:
        resource = resource.parent
    yield from (each for each in primitives([resource]) if each.xml.get("id") in asked)


def running_nodes(resource: Resource) -> list[str]:
    """Return the names of the nodes on which any part of the resource runs, each once, in configuration order."""
    return list(dict.fromkeys(node.name for instance in instances(resource) for node in instance.active))


def serves_as_promoted(instance: Resource) -> bool:
    """Return True if a promotion has succeeded. The scheduler also counts a pending or failed one as promoted."""
    if instance.orig_role is not Role.PROMOTED or instance.pending_action == "promote":
        return False
    failures = (each for each in instance.cluster.failed if each.element.get("operation") == "promote")
    return not (
        instance.failed
        and any(each.node in instance.active and base_name(each.resource_id) == instance.xml_id for each in failures)
    )


def promoted_nodes(resource: Resource) -> list[str]:
    """Return the names of the nodes on which an instance of the resource is promoted."""
    promoted = (instance for instance in instances(resource) if instance.orig_role is Role.PROMOTED)
    return list(dict.fromkeys(node.name for instance in promoted for node in instance.active))


def displayed_role(resource: Resource) -> Role:
    """Return the current role for display. A started instance of a promotable clone is shown as Unpromoted."""
    if resource.orig_role is Role.STARTED and resource.top.promotable:
        return Role.UNPROMOTED
    return resource.orig_role


def role_text(resource: Resource) -> str:
    """Return the role to display, or a word such as "Starting" or "Stopping" while an operation is pending."""
    pending = {"start": "Starting", "stop": "Stopping", "promote": "Promoting", "demote": "Demoting",
               "migrate_to": "Migrating", "migrate_from": "Migrating"}  # fmt: skip
    if resource.pending_action in pending:
        return pending[resource.pending_action or ""]
    return displayed_role(resource).text


def disabled(resource: Resource) -> bool:
    return is_disabled(resource) or (resource.parent is not None and disabled(resource.parent))


def is_blocked_by_failure(resource: Resource) -> bool:
    return resource.blocked and resource.failed


def agent_name(resource: Resource) -> str:
    """Return the name of the resource's agent in the form class[:provider]:type."""
    parts = (resource.xml.get("class"), resource.xml.get("provider"), resource.xml.get("type"))
    return ":".join(str(part) for part in parts if part)


def is_shown(name: str) -> bool:
    """Return True if the status display lists this node attribute. The cluster's internal attributes are hidden."""
    own = ("terminate", "shutdown", "standby")
    return not name.startswith(("#", "fail-count-", "last-failure-")) and name not in own
