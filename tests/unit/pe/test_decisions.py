# SPDX-License-Identifier: GPL-2.0-or-later
"""Scheduler decisions for small clusters, with one rule per test."""

from __future__ import annotations

import pytest

from ha.pe.core.engine import schedule
from ha.pe.model.action import OPTIONAL, actions_with_key
from tests.unit.pe.small_cib import DUMMY, NOW, absent, cib, operation, plan, primitive, running

FENCING = {"stonith-enabled": "true"}
FENCE_DEVICE = '<primitive id="F" class="stonith" type="fence_x"/>'


def test_a_resource_is_probed_everywhere_then_started_then_monitored() -> None:
    found = plan(cib(resources=primitive("A")))
    assert found.executed() == {"A_monitor_0@n1", "A_monitor_0@n2", "A_start_0@n1", "A_monitor_10000@n1"}
    assert found.is_after("A_start_0@n1", "A_monitor_0@n2")
    assert found.is_after("A_monitor_10000@n1", "A_start_0@n1")


def test_a_running_resource_is_left_alone() -> None:
    text = cib(resources=primitive("A"), history=[running("A", "n1"), absent("A", ["n2"])])
    assert plan(text).names == set()


def test_a_location_constraint_chooses_the_node() -> None:
    rule = '<rsc_location id="l" rsc="A" node="n2" score="100"/>'
    assert "A_start_0@n2" in plan(cib(resources=primitive("A"), constraints=rule)).names


def test_a_rule_on_a_node_attribute_chooses_the_node() -> None:
    constraint = (
        '<rsc_location id="l" rsc="A"><rule id="r" score="100">'
        '<expression id="e" attribute="room" operation="eq" value="b"/></rule></rsc_location>'
    )
    text = cib(resources=primitive("A"), constraints=constraint, transient={"n2": {"room": "b"}})
    assert "A_start_0@n2" in plan(text).names


def test_stickiness_outweighs_a_smaller_preference() -> None:
    rule = '<rsc_location id="l" rsc="A" node="n2" score="100"/>'
    known = [running("A", "n1"), absent("A", ["n2"])]
    stays = cib(resources=primitive("A", meta={"resource-stickiness": "200"}), constraints=rule, history=known)
    moves = cib(resources=primitive("A", meta={"resource-stickiness": "50"}), constraints=rule, history=known)
    assert plan(stays).names == set()
    assert {"A_stop_0@n1", "A_start_0@n2"} <= plan(moves).names
    assert plan(moves).is_after("A_start_0@n2", "A_stop_0@n1")


def test_a_group_starts_in_order_on_one_node() -> None:
    group = f'<group id="G">{primitive("A")}{primitive("B")}</group>'
    found = plan(cib(resources=group))
    assert {"A_start_0@n1", "B_start_0@n1"} <= found.names
    assert found.is_after("B_start_0@n1", "A_start_0@n1")


def test_colocation_and_ordering_are_honoured() -> None:
    rules = (
        '<rsc_location id="l" rsc="A" node="n2" score="10"/>'
        '<rsc_colocation id="c" rsc="B" with-rsc="A" score="INFINITY"/>'
        '<rsc_order id="o" first="A" then="B"/>'
    )
    found = plan(cib(resources=primitive("B") + primitive("A"), constraints=rules))
    assert {"A_start_0@n2", "B_start_0@n2"} <= found.names
    assert found.is_after("B_start_0@n2", "A_start_0@n2")


def test_an_anticolocation_separates_resources() -> None:
    rule = '<rsc_colocation id="c" rsc="B" with-rsc="A" score="-INFINITY"/>'
    found = plan(cib(resources=primitive("A") + primitive("B"), constraints=rule))
    assert {"A_start_0@n1", "B_start_0@n2"} <= found.names


def test_an_ordered_set_is_a_chain() -> None:
    rule = (
        '<rsc_order id="o"><resource_set id="s"><resource_ref id="A"/><resource_ref id="B"/>'
        '<resource_ref id="C"/></resource_set></rsc_order>'
    )
    found = plan(cib(nodes=["n1"], resources="".join(map(primitive, "CBA")), constraints=rule))
    assert found.is_after("C_start_0@n1", "B_start_0@n1")
    assert found.is_after("B_start_0@n1", "A_start_0@n1")


def test_a_clone_runs_on_every_node() -> None:
    found = plan(cib(resources=f'<clone id="C">{primitive("A")}</clone>'))
    starts = {name for name in found.executed() if "_start_" in name}
    assert {name.split("@")[1] for name in starts} == {"n1", "n2"}


