# SPDX-License-Identifier: GPL-2.0-or-later
"""The toolsd worker, which forks a process for each tool call. It has no logic of its own, so its core is idle."""

from __future__ import annotations

import importlib

from ha.cib import schema
from ha.cli import entry
from ha.machine import Effect, Event, Instant
from ha.rmd.io import image
from ha.root import Root
from ha.shell import run_worker
from ha.toolsd.calls import SERVED
from ha.toolsd.listener import CallListener

# Load the commands when rmd imports this module, so that toolsd can restart while an upgrade replaces their files.
for _command in sorted(SERVED):
    importlib.import_module(entry.locate_command(_command)[0])
schema.load()


class Idle:
    def step(self, event: Event, now: Instant) -> list[Effect]:
        return []


def main(root: Root) -> int:
    """Run until rmd ends it, and return the exit status."""
    return run_worker("toolsd", Idle(), root=root, adapters=[CallListener(image.is_current)])
