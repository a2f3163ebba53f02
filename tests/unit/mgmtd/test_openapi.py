# SPDX-License-Identifier: GPL-2.0-or-later
"""The OpenAPI document keeps the names of its schemas, which become the classes of a generated client."""

import asyncio
import json

import pytest

from ha.mgmtd.app import create_app
from ha.mgmtd.node import Node
from ha.mgmtd.settings import Settings
from ha.playground.layout import Layout

RELEASED_SCHEMAS = """
AcceptOptions Accepted Action Attribute BanOptions BundleStatus Case Cause Change Comparison ConfiguredOperation
Credentials Dependencies Difference Drill Edge Effect Excerpt ExpectationResult Explanation Failure FenceOptions
Finished FormField FormSection FormValues Healthy InstanceState Line Links MaintenanceOptions Member MenuEntry
MoveOptions Moved NoOptions NodeDetails NodeFaults NodeLoss NodeStatus NodeVerdict OnNode Outcome Partition
PastOperation Peer Placement PlaygroundState Problem Question Reason Recovery Rehearsals ReplicaStatus Report
ResourceDetails ResourceSettings ResourceStatus Restarting Result Revision Revisions Role Running ScoreTerm SessionInfo
Setting Status Step Suggestion Unchecked UnfencedPeer Violation WebForm Worker
"""
"""Those of the releases from 0.2.0 to 0.5.0, with the routes of a playground."""


pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")  # Litestar announces its next major version


@pytest.fixture
def document(short_path):
    layout = Layout(str(short_path), ("n1",), "vm", {}, {})
    app = create_app(Node(layout.root("n1"), layout), Settings())
    (route,) = (each for each in app.routes if each.path == "/openapi.json")
    return json.loads(asyncio.run(route.route_handler_map["GET"][0].fn()))


def test_every_route_that_can_plan_a_change_can_force_it(document):
    operations = [each for path in document["paths"].values() for each in path.values()]
    names = [{parameter["name"] for parameter in each.get("parameters", ())} for each in operations]
    assert {"force" in each for each in names if "dry_run" in each} == {True}
    schemas = document["components"]["schemas"]
    assert all("refusals" in schemas[name]["properties"] for name in ("Change", "Failure"))
    assert "service-down" in schemas["Harm"]["properties"]["code"]["enum"]


def test_the_schemas_of_earlier_releases_stay(document):
    schemas = document["components"]["schemas"]
    assert set(RELEASED_SCHEMAS.split()) - set(schemas) == set()
    assert (list(schemas["Reason"]["properties"]), schemas["Reason"]["required"]) == (["text", "remedy"], ["text"])
