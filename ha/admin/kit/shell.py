# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs commands, scripts and requests on any node."""

from __future__ import annotations

import os
import select
import subprocess
import sys
import tempfile
import time
import weakref
from collections.abc import Callable, Sequence
from pathlib import Path

import msgspec

from ha import node_config
from ha.admin import VERBS_OF_0_3_0
from ha.admin.kit.connection import CannotStart, Connections
from ha.admin.kit.wire import Call, Output, Ping, Run, Serve
from ha.apphbd.model import PLAYGROUND_MARKER
from ha.client.process.remote_shell import (
    TIMEOUT_S,
    cannot_run,
    checked_output,
    no_answer,
    output_of,
    playground_node,
    remote_command_line,
)
from ha.heartbeat.model.ha_cf import HaCfError
from ha.lib.ssh import Login
from ha.root import Root

REACH_TIMEOUT_S = 30
POLL_S = 0.1
MAX_LINE_BYTES = 1 << 20


class Shell:
    """Runs commands on any node: directly on the node `own` and in a playground, and else by the remote shell.

    All steps on another machine share one connection, and all requests to a node share one process.
    """

    def __init__(self, root: Root, own: str) -> None:
        self.root, self.own = root, own
        self.login = Login.read(root)
        """Read once, because a restore or a destroy changes the file while it still has to reach the nodes."""
        self.hosts: dict[str, str] = {}
        """The address at which to reach a node whose name does not lead to it."""
        self._connections = Connections()
        weakref.finalize(self, self._connections.close)

    def close(self) -> None:
        """End the connections. A later step opens a new one."""
        self._connections.close()

    def reach(self, node: str, timeout_s: float = REACH_TIMEOUT_S) -> None:
        """Raise ClientError (69) unless `ha` can be run on the node."""
        self._call(node, Ping(), ("ha", "--version"), b"", timeout_s)

    def ask(self, node: str, server: str, request: bytes, timeout_s: float) -> bytes:
        """Pass a request in JSON to a server of `ha.admin.SERVERS`, and return its output. Raises ClientError (69)."""
        return self._call(node, Serve(server, msgspec.Raw(request)), ("ha", *verb_of(server)), request, timeout_s)

    def run(self, node: str, *command: str, data: bytes = b"", timeout_s: float = TIMEOUT_S) -> bytes:
        """Run a command with `data` as its input, and return its output. Raises ClientError (69) if it fails."""
        if self._local_root(node) is not None:
            return self._run_alone(node, command, data, timeout_s)
        return self._call(node, Run(command, data), command, data, timeout_s)

    def stream(self, node: str, script: str, on_line: Callable[[str], None], timeout_s: float) -> int | None:
        """Run a shell script without input, and pass on each line that it prints. Raises ClientError (69).

        Returns the exit code, or None after the timeout. On another machine, the script may then still run.
        """
        line = self.command_line(node, ["sh"])
        data = os.fsencode(f"{{\n{script}\n}} </dev/null 2>&1\n")
        lines = _Lines(on_line)
        code = None
        if self._local_root(node) is None:
            try:
                code = self._connections.call(line, Run(("sh",), data), lambda each: lines.add(each.data), timeout_s)
            except TimeoutError:
                return None
            except CannotStart as error:
                raise cannot_run(line[0], node, error) from error
        if code is None:
            code = _stream_alone(line, node, data, lines, timeout_s)
        lines.flush()
        return code

    def command_line(self, node: str, command: Sequence[str]) -> list[str]:
        """Return the arguments of the local process that runs the command on the node. Each word stays one word."""
        local = self._local_root(node)
        if local is None:
            return remote_command_line(self.login, self.hosts.get(node, node), command)
        path = f"PATH={os.path.dirname(sys.executable)}{os.pathsep}{os.environ.get('PATH', os.defpath)}"
        return ["env", path, *([f"HA_ROOT={local.prefix}"] if local.prefix else []), *command]

    def _local_root(self, node: str) -> Root | None:
        """Return the root of a node on this machine, or None if the remote shell must reach the node."""
        return self.root if node == self.own else playground_node(self.root, node, self.login)

    def _call(self, node: str, call: Call, command: Sequence[str], data: bytes, timeout_s: float) -> bytes:
        """Return the output of a call. For a node without a connection, `command` does the same with `data`."""
        line, host = self.command_line(node, ["sh"]), self.hosts.get(node, node)
        outputs: list[Output] = []
        try:
            code = self._connections.call(line, call, outputs.append, timeout_s)
        except TimeoutError as error:
            raise no_answer(host, command, timeout_s) from error
        except CannotStart as error:
            raise cannot_run(line[0], host, error) from error
        if code is None:
            return self._run_alone(node, command, data, timeout_s)
        stdout = b"".join(each.data for each in outputs if not each.is_stderr)
        stderr = b"".join(each.data for each in outputs if each.is_stderr)
        if code and isinstance(call, Serve):
            stdout = b""  # the error must not quote a Reply, which may have a key
        return checked_output(self.login, subprocess.CompletedProcess(line, code, stdout, stderr), host, command)

    def _run_alone(self, node: str, command: Sequence[str], data: bytes, timeout_s: float) -> bytes:
        line = self.command_line(node, command)
        return output_of(self.login, line, self.hosts.get(node, node), command, data, timeout_s)


def verb_of(server: str) -> tuple[str, ...]:
    """Return the hidden verb of `ha` that passes one request to this server."""
    return VERBS_OF_0_3_0.get(server, ("cluster", "serve", server))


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


class _Lines:
    """Splits a script's output into lines, and passes them on."""

    def __init__(self, on_line: Callable[[str], None]) -> None:
        self._on_line, self._rest = on_line, b""

    def add(self, data: bytes) -> None:
        *lines, self._rest = (self._rest + data).split(b"\n")
        for line in lines:
            last_state = line.rstrip(b"\r").rpartition(b"\r")[2]  # of a progress bar
            self._on_line(last_state.decode(errors="replace"))
        if len(self._rest) > MAX_LINE_BYTES:
            self.flush()

    def flush(self) -> None:
        if self._rest:
            self.add(b"\n")


def _stream_alone(line: Sequence[str], node: str, script: bytes, lines: _Lines, timeout_s: float) -> int | None:
    with tempfile.TemporaryFile() as source:
        source.write(script)
        source.seek(0)
        try:
            process = subprocess.Popen(line, stdin=source, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        except OSError as error:
            raise cannot_run(line[0], node, error) from error
    with process:
        try:
            return _follow(process, lines, time.monotonic() + timeout_s)
        finally:
            process.kill()


def _follow(process: subprocess.Popen[bytes], lines: _Lines, deadline: float) -> int | None:
    assert process.stdout is not None
    pipes = [process.stdout.fileno()]
    while process.poll() is None or pipes:
        if time.monotonic() > deadline:
            break
        for pipe in select.select(pipes, [], [], POLL_S)[0]:
            data = os.read(pipe, MAX_LINE_BYTES)
            lines.add(data)
            pipes = pipes if data else []
    return process.returncode
