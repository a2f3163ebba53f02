# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster grows from one node to three and shrinks again, under a client, and without root's ssh login.

The machine n4 comes to replace n3. The machine n5 is the quorum device.
"""

import contextlib
import json
import shutil
from xml.etree import ElementTree

import pytest

from tests.documents import REPOSITORY, blocks
from tests.lab.hosts import now, wait_until
from tests.lab.machines import images
from tests.lab.machines.late_workers import delay_worker
from tests.lab.machines.machine import NET
from tests.machines import page
from tests.machines.cases import LAYERS
from tests.machines.cluster import COROSYNC_CONF, LAYER_OPTIONS, SYSTEMCTL, TIMEOUT_S, TOKEN_ROUNDS, booted
from tests.machines.logins import forbid_root_login

READY = "The cluster is ready"
NSSDB = "/etc/corosync/qdevice/net/nssdb"
QNETD_NSSDB = "/etc/corosync/qnetd/nssdb"
REJECTED = f"(bad packet|Packet rejected|Unable to decrypt).* {NET}.3\\b"
NEW_ADDRESS = f"{NET}.44"
QDEVICE_DROP_IN = "/etc/systemd/system/corosync-qdevice.service.d/late.conf"
LATE_QDEVICE = """
echo >>/root/qdevice-starts
if [ "$(wc -l </root/qdevice-starts)" = 2 ]; then
    until crm_mon -1 | grep -q 'Online:.* n3'; do sleep 0.5; done
    sleep 2
fi
exec corosync-qdevice -f
"""


def assert_ready(output):
    assert READY in output, output  # the gate's summary quotes the last lines, which name the problems


class Story:
    def __init__(self, cluster, client):
        self.cluster, self.client = cluster, client
        self.machine_of = {"n1": "n1"}
        self.disturbances = []

    def run(self, command, node="n1"):
        return self.cluster.run(self.machine_of[node], command, 3 * TIMEOUT_S)

    def settle(self, without=()):
        def online():
            status = self.cluster["n1"].run("crm_mon --output-as xml", check=False).stdout or "<none/>"
            nodes = [each.attrib for each in ElementTree.fromstring(status).iterfind("nodes/node")]
            is_clean = all(each["unclean"] == each["pending"] == "false" for each in nodes)
            return is_clean and {each["name"] for each in nodes if each["online"] == "true"}

        wait_until(lambda: online() == self.machine_of.keys() - set(without), TIMEOUT_S, every=0.3, what="the nodes")
        self.run("crm_resource --wait")

    @contextlib.contextmanager
    def moving(self):
        """Allow one gap, and the stop of the page's server."""
        self.cluster.witness.check_stops()
        began, server = now(), self.client.await_page()
        yield server
        assert self.client.await_page() != server
        self.disturbances.append((began, now()))
        self.cluster.witness.check_stops(allowed_on=[server])

    def serve_from(self, node):
        if self.client.await_page() != self.machine_of[node]:
            with self.moving():
                self.run(f"ha resource move web {node}")

    def add(self, node, *, is_fenced=True):
        self.cluster.to_be_fenced += [node] * is_fenced
        option = "--yes" if is_fenced else "--no-fence-test"
        output = self.run(f"ha cluster add-node {node}={self.cluster[node].address} {option}")
        self.machine_of[node] = node
        assert (f"the fencing has rebooted {node}" in output) == is_fenced
        assert_ready(output)

    def lose(self, node):
        """Cut the power of a node that serves the page. Its machine stays off."""
        self.serve_from(node)
        self.cluster.switch.boots_machines = False
        with self.moving():
            self.cluster.to_be_fenced.append(node)
            self.cluster[node].power_off()
            self.settle(without=[node])
        self.cluster.switch.boots_machines = True

    def point_device(self, node):
        """Make the fence device switch the machine n4 for this node."""
        outlets = {name: name[1] for name in self.machine_of} | {node: "4"}
        self.cluster.witness.check_stops()
        self.run(f"ha resource set power 'pcmk_host_map={';'.join(map(':'.join, outlets.items()))}'")
        self.cluster.witness.check_stops(allowed_on=self.machine_of.values())

    def cut_power_of_server(self):
        with self.moving() as server:
            self.cluster.cut_power(server)
        self.settle()

    def check_gaps(self):
        """Assert that the page was away only once for each move or failover. A busy machine may lose one request."""
        gaps = [gap.ended for gap in self.client.gaps() if gap.ended > gap.began]
        counts = [sum(began <= at <= ended for at in gaps) for began, ended in self.disturbances]
        assert max(counts) == 1 and sum(counts) == len(gaps)

    def point(self, node, address):
        """Let the node's name lead to this address."""
        hosts = f"sed '/\\b{node}$/d' /etc/hosts >/tmp/hosts && echo {address} {node} | cat - /tmp/hosts >/etc/hosts"
        self.cluster.run_on_all(hosts, [name for name in self.machine_of.values() if self.cluster[name].is_on])


