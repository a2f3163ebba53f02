# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/mariadb.md while a client writes. No confirmed write may be lost."""

from __future__ import annotations

import contextlib
import json
import shlex
from collections.abc import Iterator

import pytest

from ha.lib.log_events import OperationFinished
from tests.lab.hosts import now, wait_until
from tests.lab.machines import images
from tests.lab.writing_client import WritingClient, writing
from tests.machines import mariadb_recipe as recipe
from tests.machines.cluster import INSTALL, TIMEOUT_S, Cluster, deliver_package
from tests.machines.logins import forbid_root_login
from tests.machines.mariadb_recipe import await_healthy, between, primaries, query
from tests.machines.recipes import await_no_warning, holders, in_use, text_in_release
from tests.machines.witness import logged_events
from tests.real.support.false_alarms import assert_no_false_alarm

WRITE_EVERY_S = 0.25
ADD, CONNECT = "Add MariaDB to the cluster", "Connect the clients"
SWITCH, RETURN = "Switch over to another node", "When a node returns"
LOSSES, SETTINGS = "What can be lost, and what safety costs", "Settings"
TUNING, PASSWORDS = "Raise or lower a setting", "Passwords"
BACKUP, UPGRADE = "Backup and restore", "Upgrade MariaDB"
EARLIER_SETTINGS = """log_slave_updates=on
gtid_strict_mode=on
rpl_semi_sync_master_enabled=on
rpl_semi_sync_slave_enabled=on
init_rpl_role=SLAVE"""
EARLIER_ACCOUNT = """SUPER, READ_ONLY ADMIN, REPLICATION SLAVE, REPLICATION SLAVE ADMIN, BINLOG MONITOR, PROCESS, RELOAD
ON *.* TO replication@'%';
REPLACE INTO mysql.gtid_slave_pos VALUES (0, 1, 1, 1); -- """
KILL_SERVER = "kill -KILL $(cat /run/mysqld/mysqld.pid)"


@contextlib.contextmanager
def database() -> Iterator[Cluster]:
    """Yield a cluster with the recipe. A fenced machine stays off until the test turns it on."""
    with in_use(images.with_product(recipe.servers())) as cluster:
        cluster.switch.boots_machines = False
        recipe.prepare(cluster)
        recipe.reader(cluster).follow(between(ADD, CONNECT))
        recipe.finish(cluster)
        yield cluster


@contextlib.contextmanager
def losing_no_write(cluster: Cluster) -> Iterator[WritingClient]:
    with writing(cluster.machines.network, recipe.service(), WRITE_EVERY_S) as client:
        yield client
    assert not client.lost()
    await_healthy(cluster)
    checksums = "CHECKSUM TABLE shop.numbers, office.ticks"
    wait_until(lambda: len({query(cluster, name, checksums) for name in cluster.nodes}) == 1, TIMEOUT_S, every=1)


def roles(cluster: Cluster) -> list[str]:
    """Wait until the servers are healthy, and return the primary's node and then the others."""
    primary = await_healthy(cluster)
    return sorted(cluster.nodes, key=lambda name: name != primary)


def cut_replication(cluster: Cluster, primary: str, *replicas: str, verb: str = "add") -> None:
    """Drop what the primary's server sends to these nodes, until its next boot. The cluster's own packets pass."""
    for name in replicas:
        cluster.run(primary, f"ip rule {verb} to {cluster[name].address} ipproto tcp sport 3306 blackhole")


def stop_applying(cluster: Cluster, replica: str) -> None:
    """Lock the table, so that the replica receives and confirms writes without applying them."""
    cluster.run(replica, "systemd-run --collect --unit lock mariadb -e 'LOCK TABLES shop.numbers READ; DO SLEEP(3600)'")
    await_threads(cluster, replica, "state = 'Waiting for table metadata lock'")


def await_threads(cluster: Cluster, node: str, condition: str, count: int = 1) -> None:
    sql = f"SELECT COUNT(*) >= {count} FROM information_schema.processlist WHERE {condition}"
    wait_until(lambda: query(cluster, node, sql, check=False) == "1", TIMEOUT_S, every=0.5, what=condition)


