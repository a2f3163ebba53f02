# SPDX-License-Identifier: GPL-2.0-or-later
"""What the survivor of two nodes does with its resources while its peer is not fenced."""

import pytest

from ha.attrd.msg import UpdateAttribute, Updated
from ha.cib.language.parse import parse_own
from ha.cib.language.survivor import has_quorum, read_survivor
from ha.cib.msg import Write
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import SwitchFault
from ha.sim.remote.hosts import add_guest, add_remote_host
from ha.sim.stack import make_world
from ha.sim.world import Watcher
from ha.stonith.msg import ConfirmFenced, Fenced

pytestmark = pytest.mark.heavy_repeats

SWITCH = "primitive switch stonith:fence_switch"
DISK = "primitive disk stonith:fence_switch meta provides=unfencing"
NO_FENCING = "property stonith-enabled=false"
LAYERS = ["heartbeat", "corosync"]


def service(name, node, more=""):
    return [
        f"primitive {name} ocf:heartbeat:Dummy {more} op monitor interval=1s",
        f"location {name}-l {name} 50: {node}",
    ]


def database(primary):
    monitors = "op monitor interval=1s op monitor interval=2s role=Promoted"
    return [
        f"primitive db ocf:pacemaker:Stateful {monitors}",
        "clone dbs db meta promotable=true notify=true",
        *(f"location db-{node} dbs role=Promoted {100 if node == primary else 50}: {node}" for node in ("n1", "n2")),
    ]


class Pair(Cluster, Watcher):
    """Two idle nodes with n1 as the DC. `calls` are the later calls of agents, except monitors and notifications."""

    def __init__(self, *lines, xml="", remote="", guest=(), **options):
        super().__init__(make_world(["n1", "n2"], options, seed=1))
        self.calls, self.notified = [], []
        if guest:
            add_guest(self.world, *guest)
        if remote:
            add_remote_host(self.world, remote)
            self.start([remote])
        self.start(["n1", "n2"])
        self.run_until_idle()
        assert self.configure("n1", to_xml(list(lines))).outcome == "committed"
        if xml:
            assert self.configure("n1", f"<configuration>{xml}</configuration>").outcome == "committed"
        self.run_until_idle()
        assert self.state("n1").dc == "n1"
        self.world.watch(self)

    def agent_begins(self, node, call):
        if call.operation == "notify":
            self.notified.append(node.name)
        elif call.operation != "monitor":
            self.calls.append(f"{call.operation} {call.resource_id} {node.name}")

    def run(self, seconds):
        self.world.run_for(seconds * 1000)

    def split(self, seconds=10):
        """Partition the nodes while no fencing succeeds."""
        self.break_switch(SwitchFault("fails"))
        self.cut("n1", "n2")
        self.run(seconds)

    def crash_resource(self, name, node):
        self.computer(node).agents.break_resource(name)
        self.run(6)

    def lose_and_confirm(self, node, at):
        self.power_off(node)
        assert self.ask(at, "stonithd", ConfirmFenced(request_id=self.request_id(), target=node), Fenced).ok
        self.run(5)

    def cib(self, node):
        return parse_own(self.query(node).xml.encode())

    def grant(self, is_granted, at):
        state = f'<tickets><ticket_state id="T" granted="{str(is_granted).lower()}"/></tickets>'
        write = Write(
            request_id=self.request_id(), operation="modify", scope="status", xml=f"<status>{state}</status>",
            allow_create=True,
        )  # fmt: skip
        assert self.write(at, write).outcome == "committed"
        self.run(5)


