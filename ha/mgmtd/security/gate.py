# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of every request. `protect` runs before routing, and `guard` between routing and the route's handler."""

from __future__ import annotations

import hmac
from collections.abc import Callable, Collection
from typing import Any, cast

from litestar.connection import ASGIConnection
from litestar.handlers import BaseRouteHandler
from litestar.types import ASGIApp, HTTPScope, Receive, Scope, Send
from msgspec import Struct

from ha.client.tokens import Role
from ha.mgmtd.errors import ApiError
from ha.mgmtd.security.access import CALLER_STATE, CHANGES_OPTION, ROLE_OPTION, Caller, needed_role
from ha.mgmtd.security.change_log import ChangeLog
from ha.mgmtd.security.exchange import Exchange
from ha.mgmtd.security.limits import MAX_BODY_BYTES, MAX_SMALL_BODY_BYTES
from ha.mgmtd.security.logins import Login, Logins, unauthorized
from ha.mgmtd.security.origins import is_own_host, is_same_origin
from ha.mgmtd.security.streams import Streams

SAFE_METHODS = ("GET", "HEAD", "OPTIONS")
SESSION_PATH = "/v1/session"
_VISIT_STATE = "visit"


class Visit(Struct):
    """What the gate knows about a request."""

    exchange: Exchange
    login: Login | ApiError
    """The error is raised if the route needs a role."""
    is_change: bool = False


def visit_of(request: ASGIConnection[Any, Any, Any, Any]) -> Visit:
    visit: Visit = request.scope["state"][_VISIT_STATE]
    return visit


class Gate:
    def __init__(self, logins: Logins, changes: ChangeLog, host_names: Callable[[], Collection[str]]) -> None:
        self._logins = logins
        self._changes = changes
        self._host_names = host_names
        self._streams = Streams(logins)

    def protect(self, app: ASGIApp) -> ASGIApp:
        """Return `app` behind the checks that need no route."""

        async def protected(scope: Scope, receive: Receive, send: Send) -> None:
            exchange = Exchange(cast("HTTPScope", scope), receive, send)
            try:
                visit = scope["state"][_VISIT_STATE] = Visit(exchange, await self._admit(exchange, scope))
            except ApiError as error:
                await exchange.refuse(error)
                return
            login = visit.login
            if not isinstance(login, Login):
                await app(scope, exchange.receive, exchange.send)
                return
            try:
                await self._streams.supervise(exchange, login, lambda out: app(scope, exchange.receive, out))
            finally:
                if visit.is_change:
                    self._changes.answered(login.token.name, exchange)

        return protected

    async def _admit(self, exchange: Exchange, scope: Scope) -> Login | ApiError:
        """Return the request's login, or why it has none. Raises ApiError if no route may see the request."""
        exchange.check_length(MAX_BODY_BYTES)
        if exchange.method in SAFE_METHODS and f"{exchange.path}/".startswith("/health/"):
            return unauthorized("health checks take no token")  # and no rate: a flood must not cause a failover
        self._check_site(exchange)
        if (exchange.method, exchange.path) == ("POST", SESSION_PATH):
            return unauthorized("logging in takes the token from the body")  # its route counts it
        try:
            login = await self._identify(exchange, ASGIConnection(scope).cookies.get(exchange.cookie_name))
        except ApiError as error:
            self._logins.count_request(exchange.address + (" for /metrics" if exchange.path == "/metrics" else ""))
            return error
        self._logins.count_request(f"token {login.token.name}")
        return login

    def _check_site(self, exchange: Exchange) -> None:
        if not is_own_host(exchange.host, (exchange.own_address, *self._host_names())):
            cause = f"unknown Host {exchange.host[:260]!r}; if it is a name of this node, add a `host` line to mgmtd.cf"
            raise ApiError(400, "foreign-host", cause)
        origin = exchange.headers.get("origin")
        if exchange.method in SAFE_METHODS or origin is None:
            return
        if not is_same_origin(origin, exchange.host, tls=exchange.is_tls):
            raise ApiError(403, "cross-site", f"a page of another site, {origin[:260]!r}, may not make this request")

    async def _identify(self, exchange: Exchange, cookie: str | None) -> Login:
        scheme, _, secret = exchange.headers.get("authorization", "").partition(" ")
        if scheme.lower() == "bearer":
            return await self._logins.by_token(secret, exchange.address)
        if cookie is not None:
            return await self._logins.by_cookie(cookie)
        raise unauthorized("this route needs a token: send the header `Authorization: Bearer TOKEN`, or log in")

    async def guard(self, request: ASGIConnection[Any, Any, Any, Any], handler: BaseRouteHandler) -> None:
        """Raise ApiError unless the caller may use the route. Only then is the body read."""
        visit = visit_of(request)
        exchange = visit.exchange
        if ROLE_OPTION not in handler.opt:
            raise ApiError(403, "forbidden", "this route declares no role, so it is closed")
        role = needed_role(handler.opt)
        if role is None:
            await exchange.read_body(MAX_SMALL_BODY_BYTES)
            return
        login = _authorized(visit, role)
        request.scope["state"][CALLER_STATE] = Caller(login.token.name, login.token.role)
        await exchange.read_body(MAX_BODY_BYTES if role is Role.ADMIN else MAX_SMALL_BODY_BYTES)
        if exchange.method not in SAFE_METHODS and handler.opt[CHANGES_OPTION] and not _is_dry_run(request, handler):
            visit.is_change = True
            self._changes.requested(login.token.name, exchange)


def _authorized(visit: Visit, role: Role) -> Login:
    login, exchange = visit.login, visit.exchange
    if isinstance(login, ApiError):
        raise login
    if login.session is not None and exchange.method not in SAFE_METHODS:
        given = exchange.headers.get("x-csrf-token", "")
        if not hmac.compare_digest(given.encode(), login.session.csrf.encode()):
            raise ApiError(403, "csrf", f"the header X-CSRF-Token is missing or wrong; GET {SESSION_PATH} returns it")
    if not login.token.role.includes(role):
        cause = f"token {login.token.name} has the role {login.token.role}, and this route needs {role}"
        raise ApiError(403, "forbidden", cause)
    return login


def _is_dry_run(request: ASGIConnection[Any, Any, Any, Any], handler: BaseRouteHandler) -> bool:
    """In doubt, return False: a request too many in the log is better than one too few."""
    own = handler.parsed_fn_signature.parameters
    used = [provider for name, provider in handler.resolve_dependencies().items() if name in own]
    is_offered = "dry_run" in own or any("dry_run" in provider.parsed_fn_signature.parameters for provider in used)
    return is_offered and request.query_params.getall("dry_run", []) == ["true"]
