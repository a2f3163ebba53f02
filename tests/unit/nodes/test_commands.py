# SPDX-License-Identifier: GPL-2.0-or-later
"""What the commands refuse, what they warn of, and when a new node stays in standby."""

import re

import pytest

from ha.admin.nodes.creating import Creation
from ha.admin.nodes.requests import Identity, Machine
from ha.admin.nodes.situation import occupied
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.environment.settings import standby_marker
from tests.unit.pe.small_cib import cib

ADD = "n4=192.0.2.4"


def with_facts(**facts):
    return lambda world: world.changed_facts.update(facts)


def with_obstacle(kind):
    return lambda world: world.obstacles[kind].append(f"the obstacle of {kind}")


def lose(name, *, is_fenced=True, address=None):
    def fault(world):
        world.cut_power(name, is_fenced=is_fenced)
        world.new_machine(name, address)

    return fault


def occupy_n4(world):
    world["n4"].write("/etc/ha.d/ha.cf", "cluster other\nnode n4\nbcast eth0\n")


def stop_n3(world):
    world["n3"].runs = False


def lose_two(world):
    world.cut_power("n2")
    lose("n3", address="192.0.2.33")(world)


REFUSALS = [
    (1, with_obstacle("fencing"), "addition", "n2=192.0.2.2", "the obstacle of fencing"),
    (3, None, "addition", "n4=192.0.2.3", "address 192.0.2.3 is given twice"),
    (3, None, "addition", "n4=192.0.2.4,198.51.100.4", "the cluster has 1 network"),
    (3, None, "addition", "n4=2001:db8::4", "IPv4 or IPv6"),
    (3, None, "addition", "n4=192.0.2.9", "lacks the address 192.0.2.9"),
    (3, None, "addition", "n5=192.0.2.5", "no route to n5"),
    (3, None, "addition", "n1=192.0.2.1", "only on another online node: run it on n2"),
    (3, occupy_n4, "addition", ADD, "not empty: it has node n4 of cluster other"),
    (3, lose("n3"), "addition", ADD, "n3 is offline"),
    (3, lose("n3"), "addition", "n3=192.0.2.3", "n3 is a node already"),
    (3, with_facts(has_quorum=False), "addition", ADD, "no quorum"),
    (
        3,
        with_facts(device_obstacles=("the quorum device does not vote for n2",)),
        "addition",
        ADD,
        "the quorum device does not vote",
    ),
    (3, with_facts(in_cib=frozenset({"n4"})), "addition", ADD, "the CIB has a node n4"),
    (3, None, "replacement", "n3", "n3 is online"),
    (3, None, "replacement", "n3=192.0.2.3", "n3 is online"),
    (3, None, "replacement", "n3=192.0.2.4", "n3 is online"),
    (3, None, "replacement", "n4", "n4 is not a node"),
    (3, lose("n3", is_fenced=False), "replacement", "n3", "ha fencing confirm n3"),
    (3, stop_n3, "replacement", "n3", "not empty: it has node n3"),
    (3, lose_two, "replacement", "n3=192.0.2.33", "n2 is offline"),
    (3, None, "removal", "n4", "n4"),
    (3, with_obstacle("absence"), "removal", "n3", "the obstacle of absence"),
    (3, lose("n2"), "removal", "n3", "n2 is offline"),
    (3, lose("n3", is_fenced=False), "removal", "n3", "ha fencing confirm n3"),
]


@pytest.mark.parametrize(("nodes", "fault", "command", "argument", "cause"), REFUSALS)
def test_a_refusal_names_its_cause_and_changes_nothing(machines, nodes, fault, command, argument, cause):
    world = machines(nodes).create()
    if fault:
        fault(world)
    before = world.files()
    with pytest.raises(ClientError, match=cause):
        getattr(world, command)(argument).run(print)
    assert world.files() == before and not world.standby


def test_an_address_that_leads_to_a_running_node_is_no_reason_to_destroy_it():
    error = occupied("n4", Machine("boot", (), True, ("/etc/ha.d/ha.cf",), Identity("demo", "n2"), None))
    assert error.code == Exit.EXISTS
    assert "leads to the running node n2 of cluster demo" in error.text and "destroy" not in error.remedy


def test_no_machine_is_written_if_one_is_not_empty(machines):
    world = machines(4)
    occupy_n4(world)
    before = world.files()
    with pytest.raises(ClientError, match="n4 is not empty"):
        Creation(world, "web", world.members, world.layer, 1, has_begun=True)
    assert world.files() == before