@pytest.mark.parametrize("layer", LAYERS)
@pytest.mark.parametrize("fencing", [SWITCH, NO_FENCING])
def test_each_half_keeps_and_restarts_only_its_own_resources(layer, fencing):
    pair = Pair(fencing, *service("a", "n1"), *service("b", "n2"), ground=layer)
    pair.split(40)
    assert pair.calls == []
    records = [read_survivor(pair.cib(node)) for node in ("n1", "n2")]
    assert [(each.started, each.promoted) for each in records] == [({"a"}, set()), ({"b"}, set())]
    assert pair.cib("n2").get("have-quorum") == "1"
    assert not has_quorum(pair.cib("n2"))
    pair.crash_resource("a", "n1")
    pair.crash_resource("b", "n2")
    assert pair.calls == ["stop a n1", "start a n1", "stop b n2", "start b n2"]
    pair.lose_and_confirm("n1", at="n2")
    assert pair.calls[4:] == ["start a n2"]
    assert has_quorum(pair.cib("n2"))
    assert pair.state("n2").waits == ()


@pytest.mark.heavy
@pytest.mark.parametrize("policy", ["demote", "freeze", "suicide"])
def test_the_policy_does_not_apply_and_a_healed_split_restarts_nothing(policy):
    pair = Pair(SWITCH, f"property no-quorum-policy={policy}", *service("a", "n2"), *database("n2"))
    pair.split()
    pair.heal()
    pair.run(10)
    assert pair.calls == []
    assert has_quorum(pair.cib("n1"))
    assert not pair.cib("n1").xpath("status/node_state[@peer-fence-result != '']")


@pytest.mark.heavy
@pytest.mark.parametrize("layer", LAYERS)
@pytest.mark.parametrize("agent_s", [8, 30])
def test_a_split_that_heals_before_a_slow_fencing_succeeds_ends_on_the_survivor(layer, agent_s):
    pair = Pair(SWITCH, *service("a", "n1"), *service("b", "n2"), ground=layer)
    pair.break_switch(SwitchFault("fails", "n1"))
    pair.break_switch(SwitchFault("slow", "n2", extra_ms=agent_s * 1000))
    pair.cut("n1", "n2")
    pair.run(5)
    pair.heal()
    assert pair.world.run_while(lambda: pair.node("n2").powered, 40_000)
    pair.behave()
    pair.power_off("n2")
    pair.run(10)
    assert pair.calls == ["start b n1"]


def test_a_resource_is_restarted_during_a_slow_fencing_also_if_its_first_start_fails():
    pair = Pair(SWITCH, "property start-failure-is-fatal=false", *service("a", "n1"))
    pair.break_switch(SwitchFault("slow", extra_ms=40_000))
    pair.power_off("n2")
    pair.run(3)
    pair.misbehave(Misbehaviour("fails", "a", "start", count=1))
    pair.crash_resource("a", "n1")
    assert pair.state("n1").is_fencing_peer
    assert pair.calls == ["stop a n1", "start a n1"] * 2


@pytest.mark.parametrize("fencing", [SWITCH, NO_FENCING])
def test_only_the_half_that_had_the_promoted_instance_promotes_again(fencing):
    pair = Pair(fencing, *database("n2"))
    pair.split()
    pair.crash_resource("db", "n1")
    assert (pair.calls, set(pair.notified)) == (["stop db n1", "start db n1"], {"n1"})
    pair.crash_resource("db", "n2")
    assert [call for call in pair.calls[2:] if "demote" not in call] == ["stop db n2", "start db n2", "promote db n2"]


@pytest.mark.heavy
@pytest.mark.parametrize(
    "constraint", ["order o theirs ours", "colocation c -inf: ours theirs", "order o dbs ours first-action=promote"]
)
def test_a_resource_of_the_peer_does_not_stop_one_that_depends_on_it_or_conflicts_with_it(constraint):
    pair = Pair(SWITCH, *service("ours", "n1"), *service("theirs", "n2"), *database("n2"), constraint)
    pair.split()
    assert pair.calls == []


