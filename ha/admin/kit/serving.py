# SPDX-License-Identifier: GPL-2.0-or-later
"""The process that serves all calls of one command on this node. `connection` is the other end.

Between two calls it holds no lock and no state, so it can end at any such moment: the command then connects again.
"""

from __future__ import annotations

import contextlib
import importlib
import math
import os
import select
import subprocess
import time

import msgspec

from ha import __version__
from ha.admin import SERVERS
from ha.admin.kit.server import Server
from ha.admin.kit.wire import CHUNK_BYTES, Answer, Call, Ended, Output, Ping, Ready, Run, Serve, Wire, encode
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.system_calls import MFD_CLOEXEC, memfd_create
from ha.rmd.io import image
from ha.root import Root

IDLE_S = 900
"""How long the process waits for a call. A coordinator that loses its power does not close the connection."""
POLL_S = 0.1


def new_server(name: str, root: Root) -> Server:
    """Return the server that has this name in `ha.admin.SERVERS`."""
    if name not in SERVERS:
        raise ClientError(Exit.PROTOCOL, f"release {__version__} has no server '{name}': ", "upgrade this node")
    server: Server = importlib.import_module(SERVERS[name]).Node(root)
    return server


def serve_standard_streams(root: Root) -> None:
    """Serve the calls on standard input. The programs that a server starts do not inherit the connection."""
    wire: Wire[Call] = Wire(os.dup(0), os.dup(1), Call)
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    with contextlib.suppress(EOFError):  # the command has ended
        serve_calls(root, wire)


def serve_calls(root: Root, wire: Wire[Call]) -> None:
    """Serve calls until none has come for IDLE_S, or the installed code has changed. Raises EOFError, ClientError."""
    _send(wire, Ready())
    while (call := _next_call(wire)) is not None:
        match call:
            case Ping():
                if not image.is_current():
                    return
                _send(wire, Ready())
            case Serve(name, request):
                reply = new_server(name, root).answer(bytes(request))
                _send(wire, Output(reply.encode()), Ended(0))
            case Run():
                _send(wire, Ended(_run(call, wire)))


def _next_call(wire: Wire[Call]) -> Call | None:
    with ClientError.wrapping(msgspec.MsgspecError, Exit.PROTOCOL, f"invalid request for release {__version__}: "):
        try:
            return wire.receive(time.monotonic() + IDLE_S)
        except TimeoutError:
            return None


def _send(wire: Wire[Call], *answers: Answer) -> None:
    wire.write(b"".join(map(encode, answers)), math.inf)


def _run(call: Run, wire: Wire[Call]) -> int:
    """Run a program, send its output, and return its exit code as a shell would.

    If the connection ends, the program goes on without a reader, as under sshd. A roll relies on that.
    """
    with open(memfd_create("input", MFD_CLOEXEC), "w+b") as source:
        source.write(call.data)
        source.seek(0)
        line = ["sh", "-c", 'exec "$@"', "sh", *call.command]
        process = subprocess.Popen(line, stdin=source, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert process.stdout is not None and process.stderr is not None
    with process.stdout, process.stderr:
        pipes = [process.stdout.fileno(), process.stderr.fileno()]
        while process.poll() is None or pipes:
            for pipe in select.select([wire.incoming, *pipes], [], [], POLL_S if pipes else POLL_S / 10)[0]:
                data = os.read(pipe, CHUNK_BYTES)
                if pipe == wire.incoming:  # during a call, a command sends only keepalives
                    if not data:
                        raise EOFError
                elif data:
                    _send(wire, Output(data, is_stderr=pipe == process.stderr.fileno()))
                else:
                    pipes.remove(pipe)
    return process.returncode if process.returncode >= 0 else 128 - process.returncode
