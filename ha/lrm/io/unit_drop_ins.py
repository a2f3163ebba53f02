# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes and removes the units' drop-in files."""

from __future__ import annotations

import os
from pathlib import Path

from ha.lrm.model import stop_limits
from ha.lrm.model.units import DROP_IN_NAME, OLD_DROP_IN_NAME, PACEMAKER_DROP_IN_NAME, drop_ins, ordering_drop_ins


def write_drop_in(directory: Path, unit: str) -> None:
    """Write the drop-ins of a unit that is about to start, in place of one that release 0.1.0 left. Raises OSError."""
    folder = directory / f"{unit}.d"
    for name, text in drop_ins(unit).items():
        _write(folder / name, text)
    (folder / OLD_DROP_IN_NAME).unlink(missing_ok=True)
    (folder / stop_limits.DROP_IN_NAME).unlink(missing_ok=True)  # left if lrmd has died during a stop


def ensure_drop_in(directory: Path, unit: str) -> bool:
    """Write the ordering drop-ins that a running unit lacks, and return True if it lacked any. Raises OSError."""
    folder = directory / f"{unit}.d"
    missing = {name: text for name, text in ordering_drop_ins(unit).items() if not (folder / name).exists()}
    for name, text in missing.items():
        _write(folder / name, text)
    return bool(missing)


def remove_drop_in(directory: Path, unit: str) -> bool:
    """Remove the unit's drop-ins, also old ones and Pacemaker's. Return True if it had any. Raises OSError."""
    return _remove(directory / f"{unit}.d", DROP_IN_NAME, OLD_DROP_IN_NAME, PACEMAKER_DROP_IN_NAME)


def write_stop_limit(directory: Path, unit: str, limit_ms: int) -> None:
    """Write the drop-in that lowers a service's TimeoutStopSec. Raises OSError."""
    _write(directory / f"{unit}.d" / stop_limits.DROP_IN_NAME, stop_limits.drop_in_text(unit, limit_ms))


def remove_stop_limit(directory: Path, unit: str) -> bool:
    """Remove the drop-in of `write_stop_limit`, and return True if there was one. Raises OSError."""
    return _remove(directory / f"{unit}.d", stop_limits.DROP_IN_NAME)


def _remove(folder: Path, *names: str) -> bool:
    present = [folder / name for name in names if (folder / name).exists()]
    for path in present:
        path.unlink()
    if present and not any(folder.iterdir()):
        folder.rmdir()
    return bool(present)


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
    scratch = path.with_name(f".{path.name}-{os.getpid()}")
    scratch.write_text(text, encoding="utf-8")
    scratch.chmod(0o644)
    scratch.rename(path)
