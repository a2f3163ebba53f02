# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests of a command that acts on several nodes. On each node, a hidden verb of `ha` answers one request in JSON."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

import msgspec

from ha import __version__
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import SSH_VARIABLE, Shell

T = TypeVar("T")
REACH_TIMEOUT_S = 30


class Reply(msgspec.Struct, frozen=True):
    """The answer to a request, or the exit code and the text of its failure."""

    answer: object = None
    failure: tuple[int, str] | None = None


def reply_to(data: bytes, requests: object, serve: Callable[[Any], object]) -> str:
    """Serve a request in JSON, whose type is the union `requests`. Return what the hidden verb has to print."""
    try:
        request = msgspec.json.decode(data, type=requests)
    except msgspec.MsgspecError as error:
        raise ClientError(Exit.PROTOCOL, f"invalid request for release {__version__}: {error}") from error
    try:
        reply = Reply(serve(request))
    except ClientError as error:
        reply = Reply(failure=(error.code, str(error)))
    except OSError as error:
        reply = Reply(failure=(Exit.IO_ERROR, str(error)))
    return f"\n{msgspec.json.encode(reply).decode()}\n"  # on a line of its own, because a login script may print


def on_each(action: Callable[[str], T], nodes: Iterable[str]) -> tuple[dict[str, T], list[ClientError]]:
    """Call `action` for all nodes at the same time. Return the results by node, and the failures."""
    names = list(nodes)
    results: dict[str, T] = {}
    failures: list[ClientError] = []
    with ThreadPoolExecutor(max(len(names), 1)) as pool:
        for node, call in {name: pool.submit(action, name) for name in names}.items():
            try:
                results[node] = call.result()
            except ClientError as error:
                failures.append(error)
    return results, failures


def on_all(action: Callable[[str], T], nodes: Iterable[str]) -> dict[str, T]:
    """Call `action` for all nodes at the same time, and return the results. Raises ClientError with all failures."""
    results, failures = on_each(action, nodes)
    if failures:
        raise ClientError(failures[0].code, "\n".join(map(str, failures)))
    return results


def require_reachable(shell: Shell, nodes: Iterable[str]) -> None:
    """Raise ClientError, which names each node on which `ha` cannot be run. Call it before the first change."""
    try:
        on_all(lambda node: shell.run(node, "ha", "--version", timeout_s=REACH_TIMEOUT_S), nodes)
    except ClientError as error:
        remedy = f"Root must reach every node by its name, with ssh and without a password, or with {SSH_VARIABLE}"
        raise ClientError(error.code, f"{error}\nNothing was changed. {remedy}.") from error


class Peers:
    """Sends requests to `server`, a hidden verb such as ("cluster", "serve-move") that calls `reply_to`."""

    def __init__(self, shell: Shell, server: Sequence[str], timeout_s: float) -> None:
        self.own = shell.own
        self._shell, self._server, self._timeout_s = shell, server, timeout_s

    def ask(self, node: str, request: msgspec.Struct, kind: type[T]) -> T:
        """Return a node's answer. Raises ClientError, which names the node."""
        output = self._exchange(node, msgspec.json.encode(request))
        try:
            reply = msgspec.json.decode(output.rstrip().rpartition(b"\n")[2], type=Reply)
            if reply.failure is not None:
                raise ClientError(reply.failure[0], f"on {node}: {reply.failure[1]}")
            return msgspec.convert(reply.answer, kind)
        except msgspec.MsgspecError as error:
            raise ClientError(Exit.PROTOCOL, f"invalid answer from {node}: {error}") from error

    def ask_each(self, requests: Mapping[str, msgspec.Struct], kind: type[T]) -> tuple[dict[str, T], list[ClientError]]:
        """Send each node its request at the same time. Return the answers by node, and the failures."""
        return on_each(lambda node: self.ask(node, requests[node], kind), requests)

    def _exchange(self, node: str, data: bytes) -> bytes:
        try:
            return self._shell.run(node, "ha", *self._server, data=data, timeout_s=self._timeout_s)
        except ClientError as error:
            if f"No such command '{self._server[-1]}'" not in str(error):
                raise
            raise ClientError(error.code, f"{node} has an earlier release: upgrade it to {__version__}") from error
