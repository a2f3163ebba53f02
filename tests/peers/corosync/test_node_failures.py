# SPDX-License-Identifier: GPL-2.0-or-later
"""Power loss, partitions and frozen hosts on the real corosync, with three nodes, two nodes and a quorum device.

Every test ends with all hosts in the cluster, no overlap in the resource's history, and every acknowledged write on
every host.
"""

import contextlib
import copy
import hashlib
import json
import random
import shutil
import signal

import pytest

from tests.bench.corosync_stack import OursOnCorosync
from tests.bench.lab_stack import await_toolsd
from tests.lab.hosts import SPINNING_CPU, Lab, now, wait_until
from tests.real.programs.lab_chaos import ACKNOWLEDGED, Judge, Rack
from tests.real.support.corosync_host import NEEDS_COROSYNC

pytestmark = NEEDS_COROSYNC
needs_qdevice = pytest.mark.skipif(
    not (shutil.which("corosync-qdevice") and shutil.which("corosync-qnetd")),
    reason="needs Debian's packages corosync-qdevice and corosync-qnetd",
)

RESOURCE = "service"
TOTEM = {"token": 2000, "token_coefficient": 0}
TIMEOUT_S = 120
DEVICE = """device {{
model: net
votes: 1
timeout: 5000
sync_timeout: 10000
net {{
host: {address}
tls: off
algorithm: ffsplit
}}
}}
"""


class WithDevice(OursOnCorosync):
    """Two nodes, whose quorum device uses the qnetd at `arbiter_address`."""

    arbiter_address = ""

    def install(self, host):
        super().install(host)
        path, device = "/etc/corosync/corosync.conf", DEVICE.format(address=self.arbiter_address)
        host.write(path, host.read(path).replace("two_node: 1\n", device))

    def start_corosync(self, host):
        super().start_corosync(host)
        host.run(f"taskset --all-tasks --cpu-list --pid {SPINNING_CPU} $(pidof -s corosync)")
        host.run("mkdir -p /run/corosync-qdevice && corosync-qdevice")


class Cluster:
    def __init__(self, network, stack):
        self.network = network
        """All hosts, with the one of qnetd."""
        self.stack = stack
        self.lab = stack.lab
        self.rack = Rack(stack.lab, stack)
        self.judge = Judge(self.rack, [RESOURCE])
        self.writes = 0
        self.fencing = True
        self.since = 0
        """When the current scenario began."""
        (self.lab.shared / ACKNOWLEDGED).touch()

    def start(self):
        self.stack.start_all()
        self.stack.wait_ready()
        self.stack.configure()
        self.lab["n1"].run("crm_attribute --type op_defaults --name timeout --update 5s")
        self.stack.put_resource(RESOURCE)
        self.stack.wait_idle()

    @contextlib.contextmanager
    def scenario(self, fencing):
        """Run a test's faults, and then repair them. A failure prints the hosts' logs."""
        if fencing != self.fencing:
            self.lab["n1"].run(["crm_attribute", "--name", "stonith-enabled", "--update", str(fencing).lower()])
            self.fencing = fencing
        self.since = now()
        try:
            try:
                yield self
            finally:
                self.repair()
        finally:
            self.stack.print_logs()

    def move_to(self, name):
        """Move the resource to a host, have every host acknowledge a write, and return the host."""
        host = self.lab[name]
        if self.lab.running(RESOURCE) != [name]:
            host.run(["crm_resource", "--move", "-r", RESOURCE, "--node", name])
            self.wait(lambda: self.lab.running(RESOURCE) == [name], f"the resource runs on {name}")
            host.run(["crm_resource", "--clear", "-r", RESOURCE])
        for each in self.lab:
            each.run(self.next_write())
        self.stack.wait_idle()
        return host

    def other_than(self, name):
        return next(host for host in self.lab if host.name != name)

    def next_write(self):
        self.writes += 1
        name = f"write-{self.writes}"
        return f"crm_attribute --type crm_config --name {name} --update 1 && echo {name} >> /lab/{ACKNOWLEDGED}"

    def try_writes(self, hosts):
        for host in hosts:
            host.spawn(["sh", "-c", self.next_write()])

    def delay_fencing(self, delays):
        self.lab["n1"].run(["crm_resource", "-r", "power", "--set-parameter", "pcmk_delay_base", "-v", delays])
        self.stack.wait_idle()

    def wait(self, condition, what):
        """Wait for a condition, and fail as soon as the resource runs twice."""
        return wait_until(lambda: self.judge.places() and condition(), TIMEOUT_S, every=0.1, what=what)

    def wait_for_failover(self, home):
        """Wait until the resource runs on another host, which then acknowledges a write."""
        (name,) = self.wait(lambda: set(self.lab.running(RESOURCE)) - {home.name}, f"the resource leaves {home}")
        self.lab[name].run(self.next_write())

    def wait_for_members(self, host, names):
        self.wait(lambda: self.stack.members(host) == set(names), f"{host} has the members {sorted(names)}")

    def repair(self):
        """End all faults, and check the guarantees."""
        self.network.heal()
        self.rack.mend()
        self.rack.switch_on()
        await_toolsd(list(self.lab))
        for host in self.lab:
            self.wait_for_members(host, self.lab.hosts)
        self.stack.wait_idle()
        assert len(self.lab.running(RESOURCE)) == 1
        assert self.judge.judge_history() >= 1
        assert self.judge.judge_writes() >= len(self.lab.hosts)

    def powered_off(self):
        return [name for at, name in self.rack.deaths if at > self.since]


