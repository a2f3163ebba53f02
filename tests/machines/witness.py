# SPDX-License-Identifier: GPL-2.0-or-later
"""What really happened on the machines, and the rules that hold in every test."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Collection
from itertools import pairwise

from ha.client.source.log_lines import LogLine, parse
from ha.lib.log_events import FencingFailed, LogEvent, OperationFinished
from tests.lab.hosts import Event
from tests.lab.machines.machine import Machine, Machines
from tests.machines.services import CLONED, GROUP

LOG = "var/log/heartbeat/ha-log"
TROUBLE = r"Failed with result '(timeout|watchdog)'|timed out\. |ordering cycle|Traceback"
"""How systemd reports a unit's timeout or an ordering cycle in the journal, and Python an exception."""


def logged_lines(machine: Machine) -> list[LogLine]:
    """Return the lines of the machine's ha-log that have an event, also while the machine is off."""
    log = machine.disk / LOG
    lines = map(parse, log.read_bytes().splitlines() if log.exists() else [])
    return [line for line in lines if line and line.event]


def logged_events(machine: Machine) -> list[LogEvent]:
    return [line.event for line in logged_lines(machine)]


class Witness:
    def __init__(self, machines: Machines) -> None:
        self.machines = machines
        self.unfenceable: set[str] = set()
        """The nodes whose fencing the test has made fail."""
        self.hanging: set[str] = set()
        """The resources whose monitor the test has made time out."""
        self.frozen_units: set[str] = set()
        """The units whose processes the test has frozen, so that systemd may have to kill them."""
        self.began_ms = 0.0
        """The Unix time at which this test took the cluster over. Earlier lines of the logs belong to other tests."""
        self._explained: Counter[tuple[str, str]] = Counter()
        self._allowed_until_ms: dict[str, float] = {}
        """For each node, the Unix time until which stops were last allowed. logd may write such a stop later."""

    def forget_faults(self) -> None:
        """Begin a new test, in which the faults of the last one are no longer excused."""
        self.began_ms = time.time() * 1000
        for excused in (self.unfenceable, self.hanging, self.frozen_units):
            excused.clear()

    def events(self, machine: Machine) -> list[LogEvent]:
        """Return the events that the machine has logged during this test."""
        return [line.event for line in logged_lines(machine) if line.at_ms >= self.began_ms]

    @property
    def journalctl(self) -> str:
        """The command that prints the journal of this test."""
        return f"journalctl --quiet --since @{self.began_ms / 1000:.3f}"

    def check_stops(self, allowed_on: Collection[str] = ()) -> None:
        """Assert that since the last call resources have stopped only on these nodes."""
        stops = Counter((each.host, each.resource) for each in self.machines.events() if each.action == "stop")
        without_cause = [stop for stop in stops - self._explained if stop[0] not in allowed_on]
        assert not without_cause, f"stopped without a cause: {without_cause}"
        self._explained = stops
        self._allowed_until_ms |= dict.fromkeys(allowed_on, time.time() * 1000)
        for machine in (each for each in self.machines if each.name not in allowed_on):
            until_ms = self._allowed_until_ms.get(machine.name, 0)
            for event in (line.event for line in logged_lines(machine) if line.at_ms > until_ms):
                is_stop = isinstance(event, OperationFinished) and event.operation == "stop"
                assert not is_stop, f"{machine} has logged a stop without a cause: {event}"

    def check_order(self) -> None:
        """Assert that no service ran on two nodes, and that each member of the group ran only beside the one before."""
        losses = [Event(at, each.name, "power", "") for each in self.machines for at in each.power_losses]
        running: set[tuple[str, str]] = set()
        for event in sorted([*self.machines.events(), *losses], key=lambda event: event.at):
            if event.action == "power":
                running = {each for each in running if each[0] != event.host}
            elif event.action == "start":
                others = [host for host, name in running if name == event.resource != CLONED]
                assert not others, f"{event.resource} starts on {event.host} while it runs on {others}"
                running.add((event.host, event.resource))
            elif event.action == "stop":
                running.discard((event.host, event.resource))
            for first, then in pairwise(GROUP):
                is_in_order = (event.host, then) not in running or (event.host, first) in running
                assert is_in_order, f"{then} runs without {first} after {event}"

    def check_timeouts(self) -> None:
        """Assert that no operation, fence or unit ran into its timeout, and that the journal has no other TROUBLE."""
        for machine in self.machines:
            for event in self.events(machine):
                if isinstance(event, OperationFinished) and event.status == "timeout":
                    assert event.operation == "monitor" and event.resource in self.hanging, f"{machine}: {event}"
                assert not isinstance(event, FencingFailed) or event.node in self.unfenceable, f"{machine}: {event}"
            if machine.is_on:
                machine.await_boot()
                lines = machine.run([*self.journalctl.split(), "--grep", TROUBLE], check=False).stdout.splitlines()
                found = [each for each in lines if not any(f" {unit}.service: " in each for unit in self.frozen_units)]
                assert not found, f"{machine}: {found}"

    def report(self) -> str:
        """Return the services' events, and the end of each machine's log and journal."""
        parts = [self.machines.events_file.read_text()]
        for machine in self.machines:
            for log in (machine.disk / LOG, (machine.disk / LOG).with_name("rmd.log")):
                lines = log.read_text(errors="replace").splitlines() if log.exists() else []
                parts += [f"--- {machine}: {log.name}", *(line.partition("\t")[0][:250] for line in lines[-100:])]
            if machine.init:
                journal = machine.run("journalctl --no-pager --lines 120 --output short-precise", check=False)
                parts += [f"--- {machine}: journal", journal.stdout]
        return "\n".join(parts)
