# SPDX-License-Identifier: GPL-2.0-or-later
"""MariaDB's recipe on a used database, and its administrator's routine. `troubles.Database` lists the members."""

from __future__ import annotations

import functools
import secrets
import shlex
from functools import partial

import pymysql

from tests.lab.hosts import wait_until
from tests.machines import mariadb_recipe as recipe
from tests.machines.cluster import TIMEOUT_S
from tests.real.programs.database_chaos import rules
from tests.real.programs.database_chaos.rules import Role
from tests.real.programs.database_chaos.site import QUERY_TIMEOUT_S, Site
from tests.real.programs.database_chaos.troubles import TEMPORARY_TABLE, Trouble, insist, restart_under_session, roll
from tests.real.support.database_servers import MAY_HAVE_LOST

errors = (pymysql.Error,)
MONITOR_S = 5
RESOURCE, PORT = "mariadb", 3306
PID_FILE, LOG_FILES = "/run/mysqld/mysqld.pid", "/var/log/mysql/error.log"
LOG_NOISE = "Aborted connection"
HANGING_MONITOR_S = MONITOR_S + 20
STALL_S = 10
"""After this time, the agent reports a replica that applies nothing."""
FEWEST_NODES_FOR_FAILOVER = 3
"""One server alone never takes writes."""
REMEDIES = {rules.CLEANUP: f"{rules.CLEANUP} {RESOURCE}"}
SETTINGS = "/etc/mysql/mariadb.conf.d"
LOCK_OUT_PASSWORD = "forgotten"
CLIENT = f"mariadb --no-defaults --password={LOCK_OUT_PASSWORD} -BN"
"""Logs in through the socket, or with the password of `lock_agent_out`."""
ROOT_PASSWORD = "ALTER USER root@localhost IDENTIFIED VIA unix_socket OR mysql_native_password USING PASSWORD('{}')"
TABLES = "CREATE TABLE imported (n INT PRIMARY KEY); CREATE TABLE reports (id INT AUTO_INCREMENT PRIMARY KEY)"
PRIVILEGES = "GRANT CREATE TEMPORARY TABLES ON shop.* TO client@'%'"
BACKUP = "/var/backups/mariadb"


def prepare(site: Site) -> None:
    cluster = site.cluster
    recipe.prepare(cluster)
    cluster["n1"].write("/root/database.yaml", recipe.configuration().replace("n1 n2 n3", " ".join(site.nodes)))
    cluster.run("n1", "ha apply --merge database.yaml")
    (primary,) = wait_until(lambda: recipe.primaries(cluster), 2 * TIMEOUT_S, every=2, what="a primary")
    recipe.query(cluster, primary, f"{recipe.ACCOUNT}; {TABLES}; {PRIVILEGES}")


@functools.cache
def _client_settings() -> dict[str, object]:
    return dict(recipe.service().connection)


def connect(address: str) -> pymysql.Connection:
    """With TLS, PyMySQL would load the machine's certificates each time."""
    return pymysql.connect(**_client_settings() | {"host": address}, ssl_disabled=True)


def sql(site: Site, node: str, statements: str) -> str:
    return site.run(node, f"{CLIENT} -e {shlex.quote(statements)}", QUERY_TIMEOUT_S)


def role(site: Site, node: str) -> Role:
    read_only, may_have_lost = sql(site, node, f"SELECT @@read_only; {MAY_HAVE_LOST}").split()
    if read_only == "0":
        return Role.PRIMARY
    return Role.REPLICA if may_have_lost == "0" else Role.CRASHED_REPLICA


def replicates(site: Site, primary: str) -> bool:
    confirming = sql(site, primary, "SHOW STATUS LIKE 'Rpl_semi_sync_master_clients'").split()[-1]
    others = [name for name in site.nodes if name != primary]
    return int(confirming) >= len(others) and all(
        sql(site, name, "SHOW STATUS LIKE 'Slave_running'").endswith("ON") for name in others
    )


def tidy(site: Site) -> None:
    site.run_on_all(f"rm -rf /var/lib/mysql.old-* {BACKUP}")


# Actions --------------------------------------------------------------------------------------------------------------


def _change_max_connections(trouble: Trouble, difference: int) -> None:
    site = trouble.site
    value = int(trouble.sql(site.primary(), "SELECT @@max_connections")) + difference
    trouble.record(f"max_connections becomes {value}")
    insist(trouble, partial(site.run_on_all, f"printf '[mysqld]\\nmax_connections={value}\\n' >{SETTINGS}/95-size.cnf"))
    roll(trouble)


def raise_setting(trouble: Trouble) -> None:
    _change_max_connections(trouble, 10)


