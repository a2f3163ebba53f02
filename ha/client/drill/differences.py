# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares a standby with the reference in the things that the running service uses. Pure functions.

Problem. Two healthy nodes differ in thousands of things, and one false alarm teaches the operator to ignore all.

Rule. Only what the service uses is compared, and only a difference to the standby's disadvantage is a finding. So a
newer package is none, nor is a further file, nor another user id unless it owns the service's data.
"""

from __future__ import annotations

import shlex
import time
from collections.abc import Iterator, Mapping
from ipaddress import ip_address
from typing import TypeAlias

from msgspec.structs import replace

from ha.client.drill.model import Circumstances, Note
from ha.client.drill.networks import shared_networks
from ha.client.drill.supplies import Supplies
from ha.client.drill.tasks import Task
from ha.client.drill.versions import is_older
from ha.client.drill.wording import ROLLING, cannot_start, first_few, then_again
from ha.client.problems import Problem, not_checked, warning
from ha.client.status.drills import EXCUSED, IN_ROLL, UNANSWERED
from ha.client.status.model import Finding
from ha.drill.model import Holdings, Listener, NodeFacts, Report, Use, is_below
from ha.drill.settings import pattern_of

MAX_SUBJECTS = 20
Door: TypeAlias = tuple[str, int]
"""An address and a TCP port."""


class Standby:
    """One resource on one node where it does not run. `reports` are those of the first round."""

    def __init__(
        self, task: Task, node: str, reference: str, reports: Mapping[str, Report], supplies: Supplies
    ) -> None:
        self.name, self.node, self.reference = task.name, node, reference
        self.key = f"{task.name} {node}"
        here, there = task.sites[node].subject, task.sites[reference].subject
        self._facts, model = reports[node].facts[here.resource.id], reports[reference].facts[there.resource.id]
        self._here, self._there = reports[node].node or NodeFacts(), reports[reference].node or NodeFacts()
        self._has_one_key = reports[node].key_id == reports[reference].key_id != ""
        self._listed = here.preflight.same
        self._is_database = bool(task.servers)
        self.is_comparable = here.parameters == there.parameters
        is_installed = not (self._facts.missing or self._facts.unit_state)
        # A node of release 0.4.0 cannot answer, which the comparison of the nodes reports.
        self.has_anything_to_compare = is_installed and model.use is not None and reports[node].node is not None
        self.use = self._required_of(model.use or Use(), supplies)

    def _required_of(self, use: Use, supplies: Supplies) -> Use:
        """Return the use without the files that predecessors supply, or that are named after the reference."""
        own_name = pattern_of((self.reference, self._there.host_name.partition(".")[0]))
        assert own_name is not None
        skipped = (*supplies.mounts, *supplies.paths)

        def required(*paths: str) -> tuple[str, ...]:
            return tuple(x for x in dict.fromkeys(paths) if not is_below(x, skipped) and not own_name.search(x))

        settings = required(*use.settings, *self._facts.unit_files)
        return replace(use, inputs=required(*use.inputs), settings=settings, named=required(*use.named))

    @property
    def doors(self) -> list[tuple[Door, Door]]:
        """Each port that clients may use, on this node and on the reference, in each network that both are on."""
        tcp = (each for each in self.use.listeners if each.protocol == "tcp")
        public = [each for each in tcp if not ip_address(each.address).is_loopback]
        pairs = (
            ((here, each.port), (there, each.port))
            for here, there in shared_networks(self._here, self._there)
            for each in public
            if each.address == "::" or (":" in each.address) == (":" in here)
        )
        return list(dict.fromkeys(pairs)) if self.is_comparable else []

    def silent_doors(self, answers: Mapping[str, Report]) -> list[tuple[Door, Door]]:
        """Return the doors at which this node has not answered the reference."""
        knocker = answers.get(self.reference)
        return [] if knocker is None else [each for each in self.doors if each[0] not in knocker.answered_knocks]

    def differences(
        self, answers: Mapping[str, Report], controls: Mapping[str, Report], circumstances: Circumstances
    ) -> Iterator[Finding | Note]:
        """Yield the findings, given the reports of the second round and of the third."""
        if not self.is_comparable:
            yield self._not_compared(EXCUSED, "it has other parameters there")
            return
        here, there = (answers.get(name, Report()).holdings.get(self.key) for name in (self.node, self.reference))
        if here is None or there is None:
            yield self._not_compared(UNANSWERED, f"{self.reference if here else self.node} has not answered")
            return
        yield from self._rivals({self.node: here, self.reference: there})
        yield from self._accounts(here, there)
        yield from self._taken_ports(here, circumstances)
        yield from self._blocked_ports(answers, controls)
        yield from self._memory()
        if gap := here.gap or there.gap:
            yield self._not_compared("drill-files-unreadable", gap)
            return
        if self.use.gap:
            yield self._not_compared(EXCUSED, self.use.gap)
        yield from self._certificates(here, there, circumstances.now_s)
        yield from self._inputs(here, there)
        software = [*self._packages(here, there), *self._settings(here, there)]
        if circumstances.is_rolling and software:
            yield not_checked(IN_ROLL, self._subjects, f"{ROLLING}: {software[0].text}")
        else:
            yield from software

    def _rivals(self, holdings: Mapping[str, Holdings]) -> Iterator[Problem]:
        for node, each in holdings.items():
            for unit in each.enabled_rivals[:1]:
                text = f"{node} also starts {unit} at boot, which runs the program of {self.name}, so it may run twice"
                remedy = self._then(f"run on {node}: systemctl disable {shlex.quote(unit)}")
                yield warning("enabled-at-boot", [self.name, "type", node], text, remedy)

    def _accounts(self, here: Holdings, there: Holdings) -> Iterator[Problem]:
        if self._facts.unknown_accounts:  # `Comparison` reports that the unit cannot start
            return
        node, reference, causes = self.node, self.reference, []
        for account, theirs in there.ids.items():
            if account not in here.ids:
                causes.append(f"{node} lacks the {account}, which has the id {theirs} on {reference}")
            elif here.ids.get(account, theirs) != theirs and account in self.use.owners:
                ids = f"the id {here.ids[account]} on {node} and {theirs} on {reference}"
                causes.append(f"the {account}, which owns files in {self.use.owners[account]}, has {ids}")
        if causes:
            remedy = f"give the account on {node} the id that it has on {reference}, with useradd, usermod or groupmod"
            yield warning("account-differs", self._subjects, self._may_fail(causes[0]), self._then(remedy))

    def _taken_ports(self, here: Holdings, circumstances: Circumstances) -> Iterator[Problem]:
        harmless = {(each.protocol, each.address, each.port) for each in self.use.neighbours}
        # A service that listens on its node's own address would take that of this node.
        addresses = {theirs: own for own, theirs in shared_networks(self._here, self._there)}
        wanted = [replace(each, address=addresses.get(each.address, each.address)) for each in self.use.listeners]
        for other in here.listeners:
            # The cluster knows about its own resources, and constraints may well keep them apart.
            is_of_cluster = other.service.partition(":")[0] in circumstances.services
            if is_of_cluster or (other.protocol, other.address, other.port) in harmless:
                continue
            if any(_collide(own, other) for own in wanted):
                port, program = f"{other.port}/{other.protocol}", other.program or "another program"
                program += f" ({other.service})" if other.service else ""
                cause = f"{program} has its port {port}, on which it listens on {self.reference}"
                remedy = self._then(f"stop that program on {self.node}, or give it another port")
                yield warning("port-taken", [*self._subjects, port], cannot_start(*self._subjects, cause), remedy)

    def _blocked_ports(self, answers: Mapping[str, Report], controls: Mapping[str, Report]) -> Iterator[Problem]:
        answered = controls.get(self.node, Report()).answered_knocks
        for (address, port), theirs in self.silent_doors(answers):
            if theirs in answered:
                sides = f"its port {port}/tcp is blocked at {address}, but open on {self.reference} at {theirs[0]}"
                text = f"clients may not reach {self.name} on {self.node}: {sides}"
                remedy = self._then(f"allow that port in the firewall of {self.node}")
                yield warning("port-blocked", [*self._subjects, f"{port}/tcp"], text, remedy)

    def _memory(self) -> Iterator[Problem]:
        needed, available = self.use.memory_kib, self._here.available_kib
        if needed > available:
            sides = f"it uses {needed >> 10} MiB of memory on {self.reference}, and {available >> 10} MiB are available"
            remedy = self._then(f"add or free memory on {self.node}")
            yield warning("memory-too-small", self._subjects, self._may_fail(f"{sides} on {self.node}"), remedy)

    def _certificates(self, here: Holdings, there: Holdings, now_s: int) -> Iterator[Problem]:
        for path, theirs in there.files.items():
            if path in here.files and 0 < here.files[path].expires_at_s < now_s < theirs.expires_at_s:
                text = (
                    f"clients may reject {self.name} on {self.node}: the certificate {path} has expired there on "
                    f"{_day(here.files[path].expires_at_s)}, and is valid on {self.reference} until "
                    f"{_day(theirs.expires_at_s)}"
                )
                remedy = self._then(f"renew it on {self.node}, or copy it with its key from {self.reference}")
                yield warning("certificate-expired", [*self._subjects, path], text, remedy)

    def _inputs(self, here: Holdings, there: Holdings) -> Iterator[Problem]:
        # Another version of a package may well start its service in another way.
        for path in self.use.inputs if _has_same_versions(here, there) else ():
            if path in there.files and path not in here.files and not self._is_reported(path):
                cause = f"{path}, which its command line names, is missing"
                remedy = self._then(f"provide it on {self.node}, as on {self.reference}")
                yield warning("file-missing", [*self._subjects, path], cannot_start(*self._subjects, cause), remedy)

    def _packages(self, here: Holdings, there: Holdings) -> Iterator[Problem]:
        causes = {}
        for name, theirs in there.versions.items() if here.package_manager == there.package_manager else ():
            if name not in here.versions:
                causes[name] = f"{name} is not installed, but {self.reference} has {theirs}"
            elif is_older(here.versions[name], theirs):
                causes[name] = f"{name} has the version {here.versions[name]}, but {self.reference} has {theirs}"
        if causes:
            remedy = f"install or upgrade them on {self.node}"
            text = f"the packages of {self.name} on {self.node} are not as on {self.reference}"
            text += f": {first_few(list(causes.values()))}"
            yield warning("package-differs", self._subjects, text, self._then(remedy), among=causes)

    def _settings(self, here: Holdings, there: Holdings) -> Iterator[Finding]:
        if not _has_same_versions(here, there) or here.package_manager != there.package_manager:
            yield self._not_compared(EXCUSED, "its files differ with the versions of its packages")
            return
        if self.use.settings and not self._has_one_key:
            yield self._not_compared("drill-keys-differ", "the nodes sign the digests of its files with different keys")
        paths = dict.fromkeys((*self.use.inputs, *self.use.settings, *self.use.named))
        found = {path: f"{path} {how}" for path in paths if (how := self._how_it_differs(path, here, there))}
        if found:
            text = f"the configuration of {self.name} on {self.node} is not as on {self.reference}"
            text += f": {first_few(list(found.values()))}"
            remedy = f"give those files on {self.node} the content, owner and mode that they have on {self.reference}"
            remedy = self._then(f"{remedy}, but keep a node's own name, address or number")
            # With the files among its subjects, an accepted warning counts again when a further one differs.
            yield warning("configuration-differs", self._subjects, text, remedy, among=list(found)[:MAX_SUBJECTS])

    def _how_it_differs(self, path: str, here: Holdings, there: Holdings) -> str:
        own, theirs = here.files.get(path), there.files.get(path)
        if is_below(path, self._listed):  # the preflight compares it
            return ""
        if self._is_database and path.endswith(("/pg_hba.conf", "/pg_ident.conf")):  # `databases` compares their rules
            return ""
        if own is None:
            return "" if theirs is None or path in self.use.inputs or self._is_reported(path) else "is missing"
        if theirs is None:
            return "is extra" if path in self._facts.unit_files else ""
        if theirs.expires_at_s and not own.expires_at_s:
            return "has no certificate"
        if own.is_closed and not theirs.is_closed:
            return f"cannot be read by {self.use.user}"
        return "differs" if self._has_one_key and own.digest and theirs.digest and own.digest != theirs.digest else ""

    def _is_reported(self, path: str) -> bool:
        """Return True if the unit or a parameter names the file, so that `Comparison` judges its absence."""
        return any(each.path == path for each in (*self._facts.unit_places.values(), *self._facts.places.values()))

    @property
    def _subjects(self) -> tuple[str, str]:
        return self.name, self.node

    def _may_fail(self, cause: str) -> str:
        return f"{self.name} may not work on {self.node}: {cause}"

    def _then(self, remedy: str) -> str:
        return then_again(remedy, self.name)

    def _not_compared(self, code: str, why: str) -> Finding:
        return not_checked(code, self._subjects, f"it was not fully compared with {self.reference}: {why}")


def _has_same_versions(here: Holdings, there: Holdings) -> bool:
    """Return False if a package that both nodes have is in another version."""
    return all(here.versions.get(name, version) == version for name, version in there.versions.items())


def _collide(one: Listener, other: Listener) -> bool:
    """Return True if the second socket keeps the first from being opened. `::` usually covers IPv4 too."""
    if (one.protocol, one.port) != (other.protocol, other.port):
        return False
    addresses = {one.address, other.address}
    is_ipv4 = not any(":" in each for each in addresses)
    return len(addresses) == 1 or "::" in addresses or (is_ipv4 and "0.0.0.0" in addresses)


def _day(at_s: int) -> str:
    return time.strftime("%Y-%m-%d", time.gmtime(at_s))