@contextlib.contextmanager
def running(nodes, has_device=False, stack_class=OursOnCorosync):
    with Lab(nodes + has_device) as network:
        lab = copy.copy(network)
        lab.hosts = dict(list(network.hosts.items())[:nodes])
        stack = (WithDevice if has_device else stack_class)(lab, fencing="yes", totem=TOTEM)
        if has_device:
            arbiter = network[f"n{nodes + 1}"]
            arbiter.run(f"mkdir -p /run/corosync-qnetd && corosync-qnetd -s off -l {arbiter.address}")
            stack.arbiter_address = arbiter.address
        cluster = Cluster(network, stack)
        cluster.start()
        yield cluster


@pytest.fixture(scope="module")
def three_nodes():
    with running(3) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def with_device():
    with running(2, has_device=True) as cluster:
        yield cluster


@pytest.mark.parametrize("victim", ["dc", "other"])
def test_the_resource_of_a_host_that_loses_power_fails_over(three_nodes, victim):
    with three_nodes.scenario(fencing=True) as cluster:
        dc = cluster.stack.dc()
        home = cluster.move_to(dc if victim == "dc" else cluster.other_than(dc).name)
        home.power_off()
        cluster.try_writes(cluster.lab.on())
        cluster.wait_for_failover(home)
        assert set(cluster.powered_off()) == {home.name}
        assert "corosync" in cluster.lab.on()[0].run(["ha", "membership", "why", home.name]).stdout


def test_acknowledged_writes_survive_a_power_loss_of_all_hosts(three_nodes):
    with three_nodes.scenario(fencing=True) as cluster:
        cluster.move_to("n1")
        for host in cluster.lab:
            host.power_off()


@pytest.mark.parametrize("fencing", [True, False], ids=["fencing", "no-fencing"])
def test_the_majority_takes_over_from_a_partitioned_dc(three_nodes, fencing):
    with three_nodes.scenario(fencing=fencing) as cluster:
        home = cluster.move_to(cluster.stack.dc())
        cluster.network.partition([home.name])
        cluster.try_writes(cluster.lab)
        cluster.wait_for_failover(home)
        assert cluster.powered_off() == ([home.name] if fencing else [])


@pytest.mark.gate
def test_of_two_nodes_only_the_one_that_has_fenced_the_other_continues():
    """With `two_node`, corosync gives quorum to both halves until the delayed fence ends one."""
    with running(2) as cluster, cluster.scenario(fencing=True):
        home = cluster.move_to(cluster.stack.dc())
        survivor = cluster.other_than(home.name)
        cluster.delay_fencing(f"{home.name}:8s;{survivor.name}:40s")
        cluster.network.partition([home.name])
        cluster.try_writes(cluster.lab)
        for host in cluster.lab:
            cluster.wait(lambda host=host: corosync_is_quorate_alone(host), f"corosync gives {host} quorum")
        cluster.try_writes(cluster.lab)
        cluster.wait_for_failover(home)
        assert cluster.powered_off() == [home.name]


def corosync_is_quorate_alone(host):
    status = host.run("corosync-quorumtool -s", check=False).stdout.split()
    return status[status.index("Nodes:") + 1] == "1" and status[status.index("Quorate:") + 1] == "Yes"


@needs_qdevice
@pytest.mark.parametrize("fencing", [True, False], ids=["fencing", "no-fencing"])
def test_the_node_that_reaches_qnetd_takes_over_from_an_isolated_one(with_device, fencing):
    """The isolated node learns seconds after the other one that it has no quorum."""
    with with_device.scenario(fencing=fencing) as cluster:
        home = cluster.move_to(cluster.stack.dc())
        cluster.network.partition([home.name])
        cluster.try_writes(cluster.lab)
        cluster.wait_for_failover(home)
        assert cluster.powered_off() == ([home.name] if fencing else [])


