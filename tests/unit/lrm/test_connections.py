# SPDX-License-Identifier: GPL-2.0-or-later
"""lrmd forwards the operations of connection resources to connectd, and starts connectd when it needs it."""

from __future__ import annotations

import contextlib

import pytest

from ha.lib.machine import Connected, Local, Lost, Received, Send
from ha.lrm.core.forwarding import START_RETRY_MS
from ha.lrm.core.jobs import GUARD_MARGIN_MS
from ha.lrm.msg import ForgetResource, Resource, RunOperation
from ha.remote.msg import ConnectionLost, ConnectionOperation, ConnectionOperationDone, HoldConnections
from ha.rmd.msg import ResourcesStopped, StartWorker, StopResources
from tests.unit.lrm.world import Killed, World, order, told

CONNECTD = Local("connectd")
START_CONNECTD = StartWorker(worker="connectd")


class Node(World):
    def __post_init__(self):
        self.to_connectd = []
        super().__post_init__()

    def carry_out(self, effect):
        if isinstance(effect, Send) and effect.to == CONNECTD:
            self.to_connectd.append(effect.message)
        else:
            super().carry_out(effect)

    def link(self):
        """Connect connectd, and return the connections that it is told to hold."""
        self.to_connectd.clear()
        self.give(Connected(CONNECTD))
        assert isinstance(self.to_connectd[0], HoldConnections)
        return {each.resource.id: each.parameters for each in self.to_connectd[0].connections}

    def forwarded(self):
        return [each.request.operation for each in self.to_connectd if isinstance(each, ConnectionOperation)]

    def answer(self, rc=0, **more):
        done = ConnectionOperationDone(request_id=self.to_connectd[-1].request_id, rc=rc, **more)
        self.give(Received(CONNECTD, done))


def request(operation, name="r1", **more):
    return RunOperation(
        resource=Resource(name, "ocf", "remote", "pacemaker"), operation=operation, timeout_ms=60_000,
        parameters={"server": "host"}, user_data=f"{name}:{operation}", **more,
    )  # fmt: skip


@pytest.fixture
def connected():
    node = Node()
    node.link()
    for each in (request("start"), request("monitor", interval_ms=30_000)):
        node.crmd_says(each)
        node.answer()
    node.sent.clear()
    node.to_connectd.clear()
    return node


@pytest.mark.parametrize(("operation", "rc"), [("monitor", 7), ("stop", 0)])
def test_a_probe_or_stop_does_not_start_connectd(operation, rc):
    node = Node()
    node.crmd_says(request(operation))
    node.advance(1_000)
    assert (told(node), node.to_rmd, node.runs) == ([f"r1 {operation} {rc} done"], [], [])


def test_connectd_is_requested_until_it_is_linked():
    node = Node()
    node.crmd_says(request("start"), request("start", "r2"))
    node.advance(START_RETRY_MS)
    assert node.to_rmd == [START_CONNECTD] * 2
    assert node.link() == {} and node.forwarded() == ["start", "start"]
    node.answer()
    node.advance(10 * START_RETRY_MS)
    assert (told(node), len(node.to_rmd), node.jobs) == (["r2 start 0 done"], 2, {})


def test_a_start_times_out_without_connectd_and_the_requests_end():
    node = Node()
    node.crmd_says(request("start"))
    node.advance(60_000 + GUARD_MARGIN_MS + START_RETRY_MS)
    assert told(node) == ["r1 start 1 timeout"] and "connectd did not answer" in node.results()[0].exit_reason
    node.to_rmd.clear()
    node.advance(10_000)
    assert node.to_rmd == []


def test_unreachable_hosts_delay_neither_each_other_nor_an_agent():
    node = Node()
    node.link()
    node.crmd_says(*(request("start", f"r{number}") for number in range(64)), order("web", "start"))
    node.advance(10)
    assert (len(node.forwarded()), told(node)) == (64, ["web start 0 done"])


@pytest.mark.parametrize("dies", ["connectd", "lrmd"])
def test_a_started_connection_survives_the_death_of_a_worker(connected, dies):
    connected.give(Lost(CONNECTD)) if dies == "connectd" else connected.restart()
    assert connected.to_rmd == [START_CONNECTD]
    assert connected.link() == {"r1": {"server": "host"}}
    assert told(connected) == []


@pytest.mark.parametrize("effects", range(5))
def test_a_start_that_was_reported_survives_a_crash_of_lrmd(effects):
    node = Node()
    node.link()
    node.crmd_says(request("start"))
    node.effects_left = effects
    with contextlib.suppress(Killed):
        node.answer()
    node.restart()
    assert not told(node) or "r1" in node.link()


@pytest.mark.parametrize(("operation", "rc"), [("stop", 0), ("stop", 1), ("migrate_to", 0), ("start", 1)])
def test_a_connection_that_has_ended_is_not_made_again(connected, operation, rc):
    connected.crmd_says(RunOperation(resource=request("").resource, operation=operation, timeout_ms=1_000))
    connected.answer(rc)
    connected.give(Lost(CONNECTD))
    assert told(connected) == [f"r1 {operation} {rc} done"]
    assert (connected.to_rmd, connected.link(), connected.evidence) == ([], {}, [])


def test_a_lost_connection_fails_its_monitor_at_once_and_is_not_made_again(connected):
    connected.give(Received(CONNECTD, ConnectionLost(node="r1")))
    connected.advance(0)
    connected.answer(1)
    assert told(connected) == ["r1 monitor 1 done"]
    connected.give(Lost(CONNECTD))
    assert connected.link() == {}


def test_one_loss_is_one_failure(connected):
    for timed_out in (True, False):
        connected.advance(30_000)
        connected.answer(1, timed_out=timed_out)
    assert (connected.forwarded(), told(connected)) == (["monitor"] * 2, ["r1 monitor 1 timeout"])


def test_a_connection_is_kept_through_its_cleanup(connected):
    connected.crmd_says(ForgetResource(resource_id="r1"))
    connected.restart()
    connected.crmd_says(request("monitor"))
    connected.advance(100)
    assert told(connected) == [], "only connectd knows the answer"
    assert connected.link() == {"r1": {"server": "host"}} and connected.forwarded() == ["monitor"]


def test_a_stop_does_not_wait_for_a_hanging_monitor(connected):
    connected.advance(30_000)
    connected.crmd_says(request("stop"))
    connected.advance(0)
    connected.answer()
    assert (connected.forwarded(), told(connected)) == (["monitor", "stop"], ["r1 stop 0 done"])


def test_a_stop_succeeds_when_connectd_dies(connected):
    connected.crmd_says(request("stop"))
    connected.give(Lost(CONNECTD))
    connected.advance(0)
    assert (told(connected), connected.to_rmd) == (["r1 stop 0 done"], [])


def test_an_emergency_stop_ends_a_connection_that_is_still_starting():
    node = Node()
    node.link()
    node.crmd_says(request("start"))
    node.rmd_says(StopResources())
    node.advance(2_000)
    assert node.forwarded() == ["start", "stop"] and node.to_rmd == []
    node.answer()
    assert node.to_rmd == [ResourcesStopped(failed=[])]
