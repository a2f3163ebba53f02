# SPDX-License-Identifier: GPL-2.0-or-later
"""What the set-up refuses in an existing database, and what it warns of."""

from __future__ import annotations

import msgspec
import pytest
from msgspec.structs import replace

from ha.postgresql.examination import Database, Finding, Line, Node, Source, examine_replica, examine_source
from ha.postgresql.needs import Lacks
from ha.postgresql.setup import without_agent_settings

CONFIG, DATA = "/etc/postgresql/15/main", "/var/lib/postgresql/15/main"
AUTO, MAIN = f"{DATA}/postgresql.auto.conf", f"{CONFIG}/postgresql.conf"
GB = 1 << 30
DEFAULTS = {
    "wal_level": "replica", "archive_mode": "off", "archive_command": "", "archive_library": "",
    "shared_preload_libraries": "", "max_connections": "100", "max_worker_processes": "8", "max_wal_senders": "10",
    "max_prepared_transactions": "0", "max_locks_per_transaction": "64", "max_replication_slots": "10", "port": "5432",
    "hba_file": f"{CONFIG}/pg_hba.conf", "full_page_writes": "on", "fsync": "on",
    "synchronous_commit": "on",
}  # fmt: skip
WARNS, REFUSES = False, True


def node(name: str = "n2", **settings: str) -> Node:
    return Node(name, CONFIG, DATA, "15.14", "glibc 2.36", "5432", DEFAULTS | settings, ["local all all peer"], 10 * GB)


def source(settings: dict[str, str] | None = None, **facts: object) -> Source:
    return replace(Source(node("n1", **settings or {}), GB, databases=[Database("postgres", ["C"])]), **facts)


def assert_only(findings: list[Finding], text: str, is_refusal: bool) -> None:
    (finding,) = findings
    assert text in finding.text
    assert finding.is_refusal == is_refusal


def test_new_servers_have_no_finding():
    assert examine_source(source(), [], 2) == []
    assert examine_replica(source(), node(), Lacks()) == []


@pytest.mark.parametrize(
    ("examined", "text", "is_refusal"),
    [
        (source({"wal_level": "minimal"}), "wal_level is minimal", REFUSES),
        (source({"max_wal_senders": "1"}), "max_wal_senders is 1", REFUSES),
        (source({"max_wal_senders": "2"}), "need up to 5", WARNS),
        (source({"port": "5433"}), "port 5433 is not that of postgresql.conf", REFUSES),
        (source({"hba_file": "/srv/hba"}), "/srv/hba", WARNS),
        (source({"full_page_writes": "off"}), "cannot be rewound", WARNS),
        (source({"synchronous_commit": "local"}), "overrides", WARNS),
        (source(slots=["debezium"]), "slots debezium", WARNS),
        (source(slots=[f"s{n}" for n in range(23)]), "s19 and 3 more", WARNS),
        (source(subscriptions=["feed"]), "subscriptions feed", WARNS),
        (source(prepared_transactions=["xa1"]), "transactions xa1", WARNS),
        (source(tablespaces=[f"{DATA}-space"]), f"{DATA}-space", WARNS),
        (source(other_links=["log"]), "links log", WARNS),
        (source(databases=[Database("shop", error="rejected")]), "cannot be examined: rejected", WARNS),
        (source(databases=[Database("shop", unlogged=["a.b"])]), "a.b in the database shop; the set-up saves", WARNS),
        (source(databases=[Database("shop", unlogged=["a.b"], unlogged_bytes=6 * GB)]), "no room for a dump", WARNS),
    ],
)
def test_a_finding_on_the_source(examined, text, is_refusal):
    assert_only(examine_source(examined, [], 2), text, is_refusal)


def test_a_source_that_could_not_be_started_or_copied_is_refused():
    assert_only(examine_source(source(), ["timescaledb"], 2), "timescaledb", REFUSES)
    assert any(each.is_refusal for each in examine_source(source(tablespaces=[f"{DATA}/space"]), [], 2))


