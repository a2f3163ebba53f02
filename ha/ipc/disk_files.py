# SPDX-License-Identifier: GPL-2.0-or-later
"""The files in the run directory that exist while a disk cannot be written.

disk-fault-WORKER.json    the worker's fault, which every status reads
unsaved-WORKER/           the worker's state that its disk does not have yet (`ha.shell.saving`)
"""

from __future__ import annotations

import errno
import os
from pathlib import Path

import msgspec

from ha.ipc.disks import DiskFault
from ha.lib import whole_file
from ha.root import Root

UNSAVED_PREFIX = "unsaved-"
FAULT_PREFIX = "disk-fault-"


def unsaved_folder(root: Root, worker: str) -> Path:
    return root.run_dir / f"{UNSAVED_PREFIX}{worker}"


def record_fault(root: Root, worker: str, fault: DiskFault | None) -> None:
    """Replace the worker's fault, or remove it. Raises OSError."""
    path = root.run_dir / f"{FAULT_PREFIX}{worker}.json"
    if fault is None:
        path.unlink(missing_ok=True)
    else:
        whole_file.replace(path, msgspec.json.encode(fault), mode=0o644, durable=False)


def read_faults(root: Root) -> tuple[DiskFault, ...]:
    """Return the faults that the workers have recorded, and that of an idle disk."""
    faults = []
    for path in sorted(root.run_dir.glob(f"{FAULT_PREFIX}*.json")):
        try:
            faults.append(msgspec.json.decode(path.read_bytes(), type=DiskFault))
        except FileNotFoundError:
            continue  # the fault has just ended
        except (OSError, msgspec.DecodeError) as error:
            faults.append(DiskFault(str(root.state_dir), f"the reason in {path} is unreadable: {error}"))
    if all(each.worker == "logd" for each in faults) and (reason := _why_unwritable(root)):
        faults.append(DiskFault(str(root.state_dir), reason))
    return tuple(faults)


def _why_unwritable(root: Root) -> str:
    """Return why the disk of the state directory would refuse a write, or "".

    An idle node writes nothing, so no worker notices. The check writes nothing either, so it cannot hang on a frozen
    file system.
    """
    try:
        found = os.statvfs(root.state_dir)
        if found.f_flag & os.ST_RDONLY:
            return os.strerror(errno.EROFS)
        if (found.f_blocks and not found.f_bavail) or (found.f_files and not found.f_favail):
            return os.strerror(errno.ENOSPC)
        # After an I/O error, ext4 and XFS refuse this although the mount's flags may be unchanged.
        os.close(os.open(root.cib_dir / "journal", os.O_WRONLY | os.O_CLOEXEC))
    except (FileNotFoundError, PermissionError):
        return ""  # the node has no CIB, or this user may only read
    except OSError as error:
        return error.strerror or str(error)
    return ""


def discard_outdated(root: Root) -> None:
    """Remove unsaved state that does not continue the state directory, which may have been removed or restored.

    Call it only while no worker runs. Raises OSError.
    """
    for path in root.run_dir.glob(f"{FAULT_PREFIX}*.json"):
        path.unlink()
    for unsaved in root.run_dir.glob(f"{UNSAVED_PREFIX}*/*"):
        folder = root.state(unsaved.parent.name.removeprefix(UNSAVED_PREFIX))
        saved = folder / unsaved.name
        if not folder.is_dir() or (saved.exists() and saved.stat().st_mtime_ns > unsaved.stat().st_mtime_ns):
            unsaved.unlink()
