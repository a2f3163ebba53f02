# SPDX-License-Identifier: GPL-2.0-or-later
"""PostgreSQL's recipe on a used database, and its administrator's routine. `troubles.Database` lists the members."""

from __future__ import annotations

import functools
import secrets
import shlex
import signal
from functools import partial

import psycopg

from tests.lab.machines import used_postgresql
from tests.lab.machines.used_postgresql import DATA, PGBACKREST, SETTINGS
from tests.machines import postgresql_recipe as recipe
from tests.real.programs.database_chaos import rules
from tests.real.programs.database_chaos.rules import Harm, Role
from tests.real.programs.database_chaos.site import QUERY_TIMEOUT_S, Refused, Site
from tests.real.programs.database_chaos.troubles import MONITOR_S, Trouble, ending, insist, restart_under_session, roll

errors = (psycopg.Error,)
RESOURCE, PORT = "postgresql", 5432
PID_FILE, LOG_FILES = f"{DATA}/postmaster.pid", f"/var/log/postgresql/postgresql-{recipe.VERSION}-main.log"
LOG_NOISE = " client@"
HANGING_MONITOR_S = MONITOR_S + 30
STALL_S = 35
"""After this time, the agent reports a replay that does not advance."""
FEWEST_NODES_FOR_FAILOVER = 2
AS_OWNER = "setpriv --reuid=postgres --regid=postgres --init-groups"
PSQL = f"{AS_OWNER} {recipe.PROGRAMS}/psql -XAtq -v ON_ERROR_STOP=1 -d postgres"
RELOAD = f"[ ! -e {PID_FILE} ] || pkill -HUP --pidfile {PID_FILE} --exact postgres || true"
"""A server that does not run reads the files at its start."""
SERVER = f"pg_ctlcluster --skip-systemctl-redirect {recipe.VERSION} main"
SMALL_WAL = "wal_keep_size = 160MB\nmax_wal_size = 128MB\n"
"""The machines' disks are small."""
JOB = """DO $$ BEGIN FOR n IN 1..100 LOOP
BEGIN INSERT INTO imported VALUES (n); EXCEPTION WHEN unique_violation THEN NULL; END;
END LOOP; PERFORM pg_sleep(3600); END $$"""
ROLE = "ha_replication"


def prepare(site: Site) -> None:
    cluster = site.cluster
    recipe.prepare(cluster)
    for node in site.nodes:
        cluster[node].write(f"{SETTINGS}/conf.d/small-wal.conf", SMALL_WAL)
    cluster["n1"].write("/root/database.yaml", recipe.configuration(" ".join(site.nodes)))
    cluster.run("n1", "ha apply --merge --no-wait database.yaml")
    recipe.finish(cluster)
    sql(site, site.primary(), "CREATE TABLE imported (n integer PRIMARY KEY)")


@functools.cache
def _client_settings() -> str:
    return recipe.service().connection


def connect(address: str) -> psycopg.Connection:
    """A node's own address may lead to a replica. TLS would double the cost of a write."""
    wanted = {} if address == recipe.ADDRESS else {"target_session_attrs": "any"}
    return psycopg.connect(_client_settings(), host=address, sslmode="disable", **wanted)


def sql(site: Site, node: str, statements: str) -> str:
    return site.run(node, f"{PSQL} -c {shlex.quote(statements)}", QUERY_TIMEOUT_S)


def role(site: Site, node: str) -> Role:
    return Role.PRIMARY if sql(site, node, "SELECT pg_is_in_recovery()") == "f" else Role.REPLICA


def replicates(site: Site, primary: str) -> bool:
    confirming = sql(site, primary, "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'quorum'")
    return sorted([primary, *confirming.split()]) == site.nodes


def tidy(site: Site) -> None:
    site.run_on_all(f"rm -rf {DATA}.old-* {DATA}.diverged-*")


def open_last_primary(site: Site) -> None:
    """Follow the last row of "If a server does not come up". Only a primary logs that it accepts all connections."""
    latest_opening = f"grep 'ready to accept connections' {LOG_FILES} | tail -n 1"
    node = max(site.nodes, key=lambda each: site.run(each, latest_opening))
    site.run(node, f"ha resource ban {RESOURCE} {node}")
    site.run(node, f"rm {DATA}/standby.signal && {SERVER} start && {SERVER} stop")
    site.run(node, f"crm_attribute --node {node} --name {RESOURCE}-sole-copy --update true")
    site.run(node, f"ha resource clear {RESOURCE}")


REMEDIES = {
    rules.CLEANUP: f"{rules.CLEANUP} {RESOURCE}",
    rules.OPEN_LAST_PRIMARY: open_last_primary,
}


# Faults ---------------------------------------------------------------------------------------------------------------


def _signal_backend(trouble: Trouble, number: signal.Signals, notice_s: float) -> None:
    """Choose among all children of the postmaster, such as a session, a WAL sender or the startup process."""
    node = trouble.victim()
    children = trouble.site.run(node, f"pgrep --parent $(head -n 1 {PID_FILE}) --list-full").splitlines()
    pid, _, title = trouble.chance.choice(children).partition(" ")
    backend = trouble.process(node, pid)
    trouble.record(f"{number.name} for '{title.strip()}' on {node}", notice_s, Harm.DATABASE, [node])
    trouble.send(backend, number)


def kill_backend(trouble: Trouble) -> None:
    _signal_backend(trouble, signal.SIGKILL, MONITOR_S)


def freeze_backend(trouble: Trouble) -> None:
    _signal_backend(trouble, signal.SIGSTOP, STALL_S + 2 * MONITOR_S)


# Actions --------------------------------------------------------------------------------------------------------------