@needs_qdevice
def test_the_survivor_takes_over_if_its_ccm_restarts_before_qnetd_has_decided(with_device):
    with with_device.scenario(fencing=True) as cluster:
        home = cluster.move_to("n2")
        survivor = cluster.other_than(home.name)

        def doubts():
            with survivor.open(cluster.stack.log) as log:
                return log.read().count("is in doubt")

        before = doubts()
        cluster.network.partition([home.name])
        cluster.wait(lambda: doubts() > before, "the survivor doubts its view")
        (ccm,) = survivor.processes(f"ha-ccm {survivor.name}")
        ccm.signal(signal.SIGKILL)
        cluster.wait_for_failover(home)
        assert cluster.powered_off() == [home.name]


@needs_qdevice
def test_the_status_and_a_rehearsal_name_a_node_without_the_devices_vote(with_device):
    def reasons():
        status = json.loads(n1.run("ha status --output-as json").stdout)
        return {each["id"]: each["text"] for each in status["problems"] if each["code"] == "no-device-vote"}

    def fails_for_the_vote():
        rehearsal = n1.run("ha rehearse", check=False)
        return rehearsal.returncode == 1 and "the quorum device does not vote for n2" in rehearsal.stdout

    n1, n2 = with_device.lab["n1"], with_device.lab["n2"]
    wait_until(lambda: not reasons(), TIMEOUT_S, every=1, what="both nodes have the vote")
    n2.run("kill $(cat /run/corosync-qdevice/corosync-qdevice.pid)")
    try:
        wait_until(reasons, TIMEOUT_S, every=1, what="the status reports the vote")
        assert "corosync-qdevice does not run there" in reasons()["no-device-vote:n2"]
        wait_until(fails_for_the_vote, TIMEOUT_S, every=1, what="the rehearsal fails")
    finally:
        wait_until(lambda: not n2.run("corosync-qdevice", check=False).returncode, TIMEOUT_S, what="it starts again")
    wait_until(lambda: not reasons(), TIMEOUT_S, every=1, what="the warning ends")
    assert "does not vote" not in n1.run("ha rehearse", check=False).stdout


@needs_qdevice
@pytest.mark.parametrize("fencing", [True, False], ids=["fencing", "no-fencing"])
def test_the_choice_of_qnetd_decides_a_split_in_which_both_nodes_reach_it(with_device, fencing):
    """qnetd prefers the lowest node id."""
    with with_device.scenario(fencing=fencing) as cluster:
        home = cluster.move_to("n2")
        cluster.network.cut(["n1"], ["n2"])
        cluster.network.cut(["n2"], ["n1"])
        cluster.try_writes(cluster.lab)
        cluster.wait_for_failover(home)
        assert cluster.powered_off() == (["n2"] if fencing else [])


def test_a_thawed_dc_starts_nothing_and_loses_no_write(three_nodes):
    """After the thaw, its corosync claims quorum with all nodes for a while."""
    with three_nodes.scenario(fencing=False) as cluster:
        dc = cluster.lab[cluster.stack.dc()]
        home = cluster.move_to(cluster.other_than(dc.name).name)
        since = now()
        cluster.rack.freeze(dc)
        cluster.wait_for_members(home, set(cluster.lab.hosts) - {dc.name})
        home.run(cluster.next_write())
        cluster.rack.mend()
        cluster.try_writes([dc, dc, home])
        cluster.repair()
        assert cluster.lab.events(since) == []


def test_the_resource_of_a_frozen_host_moves_only_after_its_fence(three_nodes):
    with three_nodes.scenario(fencing=True) as cluster:
        home = cluster.move_to(cluster.stack.dc())
        cluster.rack.freeze(home)
        cluster.wait_for_failover(home)
        assert cluster.powered_off() == [home.name]


def test_a_cib_of_5_mb_reaches_all_members_and_a_host_that_returns(three_nodes):
    chance = random.Random(1)
    pairs = "".join(f'<nvpair id="p{i}" name="p{i}" value="{chance.randbytes(500).hex()}"/>' for i in range(5_000))
    section = f'<rsc_defaults><meta_attributes id="bulk">{pairs}</meta_attributes></rsc_defaults>'
    with three_nodes.scenario(fencing=True) as cluster:
        cluster.move_to("n1")
        since = now()
        cluster.lab["n3"].power_off()
        cluster.wait_for_members(cluster.lab["n1"], ["n1", "n2"])
        write = ["cibadmin", "--modify", "--allow-create", "--scope", "rsc_defaults", "--xml-pipe"]
        cluster.lab["n2"].run(write, input=section, timeout=TIMEOUT_S)
        cluster.repair()
        copies = [host.run("cibadmin --query --local --scope rsc_defaults").stdout for host in cluster.lab]
        assert len(copies[0]) > 5_000_000
        assert len({hashlib.sha256(text.encode()).digest() for text in copies}) == 1
        assert (set(cluster.powered_off()), cluster.lab.events(since)) == ({"n3"}, [])
