# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets another node take the turn of the node that runs the roll, which is about to be rebooted or upgraded.

The other node runs a hidden verb of `ha`. That reads a Request, prints each Event as a line of JSON, and continues if
the connection is lost.
"""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
from collections.abc import Callable, Iterable

import msgspec

from ha.admin.kit.peers import REACH_TIMEOUT_S, Reply, reply_to
from ha.admin.roll.job import Job
from ha.admin.roll.turn import Event
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import SSH_VARIABLE, Shell, playground_node, remote_command_line
from ha.root import Root

SERVER = ("cluster", "finish-roll")
MAX_STEPS = 10
"""A turn has fewer steps that may each take the job's timeout."""


class Request(msgspec.Struct, frozen=True):
    node: str
    job: Job


class _Rebooting(Exception):
    """The machine of this process is about to reboot."""


class Finisher:
    """The side of the node that runs the roll. All methods raise ClientError."""

    def __init__(self, root: Root, shell: Shell) -> None:
        self._root, self._shell = root, shell

    def choose(self, others: Iterable[str]) -> str:
        """Return the first of these nodes that can reach this one."""
        own, failures = self._shell.own, []
        for node in others:
            if playground_node(self._root, node) is not None:
                return node
            lines: list[str] = []
            script = _environment() + shlex.join(remote_command_line(own, ["true"]))
            if self._shell.stream(node, script, lines.append, REACH_TIMEOUT_S) == 0:
                return node
            failures.append(f"{node} cannot reach {own}: {' '.join(lines) or 'no answer'}")
        remedy = f"Another node rolls {own}, so root there must reach it with ssh, without a password or an ssh agent"
        raise ClientError(Exit.UNAVAILABLE, "\n".join((*failures, f"Nothing was changed. {remedy}.")))

    def hand_over(self, finisher: str, job: Job, report: Callable[[Event], None]) -> bool:
        """Follow this node's turn. Return True when it is done, or False just before this machine reboots."""
        own = self._shell.own
        others: list[str] = []
        replies: list[Reply] = []

        def on_line(line: str) -> None:
            try:
                message = msgspec.json.decode(line, type=dict)
                if "node" not in message:
                    replies.append(msgspec.convert(message, Reply))
                    return
                event = msgspec.convert(message, Event)
            except msgspec.MsgspecError:
                others.append(line)  # from a login script, or an error of ssh
                return
            report(event)
            if event.kind == "reboot" and not self._root.prefix:
                raise _Rebooting

        request = shlex.quote(msgspec.json.encode(Request(own, job)).decode())
        script = f"{_environment()}printf %s {request} | ha {' '.join(SERVER)}"
        try:
            self._shell.stream(finisher, script, on_line, MAX_STEPS * job.timeout_s + REACH_TIMEOUT_S)
        except _Rebooting:
            return False
        if not replies:
            reason = " ".join(others).strip() or "no answer"
            raise ClientError(Exit.UNAVAILABLE, f"no result for {own} from {finisher}: {reason}\nSee ha status.")
        if replies[-1].failure is not None:
            raise ClientError(*replies[-1].failure)
        return True


def _environment() -> str:
    """Return shell commands that pass on the remote shell. A forwarded ssh agent would end with the connection."""
    chosen = os.environ.get(SSH_VARIABLE)
    return "unset SSH_AUTH_SOCK\n" + (f"export {SSH_VARIABLE}={shlex.quote(chosen)}\n" if chosen else "")


def serve(data: bytes, take: Callable[[Request, Callable[[Event], None]], None]) -> None:
    """Let `take` carry out the request in `data`, and print its events and its result."""
    signal.signal(signal.SIGHUP, lambda _number, _frame: None)
    signal.signal(signal.SIGPIPE, signal.SIG_IGN)

    def report(event: Event) -> None:
        _print(b"\n" + msgspec.json.encode(event) + b"\n")

    _print(reply_to(data, Request, lambda request: take(request, report)).encode())


def _print(data: bytes) -> None:
    with contextlib.suppress(OSError):  # the reader's machine has rebooted; `ha status` shows a failure
        while data:
            data = data[os.write(1, data) :]
