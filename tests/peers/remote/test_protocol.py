# SPDX-License-Identifier: GPL-2.0-or-later
"""connectd's core and TLS adapter against Debian's pacemaker-remoted, without a cluster."""

import itertools
import signal

import pytest

from ha.lib.machine import Arm, Disarm, Execute, Fired, Received, Send, Started
from ha.lrm.msg import ForgetResource, Forgotten, OperationResult, Resource
from ha.remote.core.connectd import build
from ha.remote.io.key import key_path
from ha.remote.msg import ConnectionLost, ConnectionOperationDone, HoldConnections
from ha.root import Root
from tests.lab import remoted
from tests.lab.hosts import Lab, wait_until
from tests.real.support.psk_server import Driver
from tests.unit.remote.scripted_host import LRMD, Bench

pytestmark = pytest.mark.gate

AGENT_FILE = "/usr/lib/ocf/resource.d/lab/scripted"
AGENT = """#!/bin/sh
state=/run/scripted-$OCF_RESOURCE_INSTANCE
echo "$1 $OCF_RESKEY_mark" >> $state.calls
eval "$OCF_RESKEY_script"
case $1 in
    start) touch $state ;;
    stop) rm -f $state ;;
    monitor) test -e $state || exit 7 ;;
esac
"""


class Node(Bench):
    """A connectd on the remote host's loopback. All nodes of a test run while one of them waits."""

    def __init__(self, root, name, nodes, serials):
        self.core, self.driver = build(node=name), Driver(root)
        self.timers, self.sent, self.nodes, self.serials = {}, [], nodes, serials
        self.step(Started(name, 1))
        self.step(Received(LRMD, HoldConnections(connections=[])))
        nodes.append(self)

    def step(self, event):
        for effect in self.core.step(event, self.driver.loop.now()):
            match effect:
                case Send():
                    self.sent.append(effect.message)
                case Arm():
                    self.timers[effect.timer] = effect.deadline
                case Disarm():
                    self.timers.pop(effect.timer, None)
                case Execute():
                    self.driver.adapter.execute(effect.operation, effect.request)

    def turn(self):
        loop = self.driver.loop
        loop.poll(loop.now() + 5)
        while loop.events:
            self.step(loop.events.popleft())
        for timer, deadline in list(self.timers.items()):
            if deadline <= loop.now() and self.timers.pop(timer, None):
                self.step(Fired(timer))

    def until(self, condition):
        def turn_and_test():
            for node in self.nodes:
                node.turn()
            return condition()

        return wait_until(turn_and_test, 30, every=0)

    def next(self, kind):
        found = self.until(lambda: next((each for each in self.sent if isinstance(each, kind)), None))
        self.sent.remove(found)
        return found

    def connection(self, action, timeout_ms=20_000, interval_ms=0, **parameters):
        self.act(
            action, timeout_ms=timeout_ms, interval_ms=interval_ms, parameters={"server": "127.0.0.1", **parameters}
        )
        return self.next(ConnectionOperationDone)

    def request(self, operation, name, script="", mark="", **fields):
        fields.setdefault("resource", Resource(name, "ocf", "scripted", "lab"))
        self.run(operation, parameters={"script": script, "mark": mark}, **fields)

    def result(self, *arguments, **fields):
        self.request(*arguments, **fields)
        return self.next(OperationResult)


@pytest.fixture(scope="module")
def host():
    if reason := remoted.why_not():
        pytest.skip(reason)
    with Lab(0, remotes=1) as lab:
        remoted.start_all(lab)
        lab["r1"].write(AGENT_FILE, AGENT, 0o755)
        yield lab["r1"]


@pytest.fixture
def root(short_path, monkeypatch):
    monkeypatch.delenv("PCMK_authkey_location", raising=False)
    root = Root(str(short_path))
    key_path(root).parent.mkdir(parents=True)
    key_path(root).write_bytes(remoted.KEY)
    return root


@pytest.fixture
def nodes(host, root):
    made, serials = [], itertools.count(1)
    with host.network():
        yield [Node(root, name, made, serials) for name in ("n1", "n2")]
        for node in made:
            node.driver.close()


@pytest.fixture
def node(nodes):
    assert nodes[0].connection("start").rc == 0
    return nodes[0]


def calls(host, name):
    return host.read(f"/run/scripted-{name}.calls").splitlines()


def test_a_resource_is_probed_started_monitored_stopped_and_cleaned_up(host, node):
    assert [node.result(operation, "web").rc for operation in ("monitor", "start")] == [7, 0]
    assert node.result("monitor", "web", interval_ms=100).rc == 0
    node.until(lambda: calls(host, "web").count("monitor ") > 4)
    assert node.results() == []
    host.run(["rm", "/run/scripted-web"])
    assert node.next(OperationResult).rc == 7
    assert node.result("stop", "web").rc == 0
    node.ask(ForgetResource(resource_id="web", node="r1"))
    node.next(Forgotten)
    assert (node.result("monitor", "web").rc, node.connection("monitor", interval_ms=1_000).rc) == (7, 0)
    assert calls(host, "web")[-2:] == ["stop ", "monitor "]


