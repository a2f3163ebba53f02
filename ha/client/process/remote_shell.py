# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs commands as root on other nodes, in the way that ha.lib.ssh prescribes."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path

from ha.apphbd.model import PLAYGROUND_MARKER
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.ssh import NO_PROMPTS, Login, LoginError
from ha.root import Root

TIMEOUT_S = 60


def run_on(
    root: Root, node: str, *command: str, data: bytes = b"", timeout_s: float = TIMEOUT_S, may_prompt: bool = False
) -> bytes:
    """Run a command on a node, with `data` as its input, and return its output. Raises ClientError (69) if it fails.

    A login script may have printed before the command. With `may_prompt`, ssh may ask on the terminal for a password,
    or whether to trust the host key.
    """
    login = Login.read(root)
    line = remote_command_line(login, node, command, may_prompt=may_prompt)
    return output_of(login, line, node, command, data, timeout_s)


def playground_node(root: Root, node: str, login: Login | None = None) -> Root | None:
    """Return the root of a node in the same playground, or None if the remote shell must reach that node."""
    if not root.path(PLAYGROUND_MARKER).exists() or (login or Login.read(root)).shell:
        return None
    folder = Path(root.prefix).parent / node  # a playground's node names are not host names
    if "/" in node or not Root(str(folder)).path(PLAYGROUND_MARKER).exists():
        raise ClientError(Exit.NO_HOST, f"{folder} is not a node of this playground")
    return Root.choose(folder)


def remote_command_line(login: Login, node: str, command: Sequence[str], *, may_prompt: bool = False) -> list[str]:
    """Return the call of the remote shell that runs the command on the node. Raises ClientError (64)."""
    with ClientError.wrapping(LoginError, Exit.USAGE):
        return login.command_line(node, command, () if may_prompt else NO_PROMPTS)


def cannot_run(program: str, node: str, error: OSError) -> ClientError:
    return ClientError(Exit.UNAVAILABLE, f"cannot run {program} to reach {node}: {error.strerror}")


def no_answer(node: str, command: Sequence[str], timeout_s: float) -> ClientError:
    reason = f"no answer within {timeout_s:g} s"
    return ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}")


def output_of(
    login: Login, line: Sequence[str], node: str, command: Sequence[str], data: bytes, timeout_s: float
) -> bytes:
    """Run the local process `line`, which runs the command on the node, and return its output."""
    try:
        done = subprocess.run(line, input=data, capture_output=True, check=False, timeout=timeout_s)
    except subprocess.TimeoutExpired as error:
        raise no_answer(node, command, timeout_s) from error
    except OSError as error:
        raise cannot_run(line[0], node, error) from error
    return checked_output(login, done, node, command)


def checked_output(login: Login, done: subprocess.CompletedProcess[bytes], node: str, command: Sequence[str]) -> bytes:
    """Return the output of a command on the node. Raises ClientError (69) if it has failed."""
    if done.returncode:
        output = (done.stderr + done.stdout).decode("utf-8", "replace").strip()
        reason = output or f"{done.args[0]} exited with code {done.returncode}"
        remedy = login.remedy(node, done.returncode, output)
        raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}: {reason}", remedy)
    return done.stdout