def assert_commits_wait(cluster: Cluster, client: WritingClient, primary: str) -> None:
    """Wait until commits have waited for longer than MariaDB's default of 10 s, and assert that none has passed."""
    since = now()
    await_threads(cluster, primary, "user = 'client' AND time > 11", 3)
    assert client.count_since(since) == 0


def await_problem(cluster: Cluster, node: str, text: str) -> None:
    def is_reported() -> bool:
        return any(text in each["text"] for each in cluster.status(node)["problems"])

    wait_until(is_reported, TIMEOUT_S, every=2, what=f"a problem with '{text}'")


def lose(cluster: Cluster, node: str) -> None:
    """Cut a machine's power, and wait until it is fenced."""
    cluster.to_be_fenced.append(node)
    cluster[node].power_off()
    cluster.await_nodes([name for name in cluster.nodes if name != node])


def power_on(cluster: Cluster, *nodes: str) -> None:
    boots = {name: cluster[name].boots for name in nodes}
    for name in nodes:
        cluster[name].power_on()
    for name in nodes:
        cluster[name].await_boot(after=boots[name])


def crash_replica(cluster: Cluster, node: str) -> None:
    """Kill a replica's server, and wait until the cluster has restarted it."""
    pid_file = "cat /run/mysqld/mysqld.pid"
    before = cluster.run(node, f"{pid_file}; {KILL_SERVER}")
    wait_until(lambda: cluster[node].run(pid_file, check=False).stdout not in ("", before), TIMEOUT_S, every=1)
    cluster.run(node, "crm_resource --wait")


def assert_no_promotion_without(cluster: Cluster, node: str, *missing: str) -> None:
    await_problem(cluster, node, f"only on a server that does not answer: {' '.join(sorted(missing))}")
    cluster.run(node, "crm_resource --wait")
    assert primaries(cluster) == []


def promotions(cluster: Cluster) -> int:
    events = (event for machine in cluster.machines for event in logged_events(machine))
    return sum(isinstance(event, OperationFinished) and event.operation == "promote" for event in events)


def await_event_on(cluster: Cluster, primary: str) -> None:
    """Wait until the database's event has run on this node, and assert that no other server would run it."""
    last = query(cluster, primary, "SELECT COALESCE(MAX(id), 0) FROM office.ticks")
    newer = f"SELECT DISTINCT server FROM office.ticks WHERE id > {last}"
    servers = wait_until(lambda: query(cluster, primary, newer), TIMEOUT_S, every=0.5, what="a run of the event")
    assert servers == str(cluster[primary].number)
    others = [each.name for each in cluster.machines.on() if each.name != primary]
    assert {query(cluster, name, "SELECT @@event_scheduler") for name in others} == {"OFF"}


def move(cluster: Cluster, node: str) -> None:
    cluster.run(node, recipe.SWITCHOVER.format(node=node))
    assert await_healthy(cluster) == node


def server_pids(cluster: Cluster) -> list[str]:
    return cluster.run_on_all("cat /run/mysqld/mysqld.pid")


@pytest.mark.gate
def test_a_used_database_survives_a_switchover_and_a_power_cut() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        first, second, _ = roles(cluster)
        query(
            cluster, first, "CREATE EVENT office.purge ON SCHEDULE EVERY 1 SECOND DISABLE DO DELETE FROM office.staff"
        )
        await_no_warning(cluster)
        await_event_on(cluster, first)

        move(cluster, second)
        await_event_on(cluster, second)

        lose(cluster, second)
        client.await_writes()
        (third,) = primaries(cluster)
        await_event_on(cluster, third)
        await_problem(cluster, third, f"a failover needs the server on {second} too")
        power_on(cluster, second)
        assert query(cluster, third, "SELECT COUNT(*) FROM office.staff") == "2"


