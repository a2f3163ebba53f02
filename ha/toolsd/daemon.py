# SPDX-License-Identifier: GPL-2.0-or-later
"""The toolsd worker: has loaded what tools need, and forks them. Its machine has nothing to decide."""

from __future__ import annotations

from ha.cib.schema import load as load_schema
from ha.machine import Effect, Event, Instant
from ha.root import Root
from ha.shell import run_worker
from ha.toolsd import preload
from ha.toolsd.desk import Desk

preload.load_modules()  # in rmd's image, as all that workers run


class Idle:
    def step(self, event: Event, now: Instant) -> list[Effect]:
        return []


def main(root: Root) -> int:
    """Run until rmd ends it. Returns the exit status."""
    load_schema()
    return run_worker("toolsd", Idle(), root=root, adapters=[Desk()])
