# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds this process in the hierarchy of cgroup v2."""

from __future__ import annotations

from pathlib import Path


def own_group() -> Path | None:
    """Return the folder of this process's control group, or None if no cgroup2 file system shows it."""
    mounts = [line.split() for line in Path("/proc/self/mounts").read_text().splitlines()]
    tops = [Path(place) for _, place, kind, *_ in mounts if kind == "cgroup2"]
    lines = Path("/proc/self/cgroup").read_text().splitlines()
    groups = [top / line.removeprefix("0::/") for top in tops for line in lines if line.startswith("0::/")]
    return next((group for group in groups if group.is_dir()), None)