def test_a_switchover_a_power_cut_and_a_roll() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        switchover, roll = between(SWITCH, RETURN)
        _, second, _ = roles(cluster)
        await_no_warning(cluster)
        assert_no_false_alarm(cluster["n1"])
        assert not cluster.status("n1")["unchecked"]
        servers = json.loads(cluster.run("n1", "ha-mariadb status --output-as json"))["servers"]
        assert sorted(each["role"] for each in servers) == ["primary", "replica", "replica"]

        with client.waiting("switchover"), client.measuring("switchover"):
            recipe.reader(cluster, {"mariadb n2": f"mariadb {second}"}).follow([switchover])
        assert await_healthy(cluster) == second
        assert holders(cluster, recipe.ADDRESS) == [second]

        with client.waiting("power cut"), client.measuring("power cut"):
            lose(cluster, second)
        power_on(cluster, second)
        primary = await_healthy(cluster)
        assert primary != second
        await_no_warning(cluster)

        before, boots = promotions(cluster), {name: cluster[name].boots for name in cluster.nodes}
        with client.measuring("roll"):
            recipe.reader(cluster).follow([roll], on=second)
            for name in cluster.nodes:
                wait_until(lambda name=name: cluster[name].boots > boots[name], 5 * TIMEOUT_S, every=1, what="a reboot")
                cluster[name].await_boot()
            assert await_healthy(cluster) != primary
        cluster.settle()
        await_no_warning(cluster)
        assert promotions(cluster) == before + 1
        print(f"waiting requests were released after {client.releases_s} s")


def test_replication_is_cut_before_the_primary_is_lost() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        # The successor lacks writes, the other replica has not applied them, and the last commits have reached neither.
        primary, behind, ahead = roles(cluster)
        stop_applying(cluster, ahead)
        client.await_writes()
        cut_replication(cluster, primary, behind)
        await_problem(cluster, primary, f"cannot log in to the primary on {primary}")
        client.await_writes()
        cut_replication(cluster, primary, ahead)
        assert_commits_wait(cluster, client, primary)
        cluster.run(ahead, f"ha resource ban mariadb {ahead} --promoted")
        lose(cluster, primary)
        client.await_writes()
        assert primaries(cluster) == [behind]
        assert not client.lost()
        power_on(cluster, primary)
        cluster.run(ahead, "ha resource clear mariadb")
        assert await_healthy(cluster) == behind
        assert "truncated binlog" in cluster.run(primary, "grep -i truncated /var/log/mysql/error.log")

        # Waiting commits take all connections. The replicas must still be able to return.
        primary, *replicas = roles(cluster)
        query(cluster, primary, "SET GLOBAL max_connections = 20")
        cut_replication(cluster, primary, *replicas)
        query(cluster, primary, "KILL USER replication")
        wait_until(lambda: "Too many connections" in client.last_error, TIMEOUT_S, what="a full server")
        cut_replication(cluster, primary, *replicas, verb="delete")
        assert await_healthy(cluster) == primary
        query(cluster, primary, "SET GLOBAL max_connections = DEFAULT")

        # A demotion must not confirm the commits that wait.
        cut_replication(cluster, primary, *replicas)
        await_threads(cluster, primary, "user = 'client' AND time > 1", 3)
        writers = 'for n in 1 2 3; do (mariadb -e "INSERT INTO shop.numbers VALUES (-$n)" && touch confirmed) & done'
        cluster.run(primary, f"({writers}) >/dev/null 2>&1")
        await_threads(cluster, primary, "info LIKE 'INSERT INTO shop.numbers VALUES (-%'", 3)
        cluster.run(primary, f"crm_standby --node {primary} --update on")
        wait_until(lambda: primaries(cluster) not in ([], [primary]), TIMEOUT_S, every=1, what="a new primary")
        assert not cluster[primary].path("/root/confirmed").exists()
        cut_replication(cluster, primary, *replicas, verb="delete")
        cluster.run(primary, f"ha node online {primary}")


