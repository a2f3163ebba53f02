# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs `ha` in a fork of a process that has imported its verbs, because the imports take most of a call's time.

Each call has a process of its own, with the given environment and directory, and begins at the entry point of the
installed command. A test of how `ha` starts, or of its signals and its terminal, runs the installed command instead.
"""

from __future__ import annotations

import functools
import multiprocessing
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from ha.cli import entry
from ha.cli.ha.cluster import VERBS as CLUSTER_VERBS
from ha.cli.ha.config import VERBS as CONFIG_VERBS
from ha.cli.ha.node import VERBS as NODE_VERBS
from ha.cli.ha.resource import VERBS as RESOURCE_VERBS
from ha.cli.ha.root_group import LazyGroup
from ha.playground import control
from ha.toolsd.calls import is_served
from tests.real.support import cluster

PLAIN_CALL = re.compile(r"ha((?: [\w=:/.,@%+-]+)+)(?: +#.*)?")
"""A command line of `ha` in which a shell would only split the words and drop the comment."""

_FORKS = multiprocessing.get_context("forkserver")
_TABLES = (LazyGroup.COMMANDS, CLUSTER_VERBS, CONFIG_VERBS, NODE_VERBS, RESOURCE_VERBS)
_FORKS.set_forkserver_preload(
    [__name__, "ha.client.rehearsal.pair", *(module for table in _TABLES for module, *_ in table.values())]
)


def run_ha(
    arguments: Sequence[object],
    environment: Mapping[str, str],
    *,
    cwd: Path | None = None,
    merged: bool = False,
    timeout_s: float = 60,
) -> subprocess.CompletedProcess[str]:
    """Run `ha` without input. With `merged`, standard error goes to standard output. Raises TimeoutExpired."""
    command = [str(Path(sys.executable).with_name("ha")), *map(str, arguments)]
    with tempfile.NamedTemporaryFile("r") as output, tempfile.NamedTemporaryFile("r") as errors:
        files = (os.devnull, output.name, output.name if merged else errors.name)
        process = _FORKS.Process(target=_enter, args=(command, dict(environment), cwd or Path.cwd(), files))
        process.start()
        try:
            process.join(timeout_s)
            if process.exitcode is None:
                raise subprocess.TimeoutExpired(command, timeout_s, output.read(), errors.read())
        finally:
            process.kill()
        return subprocess.CompletedProcess(command, process.exitcode, output.read(), errors.read())


def _enter(command: list[str], environment: dict[str, str], cwd: Path, files: tuple[str, str, str]) -> None:
    for descriptor, file in enumerate(files):
        os.dup2(os.open(file, os.O_RDWR | os.O_APPEND), descriptor)
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(environment)
    sys.argv = command
    entry.ha()


def run_line(
    line: str, environment: Mapping[str, str], *, cwd: Path | None = None, may_fork: bool = True, timeout_s: float = 180
) -> subprocess.CompletedProcess[str]:
    """Run a line of bash with both streams in `stdout`. A plain call of `ha` is forked, unless toolsd serves it."""
    if may_fork and (plain := PLAIN_CALL.fullmatch(line)) and not is_served("ha", plain[1].split()):
        return run_ha(plain[1].split(), environment, cwd=cwd, merged=True, timeout_s=timeout_s)
    return subprocess.run(
        ["bash", "-ec", line], cwd=cwd, env=environment, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, timeout=timeout_s, check=False,
    )  # fmt: skip


class ForkingCluster(cluster.TestCluster):
    """A playground whose `run` forks the calls of `ha` that toolsd does not serve."""

    def run(
        self, node: str, *command: str, check: bool = True, timeout_s: float = 60
    ) -> subprocess.CompletedProcess[str]:
        if command[0] != "ha" or is_served("ha", list(map(str, command[1:]))):
            return super().run(node, *command, check=check, timeout_s=timeout_s)
        done = run_ha(command[1:], control.environment(self.layout, node), timeout_s=timeout_s)
        assert done.returncode == 0 or not check, done
        return done


running = functools.partial(cluster.running, kind=ForkingCluster)