def test_a_resource_that_was_stopped_at_the_split_is_not_started():
    rule = '<rule id="r" score="-INFINITY"><expression id="e" attribute="ready" operation="not_defined"/></rule>'
    xml = f'<constraints><rsc_location id="l" rsc="a">{rule}</rsc_location></constraints>'
    pair = Pair(SWITCH, *service("a", "n1", "meta requires=nothing"), xml=xml)
    pair.calls.clear()
    pair.split()
    for node in ("n1", "n2"):
        pair.ask(node, "attrd", UpdateAttribute(request_id=pair.request_id(), name="ready", value="1"), Updated)
    pair.run(5)
    assert pair.calls == []


def test_a_failed_stop_fences_the_survivor_only_after_its_peer():
    pair = Pair(SWITCH, *service("a", "n1"), *service("b", "n1"))
    pair.break_switch(SwitchFault("fails", "n2"))
    pair.power_off("n2")
    pair.run(5)
    pair.misbehave(Misbehaviour("fails", "a", "stop"))
    pair.crash_resource("a", "n1")
    assert pair.calls == ["stop a n1"]
    assert pair.places()["b"] == ["n1"]
    pair.lose_and_confirm("n2", at="n1")
    assert "b" not in pair.places()


@pytest.mark.heavy
@pytest.mark.parametrize("fencing", [SWITCH, NO_FENCING])
def test_a_survivor_can_shut_down(fencing):
    pair = Pair(fencing, *service("a", "n1"), *service("b", "n2"), *database("n1"), "order o dbs a", "order p a b")
    pair.split()
    pair.shut_down("n1")
    pair.run(10)
    assert sorted(pair.calls) == ["demote db n1", "stop a n1", "stop db n1"]
    assert not pair.node("n1").processes


@pytest.mark.heavy
def test_a_shutdown_waits_for_the_first_attempt_to_fence():
    pair = Pair(SWITCH, *service("a", "n1"), *service("b", "n2"))
    pair.break_switch(SwitchFault("slow", extra_ms=10_000))
    pair.cut("n1", "n2")
    pair.run(2)
    pair.shut_down("n1")
    pair.run(5)
    assert pair.calls == []
    pair.run(8)
    assert pair.calls == ["stop a n1"]
    assert not pair.node("n1").processes


@pytest.mark.parametrize("policy", ["stop", "fence"])
def test_a_lost_ticket_stops_resources(policy):
    xml = f'<constraints><rsc_ticket id="t" rsc="a" ticket="T" loss-policy="{policy}"/></constraints>'
    pair = Pair(SWITCH, *service("a", "n1"), xml=xml)
    pair.grant(True, at="n1")
    pair.break_switch(SwitchFault("fails", "n2"))
    pair.power_off("n2")
    pair.run(5)
    assert pair.places()["a"] == ["n1"]
    pair.grant(False, at="n1")
    assert "a" not in pair.places()


@pytest.mark.parametrize(
    ("lines", "options"),
    [
        ([DISK], {}),
        ([SWITCH, DISK, "fencing_topology n2: switch disk"], {}),
        ([SWITCH], {"weights": "n1:2"}),
        ([NO_FENCING], {"weights": "n1:2"}),
        ([NO_FENCING, "property stonith-watchdog-timeout=30s"], {}),
        ([NO_FENCING, *service("free", "n1", "meta requires=nothing")], {}),
    ],
)
def test_a_node_whose_peer_can_take_over_stops(lines, options):
    pair = Pair(*lines, *service("a", "n2"), **options)
    pair.split(20)
    assert "stop a n2" in pair.calls
    assert pair.cib("n2").get("have-quorum") == "0"


@pytest.mark.parametrize("fencing", [SWITCH, NO_FENCING])
def test_the_loser_of_a_tie_breaker_stops(fencing):
    pair = Pair(fencing, *service("a", "n2"), tie_breaker="register")
    pair.world.register.unreachable.add("n2")
    pair.split()
    assert pair.calls == ["stop a n2"]


@pytest.mark.heavy
def test_a_storage_fence_for_the_peer_alone_does_not_matter():
    pair = Pair(SWITCH, DISK, "fencing_topology n1: disk", "fencing_topology n2: switch", *service("a", "n2"))
    pair.split()
    assert pair.calls == []