def test_no_server_is_promoted_that_may_lack_a_write() -> None:
    with database() as cluster:
        with losing_no_write(cluster) as client:
            # The only replica that has the last writes is stopped when the primary is lost.
            primary, only, other = roles(cluster)
            cut_replication(cluster, primary, other)
            client.await_writes()
            cluster.run(only, f"ha node standby {only}")
            lose(cluster, primary)
            assert_no_promotion_without(cluster, other, primary, only)
            assert "has no primary" in cluster[other].run("ha-mariadb copy", check=False).stderr
            cluster.run(only, f"ha node online {only}")
            client.await_writes()
            power_on(cluster, primary)

            # It crashes before it has applied them, so that only the primary has them.
            primary, only, other = roles(cluster)
            cut_replication(cluster, primary, other)
            stop_applying(cluster, only)
            client.await_writes()
            cut_replication(cluster, primary, only)
            crash_replica(cluster, only)
            lose(cluster, primary)
            assert_no_promotion_without(cluster, other, primary)
            power_on(cluster, primary)
            client.await_writes()
            assert not client.lost()

            # All nodes lose power, and no replica has applied the last writes.
            for replica in roles(cluster)[1:]:
                stop_applying(cluster, replica)
            client.await_writes()
            for machine in cluster.machines:
                machine.power_off()
            power_on(cluster, *cluster.nodes)

        # The operator gives up the lost primary.
        primary, *replicas = roles(cluster)
        cut_replication(cluster, primary, replicas[0])
        crash_replica(cluster, replicas[0])
        lose(cluster, primary)
        assert_no_promotion_without(cluster, replicas[0], primary)
        for name in replicas:
            recipe.reader(cluster).follow(between(LOSSES, SETTINGS), on=name)
        successor = wait_until(lambda: primaries(cluster), TIMEOUT_S, every=1, what="a primary")[0]
        query(cluster, successor, "DELETE FROM shop.numbers")
        with writing(cluster.machines.network, recipe.service(), WRITE_EVERY_S):
            power_on(cluster, primary)


def test_a_broken_replica_is_reported_and_copied_again() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        forbid_root_login(cluster.machines)
        primary, broken, _ = roles(cluster)
        assert "is the primary, so its data stays" in cluster[primary].run("ha-mariadb copy", check=False).stderr
        query(cluster, broken, "CREATE DATABASE only_here")
        await_problem(cluster, primary, f"run on {broken}: ha-mariadb copy")

        cluster.run(primary, "chmod -x /usr/bin/mariadb-backup")
        assert "is unchanged" in cluster[broken].run("ha-mariadb copy", check=False).stderr
        cluster.run(primary, "chmod +x /usr/bin/mariadb-backup")
        assert not cluster[broken].path("/var/lib/mysql.copy").exists()
        recipe.reader(cluster).follow(between(RETURN, LOSSES), on=broken)
        cluster.run(broken, "test -d /var/lib/mysql.old-*/only_here && test ! -e /var/lib/mysql/only_here")
        assert await_healthy(cluster) == primary
        await_no_warning(cluster)

        cluster.run(broken, f"ha resource move mariadb {broken}")
        assert await_healthy(cluster) == broken
        with client.measuring("crash of the server"):
            cluster.run(broken, KILL_SERVER)

        primary = await_healthy(cluster)
        query(cluster, primary, "SET GLOBAL rpl_semi_sync_master_timeout = 10000")
        await_problem(cluster, primary, "the server could lose writes")


def test_a_preferred_server_that_has_missed_the_binary_logs_gives_way_to_the_others() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        primary, other, outdated = roles(cluster)
        cluster.run(primary, f"ha node standby {outdated}")
        client.await_writes()
        for name in (primary, other):
            query(cluster, name, "FLUSH LOCAL LOGS; DO SLEEP(3); PURGE BINARY LOGS BEFORE NOW()")
        cluster.run(primary, f"ha resource stop mariadb && ha node online {outdated}")
        cluster.run(primary, f"crm_resource --move --resource mariadb-clone --promoted --node {outdated}")
        cluster.run(primary, "ha resource start mariadb --no-wait")
        client.await_writes()
        assert outdated not in primaries(cluster)
        cluster.run(primary, "ha resource clear mariadb")
        cluster.run(outdated, "ha-mariadb copy")


def test_refused_logins_and_a_full_server_stop_nothing() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        primary, replica, _ = roles(cluster)
        before = server_pids(cluster)
        query(cluster, primary, "ALTER USER root@localhost IDENTIFIED BY 'only'")
        await_problem(cluster, primary, f"on {primary}: the agent cannot log in as root")
        await_problem(cluster, primary, f"on {replica}: could not take over: the agent cannot log in as root")
        cluster.run(primary, "ha resource cleanup mariadb")
        client.await_writes()
        repair = {'mariadb -e "': 'mariadb -ponly -e "SET sql_log_bin = 0; '}
        for name in cluster.nodes:
            recipe.reader(cluster, repair).follow(between(PASSWORDS, BACKUP)[:1], on=name)
        await_no_warning(cluster)

        query(cluster, primary, "SET GLOBAL max_connections = 10")
        hold = "systemd-run --quiet --collect --unit hold-$n --property Restart=always --property StartLimitBurst=0"
        cluster.run(primary, f"for n in $(seq 11); do {hold} mariadb -e 'DO SLEEP(3600)'; done")
        await_problem(cluster, primary, f"on {primary}: the agent cannot log in: Too many connections")
        cluster.run(primary, "systemctl stop 'hold-*'")
        reset = "SET GLOBAL max_connections = DEFAULT; SELECT 1"
        wait_until(lambda: query(cluster, primary, reset, check=False), TIMEOUT_S, every=1, what="a free connection")
        await_no_warning(cluster)

        query(cluster, primary, "REVOKE REPLICATION SLAVE ON *.* FROM replication")
        await_problem(cluster, primary, "could not take over: on n")
        query(cluster, primary, "GRANT REPLICATION SLAVE ON *.* TO replication")
        await_no_warning(cluster)
        assert server_pids(cluster) == before


