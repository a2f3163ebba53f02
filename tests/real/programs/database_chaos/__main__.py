# SPDX-License-Identifier: GPL-2.0-or-later
"""Injects random faults into a recipe of the manual while its administrator works and a client writes.

    python -m tests.real.programs.database_chaos {postgresql,mariadb} [--nodes 3] [--minutes 45] [--seed 1]

Needs root. The hosts have systemd and fencing. The run fails if an acknowledged write is lost, if two primaries
acknowledge writes, if the loss of a node is not survived under the verdict "well", if a healthy set of servers stays
without a primary, or if the remedies that the status names do not make the database healthy again. It counts those
remedies, and the fencings by their cause. HA_DEBIAN=13 selects the hosts and the servers of Debian 13.
The seed fixes the faults and actions of each round, but not their timing.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import random
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from tests.lab.hosts import now
from tests.lab.machines import images, machine
from tests.lab.writing_client import WritingClient
from tests.real.programs.database_chaos import mariadb, postgresql, troubles
from tests.real.programs.database_chaos.lab import MOST_WAITING, WRITE_EVERY_S, started
from tests.real.programs.database_chaos.rounds import Plan, Round, Tally, plans
from tests.real.programs.database_chaos.site import Site, log
from tests.real.programs.database_chaos.troubles import Database, Trouble
from tests.real.programs.database_chaos.writes import EveryServer

DATABASES = {"postgresql": postgresql, "mariadb": mariadb}


@contextlib.contextmanager
def writing(site: Site, database: Database, tally: Tally) -> Iterator[tuple[WritingClient, EveryServer]]:
    service = EveryServer(database, {each.name: each.address for each in site.cluster.machines})
    client = WritingClient(site.cluster.machines.network, service, WRITE_EVERY_S, MOST_WAITING)
    ending = threading.Event()
    thread = threading.Thread(target=client.write_until, args=(ending,))
    thread.start()
    try:
        yield client, service
    finally:
        ending.set()
        thread.join()
        tally.writes += len(service.acknowledged)


class Run:
    def __init__(self, options: argparse.Namespace) -> None:
        self.tally = Tally()
        self._options, self._database = options, DATABASES[options.database]
        self._plans = itertools.islice(
            enumerate(plans(self._database, options.seed, options.trouble), 1), options.first_round - 1, None
        )
        self._end: float | None = None
        self._number = 0
        """The number of the round, or 0 during a set-up."""

    def play(self) -> None:
        while self._has_time():
            self._number = 0
            try:
                self._use_new_cluster()
            except Exception as error:  # `started` has shown it, unless the machines have not booted.
                where = f"round {self._number}" if self._number else "the set-up"
                self.tally.failures.append(f"FAILED in {where} of seed {self._options.seed}: {error!r}")
                if not (self._options.keep_going and self._number):
                    return

    def _has_time(self) -> bool:
        return self._end is None or now() < self._end

    def _use_new_cluster(self) -> None:
        database, options = self._database, self._options
        with started(database, database.recipe.servers(), options) as site:
            database.prepare(site)
            with writing(site, database, self.tally) as (client, service):

                def new_round(seed: int) -> Round:
                    trouble = Trouble(site, database, random.Random(seed), options.deadtime)
                    return Round(trouble, client, service, self.tally)

                new_round(0).recover(may_cut=False)
                self._end = self._end or now() + 60 * options.minutes
                while self._has_time():
                    plan = self._next_plan()
                    new_round(plan.seed).play(plan)

    def _next_plan(self) -> Plan:
        self._number, plan = next(self._plans)
        self.tally.rounds += 1
        log(f"round {self._number}: {', '.join(each.__name__ for each in (*plan.actions, *plan.faults))}")
        return plan


def main() -> int:
    parser = argparse.ArgumentParser(
        "database_chaos", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("database", choices=DATABASES)
    parser.add_argument("--nodes", type=int, choices=(3, 2), default=3)
    parser.add_argument("--minutes", type=float, default=45, help="no round begins after this time")
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--first-round", type=int, default=1, metavar="NUMBER", help="skip the seed's earlier rounds")
    parser.add_argument("--trouble", action="append", default=[], help="only this fault or action; may be repeated")
    parser.add_argument("--deadtime", type=int, default=5, metavar="SECONDS", help="raise it on a busy machine")
    parser.add_argument("--keep-going", action="store_true", help="after a failure, go on with a new cluster")
    parser.add_argument("--logs", type=Path, metavar="FOLDER", help="where to keep the nodes' logs of a failure")
    options = parser.parse_args()
    database = DATABASES[options.database]
    names = [each.__name__ for each in (*troubles.FAULTS, *database.FAULTS, *troubles.ACTIONS, *database.ACTIONS)]
    if unknown := [name for name in options.trouble if name not in names]:
        parser.error(f"invalid trouble '{unknown[0]}': expected one of {', '.join(names)}")
    if options.first_round < 1:
        parser.error(f"invalid round {options.first_round}: expected 1 or more")
    if reason := machine.why_not():
        sys.exit(f"cannot boot hosts with systemd: {reason}")
    if options.logs:
        options.logs.mkdir(parents=True, exist_ok=True)
    log(f"seed {options.seed}: {options.database} on {options.nodes} nodes with Debian {images.DEBIAN}")
    run = Run(options)
    try:
        run.play()
    finally:
        print(run.tally.summary(), flush=True)
    return 1 if run.tally.failures else 0


if __name__ == "__main__":
    sys.exit(main())