def create_one_node(cluster, layer):
    cluster.run("n1", f"ha cluster init lab --all {LAYER_OPTIONS[layer]} --node n1={cluster['n1'].address}")
    if layer == "corosync":
        rounds = f"sed -i '/^totem /a seqno_unchanged_const: {TOKEN_ROUNDS}' {COROSYNC_CONF}"
        cluster.run("n1", f"{rounds} && corosync-cfgtool -R")
    cluster["n1"].write("/root/password", "secret", 0o600)
    cluster["n1"].write("/root/cluster.yaml", page.CONFIGURATION.replace('"secret"', "{file: /root/password}"))
    cluster.run("n1", "ha apply cluster.yaml")


def add_tie_breaker(story):
    story.run("install -d -o hacluster /lab/arbiter && touch /lab/arbiter/tie-breaker")
    for node in story.machine_of:
        story.run("echo tie_breaker lease /lab/arbiter >>/etc/ha.d/ha.cf && systemctl reload heartbeat", node)


def add_quorum_device(story):
    """Take the steps of docs/howto/corosync.md."""
    cluster = story.cluster

    def copy(source, path, target):
        shutil.copy(cluster[source].path(path), cluster[target].path("/root"))

    copy("n5", f"{QNETD_NSSDB}/qnetd-cacert.crt", "n1")
    story.run("corosync-qdevice-net-certutil -i -c qnetd-cacert.crt && corosync-qdevice-net-certutil -r -n lab")
    copy("n1", f"{NSSDB}/qdevice-net-node.crq", "n5")
    cluster.run("n5", "corosync-qnetd-certutil -s -c qdevice-net-node.crq -n lab")
    copy("n5", f"{QNETD_NSSDB}/cluster-lab.crt", "n1")
    story.run("corosync-qdevice-net-certutil -M -c cluster-lab.crt")
    shutil.copytree(cluster["n1"].path(NSSDB), cluster["n2"].path(NSSDB))
    (section,) = (each.text for each in blocks(REPOSITORY / "docs/howto/corosync.md") if "model: net" in each.text)
    for node in story.machine_of:
        device = section.replace("192.0.2.20", cluster["n5"].address)
        cluster[node].write(COROSYNC_CONF, cluster[node].read(COROSYNC_CONF).replace("two_node: 1", device))
    story.run("corosync-cfgtool -R")
    cluster.run_on_all(f"{SYSTEMCTL} enable --now corosync-qdevice", story.machine_of)
    story.run("until corosync-quorumtool | grep -q 'Total votes: *3'; do sleep 0.2; done")


def delay_the_vote_after_the_fencing(machine):
    """Let the machine's second corosync-qdevice connect only after the standby of n3 has ended.

    After a quick reboot, corosync-qnetd rejects a node until its former connection times out, which can be as late.
    """
    machine.write("/root/late-qdevice", LATE_QDEVICE)
    machine.write(QDEVICE_DROP_IN, "[Service]\nType=simple\nExecStart=\nExecStart=/bin/sh /root/late-qdevice\n")
    machine.run("systemctl daemon-reload")


def replace(story, node):
    """Put the machine n4 in the place of this lost node."""
    story.point_device(node)
    story.cluster.to_be_fenced.append("n4")
    output = story.run(f"ha cluster replace-node {node}={story.cluster['n4'].address} --yes")
    assert f"the fencing has rebooted {node}" in output
    assert_ready(output)
    story.machine_of[node] = "n4"
    story.point(node, story.cluster["n4"].address)


def let_the_device_boot_the_former_n3(story):
    """Replace n3 while the fence device points at its former machine. Each node's attempt to fence reboots that."""
    cluster, boots = story.cluster, story.cluster["n3"].boots
    cluster.witness.unfenceable.add("n3")
    output = story.run(f"! ha cluster replace-node n3={cluster['n4'].address} --yes")
    assert "n3 is not ready, and stays in standby" in output and "this machine" in output
    story.machine_of["n3"] = "n4"
    cluster.to_be_fenced += ["n3"] * (cluster["n3"].boots - boots)
    cluster["n3"].await_boot(after=boots)
    logs = "{ cat /var/log/heartbeat/ha-log; journalctl -u corosync; }"
    story.run(f"until {logs} | grep -E '{REJECTED}'; do sleep 1; done")
    assert "n1" not in cluster.run("n3", "systemctl is-active heartbeat && { crm_node --partition || true; }")
    cluster["n3"].power_off()
    story.point("n3", cluster["n4"].address)


