# SPDX-License-Identifier: GPL-2.0-or-later
"""The drill compares the nodes of PostgreSQL with its primary. The real job reads each node's files."""

import contextlib
import time

import msgspec
import pytest

from ha.client.drill import running
from ha.client.drill.tasks import tasks_of
from ha.client.status.drills import current_findings
from ha.drill import databases
from ha.drill.keys import Keys
from ha.drill.model import Facts, Interface, NodeFacts, Report
from ha.lib.errors import Error
from ha.pe.model.roles import Role
from ha.postgresql import inventory
from ha.postgresql.examination import Database
from ha.root import Root
from tests.unit.drill.samples import NODES, cluster_of

RECIPE = """resources: {db: {agent: 'ocf:heartbeat:PostgreSQL', promotable: {notify: true},
  params: {node_list: n1 n2 n3, cluster: 15/main}}}"""
SHOP = Database("shop", ["C"], ["ltree"], libraries=["$libdir/ltree", "own"])
RULES = "local all postgres peer\nhost shop shop 198.51.100.0/24 ldap ldapbindpasswd=hunter2\n"


class Host:
    """Stands for `Server`: the files and the settings of one node."""

    name = "15/main"
    as_owner = staticmethod(contextlib.nullcontext)

    def __init__(self, folder):
        self.folder, self.key, self.knows_servers = folder, b"key", True
        (folder / "extension").mkdir(parents=True)
        for file in ("ltree.so", "own.so", "cron.so", "extension/ltree.control", "pg_ident.conf"):
            (folder / file).touch()
        self.write("pg_hba.conf", RULES)
        self.settings = {
            "hba_file": f"{folder}/pg_hba.conf",
            "ident_file": f"{folder}/pg_ident.conf",
            "dynamic_library_path": "$libdir",
            "shared_preload_libraries": "cron",
        }

    def write(self, file, text):
        (self.folder / file).write_text(text)

    def remove(self, *files):
        for file in files:
            (self.folder / file).unlink()

    def configured(self, name):
        return self.settings.get(name, "")

    def run(self, program, option):
        return str(self.folder)


def cluster_with(primary):
    cluster = cluster_of(RECIPE)
    (instance,) = (each for each in cluster.resources[0].children if each.active)
    instance.active[:] = [cluster.node(primary or "n1")]
    instance.orig_role = Role.PROMOTED if primary else Role.UNPROMOTED
    return cluster


class Nodes(dict):
    def __init__(self, folder, monkeypatch):
        super().__init__({name: Host(folder / name) for name in NODES})
        self.databases, self.sent, self._asked = [SHOP], b"", None
        monkeypatch.setattr(running, "unfit_nodes", lambda root, nodes: {})
        monkeypatch.setattr(running, "run_jobs", lambda root, plans, _: {x: self._job(x, plans[x]) for x in plans})
        monkeypatch.setattr(databases, "Server", lambda cluster: self._asked)
        monkeypatch.setattr(inventory, "software_of_databases", lambda server: self.databases)

    def _job(self, name, plan):
        self._asked, keys = self[name], Keys(self[name].key)
        node = NodeFacts(host_name=name, interfaces={"eth0": Interface((f"192.0.2.{name[1]}/24",))})
        servers = databases.examine_servers(plan, keys) if self[name].knows_servers else {}
        report = msgspec.json.encode(Report({"db": Facts()}, key_id=keys.id, node=node, servers=servers))
        self.sent += report + msgspec.json.encode(plan)
        return msgspec.json.decode(report, type=Report)

    def drill(self, primary="n1"):
        """Return the record of a drill."""
        run = running.Run(Root("/nowhere"), tasks_of(cluster_with(primary)), time.monotonic() + 60)
        return run.recorded(None, int(time.time()))

    def findings(self, primary="n1"):
        return shown(self.drill(primary), primary)


def shown(record, primary):
    return {each.coded.id: each.coded for each in current_findings(cluster_with(primary), record)}


@pytest.fixture
def nodes(tmp_path, monkeypatch):
    return Nodes(tmp_path, monkeypatch)


