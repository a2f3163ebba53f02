# SPDX-License-Identifier: GPL-2.0-or-later
"""Which firewalls are named, and with which command. tests/machines/test_closed_port.py types one."""

import json
from xml.etree import ElementTree

import pytest

from ha.admin.nodes import firewalls
from ha.admin.setup.plan import Address
from tests.documents import REPOSITORY

OWN = Address("192.0.2.2", 694)
OPEN = "-P INPUT ACCEPT\n-P FORWARD ACCEPT\n-P OUTPUT ACCEPT"
CLOSED = OPEN.replace("INPUT ACCEPT", "INPUT DROP")
OF_DOCKER = "-P INPUT ACCEPT\n-P FORWARD DROP\n-N DOCKER\n-A FORWARD -j DOCKER\n-A DOCKER -j DROP"
NESTED = f"{OPEN}\n-N own\n-A INPUT -j own\n-A own -j REJECT --reject-with icmp-host-prohibited"
FIREWALLD = {"firewall-cmd --state": "running", "firewall-cmd --get-zone-of-interface=eth0": "work"}
ADD_SERVICE = (
    "firewall-cmd --reload && firewall-cmd --permanent --zone=work --add-service=heartbeat-ha && firewall-cmd --reload"
)
BY_IPTABLES = "iptables -I INPUT -p udp --dport 694 -j ACCEPT"
BY_NFT = "nft insert rule inet filter input udp dport 694 accept"


def chain(family="inet", table="filter", name="input", hook="input", policy="drop"):
    return {"chain": {"family": family, "table": table, "name": name, "hook": hook, "policy": policy}}


def rule(name, *expressions):
    return {"rule": {"family": "inet", "table": "filter", "chain": name, "expr": expressions}}


def nft(*items):
    return {"nft --json --terse list ruleset": json.dumps({"nftables": [{"metainfo": {}}, *items]})}


OF_IPTABLES = chain("ip", name="INPUT")
BY_MAP = rule("input", {"vmap": {"data": {"set": [["eth0", {"jump": {"target": "outside"}}]]}}})


@pytest.fixture
def commands(monkeypatch, tmp_path):
    monkeypatch.setattr(firewalls, "interface_of", lambda address: "eth0")
    monkeypatch.setattr(firewalls, "SERVICE_FILE", tmp_path)

    def ask(answers, own=OWN, direction="input"):
        monkeypatch.setattr(firewalls, "_ask", lambda *words: answers.get(" ".join(words), ""))
        return [each.command for each in firewalls.openings(own, direction)]

    return ask


@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        ({}, []),
        ({"iptables -S": OPEN, "ufw status": "Status: inactive", **nft(chain(policy="accept"))}, []),
        ({"iptables -S": OF_DOCKER, **nft(chain(hook="forward"), chain("ip6"))}, []),
        ({"iptables -S": NESTED}, [BY_IPTABLES]),
        ({"iptables -S": CLOSED, **nft(OF_IPTABLES)}, [BY_IPTABLES]),
        ({"iptables -S": CLOSED, "ufw status": "Status: active", **nft(OF_IPTABLES)}, ["ufw allow 694/udp"]),
        (nft(chain()), [BY_NFT]),
        (nft(chain(policy="accept"), BY_MAP, rule("outside", {"reject": None})), [BY_NFT]),
        (nft(chain(policy="accept"), rule("unused", {"drop": None})), []),
        ({**FIREWALLD, **nft(chain(table="firewalld"))}, [ADD_SERVICE]),
        ({**FIREWALLD, **nft(chain(table="firewalld"), chain())}, [ADD_SERVICE, BY_NFT]),
    ],
)
def test_each_firewall_that_can_drop_the_packets_is_named_once(commands, answers, expected):
    assert commands(answers) == expected


def test_the_command_fits_the_family_the_direction_and_the_port(commands):
    answers = {"iptables -S": OPEN, "ip6tables -S": "-P OUTPUT DROP"}
    assert commands(answers, Address("2001:db8::2", 5405), "output") == [
        "ip6tables -I OUTPUT -p udp --dport 5405 -j ACCEPT"
    ]
    assert commands({"firewall-cmd --state": "running"}, Address("192.0.2.2", 700)) == [
        "firewall-cmd --permanent --add-port=700/udp && firewall-cmd --reload"
    ]


def test_the_service_is_named_for_just_the_ports_that_it_has():
    service = ElementTree.parse(REPOSITORY / "init/heartbeat.firewalld")
    ranges = [each.get("port").split("-") for each in service.iterfind("port[@protocol='udp']")]
    assert tuple(port for each in ranges for port in range(int(each[0]), int(each[-1]) + 1)) == firewalls.SERVICE_PORTS
