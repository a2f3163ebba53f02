# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_mon --daemonize`: keep a file up to date in the background. The ClusterMon agent stops it by its pid file."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn

from daemon import DaemonContext

from ha.cli.compat.crm_mon.changes import changes_of_cluster
from ha.root import Root


class PidFile:
    """A context manager that writes this process's pid file, replacing a stale one, and removes it on exit."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def __enter__(self) -> None:
        self._path.write_text(f"{os.getpid()}\n")

    def __exit__(self, *_: object) -> None:
        self._path.unlink(missing_ok=True)


def keep_up_to_date(root: Root, pid: str | None, interval_s: float, write: Callable[[], int]) -> NoReturn:
    """Detach into the background, and call `write` after each CIB change or interval. `pid` is the pid file's path."""
    pid_file = PidFile(Path(pid).absolute()) if pid else None
    with DaemonContext(pidfile=pid_file, umask=0o022, working_directory=os.getcwd()):  # type: ignore[no-untyped-call]
        for _ in changes_of_cluster(root, interval_s):
            write()
    raise AssertionError("the cluster's changes never end")