def test_the_instance_with_the_highest_promotion_score_is_promoted() -> None:
    clone = (
        '<clone id="C"><meta_attributes id="C-m"><nvpair id="C-p" name="promotable" value="true"/></meta_attributes>'
        f"{primitive('A', monitor_s=0)}</clone>"
    )
    # The instances are still stopped; an earlier promotion score favours n2.
    found = plan(cib(resources=clone, transient={"n2": {"master-A": "10"}, "n1": {"master-A": "5"}}))
    promotions = [name for name in found.executed() if "_promote_" in name]
    assert [name.split("@")[1] for name in promotions] == ["n2"]


def test_nothing_starts_without_quorum() -> None:
    text = cib(resources=primitive("A"), history=[absent("A", ["n1", "n2"])], quorum=False)
    assert plan(text).executed() == set()


def test_a_lost_node_is_fenced_before_its_resources_start_elsewhere() -> None:
    text = cib(
        resources=primitive("A") + FENCE_DEVICE, options=FENCING, lost=["n2"],
        history=[running("A", "n2"), absent("A", ["n1"])],
    )  # fmt: skip
    found = plan(text)
    assert "stonith-n2-reboot@n2" in found.names
    assert found.is_after("A_start_0@n1", "stonith-n2-reboot@n2")
    assert schedule(text, NOW).fencings() == {"n2": "peer is no longer part of the cluster"}


def test_without_fencing_a_lost_node_is_treated_as_down() -> None:
    text = cib(resources=primitive("A"), lost=["n2"], history=[running("A", "n2"), absent("A", ["n1"])])
    assert plan(text).executed() == {"A_start_0@n1", "A_monitor_10000@n1"}


def test_a_node_shuts_down_after_its_resources_stopped() -> None:
    text = cib(
        resources=primitive("A"), history=[running("A", "n2"), absent("A", ["n1"])], transient={"n2": {"shutdown": "1"}}
    )
    found = plan(text)
    assert found.is_after("do_shutdown-n2@n2", "A_stop_0@n2")
    assert "A_start_0@n1" in found.names


def test_standby_moves_resources_and_maintenance_does_not() -> None:
    known = [running("A", "n2"), absent("A", ["n1"])]
    standby = cib(resources=primitive("A"), history=known, transient={"n2": {"standby": "on"}})
    assert {"A_stop_0@n2", "A_start_0@n1"} <= plan(standby).names
    maintenance = cib(resources=primitive("A"), history=known, options={"maintenance-mode": "true"})
    assert {name for name in plan(maintenance).executed() if "stop" in name or "start" in name} == set()


@pytest.mark.parametrize("meta", [{"target-role": "Stopped"}, {"target-role": "stopped"}])
def test_target_role_stops(meta: dict[str, str]) -> None:
    text = cib(resources=primitive("A", meta=meta), history=[running("A", "n1"), absent("A", ["n2"])])
    assert "A_stop_0@n1" in plan(text).executed()


def test_an_unmanaged_resource_is_left_alone() -> None:
    meta = {"is-managed": "false", "target-role": "Stopped"}
    text = cib(resources=primitive("A", meta=meta), history=[running("A", "n1"), absent("A", ["n2"])])
    assert "A_stop_0@n1" not in plan(text).names


def _failed_monitor(node: str, *, when: int = NOW - 10) -> dict[str, dict[str, str]]:
    text = operation("A", "monitor", node, interval_ms=10_000, rc=7, call=3, name="A_last_failure_0")
    return {node: {"A": text.replace("1600000000", str(when))}}


def test_a_failed_resource_is_recovered_in_place() -> None:
    known = [running("A", "n1"), absent("A", ["n2"]), _failed_monitor("n1")]
    found = plan(cib(resources=primitive("A"), history=known))
    assert {"A_stop_0@n1", "A_start_0@n1"} <= found.names


def test_a_resource_moves_at_its_migration_threshold() -> None:
    known = [running("A", "n1"), absent("A", ["n2"]), _failed_monitor("n1")]
    counts = {"n1": {"fail-count-A#monitor_10000": "3", "last-failure-A#monitor_10000": str(NOW - 10)}}
    meta = {"migration-threshold": "3"}
    found = plan(cib(resources=primitive("A", meta=meta), history=known, transient=counts))
    assert {"A_stop_0@n1", "A_start_0@n2"} <= found.names


def test_an_expired_failure_is_forgotten() -> None:
    known = [running("A", "n1"), absent("A", ["n2"]), _failed_monitor("n1", when=NOW - 1000)]
    counts = {"n1": {"fail-count-A#monitor_10000": "3", "last-failure-A#monitor_10000": str(NOW - 1000)}}
    meta = {"migration-threshold": "3", "failure-timeout": "60s"}
    found = plan(cib(resources=primitive("A", meta=meta), history=known, transient=counts))
    assert "A_clear_failcount_0@n1" in found.names
    assert "A_stop_0@n1" not in found.names