def test_the_kinds_of_the_other_machines_are_known_before_one_is_written(machines):
    world = machines(3)
    for name, vendor in (("n2", "Dell Inc."), ("n3", "Amazon EC2")):
        world[name].write("/sys/class/dmi/id/sys_vendor", vendor)
    assert Creation(world, "web", world.members, world.layer, 1, has_begun=True).other_kinds == ["physical", "cloud"]


def test_a_node_that_fails_the_drill_stays_in_standby_and_is_not_fenced(machines):
    world = machines(3).create()
    world.obstacles["drill"].append("nginx is not installed on n4")
    with pytest.raises(ClientError, match="stays in standby:\nnginx is not installed"):
        world.addition(ADD).run(print)
    assert world.standby == {"n4"} and not world.fenced and not standby_marker(world["n4"].root).exists()
    assert world.unready == {"n4"}
    world.obstacles.clear()
    world.addition(ADD).run(print)
    world.assert_whole(["n1", "n2", "n3", "n4"])
    assert world.fenced == [world["n4"]] and world.addition(ADD).is_done


def test_a_service_that_the_repair_has_started_keeps_the_node_in_standby(machines, monkeypatch):
    world, running = machines(3).create(), []
    monkeypatch.setattr("ha.admin.backup.probing.not_stopped", lambda *args, **kwargs: running)
    world.obstacles["drill"].append("nginx is not installed on n4")
    with pytest.raises(ClientError, match="stays in standby"):
        world.addition(ADD).run(print)
    world.obstacles.clear()
    world.unready.clear()
    running.append("nginx still runs")
    with pytest.raises(ClientError, match="on n4: nginx still runs"):
        world.addition(ADD).run(print)
    assert world.standby == world.unready == {"n4"}
    running.clear()
    addition = world.addition(ADD)
    assert addition.risk_of_unused_vote() == ""
    addition.run(print)
    world.assert_whole(["n1", "n2", "n3", "n4"])


def map_outlets(world, outlets):
    pair = f'<nvpair id="map" name="pcmk_host_map" value="{outlets}"/>'
    parameters = f'<instance_attributes id="parameters">{pair}</instance_attributes>'
    device = f'<primitive id="power" class="stonith" type="fence_apc">{parameters}</primitive>'
    world.cib = lambda: cib(nodes=["n1", "n2", "n3"], resources=device).decode()


def test_a_new_node_with_the_outlet_of_another_is_refused(machines):
    world = machines(3).create()
    map_outlets(world, "n1:1;n2:2;n3:4;n4:4")
    with pytest.raises(ClientError, match="gives n3 and n4 the outlet 4, ") as refusal:
        world.addition(ADD)
    assert refusal.value.code == Exit.UNSAFE and not world.fenced
    map_outlets(world, "n1:1;n2:1;n3:3;n4:4")  # a mistake that does not concern the new node
    world.addition(ADD).run(print)
    assert world.fenced == [world["n4"]]


def test_a_replacement_with_the_outlet_of_another_node_gets_a_warning(machines):
    world = machines(3).create()
    lose("n3")(world)
    map_outlets(world, "n1:1;n2:2;n3:2")
    assert any("gives n2 and n3 the outlet 2, " in each for each in world.replacement("n3").risks())


def test_a_fence_device_that_points_at_the_former_machine_is_found_and_that_machine_cannot_join(machines):
    world = machines(3).create()
    lose("n3")(world)
    (world.outlets["n3"],) = world.former
    with pytest.raises(ClientError, match="this machine has not rebooted"):
        world.replacement("n3").run(print)
    assert world.former[0].runs and world.ring_of(world.former[0]) == world.former and world.standby == {"n3"}
    world.outlets.clear()
    world.replacement("n3").run(print)
    world.assert_whole(["n1", "n2", "n3"])


@pytest.mark.parametrize(("tests_fencing", "has_fencing"), [(False, True), (True, False)])
def test_no_node_is_fenced_if_that_is_waived_or_disabled(machines, tests_fencing, has_fencing):
    world = machines(1).create()
    world.changed_facts["has_fencing"], world["n2"].is_tested = has_fencing, True
    world.obstacles["fencing"] += ["no device"] * (not has_fencing)
    world.addition("n2=192.0.2.2", tests_fencing).run(print)
    world.assert_whole(["n1", "n2"])
    assert not world.fenced


