# SPDX-License-Identifier: GPL-2.0-or-later
"""A fake of `ha.shell.durable` and `ha.ipc.disk_files`: one worker's files on the disk and in the run directory."""

from __future__ import annotations

from ha.ipc.disks import DiskFault
from ha.lib.log_events import DiskFailed, DiskRecovered, LogEvent
from ha.lib.machine import Persist
from ha.root import Root
from ha.sim.disk import Writer
from ha.sim.host import Host

ROOT = Root("")


def recorded_faults(host: Host) -> dict[str, DiskFault]:
    """Return the faults that the node's workers have recorded, by worker."""
    found = host.memory.setdefault("disk faults", {})
    assert isinstance(found, dict)
    return found


def unsaved(host: Host, worker: str) -> dict[str, Persist]:
    """Return the worker's records in the run directory, by name."""
    found = host.memory.setdefault(f"unsaved {worker}", {})
    assert isinstance(found, dict)
    return found


class WorkerFiles:
    def __init__(self, host: Host, writer: Writer) -> None:
        self._host = host
        self._writer = writer
        self.folder = str(ROOT.state(writer.name))
        recorded_faults(host).pop(writer.name, None)

    def stashed(self) -> dict[str, Persist]:
        return unsaved(self._host, self._writer.name)

    def load(self) -> dict[str, bytes]:
        return self._host.disk.persisted(self._writer.name) | {name: each.data for name, each in self.stashed().items()}

    def begin_write(self, record: Persist) -> None:
        self._host.disk.write(self._writer, record.name, record.data, plain=record.plain)

    def stash(self, record: Persist) -> None:
        self.stashed()[record.name] = record

    def unstash(self, record: Persist) -> None:
        del self.stashed()[record.name]

    def on_logged(self, event: LogEvent | None) -> None:
        if isinstance(event, DiskFailed):
            recorded_faults(self._host)[self._writer.name] = DiskFault(event.path, event.reason, self._writer.name)
        elif isinstance(event, DiskRecovered):
            recorded_faults(self._host).pop(self._writer.name, None)
