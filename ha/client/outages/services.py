# SPDX-License-Identifier: GPL-2.0-or-later
"""What a change does to the running services and the healthy nodes. No I/O.

Rule. The cluster is played until it is idle, once with the change and once with only those stops that the change asks
for. A service that runs now is harmed if it is down only with the change. So a repair does no harm, and neither does
the stop of what depends on a disabled resource.
"""

from __future__ import annotations

import copy
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property

from lxml.etree import _Element as Element

from ha.cib.language.node_names import node_key
from ha.client.forecast.baseline import fencer_of
from ha.client.forecast.convergence import Converged, Simulator, outcomes_of
from ha.client.forecast.model import Outcome, Placement
from ha.client.forecast.outcomes import census, instances_by_id, reasons_of
from ha.client.forecast.quorum import Survivors
from ha.client.forecast.record import DOWN, FailingStart
from ha.client.forecast.sbd_resets import reset_by_absence
from ha.client.forecast.settings import Settings
from ha.client.forecast.variants import ignore_rules_on
from ha.client.outages.model import Harm
from ha.client.plan import handover
from ha.client.problems import Problem
from ha.config.name_lists import listed
from ha.pe.core.configuration.operations import parameters
from ha.pe.explain.recorded_run import judge
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.view import disabled, is_there, present_members
from ha.stonith.model.sbd_lease import describe_reset

MAX_EXPLAINED = 5


