# SPDX-License-Identifier: GPL-2.0-or-later
"""Examines this node for all subjects of a plan."""

from __future__ import annotations

import os
import time
from collections import ChainMap
from collections.abc import Mapping
from typing import BinaryIO

import msgspec
from msgspec.structs import replace

from ha.config.agent_cache import CachedAgentFiles
from ha.config.agent_files import METADATA_TIMEOUT_S
from ha.config.agent_metadata import Agent, AgentError, Metadata, read_metadata
from ha.drill import trees
from ha.drill.file_systems import FileSystems
from ha.drill.holdings import read_holdings
from ha.drill.keys import Keys, read_keys
from ha.drill.model import (
    OUT_OF_TIME,
    UNIT_UNREADABLE,
    Control,
    Facts,
    Holdings,
    NodeFacts,
    Outcome,
    Plan,
    Report,
    Subject,
    Tree,
    is_below,
)
from ha.drill.node import fstab_lines, read_node
from ha.drill.packages import Packages
from ha.drill.places import Places, named_paths
from ha.drill.ports import knock
from ha.drill.programs import Programs
from ha.drill.sandbox import Isolation
from ha.drill.starts import Span, Starts, starts_of
from ha.drill.units import SystemdError, Unit, read_units
from ha.drill.uses import Service, read_uses
from ha.lib.masking import secrets_in
from ha.lrm.model.units import UNIT_CLASSES, unit_name
from ha.lrm.msg import Resource
from ha.root import Root
from ha.runner import secrets
from ha.runner.places import agent_environment

_OUT_OF_TIME = Outcome("postponed", "the time for the drill is over")


def main(source: BinaryIO, sink: BinaryIO) -> None:
    plan = msgspec.json.decode(source.readline(), type=Plan)
    starts = msgspec.json.decode(source.readline(), type=dict[str, int])
    spans = msgspec.json.decode(source.readline() or b"{}", type=dict[str, Span])  # lrmd of 0.4.0 writes none
    sink.write(msgspec.json.encode(Examination(Root.choose(), plan, starts, spans).report()))
    sink.flush()