def test_on_fail_block_waits_for_the_operator() -> None:
    operations = '<operations><op id="m" name="monitor" interval="10s" on-fail="block"/></operations>'
    known = [running("A", "n1"), absent("A", ["n2"]), _failed_monitor("n1")]
    text = cib(resources=f'<primitive id="A" {DUMMY}>{operations}</primitive>', history=known)
    assert "A_stop_0@n1" not in plan(text).names


def test_an_unconfigured_recurring_operation_is_cancelled() -> None:
    history = running("A", "n1")
    history["n1"]["A"] += operation("A", "monitor", "n1", interval_ms=33_000, call=4)
    found = plan(cib(resources=primitive("A"), history=[history, absent("A", ["n2"])]))
    assert found.executed() == {"A_monitor_33000@n1"}
    assert found.attributes("A_monitor_33000@n1")["CRM_meta_interval"] == "33000"


def test_changed_parameters_cause_a_restart() -> None:
    block = '<instance_attributes id="A-i"><nvpair id="A-i-p" name="p" value="new"/></instance_attributes>'
    history = running("A", "n1")
    history["n1"]["A"] = operation("A", "start", "n1", more='op-digest="00000000000000000000000000000000"') + operation(
        "A", "monitor", "n1", interval_ms=10_000, call=2
    )
    found = plan(cib(resources=primitive("A", parameters=block), history=[history, absent("A", ["n2"])]))
    assert {"A_stop_0@n1", "A_start_0@n1"} <= found.names


def test_a_removed_resource_is_stopped_and_forgotten() -> None:
    found = plan(cib(resources=primitive("B"), history=[running("A", "n1"), absent("B", ["n1", "n2"])]))
    assert {"A_stop_0@n1", "A_delete_0@n1"} <= found.names
    assert found.is_after("A_delete_0@n1", "A_stop_0@n1")


def test_a_resource_inherits_from_its_template() -> None:
    operations = '<operations><op id="m" name="monitor" interval="7s"/></operations>'
    template = f'<template id="T" {DUMMY}>{operations}</template>'
    found = plan(cib(nodes=["n1"], resources=f'{template}<primitive id="A" template="T"/>'))
    assert "A_monitor_7000@n1" in found.names


def test_startup_fencing_fences_an_unseen_node() -> None:
    text = cib(resources=primitive("A") + FENCE_DEVICE, options=FENCING)
    start = text.index(b'<node_state id="n2"')
    unseen = text[:start] + text[text.index(b"</node_state>", start) + len(b"</node_state>") :]
    assert "stonith-n2-reboot@n2" in plan(unseen).names


@pytest.mark.parametrize(
    ("word", "action"),
    [
        ("off", "off"),
        ("reboot", "reboot"),
        ("poweroff", "off"),
        ("OFF", "off"),
        ("Reboot", "reboot"),
        ("halt", "reboot"),
    ],
)
def test_an_invalid_fencing_action_falls_back_to_the_default(word: str, action: str) -> None:
    options = {**FENCING, "fencing-action": word}
    text = cib(resources=primitive("A") + FENCE_DEVICE, options=options, lost=["n2"])
    assert f"stonith-n2-{action}@n2" in plan(text).names


def test_the_recheck_time_is_the_next_failure_expiry() -> None:
    from ha.pe.core.engine import schedule

    known = [running("A", "n1"), absent("A", ["n2"]), _failed_monitor("n1")]
    counts = {"n1": {"fail-count-A#monitor_10000": "1", "last-failure-A#monitor_10000": str(NOW - 10)}}
    text = cib(resources=primitive("A", meta={"failure-timeout": "60s"}), history=known, transient=counts)
    assert schedule(text, NOW).recheck_at_s == NOW + 51


def test_the_current_node_of_a_bundle_is_that_of_its_first_container() -> None:
    bundle = '<bundle id="B"><podman image="i" replicas="2"/><network ip-range-start="192.0.2.1"/></bundle>'
    known = [running("B-podman-1", "n1"), running("B-podman-0", "n2")]
    found = schedule(cib(resources=bundle, history=known), NOW).cluster.find("B")
    assert found is not None
    assert [node.name for node in found.hosts()] == ["n2", "n1"]
    assert found.current_node is not None
    assert found.current_node.name == "n2"


