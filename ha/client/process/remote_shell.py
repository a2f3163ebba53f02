# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands on other nodes, by ssh or by the remote shell that HA_SSH names."""

from __future__ import annotations

import os
import select
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from ha.apphbd.model import PLAYGROUND_MARKER
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root

SSH_VARIABLE = "HA_SSH"
"""The remote shell and its options. It is called with a node's name and the command."""
DEFAULT_SHELL = "ssh -o BatchMode=yes --"
TIMEOUT_S = 60
CONNECTION_LOST = 255
"""The exit code of ssh for a failure of its own."""
POLL_S = 0.1
MAX_LINE_BYTES = 1 << 20


def run_on(node: str, *command: str, data: bytes = b"", timeout_s: float = TIMEOUT_S) -> bytes:
    """Run a command on a node, with `data` as its input, and return its output. Raises ClientError (69) if it fails."""
    return _output(remote_command_line(node, command), node, command, data, timeout_s)


def playground_node(root: Root, node: str) -> Root | None:
    """Return the root of a node in the same playground, or None if the remote shell must reach that node."""
    if os.environ.get(SSH_VARIABLE) or not root.path(PLAYGROUND_MARKER).exists():
        return None
    folder = Path(root.prefix).parent / node  # a playground's node names are not host names
    if "/" in node or not Root(str(folder)).path(PLAYGROUND_MARKER).exists():
        raise ClientError(Exit.NO_HOST, f"{folder} is not a node of this playground")
    return Root.choose(folder)


class Shell:
    """Runs commands on any node: directly on the node `own` and in a playground, and else by the remote shell."""

    def __init__(self, root: Root, own: str) -> None:
        self._root = root
        self.own = own

    def run(self, node: str, *command: str, data: bytes = b"", timeout_s: float = TIMEOUT_S) -> bytes:
        """Run a command with `data` as its input, and return its output. Raises ClientError (69) if it fails."""
        return _output(self.command_line(node, command), node, command, data, timeout_s)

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
                raise _cannot_run(line[0], node, error) from error
        with process:
            try:
                return _follow(process, on_line, time.monotonic() + timeout_s)
            finally:
                process.kill()

    def command_line(self, node: str, command: Sequence[str]) -> list[str]:
        """Return the arguments of the local process that runs the command on the node. Each word stays one word."""
        local = self._root if node == self.own else playground_node(self._root, node)
        if local is None:
            return remote_command_line(node, command)
        path = f"PATH={os.path.dirname(sys.executable)}{os.pathsep}{os.environ.get('PATH', os.defpath)}"
        return ["env", path, *([f"HA_ROOT={local.prefix}"] if local.prefix else []), *command]


def remote_command_line(node: str, command: Sequence[str]) -> list[str]:
    """Return the call of the remote shell that runs the command on the node."""
    return [*(os.environ.get(SSH_VARIABLE, "").strip() or DEFAULT_SHELL).split(), node, *map(shlex.quote, command)]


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


def _cannot_run(program: str, node: str, error: OSError) -> ClientError:
    return ClientError(Exit.UNAVAILABLE, f"cannot run {program} to reach {node}: {error.strerror}")


def _output(line: Sequence[str], node: str, command: Sequence[str], data: bytes, timeout_s: float) -> bytes:
    try:
        done = subprocess.run(line, input=data, capture_output=True, check=False, timeout=timeout_s)
    except subprocess.TimeoutExpired as error:
        reason = f"no answer within {timeout_s:g} s"
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}") from error
    except OSError as error:
        raise _cannot_run(line[0], node, error) from error
    if done.returncode:
        output = (done.stderr + done.stdout).decode("utf-8", "replace").strip()
        reason = output or f"{line[0]} exited with code {done.returncode}"
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}")
    return done.stdout