def test_nodes_that_rightly_differ_have_no_finding(nodes):
    for name, peer in (("n1", "192.0.2.2"), ("n2", "192.0.2.1"), ("n3", "192.0.2.1")):
        nodes[name].write("pg_hba.conf", f"# {name}\nhost replication backup {peer}/32 md5\n{RULES}")
    nodes["n3"].write("pg_hba.conf", f"host all report all md5\nhost replication backup 192.0.2.2/32 md5\n{RULES}")
    nodes["n2"].write("pg_hba.conf", f"{RULES}host replication backup 192.0.2.1/32 md5\nhost all all all reject\n")
    nodes["n2"].settings["shared_preload_libraries"] = "own, $libdir/cron.so"
    assert nodes.findings() == {}


@pytest.mark.parametrize(
    ("files", "topic", "text"),
    [
        (("ltree.so", "extension/ltree.control"), "extensions", "the extensions ltree are not installed on n2"),
        (("ltree.so",), "libraries", "the libraries $libdir/ltree are not installed on n2"),
        (("own.so",), "libraries", "fail there in the databases shop"),
        (("cron.so",), "preloaded", "the libraries cron, which n1 preloads"),
    ],
)
def test_missing_software_is_found_and_stays_after_a_switchover(nodes, files, topic, text):
    nodes["n2"].remove(*files)
    record, identity = nodes.drill(), f"database-lacks:db,n2,{topic}"
    assert list(shown(record, "n1")) == list(shown(record, "n2")) == list(nodes.findings("n2")) == [identity]
    assert text in shown(record, "n1")[identity].text


@pytest.mark.parametrize(("field", "text"), [("locales", "nobody can connect"), ("collation_locales", "collations")])
def test_a_missing_locale(nodes, field, text):
    nodes.databases = [Database("shop", **{field: ["xx_XX.UTF-8"]})]
    assert text in nodes.findings()["database-lacks:db,n3,xx_XX.UTF-8"].text


def test_a_missing_rule_is_named_by_its_line_and_no_password_leaves_a_node(nodes):
    nodes["n2"].write("pg_hba.conf", RULES.replace("hunter2", "hunter3"))
    record = nodes.drill()
    (finding,) = shown(record, "n1").values()
    assert finding.id == "replica-differs:db,n2,pg_hba.conf" and "/n1/pg_hba.conf:2 on n1 to n2" in finding.remedy
    assert b"hunter" not in nodes.sent + msgspec.json.encode(record)
    assert shown(record, "n2") == {}
    nodes["n2"].write("pg_hba.conf", RULES)
    assert nodes.findings() == {}


def test_the_promoted_node_is_the_reference(nodes):
    nodes["n3"].write("pg_ident.conf", "staff root postgres\n")
    assert nodes.findings("n1") == {}
    assert list(nodes.findings("n3")) == [f"replica-differs:db,{name},pg_ident.conf" for name in ("n1", "n2")]


def test_a_rejection_ahead_of_the_rules_and_a_library_that_is_not_preloaded(nodes):
    nodes["n2"].write("pg_hba.conf", f"host all all all reject\n{RULES}")
    nodes["n3"].settings["shared_preload_libraries"] = ""
    assert list(nodes.findings()) == ["replica-differs:db,n2,rejections", "replica-differs:db,n3,preloading"]


def test_what_cannot_be_compared_is_said(nodes):
    nodes.databases = [Database("shop", error="too many clients")]
    nodes["n2"].knows_servers, nodes["n3"].key = False, b"other"
    codes = ["drill-database-unreadable:db,n1", "drill-needs-upgrade:db,n2", "drill-keys-differ:db,n3"]
    assert list(nodes.findings()) == codes


def test_a_primary_that_does_not_answer_leaves_all_unchecked(nodes, monkeypatch):
    def refuse(server):
        raise Error("connection refused")

    monkeypatch.setattr(inventory, "software_of_databases", refuse)
    assert list(nodes.findings()) == [f"drill-database-unreadable:db,{name}" for name in NODES]


def test_without_a_primary_nothing_is_checked_until_there_is_one(nodes):
    record = nodes.drill(None)
    assert list(shown(record, None)) == [f"drill-no-primary:db,{name}" for name in NODES]
    assert shown(record, "n1") == {}
