# SPDX-License-Identifier: GPL-2.0-or-later
"""Which warnings a forecast has, and which services are exempt."""

from functools import partial

import pytest
import yaml
from msgspec.structs import replace

from ha.client.status.readiness import readiness_warnings
from ha.pe.view import primitives
from tests.examples import FOLDER
from tests.unit.forecast.clusters import DATABASE, PAIR, REPLICATED, Idle
from tests.unit.rehearsal.test_rehearsal import DUMMY, NODES, power

MANY = {f"r{number}": DUMMY for number in range(8)}
START_N2 = "power on n2 if necessary; if the cluster does not start at boot, run there: ha cluster start"


@pytest.fixture
def idle(short_path):
    return partial(Idle, short_path)


def ban(resource, node, **more):
    return {"location": {"resource": resource, "node": node, "score": "-INFINITY", **more}}


def survives(cluster):
    return {each.node: each.survives for each in cluster.forecast().losses}


def test_a_healthy_pair_survives_each_loss(idle):
    forecast = idle().forecast()
    assert (forecast.warnings, forecast.unchecked) == ((), ())
    first, second = forecast.losses
    assert (first.survives, second.survives) == (True, True)
    assert [(each.result, each.nodes) for each in first.effects if each.resource == "web"] == [("moved", ("n2",))]
    assert "n1 is fenced by power" in first.notes


@pytest.mark.heavy_repeats
@pytest.mark.parametrize(
    "given",
    [
        {"constraints": [ban("web", "n2")]},
        {"options": {"symmetric-cluster": False}},
        {
            "resources": {"web": DUMMY, "with": DUMMY, "after": DUMMY},
            "constraints": [
                ban("web", "n2"),
                {"colocation": {"resource": "with", "with": "web"}},
                {"order": {"first": "web", "then": "after"}},
            ],
        },
        {"resources": {"web": {"group": {"a": DUMMY, "b": DUMMY}}}, "constraints": [ban("a", "n2")]},
        {"resources": {"web": {**DUMMY, "clone": True}}},
        {"resources": {"web": {**DUMMY, "meta": {"target-role": "Stopped"}}}},
        {
            "resources": {"web": DUMMY, "db": DATABASE},
            "constraints": [ban("db", "n2", role="Promoted"), ban("web", "n2")],
        },
        {
            "fencing": {"devices": {"one": power("n1"), "two": power("n2")}},
            "constraints": [ban("one", "n1"), ban("two", "n2"), ban("web", "n2")],
        },
    ],
)
@pytest.mark.parametrize("change", [lambda each: each, lambda each: each.set("n2", "standby", "on")])
def test_what_the_configuration_binds_to_one_node_is_exempt(idle, given, change):
    cluster = change(idle(**given))
    is_narrowed = "clone" in str(given) and cluster.view().node("n2").standby
    assert list(cluster.warnings()) == ["failover-suspended:n2"] * is_narrowed
    assert is_narrowed or not any(each.is_problem for loss in cluster.forecast().losses for each in loss.effects)


def test_an_unfit_replica_gives_one_warning_for_all_that_follow_it(idle):
    cluster = idle(**REPLICATED).set("n2", "master-db", "-INFINITY")
    assert cluster.warnings() == {
        "no-failover:db-clone": "if n1 fails, db-clone, web stay down: the promotion score of db-clone on n2 does not "
        "allow a promotion; repair the instance on n2, so that its agent raises the score; see: ha explain db-clone"
    }
    assert survives(cluster) == {"n1": False, "n2": True}
    assert cluster.set("n2", "master-db", "5").warnings() == {}


@pytest.mark.parametrize("score", ["1000", None], ids=["disconnected", "resyncing"])
def test_a_ban_by_the_handler_of_drbd_is_no_exemption(idle, score):
    rule = {
        "role": "Promoted",
        "score": "-INFINITY",
        "all": [{"attribute": "#uname", "operation": "ne", "value": "n1"}],
    }
    handlers = {"location": {"id": "drbd-fence-by-handler-r0-db-clone", "resource": "db", "rule": rule}}
    cluster = idle(resources=REPLICATED["resources"], constraints=[*REPLICATED["constraints"], handlers])
    assert cluster.set("n2", "master-db", score).warnings() == {
        "no-failover:db-clone": "if n1 fails, db-clone, web stay down: DRBD lets db-clone be promoted only on n1, "
        "because the other disks may lack writes; make sure that n1 runs and DRBD is connected, and wait for the "
        "resync: drbdadm status"
    }


