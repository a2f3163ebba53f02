# SPDX-License-Identifier: GPL-2.0-or-later
"""The course of a round, and its checks.

1. The administrator begins up to two actions, and one or two faults strike meanwhile. They last for a random time.
2. The faults are repaired. What the administrator has changed, such as a line of pg_hba.conf, lasts a little longer.
3. The administrator corrects that too, and applies the remedies that the status names, until all is well.
   A healthy set of servers gets no remedy while it has no primary. Preferences and pinned moves stay for later rounds.

In each phase the status is sampled. Once in a round, the verdict "well" is put to the test by the loss of a node: a
power cut of the primary, or a fencing by hand of any node.
"""

from __future__ import annotations

import contextlib
import itertools
import random
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field

from tests.lab.hosts import now
from tests.lab.writing_client import WritingClient
from tests.real.programs.database_chaos import rules, troubles
from tests.real.programs.database_chaos.rules import Harm, Remedy, Status, Vacancy
from tests.real.programs.database_chaos.site import Refused, log, pause
from tests.real.programs.database_chaos.troubles import Database, Trouble
from tests.real.programs.database_chaos.writes import EveryServer

Step = Callable[[Trouble], None]
POLL_S = 4
FAILOVER_TIMEOUT_S, RECOVERY_TIMEOUT_S, LINGER_TIMEOUT_S = 240, 480, 60
REACTION_S = 35
"""The PostgreSQL recipe tolerates one timeout, so it gives up a frozen server this long after it has noticed."""
NEW_WRITES = 2
FENCINGS = {
    Harm.NODE: "after a fault of the node",
    Harm.DATABASE: "AFTER ONLY A FAULT OF ITS DATABASE",
    Harm.NONE: "WITHOUT A FAULT",
}


class Failure(Exception):
    """The product has broken a promise."""


@dataclass
class Tally:
    """The counts of a run, over all its clusters."""

    rounds: int = 0
    writes: int = 0
    steps: Counter[str] = field(default_factory=Counter)
    survived_cuts: Counter[str] = field(default_factory=Counter)
    remedies: Counter[str] = field(default_factory=Counter)
    fencings: Counter[str] = field(default_factory=Counter)
    failures: list[str] = field(default_factory=list)

    def summary(self) -> str:
        counters = {
            "faults and actions": self.steps,
            'losses of a node survived under the verdict "well"': self.survived_cuts,
            "remedies": self.remedies,
            "fencings": self.fencings,
        }
        lines = [f"{self.rounds} rounds, {self.writes} acknowledged writes, {len(self.failures)} failures"]
        for title, counter in counters.items():
            parts = ", ".join(f"{count} {name}" for name, count in sorted(counter.items()))
            lines.append(f"{title}: {counter.total()}" + f" ({parts})" * bool(parts))
        return "\n".join([*lines, *self.failures])


@dataclass(frozen=True)
class Plan:
    faults: Sequence[Step]
    actions: Sequence[Step]
    seed: int


def plans(database: Database, seed: int, only: Sequence[str]) -> Iterator[Plan]:
    """Yield the plan of each round. It depends only on the arguments, and not on the course of earlier rounds."""
    chance = random.Random(seed)

    def deck(steps: Sequence[Step]) -> Iterator[Step]:
        return rules.shuffled_forever([each for each in steps if not only or each.__name__ in only], chance)

    def draw(steps: Iterator[Step], count: int) -> list[Step]:
        return list(dict.fromkeys(itertools.islice(steps, count)))

    faults, actions = deck([*troubles.FAULTS, *database.FAULTS]), deck([*troubles.ACTIONS, *database.ACTIONS])
    while True:
        counts = chance.choice([1, 1, 2]), chance.choice([0, 1, 1, 1, 2, 2])
        yield Plan(draw(faults, counts[0]), draw(actions, counts[1]), chance.getrandbits(32))


