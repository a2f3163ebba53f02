# SPDX-License-Identifier: GPL-2.0-or-later
"""The toolsd worker, which forks a process for each tool call and for each slow check of readiness."""

from __future__ import annotations

import importlib
import pkgutil

from ha.cib import schema
from ha.cli import entry
from ha.cli.compat import crm_resource, crm_simulate
from ha.rmd.io import image
from ha.root import Root
from ha.shell.beats import BeatTimes
from ha.shell.worker import run_worker
from ha.toolsd.background import BackgroundWork
from ha.toolsd.calls import SERVED
from ha.toolsd.core import Schedule
from ha.toolsd.listener import CallListener
from ha.toolsd.model import PRODUCERS

# Load the commands when rmd imports this module, so that toolsd can restart while an upgrade replaces their files.
for _command in sorted(SERVED):
    importlib.import_module(entry.locate_command(_command)[0])
importlib.import_module("ha.cli.ha.status")  # the entry point of `ha` loads no verb
for _package in (crm_resource, crm_simulate):  # each loads only the modules that a call needs
    for _module in pkgutil.iter_modules(_package.__path__):
        if _module.name != "__main__":
            importlib.import_module(f"{_package.__name__}.{_module.name}")
schema.load()

BEAT = BeatTimes(interval_ms=1_200, warntime_ms=2_400, deadline_ms=3_000)
"""On a loaded node, a fork can exceed the usual deadline. A frozen toolsd delays a command only by 250 ms."""


def main(root: Root) -> int:
    """Run until rmd ends it, and return the exit status."""
    adapters = (CallListener(image.is_current), BackgroundWork())
    return run_worker("toolsd", Schedule(PRODUCERS), root=root, adapters=adapters, beat=BEAT)