def test_the_daemon_reports_each_timeout_of_a_monitor_that_tolerates_some(host, node):
    monitor = {"interval_ms": 100, "timeout_ms": 1_000, "meta": {"tolerate_timeouts": "2"}}
    assert node.result("monitor", "slow", "sleep 60", **monitor).status == "done"
    assert node.next(OperationResult).status == "timeout"
    assert node.result("stop", "slow").rc == 0


@pytest.mark.parametrize("text", ['é "a" <b> & c', "a\tb\nc'\\n", "😀"])
def test_any_text_reaches_the_agent(host, node, text):
    assert node.result("start", "text", 'printf %s "$OCF_RESKEY_mark" > /run/mark', text).rc == 0
    assert host.read("/run/mark") == text


@pytest.mark.parametrize(
    ("printed", "reason"), [("no disk", "no disk"), ('é "a" <b> &', 'é "a" <b> &'), (r"\377\376\033", "\ufffd\ufffd?")]
)
def test_any_exit_reason_comes_back(node, printed, reason):
    result = node.result("start", "reason", f"printf 'ocf-exit-reason:{printed}\\n' >&2; exit 6")
    received = result.exit_reason.replace("&#x1B;", "?")  # version 3.0 replaces the control character itself
    assert (result.rc, result.status, received) == (6, "done", reason)


def test_the_daemon_reports_timeouts_and_missing_agents(node):
    assert node.result("start", "slow", "sleep 30", timeout_ms=300).status == "timeout"
    for agent in (Resource("gone", "ocf", "gone", "lab"), Resource("gone", "lsb", "gone")):
        result = node.result("monitor", "gone", resource=agent)
        assert (result.status, result.rc) == ("not installed", 5)
    assert node.result("start", "old", resource=Resource("old", "heartbeat", "x")).status != "done"


def test_a_stop_does_not_wait_for_a_hanging_monitor(host, node):
    node.result("start", "hang")
    node.request("monitor", "hang", "sleep 600", interval_ms=1_000, timeout_ms=600_000)
    node.until(lambda: len(calls(host, "hang")) == 2)
    result = node.result("stop", "hang")
    assert (result.operation, result.rc) == ("stop", 0)


def test_a_monitor_that_is_requested_again_gets_its_new_parameters(host, node):
    for mark in ("old", "new"):
        node.result("monitor", "again", mark=mark, interval_ms=60_000)
    assert calls(host, "again") == ["monitor old", "monitor new"]


def test_a_probe_waits_for_the_start_of_an_earlier_session(host, nodes, node):
    host.write("/run/scripted-late.calls", "")
    node.request("start", "late", "until test -e /run/go; do sleep 0.05; done")
    node.until(lambda: calls(host, "late"))
    node.connection("stop")
    assert node.results() == [("start", "not connected", 1)]
    nodes[1].connection("start")
    nodes[1].request("monitor", "late")
    nodes[1].connection("monitor")
    host.write("/run/go", "")
    assert nodes[1].next(OperationResult).rc == 0


def test_a_migration_hands_over_the_monitors(host, nodes):
    old, new = nodes
    old.connection("start")
    old.result("start", "moved")
    for interval_ms in (100, 150):
        old.result("monitor", "moved", mark="old", interval_ms=interval_ms)
    assert [old.connection("migrate_to").rc, new.connection("migrate_from").rc] == [0, 0]
    assert new.result("monitor", "moved", mark="new", interval_ms=100).rc == 0
    assert old.connection("stop").rc == 0
    new.until(lambda: calls(host, "moved")[-10:] == ["monitor new"] * 10)
    host.run(["rm", "/run/scripted-moved"])
    assert new.next(OperationResult).rc == 7
    assert (old.results(), old.take(ConnectionLost)) == ([], [])


def test_a_second_client_ends_the_connection(nodes, node):
    nodes[1].connection("start")
    node.next(ConnectionLost)
    assert "another client" in node.connection("monitor", interval_ms=1_000).exit_reason


def test_a_wrong_key_and_a_closed_port_are_named(root, nodes):
    assert "refused" in nodes[0].connection("start", 1_500, port="3122").exit_reason
    key_path(root).write_bytes(b"another key")
    assert "the key (authkey) differs" in nodes[0].connection("start", 2_500).exit_reason


def test_a_frozen_daemon_fails_the_monitor(host, node):
    (daemon,) = host.processes("pacemaker-remoted")
    daemon.signal(signal.SIGSTOP)
    try:
        assert node.connection("monitor", 300, interval_ms=1_000).timed_out
    finally:
        daemon.signal(signal.SIGCONT)
