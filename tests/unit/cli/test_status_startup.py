# SPDX-License-Identifier: GPL-2.0-or-later
"""The status of a node whose CIB dates from before its start. tests/sim/test_power_cuts.py has the whole course."""

import pytest
from msgspec.structs import replace

from ha.cib.msg import Version
from ha.client.problems import error
from ha.client.status.startup import start_of
from ha.crm.msg import Startup, State
from ha.ipc.restricted_requests import without_details
from ha.pe.view import view_of
from tests.unit.cli.test_verdict import cluster, on, status, texts
from tests.unit.pe.small_cib import NOW

READ = Version(0, 5, 1)
LATER = Version(0, 5, 9)
DC = State(request_id="", node="n1", fsm="S_INTEGRATION", dc="n1", version=READ)
WAITS = Startup(awaited=("n3",), wait_ms=7_500, reported=("n1", "n2"), has_quorum=True)


def start(state, text=None):
    return start_of(view_of(text or cluster(), NOW), state, None)


def test_a_dc_that_waits_for_a_node_runs_nothing():
    text = cluster(history=[on("n3")]).replace(b'operation="start"', b'operation="stop"', 1)
    found = status(text, start=start(replace(DC, startup=WAITS), text))
    assert texts(found) == ["the cluster is starting, and runs no resource: it waits for n3 for up to 8 s (initdead)"]
    assert [each.state for each in found.nodes] == ["online", "online", "offline"]
    assert [(each.state, each.nodes) for each in found.resources] == [("stopped", ()), ("unknown", ("n3",))]


def test_the_cib_counts_once_it_shows_no_node_online_that_has_not_reported():
    assert start(replace(DC, startup=WAITS), cluster(down=["n3"])) is None


@pytest.mark.parametrize(
    ("version", "first_version", "is_starting"), [(LATER, LATER, True), (LATER, READ, False), (READ, LATER, False)]
)
def test_a_cib_that_was_read_before_the_dc_corrected_it_does_not_count(version, first_version, is_starting):
    assert (start(replace(DC, version=version, first_version=first_version)) is not None) == is_starting


def test_a_cib_that_was_read_too_early_is_no_proof_of_quorum():
    assert view_of(cluster(), NOW).quorate
    found = status(start=start(replace(DC, version=LATER, first_version=LATER)))
    assert not found.quorum


def test_the_former_dc_does_not_miss_its_engines():
    causes = tuple(error("worker-down", ["n1", worker], worker) for worker in ("pengine", "attrd"))
    found = status(start=start(State(request_id="", node="n1", fsm="S_STARTING", startup=Startup())), causes=causes)
    assert [each.id for each in found.problems] == ["worker-down:n1,attrd", "cluster-starting"]
    assert (found.dc, found.quorum) == (None, False)


def test_a_user_under_acls_learns_of_the_start():
    assert without_details(replace(DC, startup=WAITS)).startup == WAITS
