# SPDX-License-Identifier: GPL-2.0-or-later
"""What the status, the configuration check and a rehearsal make of sbd's lease."""

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.cli.render import fencing as render
from ha.client.check import sbd as check
from ha.client.fence_state.prediction import Fencer
from ha.client.forecast.sbd_resets import reset_by_absence
from ha.client.forecast.settings import VoteQuorum
from ha.client.forecast.stage import LossStage
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.pe.view import view_of
from tests.unit.rehearsal.test_absence import baseline_of
from tests.unit.sbd.test_local_facts import CIB, node_with
from tests.unit.stonith.test_sbd import DISK
from tests.unit.stonith.test_sbd_lease import LAYER, WAIT_MS, WITHOUT_DISK, cluster, status
from tests.unit.stonith.world import POWER, World


@pytest.mark.parametrize("resources", [DISK, POWER], ids=["fence_sbd", "another device"])
@pytest.mark.parametrize(("layer", "consequence"), [(LAYER, "a stop resets"), (None, "about to be reset")])
def test_a_node_without_its_disk_is_an_error_until_the_disk_is_back(resources, layer, consequence):
    def found():
        problems = judge(view_of(CIB, 0), Observations(fencing=status(world))).problems
        lost = (each for each in problems if each.code == "sbd-disk-lost")
        return [(each.severity, "on n3:" in each.text and consequence in each.text) for each in lost]

    world = cluster(layer=layer, world=World(resources))
    with_disk, world.nodes["n3"].sbd = world.nodes["n3"].sbd, WITHOUT_DISK
    world.advance(2_000)
    assert found() == [("error", True)]
    world.nodes["n3"].sbd = with_disk
    world.advance(2_000)
    assert found() == []


def test_the_check_warns_only_where_the_setting_has_no_effect(tmp_path, monkeypatch):
    root = node_with(tmp_path, "SBD_DEVICE=/dev/a\n")
    monkeypatch.setattr(check, "fencing_status", lambda root: status(world))
    world = cluster()
    assert list(check.sbd_findings(root, CIB)) == []
    world = cluster(layer=None)
    (found,) = check.sbd_findings(root, CIB)
    assert found.severity == "warning" and "n1, n2, n3" in found.text and "only on corosync" in found.text


def test_the_fencing_status_names_the_wait(capsys):
    render.show(status(cluster()), 0)
    shown = " ".join(capsys.readouterr().out.split())
    assert "sbd has a lease on n1, n2, n3, so a loss of the disk resets no node. A fencing takes 24 s." in shown


def test_the_predicted_time_of_a_fencing_includes_the_wait():
    def bound_ms(reported):
        return Fencer(etree.fromstring(CIB), 0, reported).after_loss_of("n2", ["n1", "n2"]).bound_ms

    reported = status(cluster())
    assert bound_ms(reported) == bound_ms(replace(reported, sbd_lease_waits={})) + WAIT_MS


def test_no_survival_is_promised_for_an_sbd_whose_name_is_unknown(capsys):
    world = World(DISK)
    world.nodes["n2"].sbd_slot = OSError("no slot")
    render.show(status(cluster(world=world)), 0)
    shown = " ".join(capsys.readouterr().out.split())
    assert "still resets n2 if sbd runs there under another name" in shown and "resets no node" not in shown


def without_disk(node):
    world = cluster()
    world.nodes[node].sbd = WITHOUT_DISK
    world.advance(2_000)
    return status(world)


def test_a_node_without_the_disk_cannot_fence_through_it():
    fencer = Fencer(etree.fromstring(CIB), 0, without_disk("n2"))
    assert fencer.obstacle("n1", ["n1", "n2"], quorate=True) == "sbd on n2 cannot read the disk of disk"
    assert fencer.obstacle("n2", ["n1", "n2"], quorate=True) == ""


@pytest.mark.parametrize(
    ("count", "settings", "absent", "reset"),
    [
        (2, {"corosync": VoteQuorum(two_node=True)}, "n1", "n2"),
        (2, {"corosync": VoteQuorum(two_node=True)}, "n2", "n2"),
        (2, {"corosync": VoteQuorum(), "has_tie_breaker": True}, "n1", ""),
        (2, {"corosync": VoteQuorum(tie_winners=("n2",))}, "n1", ""),
        (2, {"corosync": VoteQuorum(tie_winners=("n1",))}, "n1", "n2"),
        (3, {"corosync": VoteQuorum()}, "n1", ""),
        (3, {"corosync": VoteQuorum()}, "n2", "n2"),
        (3, {"corosync": VoteQuorum()}, "n1 n3", "n2"),
    ],
)
def test_a_node_without_the_disk_is_reset_when_its_lease_ends(short_path, count, settings, absent, reset):
    nodes = ("n1", "n2", "n3")[:count]
    baseline = baseline_of(short_path, settings | {"fencing": without_disk("n2")}, nodes=nodes)
    assert reset_by_absence(baseline.settings, nodes, absent.split()) == reset.split()


def test_the_rehearsal_of_a_pair_includes_the_reset_of_the_survivor(short_path):
    def lose_n1(reported):
        settings = {"corosync": VoteQuorum(two_node=True), "fencing": reported}
        case = LossStage(baseline_of(short_path, settings, nodes=("n1", "n2"))).lose(("n1",))
        (web,) = (each for each in case.outcomes if each.resource == "web")
        return case.nodes, case.is_problem, [each.code for each in web.reasons]

    assert lose_n1(without_disk("n2")) == (("n1",), True, ["sbd-disk-lost"])
    assert lose_n1(without_disk("n1")) == lose_n1(status(cluster())) == (("n1",), False, [])
