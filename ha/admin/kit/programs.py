# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs programs on this machine."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.masking import mask

TIMEOUT_S = 120
COROSYNC_SYNC_S = 35
"""A new membership waits up to 30 s for the vote of a quorum device."""
_BUSY = "CS_ERR_TRY_AGAIN"
_RETRY_S = 0.5


def execute(
    *command: str | Path, data: bytes = b"", timeout_s: float | None = None, env: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run a program with `data` as its input, for a caller that judges the result. Raises OSError, TimeoutExpired.

    `os.fsencode` gives back the exact bytes of the output.
    """
    done = subprocess.run(command, input=data, capture_output=True, timeout=timeout_s, cwd="/", env=env, check=False)
    output, messages = os.fsdecode(done.stdout), done.stderr.decode(errors="replace")
    return subprocess.CompletedProcess([*command], done.returncode, output, messages)


def run(*command: str, data: bytes = b"", timeout_s: float | None = TIMEOUT_S) -> str:
    """Run a program with `data` as its input, and return its output. Raises ClientError unless it succeeds."""
    name = " ".join((Path(command[0]).name, *command[1:2]))
    try:
        done = execute(*command, data=data, timeout_s=timeout_s)
    except subprocess.TimeoutExpired as error:
        raise ClientError(Exit.TIMEOUT, f"'{name}' did not end within {timeout_s:g} s") from error
    except OSError as error:
        raise ClientError(Exit.ERROR, f"cannot run {command[0]}: {error.strerror}") from error
    if done.returncode:
        raise ClientError(Exit.ERROR, f"'{name}' failed: {mask(done.stderr.strip()) or f'exit code {done.returncode}'}")
    return done.stdout


def reload_corosync(wait_s: float = COROSYNC_SYNC_S) -> None:
    """Load corosync.conf on all nodes, and wait while corosync forms a membership. Raises ClientError."""
    deadline = time.monotonic() + wait_s
    while True:
        try:
            run("corosync-cfgtool", "-R")
            return
        except ClientError as error:
            if _BUSY not in error.text or time.monotonic() >= deadline:
                raise
        time.sleep(_RETRY_S)
