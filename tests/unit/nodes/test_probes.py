# SPDX-License-Identifier: GPL-2.0-or-later
"""The probes of the port's test, with real sockets on the loopback interface."""

import errno
import os
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from ha.admin.nodes import probes
from ha.admin.nodes.requests import Passage, Route
from ha.admin.setup.plan import Address

LONG_S, SHORT_S = 60, 0.3
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="a raw socket needs root")


def bound(host):
    owner = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM)
    try:
        owner.bind((host, 0))
    except OSError as error:
        owner.close()
        pytest.skip(f"{host}: {error.strerror}")
    return owner


def address_of(owner):
    return Address(*owner.getsockname()[:2])


def free_address(host):
    with bound(host) as owner:
        return address_of(owner)


def exchange(routes_of_each, wait_s, may_bind=True):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(lambda routes: probes.exchange(routes, wait_s, may_bind=may_bind), routes_of_each))


@pytest.fixture
def without_raw_sockets(monkeypatch):
    class Unprivileged(socket.socket):
        def __init__(self, family, kind, protocol=0):
            if kind == socket.SOCK_RAW:
                raise PermissionError(errno.EPERM, "Operation not permitted")
            super().__init__(family, kind, protocol)

    monkeypatch.setattr(socket, "socket", Unprivileged)


@needs_root
@pytest.mark.parametrize("hosts", [("127.0.0.1", "127.0.0.2"), ("::1", "::1")], ids=["IPv4", "IPv6"])
def test_a_port_in_use_is_tested_and_its_owner_gets_only_empty_packets_from_another_port(hosts):
    with bound(hosts[0]) as owner:
        used, free = address_of(owner), free_address(hosts[1])
        assert exchange([[Route(used, free)], [Route(free, used)]], LONG_S) == [[Passage(True)]] * 2
        data, source = owner.recvfrom(100)
        assert data == b"" and source[1] != free.port


@needs_root
def test_a_probe_counts_only_for_its_sender_and_its_port():
    first, second, third = (free_address(f"127.0.0.{number}") for number in (1, 2, 3))
    elsewhere = Address(first.host, first.port ^ 1)
    routes = [[Route(first, second), Route(first, third)], [Route(second, first)], [Route(third, elsewhere)]]
    assert [each.has_arrived for each in exchange(routes, 2)[0]] == [True, False]


def test_without_raw_sockets_a_free_port_is_tested(without_raw_sockets):
    first, second = free_address("127.0.0.1"), free_address("127.0.0.2")
    assert exchange([[Route(first, second)], [Route(second, first)]], LONG_S) == [[Passage(True)]] * 2


def test_without_raw_sockets_the_port_of_a_running_node_is_left_alone(without_raw_sockets):
    route = Route(free_address("127.0.0.1"), free_address("127.0.0.2"))
    (passage,) = probes.exchange([route], SHORT_S, may_bind=False)
    assert passage == Passage(False, obstacle="127.0.0.1: Operation not permitted")