def change_address_of_n3(story):
    story.serve_from("n3")
    story.run(f"sysctl -q net.ipv4.conf.eth0.promote_secondaries=1; ip address add {NEW_ADDRESS}/24 dev eth0", "n3")
    with story.moving():
        assert_ready(story.run(f"ha cluster replace-node n3={NEW_ADDRESS} --yes"))
    story.run(f"ip address delete {story.cluster['n4'].address}/24 dev eth0", "n3")
    story.point("n3", NEW_ADDRESS)
    story.serve_from("n3")


def logins_on(story, node):
    """Count sshd's logins in the whole journal. A late journald files them under the session's unit, not under ssh."""
    return int(story.run("journalctl --sync; journalctl | grep 'sshd.*: Accepted' | wc -l", node))


def remove(story, node):
    logins = logins_on(story, node)
    with story.moving():
        output = story.run(f"ha cluster remove-node {node} --yes")
    assert logins_on(story, node) == logins + 1
    machine = story.cluster[story.machine_of.pop(node)]
    assert not machine.path("/etc/ha.d/ha.cf").exists() and not machine.processes("ha-*")
    listed = json.loads(story.run("ha node list --output-as json"))
    assert [each["name"] for each in listed["nodes"]] == list(story.machine_of) and listed["quorum"]
    return output


@contextlib.contextmanager
def story_from_one_node(layer):
    image = images.with_product(images.quorum_device() if layer == "corosync" else images.debian())
    with booted(image, 5 if layer == "corosync" else 4) as cluster:
        forbid_root_login(cluster.machines, without_setting=("n2", "n3", "n4"))
        for name in ("n1", "n2", "n3", "n4"):
            page.install(cluster[name])
        create_one_node(cluster, layer)
        with page.fetching(cluster) as client:
            story = Story(cluster, client)
            yield story
        story.check_gaps()


@pytest.mark.parametrize(
    ("layer", "is_extended"),
    [
        pytest.param("corosync", False, id="corosync-plain"),
        *(pytest.param(layer, True, id=f"{layer}-extended") for layer in LAYERS),
    ],
)
def test_a_cluster_grows_has_a_node_replaced_and_readdressed_and_shrinks(layer, is_extended):
    with story_from_one_node(layer) as story:
        story.add("n2")
        if is_extended:
            story.cut_power_of_server()
        (add_quorum_device if layer == "corosync" else add_tie_breaker)(story)
        story.add("n3", is_fenced=is_extended)
        story.lose("n3")
        if is_extended:
            let_the_device_boot_the_former_n3(story)
        else:
            delay_the_vote_after_the_fencing(story.cluster["n4"])
        replace(story, "n3")
        change_address_of_n3(story)
        assert_ready(remove(story, "n3"))
        story.cut_power_of_server()
        if is_extended:
            story.serve_from("n2")
            remove(story, "n2")


@pytest.mark.gate
def test_one_node_on_the_built_in_layer_gets_a_partner_that_is_lost_replaced_and_removed():
    with story_from_one_node("heartbeat") as story:
        # The DC's wait for joins ends before it has loaded the CIB, and n2 joins later still.
        delay_worker(story.cluster["n2"], "cib", 2)
        delay_worker(story.cluster["n2"], "lrm", 4)
        story.add("n2", is_fenced=False)
        assert story.cluster.switch.fenced == [], "a node that joins slowly is not fenced"
        story.lose("n2")
        replace(story, "n2")
        story.serve_from("n2")
        remove(story, "n2")
        assert story.cluster.switch.fenced == ["n2", "n4"]


@pytest.mark.parametrize("layer", LAYERS)
def test_three_nodes_become_a_pair_without_an_arbiter_whose_lost_node_is_replaced_in_several_runs(layer):
    with page.serving(layer, spare=1) as cluster, page.fetching(cluster) as client:
        story = Story(cluster, client)
        story.machine_of = {name: name for name in cluster.nodes}
        story.serve_from("n3")
        assert_ready(remove(story, "n3"))
        story.lose("n2")
        story.point("n2", cluster["n4"].address)
        story.point_device("n2")
        command = f"ha cluster replace-node n2={cluster['n4'].address} --yes"
        for line in ("have new keys", "expect n2", "are installed"):
            story.run(
                f"rm -f out; {command} >out & until grep -q '{line}' out; do sleep 0.1; done; sleep 0.5; kill -9 $!"
            )
        cluster.to_be_fenced.append("n4")
        assert_ready(story.run(command))
        story.machine_of["n2"] = "n4"
        story.cut_power_of_server()
        story.check_gaps()
