# SPDX-License-Identifier: GPL-2.0-or-later
"""What the clients of the manual's recipes see, beside Pacemaker, keepalived and Patroni."""

from __future__ import annotations

import functools
import re
import statistics
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import NamedTuple

from tests.bench.client_gaps import keepalived, managers, measurement, patroni
from tests.bench.client_gaps.measurement import POWER_CUT, RETURN, SWITCHOVER, Contender, Pace
from tests.bench.headline.section import Row, Run, Section
from tests.lab.machines.machine import Machine
from tests.lab.writing_client import MOST_WAITING
from tests.machines import mariadb_recipe, postgresql_recipe, proxy_recipe

ROUNDS = 3
PACKAGES = ("nginx", "keepalived", "postgresql-15", "patroni", "etcd-server", "mariadb-server", "resource-agents")
DATABASE_PACE = Pace(0.05, MOST_WAITING)
PROXY_PACE = Pace(0.01, 250)


class Subject(NamedTuple):
    title: str
    recipe: managers.Recipe
    pace: Pace
    remarks: str
    rival: str = ""
    run_rival: Callable[[], AbstractContextManager[Contender]] | None = None


SUBJECTS = {
    "proxy": Subject(
        "An address for a proxy",
        managers.Recipe(proxy_recipe, proxy_recipe.RESOURCE, is_database=False),
        PROXY_PACE,
        "The recipe is [An address for a proxy](howto/proxy.md). keepalived sends one advertisement a second, and its "
        "switchover is `systemctl stop keepalived`. When the lost host returns, keepalived hands the address over by "
        "priority, which is faster but has two holders for a moment. Pacemaker ignores the recipe's HTTP check.",
        "keepalived",
        keepalived.running,
    ),
    "postgresql": Subject(
        "PostgreSQL",
        managers.Recipe(postgresql_recipe, "postgresql-clone", preparation={"used": False}),  # as Patroni's
        DATABASE_PACE,
        "The recipe is [PostgreSQL](howto/postgresql.md). Patroni has Debian's template, with `ttl` 30 and `loop_wait` "
        "10. Like the recipe, it acknowledges no write without a replica: `synchronous_mode_strict` is on, so a new "
        "primary waits until a replica follows it. Most of Patroni's gap is its `ttl`, which you can lower. It waits "
        "for that lease instead of fencing, and so needs no fence device.",
        "Patroni",
        lambda: patroni.running(postgresql_recipe.service().connection),
    ),
    "mariadb": Subject(
        "MariaDB",
        managers.Recipe(mariadb_recipe, "mariadb-clone"),
        DATABASE_PACE,
        "The recipe is [MariaDB](howto/mariadb.md). Its client's `read_timeout` releases a waiting client.",
    ),
}
MANAGERS = {"ours": managers.Heartbeat, "vm": managers.HeartbeatForGuests, "pacemaker": managers.Pacemaker}
CASES = tuple(
    f"{name}.{product}" for name, each in SUBJECTS.items() for product in (*MANAGERS, each.rival.lower()) if product
)


def _versions(machine: Machine) -> dict[str, str]:
    """Return the upstream version of each of PACKAGES that the machine has."""
    installed = machine.run(["dpkg-query", "--show", *PACKAGES], check=False).stdout
    return dict(re.findall(r"^(\S+)\t(?:\d+:)?([\d.]+)", installed, re.MULTILINE))


def measure(run: Run) -> dict:
    name, product = run.case.split(".")
    subject = SUBJECTS[name]
    start = subject.run_rival
    if product in MANAGERS:
        start = functools.partial(managers.running, MANAGERS[product], subject.recipe, slow_timeouts=run.quick)
    with start() as contender:
        run.progress("the service runs")
        rounds = 1 if run.quick else ROUNDS
        idle_s = 1 if run.quick or product == "vm" else measurement.IDLE_S
        versions = _versions(contender.machines["n1"])
        return measurement.measure(contender, subject.pace, rounds, idle_s, run.progress) | {"versions": versions}


