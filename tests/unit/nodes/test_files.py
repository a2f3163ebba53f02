# SPDX-License-Identifier: GPL-2.0-or-later
"""The edits of ha.cf and corosync.conf."""

import pytest

from ha.admin.nodes import corosync_conf, ha_cf
from ha.admin.nodes.node import Node, edited_corosync_conf
from ha.admin.nodes.requests import EditHaCf
from ha.admin.setup import corosync, plan
from ha.admin.setup.plan import Address
from ha.client.errors import ClientError
from ha.corosync.io.conf import Conf
from ha.corosync.io.host import ThisHost
from ha.root import Root

HA_CF = """\
# Two networks
node N1, n2  # the first
node n3
node_weight n3 2
ucast eth0 192.0.2.1
ucast eth1 198.51.100.1
ucast eth0 n3.example  # by name
ucast eth1 198.51.100.3
bcast eth1 eth2
"""
HOST = ThisHost()
DEVICE = "device {\nmodel: net\n%snet {\nhost: 192.0.2.20\nalgorithm: %s\n}\n}"


def meaning(line):
    return Address("192.0.2.3") if line.address.host == "n3.example" else line.address


def test_only_the_lines_of_the_changed_node_change():
    wanted = [[Address("192.0.2.3"), Address("192.0.2.4")], [Address("198.51.100.4", 700)]]
    added = ha_cf.with_nodes(ha_cf.with_addresses(HA_CF, wanted, (), meaning), ["n1", "n2", "n3", "n4"])
    assert [line for line in added.splitlines() if line not in HA_CF.splitlines()] == [
        "node n3 n4", "ucast eth0 192.0.2.4", "ucast eth1 198.51.100.4:700",
    ]  # fmt: skip
    gone = [Address("192.0.2.3"), Address("198.51.100.3")]
    removed = ha_cf.with_nodes(ha_cf.with_addresses(HA_CF, [[], []], gone, meaning), ["n1"])
    kept = ["# Two networks", "node N1  # the first", "ucast eth0 192.0.2.1", "ucast eth1 198.51.100.1"]
    assert removed.splitlines() == [*kept, "bcast eth1 eth2"]


def test_another_machine_may_have_its_interfaces_in_another_order():
    text = ha_cf.for_machine(HA_CF, [Address("192.0.2.4"), Address("198.51.100.4")], ["eth1", "eth0"])
    assert text == HA_CF.replace("eth0", "x").replace("eth1", "eth0").replace(" x ", " eth1 ")
    assert ha_cf.for_machine("mcast eth0 239.0.0.1 694 1 0", [Address("192.0.2.4")], ["ens3"]).split()[1] == "ens3"


def test_another_machine_binds_to_its_own_addresses():
    text = "bindaddr 192.0.2.1\nucast eth0 192.0.2.1\nbindaddr 198.51.100.1\nucast eth1 198.51.100.1\n"
    adapted = ha_cf.for_machine(text, [Address("192.0.2.4"), Address("198.51.100.4")], ["eth0", "eth1"])
    assert adapted == text.replace("bindaddr 192.0.2.1", "bindaddr 192.0.2.4").replace(
        "r 198.51.100.1", "r 198.51.100.4"
    )


@pytest.mark.parametrize("saved", [
    lambda text: text.replace("\n", "\r\n").encode(), lambda text: text.encode("utf-16"),
    lambda text: b"\xef\xbb\xbf" + text.rstrip().encode(), lambda text: b"# \xe4\n" + text.encode(),
])  # fmt: skip
def test_ha_cf_is_edited_however_it_was_saved_and_stays_a_link(tmp_path, saved):
    root, file = Root(str(tmp_path)), tmp_path / "managed.cf"
    root.config_dir.mkdir(parents=True)
    file.write_bytes(saved("node n1\nucast eth0 192.0.2.1\n"))
    file.chmod(0o640)
    root.ha_cf.symlink_to(file)
    Node(root).serve(EditHaCf(("n1", "n2"), ((Address("192.0.2.2"),),)))
    assert file.read_bytes().removeprefix(b"# \xe4\n") == b"node n1 n2\nucast eth0 192.0.2.1\nucast eth0 192.0.2.2\n"
    assert root.ha_cf.is_symlink() and file.stat().st_mode & 0o777 == 0o640


def conf_of(count, quorum=None):
    nodes = [plan.read_node(f"n{number}=192.0.2.{number},198.51.100.{number}") for number in range(1, count + 1)]
    text = corosync.render_corosync_conf(nodes, "web")
    return (
        text if quorum is None else text.replace("    two_node: 1\n", "").replace("quorum {", f"quorum {{\n{quorum}")
    ).encode()


def with_node(data, number, *, is_listed=True):
    addresses = [f"192.0.2.{number}", f"198.51.100.{number}"] if is_listed else None
    return corosync_conf.with_node(data, HOST, f"n{number}", number, addresses)


@pytest.mark.parametrize("line_end", [b"\n", b"\r\n"])
@pytest.mark.parametrize("count", [1, 2, 3])
def test_corosync_conf_becomes_that_of_a_cluster_that_was_created_so(count, line_end):
    small, large = (conf_of(each).replace(b"\n", line_end) for each in (count, count + 1))
    assert with_node(small, count + 1) == with_node(large, count + 1) == large
    assert with_node(large, count + 1, is_listed=False) == with_node(small, count + 1, is_listed=False) == small


@pytest.mark.parametrize(("count", "before", "after"), [
    (1, DEVICE % ("votes: 1\n", "ffsplit"), None),
    (2, DEVICE % ("votes: 1\n", "ffsplit"), None),
    (2, DEVICE % ("votes: 1\n", "lms"), DEVICE % ("votes: 2\n", "lms")),
    (1, DEVICE % ("votes: 1\n", "lms"), None),
    (2, DEVICE % ("", "lms"), None),
    (1, "auto_tie_breaker: 1", None),
    (3, "expected_votes: 3", "expected_votes: 4"),
])  # fmt: skip
def test_the_quorum_options_follow_the_number_of_nodes(count, before, after):
    small, large = conf_of(count, before), conf_of(count + 1, after or before)
    assert with_node(small, count + 1) == large and with_node(large, count + 1, is_listed=False) == small


def test_a_node_without_addresses_keeps_its_name_its_id_and_its_vote():
    data = conf_of(2).replace(b"name: n2", b"").replace(b"192.0.2.2", b"n2").replace(b"nodeid: 2", b"nodeid: 7")
    bare = Conf(corosync_conf.with_node(data, HOST, "n2", 7, []), "corosync.conf")
    assert bare.settings() == Conf(data, "corosync.conf").settings() and "nodelist.node.1.ring0_addr" not in bare.values


def test_a_quorum_option_that_does_not_suit_the_new_number_is_refused(tmp_path):
    root = Root(str(tmp_path))
    root.corosync_conf.parent.mkdir(parents=True)
    root.corosync_conf.write_bytes(conf_of(2, "auto_tie_breaker: 1"))
    with pytest.raises(ClientError, match=r"does not suit 3 nodes.*wait_for_all"):
        edited_corosync_conf(root, "n3", 3, (Address("192.0.2.3"), Address("198.51.100.3")))
