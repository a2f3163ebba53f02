# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs programs on this machine."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Mapping
from pathlib import Path

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.masking import mask

TIMEOUT_S = 120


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
