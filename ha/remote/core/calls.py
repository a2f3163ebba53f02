# SPDX-License-Identifier: GPL-2.0-or-later
"""The operations that one session has sent to its pacemaker-remoted.

The daemon also reports the operations of other clients, and is not trusted. A result therefore counts only if it has
the call id that the daemon gave to one of our requests, and only its exit code, status, texts and durations are used.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Mapping

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.history import MAX_EXIT_CODE
from ha.lrm.model import codes, tolerance
from ha.lrm.model.classes import MAX_EXIT_REASON_LENGTH, MAX_OUTPUT_LENGTH, Surroundings, call, clean
from ha.lrm.model.execution import AgentResult
from ha.lrm.model.queue import DEFAULT_TIMEOUT_MS
from ha.lrm.msg import Resource, RunOperation
from ha.remote.core.context import Context
from ha.remote.core.link import Link
from ha.remote.model import protocol
from ha.remote.model.frames import ProtocolError

GUARD_MARGIN_MS = 60_000
"""The daemon enforces timeouts itself, but may first have to finish an operation of an earlier session."""
RESEND_DELAY_MS = 1_000
MAX_EARLY_RESULTS = 100
"""The number of results by which a recurring operation may get ahead of two for each interval."""


class Call(Struct, eq=False):
    """An operation in the daemon. A recurring one stays until it is cancelled."""

    agent: Resource
    request: protocol.Exec
    on_outcome: Callable[[int, AgentResult], None]
    """Gets the call id and the outcome."""
    message_id: int = 0
    call_id: int = 0
    """The daemon's id. Until the daemon has replied, the lowest that it can be."""
    sent_ms: int = 0
    timer: str = ""
    paced_until_ms: int = 0
    """The time by which the results received so far are justified by the interval."""

    @property
    def cancellation(self) -> protocol.Cancel:
        return protocol.Cancel(self.request.resource_id, self.request.action, self.request.interval_ms)


def exec_request(request: RunOperation, parameters: Mapping[str, str]) -> protocol.Exec:
    """Return the request that gives the agent the same OCF_RESKEY_ variables as lrmd would. Raises CallError."""
    agent = replace(request.resource, agent_class="ocf")
    environment = call(agent, request.operation, parameters, request.meta, Surroundings({})).environment
    return protocol.Exec(
        resource_id=request.resource.id,
        action=request.operation,
        interval_ms=request.interval_ms,
        timeout_ms=request.timeout_ms or DEFAULT_TIMEOUT_MS,
        user_data=request.user_data,
        parameters={
            name.removeprefix("OCF_RESKEY_"): value
            for name, value in environment.items()
            if name.startswith("OCF_RESKEY_") or name == "OCF_CHECK_LEVEL"
        },
        reports_every_run=tolerance.limit_of(request) > 0,
    )