def _gaps_s(figures: dict, *, only_dc: bool = False) -> list[float]:
    return [cut["gap"] for cut in figures[POWER_CUT] if cut["dc"] or not only_dc]


def _gaps_without_agent_s(figures: dict) -> list[float]:
    return [cut["gap"] - (cut["fence agent"] or 0) for cut in figures[POWER_CUT]]


def _median(samples: list[float | None]) -> float | None:
    return statistics.median(samples) if samples and None not in samples else None


def _of_cuts(key: str, figures: dict) -> list[float | None]:
    return [cut[key] for cut in figures[POWER_CUT]]


WITH_PROFILE_VM = "**Power cut** with `profile vm`"
ROWS: dict[str, tuple[Callable[[dict], float | str | None], str]] = {
    "**Power cut**: gap": (lambda each: _median(_gaps_s(each)), "s"),
    "The same, the shortest sample": (lambda each: min(_gaps_s(each)), "s"),
    "The same, the longest sample": (lambda each: max(_gaps_s(each)), "s"),
    "The same, when the host was the DC": (lambda each: _median(_gaps_s(each, only_dc=True)), "s"),
    "The same, without the fence agent's time": (lambda each: _median(_gaps_without_agent_s(each)), "s"),
    "Longest time until a waiting client is released": (lambda each: max(_of_cuts("release", each)), "s"),
    "Longest gap while the host returns": (lambda each: max(each[RETURN]), "s"),
    WITH_PROFILE_VM: (lambda each: _median(_gaps_s(each)), "s"),
    "**Switchover**: gap": (lambda each: _median(each[SWITCHOVER]), "s"),
    "The same, the longest switchover": (lambda each: max(each[SWITCHOVER]), "s"),
    "**Lost writes**": (lambda each: f"{each['lost']} of {each['writes']:,}", ""),
    "**Idle**: share of a core on the primary's host": (lambda each: each["idle cpu%"], "%"),
}


def _table(name: str, figures: dict) -> list[Row]:
    rival = SUBJECTS[name].rival
    return [
        Row(
            label,
            figure(figures[f"{name}.{'vm' if label == WITH_PROFILE_VM else 'ours'}"]),
            figure(figures[f"{name}.pacemaker"]),
            unit,
            (rival, figure(figures[f"{name}.{rival.lower()}"])) if rival else None,
        )
        for label, (figure, unit) in ROWS.items()
    ]


def describe(figures: dict) -> list[str | list[Row]]:
    rounds = len(figures[CASES[0]][POWER_CUT])
    versions = {name: version for each in figures.values() for name, version in each["versions"].items()}
    blocks: list[str | list[Row]] = [
        "a client keeps writing to a service on three hosts with systemd. It opens a new connection every "
        f"{PROXY_PACE.every_s * 1000:.0f} ms to the proxy, and every {DATABASE_PACE.every_s * 1000:.0f} ms to a "
        "database, with the timeouts of the recipe's page. A gap is the longest time between two acknowledged writes, "
        f"so it includes that interval. Figures are medians of {rounds} rounds of a switchover and a power cut of the "
        "primary's host, unless a row says otherwise. A gap can differ by some tenths of a second between runs.",
        "All products have their default timeouts, except in the row for `profile vm`, with which Heartbeat waits 15 s "
        "for a silent node. Heartbeat and Pacemaker run the same recipe and agents, and both fence. **Their gaps "
        "include the fence agent's run time, and your device may be slower.** "
        "keepalived and Patroni do not fence. Disks are in memory and the databases are nearly empty, so a busy "
        "database takes longer under every product.",
        "A waiting client has sent its request before the power cut. The idle cost is the processor time of the whole "
        f"host over {measurement.IDLE_S} s without a client, with the agents and the server. It leaves out "
        "Heartbeat's hourly tests of fence devices and standbys. Debian's packages "
        f"are {', '.join(f'{name} {version}' for name, version in sorted(versions.items()))}.",
    ]
    for name, subject in SUBJECTS.items():
        blocks += [f"### {subject.title}", subject.remarks, _table(name, figures)]
    return blocks


SECTION = Section("What a client sees", measure, describe, cases=CASES)