@pytest.mark.parametrize(("fault", "risk"), [
    (with_facts(why_no_rotation="corosync uses none"), "keeps valid keys.*corosync uses none"),
    (lambda world: world.cut_power("n4"), "keeps valid keys.*n4 could not return"),
    (with_facts(runs_without_quorum="no-quorum-policy=ignore"), "no-quorum-policy=ignore"),
    (with_facts(was_forced=True), "forced"),
    (with_facts(has_quorum_device=True), "certificate"),
])  # fmt: skip
def test_the_commands_say_beforehand_if_the_former_machine_could_do_harm(machines, fault, risk):
    world = machines(4).create()
    lose("n3")(world)
    assert world.replacement("n3").risks() == []
    fault(world)
    (text,) = world.replacement("n3").risks()
    assert re.search(risk, text)
    world["n3"].is_on = False
    assert text in world.removal("n3").risks()


def test_a_machine_is_reached_by_its_address_if_its_name_leads_to_the_former_one(machines):
    world = machines(3).create()
    world.cut_power("n3")
    world.outlets["n3"] = world["n4"]
    work = world.replacement("n3=192.0.2.4")
    assert world.hosts == {"n3": "192.0.2.4"}
    world["n4"].name = "n3"
    work.run(print)
    assert world["n4"].root.node_name(anew=True) == "n3" and world["n4"] in world.ring_of(world["n1"])


def test_the_former_machine_cannot_join_under_a_name_that_was_deleted_and_is_added_again(machines):
    world = machines(3).create()
    world.changed_facts["why_no_rotation"] = "the keys stay"
    world.cut_power("n3")
    world.removal("n3").run(print)
    world.new_machine("n3")
    world.changed_facts["deleted"] = frozenset({"n3"})
    assert "keeps valid keys" in world.addition("n3=192.0.2.3").risks()[0]
    del world.changed_facts["why_no_rotation"]
    world.addition("n3=192.0.2.3").run(print)
    world.assert_whole(["n1", "n2", "n3"])


def test_a_node_that_was_in_standby_stays_so_at_its_new_address(machines):
    world = machines(2).create()
    world["n2"].addresses.append("192.0.2.22")
    world.standby.add("n2")
    world.replacement("n2=192.0.2.22").run(print)
    assert world.standby == {"n2"} and world.online() == {"n1", "n2"} and not world.fenced


def test_nodes_that_were_added_later_find_each_other_without_the_first(machines):
    world = machines(1).create()
    for name in ("n2", "n3"):
        world.addition(f"{name}=192.0.2.{name[1]}").run(print)
    world.cut_power("n1")
    for name in ("n2", "n3"):
        world[name].boot()
    assert world.ring_of(world["n2"]) == [world["n2"], world["n3"]]


def test_a_removed_node_is_saved_and_emptied_and_can_be_added_again(machines):
    world = machines(3).create()
    world.obstacles["absence"].append("web can run only on n3")
    world.obstacles["resets"].append("n3 is reset")
    removal = world.removal("n3", force=True)
    assert removal.risks() == ["n3 is reset"]
    removal.run(print)
    assert not world["n3"].root.ha_cf.exists() and len(list((world.folder / "backups").iterdir())) == 1
    world["n3"].write("/etc/ha.d/nodeinfo", "n3\n")
    world.addition("n3=192.0.2.3").run(print)
    world.assert_whole(["n1", "n2", "n3"])


@pytest.mark.parametrize(("verb", "argument", "after"), [("addition", ADD, "n1 n2 n3 n4"), ("removal", "n3", "n1 n2")])
def test_a_node_that_refuses_the_reload_stops_the_command_until_it_is_repaired(machines, verb, argument, after):
    world = machines(3).create()

    def refuse_after_the_edit():
        world["n2"].refuses_reload = files != [each.read_bytes() for each in settings]

    settings = [each for each in (world["n2"].root.ha_cf, world["n2"].root.corosync_conf) if each.exists()]
    files, world.interrupt = [each.read_bytes() for each in settings], refuse_after_the_edit
    with pytest.raises(ClientError, match="on n2: the reload has failed"):
        getattr(world, verb)(argument).run(print)
    world.interrupt, world["n2"].refuses_reload = lambda: None, False
    getattr(world, verb)(argument).run(print)
    world.assert_whole(after.split())
