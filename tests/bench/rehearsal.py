# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha rehearse` for 32 nodes with 500 resources: settling, every single node loss, and every resource failure.

Goal: the node losses take under 60 s on two idle cores. "CPU" is the processor time of all processes together.
"""

from __future__ import annotations

import argparse
import os
import tempfile
import time

from ha.client import configuration
from ha.client.rehearsal.run import rehearse
from ha.root import Root


def form(nodes: int, resources: int, stickiness: int) -> str:
    """Return groups of three with a preferred node, pairs that are colocated and ordered, and a promotable clone."""
    names = [f"n{n}" for n in range(1, nodes + 1)]
    dummy = "{agent: 'ocf:heartbeat:Dummy', monitor: 10s}"
    lines = [
        f"defaults: {{resource: {{resource-stickiness: {stickiness}}}}}",
        f"nodes: {{{', '.join(f'{name}: {{}}' for name in names)}}}",
        f"fencing: {{devices: {{power: {{agent: fence_playground, params: {{pcmk_host_list: {' '.join(names)}}}}}}}}}",
        "resources:",
        "  db: {agent: 'ocf:heartbeat:Dummy', promotable: {}, monitor: 10s}",
    ]
    constraints = ["constraints:"]
    for n in range(resources // 5):
        lines += [f"  g{n}: {{group: {{a{n}: {dummy}, b{n}: {dummy}, c{n}: {dummy}}}}}"]
        lines += [f"  d{n}: {dummy}", f"  e{n}: {dummy}"]
        constraints += [
            f"  - location: {{resource: g{n}, node: {names[n % nodes]}, score: 50}}",
            f"  - colocation: {{resource: e{n}, with: d{n}}}",
            f"  - order: {{first: d{n}, then: e{n}}}",
        ]
    return "\n".join((*lines, *constraints)) + "\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=32)
    parser.add_argument("--resources", type=int, default=500)
    parser.add_argument("--stickiness", type=int, default=100)
    options = parser.parse_args()
    content = configuration.parse_form(form(options.nodes, options.resources, options.stickiness).encode(), "bench")
    began = time.perf_counter()
    phases = {0: "settled", options.nodes: "all node losses played"}

    def on_progress(done: int, total: int) -> None:
        if done in phases or done == total:
            what = phases.get(done, f"all {total} cases played")
            print(f"{what:28} after {time.perf_counter() - began:6.1f} s", flush=True)

    with tempfile.TemporaryDirectory() as folder:
        report = rehearse(Root.choose(folder), content, on_progress=on_progress)
    assert report.passed, report.warnings
    print(f"CPU {sum(os.times()[:4]):.1f} s")


if __name__ == "__main__":
    main()
