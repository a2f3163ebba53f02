# SPDX-License-Identifier: GPL-2.0-or-later
"""One request to a worker of this node."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TypeVar

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cib_choice import chosen_file
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.ipc.limits import CONNECT_TIMEOUT_MS
from ha.lib.machine import Message
from ha.root import Root

ASK_TIMEOUT_MS = 10_000
PROBE_INTERVAL_MS = 5_000

T = TypeVar("T")


def ask(
    root: Root, worker: str, kind: type[T], request: Callable[[str], Message], *, timeout_ms: int = ASK_TIMEOUT_MS,
    program: str = "ha",
) -> T:  # fmt: skip
    """Send the message that `request` makes from a request id, and return the answer, which must be a `kind`.

    Raises ClientError: 102 if the worker does not run, 124 if it does not answer, 76 for another answer.
    """
    with connected(root, worker, program, min(timeout_ms, CONNECT_TIMEOUT_MS)) as link:
        return _checked(worker, kind, link.ask(request(link.new_request_id()), timeout_ms))


def ask_if_running(
    root: Root, worker: str, kind: type[T], request: Callable[[str], Message], timeout_ms: int, program: str = "ha"
) -> T | None:
    """Like `ask`, but return None if the worker does not run, or gives no such answer in time."""
    try:
        return ask(root, worker, kind, request, timeout_ms=timeout_ms, program=program)
    except ClientError:
        return None


def ask_while_responsive(
    root: Root, worker: str, kind: type[T], request: Callable[[str], Message], probe: Callable[[str], Message], *,
    if_unanswered: tuple[str, str], program: str = "ha",
) -> T:  # fmt: skip
    """Like `ask`, for a request whose duration only the worker knows: wait for as long as it answers each `probe`.

    `if_unanswered` is the consequence and the remedy, for the error if the worker dies or hangs after the request.
    """
    with connected(root, worker, program) as link:
        request_id = link.new_request_id()
        link.send(request(request_id))
        is_probing = False
        while True:
            try:
                if is_probing:
                    link.send(probe(link.new_request_id()))
                answer = link.receive(ASK_TIMEOUT_MS if is_probing else PROBE_INTERVAL_MS)
            except NotConnected as error:
                if is_probing or not isinstance(error, TimedOut):
                    raise type(error)(f"{error}: {if_unanswered[0]}", if_unanswered[1]) from error
                is_probing = True
                continue
            if getattr(answer, "request_id", None) == request_id:
                return _checked(worker, kind, answer)
            is_probing = False


@contextlib.contextmanager
def connected(
    root: Root, worker: str, program: str = "ha", timeout_ms: int = CONNECT_TIMEOUT_MS
) -> Iterator[Connection]:
    """Yield a connection, and turn its failures into ClientError."""
    try:
        with Connection.open(root, worker, program=program, timeout_ms=timeout_ms) as link:
            yield link
    except NotConnected as error:
        raise ClientError(Exit.TIMEOUT if isinstance(error, TimedOut) else Exit.NOT_CONNECTED, str(error)) from error


def _checked(worker: str, kind: type[T], answer: Message) -> T:
    if not isinstance(answer, kind):
        raise ClientError(Exit.PROTOCOL, f"{worker} answered {type(answer).__name__}: is it another version?")
    return answer


def require_running_cluster(purpose: str) -> None:
    """Raise ClientError (3) if CIB_file or CIB_shadow is set: the user expects the cluster to stay untouched."""
    if (file := chosen_file()) is not None:
        raise ClientError(Exit.UNIMPLEMENTED, f"{purpose} needs a running cluster, but the CIB is the file {file}")
