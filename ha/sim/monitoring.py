# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that every active resource is monitored, by the calls that its agent gets. The status is not consulted."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import NamedTuple

from lxml import etree

from ha.cib.language.values import interval_ms
from ha.sim.computer import Computer
from ha.sim.world import Violation, World

SLACK_MS = 3_000
"""How much later than its interval a monitor may begin, for example because its previous run was slow."""


class Monitor(NamedTuple):
    """A recurring monitor that must be running. `calls` returns how often it has run."""

    description: str
    interval_ms: int
    calls: Callable[[], int]


def monitor_intervals(cib: etree._Element, resource_id: str, *, is_promoted: bool = False) -> list[int]:
    """Return the intervals of the recurring monitors that the configuration has for an active primitive."""
    path = f"configuration/resources//primitive[@id='{resource_id}']/operations/op[@name='monitor']"
    wanted = (each for each in cib.iterfind(path) if (each.get("role") == "Promoted") == is_promoted)
    return [found for each in wanted if (found := interval_ms(each.get("interval")))]


def agent_monitors(cib: etree._Element, computers: Iterable[Computer]) -> list[Monitor]:
    """Return the monitors of all resources that run on these machines."""
    return [
        Monitor(f"{name} on {computer.name}", interval, partial(computer.agents.monitor_calls.__getitem__, key))
        for computer in computers
        for name, state in sorted(computer.agents.states.items())
        if state in ("started", "promoted")
        for interval in monitor_intervals(cib, name, is_promoted=state == "promoted")
        for key in [(name, interval)]
    ]


def await_monitors(world: World, monitors: list[Monitor]) -> None:
    """Run until each monitor has run once more. Raises Violation if one is overdue."""
    before: Mapping[Monitor, int] = {each: each.calls() for each in monitors}

    def missing() -> list[Monitor]:
        return [each for each in monitors if each.calls() == before[each]]

    limit_ms = max((each.interval_ms for each in monitors), default=0) + SLACK_MS
    if not world.run_while(lambda: bool(missing()), limit_ms, poll_ms=100):
        names = ", ".join(f"{each.description} (every {each.interval_ms} ms)" for each in missing())
        raise Violation("monitoring", f"no monitor has run for {limit_ms} ms: {names}")
