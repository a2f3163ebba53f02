# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends the requests of a move to the nodes: to this one directly, and to the others by the remote shell."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

import msgspec

from ha.client.adoption.model import Reply, Request
from ha.client.adoption.tools import run
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.remote_shell import run_on

T = TypeVar("T")
SERVER = ("cluster", "serve-move")
"""The verb of `ha` that runs `ha.client.adoption.node.answer`."""


class Peers:
    """The nodes of a cluster, as seen from the node `own`."""

    def __init__(self, own: str, timeout_s: float) -> None:
        self.own = own
        self._timeout_s = timeout_s

    def ask(self, node: str, request: Request, kind: type[T]) -> T:
        """Return a node's answer. Raises ClientError, which names the node."""
        output = self._exchange(node, msgspec.json.encode(request))
        try:
            reply = msgspec.json.decode(output.rstrip().rpartition(b"\n")[2], type=Reply)  # a login script may print
            if reply.failure is not None:
                raise ClientError(reply.failure[0], f"on {node}: {reply.failure[1]}")
            return msgspec.convert(reply.answer, kind)
        except msgspec.MsgspecError as error:
            raise ClientError(Exit.PROTOCOL, f"invalid answer from {node}: {error}") from error

    def ask_each(self, requests: Mapping[str, Request], kind: type[T]) -> tuple[dict[str, T], list[ClientError]]:
        """Send each node its request at the same time. Return the answers by node, and the failures."""
        answers: dict[str, T] = {}
        failures: list[ClientError] = []
        with ThreadPoolExecutor(max(len(requests), 1)) as pool:
            for node, asked in {
                name: pool.submit(self.ask, name, each, kind) for name, each in requests.items()
            }.items():
                try:
                    answers[node] = asked.result()
                except ClientError as error:
                    failures.append(error)
        return answers, failures

    def _exchange(self, node: str, data: bytes) -> bytes:
        if node != self.own:
            return run_on(node, "ha", *SERVER, data=data, timeout_s=self._timeout_s)
        try:
            return run(f"{sys.prefix}/bin/ha", *SERVER, data=data, timeout_s=self._timeout_s)
        except ClientError as error:
            raise ClientError(error.code, f"on {node}: {error}") from error
