# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a proxy, an application and a used PostgreSQL on three hosts, with a fault or an action every minute or two.

    python -m tests.real.programs.endurance [--minutes 120] [--seed 1]

Needs root. The hosts have systemd and fencing. One client writes through the proxy, and one to the database. The run
fails if an acknowledged write is lost, a service runs twice, a healthy node is fenced, a service does not recover by
itself, a warning outlasts its cause, or a worker's memory or open files keep growing.
"""

from __future__ import annotations

import argparse
import contextlib
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.lab.hosts import now
from tests.lab.machines import machine
from tests.lab.writing_client import WritingClient
from tests.real.programs.database_chaos import postgresql, rules
from tests.real.programs.database_chaos.lab import MOST_WAITING, WRITE_EVERY_S, started
from tests.real.programs.database_chaos.rounds import Failure
from tests.real.programs.database_chaos.site import Site, log
from tests.real.programs.database_chaos.writes import EveryServer
from tests.real.programs.endurance import shop, steps
from tests.real.programs.endurance.rounds import Rounds
from tests.real.programs.endurance.watches import AddressWatch, WorkerWatch


@contextlib.contextmanager
def in_background(*loops: Callable[[threading.Event], None]) -> Iterator[None]:
    """Run each loop until the block ends, and raise its exception if it has one."""
    ending = threading.Event()
    with ThreadPoolExecutor(len(loops)) as threads:
        running = [threads.submit(loop, ending) for loop in loops]
        try:
            yield
        finally:
            ending.set()
    for each in running:
        each.result()


def run(site: Site, options: argparse.Namespace) -> None:
    shop.prepare(site)
    machines, chance = site.cluster.machines, random.Random(options.seed)
    servers = EveryServer(postgresql, {each.name: each.address for each in machines})
    services = {"the proxy": shop.Orders(), "the database": servers}
    clients = {
        name: WritingClient(machines.network, each, WRITE_EVERY_S, MOST_WAITING) for name, each in services.items()
    }
    rounds, addresses, workers = Rounds(site, clients, servers, options.deadtime), AddressWatch(site), WorkerWatch(site)
    deck = rules.shuffled_forever([each for each in steps.STEPS if each.__name__ in options.step], chance)

    began = now()
    try:
        with in_background(
            addresses.watch_until, workers.watch_until, *(each.write_until for each in clients.values())
        ):
            rounds.recover()
            while now() < began + 60 * options.minutes:
                step = next(deck)
                log(f"round {rounds.tally.steps.total() + 1}: {step.__name__}")
                rounds.play(step, random.Random(chance.getrandbits(32)))
                if addresses.duplicates:
                    raise Failure(addresses.duplicates[0])
            rounds.recover()
    finally:
        print(workers.table(life_s=(now() - began) / 2), rounds.tally.summary(), sep="\n")
        print(*(f"{len(each.acknowledged)} acknowledged writes to {name}" for name, each in clients.items()), sep="\n")
    if growing := workers.growing():
        raise Failure(f"these workers keep growing: {', '.join(growing)}")


def main() -> int:
    names = sorted({each.__name__ for each in steps.STEPS})
    parser = argparse.ArgumentParser("endurance", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--minutes", type=float, default=120, help="no round begins after this time")
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--step", nargs="+", choices=names, default=names, metavar="NAME", help="only these steps")
    parser.add_argument("--deadtime", type=int, default=5, metavar="SECONDS", help="raise it on a busy machine")
    parser.add_argument("--logs", type=Path, metavar="FOLDER", help="where to keep the nodes' logs of a failure")
    parser.set_defaults(nodes=3)
    options = parser.parse_args()
    if reason := machine.why_not():
        sys.exit(f"cannot boot hosts with systemd: {reason}")
    if options.logs:
        options.logs.mkdir(parents=True, exist_ok=True)
    log(f"seed {options.seed}")
    try:
        with started(postgresql, shop.servers(), options) as site:
            run(site, options)
    except Failure:  # `started` has shown it.
        return 1
    log("passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
