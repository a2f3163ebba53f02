# SPDX-License-Identifier: GPL-2.0-or-later
"""What the commands conclude from the probes, and that the test of the port never stops one."""

import pytest

from ha.admin.nodes import firewalls, port_test, probes
from ha.admin.nodes.port_findings import Fault, Path, described, verdict_of
from ha.admin.nodes.port_test import PortTest, links_of
from ha.admin.nodes.requests import Opening, Passage
from ha.admin.setup.plan import Address, read_node
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit

ARRIVED, SILENT, FAILED = Passage(True), Passage(False), Passage(False, obstacle="no raw socket")
UNREACHABLE = Passage(False, "unreachable")
PATH = Path("n1", Address("192.0.2.1", 694), "n2", Address("192.0.2.2", 694))
UFW = Opening("ufw", "ufw allow it", is_permanent=True)


@pytest.mark.parametrize(
    ("sender", "receiver", "were_simultaneous", "expected"),
    [
        (SILENT, ARRIVED, True, "open"),
        (UNREACHABLE, ARRIVED, False, "open"),
        (ARRIVED, SILENT, True, "input"),
        (SILENT, SILENT, True, "input"),
        (SILENT, SILENT, False, "untested"),
        (Passage(True, "forbidden"), SILENT, True, "output"),
        (UNREACHABLE, FAILED, True, "unreachable"),
        (SILENT, UNREACHABLE, True, "unreachable"),
        (ARRIVED, FAILED, True, "untested"),
        (FAILED, SILENT, True, "untested"),
        (None, SILENT, True, "untested"),
    ],
)
def test_silence_blames_a_firewall_only_if_both_ends_have_taken_part(sender, receiver, were_simultaneous, expected):
    passages = {PATH: sender, PATH.reverse: receiver}
    assert verdict_of(PATH, passages, were_simultaneous=were_simultaneous) == expected


@pytest.mark.parametrize(
    ("openings", "remedy"),
    [
        (
            [UFW],
            "The cause is ufw on n2, or else a cloud security group or a device between the nodes. Run this on n2: ",
        ),
        ([Opening("nftables", "nft", is_permanent=False)], "Run this on n2, and save the rule for the next boot: nft"),
        ([], "No firewall was found on n2, so a cloud security group or a device between the nodes may be the cause"),
        (None, "Open that port in the firewall of n2"),
    ],
)
def test_the_remedy_follows_the_firewalls_that_were_found(openings, remedy):
    assert remedy in described(Fault("input", "n2", PATH.target, ("n1",)), openings).remedy


def test_each_link_has_the_port_of_its_layer_unless_the_address_has_one():
    members = [read_node("n1=192.0.2.1,[2001:db8::1]:700")]
    assert [each["n1"].port for each in links_of(members, "heartbeat", 695)] == [695, 700]
    assert [each["n1"].port for each in links_of([read_node("n1=192.0.2.1,::1")], "corosync", 694)] == [5405, 5406]


class Lab:
    """Two nodes and the empty machine n3, with a network that loses the probes to the `closed` addresses."""

    def __init__(self, world, monkeypatch):
        self.world, self.closed, self.probed, self.lines, self.members = world, set(), set(), [], ["n1", "n2"]
        self.port = 5405 if world.is_corosync else 694
        monkeypatch.setattr(probes, "exchange", self._exchange)
        monkeypatch.setattr(firewalls, "openings", lambda own, direction: [UFW])
        monkeypatch.setattr(PortTest, "_members", lambda test: self.members)
        self.test = PortTest(world, world.addition("n3=192.0.2.3").links, self.lines.append, only="n3")

    def _exchange(self, routes, wait_s, *, may_bind):
        assert may_bind != self.world.current.is_running()
        self.probed |= {(each.own.host[-1], each.other.host[-1]) for each in routes}
        return [Passage(each.own.host not in self.closed) for each in routes]

    def failure(self, code=Exit.TIMEOUT):
        with pytest.raises(ClientError) as caught, self.test.explaining():
            raise ClientError(code, "n3 did not join", "see ha status")
        assert caught.value.code == code
        return caught.value


@pytest.fixture
def lab(machines, monkeypatch):
    return Lab(machines(2).create(), monkeypatch)


def test_only_the_paths_of_the_new_node_are_probed_and_nothing_is_changed(lab):
    before = lab.world.files()
    assert lab.test.warnings() == []
    assert lab.probed == {("1", "3"), ("3", "1"), ("2", "3"), ("3", "2")}
    assert lab.lines == [f"testing UDP port {lab.port} between n1, n2, n3"]
    assert lab.world.files() == before


def test_a_closed_port_has_one_warning_for_all_its_peers(lab):
    lab.closed.add("192.0.2.3")
    (warning,) = lab.test.warnings()
    assert warning.startswith(f"no packet from n1, n2 reaches UDP port {lab.port} of n3 at 192.0.2.3")
    assert warning.endswith("Run this on n3: ufw allow it")


def test_a_test_that_fails_or_is_late_blames_nobody(lab, monkeypatch):
    lab.closed.add("192.0.2.3")
    monkeypatch.setattr(port_test, "SIMULTANEOUS_S", 0)
    assert lab.test.warnings() == []
    assert lab.lines[-1] == "the port is not tested between all nodes: the machines did not test at the same time"

    def fail(routes, wait_s, *, may_bind):
        raise OSError("too many open files")

    monkeypatch.setattr(probes, "exchange", fail)
    assert lab.test.warnings() == []
    assert lab.lines[-1] == "the port is not tested between all nodes: on n1: too many open files"


def test_a_node_that_runs_and_does_not_join_is_explained(lab, monkeypatch):
    monkeypatch.setattr(lab.world["n3"], "is_running", lambda: True)
    assert "Heartbeat runs on n1, n2, n3, but the nodes have not formed one cluster" in str(lab.failure())
    lab.closed.add("192.0.2.1")
    error = lab.failure()
    assert "but the nodes do not all see each other:\nno packet from n3 reaches" in str(error)
    assert error.remedy.endswith("Run this on n1: ufw allow it") and "see ha status" not in str(error)


@pytest.mark.parametrize(
    ("runs", "is_member", "code"), [(False, False, Exit.TIMEOUT), (True, True, Exit.TIMEOUT), (True, False, Exit.ERROR)]
)
def test_any_other_failure_is_not_blamed_on_a_closed_port(lab, monkeypatch, runs, is_member, code):
    lab.closed.add("192.0.2.1")
    monkeypatch.setattr(lab.world["n3"], "is_running", lambda: runs)
    lab.members += ["n3"] * is_member
    assert str(lab.failure(code)) == "n3 did not join; see ha status"