def test_neither_a_lock_on_a_replica_nor_a_default_for_applications_holds_up_a_failover() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        defaults = "sql_select_limit = 1, GLOBAL sql_safe_updates = 1, GLOBAL max_statement_time = 900"
        for name in cluster.nodes:
            query(cluster, name, f"SET GLOBAL {defaults}")
        for lock in ("FLUSH TABLES WITH READ LOCK", "BEGIN; SELECT COUNT(*) FROM shop.numbers LOCK IN SHARE MODE"):
            await_no_warning(cluster)
            primary, *replicas = roles(cluster)
            for name in replicas:
                cluster.run(name, f"systemd-run --collect mariadb -e '{lock}; DO SLEEP(3600)'")
                await_threads(cluster, name, "state = 'User sleep'")
            client.await_writes()
            lose(cluster, primary)
            client.await_writes()
            (successor,) = primaries(cluster)
            assert successor in replicas
            power_on(cluster, primary)

        primary, replica, _ = roles(cluster)
        for name in cluster.nodes:  # The limit would also hide the client's own rows.
            query(cluster, name, "SET GLOBAL sql_select_limit = DEFAULT")
        assert not client.lost()
        cluster[replica].write("/etc/mysql/conf.d/filter.cnf", "[mysqld]\nbinlog_ignore_db=scratch\n")
        cluster[primary].write("/etc/mysql/conf.d/client.cnf", f"[client]\nhost={recipe.ADDRESS}\n")
        cluster.run(replica, "ha-mariadb copy")
        cluster.run(primary, "rm /etc/mysql/conf.d/client.cnf")
        await_problem(cluster, replica, f"on {replica}: a failover loses the writes that binlog_do_db")


def test_a_long_recovery_a_frozen_server_and_a_full_disk() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        # The restarted server opens only when somebody has written to this pipe.
        crashed = await_healthy(cluster)
        gate = "/etc/mysql/mariadb.conf.d/99-gate.cnf"
        cluster[crashed].write(gate, "[mysqld]\ninit_file=/run/gate\n")
        cluster.run(crashed, f"mkfifo /run/gate; {KILL_SERVER}")
        client.await_writes()
        await_problem(cluster, crashed, "still in its crash recovery")
        cluster.run(crashed, f"rm {gate}; echo 'DO 1;' >/run/gate")
        frozen = await_healthy(cluster)
        assert frozen != crashed

        cluster.run(frozen, KILL_SERVER.replace("-KILL", "-STOP"))
        client.await_writes()
        _, small, _ = roles(cluster)

        cluster.run(small, f"ha resource cleanup mariadb && ha node standby {small}")
        cluster.run(small, "cd /var/lib && mv mysql large && mkdir mysql && mount -t tmpfs -o size=200M small mysql")
        cluster.run(small, f"cp -a /var/lib/large/. /var/lib/mysql && ha node online {small}")
        await_healthy(cluster)
        move(cluster, small)
        before = server_pids(cluster)
        cluster.run(small, "! cat /dev/zero >/var/lib/mysql/ballast")
        await_problem(cluster, small, f"unavailable on {small}: the disk of /var/lib/mysql")
        cluster.run(small, "rm /var/lib/mysql/ballast")
        client.await_writes()
        await_no_warning(cluster)
        assert server_pids(cluster) == before


