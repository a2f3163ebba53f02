# SPDX-License-Identifier: GPL-2.0-or-later
"""The toolsd worker, which forks a process for each tool call. It has no logic of its own, so its core is idle."""

from __future__ import annotations

import os

from ha.machine import Effect, Event, Instant
from ha.rmd.msg import ON_DEMAND_VARIABLE
from ha.root import Root
from ha.shell import run_worker
from ha.toolsd.lifetime import Lifetime
from ha.toolsd.listener import CallListener


class Idle:
    def step(self, event: Event, now: Instant) -> list[Effect]:
        return []


def main(root: Root) -> int:
    """Run until rmd ends it or, if started on demand, until it is unused. Returns the exit status."""
    lifetime = Lifetime(on_demand=os.environ.get(ON_DEMAND_VARIABLE) == "yes")
    return run_worker("toolsd", Idle(), root=root, adapters=[lifetime, CallListener(lifetime.admit_call)])
