# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the nodes' facts about one resource, and words the findings. Pure functions."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ha.client.drill import networks
from ha.client.drill.model import Note, Result, result_of
from ha.client.drill.places import is_created_by_a_start, is_deficient, is_supplied
from ha.client.drill.supplies import Supplies, point_of_mount_unit
from ha.client.drill.tasks import Task
from ha.client.drill.wording import ROLLING, cannot_start, first_few, then_again
from ha.client.problems import Problem, Unchecked, not_checked, warning
from ha.client.status.drills import EXCUSED, IN_ROLL, INCOMPLETE
from ha.client.status.model import Finding
from ha.drill.model import Control, Facts, Outcome, Place, Program, Report, Tree, is_below
from ha.lrm.model import codes
from ha.lrm.model.classes import guess_error

PROGRAMS: tuple[Program, ...] = ("validate-all", "preflight")


class Comparison:
    """One resource on one node, beside the other nodes that have answered. `reports` is by node."""

    def __init__(self, task: Task, node: str, reports: Mapping[str, Report], *, is_rolling: bool = False) -> None:
        self._task, self._name, self._node, self._reports = task, task.name, node, reports
        self._is_rolling = is_rolling
        self._site = task.sites[node]
        self._facts = {
            each: reports[each].facts[site.subject.resource.id]
            for each, site in task.sites.items()
            if each in reports and site.subject.resource.id in reports[each].facts
        }
        self._own = self._facts[node]
        others = [each for each in self._facts if each != node]
        self.reference = next((each for each in others if task.sites[each].is_running), None)
        """Another node on which the resource runs."""
        self._models = others if self.reference is None else [self.reference]
        """The nodes that show what this one should have."""
        self.supplies = self._with_unknown_mounts(self._site.supplies)

    def controls(self) -> Iterator[Control]:
        """Yield what the reference must run before this node's failed programs can be judged."""
        if self.reference is None or self._site.is_running:
            return
        supplies = self.supplies
        subject = replace(self._task.sites[self.reference].subject, mounts=supplies.mounts, is_urgent=True)
        for program in PROGRAMS:
            outcome = _outcome(self._own, program)
            if outcome is None or outcome.fate not in ("failed", "timeout"):
                continue
            if outcome.names_supplied and not outcome.complaints:  # its excuse needs no control
                continue
            if program == "validate-all" or supplies.mounts:
                yield Control(subject, program)
            is_about_network = program == "validate-all" and self._task.validates_a_device
            if (supplies.addresses or supplies.creators) and not is_about_network:
                yield Control(subject, program, is_offline=True)

    def result(self, controls: Sequence[tuple[Control, Outcome]], differences: Iterable[Finding | Note] = ()) -> Result:
        """Judge the node.

        `controls` has those of `controls()` that the reference has run, and `differences` what `Standby` has found.
        """
        outcomes = {name: [outcome for each, outcome in controls if each.program == name] for name in PROGRAMS}
        lacking = [*self._unit_places(), *self._parameter_places()]
        found: list[Finding | Note] = [*self._installation(), *lacking, *self._left_out(), *self._same()]
        found += () if lacking else self._validation(outcomes["validate-all"])  # it would repeat the cause
        found += self._preflight(outcomes["preflight"])
        return result_of(self._name, self._node, (*found, *differences), is_running=self._site.is_running)

    @property
    def is_postponed(self) -> bool:
        """True if the node had no budget left for validate-all."""
        return self._own.validation is not None and self._own.validation.fate == "postponed"

    def _left_out(self) -> Iterator[Unchecked]:
        """Yield what the node's job could not check."""
        own_codes = iter(self._own.unchecked_codes)
        for text in self._own.unchecked:
            yield not_checked(next(own_codes, INCOMPLETE), [self._name, self._node], text)

    def _with_unknown_mounts(self, supplies: Supplies) -> Supplies:
        """Count as supplied what systemd would mount for the unit, and what a predecessor may have mounted."""
        possible = set(filter(None, map(point_of_mount_unit, self._own.mount_units)))
        if supplies.creators and self.reference is not None:
            possible.update(self._reports[self.reference].mounts)
        extra = sorted(possible - set(self._reports[self._node].mounts))
        return replace(supplies, mounts=tuple(dict.fromkeys((*supplies.mounts, *extra))))

    def _installation(self) -> Iterator[Problem]:
        name, node, facts = self._name, self._node, self._own
        unit = shlex.quote(self._site.subject.resource.agent_type)
        if facts.missing:  # this and enabled-at-boot have the ids that the node's configuration check gives them
            remedy = self._then(f"install it on {node}")
            yield warning("agent", [name, "type", node], self._cannot(facts.missing), remedy)
        if facts.unit_state:
            is_masked = facts.unit_state == "masked"
            cause = f"its unit {unit} is masked" if is_masked else f"its unit {unit} is invalid ({facts.unit_state})"
            remedy = f"run on {node}: systemctl {'unmask' if is_masked else 'status'} {unit}"
            yield warning("unit-unusable", [name, node], self._cannot(cause), self._then(remedy))
        if facts.unknown_accounts:
            cause = f"{node} lacks {' and '.join(facts.unknown_accounts)}, which its unit {unit} needs"
            remedy = f"create that account on {node}, with the same numeric id as on the other nodes"
            yield warning("unit-unusable", [name, node], self._cannot(cause), self._then(remedy))
        for required, state in facts.unusable_units.items():
            fault = {"not-found": "is not installed", "masked": "is masked"}.get(state, f"is invalid ({state})")
            remedy = self._then(f"provide {required} on {node}; see there: systemctl status {shlex.quote(required)}")
            yield warning("unit-unusable", [name, node], self._cannot(f"{required}, which it needs, {fault}"), remedy)
        if facts.fstab_line:
            point = self._site.subject.own_mount
            text = f"{node} also mounts {name} ({point}) by itself, and two mounts of one disk can destroy its data"
            remedy = f"remove line {facts.fstab_line} of /etc/fstab on {node}, and run there: systemctl daemon-reload"
            yield warning("mounted-at-boot", [name, node], text, self._then(remedy))
        if facts.command_to_disable and self._site.matters_at_boot:
            text = f"{node} also starts {name} at boot, so it may run twice"
            remedy = self._then(f"run on {node}: {facts.command_to_disable}")
            yield warning("enabled-at-boot", [name, "type", node], text, remedy)

    def _unit_places(self) -> Iterator[Problem]:
        """Yield what the unit needs and this node lacks. The running resource would not survive a restart either."""
        of_models = {each.path: each for node in self._models for each in self._facts[node].unit_places.values()}
        for key, here in self._own.unit_places.items():
            there, is_program = of_models.get(here.path), key.startswith("Exec")
            is_lacking = is_deficient(key, here, replace(here, kind="program") if is_program else None)
            is_made = not is_program and is_created_by_a_start(key, there or here)
            if is_lacking and not is_made and not is_supplied(here, there, self.supplies):
                yield self._lack(here, "its unit needs", "", is_program=is_program)

    def _parameter_places(self) -> Iterator[Problem]:
        for key, here in () if self._site.is_running else self._own.places.items():
            places = ((node, self._facts[node].places.get(key)) for node in self._models)
            model, there = next(((node, x) for node, x in places if x and x.state == "present"), ("", None))
            if there is None or not is_deficient(key, here, there) or is_supplied(here, there, self.supplies):
                continue
            if not is_created_by_a_start(key, there):
                naming = f"its parameter {key.split()[0]} names"
                yield self._lack(here, naming, model, is_program=there.kind == "program")

    def _lack(self, place: Place, naming: str, model: str, *, is_program: bool) -> Problem:
        node, compared = self._node, f", as on {model}" if model else ""
        fault, remedy = {
            "present": ("is not executable", f"make it executable on {node}"),
            "silent": ("is on a file system that does not answer", f"repair that file system on {node}"),
        }.get(place.state, ("is missing", f"{'install' if is_program else 'provide'} it on {node}{compared}"))
        text = self._cannot(f"{place.path}, which {naming}, {fault}")
        code = "program-missing" if is_program else "file-missing"
        return warning(code, [self._name, node, place.path], text, self._then(remedy))

    def _validation(self, controls: Sequence[Outcome]) -> Iterator[Finding | Note]:
        outcome, node = self._own.validation, self._reports[self._node].node
        if outcome is None or outcome.fate == "passed":
            return
        if outcome.fate == "skipped" and node is not None and node.is_playground:
            yield outcome.reason  # most playgrounds run without root
        elif outcome.fate in ("skipped", "postponed"):
            why = outcome.reason if outcome.fate == "skipped" else f"validate-all was left out: {outcome.reason}"
            yield from self._excused(why)
        elif outcome.lacks_secret:
            text = self._cannot(outcome.reason.replace("this node", self._node))
            remedy = self._then(f"run on {self.reference or 'a node that has the secret'}: cibsecret sync")
            yield warning("validation-failed", [self._name, self._node], text, remedy)
        elif outcome.fate != "unusable" and (excuse := self._excuse_for_validation(outcome, controls)):
            yield from self._excused(f"validate-all fails, which does not count, because {excuse}: {outcome.reason}")
        else:
            text = self._cannot(f"its agent's validate-all fails there: {outcome.reason}")
            remedy = self._then(f"correct that on {self._node}")
            yield warning("validation-failed", [self._name, self._node], text, remedy)

    def _excuse_for_validation(self, outcome: Outcome, controls: Sequence[Outcome]) -> str:
        """Return why a failure of validate-all does not count, or "" if it does."""
        if self.reference is None:  # the other nodes lack the running resource too
            others = (self._facts[node].validation for node in self._models)
            controls = [each for each in others if each is not None and each.fate == "passed"]
        if outcome.lacks_command and controls and all(_has_run(x) and not x.lacks_command for x in controls):
            return ""
        if outcome.names_supplied or self._lacks_a_supply():
            return "it needs what exists only where the resource runs"
        if outcome.refused_writes > min((each.refused_writes for each in controls), default=0):
            return "it may not write in a drill"
        if not controls or not all(map(_has_run, controls)):
            return "no other node shows that it can pass"
        if all(each.fate == "passed" or (each.code != outcome.code == codes.ERR_INSTALLED) for each in controls):
            return ""
        return f"it also fails on {self.reference}, where the resource works, if it is isolated as in a drill"

    def _lacks_a_supply(self) -> bool:
        """Return True if the node may lack something that a control would still find on the reference."""
        supplies = replace(self.supplies, mounts=())
        lacking = (each for each in self._own.places.values() if each.state == "missing")
        if any(is_supplied(each, None, supplies) for each in lacking):
            return True
        here = self._reports[self._node].node
        there = self._reports[self.reference].node if self.reference else None
        if self._task.validates_an_interface and here is not None and there is not None and not here.is_playground:
            return networks.may_be_supplied(self._site.subject.parameters.values(), supplies, here, there)
        return self._task.validates_a_device and bool(supplies.creators)

    def _preflight(self, controls: Sequence[Outcome]) -> Iterator[Finding | Note]:
        outcome, command = self._own.preflight, self._site.subject.preflight.command
        if self._task.preflight_mistake and self._node == next(iter(self._facts)):
            text = f"the preflight of {self._name} cannot run: {self._task.preflight_mistake}"
            yield warning("preflight-failed", [self._name], text, "correct it with ha config edit")
        if outcome is None or outcome.fate in ("passed", "postponed"):
            return
        complaint = self._own_complaint(outcome, controls)
        # If the control has failed too, it shows which lines follow from the missing supplies.
        has_own_cause = bool(complaint) and any(each.fate == "failed" for each in controls)
        excuse = "" if outcome.fate == "unusable" or has_own_cause else self._excuse_for_preflight(outcome, controls)
        if excuse:
            why = f"the preflight {command} fails, which does not count, because {excuse}: {outcome.reason}"
            yield from self._excused(why)
        else:
            text = f"the preflight {command} of {self._name} fails on {self._node}: {complaint or outcome.reason}"
            remedy = "install it with owner root and mode 755" if outcome.fate == "unusable" else "correct that"
            yield warning("preflight-failed", [self._name, self._node], text, self._then(f"{remedy} on {self._node}"))

    def _own_complaint(self, outcome: Outcome, controls: Sequence[Outcome]) -> str:
        """Return an error that the preflight prints neither where it passes nor in a control, or ""."""
        elsewhere = filter(None, (self._facts[node].preflight for node in self._models))
        others = (*controls, *(each for each in elsewhere if each.fate == "passed"))
        known = {signature for each in others for signature in each.complaints}
        return guess_error("\n".join(line for key, line in outcome.complaints.items() if key not in known))

    def _excused(self, why: str) -> Iterator[Unchecked | Note]:
        yield not_checked(EXCUSED, [self._name, self._node], why)
        yield why

    def _excuse_for_preflight(self, outcome: Outcome, controls: Sequence[Outcome]) -> str:
        """Return why a failure of the preflight command does not count, or "" if it does."""
        if self._site.is_running or not self.supplies.has_any:
            return ""
        end = outcome.fate, outcome.code, outcome.signature
        is_alike = any((each.fate, each.code, each.signature) == end for each in controls)
        if outcome.names_supplied or (is_alike and self._passes_elsewhere()):
            return "it needs what exists only where the resource runs"
        has_controls = bool(controls) and all(map(_has_run, controls))
        is_known_to_pass = self.reference is None and self._passes_elsewhere()
        if self.supplies.mounts and not (has_controls or is_known_to_pass):
            return f"it may need {', '.join(self.supplies.mounts)}"
        return ""

    def _passes_elsewhere(self) -> bool:
        return any(each and each.fate == "passed" for each in (self._facts[node].preflight for node in self._models))

    def _same(self) -> Iterator[Finding]:
        """Compare with the first node that has answered, which is the best reference."""
        name, node, first = self._name, self._node, next(iter(self._facts))
        for path in self._own.trees:
            own, theirs = self._tree(node, path), self._tree(first, path)
            if own.failure or theirs.failure:
                reason = own.failure or f"on {first}, {theirs.failure}"
                text = f"{path} was not compared: {reason}"
                yield not_checked("drill-files-unreadable", [name, node, path], text)
            elif node == first:
                if all(self._tree(each, path) == Tree() for each in self._facts):
                    text = f"{path}, which the preflight of {name} names, exists on no node"
                    yield warning("files-differ", [name, path], text, "correct the path with ha config edit")
            elif self._reports[node].key_id != self._reports[first].key_id:
                text = f"{path} was not compared: {node} and {first} sign with different keys"
                yield not_checked("drill-keys-differ", [name, node, path], text)
            elif differences := _differences(own, theirs, self.supplies):
                text = f"the files of {name} on {node} are not as on {first}: {first_few(differences)}"
                remedy = self._then(f"make {path} equal on {node} and {first}")
                if self._is_rolling:
                    yield not_checked(IN_ROLL, [name, node, path], f"{ROLLING}: {text}")
                else:
                    yield warning("files-differ", [name, node, path], text, remedy)

    def _tree(self, node: str, path: str) -> Tree:
        return self._reports[node].trees[self._facts[node].trees[path]]

    def _cannot(self, cause: str) -> str:
        return cannot_start(self._name, self._node, cause)

    def _then(self, remedy: str) -> str:
        return then_again(remedy, self._name)


def _outcome(facts: Facts, program: Program) -> Outcome | None:
    return facts.preflight if program == "preflight" else facts.validation


def _has_run(outcome: Outcome) -> bool:
    return outcome.fate in ("passed", "failed", "timeout")


def _differences(own: Tree, theirs: Tree, supplies: Supplies) -> list[str]:
    """Describe the files that differ. Of a folder that only one node has, the contents are not listed."""
    found: list[str] = []
    skipped = [*supplies.mounts, *supplies.paths]
    for path in sorted(own.digests.keys() | theirs.digests.keys()):
        here, there = own.digests.get(path), theirs.digests.get(path)
        if here != there and not is_below(path, skipped):
            if "supplied" not in (here, there):
                found.append(f"{path} {'is missing' if here is None else 'is extra' if there is None else 'differs'}")
            skipped += [path] if {here, there} & {"folder", "supplied"} else []
    return found
