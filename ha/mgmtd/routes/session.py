# SPDX-License-Identifier: GPL-2.0-or-later
"""Logging in and out of the console."""

from __future__ import annotations

import time
from typing import Annotated, Any

from litestar import Request, Response, Router, delete, get, post
from litestar.datastructures import Cookie
from litestar.params import Body
from msgspec import Struct

from ha.client.tokens import Role
from ha.mgmtd.node import Node
from ha.mgmtd.security.access import PUBLIC, needs
from ha.mgmtd.security.exchange import Exchange
from ha.mgmtd.security.gate import SESSION_PATH, visit_of
from ha.mgmtd.security.limits import SESSION_LIFETIME_S
from ha.mgmtd.security.logins import Login, Logins
from ha.mgmtd.verbs import MenuEntry, menu


class Credentials(Struct):
    token: str


class SessionInfo(Struct):
    name: str
    role: Role
    csrf: str
    """The value for the header X-CSRF-Token. Empty for a bearer token, which needs none."""
    node: str
    playground: bool
    verbs: list[MenuEntry]
    """The verbs that the role may use."""


def session_routes(node: Node, logins: Logins) -> Router:
    """Return the routes of /v1/session."""

    def info(login: Login) -> SessionInfo:
        csrf = "" if login.session is None else login.session.csrf
        name, role = login.token.name, login.token.role
        return SessionInfo(name, role, csrf, node.root().node_name(), bool(node.playground), menu(role))

    @post(opt=PUBLIC, status_code=200, summary="Log in with a token, and get a session cookie")
    async def log_in(request: Request[Any, Any, Any], data: Annotated[Credentials, Body()]) -> Response[SessionInfo]:
        exchange = visit_of(request).exchange
        login = await logins.by_token(data.token, exchange.address)
        logins.count_request(f"token {login.token.name}")
        cookie, session = logins.sessions.open(login.token_hash, time.monotonic())
        answer = info(Login(login.token, login.token_hash, session))
        return Response(answer, cookies=[_cookie(exchange, cookie, SESSION_LIFETIME_S)])

    @get(opt=needs(Role.VIEWER), summary="The caller's name and role")
    async def session_info(request: Request[Any, Any, Any]) -> SessionInfo:
        return info(_login_of(request))

    @delete(opt=needs(Role.VIEWER, changes=False), summary="Log out")
    async def log_out(request: Request[Any, Any, Any]) -> Response[None]:
        if session := _login_of(request).session:
            logins.sessions.close(session)
        return Response(None, cookies=[_cookie(visit_of(request).exchange, "", 0)])

    return Router(SESSION_PATH, route_handlers=[log_in, session_info, log_out])


def _login_of(request: Request[Any, Any, Any]) -> Login:
    login = visit_of(request).login
    assert isinstance(login, Login), "the guard has checked it"
    return login


def _cookie(exchange: Exchange, value: str, max_age: int) -> Cookie:
    return Cookie(
        exchange.cookie_name, value=value, max_age=max_age, httponly=True, samesite="strict", secure=exchange.is_tls
    )