def test_the_routine_of_an_administrator() -> None:
    with database() as cluster:
        with losing_no_write(cluster) as client:
            primary, replica, _ = roles(cluster)
            before = server_pids(cluster)
            password = "Grüße 😀 '\"\\ //;"
            literal = "'" + password.replace("\\", "\\\\").replace("'", "''") + "'"
            typed = {
                "'new-secret'": literal.replace("\\", "\\\\").replace('"', '\\"'),
                "value new-secret": f"value {shlex.quote(password)}",
                "mariadb -e": "mariadb --default-character-set=utf8mb4 -e",
            }
            recipe.reader(cluster, typed).follow(between(PASSWORDS, BACKUP), on=primary)
            query(cluster, primary, "KILL USER replication")
            client.await_writes()
            await_no_warning(cluster)
            assert server_pids(cluster) == before

            query(cluster, primary, "CREATE TABLE office.notes (n INT) ENGINE=MyISAM")
            await_problem(cluster, primary, "such as office.notes")
            query(cluster, primary, "ALTER TABLE office.notes ENGINE=InnoDB")
            await_no_warning(cluster)

            for value in ("300", "100"):
                recipe.reader(cluster, {"=300": f"={value}"}).follow(between(TUNING, recipe.EXISTING))
                assert {query(cluster, name, "SELECT @@max_connections") for name in cluster.nodes} == {value}

            cluster.run_on_all("cd /usr/sbin && cp -a mariadbd new && mv new mariadbd")
            for name in cluster.nodes:  # The roll would stop for a warning that appears after its start.
                await_problem(cluster, primary, f"on {name}: the server still runs its old version")
            recipe.reader(cluster).follow(between(UPGRADE, ""))
            await_no_warning(cluster)
            await_event_on(cluster, await_healthy(cluster))

        primary, replica, _ = roles(cluster)
        backup, restore = between(BACKUP, UPGRADE)
        recipe.reader(cluster).follow([backup], on=replica)
        moment = query(cluster, primary, "INSERT INTO office.staff VALUES ('Edsger'); SELECT NOW() + INTERVAL 1 SECOND")
        wait_until(lambda: query(cluster, primary, "SELECT NOW()") > moment, TIMEOUT_S, every=0.5)
        query(cluster, primary, "DROP TABLE office.staff")
        recipe.reader(cluster, {"2027-01-04 12:00:00": moment}).follow([restore], on=replica)
        for name in set(cluster.nodes) - {replica}:
            copy = between(recipe.EXISTING, recipe.EVENTS)[-1:]
            recipe.reader(cluster, {"ssh n1": f"ssh {replica}"}).follow(copy, on=name)
        cluster.run(replica, "ha resource start mariadb")
        primary = await_healthy(cluster)
        assert query(cluster, primary, "SELECT COUNT(*) FROM office.staff") == "3"
        await_event_on(cluster, primary)
        await_no_warning(cluster)


def test_two_nodes_lose_no_write_and_are_never_called_well() -> None:
    with in_use(images.with_product(recipe.servers()), 2) as cluster:
        cluster.switch.boots_machines = False
        recipe.prepare(cluster)
        cluster["n1"].write("/root/mariadb.yaml", recipe.configuration().replace("n1 n2 n3", "n1 n2"))
        cluster.run("n1", "ha apply --merge mariadb.yaml")
        recipe.finish(cluster)
        with losing_no_write(cluster) as client:
            first, second = roles(cluster)
            await_problem(cluster, first, "with only two servers")
            await_problem(cluster, first, f"on {second}: with only two servers")
            cluster.run(first, "ha cluster roll -- true", 5 * TIMEOUT_S)
            first, second = roles(cluster)
            client.await_writes()
            lose(cluster, first)
            await_problem(cluster, second, f"unavailable on {second}: no replica is connected")
            assert not client.lost()
            power_on(cluster, first)

            # The connection to a lost replica must end before that returns, or the primary would hang.
            primary, replica = roles(cluster)
            before = cluster.run(primary, "cat /run/mysqld/mysqld.pid")
            lose(cluster, replica)
            await_problem(cluster, primary, "no replica is connected")
            power_on(cluster, replica)
            client.await_writes()
            assert cluster.run(primary, "cat /run/mysqld/mysqld.pid") == before

            # A pause that is shorter than the replica's timeout keeps its connection. A new one would confirm nothing.
            # This comes last, because TCP retransmits much more slowly for a while afterwards.
            primary, replica = roles(cluster)
            sender = "SELECT id FROM information_schema.processlist WHERE command = 'Binlog Dump'"
            before = query(cluster, primary, sender)
            rule = f"to {cluster[primary].address} ipproto tcp dport 3306 blackhole"
            cluster.run(replica, f"ip rule add {rule} && sleep 8.5 && ip rule del {rule}")
            assert query(cluster, primary, sender) == before
            client.await_writes()

        # The only replica breaks while an event writes.
        primary, broken = roles(cluster)
        query(cluster, broken, "CREATE DATABASE only_here")
        await_problem(cluster, primary, f"run on {broken}: ha-mariadb copy")
        query(cluster, broken, "STOP SLAVE")
        await_problem(cluster, primary, "no write is confirmed")
        cluster[primary].write("/etc/mysql/mariadb.conf.d/99-no-events.cnf", "[mysqld]\nevent_scheduler=OFF\n")
        crash_replica(cluster, primary)
        wait_until(lambda: primaries(cluster), TIMEOUT_S, every=1, what="a primary")
        copied = cluster[broken].run("ha-mariadb copy", timeout=TIMEOUT_S)
        assert "has no replica" in copied.stderr
        await_healthy(cluster)


