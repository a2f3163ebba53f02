# SPDX-License-Identifier: GPL-2.0-or-later
"""A register in etcd: one key, replaced by a transaction that compares its revision.

It uses the JSON gateway of the v3 API. Reads are linearizable. A request that fails goes to the next endpoint. A
write may so be sent twice; the second is then Outdated, and ccm finds its own claim when it reads again.

Source: https://etcd.io/docs/latest/dev-guide/api_grpc_gateway
"""

from __future__ import annotations

import re
from typing import TypeVar

import msgspec
from msgspec import Struct

from ha.ccm.io.credentials import read_credentials
from ha.ccm.io.register import TRIAL_TIMEOUT_MS, Ready, Register, at_once
from ha.ccm.io.transport import Response, Tls, send
from ha.ccm.model.register import Contents, Outdated, ReadOutcome, WriteOutcome, Written

_CAUSE = re.compile(rb"etcdserver: [a-zA-Z ,]{1,100}|CommonName of client [a-z ]{1,100}")
"""etcd's fixed error sentences. Nothing else of an error's body is shown."""


class _Reply(Struct):
    header: dict[str, object]
    """Required, so that another server's JSON is not taken for an absent key."""


class _Pair(Struct):
    mod_revision: str
    value: bytes = b""


class _Range(_Reply):
    kvs: list[_Pair] = []


class _Transaction(_Reply):
    succeeded: bool = False


class _Login(_Reply):
    token: str


R = TypeVar("R", bound=_Reply)


class EtcdRegister:
    """A register in an etcd key. `timeout_ms` is divided among the endpoints, so a silent one leaves time for the
    others.
    """

    def __init__(self, endpoints: list[str], key: str, timeout_ms: int, tls: Tls, credentials: str = "") -> None:
        self._endpoints = [endpoint.rstrip("/") for endpoint in endpoints]
        self.name = f"etcd key {key} at {','.join(sorted(self._endpoints))}"
        self._key = key
        self._timeout_ms = timeout_ms
        self._tls = tls
        self._credentials = credentials
        self._first = 0
        self._tokens: dict[str, str] = {}

    def read(self) -> ReadOutcome:
        pairs = self._call("kv/range", {"key": self._key.encode()}, _Range).kvs
        return Contents(pairs[0].mod_revision, pairs[0].value) if pairs else Contents("", b"")

    def write(self, version: str, data: bytes, ready: Ready = at_once) -> WriteOutcome:
        key = self._key.encode()
        request = {
            "compare": [{"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": version or "0"}],
            "success": [{"request_put": {"key": key, "value": data}}],
        }
        return Written() if self._call("kv/txn", request, _Transaction, ready).succeeded else Outdated()

    def trial_writers(self, suffix: str, count: int) -> list[Register]:
        """Return clients of a trial key, one or more per endpoint, to expose endpoints of different clusters."""
        timeout_ms = max(self._timeout_ms, TRIAL_TIMEOUT_MS)
        return [
            EtcdRegister(self._rotated(self._first + n), self._key + suffix, timeout_ms, self._tls, self._credentials)
            for n in range(max(count, len(self._endpoints)))
        ]

    def remove(self) -> None:
        self._call("kv/deleterange", {"key": self._key.encode()}, _Reply)

    def _rotated(self, first: int) -> list[str]:
        first %= len(self._endpoints)
        return self._endpoints[first:] + self._endpoints[:first]

    def _call(self, path: str, request: object, reply: type[R], ready: Ready = at_once) -> R:
        """Return the first reply, beginning with the endpoint that replied last. Raises OSError with all causes."""
        login = read_credentials(self._credentials, ("user", "password")) if self._credentials else None
        causes = []
        for endpoint in self._rotated(self._first):
            try:
                response = self._post_logged_in(endpoint, path, request, login, ready)
                result = _decode(response, reply)
            except OSError as error:
                causes.append(f"{endpoint}: {error.strerror or error}")
            else:
                self._first = self._endpoints.index(endpoint)
                return result
        raise OSError("; ".join(sorted(causes)))

    def _post_logged_in(
        self, endpoint: str, path: str, request: object, login: dict[str, str] | None, ready: Ready
    ) -> Response:
        if login is None:
            return self._post(endpoint, path, request, "", ready)
        if token := self._tokens.get(endpoint):
            response = self._post(endpoint, path, request, token, ready)
            if response.status not in (400, 401, 403):  # else the token has expired, or predates a change of roles
                return response
        account = {"name": login["user"], "password": login["password"]}
        token = self._tokens[endpoint] = _decode(self._post(endpoint, "auth/authenticate", account), _Login).token
        return self._post(endpoint, path, request, token, ready)

    def _post(self, endpoint: str, path: str, request: object, token: str = "", ready: Ready = at_once) -> Response:
        # With hasleader, a member without a leader fails at once instead of after seconds.
        headers = {"Content-Type": "application/json", "Grpc-Metadata-hasleader": "true"}
        if token:
            headers["Authorization"] = token
        timeout_ms = max(1, self._timeout_ms // len(self._endpoints))
        body = msgspec.json.encode(request)
        return send("POST", f"{endpoint}/v3/{path}", headers, body, tls=self._tls, timeout_ms=timeout_ms, ready=ready)


def _decode(response: Response, reply: type[R]) -> R:
    if response.status != 200:
        cause = _CAUSE.search(response.body)
        raise OSError(f"answered {response.status} {cause[0].decode() if cause else ''}".rstrip())
    try:
        return msgspec.json.decode(response.body, type=reply)
    except (msgspec.MsgspecError, UnicodeDecodeError):
        raise OSError("the response is too long, or not from etcd's v3 API") from None
