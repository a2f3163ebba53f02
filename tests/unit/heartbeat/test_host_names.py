# SPDX-License-Identifier: GPL-2.0-or-later
"""Host names in ha.cf, with a stand-in for the resolver."""

import socket
import threading

import pytest

from ha.heartbeat.daemon import _of_this_node
from ha.heartbeat.io import host_names
from ha.heartbeat.model.ha_cf import HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.root import Root

HA_CF = parse("node a b\nucast eth0 A\nucast eth0 b.example:700\nucast6 eth1 b.example\nping gw\n", "f")
KNOWN = {("a", 4): "127.0.1.1", ("b.example", 4): "127.0.0.2", ("b.example", 6): "::1", ("gw", 4): "127.0.0.254"}


class Resolver:
    def __init__(self):
        self.known = dict(KNOWN)
        self.is_up = threading.Event()
        self.is_up.set()

    def __call__(self, name, port, family, kind):
        self.is_up.wait()
        address = self.known.get((name.decode(), 6 if family == socket.AF_INET6 else 4))
        if address is None:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return [(family, kind, 0, "", (address, 0))]

    def finish(self):
        self.is_up.set()
        for thread in threading.enumerate():
            if thread.name == "host-names":
                thread.join()


@pytest.fixture
def resolver(monkeypatch):
    monkeypatch.setattr(socket, "getaddrinfo", found := Resolver())
    yield found
    found.finish()


@pytest.fixture
def root(tmp_path):
    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True)
    return root


def test_names_become_addresses_and_a_ping_node_keeps_its_name(root, resolver):
    ha_cf = host_names.with_addresses(HA_CF, host_names.resolve(root, HA_CF))
    assert [medium.peer for medium in ha_cf.media] == ["127.0.1.1:694", "127.0.0.2:700", "[::1]:694"]
    assert [(node.name, node.addresses) for node in ha_cf.ping] == [("gw", ("127.0.0.254",))]


def test_the_own_name_and_a_second_name_of_one_host_are_dropped():
    written = parse("node a b\nbindaddr 192.0.2.1\nucast eth0 a\nucast eth0 b\nucast eth0 192.0.2.2\n", "f")
    ha_cf = _of_this_node(written, {("a", 4): "127.0.1.1", ("b", 4): "192.0.2.2"}, "a")
    assert [medium.peer for medium in ha_cf.media] == ["192.0.2.2:694"]


def test_an_unknown_name_is_an_error(root, resolver):
    del resolver.known["gw", 4]
    with pytest.raises(HaCfError, match=r"IPv4 address for host gw \(Name or service not known\)"):
        host_names.resolve(root, HA_CF)


def test_a_silent_name_server_is_an_error_at_the_first_start(root, resolver, monkeypatch):
    monkeypatch.setattr(host_names, "LOOKUP_TIMEOUT_MS", 20)
    resolver.is_up.clear()
    with pytest.raises(HaCfError, match="no answer within 20 ms"):
        host_names.resolve(root, HA_CF)


def test_a_restart_uses_the_cache_and_a_late_answer_serves_the_next_start(root, resolver):
    assert host_names.resolve(root, HA_CF, update_cache=True) == KNOWN
    resolver.is_up.clear()
    resolver.known["gw", 4] = "127.0.0.253"
    assert host_names.resolve(root, HA_CF, update_cache=True) == KNOWN
    resolver.finish()
    resolver.known.clear()
    assert host_names.resolve(root, HA_CF) == KNOWN | {("gw", 4): "127.0.0.253"}
