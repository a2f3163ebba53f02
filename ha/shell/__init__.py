# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs one core as a process, and provides its clock, sockets, timers, durable data and log.

worker     the main loop: takes events, steps the core, sends heartbeats to apphbd
effects    carries out the core's effects, in order
loop       the event loop that adapters use: descriptors, calls, threads, log
timers     named timers and delayed calls
adapters   the interface of an I/O adapter
links      Unix-socket connections to other workers and to clients
saving     when Persist and Keep are written, also on a failing disk
durable    their files
disk_check an adapter that reads the faults of this node's disks
pair_file  a file format with two slots, for fast durable writes
threads    a pool for blocking calls
beats      heartbeats to apphbd
long_work  heartbeats during long steps
recorder   records all steps when HA_RECORD is set
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ha.lib.machine import Machine
from ha.root import Root
from ha.shell.adapters import Adapter, MediumAdapter
from ha.shell.beats import PROFILE_BEATS, BeatTimes
from ha.shell.loop import Loop
from ha.shell.worker import Worker

__all__ = ["PROFILE_BEATS", "Adapter", "BeatTimes", "Loop", "MediumAdapter", "run_worker"]


def run_worker(
    worker: str,
    machine: Machine,
    *,
    root: Root,
    adapters: Sequence[Adapter] = (),
    beat: BeatTimes | None = None,
    settings: Mapping[str, Any] | None = None,
) -> int:
    """Run the core until SIGTERM, and return the exit status. Any unexpected exception ends the process.

    `settings` are the arguments that the core was built with. A recording (HA_RECORD) stores them for the replay.
    """
    return Worker(Loop(worker, root), machine, adapters, beat or BeatTimes(), settings or {}).run()
