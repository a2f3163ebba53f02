# SPDX-License-Identifier: GPL-2.0-or-later
"""Fences the peer with a stonith_host device of ha.cf, through cluster-glue's program `stonith`."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
from collections.abc import Mapping

from ha.haresources.model.execution import FenceEnd, FencePeer
from ha.runner.places import NO_INNER_TIMEOUTS, agent_environment
from ha.shell.loop import Loop

PROGRAM = "stonith"
TIMEOUT_S = 60
MAX_REASON_LENGTH = 400


class StonithAdapter:
    requests: tuple[type, ...] = (FencePeer,)

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._environment = agent_environment(loop.root, loop.node)

    def close(self) -> None:
        """Do nothing: the adapter holds nothing open."""

    def execute(self, operation: str, request: object) -> None:
        assert isinstance(request, FencePeer)
        self._loop.in_thread(operation, fence, request, self._environment)


def fence(request: FencePeer, environment: Mapping[str, str]) -> FenceEnd:
    """Reset the node with the program `stonith`, wait for it to exit, and return whether it succeeded."""
    program = shutil.which(PROGRAM)
    if program is None:
        return FenceEnd(False, f"program {PROGRAM} not found: install cluster-glue")
    device = request.device
    # The parameters are not passed with -p, because they hold passwords and any user can read a command line.
    file, given = (device.parameters, "") if device.is_file else ("/dev/stdin", f"{device.parameters}\n")
    source = ["-F", file] if device.parameters else ["-p", ""]
    words = [program, "-t", device.plugin, *source, "-T", "reset", request.node]
    try:
        done = _run(words, given, environment)
    except subprocess.TimeoutExpired:
        return FenceEnd(False, f"{device.plugin} did not finish within {TIMEOUT_S} s")
    except (OSError, ValueError) as error:
        return FenceEnd(False, str(error))
    output = (done.stderr or done.stdout).strip()[-MAX_REASON_LENGTH:]
    return FenceEnd(done.returncode == 0, output or f"exit code {done.returncode}")


def _run(words: list[str], given: str, environment: Mapping[str, str]) -> subprocess.CompletedProcess[str]:
    """Run the program, and kill its whole process group at the timeout.

    A fence agent behind a plug-in has no timeout of its own. If it survived, it could reset the node much later.
    """
    with subprocess.Popen(
        words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, errors="replace",
        env={**environment, **NO_INNER_TIMEOUTS}, process_group=0,
    ) as process:  # fmt: skip
        try:
            stdout, stderr = process.communicate(given, timeout=TIMEOUT_S)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            raise
    return subprocess.CompletedProcess(words, process.returncode, stdout, stderr)
