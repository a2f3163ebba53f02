# SPDX-License-Identifier: GPL-2.0-or-later
"""Has the agents validate the OCF resources that a plan adds, before the plan is written.

Problem. Many agents check their parameters before every action. With a typo, the probes fail on all nodes, and so do
the stops that follow.

Rule. The node on which the plan starts a new resource calls validate-all. If that fails, the other nodes that may run
the resource call it too. The change is refused if it passes nowhere, unless the failure proves nothing: another
resource has to start first, or the plan does not start this one.

lrmd makes these calls as it would make the start, because validate-all may fail in the drill's sandbox for correct
parameters. But a few agents write files in it. So a dry run first uses the sandbox, and only repeats what fails there.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from ha.client.check_trial import MAX_LISTED, CheckReport
from ha.client.drill.changed_parameters import sealed_outcomes, subject_of
from ha.client.drill.supplies import Predecessors, supplies_for
from ha.client.drill.trial_actions import VALIDATE, Action, Members, obstacle_to_validation
from ha.client.outages.model import Harm
from ha.client.plan.model import Plan, configured_name
from ha.config.name_lists import listed
from ha.drill.model import Outcome
from ha.lib.masking import MASK
from ha.lrm.model import codes
from ha.pe import view
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.constraints.section import read_constraints
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.possible_nodes import possible_nodes
from ha.root import Root
from ha.runner.secrets import MAGIC

MAX_ROUND_S = 15
"""How long the results of one round of calls are awaited."""
BATCH = 16
"""So many calls are begun at a time, so that lrmd's queue stays short for the cluster's own actions."""
FIRST_POLL_S, LAST_POLL_S = 0.01, 0.2
_NEED_THEIR_DEFINITION = frozenset({"ocf:heartbeat:pgsqlms"})
"""The agents whose validate-all looks the resource up in the CIB, so that it fails before the write."""


class Call(NamedTuple):
    part: Resource
    node: Node


Results = dict[tuple[str, str], Action]
"""By primitive and node. A call without a result is missing."""


def validate_new(root: Root, plan: Plan, wanted: Cluster, names: Iterable[str], *, will_write: bool) -> CheckReport:
    """Validate these new primitives of the view `wanted`, which is used up. Raises ClientError."""
    additions = Additions(plan, wanted)
    calls = additions.first_calls(names)
    if not will_write:
        outcomes = sealed_outcomes(root, [(each.node.name, subject_of(*each)) for each in calls])
        calls = [x for x, end in zip(calls, outcomes, strict=True) if _is_worth_repeating(end)]
    results = _call(root, wanted, calls)
    failed = [each for each in calls if _has_failed(results.get((each.part.xml_id, each.node.name)))]
    results |= _call(root, wanted, [other for each in failed for other in additions.other_calls(each)])
    return additions.report(calls, results)


def _is_worth_repeating(sealed: Outcome) -> bool:
    """Return False for a call that has passed in the sandbox, or that wanted to write."""
    return sealed.fate != "passed" and not sealed.refused_writes and sealed.code != codes.ERR_PERM


def _has_failed(action: Action | None) -> bool:
    return action is not None and action.result == "failed"


class Additions:
    """Decides where new primitives are validated, and what the results mean. No I/O."""

    def __init__(self, plan: Plan, wanted: Cluster) -> None:
        self._wanted = wanted
        self._instances: dict[str, list[Resource]] = {}
        for part in view.primitives(wanted.resources):
            self._instances.setdefault(part.xml_id, []).append(part)
        arrivals = (step for step in reversed(plan.steps) if step.operation in ("start", "promote"))
        self._started_on = {configured_name(step.resource): step.node for step in arrivals}

    def first_calls(self, names: Iterable[str]) -> list[Call]:
        """Return one call for each primitive that can be validated: on the node of its start, if it has one."""
        calls = []
        for name in (each for each in names if each in self._instances):
            places = self._places(name, [self._started_on[name]] if name in self._started_on else self._possible[name])
            calls += [each for each in places[:1] if not self._lacks_supplies(each)]
        return calls

    def other_calls(self, failed: Call) -> list[Call]:
        name = failed.part.xml_id
        return [] if self._awaited(name) else self._places(name, self._possible[name] - {failed.node.name})

    def _places(self, name: str, nodes: Iterable[str]) -> list[Call]:
        part = self._instances[name][0]
        if part.is_bundled or part.is_remote_connection or view.agent_name(part) in _NEED_THEIR_DEFINITION:
            return []
        usable = (node for node in self._wanted.nodes if node.name in nodes and not obstacle_to_validation(part, node))
        return [Call(part, node) for node in usable if not _has_unknown_secret(parameters(part, node))]

    @cached_property
    def _possible(self) -> dict[str, frozenset[str]]:
        return possible_nodes(self._wanted)

    @cached_property
    def _predecessors(self) -> Predecessors:
        read_constraints(self._wanted)
        return Predecessors(self._wanted)

    def _awaited(self, name: str) -> list[str]:
        """Return the predecessors that have to start before a primitive."""
        before = (each for each in self._predecessors.of(name) if each in self._instances)
        return [x for x in before if x in self._started_on or not any(part.active for part in self._instances[x])]

    def _lacks_supplies(self, call: Call) -> bool:
        """Return True if a predecessor has yet to mount or create what the primitive needs.

        The call would then fail for correct parameters, and what it writes would lie below the mount.
        """
        awaited = [self._instances[each] for each in self._awaited(call.part.xml_id)]
        supplies = supplies_for(call.part, awaited, call.node)
        return bool(supplies.mounts or supplies.creators)

    def report(self, calls: Sequence[Call], results: Results) -> CheckReport:
        """Return the harms and the warnings for the first calls, given the results of all."""
        harms, warnings, unanswered = [], [], []
        for call in calls:
            name = call.part.xml_id
            first = results.get((name, call.node.name))
            if first is None:
                unanswered.append(name)
            if first is None or first.result != "failed":
                continue
            own = [each for (resource, _), each in results.items() if resource == name]
            nodes = listed(each.node for each in own if each.result == "failed")
            text = f"resource {name}: its agent rejects the parameters on {nodes}: {first.reason.rstrip('.')}"
            if awaited := self._awaited(name):
                warnings.append(f"{text}. That may end when {listed(awaited)} has started")
            elif name not in self._started_on or any(each.result == "ok" for each in own):
                warnings.append(text)
            else:
                remedy = "correct them, or install what it needs"
                harms.append(Harm("parameters-rejected", (name,), f"{text}. It could not start", remedy))
        if unanswered:
            warnings.append(f"could not validate {listed(unanswered)}: no result has come in time")
        return CheckReport(tuple(map(str, harms[:MAX_LISTED])), tuple(warnings[:MAX_LISTED]), tuple(harms[:MAX_LISTED]))


def _has_unknown_secret(values: Mapping[str, str]) -> bool:
    """Return True if a value is masked, or is a secret, which is stored only with the change."""
    return any(each == MAGIC or MASK in each for each in values.values())


def _call(root: Root, wanted: Cluster, calls: Sequence[Call]) -> Results:
    """Have lrmd make the calls. One that is cut off by its timeout has no result."""
    if not calls:
        return {}
    members = Members(root, wanted, secrets.token_hex(8), tuple({each.part.xml_id for each in calls}))
    deadline, pause_s = time.monotonic() + MAX_ROUND_S, FIRST_POLL_S
    waiting, results = list(reversed(calls)), Results()
    timeouts_s: dict[tuple[str, str], float] = {}
    while (waiting or timeouts_s) and time.monotonic() < deadline:
        while waiting and len(timeouts_s) < BATCH:
            part, node = waiting.pop()
            timeouts_s[part.xml_id, node.name] = members.validate(part, node)
            pause_s = FIRST_POLL_S
        time.sleep(pause_s)
        pause_s = min(1.5 * pause_s, LAST_POLL_S)
        for action in (each for each in members.fetch() if each.action == VALIDATE):
            place = (action.resource, action.node)
            if (action.duration_ms or 0) < 1000 * timeouts_s.pop(place, 0):
                results[place] = action
    return results