def test_migrating_members_do_not_make_their_group_migrate() -> None:
    live = {"allow-migrate": "true"}
    members = primitive("A", meta=live) + primitive("B", meta=live)
    pair = '<nvpair id="G-m-a" name="allow-migrate" value="true"/>'
    group = f'<group id="G"><meta_attributes id="G-m">{pair}</meta_attributes>{members}</group>'
    order = '<rsc_order id="o" first="G" then="M"/>'
    text = cib(
        resources=group + primitive("M", meta=live),
        constraints=order + "".join(f'<rsc_location id="l{r}" rsc="{r}" node="n2" score="9"/>' for r in "GM"),
        history=[running(name, "n1") for name in "ABM"] + [absent(name, ["n2"]) for name in "ABM"],
    )
    found = schedule(text, NOW).cluster.find("G")
    assert found is not None
    (migration,) = actions_with_key(found, "G_migrate_from_0", None)
    assert found.action_flags(migration, None) & OPTIONAL


def test_a_bundle_is_shown_as_unique_when_several_replicas_per_host_were_asked_for() -> None:
    bundle = '<bundle id="B"><podman image="i" replicas-per-host="2"/><network control-port="1"/></bundle>'
    found = schedule(cib(resources=bundle), NOW).cluster.find("B")
    assert found is not None
    assert found.unique
    assert found.max_per_node() == 1


@pytest.mark.parametrize(
    ("nodes", "others", "down"),
    [
        (("n1", "n2"), "", {"n2", "g"}),
        (("n1", "n2", "g"), "", {"n2"}),
        (("n1", "n2", "g"), primitive("W", meta={"remote-node": "h"}), {"n2", "g"}),
    ],
)
def test_fencing_a_host_takes_its_guests_down_unless_all_guests_are_members(
    nodes: tuple[str, ...], others: str, down: set[str]
) -> None:
    known = [running("V", "n2"), running("g", "n2")]
    text = cib(
        nodes=nodes,
        lost=["n2"],
        resources=primitive("V", meta={"remote-node": "g"}) + others + FENCE_DEVICE,
        options=FENCING,
        history=known,
    )
    fencing = plan(text).root.find("synapse/action_set/crm_event[@operation='stonith']")
    assert fencing is not None
    assert {node.get("id") for node in fencing.iterfind("downed/node")} == down


@pytest.mark.parametrize("score", ["INFINITY", "-INFINITY"])
def test_colocating_a_bundled_resource_with_its_bundle_has_no_effect(score: str) -> None:
    inside = f'<primitive id="P" {DUMMY}/>'
    bundle = f'<bundle id="B"><podman image="i" replicas="2"/><network control-port="1"/>{inside}</bundle>'
    with_itself = f'<rsc_colocation id="c" rsc="P" with-rsc="B" score="{score}"/>'
    known = f'<lrm_resource id="P" {DUMMY}>{operation("P", "start", "B-1")}</lrm_resource>'
    state = f'<node_state remote_node="true" id="B-1" uname="B-1" in_ccm="true"><lrm><lrm_resources>{known}'
    state += "</lrm_resources></lrm></node_state></status>"
    with_it, without = (cib(resources=bundle, constraints=text).decode() for text in (with_itself, ""))
    assert (
        plan(with_it.replace("</status>", state).encode()).names
        == plan(without.replace("</status>", state).encode()).names
    )


def test_a_rule_adds_allowed_nodes_in_reverse_order() -> None:
    # With a placement strategy the order tells equal nodes apart (`ha.pe.model.table_order`).
    rule = '<rule id="r" score="9"><expression id="e" attribute="#uname" operation="defined"/></rule>'
    text = cib(
        nodes=["n1", "n2", "n3"],
        options={"symmetric-cluster": "false"},
        resources=primitive("A"),
        constraints=f'<rsc_location id="l" rsc="A">{rule}</rsc_location>',
    )
    found = schedule(text, NOW).cluster.find("A")
    assert found is not None
    assert list(found.allowed) == ["n3", "n2", "n1"]


def test_a_partitioned_node_stops_a_resource_despite_multiple_active_block() -> None:
    """The other partition starts the resource when the takeover grace ends."""
    blocked = primitive("A", meta={"multiple-active": "block"})
    text = cib(resources=blocked, history=[running("A", "n1"), running("A", "n2")], quorum=False)
    assert "A_stop_0@n1" not in plan(text).names
    cut_off = text.replace(b'<node_state id="n2"', b'<node_state awaited="takeover-grace" id="n2"')
    assert "A_stop_0@n1" in plan(cut_off).names


@pytest.mark.parametrize("probes", ["true", "false"])
def test_a_resource_expected_on_a_node_is_probed_there_before_it_starts(probes: str) -> None:
    expected = operation("A", "monitor", "n2", rc=7, wanted=7, more='crm-debug-origin="arrival"')
    history = [absent("A", ["n1"]), {"n2": {"A": expected}}]
    found = plan(cib(resources=primitive("A"), history=history, options={"enable-startup-probes": probes}))
    assert found.is_after("A_start_0@n1", "A_monitor_0@n2")