def test_a_cluster_of_the_last_release_is_upgraded_by_a_roll() -> None:
    with in_use(images.with_product(recipe.servers(), images.LAST_RELEASE)) as cluster:
        recipe.prepare(cluster, is_used=False)
        for machine in cluster.machines:
            machine.write(recipe.OWN_SETTINGS_FILE, recipe.OWN_SETTINGS)
            deliver_package(machine)
        cluster["n1"].write("/root/mariadb.yaml", text_in_release(images.LAST_RELEASE, "docs/examples/mariadb.yaml"))
        cluster.run("n1", "ha apply --merge mariadb.yaml")
        recipe.finish(cluster)
        primary, successor, _ = roles(cluster)
        query(cluster, primary, recipe.OWN_DATA)
        with losing_no_write(cluster) as client:
            before = server_pids(cluster)
            with client.measuring("upgrade"):
                install = shlex.quote(f"cd /root && {INSTALL}")
                cluster.run("n1", f"ha cluster roll --in-place -- {install}", 10 * TIMEOUT_S)
            await_no_warning(cluster)
            assert server_pids(cluster) == before
            await_event_on(cluster, primary)
            move(cluster, successor)
            await_event_on(cluster, successor)
            await_no_warning(cluster)


def test_the_example_of_release_0_3_works_and_moves_to_the_new_one_as_the_changelog_says() -> None:
    changes = {"read_only=on": f"read_only=on\n{EARLIER_SETTINGS}", "GRANT ": f"GRANT {EARLIER_ACCOUNT}"}
    with in_use(images.with_product(recipe.servers())) as cluster:
        recipe.reader(cluster, changes).follow(between("Prepare the servers", ADD))
        cluster.run_on_all("install -d -o mysql /var/log/mysql")
        cluster["n1"].write("/root/earlier.yaml", text_in_release("0.3.0", "docs/examples/mariadb.yaml"))
        cluster.run("n1", "ha apply --merge earlier.yaml")
        (primary,) = wait_until(lambda: holders(cluster, recipe.ADDRESS), 2 * TIMEOUT_S, every=1, what="a primary")
        query(cluster, primary, f"{recipe.ACCOUNT}; INSERT INTO shop.numbers VALUES (-1)")
        position = "SELECT @@gtid_current_pos"
        wait_until(lambda: len({query(cluster, name, position) for name in cluster.nodes}) == 1, TIMEOUT_S, every=1)

        cluster.run("n1", "ha resource stop mariadb; ha resource cleanup mariadb")
        cluster["n1"].write("/root/mariadb.yaml", recipe.configuration())
        cluster.run("n1", "ha apply --merge --yes mariadb.yaml && ha resource start mariadb")
        with losing_no_write(cluster):
            _, successor, _ = roles(cluster)
            assert query(cluster, successor, "SELECT MIN(number) FROM shop.numbers") == "-1"
            cluster.run("n1", f"ha resource move mariadb {successor}")
        await_no_warning(cluster)
