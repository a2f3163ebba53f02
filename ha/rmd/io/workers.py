# SPDX-License-Identifier: GPL-2.0-or-later
"""The table of all processes that rmd supervises, and the operations that span several of them."""

from __future__ import annotations

import os
import signal
from collections.abc import Mapping
from typing import Any

from supervisor.states import ProcessStates

from ha.apphbd.io.process_groups import kill_groups
from ha.rmd.core.departure import Managers
from ha.rmd.core.vital import ManualStops
from ha.rmd.io import clock
from ha.rmd.io.process import Worker
from ha.rmd.model import CRMD, HARESOURCES, LRMD, MGMTD


class WorkerTable:
    """A view of supervisor's process groups. It contains both forked workers and external programs."""

    def __init__(self, process_groups: Mapping[str, Any]) -> None:
        self._process_groups = process_groups
        self._groups: list[Any] | None = None
        self._workers: list[Worker] | None = None
        self.manual_stops = ManualStops()

    def invalidate(self) -> None:
        """Drop the cached order, because a group is being added or removed."""
        self._groups = self._workers = None

    def groups(self) -> list[Any]:
        """Return supervisor's process groups in start order."""
        if self._groups is None:
            self._groups = sorted(self._process_groups.values())
        return self._groups

    def all(self) -> list[Worker]:
        """Return all workers and programs in start order."""
        if self._workers is None:
            self._workers = [worker for group in self.groups() for worker in sorted(group.processes.values())]
        return self._workers

    def of_node(self) -> list[Worker]:
        """Return the workers and programs whose state is part of the node's health."""
        return [worker for worker in self.all() if worker.name != MGMTD]

    def find(self, name: str) -> Worker | None:
        """Return the process of this name. With `numprocs`, that differs from the name of its stanza."""
        group = self._process_groups.get(name)
        if group is not None and name in group.processes:
            worker: Worker = group.processes[name]
            return worker
        return next((worker for worker in self.all() if worker.name == name), None)

    def managers(self) -> Managers:
        """Return which of the workers that can stop resources are available."""
        without_crm = self.find(HARESOURCES)
        crmd, lrmd = without_crm or self.find(CRMD), without_crm or self.find(LRMD)
        return Managers(
            crmd=crmd is not None and crmd.function is not None and crmd.is_wanted,
            lrmd=None if lrmd is None or lrmd.function is None else lrmd.is_wanted,
            haresources=without_crm is not None,
        )

    def stop_manually(self, worker: Worker) -> None:
        """Stop a worker for an operator. A vital worker is restarted as soon as it has exited."""
        comes_back = worker.recovery.vital and worker.is_wanted
        worker.ensure_stopped(then_start=comes_back)
        if comes_back:
            self.manual_stops.stopped(worker.name, clock.now())

    def stop_programs(self) -> bool:
        """Ask all external programs to stop, and return True if none is running any more."""
        programs = [worker for worker in self.all() if worker.function is None]
        for program in reversed(programs):
            if program.state == ProcessStates.BACKOFF:
                program.give_up()
            else:
                program.ensure_stopped()
        return not any(program.pid for program in programs)

    def kill_all(self) -> None:
        """Send SIGKILL to every worker, and to the process group of every program."""
        for worker in self.all():
            if worker.pid:
                os.kill(worker.pid, signal.SIGKILL)
        kill_groups([worker.pid for worker in self.all() if worker.pid and worker.function is None])
