# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands on other nodes, by ssh or by the remote shell that HA_SSH names."""

from __future__ import annotations

import os
import shlex
import subprocess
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
    return output_of(remote_command_line(node, command), node, command, data, timeout_s)


def playground_node(root: Root, node: str) -> Root | None:
    """Return the root of a node in the same playground, or None if the remote shell must reach that node."""
    if os.environ.get(SSH_VARIABLE) or not root.path(PLAYGROUND_MARKER).exists():
        return None
    folder = Path(root.prefix).parent / node  # a playground's node names are not host names
    if "/" in node or not Root(str(folder)).path(PLAYGROUND_MARKER).exists():
        raise ClientError(Exit.NO_HOST, f"{folder} is not a node of this playground")
    return Root.choose(folder)


def remote_command_line(node: str, command: Sequence[str]) -> list[str]:
    """Return the call of the remote shell that runs the command on the node."""
    return [*(os.environ.get(SSH_VARIABLE, "").strip() or DEFAULT_SHELL).split(), node, *map(shlex.quote, command)]


def cannot_run(program: str, node: str, error: OSError) -> ClientError:
    return ClientError(Exit.UNAVAILABLE, f"cannot run {program} to reach {node}: {error.strerror}")


def output_of(line: Sequence[str], node: str, command: Sequence[str], data: bytes, timeout_s: float) -> bytes:
    """Run the local process `line`, which runs the command on the node, and return its output."""
    try:
        done = subprocess.run(line, input=data, capture_output=True, check=False, timeout=timeout_s)
    except subprocess.TimeoutExpired as error:
        reason = f"no answer within {timeout_s:g} s"
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}") from error
    except OSError as error:
        raise cannot_run(line[0], node, error) from error
    if done.returncode:
        output = (done.stderr + done.stdout).decode("utf-8", "replace").strip()
        reason = output or f"{line[0]} exited with code {done.returncode}"
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}")
    return done.stdout
