# SPDX-License-Identifier: GPL-2.0-or-later
"""The files by which only the cluster starts its systemd units on this machine. The functions raise OSError.

    /etc/systemd/heartbeat-guards    a line for each guarded unit
    /run/heartbeat-units/UNIT/NAME   a permit, which NAME holds: the unit of a resource, or the operator

At each boot and daemon-reload, init/heartbeat-guard-generator makes a drop-in from each line. Its condition has systemd
skip the unit's start unless there is a permit. So a permit takes effect at once, and ends with the boot. Without that
generator, as after a return to an earlier release, the list has no effect.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterable
from typing import NamedTuple

from ha.lib import whole_file
from ha.root import Root

LIST = "/etc/systemd/heartbeat-guards"
"""It is not below /var, which may not be mounted when generators run, nor below /etc/ha.d, which nodes copy."""
PERMITS = "/run/heartbeat-units"
OPERATOR = "operator"
"""The holder of the permits of `ha node unguard`."""
LIFT_STAMP = f"{PERMITS}/.lifts"
"""It is touched when the operator's permits change, so that the status follows."""
NO_MOUNTS = "-"
RELOAD_TIMEOUT_S = 120


class Guard(NamedTuple):
    unit: str
    owner: str
    """The unit of the resource: `unit` itself, or the one of which it is a part."""
    resource_id: str
    mounts: str = NO_MOUNTS
    """The mount units that a start of `unit` would pull in, with commas. A skipped start must not mount them."""


def read_guards(root: Root) -> set[Guard]:
    path = root.path(LIST)
    lines = path.read_text(encoding="utf-8", errors="replace").splitlines() if whole_file.exists(path) else []
    return {Guard(*words[:4]) for words in map(str.split, lines) if len(words) >= 4}


def write_guards(root: Root, guards: Iterable[Guard], cluster: str) -> None:
    """Replace the list. `cluster` is the cluster's name, for the journal."""
    path, name = root.path(LIST), " ".join(cluster.split())
    text = "".join(f"{' '.join(guard)} {name}\n" for guard in sorted(guards))
    if text:
        path.parent.mkdir(parents=True, exist_ok=True)
        whole_file.replace(path, text.encode(), mode=0o644)
    else:
        path.unlink(missing_ok=True)


def remove_guards(root: Root) -> None:
    """Remove all guards and permits, because this machine no longer belongs to a cluster that uses them."""
    if whole_file.exists(root.path(LIST)):
        root.path(LIST).unlink()
        if not root.prefix and root.path("/run/systemd/system").is_dir():
            _reload_systemd()
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(root.path(PERMITS))


def _reload_systemd() -> None:
    try:
        subprocess.run(["systemctl", "daemon-reload"], capture_output=True, timeout=RELOAD_TIMEOUT_S, check=True)
    except subprocess.SubprocessError as error:
        raise OSError(f"the guards of units stay until `systemctl daemon-reload` succeeds: {error}") from error


def grant(root: Root, unit: str, holder: str) -> None:
    permit = root.path(PERMITS) / unit / holder
    if not permit.exists():
        permit.parent.mkdir(parents=True, exist_ok=True)
        permit.touch()
        _stamp_lift(root, holder)


def revoke(root: Root, unit: str, holder: str) -> None:
    folder = root.path(PERMITS) / unit
    with contextlib.suppress(FileNotFoundError):
        (folder / holder).unlink()
        _stamp_lift(root, holder)
        if not any(folder.iterdir()):
            folder.rmdir()


def _stamp_lift(root: Root, holder: str) -> None:
    if holder == OPERATOR:
        root.path(LIFT_STAMP).touch()


def holders_of(root: Root, unit: str) -> frozenset[str]:
    try:
        return frozenset(os.listdir(root.path(PERMITS) / unit))
    except FileNotFoundError:
        return frozenset()


def read_permits(root: Root) -> dict[str, set[str]]:
    """Return the units for which each holder has a permit."""
    found: dict[str, set[str]] = {}
    for permit in root.path(PERMITS).glob("*/*"):
        found.setdefault(permit.name, set()).add(permit.parent.name)
    return found
