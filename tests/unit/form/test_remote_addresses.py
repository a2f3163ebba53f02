# SPDX-License-Identifier: GPL-2.0-or-later
"""An address that may run on a remote or guest node needs nic and cidr_netmask."""

import pytest

from ha.config.agents import Catalog
from ha.config.validation.validator import validate
from tests.unit.form.samples import applied
from tests.unit.form.test_classic_mistakes import AnyAgent

REMOTE = "nodes: {n1: {}, r1: {remote: {address: 192.0.2.11}}}\n"
VIP = "vip: {agent: IPaddr2, params: {ip: 192.0.2.100}}"
APP = "app: {agent: 'lsb:app'}"
VM = "vm: {agent: 'lsb:vm', meta: {remote-node: g1}}"
BAN = "location: {resource: %s, node: r1, score: -INFINITY}"


def cluster(resources, constraints="", rest=REMOTE):
    return f"{rest}resources: {{{resources}}}\nconstraints: [{constraints}]\n"


def findings(text, before=None):
    found = validate(applied(text)[0], Catalog(AnyAgent()), before and applied(before)[0], nodes=["n1"])
    return [each for each in found if (each.kind, each.key) == ("parameter-value", "nic")]


@pytest.mark.parametrize(("text", "words"), [
    (cluster(VIP), "may run on r1, which is not a cluster node. Without nic and cidr_netmask,"),
    (cluster(VIP.replace("{ip:", "{nic: eth0, ip:")), "Without cidr_netmask,"),
    (cluster(VIP.replace("{ip:", "{cidr_netmask: 24, ip:")), "Without nic,"),
    (cluster(f"web: {{group: {{{VIP}, {APP}}}, clone: true}}"), "may run on r1"),
    (cluster(f"{VIP}, {VM}", rest=""), "may run on g1"),
    (cluster(f"{VIP}, {APP}", f"{BAN % 'app'}, colocation: {{resource: vip, with: app, score: 5}}"), "may run on r1"),
])  # fmt: skip
def test_an_address_that_may_run_there_is_refused(text, words):
    [finding] = findings(text)
    assert (finding.severity, words in finding.text) == ("error", True)


@pytest.mark.parametrize("text", [
    cluster(VIP, rest=""),
    cluster(VIP.replace("{ip:", "{nic: eth0, cidr_netmask: 24, ip:")),
    cluster(VIP, BAN % "vip"),
    cluster(VIP, "location: {resource: vip, rule: {score: -INFINITY, all: [{attribute: '#kind', operation: ne, value: cluster}]}}"),  # noqa: E501
    cluster(f"web: {{group: {{{VIP}, {APP}}}}}", BAN % "app"),
    cluster(f"{VIP}, {APP}", f"{BAN % 'app'}, colocation: {{resource: vip, with: app}}"),
    cluster(VIP, "location: {resource: vip, node: n1, score: 0}", f"{REMOTE}options: {{symmetric-cluster: false}}\n"),
    cluster(f"web: {{group: {{{VIP}, {VM}}}}}", rest=""),
    cluster(f"{VIP}, {VM}", "colocation: {resource: vip, with: vm}", rest=""),
])  # fmt: skip
def test_any_other_address_is_accepted(text):
    assert findings(text) == []


def test_the_first_remote_node_is_a_new_mistake_and_a_stored_address_is_not():
    assert [each.severity for each in findings(cluster(VIP), before=cluster(VIP, rest=""))] == ["error"]
    assert [each.severity for each in findings(cluster(f"{VIP}, {APP}"), before=cluster(VIP))] == ["warning"]
