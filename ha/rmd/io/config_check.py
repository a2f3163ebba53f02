# SPDX-License-Identifier: GPL-2.0-or-later
"""The configuration check: finds out whether the installed code and configuration could start a node.

It runs beside the running node, which is unaffected by a failure. Finding the same error after a reload would cost the
node its workers, and could interrupt its services.
"""

from __future__ import annotations

import contextlib
import errno
import os
import re
import signal
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, MutableMapping
from functools import partial
from pathlib import Path

from ha.apphbd.io import in_force
from ha.apphbd.io.settings import read_settings as read_apphbd_settings
from ha.apphbd.io.watchdog_check import check_device, check_watchdog
from ha.lib import system_calls
from ha.lib.directives import ConfigError
from ha.rmd.io.configuration import read_settings
from ha.rmd.io.directories import DirectoryError, cannot_write, check_root_name, check_space, prepare, stanzas
from ha.rmd.io.layer import check_layer
from ha.rmd.io.loading import LoadError, load
from ha.rmd.io.options import RootOptions, write_configuration
from ha.rmd.io.pidfile import holder
from ha.rmd.io.takeover import package_path
from ha.rmd.model import WorkerFunction, worker_function
from ha.root import Root

MAX_REASON_BYTES = 4_000
_PLACE = re.compile(r".+?:\d+: ")


def verify(root: Root, *, is_starting: bool = False) -> None:
    """Prepare the node's directories and check it. Raises ConfigError with all `problems`, or DirectoryError."""
    prepare(root)
    check_space(root)
    if found := problems(root, is_starting=is_starting):
        raise ConfigError("\n".join(found))


def problems(root: Root, known: Iterable[str] = (), *, is_starting: bool = False) -> list[str]:
    """Return every reason why rmd or a worker could not start, each once and except those already `known`.

    This loads the code of all workers, so call it in a process that ends soon. A worker's module may have a function
    `check(root)`, which reads its files as the worker does and raises ValueError. If the node `is_starting`, a
    function `check_start(root)` takes its place and may change the machine, and an unusable watchdog is left for apphbd
    to report.
    """
    seen, found = set(map(_subject, known)), []
    for name, text in _failures(root, is_starting):
        new = [line for line in text.split("\n") if _subject(line) not in seen]
        seen.update(map(_subject, new))
        found += [f"{name}: {line}" if name else line for line in new]
    return found


def _subject(problem: str) -> str:
    """Return FILE:LINE if the problem has one: two workers that read the same line word its mistake differently."""
    place = _PLACE.match(problem)
    return place[0] if place else problem


def _failures(root: Root, is_starting: bool) -> Iterator[tuple[str, str]]:
    """Yield (worker, or "" for rmd and apphbd; the error of its check)."""
    try:
        check_layer(root)
    except ValueError as error:  # every worker's check would repeat it in other words
        yield "", str(error)
        return
    checks: list[tuple[str, Callable[[Root], object]]] = [("", read_settings), ("", _check_apphbd)]
    if not is_starting:
        checks.append(("", check_watchdog))
    try:
        checked: set[str] = set()
        checks += [(name, partial(_check_worker, function, checked, is_starting)) for name, function in _workers(root)]
    except (ConfigError, DirectoryError) as error:
        yield "", str(error)
    for name, check in checks:
        try:
            check(root)
        except (LoadError, ValueError) as error:
            yield name, str(error)


def _check_apphbd(root: Root) -> None:
    settings = read_apphbd_settings(root)
    if (running := in_force.load(root)) is not None and holder(root.run_dir / "rmd.pid") is not None:
        check_device(running.settings, settings)


def _check_worker(function: WorkerFunction, checked: set[str], is_starting: bool, root: Root) -> None:
    """Load a worker, and run its module's check unless the module is in `checked`. A check may wait for corosync."""
    load(function)
    if function.module in checked:
        return
    checked.add(function.module)
    module = sys.modules[function.module]
    check = (getattr(module, "check_start", None) if is_starting else None) or getattr(module, "check", None)
    if check is not None:
        check(root)


def _workers(root: Root) -> Iterator[tuple[str, WorkerFunction]]:
    check_root_name(root)
    with _scratch_directory(root) as place:
        log_dir = root.log_dir if os.path.isdir(root.log_dir) else Path(place)
        path = write_configuration(root, stanzas(root), Path(place), log_dir)
        options = RootOptions(root, foreground=True, log_dir=log_dir)
        options.realize(["-c", str(path)], doc="rmd", progname="rmd")
    for config in (config for group in options.process_group_configs for config in group.process_configs):
        if (function := worker_function(config.command)) is not None:
            yield config.name, function


@contextlib.contextmanager
def _scratch_directory(root: Root) -> Iterator[str]:
    """Yield a temporary directory that is also tempfile's default meanwhile, because supervisor asks for that.

    On a read-only system only the run directory is writable, or its parent before the first start. Raises
    DirectoryError if that is full.
    """
    parent = next((path for path in (root.run_dir, root.run_dir.parent) if os.access(path, os.W_OK)), None)
    default = tempfile.tempdir
    try:
        with tempfile.TemporaryDirectory(dir=parent) as place:
            tempfile.tempdir = place
            yield place
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
        raise cannot_write(parent or root.run_dir, error) from error
    finally:
        tempfile.tempdir = default


def refused(root: Root) -> bool:
    """Run `verify` in a fork, so that this process loads no code. If it fails, print the reason and return True."""
    pid = os.fork()
    if pid == 0:
        status = 1
        try:
            verify(root, is_starting=True)
            status = 0
        except Exception as error:
            os.write(2, f"rmd: configuration: {error}\n".encode())
        finally:
            os._exit(status)
    return os.waitpid(pid, 0)[1] != 0


class ConfigCheck:
    """A running `rmd --check` in a fresh interpreter, which rmd starts before a reload."""

    def __init__(self, root: Root, children: MutableMapping[int, object]) -> None:
        """Start the check, and add it to `children`, supervisor's table of child processes. Raises OSError."""
        self.reason: str | None = None
        """None while the check runs, "" if it has passed, otherwise its error output."""
        self._output = system_calls.memfd_create("trial", system_calls.MFD_CLOEXEC)
        command = [sys.executable, "-P", "-m", "ha.rmd", "--check", *(["--root", root.prefix] if root.prefix else [])]
        self.pid = os.posix_spawn(
            command[0], command, {**os.environ, "PYTHONPATH": os.pathsep.join(package_path())},
            file_actions=[(os.POSIX_SPAWN_DUP2, self._output, number) for number in (1, 2)], setsigmask=(),
        )  # fmt: skip
        children[self.pid] = self

    def finish(self, pid: int, status: int) -> None:
        """Store the check's result. supervisor calls this after reaping the process."""
        output = os.pread(self._output, MAX_REASON_BYTES, 0).decode("utf-8", "replace").strip()
        os.close(self._output)
        self.reason = (output or f"the configuration check ended with wait status {status}") if status else ""

    def end(self) -> None:
        os.kill(self.pid, signal.SIGKILL)
