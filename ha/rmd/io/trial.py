# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a node could begin with the code and the configuration that are there now, tried beside it.

A mistake is told where the node runs on. A rmd that finds it when it has executed itself anew, or a worker that cannot
start, costs the node its workers, and at worst the services their only copy.
"""

from __future__ import annotations

import os
import signal
import sys
import tempfile
from collections.abc import Iterator, MutableMapping
from pathlib import Path

from ha.apphbd.daemon import check_device
from ha.apphbd.daemon import read_settings as read_apphbd_settings
from ha.apphbd.io import in_force
from ha.directives import ConfigError
from ha.rmd.io.configuration import read_settings
from ha.rmd.io.directories import prepare, stanzas
from ha.rmd.io.loading import LoadError, load
from ha.rmd.io.options import RootOptions, write_configuration
from ha.rmd.io.pidfile import holder
from ha.rmd.io.succession import package_path
from ha.rmd.model import WorkerFunction, worker_function
from ha.root import Root

MAX_REASON_BYTES = 4_000


def verify(root: Root) -> None:
    """Reads every file that rmd and its workers need to begin, and loads their code: for a process that ends soon.

    A worker's module may have a function `check(root)`, which raises ValueError. Raises ConfigError, DirectoryError.
    """
    read_settings(root)
    apphbd_settings = read_apphbd_settings(root)
    prepare(root)
    if (running := in_force.load(root)) is not None and holder(root.run_dir / "rmd.pid") is not None:
        check_device(running.settings, apphbd_settings)
    for name, function in _workers(root):
        try:
            load(function)
            check = getattr(sys.modules[function.module], "check", None)
            if check is not None:
                check(root)
        except (LoadError, ValueError) as error:
            raise ConfigError(f"{name}: {error}") from error


def _workers(root: Root) -> Iterator[tuple[str, WorkerFunction]]:
    # On a read-only system nothing else is writable.
    with tempfile.TemporaryDirectory(dir=root.run_dir if root.run_dir.is_dir() else None) as place:
        path = write_configuration(root, stanzas(root), Path(place))
        options = RootOptions(root, foreground=True)
        options.realize(["-c", str(path)], doc="rmd", progname="rmd")
    for config in (config for group in options.process_group_configs for config in group.process_configs):
        if (function := worker_function(config.command)) is not None:
            yield config.name, function


def refused(root: Root) -> bool:
    """`verify` in a fork, for a process that must not load anything yet; the reason goes to standard error."""
    pid = os.fork()
    if pid == 0:
        status = 1
        try:
            verify(root)
            status = 0
        except Exception as error:
            os.write(2, f"rmd: configuration: {error}\n".encode())
        finally:
            os._exit(status)
    return os.waitpid(pid, 0)[1] != 0


class Trial:
    """`rmd --check` by the interpreter that would be executed, as a child of rmd's. `reason`: None while it is at work,
    "" when nothing is wrong."""

    def __init__(self, root: Root, children: MutableMapping[int, object]) -> None:
        """`children` is supervisor's table of those that it reaps."""
        self.reason: str | None = None
        self._said = os.memfd_create("trial", os.MFD_CLOEXEC)
        command = [sys.executable, "-P", "-m", "ha.rmd", "--check", *(["--root", root.prefix] if root.prefix else [])]
        self.pid = os.posix_spawn(
            command[0], command, {**os.environ, "PYTHONPATH": os.pathsep.join(package_path())},
            file_actions=[(os.POSIX_SPAWN_DUP2, self._said, number) for number in (1, 2)], setsigmask=(),
        )  # fmt: skip
        children[self.pid] = self

    def finish(self, pid: int, status: int) -> None:
        """supervisor's call when it has reaped the process."""
        said = os.pread(self._said, MAX_REASON_BYTES, 0).decode("utf-8", "replace").strip()
        os.close(self._said)
        self.reason = (said or f"the trial ended with wait status {status}") if status else ""

    def end(self) -> None:
        os.kill(self.pid, signal.SIGKILL)
