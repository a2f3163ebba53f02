# SPDX-License-Identifier: GPL-2.0-or-later
"""Chooses the handler of each request, and refuses what gatewayd does not serve."""

from __future__ import annotations

import errno
from collections.abc import Callable, Collection
from functools import partial

from lxml import etree

from ha.gateway.core import fencer, pacemakerd
from ha.gateway.core.followers import FENCED, HISTORY_CHANGED, CibFollowers, HistoryFollowers
from ha.gateway.core.session import LocalSession, describe
from ha.gateway.core.targets import Targets
from ha.gateway.core.turns import Turns
from ha.lib.machine import Outbox
from ha.proxy.core import cib_server, fencer_server, nodes
from ha.proxy.core.calls import Call, Refused, name_in
from ha.proxy.core.tasks import OnEnd, Task, Tasks

MAX_FENCINGS = 32
"""The most requests for a fencing that may be pending."""
NOT_SERVED = "Heartbeat serves only reading and fencing on Pacemaker's sockets: use Heartbeat's own command"


class Servers:
    """`warn` logs a refusal. `unix_s` returns the time of day."""

    def __init__(
        self, outbox: Outbox, tasks: Tasks, sessions: Collection[LocalSession], warn: Callable[[str], None],
        unix_s: Callable[[], int],
    ) -> None:  # fmt: skip
        self._tasks, self._warn, self._unix_s = tasks, warn, unix_s
        self.turns = Turns(outbox, tasks)
        self.targets = Targets(outbox)
        self.cib_followers = CibFollowers(outbox, tasks, sessions)
        self.history_followers = HistoryFollowers(outbox, tasks, sessions)
        self._fencings: dict[Task, LocalSession] = {}

    def serve(self, session: LocalSession, call: Call, on_end: OnEnd) -> None:
        """Handle a request, and call `on_end` when the session may send its next one. Raises Refused before that."""
        if session.server == "stonith-ng":
            self._serve_fencer(session, call, on_end)
        elif session.server.startswith("cib_"):
            self._serve_cib(session, call, on_end)
        else:
            self._serve_control(session, call, on_end)

    def forget(self, session: LocalSession) -> None:
        """Drop the requests of a session that has ended. A fencing that stonithd has received goes on."""
        self.turns.forget(session)
        for task in [task for task, owner in self._fencings.items() if owner is session]:
            self._tasks.cancel(task)
            del self._fencings[task]

    def _serve_cib(self, session: LocalSession, call: Call, on_end: OnEnd) -> None:
        operation = name_in(call.request, "cib_op")
        if operation == "cib_query":
            self.turns.add(session, cib_server.serve(call), on_end)
        elif operation in ("register", "noop", "cib_notify"):
            was_following = session.follows_cib
            self._tasks.start(cib_server.serve(call), on_end)
            if session.follows_cib and not was_following:
                self.cib_followers.on_follower(session)
        else:
            self._log_refusal(session, operation)
            cib_server.reply_to(call, errno.EOPNOTSUPP, etree.Element("failed", reason=NOT_SERVED))
            on_end(None)

    def _serve_fencer(self, session: LocalSession, call: Call, on_end: OnEnd) -> None:
        request, operation = call.request, name_in(call.request, "st_op")
        if fencer_server.asks_for_history(call) or fencer.asks_for_fencing(call):
            self.targets.find(call, partial(self._on_target, session, call, on_end))
            return
        if operation == "register":
            session.client_name = name_in(request, "st_clientname")
        elif operation == "st_notify":
            session.fence_events |= {name_in(request, "st_notify_activate")} & {FENCED, HISTORY_CHANGED}
            session.fence_events.discard(name_in(request, "st_notify_deactivate"))
            self.history_followers.on_follower()
        else:
            self._log_refusal(session, operation)
        self._tasks.start(fencer_server.serve(call), on_end)

    def _on_target(self, session: LocalSession, call: Call, on_end: OnEnd, target: str | None) -> None:
        """Start a fencing outside the turns. It takes long, so it holds up neither other clients nor its own."""
        if not session.is_open:
            return
        if call.request.get("st_op") != "st_fence":
            self.turns.add(session, fencer.history(call, target, session.client_name), on_end)
        elif len(self._fencings) >= MAX_FENCINGS:
            on_end(Refused(f"{MAX_FENCINGS} requests for a fencing are pending already"))
        else:
            task = fencer.fence(call, target, session.client_name or session.caller.program, self._unix_s())
            self._fencings[task] = session
            self._tasks.start(task, partial(self._on_fencing_end, task, on_end))
            on_end(None)

    def _on_fencing_end(self, task: Task, on_end: OnEnd, refusal: Refused | None) -> None:
        del self._fencings[task]
        if refusal is not None:
            on_end(refusal)

    def _serve_control(self, session: LocalSession, call: Call, on_end: OnEnd) -> None:
        """Serve the controller or pacemakerd. Their protocol has no reply for a refusal."""
        match session.server, name_in(call.request, "crm_task"):
            case "pacemakerd", "ping":
                self.turns.add(session, pacemakerd.ping(call, self._unix_s()), on_end)
            case "crmd", "hello":
                call.acknowledge()
                on_end(None)
            case "crmd", "node-info" | "list-nodes" as task:
                self.turns.add(session, _describe_nodes(call, task), on_end)
            case server, task:
                raise Refused(f"its request {task!r} to {server} is not supported. {NOT_SERVED}")

    def _log_refusal(self, session: LocalSession, operation: str) -> None:
        self._warn(f"refused the request {operation!r} of {describe(session.caller)}. {NOT_SERVED}")


def _describe_nodes(call: Call, task: str) -> Task:
    data = yield from (nodes.node_list() if task == "list-nodes" else nodes.node_info(call, is_remote=False))
    nodes.reply_to(call, task, data)
