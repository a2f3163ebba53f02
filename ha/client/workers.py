# SPDX-License-Identifier: GPL-2.0-or-later
"""One request to a worker of this node."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cib import chosen_file
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.ipc.limits import CONNECT_TIMEOUT_MS
from ha.machine import Message
from ha.root import Root

ASK_TIMEOUT_MS = 10_000

T = TypeVar("T")


def ask(
    root: Root, worker: str, kind: type[T], request: Callable[[str], Message], *, timeout_ms: int = ASK_TIMEOUT_MS,
    program: str = "ha",
) -> T:  # fmt: skip
    """Send the message that `request` makes from a request id, and return the answer, which must be a `kind`.

    Raises ClientError: 102 if the worker does not run, 124 if it does not answer, 76 for another answer.
    """
    try:
        with Connection.open(root, worker, program=program, timeout_ms=min(timeout_ms, CONNECT_TIMEOUT_MS)) as link:
            answer = link.ask(request(link.new_request_id()), timeout_ms)
    except NotConnected as error:
        raise ClientError(Exit.TIMEOUT if isinstance(error, TimedOut) else Exit.NOT_CONNECTED, str(error)) from error
    if not isinstance(answer, kind):
        raise ClientError(Exit.PROTOCOL, f"{worker} answered {type(answer).__name__}: is it another version?")
    return answer


def require_running_cluster(purpose: str) -> None:
    """Raise ClientError (3) if CIB_file or CIB_shadow is set: the user expects the cluster to stay untouched."""
    if (file := chosen_file()) is not None:
        raise ClientError(Exit.UNIMPLEMENTED, f"{purpose} needs a running cluster, but the CIB is the file {file}")
