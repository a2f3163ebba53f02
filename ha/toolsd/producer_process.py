# SPDX-License-Identifier: GPL-2.0-or-later
"""The forked side of the background work: leave toolsd, ask the DC, call one producer, and report the result."""

from __future__ import annotations

import gc
import importlib
import os
import sys
import traceback
from typing import NoReturn

import msgspec
from setproctitle import setproctitle

from ha.cli.entry import GARBAGE_THRESHOLD
from ha.client.source.waits import dc_state
from ha.lib.errors import Error
from ha.rmd.io import child, image
from ha.root import Root
from ha.runner.process import drop_oom_protection
from ha.toolsd.model import Busy, Failed, NotDc, Refreshed, Result, Run, Upgraded

NICENESS = 10
"""At the lowest priority, a node whose services use all its processors would hardly ever finish a check."""
REPORT = child.FIRST_HANDED
"""The descriptor for the Result. The process has no other besides /dev/null."""
MAX_TRACEBACK_FRAMES = 6


def run(root: Root, request: Run, report: int, parent: int) -> NoReturn:
    """Do the work in a new fork of the process `parent`, write the Result to the descriptor `report`, and exit."""
    try:
        _detach(report, parent)
        setproctitle(f"ha-background {root.node_name()}: {request.producer.name}")
        sys.meta_path.insert(0, _UpgradeGuard())
        _exit_with(_call(root, request))
    except Error as error:
        _exit_with(Failed(str(error), is_expected=True))
    except BaseException:
        _exit_with(Failed(traceback.format_exc(limit=-MAX_TRACEBACK_FRAMES).strip()))
    finally:
        os._exit(child.EXIT_CRASHED)


def _detach(report: int, parent: int) -> None:
    child.begin(executes=False)
    null = os.open(os.devnull, os.O_RDWR)
    child.prepare_descriptors((null, null, null, report))
    os.setpgid(0, 0)  # not a session, which would get a processor share of its own (sched(7), autogroup)
    child.bind_to_parent(parent)
    os.nice(NICENESS)
    drop_oom_protection()
    gc.set_threshold(GARBAGE_THRESHOLD)  # as for a command


def _call(root: Root, request: Run) -> Result:
    dc = dc_state(root, "toolsd")
    if not request.even_if_busy and (dc is None or not dc.idle):
        return Busy()
    is_dc = None if dc is None or not dc.dc else dc.dc == root.node_name()
    if request.producer.is_for_dc and not is_dc:
        return NotDc()
    return Refreshed(int(importlib.import_module(request.producer.module).refresh(root)), is_dc)


def _exit_with(result: Result) -> NoReturn:
    os.write(REPORT, msgspec.json.encode(result))
    os._exit(0)


class _UpgradeGuard:
    """An import hook that ends the process before it loads a file of another version.

    An exception would not do: the configuration check would store it as a worker that cannot be loaded.
    """

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        if not image.is_current():
            _exit_with(Upgraded())
