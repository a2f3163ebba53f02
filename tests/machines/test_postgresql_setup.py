# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-postgresql setup` on a database that is in use: what it reports, carries over, and puts back after a failure."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.machines import postgresql_recipe as recipe
from tests.machines.cluster import TIMEOUT_S, Cluster, booted
from tests.machines.postgresql_recipe import query

SETTINGS, FOLDER = f"/etc/postgresql/{recipe.VERSION}/main", f"/var/lib/postgresql/{recipe.VERSION}"
DATA, UNIT, SETUP = f"{FOLDER}/main", f"postgresql@{recipe.VERSION}-main", "ha-postgresql setup n2 n3"
WAL, SPACE = "/srv/wal", "/srv/space"
STATE = f"""systemctl is-active {UNIT}; systemctl is-enabled {UNIT}
find {SETTINGS} {DATA}/postgresql.auto.conf -type f | sort | xargs md5sum
ls -i {FOLDER}; readlink {DATA}/pg_wal; ls {WAL} {SPACE} | grep -v '^0'; true"""
FACTS = """SELECT system_identifier, pg_is_in_recovery(), current_setting('listen_addresses'),
current_setting('wal_keep_size'), to_regrole('ha_replication') FROM pg_control_system()"""
SHOP = "o'shop ä"


@pytest.fixture
def hosts() -> Iterator[Cluster]:
    with booted(images.with_product(recipe.servers())) as cluster:
        cluster.create("heartbeat")
        cluster.run_on_all(f"install -d -o postgres -m 700 {WAL} {SPACE}")
        yield cluster


def state(cluster: Cluster) -> list[tuple[str, str]]:
    return [(cluster[name].run(STATE).stdout, query(cluster, name, FACTS)) for name in cluster.nodes]


def started_at(cluster: Cluster) -> str:
    return query(cluster, "n1", "SELECT pg_postmaster_start_time()")


def link_wal(cluster: Cluster, node: str) -> None:
    move = f"mv {DATA}/pg_wal/* {WAL} && rmdir {DATA}/pg_wal && ln -s {WAL} {DATA}/pg_wal"
    cluster.run(node, f"systemctl stop {UNIT} && {move} && systemctl start {UNIT}")


def in_shop(cluster: Cluster, *arguments: str) -> str:
    return (
        cluster["n1"].run(["setpriv", "--reuid=postgres", f"{recipe.PROGRAMS}/psql", "-XAtq", *arguments, SHOP]).stdout
    )


def test_a_refusal_comes_before_any_change(hosts: Cluster) -> None:
    began = started_at(hosts)
    for node, lines, reason in (
        ("n1", "wal_level = minimal\nmax_wal_senders = 0", "wal_level is minimal"),
        ("n1", "shared_preload_libraries = absent", "shared_preload_libraries has absent"),
        ("n3", "port = 5433", "the port is 5433 here and 5432 on n1"),
    ):
        hosts[node].write(f"{SETTINGS}/conf.d/own.conf", f"{lines}\n")
        before = state(hosts)
        assert reason in hosts.run("n1", f"! {SETUP}")
        assert state(hosts) == before
        hosts.run(node, f"rm {SETTINGS}/conf.d/own.conf")

    query(hosts, "n1", f"CREATE TABLESPACE space LOCATION '{SPACE}'")
    query(hosts, "n1", "CREATE EXTENSION hstore")
    query(hosts, "n1", "ALTER SYSTEM SET shared_preload_libraries = auto_explain")
    hosts.run("n1", "cp -r /usr/lib/locale/C.utf8 /usr/lib/locale/xx_XX.utf8")
    query(hosts, "n1", "CREATE DATABASE foreign_words TEMPLATE template0 LOCALE 'xx_XX.utf8'")
    hosts.run("n2", "rm /usr/lib/postgresql/*/lib/auto_explain.so /usr/share/postgresql/*/extension/hstore.control")
    hosts.run("n2", f"rmdir {SPACE}")
    output = hosts.run("n1", f"! {SETUP}")
    for text in ("libraries auto_explain", "extensions hstore", "locale xx_XX.utf8", f"{SPACE} cannot be copied"):
        assert text in output
    assert started_at(hosts) == began


