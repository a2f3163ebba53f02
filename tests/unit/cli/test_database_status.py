# SPDX-License-Identifier: GPL-2.0-or-later
"""The rows of `ha-postgresql status` and `ha-mariadb status`."""

import json
import threading

import pytest
from lxml import etree

from ha.cib.language.databases import MARIADB, POSTGRESQL
from ha.cli.database_status import Facts, ask_all, databases_in, show, standing_of
from ha.lib.errors import Error
from ha.mariadb import status as mariadb
from ha.postgresql import status as postgresql
from ha.runner import secrets
from tests.unit.fake_node import named_root
from tests.unit.forecast.databases import LONELY, database, lonely_replica, report

PRIMARY = postgresql.Answer(True, "7", 2, "1/100", "1/100", "15.8", ["max_connections"])
REPLICA = postgresql.Answer(False, "7", 2, "0/FFFFFF00", "0/FFFFFE00", "15.9", [])
ANSWERING = Facts(role="replica")


def found(cluster, agent=POSTGRESQL, **parameters):
    primitive = cluster.cib.root.find(".//primitive[@id='db']")
    block = etree.SubElement(primitive, "instance_attributes", id="given")
    for name, value in {"node_list": "n1 n2 n3", **parameters}.items():
        etree.SubElement(block, "nvpair", id=f"given-{name}", name=name, value=value)
    (only,) = databases_in(cluster.view(), agent)
    return only


def test_the_json_has_the_servers_facts_and_the_agents_reasons(short_path, capsys):
    cluster = report(lonely_replica(short_path), "n1", "unavailable: the disk is full")
    facts = {"n1": postgresql.facts_of(PRIMARY, PRIMARY), "n2": postgresql.facts_of(REPLICA, PRIMARY)}
    show(found(cluster), {**facts, "n3": Facts(error="refused")}, "bytes", "json")
    document = json.loads(capsys.readouterr().out)
    first, second, third = document.pop("servers")
    assert document == {"resource": "db", "lag_unit": "bytes"}
    assert second == {
        "node": "n2", "role": "replica", "timeline": 2, "position": "0/FFFFFE00", "receive_lag": 512, "apply_lag": 256,
        "version": "15.9", "pending_restart": [], "error": None, "promotable": False, "why_not": LONELY,
        "problem": LONELY,
    }  # fmt: skip
    assert (first["promotable"], first["receive_lag"], first["problem"]) == (None, None, "the disk is full")
    assert (third["role"], third["error"], third["why_not"]) == (None, "refused", "its node is in standby")
    assert first.keys() == second.keys() == third.keys()


def test_the_table_has_the_causes_below_it(short_path, capsys):
    cluster = report(database(short_path), "n2", "an old version still runs")
    facts = {"n1": postgresql.facts_of(PRIMARY, PRIMARY), "n2": postgresql.facts_of(REPLICA, PRIMARY)}
    show(found(cluster), {**facts, "n3": Facts(error="refused")}, "bytes", "text")
    assert [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()][1:] == [
        "n1 primary 1/100 on timeline 2 - - 15.8 max_connections -",
        "n2 replica 0/FFFFFE00 on timeline 2 512 bytes 256 bytes 15.9 none yes",
        "n3 no answer - - - - - no: it does not answer",
        "n2: an old version still runs",
        "n3 does not answer: refused",
    ]


def ban_promotion(cluster):
    values = {"id": "ban", "rsc": "db-clone", "node": "n2", "role": "Promoted", "score": "-INFINITY"}
    etree.SubElement(cluster.cib.root.find("configuration/constraints"), "rsc_location", values)


@pytest.mark.parametrize(("change", "why_not"), [
    (lambda cluster: None, None),
    (lambda cluster: cluster.set("n2", "master-db", "-INFINITY"), "its promotion score is -INFINITY"),
    (lambda cluster: cluster.set("n2", "master-db", None), "its agent has set no promotion score"),
    (lambda cluster: cluster.stop("n2"), "its node is offline"),
    (lambda cluster: cluster.set("n2", "maintenance", "true"), "the cluster does not manage it"),
    (lambda cluster: cluster.disable("db"), "the cluster does not run it"),
    (ban_promotion, "a constraint forbids its promotion"),
])  # fmt: skip
def test_why_a_replica_could_not_be_promoted(short_path, change, why_not):
    change(cluster := database(short_path))
    standing = standing_of(found(cluster), "n2", ANSWERING)
    assert (standing.promotable, standing.why_not) == (why_not is None, why_not)


def test_a_server_that_was_promoted_by_hand_is_neither_the_primary_nor_a_successor(short_path):
    servers = found(database(short_path))
    assert "has not promoted it" in standing_of(servers, "n2", Facts(role="primary")).why_not
    assert [servers.primary_among(each) for each in (["n2", "n1"], ["n2", "n3"], [])] == ["n1", None, None]
    assert standing_of(servers, "n9", ANSWERING).why_not == "the cluster has no such node"


def test_all_servers_are_asked_at_the_same_time():
    together = threading.Barrier(3)

    def ask(node):
        together.wait(60)
        if node == "n2":
            raise Error("refused")
        return node.upper()

    assert ask_all(["n1", "n2", "n3"], ask) == ({"n1": "N1", "n3": "N3"}, {"n2": Facts(error="refused")})


@pytest.mark.parametrize(("primary", "lag"), [
    (None, None), (PRIMARY._replace(timeline=3), None), (PRIMARY._replace(system="8"), None),
    (PRIMARY._replace(received="0/1"), 0),
])  # fmt: skip
def test_postgresql_has_a_lag_only_behind_a_comparable_position(primary, lag):
    assert postgresql.facts_of(REPLICA, primary).receive_lag == lag


def test_mariadb_counts_the_transactions_of_all_domains():
    primary = mariadb.parse_answer("read_only\tapplied\tversion\n0\t0-1-20,1-1-5\t10.11.6-MariaDB-log\n")
    replica = mariadb.parse_answer(
        "Slave_IO_State\tGtid_IO_Pos\tLast_Error\n\t0-1-17\t\nread_only\tapplied\tversion\n1\t0-2-10,1-1-4\t10.11.6\n"
    )
    assert mariadb.facts_of(primary, primary) == Facts(role="primary", position="0-1-20,1-1-5", version="10.11.6")
    facts = mariadb.facts_of(replica, primary)
    assert (facts.role, facts.receive_lag, facts.apply_lag) == ("replica", 4, 7)
    with pytest.raises(Error, match="invalid answer"):
        mariadb.parse_answer("")


def test_mariadbs_secret_password_reaches_the_client_only_in_its_environment(short_path):
    root, client = named_root(short_path / "node"), short_path / "client"
    client.write_text('#!/bin/sh\necho "$* with $MYSQL_PWD" >&2\nexit 1\n')
    client.chmod(0o755)
    secrets.write(root, "db", "replication_passwd", "hush")
    cluster = database(short_path, agent=MARIADB[0])
    servers = found(cluster, MARIADB, replication_passwd=secrets.MAGIC, client_binary=str(client))
    with pytest.raises(Error, match=r"--host=n2 .*--port=3306 --user=replication .* with hush$") as failure:
        mariadb.ask(mariadb.login_of(root, servers), "n2")
    assert str(failure.value).count("hush") == 1
    assert mariadb.choose([servers], None) is mariadb.choose([servers], "db-clone") is servers
    with pytest.raises(Error, match="name one of these: db"):
        mariadb.choose([servers], "other")
