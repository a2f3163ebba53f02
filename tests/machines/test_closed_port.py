# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster init --all` and `add-node` say what is wrong: a closed port, a link that is down, swapped addresses."""

import json
import re

import pytest

from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.machines.cases import LAYERS
from tests.machines.cluster import CABLE_NET, LAYER_OPTIONS, TIMEOUT_S, booted

PORTS = {"heartbeat": 694, "corosync": 5405}
FIREWALL = """nft -f - <<END
table inet lab {
    chain entry {
        type filter hook input priority 0; policy drop;
        %s
        meta l4proto != udp accept
    }
}
END"""
STATELESS, STATEFUL = FIREWALL % "", FIREWALL % "ct state established accept"
"""The second admits the other nodes' packets as replies to the node's own, so a cluster works behind it by luck."""
COMPLAINTS = "{ cat /var/log/heartbeat/ha-log; journalctl -u corosync; } | grep -Ei 'bad packet|reject|decrypt|short'"


def machines(count):
    return booted(images.with_product(images.with_packages(images.corosync(), "nftables")), count)


def type_the_remedy(cluster, output):
    """Run the one command that the output names on the node that it names, and return both."""
    ((node, command),) = set(re.findall(r"Run this on (\w+)[^:]*: (.*)", output))
    cluster.run(node, command)
    return node, command


@pytest.mark.parametrize("layer", LAYERS)
def test_the_named_command_opens_the_port_and_the_same_call_then_succeeds(layer):
    port = PORTS[layer]
    opening = f"nft insert rule inet lab entry udp dport {port} accept"
    with machines(3) as cluster:
        for too_early in ("ha status", "ha cluster start"):
            assert "To create one, see: ha cluster init --help" in cluster.run("n1", f"! {too_early}")
        cluster["n1"].write("/root/first.yaml", "options: {stonith-enabled: false}")
        init = f"ha cluster init lab --all {LAYER_OPTIONS[layer]} --cib first.yaml"
        init += " --node n1=192.0.2.1 --node n2=192.0.2.2"
        cluster.run("n2", STATELESS)
        output = cluster.run("n1", f"{init} --timeout 15s; [ $? = 124 ]")
        before, _, after = output.partition("\nstarting n1, n2\n")
        closed = f"no packet from n1 reaches UDP port {port} of n2 at 192.0.2.2"
        assert f"warning: {closed}" in before
        assert f"Heartbeat runs on n1, n2, but the nodes do not all see each other:\n{closed}" in after
        assert type_the_remedy(cluster, output) == ("n2", opening)
        output = cluster.run("n1", init)
        assert "warning" not in output and "cluster lab runs on n1, n2, with quorum" in output

        # A node that cannot join keeps its vote, until the named command takes that back.
        add = "ha cluster add-node n3=192.0.2.3"
        cluster.run("n3", STATELESS)
        output = cluster.run("n1", f"{add} --timeout 10s; [ $? = 124 ]")
        assert output.startswith(f"checking the cluster and n3\ntesting UDP port {port} between n1, n2, n3\n")
        assert "\nn3: the settings and keys are installed\n" in output
        assert "n3 counts for quorum, so until it joins, the loss of another node may stop all resources" in output
        (undo,) = re.findall("To take its vote back, run: (.*)", output)
        cluster.run("n1", f"{undo} --yes")
        listed = json.loads(cluster.run("n1", "ha node list --output-as json"))
        assert [each["name"] for each in listed["nodes"]] == ["n1", "n2"] and listed["quorum"]
        assert type_the_remedy(cluster, output) == ("n3", opening)

        # The port of n1 is in use, and n2 would reach it by luck.
        cluster.run("n1", STATEFUL)
        answer = json.loads(cluster.run("n1", f"{add} --dry-run --output-as json 2>/dev/null"))
        (warning,) = answer["warnings"]
        assert warning.startswith(f"no packet from n3 reaches UDP port {port} of n1 at 192.0.2.1")
        assert answer["messages"] == ["n3 would join in standby, be drilled, and then run resources."]
        assert type_the_remedy(cluster, warning) == ("n1", opening)
        output = cluster.run("n1", add)
        assert output.startswith(f"checking the cluster and n3\ntesting UDP port {port} between n1, n2, n3\n")
        assert "n3 is a node of the cluster, and may run resources" in output
        assert cluster.run_on_all(f"{COMPLAINTS}; true", ["n1"]) == [""]


def test_swapped_addresses_are_named_at_once_and_in_the_status():
    with machines(3) as cluster:
        nodes = "--node n1=192.0.2.1 --node n2=192.0.2.3 --node n3=192.0.2.2"
        output = cluster.run("n1", f"ha cluster init lab --all {LAYER_OPTIONS['heartbeat']} {nodes}")
        swapped = "the machine of node n2 is called n3.example.org, like the node n3"
        assert swapped in output.partition("\nwrote ")[0]
        cluster.run("n3", "ha config check; true")
        wait_until(lambda: swapped in " ".join(cluster.problems("n1")), TIMEOUT_S, what="the warning in the status")

        assert "run `ha cluster destroy` on every node" in output
        for name in ("n2", "n3", "n1"):
            cluster.run(name, "ha cluster destroy --yes")
        nodes = "--node n1=192.0.2.1 --node n2=192.0.2.2 --node n3=192.0.2.3"
        assert "warning" not in cluster.run("n1", f"ha cluster init lab --all {LAYER_OPTIONS['heartbeat']} {nodes}")


def test_a_second_link_that_is_down_is_only_a_warning():
    with machines(2) as cluster:
        cluster.add_cable()
        cluster.run("n2", f"ip link set eth1 down && {STATEFUL}")
        nodes = " ".join(f"--node n{number}=192.0.2.{number},{CABLE_NET}.{number}" for number in (1, 2))
        output = cluster.run("n1", f"ha cluster init lab --all {LAYER_OPTIONS['heartbeat']} {nodes}")
        closed, down = re.findall("warning: (.*)", output)
        assert closed.startswith("no packet from n1 reaches UDP port 694 of n2 at 192.0.2.2")
        assert down.startswith(f"the network has no way between n1 and n2 at {CABLE_NET}.2, so that link is down")
        assert "cluster lab runs on n1, n2, with quorum" in output
