# SPDX-License-Identifier: GPL-2.0-or-later
"""The server on the node that takes over a roll; see `handover`."""

from __future__ import annotations

import contextlib
import signal

import msgspec

from ha.admin.kit.lock import cluster_lock
from ha.admin.kit.server import Server
from ha.admin.kit.shell import Shell
from ha.admin.roll.cluster import LiveCluster
from ha.admin.roll.handover import COMMAND, Handover, Request
from ha.admin.roll.hosts import Hosts
from ha.admin.roll.run import Roll
from ha.admin.roll.steps import Event, Steps
from ha.lib import whole_file


class Node(Server):
    REQUESTS = Request

    def admitted(self) -> contextlib.AbstractContextManager[None]:
        signal.signal(signal.SIGHUP, lambda _number, _frame: None)
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
        return contextlib.nullcontext()  # `serve` takes the cluster-wide lock instead, and other requests need not wait

    def serve(self, request: Request) -> bool | None:
        """Roll the requesting node. If asked to, go on with the others, and answer as `Roll.roll_pending` does."""
        shell, cluster = Shell(self._root, self._root.node_name()), LiveCluster(self._root)
        hosts = Hosts(shell, request.job.timeout_s)
        steps = Steps(request.job, cluster, hosts, print_event)
        with contextlib.closing(shell), cluster_lock(shell, COMMAND, continues=request.holder) as lock:
            # The coordinator may have been killed just now, and another command may have begun.
            lock.check([name for name in cluster.nodes() if name != request.node or request.holder])
            record = steps.roll_node(request.node)
            if not request.goes_on:
                return None
            return Roll(cluster, hosts, Handover(shell), lock).roll_pending(request.job, record, steps, print_event)


def print_event(event: Event) -> None:
    with contextlib.suppress(OSError):  # the reader's machine has rebooted; `ha status` shows a failure
        whole_file.write_all(1, b"\n" + msgspec.json.encode(event) + b"\n")
