# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster as the policy engine reads it from a CIB: nodes, resources, where they run, what failed."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator

from ha.cib.language.history import NOT_INSTALLED
from ha.cib.language.values import integer, is_true
from ha.pe.core.configuration.resources import is_disabled
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster, FailedOperation, Node, Resource
from ha.pe.model.roles import Role

RC_WORDS = {
    0: "ok", 1: "error", 2: "invalid parameter", 3: "unimplemented feature", 4: "insufficient privileges",
    5: "not installed", 6: "not configured", 7: "not running", 8: "promoted", 9: "promoted (failed)",
    190: "degraded", 191: "degraded promoted", 193: "(pending)",
}  # fmt: skip
"""Exit codes of agents, in the words that clients expect."""


def reason_of(failure: FailedOperation) -> str:
    """Why an operation failed, in words for people: the agent's own, if it said why."""
    rc = integer(failure.element.get("rc-code")) or 0
    words = "the agent, or what it needs, is not installed there" if rc == NOT_INSTALLED else RC_WORDS.get(rc)
    return failure.element.get("exit-reason") or words or f"exit code {rc}"


def view_of(cib: bytes, now_s: int) -> Cluster:
    """Raises `ha.pe.model.document.CibError` for a text that is no CIB."""
    return read(cib, now_s)


MAX_SECONDS = 253_402_300_799
"""The end of the year 9999: what is later in a CIB is no date."""


def moment(seconds: str | int | float | None) -> str:
    """Unix seconds as clients expect a date; what is no number, or far off, gives none."""
    count = _seconds(seconds)
    return time.ctime(count) if count else ""


def iso_moment(seconds: str | int | None) -> str:
    """Unix seconds as 2026-11-23 19:00:00Z, the form of dates in failures."""
    count = _seconds(seconds)
    return time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(count)) if count else ""


def _seconds(given: str | int | float | None) -> int:
    count = integer(given) or 0 if isinstance(given, str) else int(given or 0)
    return count if 0 < count <= MAX_SECONDS else 0


def primitives(resources: Iterable[Resource]) -> Iterator[Resource]:
    """Every primitive instance, in the order of the configuration."""
    for resource in resources:
        if resource.children:
            yield from primitives(resource.children)
        elif resource.is_primitive:
            yield resource


def is_there(node: Node) -> bool:
    """Of a node out of reach the engine may think as of one online: it may still run what it ran. To people it is
    offline."""
    return node.online and not node.out_of_reach


def is_in_maintenance(node: Node) -> bool:
    """Return the operator's setting. The scheduler also treats an unreachable node as if it were in maintenance."""
    return is_true(node.attributes.get("maintenance")) if node.out_of_reach else node.maintenance


def instances(resource: Resource) -> Iterator[Resource]:
    """The primitives a resource consists of; where a clone has made many of it, all of them."""
    asked = {each.xml.get("id") for each in primitives([resource])}
    while resource.parent is not None:
        resource = resource.parent
    yield from (each for each in primitives([resource]) if each.xml.get("id") in asked)


def running_nodes(resource: Resource) -> list[str]:
    """Names of the nodes on which any part of it runs, each once, in order of the configuration."""
    return list(dict.fromkeys(node.name for instance in instances(resource) for node in instance.active))


def promoted_nodes(resource: Resource) -> list[str]:
    """Of these, where it is promoted."""
    promoted = (instance for instance in instances(resource) if instance.orig_role is Role.PROMOTED)
    return list(dict.fromkeys(node.name for instance in promoted for node in instance.active))


def displayed_role(resource: Resource) -> Role:
    """Return the role, in which a started instance of a promotable clone counts as unpromoted."""
    if resource.orig_role is Role.STARTED and resource.top.promotable:
        return Role.UNPROMOTED
    return resource.orig_role


def role_text(resource: Resource) -> str:
    """The role shown: a pending start, stop ... by its own word."""
    pending = {"start": "Starting", "stop": "Stopping", "promote": "Promoting", "demote": "Demoting",
               "migrate_to": "Migrating", "migrate_from": "Migrating"}  # fmt: skip
    if resource.pending_action in pending:
        return pending[resource.pending_action or ""]
    return displayed_role(resource).text


def disabled(resource: Resource) -> bool:
    return is_disabled(resource) or (resource.parent is not None and disabled(resource.parent))


def agent_name(resource: Resource) -> str:
    """class[:provider]:type."""
    parts = (resource.xml.get("class"), resource.xml.get("provider"), resource.xml.get("type"))
    return ":".join(str(part) for part in parts if part)


def is_shown(name: str) -> bool:
    """Attributes of the machinery itself are not."""
    own = ("terminate", "shutdown", "standby")
    return not name.startswith(("#", "fail-count-", "last-failure-")) and name not in own
