# SPDX-License-Identifier: GPL-2.0-or-later
"""Puts the routes and their collaborators together."""

from __future__ import annotations

from litestar import Litestar

from ha.mgmtd.blocking import Threads
from ha.mgmtd.errors import error_response
from ha.mgmtd.node import Node
from ha.mgmtd.routes.console import console_routes
from ha.mgmtd.routes.state import state_routes
from ha.mgmtd.settings import Settings


def create_app(node: Node, settings: Settings) -> Litestar:
    """Return the application. `settings.listen` has the port that is really bound."""
    reads = Threads("reads", count=2, max_waiting=32)
    routers = [
        console_routes(),
        state_routes(node, reads),
    ]
    return Litestar(
        routers,
        exception_handlers={Exception: error_response},
        openapi_config=None,
        logging_config=None,
    )