class Calls:
    def __init__(self, context: Context, link: Link, newest_call_id: int) -> None:
        self._context = context
        self._link = link
        self._newest_call_id = max(0, newest_call_id)
        self._agents: dict[str, Resource] = {}
        """The registered agent of each resource."""
        self._unanswered: dict[int, Call] = {}
        """By message id."""
        self._accepted: dict[int, Call] = {}
        """By call id."""
        self._recurring: dict[protocol.Cancel, Call] = {}
        self._list_id: int | None = link.send(protocol.ListRecurring())

    def start(self, new: Call, blocked_ms: int) -> None:
        """Send an operation, which our other operations may delay by `blocked_ms`.

        Raises ValueError for text that XML cannot hold.
        """
        if self._agents.get(new.agent.id) != new.agent:
            self._link.send(protocol.RegisterResource(new.agent))
            self._agents[new.agent.id] = new.agent
        self._context.secrets.prepare(new.agent, new.request.parameters)
        if new.request.interval_ms:
            self._link.send(new.cancellation)  # the daemon would merge a duplicate, and keep its old parameters
        new.message_id = self._link.send(new.request)
        self._newest_call_id += 1
        new.call_id, new.sent_ms = self._newest_call_id, self._context.now
        self._unanswered[new.message_id] = new
        if new.request.interval_ms:
            self._recurring[new.cancellation] = new
        limit_ms = new.request.timeout_ms + blocked_ms + GUARD_MARGIN_MS
        new.timer = self._context.start_timer("guard", limit_ms, lambda: self._on_overdue(new, limit_ms))

    def cancel(self, which: protocol.Cancel) -> None:
        """Cancel a recurring operation of this session, if it was sent."""
        if (known := self._recurring.pop(which, None)) is not None:
            self._detach(known)
            self._link.send(which)

    def unregister(self, resource_id: str) -> None:
        if self._agents.pop(resource_id, None) is not None:
            self._link.send(protocol.UnregisterResource(resource_id))

    def abandon_recurring(self) -> None:
        """Ignore the recurring operations from now on, without cancelling those of another client by mistake."""
        for known in self._recurring.values():
            self._detach(known)
        self._recurring.clear()
        self._list_id = None

    def close(self) -> None:
        """Forget all operations, because the link has ended."""
        self.abandon_recurring()
        for known in [*self._unanswered.values(), *self._accepted.values()]:
            self._detach(known)

    def on_reply(self, reply: protocol.Reply) -> None:
        """Handle a reply. Raises ProtocolError."""
        if reply.message_id == self._list_id:
            self._list_id = None
            for leftover in reply.recurring:
                if leftover.interval_ms > 0 and leftover not in self._recurring:
                    self._link.send(leftover)
        known = self._unanswered.get(reply.message_id)
        if known is None:
            return
        if reply.rc <= 0:
            self._agents.pop(known.agent.id, None)  # another client may have unregistered it
            reason = f"pacemaker-remoted rejected the operation ({errno.errorcode.get(-reply.rc, reply.rc)})"
            self._detach(known)
            self._resend_later(known)
            known.on_outcome(known.call_id, AgentResult(rc=codes.ERR_GENERIC, status="error", exit_reason=reason))
        elif reply.rc in self._accepted:
            raise ProtocolError(f"call id {reply.rc} was given to two operations")
        else:
            del self._unanswered[reply.message_id]
            known.call_id = reply.rc
            self._accepted[reply.rc] = known
            self._newest_call_id = max(self._newest_call_id, reply.rc)

    def on_executed(self, message: protocol.Executed) -> None:
        """Pass on a result if it belongs to one of our operations. Raises ProtocolError."""
        known = self._accepted.get(message.call_id)
        if known is None or message.status == "pending":
            return
        if (message.resource_id, message.interval_ms) != (known.agent.id, known.request.interval_ms):
            return
        if not known.request.interval_ms:
            self._detach(known)
        elif message.status == "cancelled":  # not by us: for example, when the daemon dropped an old connection
            self._detach(known)
            self._resend_later(known)
            return
        else:
            self._check_pace(known)
            self._context.cancel_timer(known.timer)
        known.on_outcome(known.call_id, self._outcome_of(known, message))

    def _outcome_of(self, known: Call, message: protocol.Executed) -> AgentResult:
        started_ms = max(known.sent_ms, self._context.now - message.exec_ms)
        reason, output = self._context.secrets.masked(known.agent, known.request.parameters, message)
        return AgentResult(
            rc=message.rc if 0 <= message.rc <= MAX_EXIT_CODE else codes.ERR_GENERIC,
            status=message.status,
            exit_reason=clean(reason, MAX_EXIT_REASON_LENGTH),
            output=clean(output[-MAX_OUTPUT_LENGTH:], MAX_OUTPUT_LENGTH),
            started_ms=started_ms,
            exec_ms=self._context.now - started_ms,
        )

    def _check_pace(self, known: Call) -> None:
        """Raise ProtocolError if results come faster than the operation runs. Each one is a write to the CIB."""
        step_ms, now = max(1, known.request.interval_ms // 2), self._context.now
        known.paced_until_ms = max(known.paced_until_ms, now) + step_ms
        if known.paced_until_ms - now > MAX_EARLY_RESULTS * step_ms:
            raise ProtocolError(f"{known.request.action} of {known.agent.id} has more results than its interval allows")

    def _on_overdue(self, known: Call, limit_ms: int) -> None:
        if not known.request.interval_ms:
            self._detach(known)
        elif known.request.reports_every_run:  # this timeout may be tolerated, so a silent daemon must cause more
            known.timer = self._context.start_timer("guard", limit_ms, lambda: self._on_overdue(known, limit_ms))
        reason = f"pacemaker-remoted has not reported a result within {limit_ms} ms"
        late = AgentResult(rc=codes.ERR_GENERIC, status="timeout", exit_reason=reason, exec_ms=limit_ms)
        known.on_outcome(known.call_id, late)

    def _resend_later(self, known: Call) -> None:
        """Start a recurring operation again that the daemon has dropped. Otherwise nothing would watch the resource."""
        if known.request.interval_ms:
            known.timer = self._context.start_timer("resend", RESEND_DELAY_MS, lambda: self.start(known, 0))

    def _detach(self, known: Call) -> None:
        self._context.cancel_timer(known.timer)
        self._unanswered.pop(known.message_id, None)
        if self._accepted.get(known.call_id) is known:
            del self._accepted[known.call_id]
