# SPDX-License-Identifier: GPL-2.0-or-later
"""The connection resource in connectd's core."""

import pytest

from ha.lib.machine import Connected, Received
from ha.lrm.msg import OperationResult
from ha.remote.model import frames
from ha.remote.model.channel import Failed, Opened
from ha.remote.msg import (
    ConnectionLost,
    ConnectionOperationDone,
    GetRemoteHistories,
    HoldConnections,
    RemoteHistories,
    SessionBegun,
)
from tests.unit.remote.scripted_host import LRMD, Bench, connection_request

REFUSED = Failed("refused", "connection refused")


@pytest.mark.parametrize(
    ("parameters", "address"),
    [
        ({}, ("r1", 3121)),
        ({"server": " 10.0.0.1 ", "port": "4000"}, ("10.0.0.1", 4000)),
        ({"addr": "guest", "port": ""}, ("guest", 3121)),
    ],
)
def test_the_parameters_give_the_address(parameters, address):
    bench = Bench()
    bench.act("start", parameters=parameters)
    assert (bench.hosts[0].request.host, bench.hosts[0].request.port) == address


@pytest.mark.parametrize("port", ["http", "65536", "-1", "²", "9" * 5000])
def test_an_invalid_port_is_a_configuration_error(port):
    bench = Bench()
    bench.act("start", parameters={"port": port})
    done = bench.done()
    assert (done.rc, bench.hosts) == (6, [])
    assert done.exit_reason.startswith("invalid port")


def test_a_start_retries_each_second_and_announces_its_session():
    bench = Bench()
    request = bench.act("start")
    bench.hosts[0].finish(REFUSED)
    bench.step(Received(LRMD, request))
    bench.advance(999)
    assert len(bench.hosts) == 1
    bench.advance(1)
    bench.hosts[1].accept()
    assert (bench.done().rc, [each.is_migration for each in bench.take(SessionBegun)]) == (0, [False])


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (b"SSH-2.0-OpenSSH\r\n", "check that the port belongs to pacemaker-remoted"),
        (b"".join(frames.encode(b"hello", 1)), "check that the port belongs to pacemaker-remoted"),
        (b"", "accepts the key but does not answer"),
    ],
)
def test_a_start_that_times_out_names_the_cause(data, cause):
    bench = Bench()
    bench.act("start", timeout_ms=5_000)
    bench.hosts[0].finish(Opened())
    if data:
        bench.hosts[0].send(data)
    bench.advance(5_000)
    done = bench.done()
    assert done.timed_out
    assert cause in done.exit_reason
    assert all(host.is_closed for host in bench.hosts)


def test_a_missing_key_fails_at_once():
    bench = Bench()
    bench.act("start")
    bench.hosts[0].finish(Failed("key", "no key"))
    assert (bench.done().rc, bench.advance(5_000), len(bench.hosts)) == (2, None, 1)


def test_an_unreachable_host_does_not_delay_another():
    bench = Bench()
    bench.act("start", "r2")
    host = bench.connect("r1")
    bench.run("start")
    host.begin()()
    assert bench.results() == [("start", "done", 0)]


def test_a_probe_finds_whether_the_node_is_connected():
    bench = Bench()
    bench.act("monitor")
    assert bench.done().rc == 7
    host = bench.connect()
    bench.act("monitor")
    assert not bench.take(ConnectionOperationDone)
    host.reply(host.last("poke"), 0)
    assert bench.done().rc == 0


def test_an_unanswered_poke_ends_the_connection_and_its_operations():
    bench = Bench()
    host = bench.connect()
    bench.run("start")
    bench.run("monitor", interval_ms=1_000)
    bench.act("monitor", interval_ms=10_000, timeout_ms=3_000)
    bench.advance(3_000)
    assert bench.done().timed_out
    assert host.is_closed
    assert bench.results() == [("start", "not connected", 1), ("monitor", "not connected", 1)]


def test_a_lost_connection_fails_its_monitor_and_stays_lost():
    bench = Bench()
    bench.connect().finish(Failed("closed", "reset by peer"))
    assert bench.take(ConnectionLost) == [ConnectionLost(node="r1")]
    bench.step(Connected(LRMD))
    assert bench.take(ConnectionLost) == [ConnectionLost(node="r1")]
    for _ in range(2):
        bench.act("monitor", interval_ms=10_000)
        done = bench.done()
        assert (done.rc, done.exit_reason, len(bench.hosts), bench.has_exited) == (1, "reset by peer", 1, False)
        bench.advance(600_000)
    bench.run("stop")
    assert bench.take(OperationResult)[0].exit_reason == "no connection to r1: reset by peer"