class Examination:
    """`starts` has the Unix time in ms of each resource's first start on this node, and `spans` its latest start."""

    def __init__(
        self, root: Root, plan: Plan, starts: Mapping[str, int], spans: Mapping[str, Span] | None = None
    ) -> None:
        self._root, self._plan, self._starts, self._spans = root, plan, starts, dict(spans or {})
        self._deadline = time.monotonic() + plan.limit_ms / 1000
        self._environment = agent_environment(root, root.node_name())
        self._agents = CachedAgentFiles(root, METADATA_TIMEOUT_S, trusts_cache=True)
        self._programs = Programs(root, self._environment)
        self._file_systems = FileSystems()
        self._places = Places(self._file_systems, self._environment["PATH"])
        self._metadata: dict[Agent, Metadata | None] = {}
        self._validations: dict[object, Outcome] = {}
        self._validation_ms = 0
        self._units: dict[str, Unit] = {}
        """By the id of the resource."""

    def report(self) -> Report:
        """Run the programs first, because a fork is unsafe once a thread waits for a dead mount."""
        subjects = self._plan.subjects
        controls = tuple(map(self._control, self._plan.controls))
        facts = self._installations()
        usable = [each for each in subjects if not facts[each.resource.id].missing]
        for each in subjects:
            known, outcome = facts[each.resource.id], self._preflight(each)
            if outcome is _OUT_OF_TIME:
                known = _with_unchecked(known, OUT_OF_TIME, f"its preflight was left out: {_OUT_OF_TIME.reason}")
            facts[each.resource.id] = replace(known, preflight=outcome)
        for each in usable:
            facts[each.resource.id] = replace(facts[each.resource.id], validation=self._validation(each))
        for each in usable:
            facts[each.resource.id] = self._with_places(each, facts[each.resource.id])
        report = Report(facts, controls, mounts=self._file_systems.with_data())
        keys = read_keys(self._root, self._plan.salt)
        if self._plan.servers:
            from ha.drill.databases import examine_servers  # most drills meet no database

            report = replace(report, servers=examine_servers(self._plan, keys))
        report = replace(self._with_trees(report, keys), key_id=keys.id if keys else "")
        return replace(self._with_comparisons(report, keys), processor_ms=_processor_ms())

    def _with_comparisons(self, report: Report, keys: Keys | None) -> Report:
        """Add what is compared between machines. The nodes of a playground share one."""
        plan = self._plan
        if self._root.prefix:
            return replace(report, node=NodeFacts(is_playground=True))
        packages = Packages(self._environment)
        services = {
            each.resource.id: Service(each, self._units.get(each.resource.id), self._starts_of(each))
            for each in plan.subjects
            if each.wants_use and not report.facts[each.resource.id].missing
        }
        uses = read_uses(services, self._file_systems, packages)
        lines = fstab_lines([each for each in plan.subjects if each.own_mount], self._places)
        return replace(
            report,
            facts={x: replace(each, use=uses.get(x), fstab_line=lines.get(x, 0)) for x, each in report.facts.items()},
            holdings=self._with_rivals(read_holdings(plan, keys, self._file_systems, packages)),
            answered_knocks=knock(plan.knocks),
            node=read_node(self._root, keys) if plan.wants_node else None,
        )

    def _with_rivals(self, holdings: Mapping[str, Holdings]) -> dict[str, Holdings]:
        names = {name for use in self._plan.uses.values() for name in use.rival_units}
        try:
            units = read_units(self._root, sorted(filter(self._command_to_disable, names)), self._environment)
        except SystemdError as error:
            return {key: replace(each, gap=str(error)) for key, each in holdings.items()}
        stopped = {name for name, unit in units.items() if unit.is_stopped and unit.load_state == "loaded"}
        return {
            key: replace(each, enabled_rivals=tuple(x for x in self._plan.uses[key].rival_units if x in stopped))
            for key, each in holdings.items()
        }

    def _command_to_disable(self, unit: str) -> str:
        return self._agents.command_to_disable(Agent("systemd", "", unit))

    def _starts_of(self, subject: Subject) -> Starts:
        names = (subject.resource.id, *subject.creators)
        of_units = {name: span for name in names if name in self._units and (span := self._units[name].start)}
        return starts_of(names, self._starts, ChainMap(of_units, self._spans))

    def _installations(self) -> dict[str, Facts]:
        """Return whether each subject's agent or unit is there, and whether the system starts it."""
        agents = (agent for each in self._plan.subjects for agent in (each.resource, *each.creator_agents))
        names = {each.id: name for each in agents if (name := _unit_of(each))}
        failure = ""
        try:
            units = read_units(self._root, sorted(set(names.values())), self._environment)
            self._units = {resource: units[name] for resource, name in names.items()}
        except SystemdError as error:
            failure = str(error)
        return {
            each.resource.id: _with_unchecked(Facts(), UNIT_UNREADABLE, failure)
            if failure and each.resource.id in names
            else self._installation(each)
            for each in self._plan.subjects
        }

    def _installation(self, subject: Subject) -> Facts:
        agent, unit = _agent_of(subject), self._units.get(subject.resource.id)
        if unit is not None and unit.load_state != "not-found":
            if unit.load_state != "loaded":
                return Facts(unit_state=unit.load_state)
            return Facts(
                unknown_accounts=unit.unknown_accounts(),
                command_to_disable=self._agents.command_to_disable(agent),
                unusable_units=unit.unusable,
                mount_units=unit.mount_units,
                unit_files=tuple(each for each in unit.files if is_below(each, ("/etc", "/run"))),
            )
        if (path := self._agents.path(agent)) is None:
            kind = "unit" if agent.agent_class == "systemd" else "agent"
            return Facts(missing=f"the {kind} {agent.type if kind == 'unit' else agent} is not installed")
        if not os.access(path, os.X_OK):
            return Facts(missing=f"the agent {path} is not installed as an executable file")
        return Facts(command_to_disable=self._agents.command_to_disable(agent))

    def _preflight(self, subject: Subject, isolation: Isolation | None = None) -> Outcome | None:
        if not subject.preflight.command:
            return None
        if time.monotonic() > self._deadline:
            return _OUT_OF_TIME
        return self._programs.preflight(subject, self._secrets(subject), isolation)

    def _validation(self, subject: Subject, *, is_offline: bool = False) -> Outcome | None:
        """Call validate-all, once for all resources with the same agent and parameters, while the budget lasts."""
        agent = _agent_of(subject)
        if not subject.validation_timeout_ms or (path := self._agents.path(agent)) is None:
            return None
        owner = subject.resource.id if secrets.MAGIC in subject.parameters.values() else ""
        key = (agent, owner, *sorted(subject.parameters.items()), subject.mounts, subject.supplied, is_offline)
        if key not in self._validations:
            budget_ms = self._plan.budget_ms
            if budget_ms is not None and self._validation_ms >= budget_ms and not subject.is_urgent:
                return Outcome("postponed")
            if time.monotonic() > self._deadline:
                return _OUT_OF_TIME
            declared, before_ms = self._secret_names(subject), _processor_ms()
            self._validations[key] = self._programs.validate(subject, path, declared, is_offline=is_offline)
            self._validation_ms += _processor_ms() - before_ms
        return self._validations[key]

    def _control(self, control: Control) -> Outcome:
        if control.program == "preflight":
            outcome = self._preflight(control.subject, Isolation(False, control.subject.mounts, control.is_offline))
        else:
            outcome = self._validation(control.subject, is_offline=control.is_offline)
        return outcome or Outcome("skipped", "the agent is not installed")

    def _with_places(self, subject: Subject, facts: Facts) -> Facts:
        metadata, unit = self._metadata_of(subject), self._units.get(subject.resource.id)
        defaults = {each.name: each.default for each in (metadata or Metadata()).parameters if not each.deprecated}
        paths = dict(named_paths(defaults | subject.parameters))
        needs = unit.needs if unit else {}
        hidden = self._secrets(subject) if paths or needs else ()
        starts = self._starts_of(subject)
        places, unit_places = (
            {key: self._places.examine(path, subject.mounts, starts, hidden) for key, path in each.items()}
            for each in (paths, needs)
        )
        return replace(facts, places=places, unit_places=unit_places)

    def _with_trees(self, report: Report, keys: Keys | None) -> Report:
        subjects = [each for each in self._plan.subjects if each.preflight.same]
        wanted = list(dict.fromkeys((path, each.mounts) for each in subjects for path in each.preflight.same))
        if not wanted:
            return report
        facts = dict(report.facts)
        for each in subjects:
            indexes = {path: wanted.index((path, each.mounts)) for path in each.preflight.same}
            facts[each.resource.id] = replace(facts[each.resource.id], trees=indexes)
        if keys is None:
            return replace(report, facts=facts, trees=(Tree(failure="the cluster's key cannot be read"),) * len(wanted))
        found = tuple(trees.read_tree(self._file_systems, path, mounts, keys.own) for path, mounts in wanted)
        return replace(report, facts=facts, trees=found)

    def _metadata_of(self, subject: Subject) -> Metadata | None:
        """Return the metadata of an OCF agent, or None if it has none that can be read."""
        agent = _agent_of(subject)
        if agent not in self._metadata:
            try:
                xml = self._agents.metadata_xml(agent) if agent.agent_class == "ocf" else ""
                self._metadata[agent] = read_metadata(xml.encode()) if agent.agent_class == "ocf" else Metadata()
            except AgentError:  # `ha config check` reports it
                self._metadata[agent] = None
        return self._metadata[agent]

    def _secret_names(self, subject: Subject) -> frozenset[str]:
        """Return the parameters that the agent declares secret. Without its metadata, those are all."""
        metadata = self._metadata_of(subject)
        return frozenset(subject.parameters) if metadata is None else metadata.secret_parameters

    def _secrets(self, subject: Subject) -> set[str]:
        found = secrets_in(subject.parameters.items(), self._secret_names(subject))
        try:
            filled = secrets.substitute(self._root, subject.resource.id, subject.parameters)
        except secrets.SecretError:  # the validation reports it
            return found
        return {*found, *secrets.stored_values(subject.parameters, filled)}


def _agent_of(subject: Subject) -> Agent:
    return Agent(subject.resource.agent_class, subject.resource.provider, subject.resource.agent_type)


def _with_unchecked(facts: Facts, code: str, text: str) -> Facts:
    return replace(facts, unchecked=(*facts.unchecked, text), unchecked_codes=(*facts.unchecked_codes, code))


def _unit_of(resource: Resource) -> str:
    """Return the name of the unit that the resource may be, or "". A template is not a unit."""
    try:
        name = unit_name(resource.agent_type) if resource.agent_class in UNIT_CLASSES else ""
    except ValueError:
        return ""
    return "" if "@." in name else name


def _processor_ms() -> int:
    """Return the processor time of this process and of its children that have ended."""
    return int(sum(os.times()[:4]) * 1000)
