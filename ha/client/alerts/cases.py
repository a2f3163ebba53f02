# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which messages are due to one recipient.

Problem. The status has errors during planned work, because a resource that moves does not run for a moment. It has
none after a quick recovery.

Rule. A failure in the time line opens a case at once. An error without a failure opens one only if it lasts. A case is
over when the errors that came with it are gone, even if the lost node stays away. Further failures during a recovery
update its case. Once the cluster can do no more, the case only waits for its own errors, and the next failure opens
another. So a problem that nobody repairs hides no later one. If the whole cluster went down, every lost node and every
missing resource belongs to that case.

Problem. Each side of a partition reports the other as lost, and a side that is fenced never sends its end.

Rule. The id of a failure's case is chosen before the failure, so the end from the other side closes both. If the side
without quorum survives, the next DC with quorum also takes over its cases.
"""

from __future__ import annotations

import copy
from collections.abc import Iterable, Sequence

from ha.client.alerts import wording
from ha.client.alerts.evidence import MAX_TRACKED, Evidence
from ha.client.alerts.model import ALL_NODES, Case, Cause, History, Notice, State
from ha.client.alerts.release_0_3 import has_earlier_release
from ha.client.timeline.causality import CALM_MARGIN_MS
from ha.pe.core.status.failcounts import base_name

QUIET_MS = 5_000
"""A recovery is judged only after this time without a failure."""
STALLED_MS = 20_000
"""A recovery has failed if an idle cluster has had an error for this long. A promotion may wait for a monitor."""
LASTING_MS = 50_000
"""An error without a failure is reported after this time, which is a little less than the pause between reviews."""
LASTING_DURING_WORK_MS = 600_000
"""The same while the cluster is busy or a node is not online, as during its start or a reboot."""


def reviewed(history: History, evidence: Evidence, since_ms: int, inherited: Sequence[Case] = ()) -> History:
    """Return the next history, with the new messages at the end of `unsent`. Failures up to `since_ms` are skipped.

    `inherited` are the cases that a partition without quorum has left open.
    """
    history, cluster = copy.deepcopy(history), evidence.status.cluster
    known = {wording.incident_id(each, cluster) for each in history.cases}
    history.cases += (copy.deepcopy(each) for each in inherited if wording.incident_id(each, cluster) not in known)
    if has_earlier_release(evidence.status):  # it would not know the id, and end the case under another
        history.next_incident = ""
    elif not history.next_incident:
        history.next_incident = wording.digest(f"first in {cluster}", evidence.configured_ms)
    review = _Review(history, evidence, since_ms)
    review.report_failures()
    review.judge_cases()
    review.report_lasting_errors()
    return review.history


def reminders(history: History, evidence: Evidence) -> list[Notice]:
    """Return a message about each open case, for a receiver that needs repeats."""
    errors = evidence.errors(history.offline)
    return [
        wording.notice("problem", case, [errors[key] for key in errors if key in case.mentioned], evidence)
        for case in history.cases
    ]


def _among(names: Iterable[str], subjects: set[str]) -> set[str]:
    """Return the nodes or resources that the failures of these subjects concern."""
    return set(names) if ALL_NODES in subjects else subjects.intersection(names)


class _Review:
    def __init__(self, history: History, evidence: Evidence, since_ms: int) -> None:
        self.history, self._evidence, self._now_ms = history, evidence, evidence.now_ms
        if history.settled_ms > self._now_ms:  # the clock was set back, or that of the previous DC was ahead
            history.settled_ms = self._now_ms - LASTING_MS
        since_ms = max(since_ms, history.settled_ms)
        causes, self._has_unsettled = evidence.causes_after(since_ms), bool(evidence.failures_after(since_ms))
        self._causes = [each for each in causes if each.at_ms <= self._now_ms + LASTING_MS]
        reported = (*self._causes, *(each for case in history.cases for each in case.causes))
        history.offline = _among(evidence.lost_nodes, history.offline | {each.subject for each in reported})
        self._errors = evidence.errors(history.offline)
        history.first_seen_ms = {
            key: min(history.first_seen_ms.get(key, self._now_ms), self._now_ms) for key in self._errors
        }

    def report_failures(self) -> None:
        case = self._recovering()
        new = self._new_causes(case)
        if not new:
            return
        state: State = "problem" if case is None else "update"
        if case is None:
            case = Case("", new[0].at_ms, incident=self.history.next_incident)
            self.history.cases.append(case)
            if case.incident:
                self.history.next_incident = wording.digest(f"next in {self._evidence.status.cluster}", case.began_ms)
        case.causes += new
        texts = [each.text for each in case.causes]
        case.title, case.headline = wording.title(texts), wording.headline_of(texts)
        self._send(state, case, self._errors_since(case), [each.text for each in new])

    def judge_cases(self) -> None:
        if not self._evidence.is_current or any(self._now_ms - each.at_ms < QUIET_MS for each in self._causes):
            return
        was_recovering = self._recovering() is not None
        for case in list(self.history.cases):
            if case.errors.isdisjoint(self._errors):
                self._judge(case)
        if (was_recovering or self._has_unsettled) and self._recovering() is None:
            # That includes the failures of a resource that is disabled just now, and those in another DC's log.
            ends = (each.at_ms + CALM_MARGIN_MS for each in self._causes)
            self.history.settled_ms = max(self.history.settled_ms, self._now_ms - QUIET_MS, *ends)
        ailing = {*self._evidence.lost_nodes, *self._evidence.missing_resources}
        for case in self.history.cases:
            if case.errors:  # if a node or resource that has recovered fails again, that is a new problem
                case.causes = [each for each in case.causes if each.subject in ailing]

    def report_lasting_errors(self) -> None:
        status = self._evidence.status
        is_working = self._evidence.is_changing or any(each.state != "online" for each in status.nodes)
        known = {key for case in self.history.cases for key in case.errors or case.mentioned}
        new = [key for key in self._errors if key not in known]
        lasting = self._older_than(LASTING_DURING_WORK_MS if is_working else LASTING_MS, new)
        # A long start or stop is no problem until it times out, which is a failure.
        if not lasting or not all(each.interval_ms or each.age_ms > each.timeout_ms for each in status.actions):
            return
        texts, case = [self._errors[key].text for key in lasting], self._recovering()
        if case is not None and set(lasting) <= set(errors := self._errors_since(case)):
            self._send("update", case, errors, texts)
        else:
            began_ms = min(self.history.first_seen_ms[key] for key in lasting)
            case = Case(wording.title(texts), began_ms, errors=set(lasting), headline=wording.headline_of(texts))
            self.history.cases.append(case)
            self._send("problem", case, lasting)

    def _judge(self, case: Case) -> None:
        """End a case that waits for no error, or let it wait for those that the cluster has not repaired."""
        subjects = {each.subject for each in case.causes}
        still_down = _among(self._evidence.missing_resources, subjects)  # perhaps since before the failure
        about_them = [key for key, each in self._errors.items() if not still_down.isdisjoint(each.subjects)]
        errors = self._errors_since(case) or about_them
        restarting = {base_name(each.resource) for each in self._evidence.status.restarting}
        if not errors and restarting.isdisjoint(subjects):
            self.history.cases.remove(case)
            self._send("over", case, list(self._errors))
        elif self._older_than(STALLED_MS, errors) and not self._evidence.is_changing:
            case.errors = set(errors)
            if not case.errors <= case.mentioned:
                self._send("update", case, errors, [self._errors[key].text for key in errors])

    def _recovering(self) -> Case | None:
        return next((case for case in self.history.cases if not case.errors), None)

    def _new_causes(self, recovering: Case | None) -> list[Cause]:
        known = {each.key for case in self.history.cases for each in case.causes}
        room = MAX_TRACKED - (len(recovering.causes) if recovering else 0)
        new: dict[tuple[str, str], Cause] = {}
        for cause in self._causes:
            if cause.key not in known and (cause.kind != "resource" or len(new) < room):
                new.setdefault(cause.key, cause)
        return list(new.values())

    def _errors_since(self, case: Case) -> list[str]:
        """Return the errors that have appeared since the case began, and for which no case waits."""
        awaited = {key for each in self.history.cases for key in each.errors}
        since_ms = min(case.began_ms, self._now_ms) - QUIET_MS
        return [key for key, at_ms in self.history.first_seen_ms.items() if at_ms >= since_ms and key not in awaited]

    def _older_than(self, age_ms: int, keys: list[str]) -> list[str]:
        return [key for key in keys if self._now_ms - self.history.first_seen_ms[key] >= age_ms]

    def _send(self, state: State, case: Case, errors: list[str], news: Sequence[str] = ()) -> None:
        case.mentioned = set(errors)
        problems = [self._errors[key] for key in errors]
        self.history.unsent.append(wording.notice(state, case, problems, self._evidence, news))