def test_a_failure_or_an_interrupt_leaves_every_server_as_it_was(hosts: Cluster) -> None:
    for name in ("n1", "n2"):
        link_wal(hosts, name)
        hosts.run(name, f"systemctl enable {UNIT} && printf '# f\\374r alle\\n' >>{SETTINGS}/pg_hba.conf")
    query(hosts, "n1", f"CREATE TABLESPACE space LOCATION '{SPACE}'")
    before = state(hosts)

    # n2 has its copy already when that of n3 fails.
    rule = f"to {hosts['n1'].address} ipproto tcp dport 5432 prohibit"
    hosts.run("n3", f"ip rule add {rule}")
    output = hosts.run("n1", f"! {SETUP}")
    assert "n2: the former data is kept" in output and "stopped at n3" in output
    assert state(hosts) == before
    hosts.run("n3", f"ip rule delete {rule}")

    # The copy of n3 is slow, and the operator loses patience or the terminal.
    program = f"{recipe.PROGRAMS}/pg_basebackup"
    hosts.run("n3", f"mv {program} {program}.real")
    hosts["n3"].write(program, f'#!/bin/sh\nexec {program}.real --max-rate=32k "$@"\n')
    hosts.run("n3", f"chmod 755 {program}")
    copies = "pg_stat_progress_basebackup JOIN pg_stat_activity USING (pid)"
    copying = f"SELECT count(*) FROM {copies} WHERE client_addr = '{hosts['n3'].address}'"
    for name in ("SIGINT", "SIGHUP"):
        hosts.run("n1", f"systemd-run --collect --unit setup {SETUP}")
        wait_until(lambda: query(hosts, "n1", copying, check=False) == "1", TIMEOUT_S, every=0.5, what="the last copy")
        hosts.run("n1", f"systemctl kill --signal {name} setup")
        wait_until(lambda: hosts["n1"].run("systemctl is-active setup", check=False).returncode, TIMEOUT_S, every=0.5)
        assert state(hosts) == before

    hosts.run("n3", f"mv {program}.real {program}")
    hosts.run("n1", SETUP)
    for name in ("n1", "n2"):
        hosts[name].reboot()
        assert not hosts[name].processes("postgres")


def test_a_failure_after_the_copies_is_undone_also_on_a_source_that_was_stopped(hosts: Cluster) -> None:
    query(hosts, "n1", "CREATE UNLOGGED TABLE cart AS SELECT 7")
    hosts.run("n1", f"ln -sf /bin/false {recipe.PROGRAMS}/pg_dump")
    before = state(hosts)
    assert "cannot save the unlogged tables" in hosts.run("n1", f"! {SETUP}")
    assert state(hosts) == before

    hosts.run("n1", f"systemctl stop {UNIT}")
    assert "cannot save the unlogged tables" in hosts.run("n1", f"! {SETUP}")
    assert not hosts["n1"].processes("postgres")
    hosts.run("n1", f"systemctl start {UNIT}")
    assert state(hosts) == before
    assert query(hosts, "n1", "TABLE cart") == "7"


def test_a_used_database_serves_during_the_copies_and_keeps_its_rows_and_its_link(hosts: Cluster) -> None:
    query(hosts, "n1", f'CREATE DATABASE "{SHOP}"')
    table = '"Cart.* ö"'
    in_shop(hosts, "-c", f"CREATE UNLOGGED TABLE {table} (id serial, item text); INSERT INTO {table} VALUES (7, 'tea')")
    query(hosts, "n1", "SELECT pg_create_physical_replication_slot('barman')")
    hosts.run("n1", f"""echo "listen_addresses = '*'" >>{SETTINGS}/postgresql.conf""")
    for line in ("recovery_target_name = 'before'", "primary_conninfo = 'host=n9'"):
        query(hosts, "n1", f"ALTER SYSTEM SET {line}")
    link_wal(hosts, "n1")
    hosts.run("n3", f"rmdir {WAL}")
    stops = "grep -c 'database system is shut down' /var/log/postgresql/postgresql-*-main.log"
    earlier_stops = int(hosts.run("n1", stops))

    output = hosts.run("n1", SETUP)
    warnings = output.partition("n2: copying")[0]
    for text in (table, "slots barman", "recovery_target_name", "primary_conninfo", "n3: warning: pg_wal is a link"):
        assert text in warnings
    assert int(hosts.run("n1", stops)) == earlier_stops + 1
    assert hosts.run_on_all(f"realpath {DATA}/pg_wal") == [f"{WAL}\n", f"{WAL}\n", f"{DATA}/pg_wal\n"]

    hosts.start("heartbeat")
    hosts.await_nodes(hosts.nodes)
    with hosts.disturbing(*hosts.nodes):
        hosts["n1"].write("/root/database.yaml", recipe.configuration())
        hosts.run("n1", "crm_attribute --name stonith-enabled --update false && ha apply --merge database.yaml")
        assert recipe.await_healthy(hosts) == "n1"
        assert in_shop(hosts, "-c", f"TABLE {table}") == ""
        in_shop(hosts, "-f", hosts.run("n1", f"ls {DATA}.unlogged-*/*.sql").strip())
        assert in_shop(hosts, "-c", f"TABLE {table}") == "7|tea\n"

        hosts.run("n2", "ha resource ban postgresql n2 && ha-postgresql copy && ha resource clear postgresql")
        assert recipe.await_healthy(hosts) == "n1"
        assert hosts.run("n2", f"readlink {DATA}/pg_wal; ls {WAL} | grep -v ^0").split() == [WAL, "archive_status"]
        assert not hosts.run("n2", f"find {DATA}.old-* -type l")
