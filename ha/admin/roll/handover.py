# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets another node roll the node that runs the roll, which is about to be rebooted or upgraded.

The server on that successor prints each Event as a line of JSON, and continues if the connection is lost. It takes the
lock before its first step, while the coordinator still has it, so the lock is never free in between.
"""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
from collections.abc import Callable, Iterable

import msgspec

from ha import whole_file
from ha.admin import VERBS_OF_0_3_0
from ha.admin.kit.lock import Holder, cluster_lock
from ha.admin.kit.server import Reply, Server
from ha.admin.kit.shell import REACH_TIMEOUT_S, Shell
from ha.admin.roll.cluster import LiveCluster
from ha.admin.roll.hosts import Hosts
from ha.admin.roll.job import Job
from ha.admin.roll.steps import Event, Steps
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import SSH_VARIABLE, playground_node, remote_command_line

COMMAND = "ha cluster roll"
MAX_STEPS = 10
"""A node has fewer steps that may each take the job's timeout."""


class Request(msgspec.Struct, frozen=True):
    node: str
    job: Job
    holder: Holder | None = None
    """The coordinator's entry in the lock. Release 0.3.0 has none."""


class _Rebooting(Exception):
    """The machine of this process is about to reboot."""


class Handover:
    """The side of the node that runs the roll. All methods raise ClientError."""

    def __init__(self, shell: Shell) -> None:
        self._shell = shell

    def choose(self, others: Iterable[str]) -> str:
        """Return the first of these nodes that can reach this one."""
        own, failures = self._shell.own, []
        for node in others:
            if playground_node(self._shell.root, node) is not None:
                return node
            lines: list[str] = []
            script = _environment() + shlex.join(remote_command_line(own, ["true"]))
            if self._shell.stream(node, script, lines.append, REACH_TIMEOUT_S) == 0:
                return node
            failures.append(f"{node} cannot reach {own}: {' '.join(lines) or 'no answer'}")
        remedy = f"Another node rolls {own}, so root there must reach it with ssh, without a password or an ssh agent."
        raise ClientError(Exit.UNAVAILABLE, "\n".join((*failures, "Nothing was changed. ")), remedy)

    def hand_over(self, successor: str, job: Job, holder: Holder, report: Callable[[Event], None]) -> bool:
        """Follow the steps for this node. Return True when they are done, or False just before this machine reboots."""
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
            if event.kind == "reboot" and not self._shell.root.prefix:
                raise _Rebooting

        request = shlex.quote(msgspec.json.encode(Request(own, job, holder)).decode())
        script = f"{_environment()}printf %s {request} | ha {' '.join(VERBS_OF_0_3_0['roll'])}"
        try:
            self._shell.stream(successor, script, on_line, MAX_STEPS * job.timeout_s + REACH_TIMEOUT_S)
        except _Rebooting:
            return False
        if not replies:
            reason = " ".join(others).strip() or "no answer"
            raise ClientError(Exit.UNAVAILABLE, f"no result for {own} from {successor}: {reason}\n", "See ha status.")
        replies[-1].check()
        return True


def _environment() -> str:
    """Return shell commands that pass on the remote shell. A forwarded ssh agent would end with the connection."""
    chosen = os.environ.get(SSH_VARIABLE)
    return "unset SSH_AUTH_SOCK\n" + (f"export {SSH_VARIABLE}={shlex.quote(chosen)}\n" if chosen else "")


class Node(Server):
    """The side of the successor."""

    REQUESTS = Request

    def admitted(self) -> contextlib.AbstractContextManager[None]:
        signal.signal(signal.SIGHUP, lambda _number, _frame: None)
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
        return contextlib.nullcontext()  # `serve` takes the cluster-wide lock instead, and other requests need not wait

    def serve(self, request: Request) -> None:
        shell, cluster = Shell(self._root, self._root.node_name()), LiveCluster(self._root)
        with cluster_lock(shell, COMMAND, continues=request.holder) as lock:
            # The coordinator may have been killed just now, and another command may have begun.
            lock.check([name for name in cluster.nodes() if name != request.node or request.holder])
            Steps(request.job, cluster, Hosts(shell, request.job.timeout_s), print_event).roll_node(request.node)


def print_event(event: Event) -> None:
    with contextlib.suppress(OSError):  # the reader's machine has rebooted; `ha status` shows a failure
        whole_file.write_all(1, b"\n" + msgspec.json.encode(event) + b"\n")
