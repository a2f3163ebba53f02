# SPDX-License-Identifier: GPL-2.0-or-later
"""The side of the coordinator: sends requests to the nodes' servers, to several nodes at the same time."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

import msgspec

from ha import __version__
from ha.admin.kit.server import Reply
from ha.admin.kit.shell import Shell, last_line, verb_of
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import TIMEOUT_S
from ha.lib.ssh import REQUIREMENT

T = TypeVar("T")


def on_each(action: Callable[[str], T], nodes: Iterable[str]) -> tuple[dict[str, T], dict[str, ClientError]]:
    """Call `action` for all nodes at the same time. Return the results and the failures, both by node."""
    names = list(nodes)
    results: dict[str, T] = {}
    failures: dict[str, ClientError] = {}
    with ThreadPoolExecutor(max(len(names), 1)) as pool:
        for node, call in {name: pool.submit(action, name) for name in names}.items():
            try:
                results[node] = call.result()
            except ClientError as error:
                failures[node] = error
    return results, failures


def on_all(action: Callable[[str], T], nodes: Iterable[str]) -> dict[str, T]:
    """Call `action` for all nodes at the same time, and return the results. Raises ClientError with all failures."""
    results, failures = on_each(action, nodes)
    if failures:
        raise caused_by([*failures.values()], "\n".join(map(str, failures.values())))
    return results


def require_reachable(shell: Shell, nodes: Iterable[str]) -> None:
    """Raise ClientError, which names each node on which `ha` cannot be run. Call it before the first change."""
    try:
        on_all(shell.reach, nodes)
    except ClientError as error:
        if error.remedy:
            raise caused_by([error], f"{error}\nNothing was changed.") from error
        remedy = f"Every node must be reachable by its name: {REQUIREMENT}."
        raise caused_by([error], f"{error}\nNothing was changed. ", remedy) from error


def refuse(code: int, reasons: Sequence[str], remedy: str) -> None:
    """Raise ClientError if there are reasons not to begin. Each is a line of the message."""
    if reasons:
        raise ClientError(code, "\n".join((*reasons, "Nothing was changed. ")), remedy)


class Peers:
    """Sends requests to the server that has this name in `ha.admin.SERVERS`."""

    def __init__(self, shell: Shell, server: str, timeout_s: float = TIMEOUT_S) -> None:
        self.own, self._shell, self._timeout_s = shell.own, shell, timeout_s
        self._server = server

    def ask(self, node: str, request: msgspec.Struct, kind: type[T]) -> T:
        """Return a node's answer. Raises ClientError, which names the node."""
        with ClientError.wrapping(msgspec.MsgspecError, Exit.PROTOCOL, f"invalid answer from {node}: "):
            reply = msgspec.json.decode(last_line(self._exchange(node, msgspec.json.encode(request))), type=Reply)
            reply.check(f"on {node}: ")
            return msgspec.convert(reply.answer, kind)

    def ask_all(self, requests: Mapping[str, msgspec.Struct], kind: type[T]) -> dict[str, T]:
        """Send each node its request at the same time, and return the answers by node."""
        return on_all(lambda node: self.ask(node, requests[node], kind), requests)

    def send(self, request: msgspec.Struct, nodes: Iterable[str]) -> dict[str, object]:
        """Send these nodes the same request, and return their answers as plain values."""
        return self.ask_all(dict.fromkeys(nodes, request), object)

    def _exchange(self, node: str, data: bytes) -> bytes:
        try:
            return self._shell.ask(node, self._server, data, self._timeout_s)
        except ClientError as error:
            if f"No such command '{verb_of(self._server)[1]}'" not in str(error):  # click, up to release 0.3.0
                raise
            text = f"{node} has an earlier release: "
            raise ClientError(error.code, text, f"upgrade it to {__version__}") from error