def test_an_absent_promotion_score_is_unknown(idle):
    forecast = idle(**REPLICATED).set("n2", "master-db", None).forecast()
    assert forecast.warnings == ()
    assert forecast.unchecked[0].startswith("it is not known whether db-clone would be promoted after the loss of n1")
    for stored in (forecast, replace(forecast, unchecked_items=())):  # release 0.4.0 stores no items
        assert [(x.code, x.text) for x in stored.coded_unchecked()] == [
            ("promotion-score-unknown", *forecast.unchecked)
        ]
    assert forecast.losses[0].survives is None
    assert {each.resource for each in forecast.losses[0].effects if each.result == "unknown"} == {"db", "web"}


def test_an_unknown_promotion_hides_no_certain_outage(idle):
    cluster = idle(**REPLICATED).uninstall("n2", "web").set("n2", "master-db", None)
    assert list(cluster.warnings()) == ["no-failover:web"]


def test_a_fault_keeps_its_id_while_the_node_is_in_standby(idle):
    cluster = idle().uninstall("n2", "web")
    assert list(cluster.warnings()) == list(cluster.set("n2", "standby", "on").warnings()) == ["no-failover:web"]


def test_a_cause_that_hits_many_services_is_one_warning(idle):
    cluster = idle(resources={"web": DUMMY, **MANY})
    assert list(cluster.set("n2", "standby", "on").warnings()) == ["failover-suspended:n2"]
    ((id, text),) = cluster.set("n2", "standby", None).uninstall("n2", "web", *MANY).warnings().items()
    assert id == "no-failover:n1" and "and 4 more stay down: for example, on n2: " in text


def test_a_rule_on_an_agents_attribute_is_no_exemption(idle):
    rule = {"score": "-INFINITY", "any": [{"attribute": "pingd", "operation": "lt", "value": 1, "type": "integer"}]}
    cluster = idle(constraints=[{"location": {"resource": "web", "rule": rule}}])
    assert cluster.set("n1", "pingd", "1").set("n2", "pingd", "1").warnings() == {}
    assert list(cluster.set("n2", "pingd", "0").warnings()) == ["no-failover:web"]


def test_too_little_capacity_is_no_exemption(idle):
    resources = {name: {**DUMMY, "utilization": {"cpu": 2}} for name in ("web", "db")}
    nodes = {name: {"utilization": {"cpu": 3}} for name in PAIR}
    cluster = idle(sections={"nodes": nodes}, resources=resources, options={"placement-strategy": "utilization"})
    assert "not enough capacity" in " ".join(cluster.warnings().values())


@pytest.mark.parametrize(
    ("given", "attribute", "id", "remedy"),
    [
        ({}, "standby", "n2", "ha node online n2"),
        ({}, "maintenance", "n2", "ha node maintenance n2 --off"),
        ({"constraints": [ban("web", "n2", id="cli-ban-web-on-n2")]}, "", "web", "ha resource clear web"),
    ],
)
def test_a_suspension_that_takes_the_last_place(idle, given, attribute, id, remedy):
    warnings = idle(**given).set("n2", attribute or "other", "on").warnings()
    assert list(warnings) == [f"failover-suspended:{id}"] and warnings[f"failover-suspended:{id}"].endswith(remedy)
    assert idle(NODES, **given).set("n2", attribute or "other", "on").warnings() == {}


def test_only_the_standby_whose_end_helps_is_named(idle):
    cluster = idle(NODES, constraints=[ban("web", "n2")]).set("n2", "standby", "on").set("n3", "standby", "on")
    assert list(cluster.warnings()) == ["failover-suspended:n3"]


def test_maintenance_mode_and_an_unmanaged_resource_are_suspensions(idle):
    cluster = idle(NODES, resources={"web": {**DUMMY, "meta": {"is-managed": True}}})
    cluster.cib.root.find(".//nvpair[@name='is-managed']").set("value", "false")
    assert cluster.warnings()["failover-suspended:web"].endswith("ha resource set web --meta is-managed=true")
    cluster.cib.set_option("maintenance-mode", "true")
    assert list(cluster.warnings()) == ["failover-suspended:maintenance-mode"]