class Change:
    """One change of a running cluster, played when it is created. That raises CibError.

    `present` and `wanted` are the unscheduled views of the CIBs before and after it. The members `absent` first hand
    over their resources, and then leave. The `failing` starts fail, and all others succeed.
    """

    def __init__(
        self,
        present: Cluster,
        wanted: Cluster,
        settings: Settings,
        absent: Collection[str] = (),
        failing: Sequence[FailingStart] = (),
    ) -> None:
        self._present, self._wanted = present, wanted
        self._settings, self._absent, self._failing = settings, absent, failing
        self._parts = instances_by_id(wanted)
        self._running = [each for each in census(present).placements.values() if each.nodes]
        self._cib, self._end = self._play_change()
        if self._down(self._end) and (unknown := _attributes_to_come(self._end)):
            self._cib, self._end = self._play_change(unknown)

    @property
    def failed_starts(self) -> Sequence[FailingStart]:
        """The failing starts that the cluster would try."""
        return self._end.failed_starts

    def harms(self) -> list[Harm]:
        return [*self._fenced_nodes(), *self._reset_nodes(), *(self._lost_quorum() or self._left_down())]

    def unstoppable(self) -> dict[str, list[str]]:
        """Return the managed primitives that could not leave each absent node, because their stop must wait."""
        nodes = (node for node in self._end.cluster.nodes if self._end.is_idle and node.name in self._absent)
        return {node.name: names for node in nodes if (names := [each.xml_id for each in node.running if each.managed])}

    def _play_change(self, unknown_attributes: Collection[str] = ()) -> tuple[EditedCib, Converged]:
        cib = EditedCib(copy.deepcopy(_root_of(self._wanted)))
        for name in self._absent:
            cib.set_transient(cib.node_state(name), "standby", "on")
        ignore_rules_on(cib, unknown_attributes)
        return cib, self._converge(cib)

    @cached_property
    def _end_without_change(self) -> Converged:
        """The idle cluster after nothing but the stops that are asked for."""
        before = instances_by_id(self._present)
        asked = {handover.unit_of(before[each.resource][0]) for each in self._running if self._is_asked(each)}
        return self._converge(EditedCib(handover.with_disabled(_root_of(self._present), asked)))

    def _converge(self, cib: EditedCib) -> Converged:
        now_s, promoted = self._present.now, {each.resource for each in self._running if each.promoted}
        simulator = Simulator(fencer_of(cib, self._settings, now_s), {}, now_s, self._failing)
        return simulator.converge(cib, promoted=promoted)

    def _is_asked(self, running: Placement) -> bool:
        """Return True if the new configuration itself says that a primitive is to stop, or to be demoted."""
        parts = self._parts.get(running.resource)
        if parts is None or self._wanted.stop_all or disabled(parts[0]):
            return True
        return bool(running.promoted) and parts[0].meta.get("target-role", "").lower() in ("unpromoted", "slave")

    @cached_property
    def _services(self) -> list[Placement]:
        """The primitives that are to keep running. stonithd uses a fence device even if it is not started."""
        kept = (each for each in self._running if not each.is_fence_device and not self._is_asked(each))
        return [each for each in kept if not self._parts[each.resource][0].is_remote_connection]

    def _down(self, end: Converged) -> dict[str, Outcome]:
        outcomes = outcomes_of(self._services, end, (), 0) if end.is_idle else ()
        return {each.resource: each for each in outcomes if each.result in DOWN}

    def _left_down(self) -> list[Harm]:
        down = self._down(self._end)
        anyway = self._down(self._end_without_change) if down else {}
        harmed = [each for name, each in down.items() if name not in anyway or (anyway[name].after and not each.after)]
        return list(self._explained(harmed)) if harmed else []

    def _explained(self, harmed: Sequence[Outcome]) -> Iterator[Harm]:
        """Yield one harm for the services that have the same cause. A group's members then share one line."""
        judged = judge(self._cib.root, self._present.now)
        instances = instances_by_id(judged.cluster)
        by_unit: dict[tuple[str, bool], list[Outcome]] = defaultdict(list)
        for each in harmed:
            by_unit[instances[each.resource][0].outermost.id, bool(each.after)].append(each)
        units = list(by_unit.items())
        for (unit, is_demoted), outcomes in units[:MAX_EXPLAINED]:
            first, names = outcomes[0], tuple(each.resource for each in outcomes)
            reasons = reasons_of(judged, instances[first.resource], self._absent, self.failed_starts)
            cause = "; ".join(each.text for each in reasons) or "no other node can run it"
            state = "be left without a promoted instance" if is_demoted else "stop and stay down"
            remedies = dict.fromkeys(each.remedy for each in reasons if self._is_of_today(each, first))
            remedy = "; or ".join((*remedies, f"to stop it on purpose, first run: ha resource stop {unit}"))
            yield Harm("service-down", names, f"{listed(names)} would {state} ({cause})", remedy)
        if more := tuple(each.resource for _, outcomes in units[MAX_EXPLAINED:] for each in outcomes):
            yield Harm("service-down", more, f"{listed(more)} would stay down too", "")

    def _is_of_today(self, reason: Problem, outcome: Outcome) -> bool:
        """Return True if a reason keeps a service off another node already, so that its remedy can be followed now."""
        nodes = [node for node in self._present.nodes if node.name in reason.subjects]
        if reason.code == "node-standby":
            return all(node.standby for node in nodes)
        if not (_constraint_ids(self._wanted) - _constraint_ids(self._present)).isdisjoint(reason.subjects):
            return False
        is_elsewhere = bool(nodes) and not any(node.name in outcome.before for node in nodes)
        return bool(reason.remedy) and is_elsewhere

    def _fenced_nodes(self) -> Iterator[Harm]:
        healthy = (node.name for node in self._present.nodes if is_there(node) and not node.unclean)
        for name in healthy:
            if name in self._end.fences and name not in self._end_without_change.fences:
                failed = [each.resource_id for each in self._wanted.failed if each.node.name == name]
                if failed:
                    cause, remedy = f" for the failure of {listed(failed)}", "fix that, then: ha resource cleanup"
                else:
                    cause, remedy = "", f"first move its resources away: ha node standby {name}"
                yield Harm("node-fenced", (name,), f"the healthy node {name} would be fenced{cause}", remedy)

    @cached_property
    def _members(self) -> list[str]:
        return [node.name for node in present_members(self._present)]

    def _reset_nodes(self) -> Iterator[Harm]:
        reset = reset_by_absence(self._settings, self._members, self._absent) if self._absent else []
        if others := tuple(name for name in reset if name not in self._absent):
            text = describe_reset(others, f"the stop of {listed(self._absent)}")
            yield Harm("node-fenced", others, text, "repair the disk or its path first")

    def _lost_quorum(self) -> list[Harm]:
        """Return a harm if the absent nodes take quorum from the services. Unmanaged ones do not need it."""
        remaining = [name for name in self._members if name not in self._absent]
        if not (self._absent and remaining and self._present.quorate) or self._wanted.no_quorum_policy == "ignore":
            return []
        survivors = Survivors(self._settings, remaining, list(self._absent))
        names = tuple(each.resource for each in self._services if self._parts[each.resource][0].managed)
        if not names or survivors.have_quorum(is_fenced=True):
            return []
        effect = "not be recovered after a failure" if self._wanted.no_quorum_policy == "freeze" else "stop"
        votes = "; ".join(filter(None, (survivors.votes_left, survivors.refusal)))
        text = f"quorum would end without {listed(self._absent)} ({votes}), so {listed(names)} would {effect}"
        offline = sorted(self._settings.votes.keys() - set(map(node_key, self._members)))
        first = f"first start {listed(offline)}; or " if offline else ""
        return [Harm("quorum-lost", names, text, f"{first}to stop the whole cluster, run: ha cluster stop --all")]


def _root_of(cluster: Cluster) -> Element:
    return cluster.document.root


def _constraint_ids(cluster: Cluster) -> set[str | None]:
    return {each.get("id") for each in _root_of(cluster).iterfind("configuration/constraints/*")}


def _attributes_to_come(end: Converged) -> set[str]:
    """Return the node attributes that rules read, and that a resource may set when it has been started or promoted.

    Nobody knows their values before that. An agent takes the name from a parameter, or builds it from its own name or
    that of the resource, as in pingd, ethmonitor-eth0 and db-status.
    """
    rules = _root_of(end.cluster).iterfind("configuration/constraints/rsc_location//expression")
    read = {each.get("attribute", "") for each in rules}
    started = {each.resource for each in end.performed if each.operation in ("start", "promote")}
    setters = [parts[0] for name, parts in instances_by_id(end.cluster).items() if name in started]
    return {name for name in read if any(_may_set(part, name) for part in setters)}


def _may_set(part: Resource, attribute: str) -> bool:
    agent = part.xml.get("type") or ""
    is_named_after_it = f"-{part.xml_id}-" in f"-{attribute}-" or (bool(agent) and attribute.startswith(agent))
    return is_named_after_it or attribute in parameters(part, None).values()
