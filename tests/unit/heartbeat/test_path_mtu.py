# SPDX-License-Identifier: GPL-2.0-or-later
"""Full packets cross a router whose next link has a small MTU, in network namespaces of the test's own."""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest

ISOLATED = ["unshare", "--net", "--mount", "--propagation", "private"]
FULL_PACKET_BYTES = 1375

# The outer namespace is the router. Its link to the receiver stands for a tunnel.
NETWORK = """
mount -t tmpfs tmpfs /run
echo 1 > /proc/sys/net/ipv4/ip_forward
echo 0 > /proc/sys/net/ipv4/conf/all/rp_filter
echo 0 > /proc/sys/net/ipv4/conf/default/rp_filter
echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
attach() {
    ip netns add $1
    ip netns exec $1 sh -c 'echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad'
    ip link add $1 mtu $3 type veth peer name eth0 mtu $3 netns $1
    ip addr add 10.0.$2.1/24 dev $1
    ip addr add fd00:$2::1/64 dev $1
    ip link set $1 up
    ip -n $1 addr add 10.0.$2.2/24 dev eth0
    ip -n $1 addr add fd00:$2::2/64 dev eth0
    ip -n $1 link set eth0 up
    ip -n $1 route add default via 10.0.$2.1
    ip -n $1 route add default via fd00:$2::1
}
attach sender 1 1500
attach receiver 2 1300
"""
DROP_ICMP = "ip route add blackhole 10.0.1.2/32\n"
EXCHANGE = 'ip netns exec receiver "$0" -c "$1" "$2" | ip netns exec sender "$0" -c "$3" "$4" "$5" "$6"'

RECEIVER = """
import socket, sys
with socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM) as udp:
    udp.bind((sys.argv[1], 694))
    udp.settimeout(5)
    print("ready", flush=True)
    print(len(udp.recv(65536)))
"""
# Repeats the packet, as the heartbeat worker does, until the receiver has printed its length.
SENDER = """
import os, select, sys
from ha.heartbeat.io.udp import MEDIA
from ha.heartbeat.model.medium import Medium
line = Medium(sys.argv[1], "eth0", sys.argv[2], port=694, bind_port=694)
medium = MEDIA[line.kind]([line])
assert os.read(0, len("ready\\n")) == b"ready\\n"
while not select.select([0], [], [], 0.05)[0]:
    medium.send(line.peer, bytes(int(sys.argv[3])))
print(sys.stdin.read())
"""


def can_make_a_network() -> bool:
    if shutil.which("unshare") is None or shutil.which("ip") is None:
        return False
    return subprocess.run([*ISOLATED, "sh", "-ec", NETWORK], capture_output=True, check=False).returncode == 0


@pytest.mark.parametrize(
    ("kind", "address", "fault"),
    [("ucast", "10.0.2.2", ""), ("ucast", "10.0.2.2", DROP_ICMP), ("ucast6", "fd00:2::2", "")],
    ids=["IPv4", "IPv4 without ICMP", "IPv6"],
)
def test_a_full_packet_crosses_a_link_with_a_small_mtu(kind: str, address: str, fault: str) -> None:
    if not can_make_a_network():
        pytest.skip("needs ip, unshare, IPv6 and the privilege to make network namespaces")
    arguments = [sys.executable, RECEIVER, address, SENDER, kind, address, str(FULL_PACKET_BYTES)]
    done = subprocess.run(
        [*ISOLATED, "sh", "-ec", NETWORK + fault + EXCHANGE, *arguments],
        capture_output=True, text=True, check=False, timeout=60,
    )  # fmt: skip
    assert done.stdout.strip() == str(FULL_PACKET_BYTES), done.stderr
