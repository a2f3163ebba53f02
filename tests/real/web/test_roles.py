# SPDX-License-Identifier: GPL-2.0-or-later
"""Every route of the application, with every role and with no token; and requests made from /openapi.json."""

import re
import subprocess
import sys
from functools import partial

import pytest

from ha.client.tokens import Role, create_token
from ha.mgmtd.app import create_app
from ha.mgmtd.node import Node
from ha.mgmtd.settings import Settings
from tests.real.support.waiting import wait_for

pytestmark = [pytest.mark.gate, pytest.mark.heavy]

CALLERS = [None, "viewer", "operator", "admin"]
"""Each may do all that those before it may."""

# The least role, and the status of a request that is let in. Its names and its query are "nosuch": nothing changes.
ROUTES = {
    "GET /": (None, 200),
    "GET /console/{name}": (None, 404),
    "GET /openapi.json": (None, 200),
    "GET /metrics": (None, 200),
    **{f"{method} /health": (None, 200) for method in ("GET", "HEAD", "OPTIONS")},
    **{f"{method} /health/resources/{{id}}": (None, 404) for method in ("GET", "HEAD", "OPTIONS")},
    "POST /v1/session": (None, 400),
    "GET /v1/session": ("viewer", 200),
    "DELETE /v1/session": ("viewer", 204),
    **{f"GET /v1/{name}": ("viewer", 200) for name in ("status", "links", "events", "timeline", "fencing", "config")},
    **{f"GET /v1/resources/{{id}}/{name}": ("viewer", 404) for name in ("explain", "dependencies", "details")},
    "GET /v1/nodes/{name}/details": ("viewer", 404),
    "GET /v1/log": ("operator", 200),
    "GET /v1/config/history": ("viewer", 200),
    "GET /v1/config/history/{number}/diff": ("viewer", 400),
    "POST /v1/config/history/{number}/restore": ("admin", 400),
    **{
        f"POST /v1/resources/{{name}}/{verb}": ("operator", 400)
        for verb in ("start", "stop", "restart", "move", "ban", "clear", "cleanup")
    },
    **{f"POST /v1/nodes/{{name}}/{verb}": ("operator", 400) for verb in ("standby", "online", "maintenance")},
    **{f"POST /v1/problems/{{name}}/{verb}": ("operator", 400) for verb in ("accept", "reopen")},
    **{f"POST /v1/nodes/{{name}}/{verb}": ("admin", 400) for verb in ("fence", "confirm")},
    **{f"POST /v1/{kind}/{{name}}/delete": ("admin", 400) for kind in ("resources", "constraints")},
    **{f"POST /v1/{kind}/{{name}}/edit": ("admin", 400) for kind in ("resources", "constraints")},
    **{f"{method} /v1/forms/new/{{kind}}": ("admin", 400) for method in ("GET", "POST")},
    "GET /v1/forms/edit/{collection}/{name}": ("admin", 400),
    "GET /v1/forms/options": ("admin", 200),
    "POST /v1/options": ("admin", 400),
    **{f"POST /v1/{path}/drill": ("operator", 400) for path in ("fencing", "resources/{name}")},
    "GET /v1/constraints": ("viewer", 200),
    "GET /v1/playground": ("operator", 200),
    "POST /v1/playground/partition": ("operator", 400),
    "POST /v1/playground/heal": ("operator", 200),
    **{
        f"POST /v1/playground/nodes/{{name}}/{verb}": ("operator", 404)
        for verb in ("power-off", "power-on", "freeze", "thaw")
    },
    "POST /v1/plan": ("admin", 422),
    "PUT /v1/config": ("admin", 400),
    "PATCH /v1/config": ("admin", 400),
    "GET /v1/rehearse": ("admin", 200),
    "POST /v1/rehearse": ("admin", 400),
}
NOT_IN_THE_DOCUMENT = {"GET /", "GET /console/{name}", "GET /openapi.json"}


@pytest.fixture(scope="module")
def tokens(cluster, mgmtd):
    made = {str(role): create_token(cluster.layout.root("n1"), f"the-{role}", role) for role in Role}
    with mgmtd.client(made["admin"]) as client:
        wait_for(lambda: client.get("/v1/status").status_code == client.get("/health").status_code == 200, "mgmtd")
    return made


def test_the_table_lists_every_route(cluster):
    app = create_app(Node(cluster.layout.root("n1"), cluster.layout), Settings())
    served = {f"{method} {route.path_format}" for route in app.routes for method in route.methods}
    automatic = {f"OPTIONS {route.split()[1]}" for route in ROUTES}
    assert served | automatic == set(ROUTES) | automatic


@pytest.mark.parametrize("route", ROUTES)
def test_a_route_admits_its_role_and_the_higher_ones(mgmtd, tokens, route):
    least, admitted = ROUTES[route]
    method, path = re.sub(r"\{\w+\}", "nosuch", route).split()

    def status_for(caller):
        """Return None for a health check that has failed, as it does while any worker stalls for 500 ms."""
        with mgmtd.client(tokens.get(caller, "")) as client, client.stream(method, f"{path}?nosuch") as response:
            return None if path.startswith("/health") and response.status_code == 503 else response.status_code

    found = [wait_for(partial(status_for, caller), "the node is healthy") for caller in CALLERS]
    refused = CALLERS.index(least)
    assert found == [401, 403, 403][:refused] + [admitted] * (len(CALLERS) - refused)


@pytest.mark.parametrize("role", CALLERS[1:])
def test_the_menus_offer_the_verbs_that_the_role_may_use(mgmtd, tokens, role):
    with mgmtd.client(tokens[role]) as client:
        verbs = client.get("/v1/session").json()["verbs"]
    allowed = (route for route, (least, _) in ROUTES.items() if CALLERS.index(least) <= CALLERS.index(role))
    allowed = (route for route in allowed if not route.endswith("/drill"))  # it has no plan, and is no verb
    offered = {f"POST /v1/{each['collection']}/{{name}}/{each['verb']}" for each in verbs}
    assert offered == {
        route for route in allowed if re.match(r"POST /v1/(resources|constraints|nodes|problems)/", route)
    }


def test_the_document_names_each_route_with_its_role(mgmtd):
    with mgmtd.client() as client:
        paths = client.get("/openapi.json").json()["paths"]
    described = {f"{method.upper()} {path}": each["security"] for path in paths for method, each in paths[path].items()}
    wanted = {route: [{"bearer": [role]}] if role else [] for route, (role, _) in ROUTES.items()}
    assert described == {route: security for route, security in wanted.items() if route not in NOT_IN_THE_DOCUMENT}


@pytest.mark.release  # The gate calls every route with invalid names above.
def test_schemathesis_finds_no_server_error(mgmtd, tokens, tmp_path):
    """/health answers 503 by design, /v1/events never ends, and fencing and the playground's routes stop nodes."""
    checks = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"
    run = subprocess.run(
        [
            sys.executable, "-m", "schemathesis.cli", "run", f"{mgmtd.url}/openapi.json", "--seed=1",
            "--max-examples=60", "--phases=examples,coverage,fuzzing",
            f"--checks={checks}", f"--header=Authorization: Bearer {tokens['admin']}", "--rate-limit=40/s",
            "--exclude-path-regex=^/(health/|v1/events|v1/playground/|v1/nodes/.*/fence)", "--request-timeout=120",
            "--no-color",
        ],
        cwd=tmp_path, capture_output=True, text=True, check=False, env={"NO_PROXY": "*"},
    )  # fmt: skip
    assert run.returncode == 0, run.stdout + run.stderr
    assert "Traceback" not in mgmtd.log.read_text()
