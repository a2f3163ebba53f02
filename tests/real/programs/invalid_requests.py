# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends semantically invalid requests to real workers. No worker or I/O adapter may crash (safe input).

    python -m tests.real.programs.invalid_requests [--count 10000] [--seed 1] [--worker W] ...

Such requests may stop services or fence a node. So each worker gets its own cluster, and only tracebacks in the
workers' output count. `tests.fuzz.programs` does the same, reproducibly, to the simulated cores.
"""

from __future__ import annotations

import argparse
import sys
from collections import deque
from random import Random

from ha.ipc.client import Connection, NotConnected
from tests.fuzz.senseless import PACKAGES, senseless
from tests.real.support import cluster
from tests.real.support.waiting import wait_for

MESSAGES_PER_LINK = 10
OPEN_LINKS = 8
"""Replies then find some of their clients still connected, and others gone."""
TRACE = "Traceback (most recent call last)"
SHOWN_CHARACTERS = 6_000


def flood(c: cluster.TestCluster, worker: str, count: int, chance: Random) -> None:
    """Send the requests. Waiting for the greeting on each new link limits the rate."""
    links: deque[Connection] = deque()

    def send_some() -> bool:
        node = chance.choice(c.layout.nodes)
        try:
            links.append(Connection.open(c.layout.root(node), worker, program="senseless"))
            for _ in range(MESSAGES_PER_LINK):
                links[-1].send(senseless(chance, worker))
        except NotConnected:
            if c.order(f"status {node}") == "off":
                c.order(f"on {node}")
            return bool(traces(c))  # a worker past its restart limit never comes back
        return True

    try:
        for _ in range(0, count, MESSAGES_PER_LINK):
            wait_for(send_some, f"a {worker} lets a program in")
            while len(links) > OPEN_LINKS:
                links.popleft().close()
    finally:
        for link in links:
            link.close()


def traces(c: cluster.TestCluster) -> list[str]:
    """Return the first traceback of each worker that has one."""
    logs = [(node, path) for node in c.layout.nodes for path in sorted(c.layout.root(node).log_dir.glob("*.log"))]
    parts = [(node, path.stem, *path.read_text(errors="replace").partition(TRACE)[1:]) for node, path in logs]
    return [f"{worker} on {node}: {found}{rest[:SHOWN_CHARACTERS]}" for node, worker, found, rest in parts if found]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=10_000, help="for each worker")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--worker", action="append", choices=PACKAGES, help="only this one; may be repeated")
    options = parser.parse_args()
    failed = False
    for worker in options.worker or PACKAGES:
        with cluster.running(3) as c:
            c.add_recorder("web")
            c.settle()
            flood(c, worker, options.count, Random(f"{options.seed} {worker}"))
            found = traces(c)
        failed = failed or bool(found)
        print(f"{worker}, seed {options.seed}:", "\n".join(found) or f"{options.count} messages, no crash", flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
