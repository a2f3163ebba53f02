# SPDX-License-Identifier: GPL-2.0-or-later
"""The life of a process that toolsd has forked for a call: it serves that call, and then waits for more as a spare.

Problem. Four fifths of a small tool's time go into the fork, the pages that it must copy, and its exit. A database's
agent makes dozens of calls in a failover, one after another.

Rules:

* A process stays only if it ran one of the agents' tools for toolsd's own user, which ended normally and left nothing
  behind.
* It serves only callers with the identity of its first one. It returns any other call to toolsd, and exits.
* It exits when it has not been needed for MAX_IDLE_S, and when toolsd closes their channel.

Over the channel, toolsd sends a call's connection. The process sends a message without one when it is idle.
"""

from __future__ import annotations

import gc
import os
import resource
import select
import signal
import socket
import sys
import tempfile
import threading
import traceback
from typing import NoReturn, TextIO

from setproctitle import setproctitle

from ha.client.source import xml_input
from ha.ipc.credentials import peer_of
from ha.lib import proc
from ha.toolsd import caller
from ha.toolsd.caller import ProcessProfile, Refused

MAX_IDLE_S = 20
"""Longer than the usual interval of a monitor, so that a failover finds a spare."""
MAX_GROWTH_KIB = 32 * 1024
"""A process that has grown by more, as with a large CIB, returns its memory by exiting."""
CRASHED = 1
_MESSAGE = b"."


def send_call(channel: socket.socket, connection: socket.socket) -> None:
    """Pass a call to the other end of a channel. Raises OSError."""
    socket.send_fds(channel, [_MESSAGE], [connection.fileno()])


def receive_call(channel: socket.socket) -> socket.socket | None:
    """Return the call in the next message, or None if it has none. Raises OSError, or EOFError at the end."""
    message, descriptors, _, _ = socket.recv_fds(channel, 1, 1)
    if not message:
        raise EOFError
    if not descriptors:
        return None
    os.set_inheritable(descriptors[0], False)
    return socket.socket(fileno=descriptors[0])


def serve(connection: socket.socket, channel: socket.socket, own: ProcessProfile, node: str) -> NoReturn:
    """Serve calls in a new fork of toolsd, and exit. `own` describes the toolsd process."""
    status, log = 0, sys.stderr
    try:
        _detach_from_toolsd(connection.fileno(), channel.fileno())
        log = os.fdopen(os.dup(2), "w", buffering=1, encoding="utf-8")  # each call replaces the standard streams
        _serve_calls(connection, channel, log, own, node)
    except (Refused, EOFError, ValueError, OSError, KeyboardInterrupt):
        pass  # the caller has its exit code, runs the tool itself, or is gone
    except BaseException:
        status = CRASHED
        traceback.print_exc(file=sys.stderr if log.closed else log)
    finally:
        os._exit(status)


def _detach_from_toolsd(*kept: int) -> None:
    """Close all descriptors but the standard streams and `kept`, start a session, and reset the signals."""
    gc.freeze()
    signal.set_wakeup_fd(-1)
    bounds = sorted(kept)
    for after, before in zip((2, *bounds), (*bounds, os.sysconf("SC_OPEN_MAX")), strict=True):
        os.closerange(after + 1, before)
    os.setsid()
    for sort in (signal.SIGTERM, signal.SIGHUP, signal.SIGCHLD):
        signal.signal(sort, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)


def _serve_calls(
    connection: socket.socket, channel: socket.socket, log: TextIO, own: ProcessProfile, node: str
) -> None:
    null = os.open(os.devnull, os.O_RDWR)
    peer = peer_of(connection)
    first = caller.profile_of(peer)
    has_time_limit = first.limits[resource.RLIMIT_CPU][0] != resource.RLIM_INFINITY  # later calls would share it
    if peer.uid != os.geteuid() or has_time_limit:
        channel.close()
        log.close()
        caller.adopt_identity(peer, first, own)
        caller.run_call(connection, null)
        return
    caller.adopt_identity(peer, first, own)
    holdings, largest_kib = _holdings(), _peak_kib() + MAX_GROWTH_KIB
    while caller.run_call(connection, null):
        _forget_call()
        if _holdings() != holdings or _peak_kib() > largest_kib:
            return
        _await_close(connection)
        setproctitle(f"ha-spare-tool {node}: idle")
        connection = _next_call(channel)
        peer = peer_of(connection)
        profile = caller.profile_of(peer)
        if profile.identity() != first.identity():
            send_call(channel, connection)
            return
        caller.adopt_directory(peer, profile)


def _forget_call() -> None:
    """Drop what a tool keeps for the life of its process. tests/real/commands/test_tool_server.py looks for more."""
    xml_input.forget_pipes()
    tempfile.tempdir = None
    gc.collect()  # closes the tool's connections


def _holdings() -> tuple[int, int]:
    """Return the numbers of open descriptors and of threads."""
    return len(proc.Process().descriptors()), threading.active_count()


def _peak_kib() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss


def _await_close(connection: socket.socket) -> None:
    """Wait until the client has closed the connection, after which it forwards no Ctrl-C. Raises OSError."""
    with connection:
        connection.settimeout(caller.REQUEST_TIMEOUT_S)
        connection.recv(1)


def _next_call(channel: socket.socket) -> socket.socket:
    """Offer this process to toolsd, and return the next call. Raises EOFError if there is none, OSError."""
    channel.send(_MESSAGE)
    readable = select.poll()
    readable.register(channel, select.POLLIN)
    if not readable.poll(MAX_IDLE_S * 1000):
        channel.shutdown(socket.SHUT_RD)  # from now on sending fails, but a call that has just been sent is read
    connection = receive_call(channel)
    assert connection is not None, "toolsd sends only calls"
    return connection