def _change_max_connections(trouble: Trouble, difference: int) -> None:
    site = trouble.site
    value = int(trouble.sql(site.primary(), "SHOW max_connections")) + difference
    trouble.record(f"max_connections becomes {value}")
    insist(trouble, partial(site.run_on_all, f"echo max_connections = {value} >{SETTINGS}/conf.d/size.conf"))


def raise_setting(trouble: Trouble) -> None:
    _change_max_connections(trouble, 10)
    roll(trouble)


def lower_setting(trouble: Trouble) -> None:
    site = trouble.site
    _change_max_connections(trouble, -10)
    with ending(trouble, partial(trouble.remove, f"resource set {RESOURCE}-clone --unset-meta maintenance")):
        trouble.ha(f"resource set {RESOURCE}-clone --meta maintenance=true")
        site.run(site.primary(), f"{SERVER} restart")
    for node in site.replicas():
        trouble.ha(f"resource restart {RESOURCE} {node}")


def change_password(trouble: Trouble) -> None:
    """After an interruption, the administrator settles on the password that the servers accept."""
    site, file = trouble.site, f"{SETTINGS}/heartbeat.pgpass"
    if site.up() != site.nodes:
        raise Refused("the manual wants all nodes up for this")
    old, new = site.run(site.primary(), f"cat {file}").rpartition(":")[2], secrets.token_hex(8)

    def use(password: str) -> None:
        trouble.allow(MONITOR_S)
        site.run_on_all(f"echo '*:*:*:{ROLE}:{password}' >{file}")
        trouble.sql(site.primary(), f"ALTER ROLE {ROLE} PASSWORD '{password}'")

    def settle() -> None:
        node = next(iter(site.holders()), None) or site.any_node()
        login = f"PGPASSWORD={new} {PSQL} -h {node} -U {ROLE} -c ''"
        use(new if site.attempt(node, login, QUERY_TIMEOUT_S).succeeded else old)

    trouble.record("a new password for the replication")
    trouble.corrections.append(settle)
    use(new)
    trouble.corrections.remove(settle)


def edit_access(trouble: Trouble) -> None:
    """A new pg_hba.conf lacks the line for the replication."""
    site, file = trouble.site, f"{SETTINGS}/pg_hba.conf"
    nodes = trouble.chance.choice([site.nodes, [trouble.victim()]])
    for node in nodes:
        trouble.record(f"pg_hba.conf of {node} no longer admits the replication", MONITOR_S)
        trouble.corrections.append(partial(site.run, node, f"sed -i 's/^#removed //' {file} && ({RELOAD})"))
        site.run(node, f"sed -i '/^host.*{ROLE}/s/^/#removed /' {file} && ({RELOAD})")


def _delay_archive(trouble: Trouble, seconds: float | None) -> None:
    machines = trouble.site.cluster.machines
    trouble.record("the archive hangs" if seconds is None else f"the archive needs {seconds} s a call", MONITOR_S)
    trouble.corrections.append(partial(used_postgresql.set_delay, machines, used_postgresql.DELAY_S))
    used_postgresql.set_delay(machines, seconds)
    trouble.sql(trouble.site.primary(), "SELECT pg_switch_wal()")


def slow_archive(trouble: Trouble) -> None:
    _delay_archive(trouble, trouble.chance.choice([2, 5, 15]))


def hang_archive(trouble: Trouble) -> None:
    _delay_archive(trouble, None)


def back_up(trouble: Trouble) -> None:
    primary = trouble.site.primary()
    trouble.record(f"backup on {primary}")
    trouble.site.run(primary, f"{AS_OWNER} {PGBACKREST} backup", 90)


def use_savepoints(trouble: Trouble) -> None:
    """A job keeps a transaction with 100 subtransactions open, across a checkpoint."""
    site, primary = trouble.site, trouble.site.primary()
    end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    trouble.record(f"a job with 100 savepoints on {primary}", MONITOR_S)
    trouble.corrections.append(partial(trouble.sql, primary, end))
    site.run(primary, f"setsid --fork {PSQL} -c {shlex.quote(JOB)} >/dev/null 2>&1")
    is_open = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    site.run(primary, f'until [ "$({PSQL} -c "{is_open}")" ]; do sleep 1; done', QUERY_TIMEOUT_S)
    trouble.sql(primary, "CHECKPOINT")


def pause_replay(trouble: Trouble) -> None:
    replicas = trouble.site.replicas()
    for node in trouble.chance.sample(replicas, trouble.chance.randint(1, len(replicas))):
        trouble.record(f"the replay pauses on {node}", MONITOR_S)
        resume = "SELECT pg_wal_replay_resume() WHERE pg_is_in_recovery()"
        trouble.corrections.append(partial(trouble.sql, node, resume))
        trouble.sql(node, "SELECT pg_wal_replay_pause()")


def create_slot(trouble: Trouble) -> None:
    """A consumer of WAL has a slot on the primary, and is away."""
    primary = trouble.site.primary()
    trouble.record(f"a slot on {primary}", MONITOR_S)
    drop = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = 'consumer'"
    trouble.corrections.append(partial(trouble.sql, primary, drop))
    trouble.sql(primary, "SELECT pg_create_physical_replication_slot('consumer', true)")


def restart_under_temporary_table(trouble: Trouble) -> None:
    """No timeout would release a commit that waits for a replica, so the session does not wait."""
    restart_under_session(trouble, "SET synchronous_commit = local")


FAULTS = (kill_backend, freeze_backend)
ACTIONS = (
    raise_setting, lower_setting, change_password, edit_access, slow_archive, hang_archive, back_up, use_savepoints,
    pause_replay, create_slot, restart_under_temporary_table,
)  # fmt: skip