class Round:
    def __init__(self, trouble: Trouble, client: WritingClient, service: EveryServer, tally: Tally) -> None:
        self._trouble, self._client, self._service, self._tally = trouble, client, service, tally
        self._site, self._database, self._chance = trouble.site, trouble.database, trouble.chance
        self._can_fail_over = len(self._site.nodes) >= self._database.FEWEST_NODES_FOR_FAILOVER
        self._earlier_fencings = len(self._site.cluster.switch.fenced)
        self._has_struck = self._has_cut = False
        self._named_since: dict[Remedy, float] = {}
        self._vacancy = Vacancy()
        self._waits_for = ""

    def play(self, plan: Plan) -> None:
        administrator = ThreadPoolExecutor(1)
        try:
            acting = administrator.submit(self._act, plan.actions)
            self._strike(plan.faults, acting)
            self._hold(acting)
            self._repair()
            while not acting.done():
                self._wait(POLL_S)
            acting.result()
            self._linger()
            self.recover(may_cut=self._chance.random() < 0.6)
        finally:
            administrator.shutdown(wait=False)
            self._count_fencings()
        self._database.tidy(self._site)

    # Faults and actions -----------------------------------------------------------------------------------------------

    def _act(self, actions: Sequence[Step]) -> None:
        for action in actions:
            try:
                action(self._trouble)
            except Refused as error:
                if action is actions[0] and not self._has_struck:
                    raise Failure(f"{action.__name__} has failed on a healthy cluster: {error}") from error
                log(f"  {action.__name__} is refused: {error}")
            else:
                log(f"  {action.__name__} is done")
            self._tally.steps[action.__name__] += 1

    def _strike(self, faults: Sequence[Step], acting: Future[None]) -> None:
        if self._chance.random() < 0.25:
            self._wait_for(acting.done, LINGER_TIMEOUT_S)
        for fault in faults:
            self._wait(self._chance.uniform(0, 10))
            self._has_struck = True
            try:
                fault(self._trouble)
            except Refused as error:
                log(f"  {fault.__name__} is impossible: {error}")
            else:
                self._tally.steps[fault.__name__] += 1

    def _hold(self, acting: Future[None]) -> None:
        """Keep the faults briefly, until the cluster must have noticed them, or until it has acted on them."""
        noticed_at = max(now(), self._trouble.noticed_at)
        (end,) = self._chance.choices([now(), noticed_at, noticed_at + REACTION_S], [3, 4, 3])
        end += self._chance.uniform(2, 15)
        while now() < end:
            self._wait(self._chance.uniform(1, 2 * POLL_S))
            if acting.done():
                self._sample("during a fault")

    def _repair(self) -> None:
        log("  the faults end")
        while self._trouble.repairs:
            self._trouble.repairs.pop(0)()

    def _linger(self) -> None:
        """Sample the status while only the administrator's changes are left. Faults have hidden them so far."""
        end = max(now(), self._trouble.noticed_at) + LINGER_TIMEOUT_S
        idle_samples = 0
        while self._trouble.corrections and not self._has_cut and idle_samples < 2 and now() < end:
            self._wait(POLL_S)
            if status := self._sample("after an action"):
                idle_samples += rules.is_idle(status)

    # The verdict ------------------------------------------------------------------------------------------------------

    def _sample(self, phase: str) -> Status | None:
        """Return the status, if it counts by now. A record of a failure would hide a false "well", so it is removed."""
        if self._has_cut or now() < self._trouble.noticed_at or not (status := self._site.status()):
            return None
        if status["verdict"] == "well":
            self._lose_node(phase)
        elif rules.has_only_records(status):
            for remedy in sorted(rules.named_remedies(status["problems"])):
                self._apply(remedy, is_needed=False)
        return status

    def _lose_node(self, phase: str) -> None:
        """The verdict is "well", so the client must write again while the lost node stays off."""
        site, self._has_cut = self._site, True
        if len(holders := site.holders()) != 1:
            raise Failure(f'the verdict is "well" {phase}, but the address is on {holders}')
        node, loss = self._switch_off(holders[0])
        self._trouble.record(f'"well" {phase}: {loss} on {node}', 0, Harm.NODE, [node])
        since = now()
        if not self._wait_for(lambda: self._is_survived(since), FAILOVER_TIMEOUT_S):
            raise Failure(
                f'the verdict was "well" {phase}, but the client cannot write {FAILOVER_TIMEOUT_S} s after the '
                f"{loss} on {node}: {self._client.last_error}"
            )
        log(f"  the client writes again after {now() - since:.0f} s")
        self._tally.survived_cuts[f"{loss} {phase}"] += 1
        site.kept_off.discard(node)

    def _switch_off(self, primary: str) -> tuple[str, str]:
        """Have a node lose its power and stay off. Return the node, and the kind of its loss."""
        site, chance = self._site, self._chance
        replica = chance.choice([name for name in site.nodes if name != primary])
        node, is_fenced = chance.choice([(primary, False), (primary, False), (primary, True), (replica, True)])
        role = "the primary" if node == primary else "a replica"
        site.kept_off.add(node)
        if is_fenced:
            try:
                site.fence(node)
            except Refused as error:
                raise Failure(f'the verdict was "well", but a fencing by hand has failed: {error}') from error
            return node, f"fencing by hand of {role}"
        site.cluster[node].power_off()
        return node, f"power cut of {role}"

    def _is_survived(self, since: float) -> bool:
        return self._service.count_since(since) >= NEW_WRITES and self._has_compared_writes()

    # Recovery ---------------------------------------------------------------------------------------------------------

    def recover(self, *, may_cut: bool) -> None:
        """Wait until the database is healthy and the status says so, with only the remedies that the status names."""
        began = now()
        while not self._has_recovered(may_cut):
            if self._has_cut and may_cut:
                began, may_cut = now(), False
            if now() - began > RECOVERY_TIMEOUT_S:
                raise Failure(f"no recovery within {RECOVERY_TIMEOUT_S} s: {self._waits_for}")
        log(f"  healthy after {now() - began:.0f} s")

    def _has_recovered(self, may_cut: bool) -> bool:
        self._correct()
        since, written = now(), set(self._client.acknowledged)
        self._wait(self._chance.uniform(POLL_S - 1, POLL_S + 1))
        if not (status := self._site.status()):
            self._waits_for = "a node has no status"
            return False
        counts = now() > self._trouble.noticed_at
        if status["verdict"] == "well" and counts and not self._has_cut and (may_cut or not self._can_fail_over):
            self._lose_node("after a recovery")
            return False
        is_healthy = self._has_compared_writes() and self._is_healthy(since, written)
        self._check_actions()
        self._check_election(status, since)
        self._apply_remedies(status, is_healthy)
        if is_healthy and not rules.has_recovered(status, can_fail_over=self._can_fail_over):
            texts = [each["text"] for each in status["problems"]] or status["unchecked"]
            self._waits_for = f"the database is healthy, but the verdict is {status['verdict']}: {texts}"
            return False
        return is_healthy and counts

    def _correct(self) -> None:
        if len(self._site.up()) < len(self._site.nodes):
            return
        for correction in list(self._trouble.corrections):
            try:
                correction()
            except Refused as error:
                self._waits_for = f"a correction is refused: {error}"
            else:
                self._trouble.corrections.remove(correction)

    def _is_healthy(self, since: float, written: set[int]) -> bool:
        """Return True if the client has written since then, and all servers follow and have the earlier writes."""
        if self._trouble.corrections:
            return False
        if not self._service.count_since(since):
            self._waits_for = f"the client cannot write: {self._client.last_error}"
            return False
        try:
            if not self._database.replicates(self._site, self._site.primary()):
                self._waits_for = "not all replicas confirm the commits"
                return False
            with self._site.cluster.machines.network():
                behind = [node for node in self._site.nodes if written - self._service.stored(node)]
        except (Refused, *self._service.errors) as error:
            self._waits_for = str(error)
            return False
        self._waits_for = f"the servers on {behind} lack acknowledged writes"
        return not behind

    def _check_actions(self) -> None:
        """Raise Failure if an action has done damage. A remedy would repair that, and so hide it."""
        for find_damage in self._trouble.checks:
            if damage := find_damage():
                raise Failure(damage)

    def _check_election(self, status: Status, since: float) -> None:
        """Raise Failure if a healthy set of servers stays without a primary."""
        site = self._site
        if self._service.count_since(since) or site.up() != site.nodes:
            self._vacancy = Vacancy()
            return
        roles = {}
        for node in site.nodes:
            with contextlib.suppress(Refused):  # That server is down.
                roles[node] = self._database.role(site, node)
        self._vacancy = self._vacancy.after(roles, len(site.nodes), now())
        if self._vacancy.is_overdue(now()):
            raise Failure(
                f"the healthy servers on {sorted(self._vacancy.answers)} have had no primary for "
                f"{rules.ELECTION_TIMEOUT_S} s: {[each['text'] for each in status['problems']]}"
            )

    def _apply_remedies(self, status: Status, is_healthy: bool) -> None:
        named = rules.named_remedies(status["problems"]) if self._vacancy.allows_remedies else set()
        self._named_since = {each: self._named_since.get(each, now()) for each in named}
        named_for_s = {each: now() - since for each, since in self._named_since.items()}
        if due := rules.due_remedies(named_for_s, is_healthy=is_healthy):
            if not is_healthy:
                log(f"  {self._waits_for}; the status has {[each['text'] for each in status['problems']]}")
            for remedy in due:
                self._apply(remedy, is_needed=not is_healthy)
            self._named_since.clear()

    def _apply(self, remedy: Remedy, *, is_needed: bool) -> None:
        command = self._database.REMEDIES.get(remedy.command, remedy.command)
        try:
            if callable(command):
                command(self._site)
            else:
                self._site.run(remedy.node or self._site.any_node(), command, 300)
        except Refused as error:
            log(f"  the remedy is refused: {error}")
            return
        name = f"{remedy.command} {'TO RECOVER' if is_needed else 'to end a warning'}"
        log(f"  remedy{f' on {remedy.node}' * bool(remedy.node)}: {name}")
        self._tally.remedies[name] += 1

    # Checks that always hold ------------------------------------------------------------------------------------------

    def _has_compared_writes(self) -> bool:
        """Raise Failure if an acknowledged write is lost. Return False if the database does not answer."""
        try:
            lost = self._client.lost()
        except self._service.errors as error:
            self._waits_for = f"the client cannot read: {error!r}"
            return False
        if lost:
            raise Failure(f"{len(lost)} acknowledged writes are lost, from {min(lost)} to {max(lost)}")
        return True

    def _wait(self, seconds: float) -> None:
        self._wait_for(lambda: False, seconds)

    def _wait_for(self, condition: Callable[[], bool], timeout_s: float) -> bool:
        """Meanwhile boot the fenced machines, and watch for a second primary."""
        end = now() + timeout_s
        while not (holds := condition()) and now() < end:
            pause(min(1, end - now()))
            self._site.boot_others()
            if text := rules.split_brain(list(self._service.acknowledged)):
                raise Failure(f"two primaries, or a lost write: {text}")
        return holds

    def _count_fencings(self) -> None:
        for node in self._site.cluster.switch.fenced[self._earlier_fencings :]:
            cause = FENCINGS[self._trouble.harm.get(node, Harm.NONE)]
            log(f"  {node} was fenced {cause}")
            self._tally.fencings[cause] += 1
