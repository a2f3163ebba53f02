# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which messages about readiness are due to one recipient.

Problem. Warnings about readiness come and go during planned work, and vanish while their check cannot be made.

Rule. A warning is reported when it has lasted, and those that are due together share a case. A warning is over when it
has stayed away while the cluster was idle and no further check was missing. One that the operator accepts is over too,
because a pager would otherwise keep its incident open. A warning about a lost node or a missing resource belongs to the
incident that has been reported already.
"""

from __future__ import annotations

import copy

from ha.cib.language.node_names import node_key
from ha.client.alerts import wording
from ha.client.alerts.evidence import MAX_TRACKED, Evidence
from ha.client.alerts.model import Case, Notice, Threat, Threats
from ha.client.problems import Problem
from ha.client.status.readiness import NO_ANSWER, readiness_warnings

LASTING_MS = 600_000
SUSPENDED_MS = 86_400_000
"""The same for a standby, a ban or a maintenance, which the operator has chosen and may have forgotten."""
GONE_MS = 30_000
"""A warning must be absent for this long, and so in at least two reviews."""
MAX_GAP_MS = 1_800_000
"""A warning whose check cannot be made is kept for this long. One about a node waits until that node is back."""


def reviewed(threats: Threats, evidence: Evidence) -> tuple[Threats, list[Notice]]:
    """Return the next record and the new messages. Without quorum nothing changes: the other side may have it."""
    if not (evidence.status.quorum and evidence.is_current):
        return threats, []
    review = _Review(copy.deepcopy(threats), evidence)
    review.track_present()
    review.drop_absent()
    review.report_lasting()
    return review.threats, review.notices


def reminders(threats: Threats, evidence: Evidence) -> list[Notice]:
    """Return a message about each open case, for a receiver that needs repeats."""
    warnings = _warnings(evidence)
    return [
        wording.threat_notice("problem", case, [warnings[key] for key in warnings if key in case.errors], evidence)
        for case in threats.cases
    ]


def _warnings(evidence: Evidence) -> dict[str, Problem]:
    return {each.id: each for each in readiness_warnings(evidence.status)}


class _Review:
    def __init__(self, threats: Threats, evidence: Evidence) -> None:
        self.threats, self._evidence, self._now_ms = threats, evidence, evidence.now_ms
        self.notices: list[Notice] = []
        self._warnings = _warnings(evidence)
        unchecked = evidence.status.unchecked_items
        self._gaps = {wording.digest(" ".join((each.code, *each.subjects)), 0) for each in unchecked}
        self._sentences = {wording.digest(each.text, 0) for each in unchecked}

    def track_present(self) -> None:
        seen, reported = self.threats.seen, self._reported()
        for key, warning in self._warnings.items():
            if key not in reported and self._follows_from_incident(warning):
                seen.pop(key, None)
            elif key in seen or len(seen) < MAX_TRACKED:
                first_seen_ms = min(seen[key].first_seen_ms, self._now_ms) if key in seen else self._now_ms
                seen[key] = Threat(first_seen_ms, warning.subjects, self._sentences, gaps=self._gaps)

    def drop_absent(self) -> None:
        accepted = {each.id for each in self._evidence.status.accepted if each.problem is not None}
        for key, threat in list(self.threats.seen.items()):
            if key in self._warnings:
                continue
            threat.absent_since_ms = min(threat.absent_since_ms or self._now_ms, self._now_ms)
            absent_ms = self._now_ms - threat.absent_since_ms
            if key in accepted:
                self._drop(key, "accepted")
            elif self._is_about_absent_node(threat):
                threat.absent_since_ms = None
            elif absent_ms >= GONE_MS and self._is_checked(threat):
                self._drop(key, "")
            elif absent_ms >= MAX_GAP_MS:
                self._drop(key, "unchecked")

    def report_lasting(self) -> None:
        seen, reported = self.threats.seen, self._reported()
        due = [
            each
            for key, each in self._warnings.items()
            if key in seen and key not in reported and self._now_ms - seen[key].first_seen_ms >= _delay_ms(each)
        ]
        if due:
            keys, began_ms = {each.id for each in due}, min(seen[each.id].first_seen_ms for each in due)
            incident = wording.digest(f"{self._evidence.status.cluster} {sorted(keys)}", began_ms)
            texts = [each.text for each in due]
            case = Case(
                wording.title(texts), began_ms, errors=keys, incident=incident, headline=wording.headline_of(texts)
            )
            self.threats.cases.append(case)
            self.notices.append(wording.threat_notice("problem", case, due, self._evidence))

    def _drop(self, key: str, ending: wording.Ending) -> None:
        del self.threats.seen[key]
        for case in [each for each in self.threats.cases if key in each.errors]:
            case.errors.remove(key)
            if not case.errors:
                self.threats.cases.remove(case)
                self.notices.append(wording.threat_notice("over", case, (), self._evidence, ending))

    def _reported(self) -> set[str]:
        return {key for case in self.threats.cases for key in case.errors}

    def _follows_from_incident(self, warning: Problem) -> bool:
        lost, missing = self._evidence.lost_nodes, self._evidence.missing_resources
        return any(node_key(each) in lost or each in missing for each in warning.subjects)

    def _is_about_absent_node(self, threat: Threat) -> bool:
        absent = (each for each in self._evidence.status.nodes if each.state in ("offline", "unclean", "pending"))
        return not {node_key(each.name) for each in absent}.isdisjoint(map(node_key, threat.subjects))

    def _is_checked(self, threat: Threat) -> bool:
        is_silent = any(each.code in (*NO_ANSWER, "worker-down") for each in self._evidence.status.problems)
        if self._evidence.is_changing or is_silent:
            return False
        if threat.gaps is None:  # a DC of release 0.4.0 has stored it
            return self._sentences <= threat.unchecked
        return self._gaps <= threat.gaps


def _delay_ms(warning: Problem) -> int:
    return SUSPENDED_MS if warning.code == "failover-suspended" else LASTING_MS
