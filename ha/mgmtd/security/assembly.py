# SPDX-License-Identifier: GPL-2.0-or-later
"""Puts an application's routes behind the gate."""

from __future__ import annotations

import socket
from collections.abc import Sequence
from typing import Any

from litestar import Litestar, Router

from ha.mgmtd.node import Node
from ha.mgmtd.openapi import openapi_routes
from ha.mgmtd.routes.session import session_routes
from ha.mgmtd.security.change_log import ChangeLog
from ha.mgmtd.security.gate import Gate
from ha.mgmtd.security.known_tokens import KnownTokens
from ha.mgmtd.security.logins import Logins
from ha.mgmtd.security.tls import Tls
from ha.mgmtd.settings import Settings


def secured_app(
    routers: Sequence[Router], node: Node, settings: Settings, tls: Tls | None, lifespan: Sequence[Any] = (),
    **options: Any,
) -> Litestar:  # fmt: skip
    """Return an application with these routes, /v1/session and /openapi.json. The other options are Litestar's."""
    tokens, changes = KnownTokens(node.root), ChangeLog(node.root)
    logins = Logins(tokens)
    names = (node.home.node_name(), socket.gethostname().lower(), *settings.hosts)
    gate = Gate(logins, changes, lambda: (*names, *(tls.names if tls else ())))
    routers = [*routers, session_routes(node, logins)]
    hooks = [tokens.running, changes.running, *lifespan]
    app = Litestar([*routers, openapi_routes(routers)], guards=[gate.guard], lifespan=hooks, **options)
    app.asgi_handler = gate.protect(app.asgi_handler)  # Litestar's middleware runs after routing, and misses a 404
    return app
