# SPDX-License-Identifier: GPL-2.0-or-later
"""The power supply of a playground's nodes. Powering a node off kills its processes and clears its volatile state."""

from __future__ import annotations

import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys
import uuid

from ha.lib import proc, system_calls
from ha.playground.layout import Layout
from ha.rmd.io.leftovers import shared_memory_files
from ha.root import Root

MAX_SWEEPS = 100
"""The limit on rounds of SIGSTOP. Another round is needed whenever a process forked during the previous one."""


def parents() -> dict[int, int]:
    """Return the parent pid of every process on the machine, by pid. Zombies are left out."""
    found: dict[int, int] = {}
    for pid in proc.pids():
        with contextlib.suppress(OSError):
            stat = proc.Process(pid).stat()
            if not stat.has_exited:
                found[pid] = stat.parent
    return found


def family(ancestor: int) -> list[int]:
    """Return the process and all its living descendants, parents before children."""
    parent_of = parents()
    if ancestor not in parent_of:
        return []
    children: dict[int, list[int]] = {}
    for pid, parent in sorted(parent_of.items()):
        children.setdefault(parent, []).append(pid)
    members = [ancestor]
    for pid in members:
        members.extend(children.get(pid, ()))
    return members


def signal_all(pids: list[int], number: int) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def stop_process_tree(ancestor: int) -> list[int]:
    """Send SIGSTOP to the process and all its descendants, including those forked meanwhile, and return their pids."""
    stopped: list[int] = []
    for _ in range(MAX_SWEEPS):
        new = [pid for pid in family(ancestor) if pid not in stopped]
        if not new:
            return stopped
        signal_all(new, signal.SIGSTOP)
        stopped += new
    raise AssertionError(f"processes below {ancestor} appear faster than they can be stopped")


class PowerSupply:
    """Starts, kills and freezes nodes. They are children of the hub, which must be a subreaper."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._inits: dict[str, subprocess.Popen[bytes]] = {}
        self.frozen: set[str] = set()

    def is_on(self, node: str) -> bool:
        return self._running_init(node) is not None

    def _running_init(self, node: str) -> subprocess.Popen[bytes] | None:
        """Return the node's init process, or None if it has exited: its pid may have been reused since."""
        init = self._inits.get(node)
        return init if init is not None and init.poll() is None else None

    def on(self, node: str) -> None:
        if self.is_on(node):
            return
        root = self._layout.root(node)
        root.log_dir.mkdir(parents=True, exist_ok=True)
        # Each power-on must look like a new boot, although the kernel keeps running.
        (root.run_dir / "boot_id").write_text(f"{uuid.uuid4()}\n")
        with (root.log_dir / "console.log").open("ab") as console:
            self._inits[node] = subprocess.Popen(
                [sys.executable, "-m", "ha.playground.node", root.prefix],
                stdin=subprocess.DEVNULL,
                stdout=console,
                stderr=console,
                start_new_session=True,
            )

    def off(self, node: str) -> None:
        """Kill every process of the node, wait until all have exited, and clear the node's volatile state."""
        if node not in self._inits:
            return
        if init := self._running_init(node):
            members = stop_process_tree(init.pid)
            signal_all(members, signal.SIGKILL)
            init.wait()
            self._await_exit(members)
        del self._inits[node]
        self.frozen.discard(node)
        clear_volatile_state(self._layout.root(node))

    def freeze(self, node: str) -> None:
        if init := self._running_init(node):
            stop_process_tree(init.pid)
            self.frozen.add(node)

    def thaw(self, node: str) -> None:
        if init := self._running_init(node):
            signal_all(family(init.pid), signal.SIGCONT)
            self.frozen.discard(node)

    def pids(self, node: str) -> list[int]:
        init = self._running_init(node)
        return family(init.pid) if init else []

    @staticmethod
    def _await_exit(pids: list[int]) -> None:
        """Wait until each process has exited, then reap those that the hub adopted as orphans."""
        for pid in pids:
            with (
                contextlib.suppress(ProcessLookupError),
                open(system_calls.pidfd_open(pid), "rb", buffering=0) as death,
            ):
                select.select([death], [], [])
        for pid in pids:
            with contextlib.suppress(ChildProcessError):
                os.waitpid(pid, os.WNOHANG)


def clear_volatile_state(root: Root) -> None:
    """Delete what a machine loses with its power: shared memory and everything below /run."""
    for path in shared_memory_files(root):
        path.unlink(missing_ok=True)
    shutil.rmtree(root.path("/run"), ignore_errors=True)
    root.run_dir.mkdir(parents=True)
