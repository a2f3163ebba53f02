# SPDX-License-Identifier: GPL-2.0-or-later
"""One fence as it was asked for: by whom, against whom, and how far its plan has come."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.ccm.msg import ViewId
from ha.machine import Client, Instant, Local, Outbox
from ha.stonith.core.plan import Plan
from ha.stonith.msg import FenceAction, Fenced, FenceEvent, RunDevice

MAX_NAME_LENGTH = 256
"""Of request ids and targets; what a program sends beyond it is refused."""

Asker = Local | Client


class Request(Struct, eq=False):
    """One fence. `askers` are all who asked for the same, with their request ids; the first asked first."""

    key: str
    target: str
    action: FenceAction
    view: ViewId | None
    timeout_ms: int
    askers: list[tuple[Asker, str]]
    deadline_ms: Instant
    target_was_member: bool
    reserved_ms: int = 0  # of the time until then, for the target's own watchdog
    due_ms: Instant = 0  # when its delay is over
    state: Literal["held", "delayed", "trying", "over"] = "held"
    braked: bool = False  # delayed because too many nodes went at once
    plan: Plan | None = None
    level: int = 0
    step: int = 0
    candidates: list[str] = []
    attempt: RunDevice | None = None
    executor: str = ""
    attempt_deadline_ms: Instant = 0
    step_until_ms: Instant = 0
    """When the next level, if there is one, has waited long enough for this step's other executors."""
    put_off: dict[int, list[str]] = {}
    """These, by the number of the level that they have become."""
    attempts: int = 0
    exec_ms: int = 0
    used: list[tuple[str, str]] = []  # device, executor of successful steps
    failures: list[str] = []
    cause: str = ""
    life: str = ""
    """The latest one of the target that was known when the fence was asked for."""

    def pending_event(self, origin: str, at_s: int) -> FenceEvent:
        return FenceEvent(
            target=self.target, action=self.action, client=name_of(self.askers[0][0]), origin=origin,
            device=self.attempt.device if self.attempt else "", executor=self.executor, state="pending", at_s=at_s,
            cause=self.cause,
        )  # fmt: skip

    def final_event(self, origin: str, told: Fenced) -> FenceEvent:
        return FenceEvent(
            target=told.target, action=told.action, client=name_of(self.askers[0][0]), origin=origin,
            device=told.device, executor=told.executor, state="success" if told.ok else "failed", at_s=told.at_s,
            reason=told.reason, exec_ms=told.exec_ms, cause=self.cause,
        )  # fmt: skip


def is_name(text: str) -> bool:
    return 0 < len(text) <= MAX_NAME_LENGTH and text.isprintable()


def answer(outbox: Outbox, asker: Asker, message: Fenced) -> None:
    if isinstance(asker, Client):
        outbox.reply(asker, message)
    else:
        outbox.send(asker, message)


def request_key(asker: Asker, request_id: str) -> str:
    """A program cannot lay claim to a request of the crmd's by choosing its id."""
    return f"{'program' if isinstance(asker, Client) else asker.module} {request_id}"


def is_clusters(asker: Asker) -> bool:
    """Whether the cluster asks, not a person or program."""
    return not isinstance(asker, Client)


def name_of(asker: Asker) -> str:
    return asker.program if isinstance(asker, Client) else asker.module
