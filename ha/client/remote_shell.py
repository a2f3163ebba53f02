# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands on other nodes, by ssh or by the remote shell that HA_SSH names."""

from __future__ import annotations

import os
import subprocess

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit

SSH_VARIABLE = "HA_SSH"
"""The remote shell and its options. It is called with a node's name and the command."""
DEFAULT_SHELL = "ssh -o BatchMode=yes --"
TIMEOUT_S = 60


def run_on(node: str, *command: str, data: bytes = b"", timeout_s: float = TIMEOUT_S) -> bytes:
    """Run a command on a node, with `data` as its input, and return its output. Raises ClientError (69) if it fails."""
    shell = (os.environ.get(SSH_VARIABLE, "").strip() or DEFAULT_SHELL).split()
    try:
        done = subprocess.run([*shell, node, *command], input=data, capture_output=True, check=False, timeout=timeout_s)
    except subprocess.TimeoutExpired as error:
        reason = f"no answer within {timeout_s:g} s"
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}") from error
    except OSError as error:
        raise ClientError(Exit.UNAVAILABLE, f"cannot run {shell[0]} to reach {node}: {error.strerror}") from error
    if done.returncode:
        output = (done.stderr + done.stdout).decode("utf-8", "replace").strip()
        reason = output or f"{shell[0]} exited with code {done.returncode}"
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}")
    return done.stdout