@pytest.mark.parametrize("is_back", [True, False])
def test_the_first_monitor_after_maintenance_reconnects(is_back):
    bench = Bench()
    bench.connect().finish(Failed("closed", "reset by peer"))
    bench.advance(600_000)
    bench.act("monitor", interval_ms=10_000)
    if is_back:
        host = bench.hosts[1].accept()
        host.reply(host.last("poke"), 0)
    bench.advance(20_000)
    assert bench.done().rc == (0 if is_back else 1)
    assert [each.is_dropped for each in bench.take(SessionBegun)] == [False, True] + [False] * is_back


def test_each_connection_is_a_new_session():
    bench = Bench()
    bench.connect()
    bench.act("stop")
    assert (bench.done().rc, bench.take(ConnectionLost)) == (0, [])
    bench.connect(action="migrate_from")
    first, second = bench.take(SessionBegun)
    assert first.session != second.session
    assert second.is_migration


def test_a_stop_interrupts_a_start():
    bench = Bench()
    bench.act("start")
    bench.act("stop")
    assert [each.rc for each in bench.take(ConnectionOperationDone)] == [1, 0]
    bench.hosts[0].finish(Opened())
    assert bench.hosts[0].is_closed
    assert not bench.take(SessionBegun)


@pytest.mark.parametrize(("action", "rc"), [("reload", 0), ("reload-agent", 0), ("start", 0), ("promote", 3)])
def test_other_actions_leave_the_connection_alone(action, rc):
    bench = Bench()
    host = bench.connect()
    bench.act(action)
    assert (bench.done().rc, host.is_closed, len(bench.hosts)) == (rc, False, 1)


def test_an_unexpected_takeover_is_a_failure():
    bench = Bench()
    host = bench.connect()
    host.notify("lrmd_rsc_new_client")
    assert host.is_closed
    assert bench.take(ConnectionLost)
    bench.advance(600_000)
    bench.act("monitor", interval_ms=10_000)
    assert "another client has connected" in bench.done().exit_reason


def migrate_away(bench, host):
    bench.act("migrate_to")
    host.reply(host.last("poke"), 0)
    assert bench.done().rc == 0
    host.notify("lrmd_rsc_new_client")


def test_a_migration_leaves_the_monitors_to_the_new_host():
    bench = Bench()
    host = bench.connect()
    bench.run("monitor", interval_ms=1_000)
    monitor = host.begin()
    monitor()
    migrate_away(bench, host)
    sent = len(host.requests)
    monitor(status=1)
    bench.advance(5_000)
    bench.ask(GetRemoteHistories())
    assert bench.take(RemoteHistories) == [RemoteHistories(histories=[])]
    bench.act("stop")
    assert (bench.done().rc, len(host.requests), bench.take(ConnectionLost)) == (0, sent, [])
    assert bench.results() == [("monitor", "done", 0)]


@pytest.mark.parametrize("finishes", [True, False])
def test_the_stop_after_a_migration_waits_for_running_operations(finishes):
    bench = Bench()
    host = bench.connect()
    bench.run("stop")
    stop = host.begin()
    migrate_away(bench, host)
    bench.act("stop")
    bench.advance(9_999)
    assert not host.is_closed
    stop() if finishes else bench.advance(1)
    assert (bench.done().rc, host.is_closed) == (0, True)
    assert bench.results() == [("stop", "done", 0) if finishes else ("stop", "not connected", 1)]


def test_a_restarted_connectd_holds_requests_until_it_has_reconnected():
    bench = Bench(held=None)
    bench.run("start")
    bench.step(Received(LRMD, HoldConnections(connections=[connection_request("start")])))
    bench.act("monitor", interval_ms=10_000)
    bench.hosts[0].finish(REFUSED)
    bench.advance(1_000)
    assert bench.sent == []
    host = bench.hosts[1].accept()
    host.reply(host.last("poke"), 0)
    host.begin()()
    assert [type(each) for each in bench.sent] == [SessionBegun, ConnectionOperationDone, OperationResult]


def test_a_reconnection_that_fails_is_a_lost_connection():
    bench = Bench([connection_request("start")])
    bench.run("start")
    bench.advance(60_000)
    assert bench.take(ConnectionLost)
    assert bench.results() == [("start", "not connected", 1)]


def test_a_connection_that_is_migrating_away_is_not_restored():
    assert Bench([connection_request("migrate_to")]).hosts == []


def test_a_connection_that_lrmd_has_stopped_by_itself_is_closed():
    bench = Bench()
    kept, stopped = bench.connect("r1"), bench.connect("r2")
    bench.step(Received(LRMD, HoldConnections(connections=[connection_request("start", "r1")])))
    assert (kept.is_closed, stopped.is_closed, len(bench.hosts)) == (False, True, 2)


def test_connectd_exits_a_minute_after_its_last_connection():
    bench = Bench()
    bench.connect()
    bench.advance(200_000)
    bench.act("stop")
    bench.advance(59_999)
    assert not bench.has_exited
    bench.advance(1)
    assert bench.has_exited
