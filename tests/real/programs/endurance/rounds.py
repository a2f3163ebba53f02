# SPDX-License-Identifier: GPL-2.0-or-later
"""The course of a round: one fault or action, its end, the recovery, and the checks."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from tests.lab.hosts import now
from tests.lab.writing_client import WritingClient
from tests.real.programs.database_chaos import postgresql, rules
from tests.real.programs.database_chaos.rounds import Failure, Step
from tests.real.programs.database_chaos.site import QUERY_TIMEOUT_S, Refused, Site, log, pause
from tests.real.programs.database_chaos.troubles import Trouble
from tests.real.programs.database_chaos.writes import EveryServer
from tests.real.programs.endurance import steps

POLL_S = 2
PERIOD_S = (60, 120)
"""The time from one round's beginning to the next, unless the recovery takes longer."""
RECOVERY_TIMEOUT_S = 480
WARNING_TIMEOUT_S = 180
"""The time in which the monitors and the drill must find that the cause of a warning has ended."""
FAILURE_RECORD = "operation-failed"
"""This stays until a cleanup, as under Pacemaker."""


@dataclass
class Tally:
    steps: Counter[str] = field(default_factory=Counter)
    fencings: int = 0
    cleanups: int = 0
    longest_warning_s: float = 0
    """From the recovery of the services to the end of the last warning."""
    reports_of_the_past: Counter[str] = field(default_factory=Counter)
    """For each of `rules.LASTING_WARNINGS`, the rounds at whose end a node still showed it."""

    def summary(self) -> str:
        counts = ", ".join(f"{count} {name}" for name, count in sorted(self.steps.items()))
        return (
            f"{self.steps.total()} rounds: {counts}\n"
            f"{self.fencings} fencings with a cause, {self.cleanups} cleanups of recorded failures\n"
            f"a warning ended at most {self.longest_warning_s:.0f} s after the recovery\n"
            f"rounds that ended with a report of earlier faults: {dict(self.reports_of_the_past)}"
        )


class Rounds:
    def __init__(self, site: Site, clients: Mapping[str, WritingClient], servers: EveryServer, deadtime_s: int) -> None:
        self.tally = Tally()
        self._site, self._clients, self._servers, self._deadtime_s = site, clients, servers, deadtime_s
        self._reports: set[str] = set()

    def play(self, step: Step, chance: random.Random) -> None:
        next_round = now() + chance.uniform(*PERIOD_S)
        kind = steps.SparingTrouble if step in steps.NODE_STEPS else Trouble
        trouble = kind(self._site, postgresql, chance, self._deadtime_s)
        earlier_fencings = len(self._site.cluster.switch.fenced)
        self.tally.steps[step.__name__] += 1

        try:
            step(trouble)
        except Refused as error:
            raise Failure(f"{step.__name__} has failed on a healthy cluster: {error}") from error
        self._wait_until(max(now(), trouble.noticed_at) + chance.uniform(2, 15))
        for end in (*trouble.repairs, *trouble.corrections):
            end()
        self.recover()
        self._wait_until(next_round)

        fenced = self._site.cluster.switch.fenced[earlier_fencings:]
        if healthy := [node for node in fenced if step not in steps.FENCING_FAULTS or node not in trouble.harm]:
            raise Failure(f"{step.__name__} does not justify the fencing of {healthy}")
        self.tally.fencings += len(fenced)
        postgresql.tidy(self._site)

    def recover(self) -> None:
        """Wait for the services, which get no help, and then for the end of all warnings."""
        began = now()
        self._await(lambda: self._find_outage(began), RECOVERY_TIMEOUT_S)
        recovered = now()
        self._await(self._find_warning, WARNING_TIMEOUT_S)
        log(f"  recovered after {recovered - began:.0f} s, and without a warning {now() - recovered:.0f} s later")
        self.tally.longest_warning_s = max(self.tally.longest_warning_s, now() - recovered)
        self.tally.reports_of_the_past.update(self._reports)

        self._site.cluster.witness.check_order()
        for name, client in self._clients.items():
            if lost := client.lost():
                raise Failure(f"{len(lost)} acknowledged writes to {name} are lost, from {min(lost)} to {max(lost)}")

    def _find_outage(self, since: float) -> str:
        """Return what does not work yet, or "" if all is back."""
        site = self._site
        for name, client in self._clients.items():
            if not client.count_since(max(since, now() - POLL_S - 1)):
                return f"the client of {name} cannot write: {client.last_error}"
        try:
            site.run_on_all("systemctl is-active --quiet nginx")
            if not postgresql.replicates(site, site.primary()):
                return "not all replicas confirm the commits"
            site.run(steps.SPARED, "crm_resource --wait", QUERY_TIMEOUT_S)
        except Refused as error:
            return str(error)
        return ""

    def _find_warning(self) -> str:
        """Return a problem that a node shows, or "" if none does. The records of failures are cleaned up last."""
        statuses = {node: self._site.cluster.status(node) for node in self._site.nodes}
        problems = [(node, each) for node, status in statuses.items() for each in status["problems"]]
        self._reports = {each["code"] for _, each in problems} & rules.LASTING_WARNINGS
        for node, problem in problems:
            if problem["code"] not in {FAILURE_RECORD, *self._reports}:
                return f"{node} shows {problem['code']}: {problem['text']}"
        for resource in sorted({each["subjects"][0] for _, each in problems if each["code"] == FAILURE_RECORD}):
            self._site.run(steps.SPARED, f"ha resource cleanup {resource}")
            self.tally.cleanups += 1
            return f"{resource} has failed"
        for node, status in statuses.items():
            if not rules.is_idle(status) or (status["verdict"] != "well" and not self._reports):
                return f"{node} has the verdict {status['verdict']}: {status['unchecked']}"
        return ""

    def _await(self, find_obstacle: Callable[[], str], timeout_s: float) -> None:
        began, logged = now(), ""
        while obstacle := find_obstacle():
            if now() - began > timeout_s:
                raise Failure(f"after {timeout_s} s, {obstacle}")
            if now() - began > 30 and obstacle[:40] != logged[:40]:
                log(f"  {(logged := obstacle)}")
            self._wait_until(now() + POLL_S)

    def _wait_until(self, end: float) -> None:
        """Meanwhile boot the fenced machines, and watch for a second primary."""
        while now() < end:
            pause(min(1, end - now()))
            self._site.boot_others()
            if text := rules.split_brain(list(self._servers.acknowledged)):
                raise Failure(f"two primaries, or a lost write: {text}")
