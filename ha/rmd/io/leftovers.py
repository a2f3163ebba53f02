# SPDX-License-Identifier: GPL-2.0-or-later
"""Discards what an earlier run of the node has left in /run and in shared memory, where it no longer applies.

Problem. Workers keep state there for their own restarts, and only a reboot clears it. An operator who stops the node,
removes or restores /var/lib/heartbeat and starts again would get the old cluster's CIB and resources back, and lrmd
would reject the new cluster's requests, whose views are numbered from 1 again.

Rule. Volatile state is valid only together with the durable state that it continues. This is checked when the node
starts, before any worker runs, and never at a reload or at the restart of a worker or of rmd.
"""

from __future__ import annotations

from pathlib import Path

from ha.apphbd.io.stderr import to_stderr
from ha.ipc import disk_files
from ha.lib import whole_file
from ha.root import Root
from ha.runner.model import NODE_STARTED_RECORD, STARTED_DEVICES_RECORD, VIEW_RECORD
from ha.runner.spool import Spool

SPOOLS = ("lrm", "stonith", "haresources")
VERDICTS = ("last-check.json",)
"""The files in the run directory that describe the cluster to `ha status` and to monitoring."""


def discard_leftovers(root: Root) -> None:
    """Remove the volatile state that does not belong to the node's durable state. An error does not stop the node."""
    for discard in (_discard_view, _discard_results, _discard_records, _discard_cib, disk_files.discard_outdated):
        try:
            discard(root)
        except OSError as error:
            to_stderr(f"rmd: cannot discard the state of this node's last run, which may be outdated: {error}\n")


def shared_memory_files(root: Root) -> list[Path]:
    """Return the files of the node's shared memory segments and semaphores. Source: shm_overview(7)."""
    prefix = root.shared_memory("").lstrip("/")
    return [path for start in (prefix, f"sem.{prefix}") for path in sorted(Path("/dev/shm").glob(f"{start}*"))]


def _discard_view(root: Root) -> None:
    """Remove lrmd's newest view. It guards against an old DC's requests, and none of them outlives this node's crmd."""
    if (root.run_dir / "lrm").is_dir():
        Spool(root.run_dir / "lrm").keep(VIEW_RECORD, None)


def _discard_results(root: Root) -> None:
    """Have the workers forget the state of the resources, so that the DC probes them as after a reboot."""
    if (root.run_dir / "lrm").is_dir():
        Spool(root.run_dir / "lrm").keep(NODE_STARTED_RECORD, b"")
    if (root.run_dir / "stonith").is_dir():
        Spool(root.run_dir / "stonith").keep(STARTED_DEVICES_RECORD, None)


def _discard_records(root: Root) -> None:
    """Remove the workers' jobs and records if the node has never run with this state directory."""
    if _is_empty(root.state("ccm")) and _is_empty(root.state("heartbeat")):
        for name in SPOOLS:
            if (root.run_dir / name).is_dir():
                Spool(root.run_dir / name).expire()
        for name in VERDICTS:
            (root.run_dir / name).unlink(missing_ok=True)


def _discard_cib(root: Root) -> None:
    """Remove the published CIB if the disk has none that it could continue. The first write creates the journal."""
    if not whole_file.exists(root.cib_dir / "journal"):
        for path in shared_memory_files(root):
            path.unlink(missing_ok=True)


def _is_empty(folder: Path) -> bool:
    try:
        return not any(folder.iterdir())
    except FileNotFoundError:
        return True
