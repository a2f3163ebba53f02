# SPDX-License-Identifier: GPL-2.0-or-later
"""The table and the JSON of `ha-postgresql status` and `ha-mariadb status`.

Each command asks its servers. Whether a server could be promoted comes from the CIB, as it does for `ha status`.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Literal, NamedTuple, TypeVar

from msgspec import Struct
from msgspec.structs import asdict

from ha.admin.roll.replicas import is_kept_from_promotion, with_constraints
from ha.cib.language.scores import readable
from ha.cli.render import terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cib import read_cib
from ha.lib.errors import Error
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.instances.promotion import promotion_score
from ha.pe.degradations import degradations
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.document import CibError
from ha.pe.model.roles import Role
from ha.pe.view import instances, is_there, primitives, view_of
from ha.root import Root

ANSWER_TIMEOUT_S = 5
NOTHING = "-"

T = TypeVar("T")


class Facts(Struct, frozen=True, kw_only=True):
    """What a server has answered. None stands for a fact that is unknown or does not apply."""

    role: Literal["primary", "replica"] | None = None
    timeline: int | None = None
    position: str | None = None
    """How far it has applied the writes: an LSN, or a list of GTIDs."""
    receive_lag: int | None = None
    """What the primary has written, and this replica has not received."""
    apply_lag: int | None = None
    """What this replica has received, and not applied."""
    version: str | None = None
    pending_restart: tuple[str, ...] | None = None
    error: str | None = None
    """Why it has not answered."""


class Standing(Struct, frozen=True, kw_only=True):
    """What the cluster has recorded about a server."""

    promotable: bool | None
    """None for the promoted instance."""
    why_not: str | None = None
    problem: str | None = None
    """The reason of its agent's degraded result."""


class Database(NamedTuple):
    """A resource with one of our database agents."""

    resource: Resource
    """One of its instances."""

    @property
    def parameters(self) -> dict[str, str]:
        return parameters(self.resource, None)

    @property
    def nodes(self) -> list[str]:
        return list(dict.fromkeys(self.parameters.get("node_list", "").split()))

    def instance_on(self, name: str) -> Resource | None:
        node = self.resource.cluster.node(name)
        return next((each for each in instances(self.resource) if node in each.active), None)

    def primary_among(self, writers: Sequence[str]) -> str | None:
        """Return which of the servers that take writes the replicas should follow, or None if that is not known."""
        if len(writers) > 1:
            writers = [node for node in writers if (each := self.instance_on(node)) and each.orig_role is Role.PROMOTED]
        return writers[0] if len(writers) == 1 else None


def read_databases(root: Root, agent: tuple[str, str, str]) -> list[Database]:
    """Return the running cluster's resources with this agent. Raises ClientError."""
    with ClientError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
        return databases_in(view_of(read_cib(root, "ha"), int(time.time())), agent)


def databases_in(cluster: Cluster, agent: tuple[str, str, str]) -> list[Database]:
    parts = (each for each in primitives(with_constraints(cluster).resources) if not each.removed)
    return list({each.xml_id: Database(each) for each in parts if each.agent == agent}.values())


def ask_all(nodes: Sequence[str], ask: Callable[[str], T]) -> tuple[dict[str, T], dict[str, Facts]]:
    """Call `ask` for all nodes at the same time. Return the answers, and for each other node the cause."""
    with ThreadPoolExecutor(max(1, len(nodes))) as pool:
        futures = {node: pool.submit(ask, node) for node in nodes}
    answers, silent = {}, {}
    for node, future in futures.items():
        try:
            answers[node] = future.result()
        except Error as error:
            silent[node] = Facts(error=str(error))
    return answers, silent


def standing_of(database: Database, name: str, facts: Facts) -> Standing:
    """Decide whether the server on this node could be promoted now."""
    node, instance = database.resource.cluster.node(name), database.instance_on(name)
    if node is None:
        return Standing(promotable=False, why_not="the cluster has no such node")
    if not is_there(node) or node.unclean:
        return Standing(promotable=False, why_not="its node is offline")
    if instance is None:
        why_not = "its node is in standby" if node.standby else "the cluster does not run it"
        return Standing(promotable=False, why_not=why_not)
    problem = next((each.reason for each in degradations(instance.cluster) if each.instance is instance), None)
    if instance.orig_role is Role.PROMOTED:
        return Standing(promotable=None, problem=problem)
    score, is_absent = promotion_score(instance, node)
    if instance.failed:
        why_not = "it has failed"
    elif is_absent:
        why_not = problem or "its agent has set no promotion score"
    elif score < 0:
        why_not = problem or f"its promotion score is {readable(score)}"
    elif not instance.managed:
        why_not = "the cluster does not manage it"
    elif is_kept_from_promotion(instance.top, instance, node):
        why_not = "a constraint forbids its promotion"
    elif facts.role is None:  # the agent's score is that of its last monitor
        why_not = "it does not answer"
    elif facts.role == "primary":
        why_not = "it takes writes, although the cluster has not promoted it"
    else:
        return Standing(promotable=True, problem=problem)
    return Standing(promotable=False, why_not=why_not, problem=problem)


def show(database: Database, facts: Mapping[str, Facts], lag_unit: str, output_as: str) -> None:
    """Print a row for each server. `output_as` is "text" or "json"."""
    rows = [(node, facts[node], standing_of(database, node, facts[node])) for node in database.nodes]
    if output_as == "json":
        servers = [{"node": node, **asdict(each), **asdict(standing)} for node, each, standing in rows]
        terminal.print_json({"resource": database.resource.xml_id, "lag_unit": lag_unit, "servers": servers})
        return
    columns = ("Node", "Role", "Position", "Receive lag", "Apply lag", "Version", "Pending restart", "Promotable")
    terminal.table(columns, (_cells(node, each, standing, lag_unit) for node, each, standing in rows))
    for node, each, standing in rows:
        if each.error:
            terminal.line(f"{node} does not answer: {each.error}")
        if standing.problem and standing.problem != standing.why_not:
            terminal.line(f"{node}: {standing.problem}")


def _cells(node: str, facts: Facts, standing: Standing, lag_unit: str) -> list[str]:
    position = facts.position if facts.timeline is None else f"{facts.position} on timeline {facts.timeline}"
    lags = (NOTHING if each is None else f"{each} {lag_unit}" for each in (facts.receive_lag, facts.apply_lag))
    pending = NOTHING if facts.pending_restart is None else ", ".join(facts.pending_restart) or "none"
    verdict = {None: NOTHING, True: "yes", False: f"no: {standing.why_not}"}[standing.promotable]
    return [node, facts.role or "no answer", position or NOTHING, *lags, facts.version or NOTHING, pending, verdict]
