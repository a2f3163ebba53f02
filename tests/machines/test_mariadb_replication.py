# SPDX-License-Identifier: GPL-2.0-or-later
"""What MariaDB's defaults, its operators and servers outside the cluster do to its replication."""

from __future__ import annotations

from tests.lab.hosts import wait_until
from tests.machines.cluster import TIMEOUT_S, Cluster
from tests.machines.mariadb_recipe import await_healthy, primaries, query
from tests.machines.recipes import await_no_warning
from tests.machines.test_mariadb import (
    await_problem,
    await_threads,
    cut_replication,
    database,
    lose,
    losing_no_write,
    power_on,
    roles,
    server_pids,
)

OUTSIDER = "mariadb --no-defaults --socket=/tmp/outsider/socket -e"
EXPIRED_CERTIFICATE = """cd /etc/mysql && openssl req -newkey rsa:2048 -nodes -subj /CN=db -keyout db.key -out db.csr &&
openssl x509 -req -in db.csr -key db.key -days 0 -out db.pem && chmod 644 db.key db.pem &&
printf '[mysqld]\\nssl_cert=/etc/mysql/db.pem\\nssl_key=/etc/mysql/db.key\\n' >conf.d/tls.cnf"""


def status_of(cluster: Cluster, node: str, name: str) -> int:
    return int(query(cluster, node, f"SHOW GLOBAL STATUS LIKE '{name}'").split()[1])


def start_outsider(cluster: Cluster, node: str, primary: str) -> None:
    """Start a further server on a node, which receives the primary's log with an account of its own."""
    query(cluster, primary, "CREATE USER reports IDENTIFIED BY 'secret'; GRANT REPLICATION SLAVE ON *.* TO reports")
    files = "--no-defaults --user=mysql --datadir=/tmp/outsider --innodb-log-file-size=8M"
    options = "--socket=/tmp/outsider/socket --skip-networking --server-id=9 --rpl-semi-sync-slave-enabled"
    cluster.run(node, f"mariadb-install-db {files} && systemd-run --service-type notify mariadbd {files} {options}")
    source = f"MASTER_HOST = '{primary}', MASTER_USER = 'reports', MASTER_PASSWORD = 'secret', MASTER_SSL = 0"
    cluster.run(node, f'{OUTSIDER} "CHANGE MASTER TO {source}, MASTER_CONNECT_RETRY = 1; START SLAVE IO_THREAD"')


def test_an_outside_replica_a_flush_a_certificate_and_a_hang() -> None:
    with database() as cluster, losing_no_write(cluster) as client:
        primary, replica, other = roles(cluster)
        before = server_pids(cluster)
        start_outsider(cluster, other, primary)
        await_problem(cluster, primary, f"reports@{cluster[other].address} is locked out")
        denied = status_of(cluster, primary, "Access_denied_errors")
        wait_until(lambda: status_of(cluster, primary, "Access_denied_errors") > denied, TIMEOUT_S, every=1)
        assert status_of(cluster, primary, "Rpl_semi_sync_master_clients") == 2
        assert query(cluster, primary, "SELECT host FROM mysql.user WHERE user = 'reports'") == "%"
        asynchronous = "STOP SLAVE; SET GLOBAL rpl_semi_sync_slave_enabled = OFF; START SLAVE IO_THREAD"
        cluster.run(other, f"{OUTSIDER} '{asynchronous}'")
        query(cluster, primary, "FLUSH PRIVILEGES")
        await_threads(cluster, primary, "user = 'reports' AND command = 'Binlog Dump'")
        await_no_warning(cluster)

        # The FLUSH takes the number of the primary's next transaction.
        query(cluster, replica, "STOP SLAVE SQL_THREAD; FLUSH STATUS; START SLAVE")
        query(cluster, primary, "CREATE DATABASE after_flush")
        is_repaired = "USE after_flush; SELECT @@gtid_strict_mode"
        wait_until(lambda: query(cluster, replica, is_repaired, check=False) == "1", TIMEOUT_S, every=1)
        await_no_warning(cluster)
        assert server_pids(cluster) == before
        settings = "SELECT @@binlog_format = 'ROW' /*M!110401 AND @@slave_connections_needed_for_purge = 0 */"
        assert {query(cluster, name, settings) for name in cluster.nodes} == {"1"}

        # The replicas receive the last commits, cannot confirm them, and connect again.
        rule = f"to {cluster[primary].address} ipproto tcp dport 3306 blackhole"
        cluster.run(primary, EXPIRED_CERTIFICATE)
        for name in (replica, other):
            cluster.run(name, f"ip rule add {rule}")
        await_threads(cluster, primary, "user = 'client' AND time > 11")
        for name in (replica, other):
            cluster.run(name, f"ip rule del {rule}")
        client.await_writes()
        await_healthy(cluster)
        cluster.run(replica, f"ha resource cleanup mariadb && ha resource move mariadb {primary}")
        await_no_warning(cluster)
        client.await_writes()
        assert "Master_SSL_Allowed: Yes" in cluster.run(replica, "mariadb -e 'SHOW SLAVE STATUS\\G'")
        assert "primary" in cluster.run(replica, "ha-mariadb status")

        cluster.run(replica, f"ha node standby {replica} && echo 0-1-1 >/var/lib/mysql/ha-sole-copy")
        assert "may have been acknowledged" in cluster[replica].run("ha-mariadb copy", check=False).stderr
        cluster.run(replica, f"ha node online {replica} && ha-mariadb copy --force")


def test_a_flush_on_the_only_complete_replica_does_not_block_the_failover() -> None:
    with database() as cluster:
        primary, flushed, behind = roles(cluster)
        cut_replication(cluster, primary, behind)
        query(cluster, flushed, "STOP SLAVE SQL_THREAD; FLUSH PRIVILEGES; START SLAVE")
        query(cluster, primary, "CREATE DATABASE after_flush")
        lose(cluster, primary)
        (successor,) = wait_until(lambda: primaries(cluster), TIMEOUT_S, every=1, what="a promotion")
        query(cluster, successor, "CREATE TABLE after_flush.confirmed (id INT PRIMARY KEY)")
        power_on(cluster, primary)
        await_healthy(cluster)
