# SPDX-License-Identifier: GPL-2.0-or-later
"""Machines without a cluster yet, each with its own root directory, on which tests run operator commands."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path

from ha.playground.power import clear_volatile_state, family, signal_all
from ha.root import Root
from tests.real.support.cluster import AGENT
from tests.real.support.forked_ha import run_ha
from tests.real.support.ports import free_ports

NAMES = ("alpha", "beta", "gamma")
LATER = "delta"
"""A node that is not among the initial nodes."""


class Machines:
    """See `bare_machines`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        names = (*NAMES, LATER)
        self.ports = dict(zip(names, free_ports(len(names)), strict=True))
        self.path = os.environ.get("PATH", "/usr/bin:/bin")
        self._inits: dict[str, subprocess.Popen[bytes]] = {}

    def address(self, name: str) -> str:
        return f"127.0.0.1:{self.ports[name]}"

    def root(self, name: str) -> Root:
        return Root.choose(self.folder / name)

    def type(self, name: str, *words: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        command = str(Path(sys.executable).parent / words[0])
        environment = {**os.environ, "HA_ROOT": self.root(name).prefix, "PATH": self.path}
        if words[0] == "ha" and not stdin:
            return run_ha(words[1:], environment)
        return subprocess.run(
            [command, *words[1:]], env=environment, input=stdin, text=True, capture_output=True, timeout=60, check=False
        )

    def start(self, name: str) -> None:
        root = self.root(name)
        provider = root.path("/usr/lib/ocf/resource.d/test")
        provider.mkdir(parents=True, exist_ok=True)
        shutil.copy(AGENT, provider / "recorder")
        (root.run_dir / "boot_id").write_text(f"{uuid.uuid4()}\n")
        with (root.log_dir / "console.log").open("ab") as console:
            self._inits[name] = subprocess.Popen(
                [sys.executable, "-m", "ha.playground.node", root.prefix], stdin=subprocess.DEVNULL,
                stdout=console, stderr=console, start_new_session=True,
            )  # fmt: skip

    def stop(self, name: str) -> None:
        """Stop the node like `systemctl stop heartbeat`: resources first, then a leave message."""
        init = self._inits.pop(name)
        os.kill(family(init.pid)[1], signal.SIGTERM)  # rmd, as the unit does
        init.wait(60)

    def end(self) -> None:
        for name, init in self._inits.items():
            while members := family(init.pid)[1:]:
                signal_all(members, signal.SIGKILL)
            init.wait(60)
            clear_volatile_state(self.root(name))


@contextlib.contextmanager
def bare_machines() -> Iterator[Machines]:
    folder = Path(tempfile.mkdtemp(prefix="ha-", dir="/tmp"))
    made = Machines(folder)
    with contextlib.ExitStack() as stack:
        stack.callback(made.end)
        yield made
    shutil.rmtree(folder, ignore_errors=True)
