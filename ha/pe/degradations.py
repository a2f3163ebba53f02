# SPDX-License-Identifier: GPL-2.0-or-later
"""The degraded results that hold now: a resource runs, and its agent reports a problem with the exit code 190 or 191.

They are read from the operation history. The scheduler's list of failures would not do: it keeps a result whose cause
has ended, and drops a lasting one after the failure-timeout.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language import databases
from ha.cib.language.history import DEGRADED, DEGRADED_PROMOTED, LAST_FAILURE, OK, Execution
from ha.cib.language.values import integer
from ha.pe.core.instances.databases import FAILED_BEFORE, Obstacle, failure_rank, server_of
from ha.pe.core.instances.promotion import database_obstacle, promotion_score
from ha.pe.core.status.failcounts import base_name
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role
from ha.pe.view import RC_WORDS, agent_words, is_degraded, is_there, primitives, reason_of

ERROR_PREFIXES = ("unavailable: ", "unsafe: ")
"""They begin the exit reason of a resource that runs, but cannot do its work, or not safely."""
_HISTORIES = etree.XPath(
    f"status/node_state/lrm/*/*[lrm_rsc_op[@rc-code='{DEGRADED}' or @rc-code='{DEGRADED_PROMOTED}']]"
)


class Degradation(NamedTuple):
    """The current degraded result of one instance."""

    instance: Resource
    node: Node
    entry: Element

    @property
    def _prefix(self) -> str:
        return next(filter(self.entry.get("exit-reason", "").startswith, ERROR_PREFIXES), "")

    @property
    def is_error(self) -> bool:
        return bool(self._prefix)

    @property
    def reason(self) -> str:
        """The agent's own words, without their prefix."""
        words = self.entry.get("exit-reason", "").removeprefix(self._prefix)
        return words or RC_WORDS[int(self.entry.get("rc-code", DEGRADED))]

    @property
    def text(self) -> str:
        state = self._prefix.removesuffix(": ") or "degraded"
        return f"{self.instance.xml_id} is {state} on {self.node.name}: {self.reason}"


def degradations(cluster: Cluster) -> Iterator[Degradation]:
    """Yield the current degraded result of each instance that runs on an online node, in the configuration's order."""
    histories = _HISTORIES(cluster.document.root)
    assert isinstance(histories, list)
    entries: dict[tuple[str, Node | None], Element] = {}
    for history in histories:
        assert isinstance(history, Element)
        if (entry := _current_entry(history)) is not None:
            state = next(history.iterancestors("node_state"))
            entries[history.get("id", ""), cluster.node(state.get("uname"))] = entry
    for instance in primitives(cluster.resources) if entries else ():
        names = _history_names(instance)
        for node in filter(is_there, instance.active):
            entry = next((entries[name, node] for name in names if (name, node) in entries), None)
            if entry is not None:
                yield Degradation(instance, node, entry)


def promotion_obstacles(cluster: Cluster) -> Iterator[Degradation]:
    """Yield the degraded results of the replicas whose agent has set a negative promotion score, or none."""
    for each in degradations(cluster):
        if each.instance.top.promotable and each.instance.orig_role is not Role.PROMOTED:
            score, is_absent = promotion_score(each.instance, each.node)
            if is_absent or score < 0:
                yield each


def replica_messages(clone: Resource) -> Iterator[tuple[Node, str]]:
    """Yield what the agent of each running replica has reported with a successful start or monitor.

    Most agents explain a missing promotion score only so. A monitor's result is recorded only when its exit code
    changes, so the cause may have ended since.
    """
    states = clone.cluster.document.root.iterfind("status/node_state")
    by_node = {clone.cluster.node(state.get("uname")): state for state in states}
    for instance in (each for each in primitives([clone]) if each.orig_role is not Role.PROMOTED):
        for node in (each for each in instance.active if is_there(each) and each in by_node):
            histories = by_node[node].iterfind("lrm/lrm_resources/lrm_resource")
            entries = (entry for each in histories if each.get("id") in _history_names(instance) for entry in each)
            current = _current_results(list(filter(_is_result, entries)))
            successes = sorted((each for each in current if each.get("rc-code") == str(OK)), key=_call_id, reverse=True)
            if words := next(filter(None, map(agent_words, successes)), ""):
                yield node, words


