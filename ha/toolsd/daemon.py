# SPDX-License-Identifier: GPL-2.0-or-later
"""The toolsd worker, which forks a process for each tool call. It has no logic of its own, so its core is idle."""

from __future__ import annotations

from ha.cib.schema import load as load_schema
from ha.machine import Effect, Event, Instant
from ha.root import Root
from ha.shell import run_worker
from ha.toolsd import preload
from ha.toolsd.listener import CallListener

preload.load_modules()  # at import time, so that the modules are part of rmd's shared image


class Idle:
    def step(self, event: Event, now: Instant) -> list[Effect]:
        return []


def main(root: Root) -> int:
    """Run until rmd ends it. Returns the exit status."""
    load_schema()
    return run_worker("toolsd", Idle(), root=root, adapters=[CallListener()])
