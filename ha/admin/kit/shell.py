# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs commands and scripts on any node."""

from __future__ import annotations

import os
import select
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from ha import node_config
from ha.apphbd.model import PLAYGROUND_MARKER
from ha.client.process.remote_shell import TIMEOUT_S, cannot_run, output_of, playground_node, remote_command_line
from ha.heartbeat.model.ha_cf import HaCfError
from ha.lib.ssh import Login
from ha.root import Root

REACH_TIMEOUT_S = 30
POLL_S = 0.1
MAX_LINE_BYTES = 1 << 20


class Shell:
    """Runs commands on any node: directly on the node `own` and in a playground, and else by the remote shell."""

    def __init__(self, root: Root, own: str) -> None:
        self.root, self.own = root, own
        self.login = Login.read(root)
        """Read once, because a restore or a destroy changes the file while it still has to reach the nodes."""
        self.hosts: dict[str, str] = {}
        """The address at which to reach a node whose name does not lead to it."""

    def run(self, node: str, *command: str, data: bytes = b"", timeout_s: float = TIMEOUT_S) -> bytes:
        """Run a command with `data` as its input, and return its output. Raises ClientError (69) if it fails."""
        return output_of(
            self.login, self.command_line(node, command), self.hosts.get(node, node), command, data, timeout_s
        )

    def stream(self, node: str, script: str, on_line: Callable[[str], None], timeout_s: float) -> int | None:
        """Run a shell script without input, and pass on each line that it prints. Raises ClientError (69).

        Returns the exit code, or None after the timeout. On another machine, the script may then still run.
        """
        line = self.command_line(node, ["sh"])
        with tempfile.TemporaryFile() as source:
            source.write(os.fsencode(f"{{\n{script}\n}} </dev/null 2>&1\n"))
            source.seek(0)
            try:
                process = subprocess.Popen(line, stdin=source, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            except OSError as error:
                raise cannot_run(line[0], node, error) from error
        with process:
            try:
                return _follow(process, on_line, time.monotonic() + timeout_s)
            finally:
                process.kill()

    def command_line(self, node: str, command: Sequence[str]) -> list[str]:
        """Return the arguments of the local process that runs the command on the node. Each word stays one word."""
        local = self.root if node == self.own else playground_node(self.root, node, self.login)
        if local is None:
            return remote_command_line(self.login, self.hosts.get(node, node), command)
        path = f"PATH={os.path.dirname(sys.executable)}{os.pathsep}{os.environ.get('PATH', os.defpath)}"
        return ["env", path, *([f"HA_ROOT={local.prefix}"] if local.prefix else []), *command]


def own_name(root: Root) -> str:
    """Return this node's name, also if its settings are invalid. A command's check reports that."""
    try:
        return node_config.node_name(root)
    except HaCfError:
        return root.node_name()


def last_line(output: bytes) -> str:
    """Return the answer at the end of a node's output. A login script may have printed before it."""
    return output.rstrip().rpartition(b"\n")[2].decode(errors="replace")


def playground_folder(root: Root) -> Path | None:
    """Return the folder of the playground to which the node belongs, if any."""
    folder = Path(root.prefix).parent
    return folder if root.path(PLAYGROUND_MARKER).exists() and (folder / "playground.json").exists() else None


def _follow(process: subprocess.Popen[bytes], on_line: Callable[[str], None], deadline: float) -> int | None:
    assert process.stdout is not None
    pipes, rest = [process.stdout.fileno()], b""
    while process.poll() is None or pipes:
        if time.monotonic() > deadline:
            break
        for pipe in select.select(pipes, [], [], POLL_S)[0]:
            data = os.read(pipe, MAX_LINE_BYTES)
            *lines, rest = (rest + data).split(b"\n")
            if rest and (not data or len(rest) > MAX_LINE_BYTES):
                lines, rest = [*lines, rest], b""
            for each in lines:
                on_line(each.rstrip(b"\r").rpartition(b"\r")[2].decode(errors="replace"))  # a progress bar's last state
            pipes = pipes if data else []
    return process.returncode