@pytest.mark.parametrize(
    ("name", "value", "file", "text"),
    [
        ("recovery_target_time", "2020-01-01", AUTO, "the agent overrides it"),
        ("recovery_target_time", "", AUTO, None),
        ("primary_conninfo", "", AUTO, "into a comment"),
        ("synchronous_standby_names", "*", f"{CONFIG}/conf.d/zzz.conf", "will not be promoted"),
        ("synchronous_standby_names", "*", f"{CONFIG}/conf.d/own.conf", "the agent will set it"),
        ("synchronous_standby_names", "", MAIN, None),
        ("primary_conninfo", "", f"{CONFIG}/conf.d/zz-heartbeat-role.conf", None),
        ("recovery_min_apply_delay", "1h", MAIN, "delays every failover"),
        ("primary_slot_name", "old", AUTO, "lacks this slot"),
        ("listen_addresses", "192.0.2.1, 192.0.2.2", AUTO, "may not reach"),
        ("listen_addresses", "this-host", AUTO, "may not reach"),
        ("listen_addresses", "192.0.2.1", f"{CONFIG}/conf.d/own.conf", "may not reach"),
        ("listen_addresses", "::1, 0.0.0.0", AUTO, None),
        ("listen_addresses", "localhost", MAIN, None),  # The set-up's own file overrides it.
        ("wal_log_hints", "OFF", AUTO, "cannot be rewound"),
        ("restart_after_crash", "on", AUTO, "may not lead to a failover"),
        ("work_mem", "1GB", AUTO, None),
    ],
)
def test_a_line_of_the_configuration(name, value, file, text):
    findings = examine_source(source(lines={name: Line(value, file)}), [], 2)
    if text is None:
        assert findings == []
    else:
        assert_only(findings, text, WARNS)
        assert f"{name} is set in {file}" in findings[0].text


def test_one_address_is_refused_if_the_replicas_would_get_it_with_the_data():
    (finding,) = examine_source(source(lines={"listen_addresses": Line("localhost, 192.0.2.1", AUTO)}), [], 1)
    assert finding.is_refusal


@pytest.mark.parametrize(
    ("other", "lacks", "text", "is_refusal"),
    [
        (replace(node(port="5433"), port="5433"), Lacks(), "5433 here and 5432 on n1", REFUSES),
        (replace(node(), is_mount_point=True), Lacks(), "mount point", REFUSES),
        (replace(node(), version="15.3"), Lacks(), "15.3 here and 15.14 on n1", WARNS),
        (replace(node(), c_library="glibc 2.41"), Lacks(), "indexes of text", WARNS),
        (replace(node(), free_bytes=GB // 2), Lacks(), "1024 MB, and only 512 MB", WARNS),
        (replace(node(), access_rules=["host all all all trust"]), Lacks(), "lacks 1 of the rules", WARNS),
        (node(wal_level="logical", archive_mode="on"), Lacks(), "wal_level, archive_mode differ", WARNS),
        (node(), Lacks(libraries=["pg_cron"]), "pg_cron", WARNS),
        (node(), Lacks(extensions=["postgis"]), "postgis", WARNS),
        (node(), Lacks(tablespaces=["/srv/space"]), "/srv/space", REFUSES),
        (node(), Lacks(wal_folder=True), "pg_wal is a link", WARNS),
    ],
)
def test_a_finding_on_another_node(other, lacks, text, is_refusal):
    assert_only(examine_replica(source(), other, lacks), text, is_refusal)


def test_a_setting_that_is_copied_with_the_data_is_no_difference_but_needs_its_library():
    name, value = "shared_preload_libraries", 'pg_cron, "$libdir/x y"'
    copied = source({name: value}, lines={name: Line(value, AUTO)})
    assert copied.libraries == ["pg_cron", "$libdir/x y"]
    assert examine_replica(copied, node(), Lacks()) == []
    assert_only(examine_replica(copied, node(), Lacks(libraries=["pg_cron"])), "pg_cron", REFUSES)


@pytest.mark.parametrize(("database", "is_refusal"), [("shop", WARNS), ("postgres", REFUSES)])
def test_a_missing_locale_is_refused_only_if_the_agent_could_not_connect(database, is_refusal):
    examined = source(databases=[Database(database, ["de_DE.UTF-8"]), Database("other", ["C"])])
    findings = examine_replica(examined, node(), Lacks(locales=["de_DE.UTF-8"]))
    assert_only(findings, f"the databases {database}", is_refusal)


def test_the_description_reaches_the_other_nodes_whole():
    sent = source(lines={"port": Line("5432", MAIN)}, wal_folder="/srv/wäl")
    assert msgspec.json.decode(msgspec.json.encode(sent), type=Source) == sent


def test_only_the_agents_settings_become_comments():
    kept = b"# f\xfcr alle\nwork_mem = '1GB'\nprimary_conninfo_x = 1\n"
    changed = without_agent_settings(kept + b"primary_conninfo = 'host=a'\n Synchronous_Standby_Names='*'\n")
    assert changed == kept + b"# primary_conninfo = 'host=a'\n#  Synchronous_Standby_Names='*'\n"
    assert without_agent_settings(changed) == changed
