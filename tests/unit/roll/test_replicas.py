# SPDX-License-Identifier: GPL-2.0-or-later
"""Which instances of a promotable resource count as usable, by the scores and constraints that real agents leave."""

import pytest
from lxml import etree

from ha.admin.roll.replicas import (
    lagging,
    last_replica_warnings,
    only_current_copies,
    promotable_instances,
    usable_scores,
)
from ha.client.forecast.baseline import settle
from ha.client.rehearsal.absence import rehearse_absence
from ha.pe.core.reading import read
from tests.unit.forecast.clusters import DATABASE, REPLICATED, Idle
from tests.unit.rehearsal.test_rehearsal import NOW_S

NODES = ("n1", "n2", "n3")
DRBD_HANDLER = """<rsc_location id="drbd-fence-by-handler-r0-db-clone" rsc="db-clone">
  <rule id="r" role="Master" score="-INFINITY"><expression id="e" attribute="#uname" operation="ne" value="n1"/></rule>
</rsc_location>"""


def instances(cluster):
    return promotable_instances(read(cluster.cib.root, NOW_S))


def with_scores(folder, n2, n3):
    cluster = Idle(folder, NODES, **REPLICATED).set("n1", "master-db", "10000")
    return cluster.set("n2", "master-db", n2).set("n3", "master-db", n3)


@pytest.mark.parametrize(
    ("before", "after", "is_lagging"),
    [
        (("10000", "10000"), ("10", "10000"), True),
        (("100", "-INFINITY"), (None, "-INFINITY"), True),
        (("100", "-INFINITY"), ("-INFINITY", "100"), False),
        (("1000", "990"), ("990", "1000"), False),
        (("3600", "3600"), ("3598", "3600"), False),
        ((None, None), (None, None), False),
    ],
    ids=["resync", "no synchronous replica", "another one", "ranked", "a little lag", "no scores"],
)
def test_the_scores_must_return_but_not_on_the_same_nodes(short_path, before, after, is_lagging):
    scores = usable_scores(instances(with_scores(short_path, *before)))
    assert lagging(scores, instances(with_scores(short_path, *after))) == ["db"] * is_lagging


def test_a_replica_that_drbds_handler_excludes_lags_but_a_stopped_one_does_not(short_path):
    cluster = with_scores(short_path, "100", "100")
    scores = usable_scores(instances(cluster))
    assert not lagging(scores, instances(cluster.set("n3", "standby", "on")))
    cluster.cib.root.find("configuration/constraints").append(etree.fromstring(DRBD_HANDLER))
    assert lagging(scores, instances(cluster)) == ["db"]


@pytest.mark.parametrize(
    ("levels", "scores", "needed"),
    [
        (None, ("10000", "10"), ["n1"]),
        (None, ("10", "10000"), ["n2"]),
        (None, ("10000", "1000"), []),
        ("0 0 1000 10000", ("10000", None), ["n1"]),
        ("0 1 2 3", ("3", "2"), []),
    ],
)
def test_drbds_scores_show_which_node_has_the_only_current_copy(short_path, levels, scores, needed):
    cluster = Idle(short_path, **REPLICATED).set("n1", "master-db", scores[0]).set("n2", "master-db", scores[1])
    assert not any(each.is_stale for each in instances(cluster))
    primitive = cluster.cib.root.find(".//primitive[@id='db']")
    primitive.attrib.update({"provider": "linbit", "type": "drbd"})
    if levels:
        parameters = etree.SubElement(primitive, "instance_attributes", id="p")
        etree.SubElement(parameters, "nvpair", id="l", name="adjust_master_score", value=levels)
    for history in cluster.cib.root.iterfind(".//lrm_resource[@id='db']"):
        history.attrib.update({"provider": "linbit", "type": "drbd"})
    assert [node for node in NODES if only_current_copies(instances(cluster), node)] == needed


def test_the_only_usable_replica_is_named_and_would_be_promoted(short_path):
    cluster = with_scores(short_path, "-INFINITY", "100")
    assert [node for node in NODES if list(last_replica_warnings(instances(cluster), node))] == ["n3"]
    baseline = settle(cluster.cib.text(), cluster.settings, NOW_S)
    assert [rehearse_absence(baseline, node).promotions for node in NODES] == [[("db", "n3")], [], []]


@pytest.mark.parametrize(
    "resource",
    [
        {"promotable": True, "group": {"pg": {"agent": DATABASE["agent"]}, "log": {"agent": DATABASE["agent"]}}},
        {
            "bundle": {
                "podman": {"image": "db", "replicas": 2, "promoted-max": 1},
                "network": {"control-port": 3121},
                "resource": {"pg": {"agent": DATABASE["agent"]}},
            }
        },
    ],
    ids=["group", "bundle"],
)
def test_a_group_counts_once_and_an_instance_in_a_container_for_its_host(short_path, resource):
    found = instances(Idle(short_path, resources={"web": resource}))
    assert sorted(each.node for each in found) == ["n1", "n2"] and all(each.score > 0 for each in found)
    assert sorted(each.is_promoted for each in found) == [False, True]
