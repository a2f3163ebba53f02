# SPDX-License-Identifier: GPL-2.0-or-later
"""Has the members validate resources that are new or on trial, and fetches the results of all their actions."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

from msgspec import Struct

from ha.cib.language.history import NOT_RUNNING, UNIMPLEMENTED
from ha.cib.language.node_names import node_key
from ha.client.drill.tasks import VALIDATE as VALIDATE
from ha.client.drill.tasks import agent_of, meta_as_for_a_start
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import configured_name
from ha.client.source.member_reports import member_reports
from ha.client.source.workers import ask
from ha.crm.model.history import is_failure
from ha.crm.msg import FollowTrial, TrialResults, Validation
from ha.lrm.model.classes import EXIT_REASON_PREFIX
from ha.lrm.msg import OperationResult
from ha.pe import view
from ha.pe.core.configuration.operations import is_probe, parameters
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.root import Root

_NEVER_VALID = frozenset({"ocf:heartbeat:nginx"})
"""The stock agents whose validate-all fails on a healthy host."""


class Action(Struct, frozen=True):
    """One call of an agent in a trial."""

    action: str
    resource: str
    node: str
    result: Literal["ok", "failed", "skipped"]
    reason: str = ""
    exit_code: int | None = None
    duration_ms: int | None = None
    output: str = ""
    """What the agent has printed, without secrets."""


class Members:
    """The crmds that keep a trial's results. `gaps` has the reason for each online member that does not."""

    def __init__(self, root: Root, cluster: Cluster, trial_id: str, primitives: tuple[str, ...]) -> None:
        self._root, self._trial_id, self._primitives = root, trial_id, primitives
        self._nodes = [each.name for each in view.present_members(cluster)]
        reports = member_reports(root, list(map(node_key, self._nodes)))
        self.gaps: dict[str, str] = {name: gap for name in self._nodes if (gap := reports[node_key(name)].gap)}
        self._fetched: list[Action] = []
        for name in self._nodes:
            self._ask(name)

    def validate(self, part: Resource, node: Node) -> float:
        """Begin a validation, and return its timeout in seconds. `fetch` yields it, also if it had to be skipped."""
        obstacle = obstacle_to_validation(part, node)
        timeout_s = 0 if obstacle else self.begin_validation(part, node)
        if reason := obstacle or self.gaps.get(node.name):
            self._fetched.append(Action(VALIDATE, part.xml_id, node.name, "skipped", reason))
        return timeout_s

    def begin_validation(self, part: Resource, node: Node) -> float:
        """Have lrmd call validate-all, whatever the primitive's class is, and return the timeout in seconds."""
        validation = _validation(part, node)
        self._ask(node.name, validation)
        return validation.timeout_ms / 1000

    def fetch(self) -> Iterator[Action]:
        """Yield the actions that have ended since the last call."""
        for name in self._nodes:
            while self._ask(name):
                pass
        while self._fetched:
            yield self._fetched.pop(0)

    def _ask(self, node: str, *validations: Validation) -> bool:
        """Fetch some of a member's results, and return True if it had any."""
        if node in self.gaps:
            return False
        answer = ask(self._root, "crmd", TrialResults, lambda request_id: FollowTrial(
            request_id=request_id, node=node, trial=self._trial_id, resources=self._primitives, validations=validations,
        ))  # fmt: skip
        if answer.failure:
            self.gaps[node] = answer.failure
        self._fetched += [_action(node, each) for each in answer.results if _is_shown(each)]
        return bool(answer.results)

    def require(self, node: str) -> None:
        """Raise ClientError if the node cannot report its results."""
        if node in self.gaps:
            text = f"{node} cannot report the results of a trial ({self.gaps[node]})"
            raise ClientError(Exit.UNAVAILABLE, text, "choose another node with --node")


def obstacle_to_validation(part: Resource, node: Node) -> str:
    """Return why a node cannot validate a primitive, or ""."""
    if part.xml.get("class") != "ocf":
        return "only OCF agents can validate"
    if view.agent_name(part) in _NEVER_VALID:
        return "this agent's validation also fails on a healthy host"
    if not view.is_there(node) or node.maintenance:
        return f"the node is {'in maintenance' if view.is_there(node) else 'offline'}"
    return "a remote node cannot validate" if node.is_remote_kind else ""


def _validation(part: Resource, node: Node) -> Validation:
    meta = meta_as_for_a_start(part, node)
    return Validation(agent_of(part), int(meta["timeout"]), parameters(part, node), meta)


def _is_shown(result: OperationResult) -> bool:
    """Return False for a cancelled monitor, and for a probe that has found the resource stopped, as expected."""
    is_absent = is_probe(result.operation, result.interval_ms) and (result.status, result.rc) == ("done", NOT_RUNNING)
    return result.status != "cancelled" and not is_absent


def _action(member: str, result: OperationResult) -> Action:
    name = "probe" if is_probe(result.operation, result.interval_ms) else result.operation
    subject = (name, configured_name(result.resource.id), result.node or member)
    if name == VALIDATE and result.rc == UNIMPLEMENTED:
        return Action(*subject, "skipped", "the agent does not have this action")
    output = "\n".join(line for line in result.output.splitlines() if not line.startswith(EXIT_REASON_PREFIX))
    if not is_failure(result):
        return Action(*subject, "ok", "", result.rc, result.exec_ms, output)
    words = view.RC_WORDS.get(result.rc, f"exit code {result.rc}") if result.rc else "it is already running"
    reason = result.exit_reason or (words if result.status == "done" else result.status)
    return Action(*subject, "failed", reason, result.rc, result.exec_ms, output)