def why_not_promoted(clone: Resource) -> dict[str, list[str]]:
    """Return the agents' own reasons why no instance of a clone is promoted, each with the names of its nodes."""
    cluster, members = clone.cluster, {each.xml_id for each in primitives([clone])}
    found: list[tuple[str, Node]] = []
    for failure in cluster.failed:
        if base_name(failure.resource_id) in members and failure.element.get("operation") == "promote":
            found.append((f"the promotion failed: {reason_of(failure)}", failure.node))
    obstacles = (each for each in promotion_obstacles(cluster) if each.instance.xml_id in members)
    found += ((f"the agent reports: {each.reason}", each.node) for each in obstacles)
    found += ((f"the agent has logged: {words}", node) for node, words in replica_messages(clone))
    explained = {node for _, node in found}
    found += ((obstacle.value, node) for obstacle, node in _score_obstacles(clone) if node not in explained)
    nodes: dict[str, set[Node]] = {}
    for reason, node in found:
        nodes.setdefault(reason, set()).add(node)
    return {reason: [each.name for each in cluster.nodes if each in named] for reason, named in nodes.items()}


def _score_obstacles(clone: Resource) -> Iterator[tuple[Obstacle, Node]]:
    """Yield what the scores of a database's running servers forbid. An agent reports nothing early in a failover."""
    for server in (each for each in primitives([clone]) if each.agent in databases.AGENTS):
        for node in filter(is_there, server.active):
            obstacle = database_obstacle(server, node)
            if obstacle is not None and obstacle is not Obstacle.NOT_RUNNING:
                yield obstacle, node


def why_not_promoted_on(resource: Resource, node: Node) -> str:
    """Return why a scheduler run has passed over a database's server on the node, or "" if that is not its state."""
    for server in primitives([resource]):
        if server.agent not in databases.AGENTS or server.assigned is None or server.assigned.node is not node:
            continue
        if obstacle := database_obstacle(server, node):
            reports = (each.reason for each in promotion_obstacles(server.cluster) if each.instance is server)
            return "; the agent reports: ".join([obstacle.value, *reports])
        if any(failure_rank(server, node)):
            return f"{FAILED_BEFORE} until a cleanup"
    return ""


def servers_in_standby(clone: Resource) -> list[Node]:
    """Return the online nodes of a database's node_list that are in standby. An election may need their servers."""
    server = server_of(clone)
    if server is None:
        return []
    parameters: dict[str, str] = {}
    clone.cluster.read_attributes(server.xml, "instance_attributes", parameters)
    listed = {clone.cluster.node(name) for name in parameters.get("node_list", "").split()}
    nodes = (node for node in clone.cluster.nodes if node in listed and is_there(node))
    return [node for node in nodes if node.standby and not (node.pending or node.fail_standby)]


def replicas_needing_primary(cluster: Cluster) -> Iterator[tuple[Resource, Node]]:
    """Yield the replicas of our own database agents that can take over in a switchover, but not in a failover."""
    for instance in primitives(cluster.resources):
        if instance.agent in databases.AGENTS and instance.orig_role is not Role.PROMOTED and not instance.failed:
            for node in filter(is_there, instance.active):
                if promotion_score(instance, node)[0] == databases.NEEDS_PRIMARY_SCORE:
                    yield instance, node


def _history_names(instance: Resource) -> tuple[str, str]:
    return instance.history_id or instance.id, instance.id if instance.unique else base_name(instance.id)


def _current_results(entries: list[Element]) -> list[Element]:
    """Return the result of the latest operation that does not recur, and those of the monitors since."""
    latest = max((_call_id(each) for each in entries if each.get("interval") == "0"), default=0)
    return [each for each in entries if _call_id(each) >= latest]


def _current_entry(history: Element) -> Element | None:
    """Return the worst degraded result of the monitors that run, or until one has a result, of the latest operation."""
    current = _current_results(list(filter(_is_result, history.iterchildren("lrm_rsc_op"))))
    monitors = [each for each in current if each.get("interval") != "0"]
    degraded = filter(is_degraded, monitors or current)
    return max(degraded, key=lambda each: each.get("exit-reason", "").startswith(ERROR_PREFIXES), default=None)


def _is_result(entry: Element) -> bool:
    """Return False for the copy of a failure, for a pending operation, and for a rehearsal's notification."""
    is_pending = integer(entry.get("op-status")) == Execution.PENDING
    return not (entry.get("id", "").endswith(LAST_FAILURE) or is_pending or entry.get("operation") == "notify")


def _call_id(entry: Element) -> int:
    return integer(entry.get("call-id")) or 0
