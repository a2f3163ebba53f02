# SPDX-License-Identifier: GPL-2.0-or-later
"""Puts the routes and their collaborators together."""

from __future__ import annotations

from typing import Any

from litestar import Litestar
from litestar.datastructures import State

from ha.mgmtd.blocking import Threads
from ha.mgmtd.errors import error_response
from ha.mgmtd.follower import Follower
from ha.mgmtd.health import Health
from ha.mgmtd.jobs.changing import Changes
from ha.mgmtd.node import Node
from ha.mgmtd.playground.choice import Chooser
from ha.mgmtd.playground.routes import playground_routes
from ha.mgmtd.process import reporting_to_supervisor
from ha.mgmtd.routes.configuration import configuration_routes
from ha.mgmtd.routes.console import console_routes
from ha.mgmtd.routes.drills import drill_routes
from ha.mgmtd.routes.forms import form_routes
from ha.mgmtd.routes.health import health_routes
from ha.mgmtd.routes.history import history_routes
from ha.mgmtd.routes.log import log_routes
from ha.mgmtd.routes.metrics import metrics_routes
from ha.mgmtd.routes.rehearsal import rehearsal_routes
from ha.mgmtd.routes.reports import report_routes
from ha.mgmtd.routes.state import state_routes
from ha.mgmtd.routes.verbs import verb_routes
from ha.mgmtd.security.assembly import secured_app
from ha.mgmtd.security.tls import Tls
from ha.mgmtd.settings import Settings


def create_app(node: Node, settings: Settings, tls: Tls | None = None) -> Litestar:
    """Return the application. `settings.listen` has the port that is really bound."""
    reads = Threads("reads", count=2, max_waiting=32)
    follower = Follower(node.root)
    changes = Changes(node)
    routers = [
        console_routes(),
        state_routes(follower),
        report_routes(node, reads),
        log_routes(node),
        history_routes(node, changes),
        health_routes(Health(node.home)),
        metrics_routes(node, needs_token=settings.metrics_token),
        form_routes(node, changes),
        verb_routes(changes),
        configuration_routes(node, changes),
        rehearsal_routes(node),
        drill_routes(node),
    ]
    lifespan: list[Any] = [reporting_to_supervisor]
    if node.playground is not None:
        chooser = Chooser(node, node.playground)
        routers.append(playground_routes(node.playground, chooser))
        lifespan.insert(0, chooser.running)
    return secured_app(
        routers,
        node,
        settings,
        tls,
        state=State({"follower": follower}),
        lifespan=lifespan,
        exception_handlers={Exception: error_response},
        openapi_config=None,
        logging_config=None,
    )
