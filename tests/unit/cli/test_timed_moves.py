# SPDX-License-Identifier: GPL-2.0-or-later
"""A move or a ban of the promoted role has the same effect with a lifetime as without one."""

import time

import pytest

from ha.cli.compat import crm_resource
from tests.unit.cli.test_verbs import file as file
from tests.unit.cli.test_verbs import ha
from tests.unit.pe.small_cib import absent, cib, operation, plan, primitive, running

SWITCHOVER = {"db_demote_0@n1", "db_promote_0@n2"}


def write_pair(file, replica_score):
    """db is promoted on n1, and has a replica on n2."""
    meta = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
    history = [{"n1": {"db": operation("db", "promote", "n1")}}, {"n2": {"db": operation("db", "start", "n2")}}]
    scores = {"n1": {"master-db": "10"}, "n2": {"master-db": replica_score}}
    resources = f'<clone id="dbs">{meta}{primitive("db", monitor_s=0)}</clone>'
    file.write_bytes(cib(resources=resources, history=history, transient=scores))


@pytest.mark.parametrize("lifetime", ["", "PT1H"])
@pytest.mark.parametrize(
    ("line", "replica_score", "expected"),
    [
        ("ha resource ban db n2 --promoted", "5", set()),
        ("ha resource ban db n1 --promoted", "5", SWITCHOVER),
        ("ha resource move db", "5", SWITCHOVER),
        ("ha resource move db n2", "-1", SWITCHOVER),
        ("crm_resource --ban -r dbs -N n2 --promoted", "5", set()),
        ("crm_resource --move -r dbs --promoted", "5", SWITCHOVER),
        ("ha resource ban db n2", "5", {"db_stop_0@n2"}),
    ],
)
def test_only_a_ban_of_the_whole_resource_stops_an_instance(file, line, replica_score, expected, lifetime):
    write_pair(file, replica_score)
    program, _, arguments = line.partition(" ")
    if program == "ha":
        ha(f"{arguments} --for {lifetime}" if lifetime else arguments)
    else:
        assert crm_resource.main([*arguments.split(), *(["--lifetime", lifetime] if lifetime else [])]) == 0
    assert plan(file.read_bytes(), int(time.time())).executed() == expected


@pytest.mark.parametrize("verb", ["--move", "--ban"])
def test_a_resource_that_cannot_be_promoted_leaves_its_node_as_in_earlier_releases(file, verb):
    file.write_bytes(cib(resources=primitive("a"), history=[running("a", "n1"), absent("a", ["n2"])]))
    assert crm_resource.main([verb, "-r", "a", "--promoted", "--lifetime", "PT1H"]) == 0
    assert {"a_stop_0@n1", "a_start_0@n2"} <= plan(file.read_bytes(), int(time.time())).executed()
