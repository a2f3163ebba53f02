# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands on other nodes, by ssh or by the remote shell that HA_SSH names."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from ha.apphbd.model import PLAYGROUND_MARKER
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root

SSH_VARIABLE = "HA_SSH"
"""The remote shell and its options. It is called with a node's name and the command."""
DEFAULT_SHELL = "ssh -o BatchMode=yes --"
TIMEOUT_S = 60


def run_on(node: str, *command: str, data: bytes = b"", timeout_s: float = TIMEOUT_S) -> bytes:
    """Run a command on a node, with `data` as its input, and return its output. Raises ClientError (69) if it fails."""
    return _output(_by_remote_shell(node, command), node, command, data, timeout_s)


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

    def command_line(self, node: str, command: Sequence[str]) -> list[str]:
        """Return the arguments of the local process that runs the command on the node. Each word stays one word."""
        local = self._root if node == self.own else playground_node(self._root, node)
        if local is None:
            return _by_remote_shell(node, command)
        path = f"PATH={os.path.dirname(sys.executable)}{os.pathsep}{os.environ.get('PATH', os.defpath)}"
        return ["env", path, *([f"HA_ROOT={local.prefix}"] if local.prefix else []), *command]


def _by_remote_shell(node: str, command: Sequence[str]) -> list[str]:
    return [*(os.environ.get(SSH_VARIABLE, "").strip() or DEFAULT_SHELL).split(), node, *map(shlex.quote, command)]


def _output(line: Sequence[str], node: str, command: Sequence[str], data: bytes, timeout_s: float) -> bytes:
    try:
        done = subprocess.run(line, input=data, capture_output=True, check=False, timeout=timeout_s)
    except subprocess.TimeoutExpired as error:
        reason = f"no answer within {timeout_s:g} s"
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}") from error
    except OSError as error:
        raise ClientError(Exit.UNAVAILABLE, f"cannot run {line[0]} to reach {node}: {error.strerror}") from error
    if done.returncode:
        output = (done.stderr + done.stdout).decode("utf-8", "replace").strip()
        reason = output or f"{line[0]} exited with code {done.returncode}"
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}")
    return done.stdout
