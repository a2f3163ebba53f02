# SPDX-License-Identifier: GPL-2.0-or-later
"""Recovery time of a failed service while another one is slow to start, compared with Pacemaker. Needs root.

    python -m tests.bench.held_up [--reps 5] [--start 20]

Each stack has three lab hosts. The service is monitored every second. The other resource is Debian's agent Delay, whose
start takes `--start` seconds. Prints the seconds from the failure to the restart: min / median / max.
"""

from __future__ import annotations

import argparse
import statistics
import sys
from typing import Any

from tests.bench.lab_stack import Ours
from tests.lab import measure

SLOW = (
    '<resources><primitive id="slow" class="ocf" provider="heartbeat" type="Delay"><instance_attributes id="slow-i">'
    '<nvpair id="slow-s" name="startdelay" value="{start_s}"/><nvpair id="slow-m" name="mondelay" value="0"/>'
    '<nvpair id="slow-e" name="stopdelay" value="0"/></instance_attributes><operations>'
    '<op id="slow-start" name="start" interval="0" timeout="120s"/></operations></primitive></resources>'
)
SETTLED_S = 2
"""After this time the slow start is certainly running, and the other actions of its transition are complete."""


def sample_s(rig: Any, start_s: int) -> float:
    rig.stack.wait_idle()
    home, operator = rig.home(), rig.lab.on()[0]
    text = SLOW.format(start_s=start_s)
    operator.run(["cibadmin", "--modify", "--allow-create", "--scope", "resources", "--xml-text", text])
    begun = measure.now()
    measure.wait_until(lambda: measure.now() - begun > SETTLED_S, SETTLED_S + 1, what="the slow start is under way")
    began = measure.now()
    home.run(["kill", "-9", home.read(f"/run/probe/{measure.RESOURCE}.pid").strip()])
    again = rig.lab.wait_event(began, "start", measure.RESOURCE, timeout=120)
    rig.stack.wait_idle()
    operator.run(["cibadmin", "--delete", "--xpath", "//primitive[@id='slow']"])
    return float(again.at - began)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--reps", type=int, default=5)
    parser.add_argument("--start", type=int, default=20, help="seconds that the other service takes")
    options = parser.parse_args()
    for stack in (Ours.name, "pacemaker"):
        order = argparse.Namespace(stack=stack, settings=[], hosts=3, daemon=None, resource=True)
        rig = measure.Rig(order, 0)
        try:
            times = [sample_s(rig, options.start) for _ in range(options.reps)]
        finally:
            rig.lab.destroy()
        print(f"{stack:10} {min(times):.2f} / {statistics.median(times):.2f} / {max(times):.2f} s", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
