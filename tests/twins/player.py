# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays a scenario on one stack, and returns what a user's programs could see as text.

After the instructions of a step, the player waits until the cluster has settled: every host is shown as it really is,
the DC is idle, and neither the status nor the agents' calls have changed for a while. It then writes down the calls,
and the facts that have changed. A slow machine may pause for longer than that while. So if the step's outcome is not
the expected one, the player keeps waiting for some time.
"""

from __future__ import annotations

import signal
import time
from collections.abc import Callable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path

from lxml import etree

from tests.lab.hosts import Host, wait_until
from tests.twins import calls, status
from tests.twins.cluster import Cluster, running
from tests.twins.scenario import Scenario
from tests.twins.script import Instruction, Step

POLL_S = 0.5
QUIET_S = 2.8
RECORDING_QUIET_S = 4.5
"""Longer, because no expected outcome shows that a step is not over yet."""
MONITOR_WINDOW_S = 2.6
"""A monitor counts as running if it was called within this time. Scenarios use intervals of at most 2 s."""
MEMBERSHIP_TIMEOUT_S = 30
MISMATCH_TIMEOUT_S = 15
TIMEOUT_S = 60
SEPARATOR = "\n\n"


def play(scenario: Scenario, stack: str, expected: str = "", logs: Path | None = None) -> str:
    with running(stack, scenario.nodes, scenario.remotes, logs) as cluster:
        player, wanted = Player(scenario, cluster), iter(expected.split(SEPARATOR))
        parts = [player.play_step(step, next(wanted, "")) for step in scenario.script()]
        return SEPARATOR.join([*parts, player.final_status()]) + "\n"


class Player:
    """Has one method for each instruction of tests.twins.script. What a method returns goes into the outcome."""

    def __init__(self, scenario: Scenario, cluster: Cluster) -> None:
        self._scenario, self._cluster, self._lab = scenario, cluster, cluster.lab
        self._log = calls.CallLog(self._lab.shared / "calls")
        self._observers = list(self._lab)
        """The status comes from the first of these hosts on which the cluster runs."""
        self._unreachable: set[tuple[str, str]] = set()
        self._known: dict[str, str] = {}
        """The facts as they were last written down."""
        self._step_began = self._calls_from = time.time()
        self._measurements: list[Callable[[list[calls.Call]], str]] = []

    def play_step(self, step: Step, expected: str) -> str:
        self._step_began, self._measurements = time.time(), []
        lines = [line for instruction in step for line in self._carry_out(instruction)]
        if step[-1].verb == "look":
            return "\n".join([*lines, *self._report(self._known, final=True)])
        began = time.monotonic()
        for facts in self._settled():
            is_expected = "\n".join([*lines, *self._report(facts)]) == expected
            has_waited = not expected or time.monotonic() - began > MISMATCH_TIMEOUT_S
            if is_expected or (has_waited and self._has_been_quiet(RECORDING_QUIET_S)):
                return "\n".join([*lines, *self._report(facts, final=True)])
        return "\n".join([*lines, "  the cluster does not settle", *self._report(self._facts()[0], final=True)])

    def final_status(self) -> str:
        return "\n".join(["final status", *(f"  {name}: {value}" for name, value in sorted(self._known.items()))])

    def _carry_out(self, instruction: Instruction) -> Iterator[str]:
        yield instruction.line
        yield from (f"  {line}".rstrip() for line in getattr(self, instruction.verb)(*instruction.arguments) or ())

    # Observation -----------------------------------------------------------------------------------------------------

    def _settled(self) -> Iterator[dict[str, str]]:
        """Yield the facts whenever the cluster is found settled, until the step's time is up."""
        began = self._quiet_since = time.monotonic()
        last = None
        while time.monotonic() - began < TIMEOUT_S:
            facts, is_current, dc = self._facts()
            seen = (facts, [(call.began, call.result) for call in calls.notable(self._calls(), self._scenario)])
            if seen != last or not (is_current or time.monotonic() - began > MEMBERSHIP_TIMEOUT_S):
                last, self._quiet_since = seen, time.monotonic()
            elif self._has_been_quiet(QUIET_S):
                observer = self._observer()
                if observer is None or (dc and self._cluster.is_idle(observer, dc)):
                    yield facts | calls.monitors(self._log.since(time.time() - MONITOR_WINDOW_S))
                else:
                    self._quiet_since = time.monotonic() - QUIET_S + 2 * POLL_S
            time.sleep(POLL_S)

    def _has_been_quiet(self, seconds: float) -> bool:
        return time.monotonic() - self._quiet_since >= seconds

    def _facts(self) -> tuple[dict[str, str], bool, str]:
        """Return the facts, whether the status shows each host as it really is, and the DC."""
        hosts = self._lab.all_hosts.values()
        up = {host.name for host in hosts if self._cluster.processes(host, "manager")}
        facts = {
            f"host {host.name}": "cluster stopped" if host.is_on else "off" for host in hosts if host.name not in up
        }
        facts |= {f"host {name}": "has reset itself" for name in self._cluster.resets if not self._lab[name].is_on}
        for state in sorted((self._lab.shared / "state").glob("*/*")):
            facts[f"active {state.name}"] = f"{facts.get(f'active {state.name}', '')} {state.parent.name}".strip()
        observer = self._observer()
        found = self._cluster.status(observer) if observer else None
        if observer is None or found is None:
            return facts, observer is None, ""
        reachable = {name for name in up if (observer.name, name) not in self._unreachable}
        online = status.online(found)
        is_current = online <= reachable and reachable & set(self._lab.hosts) <= online
        return facts | status.facts(found, merges_repeats=self._scenario.repeats), is_current, status.dc_of(found)

    def _observer(self) -> Host | None:
        return next((host for host in self._observers if self._cluster.processes(host, "manager")), None)

    def _calls(self) -> list[calls.Call]:
        return self._log.of_step(self._calls_from)

    def _report(self, facts: dict[str, str], *, final: bool = False) -> list[str]:
        """Return the step's calls, measurements and changed facts. With `final`, the next step begins from here."""
        moment, made = time.time(), self._calls()
        lines = [*calls.describe(made, self._scenario), *(measure(made) for measure in self._measurements)]
        lines = [f"  {line}" for line in (*lines, *self._changes(facts))]
        if final:
            self._known, self._calls_from = facts, moment
        return lines

    def _changes(self, facts: dict[str, str]) -> list[str]:
        names = sorted(name for name in facts.keys() | self._known.keys() if facts.get(name) != self._known.get(name))
        return [f"= {name}: {facts.get(name, '-')}" for name in names]

    def _hosts(self, names: str) -> list[Host]:
        return [self._lab[name] for name in names.split()]

    # Operators -------------------------------------------------------------------------------------------------------

    def configure(self) -> None:
        configuration = self._scenario.configuration()
        for section in [section for section in configuration if not len(section)]:
            configuration.remove(section)
        xml = etree.tostring(configuration, encoding="unicode")
        self._lab["n1"].run(["cibadmin", "--modify", "--allow-create", "--xml-text", xml])

    def command(self, name: str, prompt: str, line: str) -> list[str]:
        ending, output = self._cluster.run(self._lab[name], ["bash", "-c", line])
        shown = [f"| {each}" for each in output.splitlines()] if prompt == "?" else []
        return shown if ending == "exit 0" else [*shown, ending]

    def start(self, names: str) -> None:
        for host in self._hosts(names):
            self._cluster.start(host)

    def begin_to_stop(self, names: str) -> None:
        for host in self._hosts(names):
            self._cluster.begin_to_stop(host)

    def stop(self, names: str) -> Iterator[str]:
        self.begin_to_stop(names)
        for host in self._hosts(names):
            try:
                self._cluster.wait_until_stopped(host, TIMEOUT_S)
            except TimeoutError:
                yield f"{host.name} does not stop"

    # Faults ----------------------------------------------------------------------------------------------------------

    def behave(self, subject: str, action: str, name: str, code: str) -> None:
        file = self._lab.shared / "behaviour" / ".".join(filter(None, (subject, action, name)))
        if code == "normal":
            file.unlink()
        else:
            file.with_name("new").write_text(code + "\n")
            file.with_name("new").replace(file)

    def kill(self, resource: str, name: str) -> list[str]:
        state = self._lab.shared / "state" / name / resource
        if not state.exists():
            return ["it is not active there"]
        state.unlink()
        return []

    def crash(self, daemon: str, name: str) -> None:
        found = self._cluster.processes(self._lab[name], daemon)
        assert found, f"no {daemon} runs on {name}"
        found[0].signal(signal.SIGKILL)

    def power_off(self, names: str) -> None:
        for host in self._hosts(names):
            self._cluster.power_off(host)

    def isolate(self, names: str) -> None:
        for name in names.split():
            self.cut(name, " ".join(other for other in self._lab.all_hosts if other not in names.split()))

    def cut(self, name: str, others: str) -> None:
        self._lab.cut([name], others.split())
        self._lab.cut(others.split(), [name])
        self._unreachable |= {pair for other in others.split() for pair in ((name, other), (other, name))}

    def heal(self) -> None:
        self._lab.heal()
        self._unreachable.clear()

    # Waiting and measuring -------------------------------------------------------------------------------------------

    def observe(self, name: str) -> None:
        self._observers.sort(key=lambda host: host.name != name)

    def sleep(self, seconds: str) -> None:
        time.sleep(float(seconds))

    def wait_for_call(self, times: str, patterns: str) -> list[str]:
        return _wait(lambda: sum(call.matches(patterns) for call in self._calls()) >= int(times or 1), 0.1)

    def wait_for_fact(self, pattern: str) -> list[str]:
        return _wait(lambda: any(fnmatchcase(f"{name}: {value}", pattern) for name, value in self._facts()[0].items()))

    def look(self) -> list[str]:
        facts = self._facts()[0] | {name: value for name, value in self._known.items() if name.startswith("monitored ")}
        changes, self._known = self._changes(facts), facts
        return changes

    def order(self, patterns: str) -> None:
        def measure(made: list[calls.Call]) -> str:
            chosen = [call for call in made if call.matches(patterns) and not call.is_recurring]
            names = [call.name for call in chosen]
            return "order: " + ", ".join(dict.fromkeys(names) if self._scenario.repeats else names)

        self._measurements.append(measure)

    def overlap(self, patterns: str) -> None:
        def measure(made: list[calls.Call]) -> str:
            spans = [(call.began, call.ended or time.time()) for call in made if call.matches(patterns)]
            most = max((sum(began <= moment < ended for began, ended in spans) for moment, _ in spans), default=0)
            return f"overlap of {patterns}: {most}"

        self._measurements.append(measure)

    def time(self, first: str, then: str, least: str, most: str) -> None:
        def measure(made: list[calls.Call]) -> str:
            began = self._step_began if first == "the step" else next((c.began for c in made if c.matches(first)), None)
            ended = began and next((call.began for call in made if call.matches(then) and call.began > began), None)
            if not (began and ended):
                return f"time to {then}: not called"
            is_right = float(least) <= ended - began <= float(most)
            return f"time to {then}: " + (f"{least} to {most} s" if is_right else f"{ended - began:.1f} s")

        self._measurements.append(measure)


def _wait(condition: Callable[[], bool], every: float = POLL_S) -> list[str]:
    try:
        wait_until(condition, TIMEOUT_S, every=every)
    except TimeoutError:
        return ["it does not happen"]
    return []