@pytest.mark.heavy
def test_without_fencing_the_policy_ignore_takes_over_and_reports_quorum():
    pair = Pair(NO_FENCING, "property no-quorum-policy=ignore", *service("a", "n1"))
    pair.power_off("n1")
    pair.run(3)
    assert pair.calls == ["start a n2"]
    assert pair.cib("n2").get("have-quorum") == "1"
    assert not has_quorum(pair.cib("n2"))


@pytest.mark.heavy
@pytest.mark.parametrize("layer", LAYERS)
@pytest.mark.parametrize("fencing", [SWITCH, NO_FENCING])
def test_restarted_workers_of_a_survivor_stop_nothing(layer, fencing):
    pair = Pair(fencing, *service("a", "n2"), *service("b", "n1"), ground=layer)
    pair.split()
    for worker in list(pair.node("n2").processes):
        pair.kill("n2", worker)
        pair.run(3)
    assert pair.calls == []
    pair.crash_resource("a", "n2")
    assert pair.calls == ["stop a n2", "start a n2"]


@pytest.mark.heavy
@pytest.mark.parametrize("host", ["n1", "n2"])
def test_only_the_half_with_the_connection_restarts_a_resource_on_a_remote_node(host):
    connection = ["primitive r1 ocf:pacemaker:remote op monitor interval=1s", f"location r1-l r1 50: {host}"]
    pair = Pair(SWITCH, *connection, *service("a", "r1"), remote="r1")
    pair.split()
    assert pair.calls == []
    pair.crash_resource("a", "r1")
    assert pair.calls == ["stop a r1", "start a r1"]


@pytest.mark.heavy
@pytest.mark.parametrize("host", ["n1", "n2"])
def test_a_guest_and_its_resources_are_restarted_on_their_own_half(host):
    pair = Pair(SWITCH, *service("vm", host, "meta remote-node=g1"), *service("a", "g1"), guest=("g1", "vm"))
    pair.split()
    assert pair.calls == []
    pair.crash_resource("vm", host)
    pair.run(60)
    assert pair.calls == [f"stop vm {host}", f"start vm {host}", "start a g1"]


def seconds_until_off(pair, node):
    """Partition the nodes, and return the time from the detection of that until `node` is off."""
    pair.cut("n1", "n2")
    pair.world.run_while(lambda: not pair.state("n2").is_survivor, 100_000, poll_ms=100)
    began = pair.world.agenda.now_us
    assert pair.world.run_while(lambda: pair.node(node).powered, 100_000, poll_ms=100)
    return round((pair.world.agenda.now_us - began) / 1e6)


@pytest.mark.parametrize(("deadtime", "delay"), [("1", 10), ("15", 10)])
def test_the_node_that_was_not_the_dc_waits_for_ten_seconds(deadtime, delay):
    pair = Pair(SWITCH, *service("a", "n1"), deadtime=deadtime)
    pair.break_switch(SwitchFault("fails", "n2"))
    assert seconds_until_off(pair, "n1") == delay


@pytest.mark.heavy
def test_the_former_dc_leaves_out_the_random_delay():
    pair = Pair(f"{SWITCH} params pcmk_delay_base=3s pcmk_delay_max=50s", *service("a", "n1"), deadtime="15")
    assert seconds_until_off(pair, "n2") == 3


@pytest.mark.heavy
@pytest.mark.parametrize("delay", ["pcmk_delay_base=5s", "delay=5"])
def test_no_race_delay_is_added_where_the_fixed_delays_differ(delay):
    devices = [
        f"{SWITCH} params pcmk_host_list=n1",
        f"primitive other stonith:fence_switch params pcmk_host_list=n2 {delay}",
    ]
    pair = Pair(*devices, *service("a", "n1"), deadtime="15")
    pair.break_switch(SwitchFault("fails", "n2"))
    assert seconds_until_off(pair, "n1") == 0