@pytest.mark.parametrize(
    ("nodes", "text"),
    [
        (PAIR, f"if n1 fails, web stays down: n2 is offline; {START_N2}"),
        (
            NODES,
            f"if n1 or n3 fails, the cluster loses quorum and web stays down: n2 is offline; {START_N2}",
        ),
    ],
)
def test_an_offline_node_that_is_needed(idle, nodes, text):
    assert idle(nodes).stop("n2").warnings() == {"failover-needs-node:n2": text}


def test_five_nodes_can_do_without_one(idle):
    nodes = (*NODES, "n4", "n5")
    assert idle(nodes, fencing={"devices": {"power": power(" ".join(nodes))}}).stop("n5").warnings() == {}


def test_a_node_with_most_of_the_votes(idle):
    warnings = idle(NODES, settings={"votes": {"n1": 3, "n2": 1, "n3": 1}}).warnings()
    assert list(warnings) == ["no-failover:n1"] and "loses quorum" in warnings["no-failover:n1"]


@pytest.mark.parametrize(
    "given", [{"fencing": {"devices": {"power": power("n2")}}}, {"fencing": {}, "options": {"stonith-enabled": False}}]
)
def test_what_the_status_reports_about_fencing_is_not_repeated(idle, given):
    cluster = idle(**given)
    assert cluster.warnings() == {} and survives(cluster)["n1"] is False
    assert cluster.status().readiness == "not-ready"


@pytest.mark.parametrize(("nodes", "ids"), [(("n1", "n2"), ["no-fencing"]), (("n1", "n2", "n3"), ["no-failover:web"])])
def test_disabled_fencing_is_about_readiness_only_where_it_is_the_cause(idle, nodes, ids):
    cluster = idle(nodes, fencing={}, options={"stonith-enabled": False})
    for node in nodes[1:]:
        cluster.uninstall(node, "web")
    assert [each.id for each in readiness_warnings(cluster.status())] == ids


def remote_cluster(idle, *constraints):
    nodes = {"n1": {}, "n2": {}, "r1": {"remote": {"address": "r1"}}, "r2": {"remote": {"address": "r2"}}}
    devices = {"power": power("n1 n2 r1 r2")}
    places = [ban("web", "n1", id="off-n1"), ban("web", "n2"), *constraints]
    return idle(sections={"nodes": nodes}, fencing={"devices": devices}, constraints=places)


def test_remote_nodes_count_as_places(idle):
    assert survives(remote_cluster(idle, ban("web", "r2"))) == dict.fromkeys(("n1", "n2", "r1", "r2"), True)
    cluster = remote_cluster(idle)
    assert cluster.warnings() == {}
    assert list(cluster.set("r2", "standby", "on").warnings()) == ["failover-suspended:r2"]
    assert list(remote_cluster(idle).disable("r2").warnings()) == ["failover-needs-node:r2"]


@pytest.mark.parametrize("replicas", [1, 2])
def test_a_bundle_survives(idle, replicas):
    bundle = {
        "podman": {"image": "web", "replicas": replicas},
        "network": {"control-port": 3122},
        "resource": {"in": DUMMY},
    }
    cluster = idle(resources={"web": {"bundle": bundle}})
    assert survives(cluster) == {"n1": True, "n2": True}
    assert list(cluster.set("n2", "standby", "on").warnings()) == ["failover-suspended:n2"]


@pytest.mark.heavy_repeats("proxy", "web-page")
@pytest.mark.parametrize("path", sorted(FOLDER.glob("*.yaml")), ids=lambda path: path.stem)
def test_no_recipe_has_a_warning_while_it_is_healthy(idle, path):
    recipe = yaml.safe_load(path.read_text())
    nodes = recipe.get("nodes") or {name: {} for name in (PAIR if path.stem.endswith("drbd") else NODES)}
    cluster = idle(sections={"constraints": [], **recipe, "nodes": nodes})
    cluster.cib.set_ticket("main", "granted", True)
    forecast = cluster.settled().forecast()
    assert all(part.active for part in primitives(cluster.view().resources) if not part.top.is_clone)
    assert (forecast.warnings, forecast.unchecked) == ((), ()) and all(each.survives for each in forecast.losses)
