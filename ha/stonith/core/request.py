# SPDX-License-Identifier: GPL-2.0-or-later
"""One fencing request: its target, its requesters, and its progress through the plan."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.ccm.msg import ViewId
from ha.cib.msg import Version
from ha.lib.machine import Client, Instant, Local, Outbox
from ha.stonith.model.plan import Plan
from ha.stonith.msg import FenceAction, Fenced, FenceEvent, RemoteTarget, RunDevice

MAX_NAME_LENGTH = 256
"""A request with a longer id or target name is refused."""
MAX_REPORTED_FAILURES = 5

GATEWAYD = Local("gatewayd")


class Relayed(Struct, frozen=True):
    """A program whose request has come through gatewayd."""

    program: str
    is_automatic: bool


Requester = Local | Client | Relayed


class Request(Struct, eq=False):
    """A pending fencing on its coordinator. Equal requests share one."""

    key: str
    target: str
    action: FenceAction
    view: ViewId | None
    timeout_ms: int
    requesters: list[tuple[Requester, str]]
    """Everyone who is waiting for the result, with their request ids, in order of arrival."""
    deadline_ms: Instant
    target_was_member: bool
    """The target was a member when the request arrived."""
    requested_at: Instant = 0
    reserved_ms: int = 0
    """The part of the time until the deadline that was added for the target's watchdog."""
    due_ms: Instant = 0
    """The time at which the request's delay ends."""
    state: Literal["held", "delayed", "trying", "over"] = "held"
    rate_limited: bool = False
    """The rate limit is delaying the request."""
    plan: Plan | None = None
    level: int = 0
    """The index of the current level in the plan."""
    step: int = 0
    """The index of the current step in its level."""
    candidates: list[str] = []
    """The executors that have not yet been asked for the current step."""
    attempt: RunDevice | None = None
    """The step that `executor` is working on."""
    executor: str = ""
    attempt_deadline_ms: Instant = 0
    step_until_ms: Instant = 0
    """After this time, the step's remaining executors are postponed if another level exists."""
    postponed: dict[int, list[str]] = {}
    """The postponed executors, by the index of the extra level that was appended to the plan for them."""
    attempts: int = 0
    unable_attempts: int = 0
    """The attempts in which the device did not have the target."""
    has_no_device: bool = False
    skips_delays: bool = False
    skips_random_delay: bool = False
    is_handed_over: bool = False
    """The DC's request was refused, and goes on as that of an operator who had joined it."""
    exec_ms: int = 0
    used: list[tuple[str, str]] = []
    """The (device, executor) of each successful step."""
    failures: list[str] = []
    cause: str = ""
    target_incarnation: str = ""
    """The target's latest known incarnation when the request arrived."""
    remote: RemoteTarget | None = None
    """Set if the target is a remote node, at the latest when the first step is tried."""
    cib_version: Version | None = None
    """As in FenceNode."""

    @property
    def life(self) -> str:
        """Return the incarnation or, for a remote node, the session that is to be fenced."""
        return self.remote.session if self.remote else self.target_incarnation

    @property
    def is_automatic(self) -> bool:
        """True if no operator waits for the result."""
        return all(is_automatic(requester) for requester, _ in self.requesters)

    def pending_event(self, origin: str, at_s: int) -> FenceEvent:
        return FenceEvent(
            target=self.target, action=self.action, client=name_of(self.requesters[0][0]), origin=origin,
            device=self.attempt.device if self.attempt else "", executor=self.executor, state="pending", at_s=at_s,
            cause=self.cause,
        )  # fmt: skip

    def final_event(self, origin: str, result: Fenced) -> FenceEvent:
        return FenceEvent(
            target=result.target, action=result.action, client=name_of(self.requesters[0][0]), origin=origin,
            device=result.device, executor=result.executor, state="success" if result.ok else "failed",
            at_s=result.at_s,
            reason=result.reason, exec_ms=result.exec_ms, cause=self.cause,
        )  # fmt: skip


def is_name(text: str) -> bool:
    """Return True if `text` is acceptable as a request id or a target name."""
    return 0 < len(text) <= MAX_NAME_LENGTH and text.isprintable()


def answer(outbox: Outbox, requester: Requester, message: Fenced) -> None:
    if isinstance(requester, Client):
        outbox.reply(requester, message)
    else:
        outbox.send(GATEWAYD if isinstance(requester, Relayed) else requester, message)


def request_key(requester: Requester, request_id: str) -> str:
    """Return the key of a request. It includes the sender's kind, so that a client cannot reuse an id of the crmd."""
    return f"{requester.module if isinstance(requester, Local) else 'program'} {request_id}"


def is_automatic(requester: Requester) -> bool:
    """Return True if the request comes from a cluster daemon, and False if it comes from an operator's tool."""
    return requester.is_automatic if isinstance(requester, Relayed) else isinstance(requester, Local)


def name_of(requester: Requester) -> str:
    return requester.module if isinstance(requester, Local) else requester.program
