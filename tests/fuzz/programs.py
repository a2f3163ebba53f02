# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends semantically invalid requests to the workers of a simulated cluster. No worker may crash (safe input).

    python -m tests.fuzz.programs [--seeds 1..100] [--messages 500]

Such requests may stop services or start them twice, as root is allowed to. So no other guarantee is checked.
"""

from __future__ import annotations

import argparse
import sys
import traceback
from collections import deque

from ha.sim.__main__ import seeds
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.programs import Program
from ha.sim.stack import production
from ha.sim.world import World
from tests.fuzz.senseless import PACKAGES, senseless

NODES = ["n1", "n2", "n3"]
CONFIGURATION = [
    "primitive fence stonith:fence_switch op monitor interval=60s",
    "primitive web ocf:heartbeat:Dummy op monitor interval=10s",
    "primitive ip ocf:heartbeat:Dummy op monitor interval=5s",
    "group site ip",
    "primitive replica ocf:pacemaker:Stateful op monitor interval=10s role=Promoted",
    "clone replicas replica meta promotable=true notify=true",
]
MESSAGES = 500
PAUSES_MS = (0, 0, 1, 10)
AFTERMATH_MS = 5_000
SHOWN = 8
"""The number of most recent messages that are shown with a failure."""


def run(seed: int, messages: int = MESSAGES) -> int:
    """Return the number of replies. An exception that would crash a worker is raised with the seed and the messages."""
    world = World(production({}), NODES, seed=seed)
    cluster, chance = Cluster(world), world.chance("programs")
    cluster.start(NODES)
    cluster.run_until_idle()
    cluster.configure(NODES[0], to_xml(CONFIGURATION))
    world.run_for(1_000)
    served = [name for name in world.installation.kinds if name in PACKAGES]
    workers = chance.sample(served, chance.randint(1, 2))  # few, or the cluster is soon fenced and erased
    answers: list[object] = []
    said: deque[str] = deque(maxlen=SHOWN)
    try:
        for _ in range(messages):
            process = world.nodes[chance.choice(NODES)].processes.get(chance.choice(workers))
            if process is not None:
                message, program = senseless(chance, process.name), Program("fuzz", process, answers.append)
                said.append(f"to {process}: {message!r:.600}")
                program.send(message)
                world.agenda.after(chance.choice(PAUSES_MS) * 10_000, program.hang_up)
            world.run_for(chance.choice(PAUSES_MS))
        world.run_for(AFTERMATH_MS)
    except Exception as error:
        error.add_note("\n".join([f"seed {seed}, after", *said]))
        raise
    return len(answers)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=seeds, default=range(1, 101), metavar="A..B")
    parser.add_argument("--messages", type=int, default=MESSAGES, help="for each seed")
    options = parser.parse_args()
    answers, failed = 0, []
    for seed in options.seeds:
        try:
            answers += run(seed, options.messages)
        except Exception:  # reported; continue, because other seeds may find other bugs
            traceback.print_exc(limit=-4)
            failed.append(seed)
        if seed % 100 == 0:
            print(f"seed {seed}: {len(failed)} failed so far", flush=True)
    print(f"{len(options.seeds) * options.messages} messages, {answers} answers; seeds that failed: {failed or 'none'}")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