def lower_setting(trouble: Trouble) -> None:
    _change_max_connections(trouble, -10)


def change_password(trouble: Trouble) -> None:
    site, new = trouble.site, secrets.token_hex(8)
    parameter = f"crm_resource --resource {RESOURCE} --{{}}-parameter replication_passwd"

    def change() -> None:
        primary = site.primary()
        old = site.run(primary, parameter.format("get"))
        both = " OR ".join(f"mysql_native_password USING PASSWORD('{each}')" for each in (new, old))
        trouble.sql(primary, f"ALTER USER replication IDENTIFIED VIA {both}")
        site.run(primary, f"{parameter.format('set')} --parameter-value {new} && crm_resource --wait")
        trouble.sql(primary, f"ALTER USER replication IDENTIFIED BY '{new}'")
        trouble.allow(MONITOR_S)

    trouble.record("a new password for the replication")
    insist(trouble, change)


def change_root_password(trouble: Trouble) -> None:
    trouble.record("a new password for root, beside its login through the socket", MONITOR_S)
    trouble.sql(trouble.site.primary(), ROOT_PASSWORD.format(secrets.token_hex(8)))


def lock_agent_out(trouble: Trouble) -> None:
    """Root gets a password in place of its login through the socket."""
    site, repair = trouble.site, ROOT_PASSWORD.format(LOCK_OUT_PASSWORD)

    def correct() -> None:
        for node in site.nodes:
            site.attempt(node, f"{CLIENT} -e {shlex.quote(f'SET sql_log_bin = 0; {repair}')}", QUERY_TIMEOUT_S)
        trouble.sql(site.primary(), repair)  # for a replica that has not applied the mistake yet

    trouble.record("root can log in only with a password", MONITOR_S)
    trouble.corrections.append(correct)
    trouble.sql(site.primary(), f"ALTER USER root@localhost IDENTIFIED BY '{LOCK_OUT_PASSWORD}'")


def create_event(trouble: Trouble) -> None:
    site = trouble.site
    trouble.record("a new event", MONITOR_S)
    trouble.corrections.append(lambda: trouble.sql(site.primary(), "DROP EVENT IF EXISTS shop.report"))
    event = "CREATE EVENT shop.report ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.reports VALUES ()"
    trouble.sql(site.primary(), event)


def back_up(trouble: Trouble) -> None:
    node = trouble.chance.choice(trouble.site.replicas())
    trouble.record(f"backup on {node}")
    login = f"--user=root --password={LOCK_OUT_PASSWORD}"
    trouble.site.run(node, f"rm -rf {BACKUP} && mariadb-backup --backup {login} --target-dir={BACKUP}", 90)


def _keep_session(trouble: Trouble, node: str, unit: str, statements: str) -> None:
    """Run the statements in a session that stays open until the corrections."""
    site, text = trouble.site, shlex.quote(f"{statements}; DO SLEEP(3600)")
    trouble.corrections.append(partial(site.run, node, f"! systemctl is-active {unit} || systemctl stop {unit}"))
    site.run(node, f"systemd-run --collect --unit {unit} {CLIENT} shop -e {text}")


def use_savepoints(trouble: Trouble) -> None:
    primary = trouble.site.primary()
    trouble.record(f"a job with 100 savepoints on {primary}", MONITOR_S)
    steps = (f"SAVEPOINT s{number}; INSERT INTO imported VALUES ({number})" for number in range(100))
    _keep_session(trouble, primary, "job", "; ".join(["BEGIN", *steps]))


def pause_replay(trouble: Trouble) -> None:
    """A report locks the client's table on replicas, which then receive its writes without applying them."""
    replicas = trouble.site.replicas()
    for node in trouble.chance.sample(replicas, trouble.chance.randint(1, len(replicas))):
        trouble.record(f"a lock keeps {node} from applying", STALL_S + MONITOR_S)
        _keep_session(trouble, node, "report", "LOCK TABLES numbers READ")


def restart_under_temporary_table(trouble: Trouble) -> None:
    site = trouble.site
    search = f"grep -H -m 1 \"{TEMPORARY_TABLE}' doesn't exist\" {LOG_FILES}"

    def find_broken_replica() -> str:
        for node in site.nodes:
            is_found, line = site.attempt(node, search, QUERY_TIMEOUT_S)
            if is_found:
                return f"the replica on {node} has lost a temporary table: {line}"
        return ""

    trouble.checks.append(find_broken_replica)
    restart_under_session(trouble)


FAULTS = ()
ACTIONS = (
    raise_setting, lower_setting, change_password, change_root_password, lock_agent_out, create_event, back_up,
    use_savepoints, pause_replay, restart_under_temporary_table,
)  # fmt: skip
