# SPDX-License-Identifier: GPL-2.0-or-later
"""PostgreSQL's clients, archive and administrator disturb the recipe. It must stay up, or say why it could not."""

from __future__ import annotations

import json

from tests.lab.hosts import wait_until
from tests.machines import postgresql_recipe as recipe
from tests.machines.cluster import TIMEOUT_S, Cluster
from tests.machines.postgresql_recipe import await_healthy, primaries, query
from tests.machines.recipes import await_no_warning
from tests.machines.test_postgresql import (
    FOLDER,
    SETTINGS,
    alter_system,
    assert_commits_wait,
    assert_equal_copies,
    await_problem,
    await_recovery,
    cut_replication,
    database,
    others,
    repair_replication,
)

PSQL = ["setpriv", "--reuid=postgres", "psql", "-d", "postgres", "-c"]
SAVEPOINTS = """DO $$ BEGIN FOR n IN 1..100 LOOP
BEGIN INSERT INTO imported VALUES (n); EXCEPTION WHEN unique_violation THEN NULL; END;
END LOOP; PERFORM pg_sleep(3600); END $$"""
SLEEPERS = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
HANG = "while test -e /run/archive-hangs; do sleep 1; done"
ARCHIVE = f"archive_mode = on\narchive_command = '{HANG}'\nrestore_command = '{HANG}; false'\n"


def postmasters(cluster: Cluster) -> list[str]:
    return cluster.run_on_all(f"head -n 1 {FOLDER}/main/postmaster.pid")


def switch_over(cluster: Cluster, node: str) -> None:
    cluster.run(node, recipe.SWITCHOVER.format(node=node))
    assert await_healthy(cluster) == node


def reload_all(cluster: Cluster) -> None:
    cluster.run_on_all(f"kill -HUP $(head -n 1 {FOLDER}/main/postmaster.pid)")


def await_code(cluster: Cluster, node: str, code: str) -> None:
    def is_reported() -> bool:
        return code in [each["code"] for each in cluster.status(node)["problems"]]

    wait_until(is_reported, TIMEOUT_S, every=2, what=f"the problem {code}")


def test_a_server_that_answers_is_never_stopped_and_the_status_names_each_cause() -> None:
    with database() as (cluster, client):
        primary = await_healthy(cluster)
        first, second = others(cluster, primary)
        before = postmasters(cluster)

        cluster.run_on_all(f"sed -i.before '1i local all postgres reject' {SETTINGS}/pg_hba.conf")
        reload_all(cluster)
        await_problem(cluster, primary, "cannot log in, so it cannot check the primary")
        await_problem(cluster, primary, "the replica cannot be promoted")
        cluster.run(primary, "crm_resource --refresh --resource postgresql && crm_resource --wait")
        client.await_writes()

        cluster.run_on_all(f"sed /ha_replication/d {SETTINGS}/pg_hba.conf.before >{SETTINGS}/pg_hba.conf")
        reload_all(cluster)
        await_problem(cluster, primary, "could not replace a lost primary: a promotion needs the server on")
        await_problem(cluster, primary, "after a switchover, this server could not follow")
        assert "no pg_hba.conf entry" in cluster.run(first, "! ha rehearse")
        cluster.run_on_all(f"cat {SETTINGS}/pg_hba.conf.before >{SETTINGS}/pg_hba.conf")
        reload_all(cluster)

        query(cluster, first, "SELECT pg_wal_replay_pause()")
        query(cluster, primary, "ALTER ROLE ALL SET default_transaction_isolation = serializable")
        query(cluster, primary, "SELECT pg_create_physical_replication_slot('backup', true)")
        cluster.run(second, f"echo 'work_mem = plenty' >{SETTINGS}/conf.d/typo.conf")
        await_problem(cluster, primary, "the replay is paused")
        servers = json.loads(cluster.run(first, "ha-postgresql status --output-as json"))["servers"]
        assert {each["node"]: each["role"] for each in servers}[primary] == "primary"
        assert [each["node"] for each in servers if "the replay is paused" in str(each["problem"])] == [first]
        await_problem(cluster, primary, "would lose the replication slot backup")
        await_problem(cluster, primary, 'invalid value for parameter "work_mem"')
        cluster.run(second, f"rm {SETTINGS}/conf.d/typo.conf")
        assert "serializable" not in str(cluster.problems(primary))
        query(cluster, primary, "ALTER ROLE ALL RESET default_transaction_isolation")

        receiver = query(cluster, second, "SELECT pid FROM pg_stat_wal_receiver")
        cluster.run(second, f"kill -STOP {receiver}")
        await_problem(cluster, primary, "connected, but receives no WAL")
        cluster.run(second, f"kill -CONT {receiver}")

        for name in (first, second):
            cut_replication(cluster, primary, name)
        await_code(cluster, primary, "resource-unavailable")
        for name in (first, second):
            repair_replication(cluster, primary, name)
        client.await_writes()
        assert postmasters(cluster) == before

        switch_over(cluster, second)
        await_problem(cluster, primary, "pg_drop_replication_slot('backup')")
        query(cluster, primary, "SELECT pg_drop_replication_slot('backup')")
        await_no_warning(cluster)

        # Without one replica, the other can take over only from a primary that has been demoted.
        cluster.run(second, f"ha node standby {first}")
        await_code(cluster, second, "resource-degraded")
        assert cluster.status(second)["readiness"] != "ready" and recipe.score(cluster, primary) == "-1"
        roll = cluster[second].run("ha cluster roll -- true", timeout=3 * TIMEOUT_S, check=False)
        assert roll.returncode and primaries(cluster) == [second]
        cluster.run(second, "ha cluster roll --abandon")
        cluster.run(second, "ha resource drill")  # The agent's settings for each role are no fault of the standby.
        cluster.run(second, "ha resource move postgresql --for 1h")
        wait_until(lambda: primaries(cluster) == [primary], TIMEOUT_S, every=1, what="the switchover")
        client.await_writes()


def test_neither_a_hanging_archive_nor_a_frozen_server_holds_up_a_failover() -> None:
    with database() as (cluster, client):
        for name in cluster.nodes:
            cluster[name].write(f"{SETTINGS}/conf.d/archive.conf", ARCHIVE)
        cluster.run_on_all("touch /run/archive-hangs")
        cluster.run("n1", "ha resource restart postgresql")
        first = await_healthy(cluster)
        second, third = others(cluster, first)

        waiting = query(cluster, first, "SELECT pg_walfile_name(pg_switch_wal())")
        switch_over(cluster, second)
        await_problem(cluster, first, f"the archive lacks the WAL files in {FOLDER}/main.unarchived")
        assert cluster[first].path(f"{FOLDER}/main.unarchived/{waiting}").exists()
        assert cluster.run(first, "pgrep -cf 'archive-hang[s]'").strip() == "1", "only the agent's own call remains"
        await_problem(cluster, first, "WAL waits for archive_command")
        cluster.run_on_all("rm /run/archive-hangs")
        await_no_warning(cluster)
        assert not list(cluster[first].path(f"{FOLDER}/main.unarchived").iterdir())
        switch_over(cluster, first)

        cluster.run(first, f"kill -STOP $(head -n 1 {FOLDER}/main/postmaster.pid)")
        cluster.run(first, f"ha resource ban postgresql {first}")
        client.await_writes()
        assert not cluster[first].processes("postgres") and not cluster.switch.fenced
        cluster.run(third, "ha resource clear postgresql")
        assert_equal_copies(cluster, await_recovery(cluster))


def test_a_server_has_debians_environment_and_keeps_its_own_files_in_a_rewind() -> None:
    with database(2) as (cluster, client):
        first = await_healthy(cluster)
        (second,) = others(cluster, first)
        for name in cluster.nodes:
            cluster.run(name, f"echo \"VAULT = '{name} only'\" >>{SETTINGS}/environment")
            cluster.run(name, f"install -o postgres -m 400 /etc/hostname {FOLDER}/main/server.key")
            alter_system(cluster, name, f"SET cluster_name = '{name}'")
        query(cluster, first, "CHECKPOINT")
        alter_system(cluster, first, "SET wal_keep_size = 0")
        for _ in range(3):
            query(cluster, first, "SELECT pg_switch_wal()")
            client.await_writes()
        cut_replication(cluster, first, second)
        assert_commits_wait(cluster, client, first)
        cluster.cut_power(first)
        repair_replication(cluster, first, second)
        assert await_healthy(cluster) == second

        assert cluster.run(first, f"ls -d {FOLDER}/main.diverged-* && cmp /etc/hostname {FOLDER}/main/server.key")
        assert query(cluster, first, "SHOW cluster_name") == first
        query(cluster, first, "COPY (SELECT) TO PROGRAM 'env >/var/run/postgresql/environment'")
        environment = cluster.run(first, "cat /var/run/postgresql/environment").splitlines()
        assert {f"VAULT={first} only", f"PGDATA={FOLDER}/main"} <= set(environment)
        assert not [line for line in environment if line.startswith(("PATH=", "HOME=", "PGOPTIONS=", "OCF_", "HA_"))]


def test_a_job_with_savepoints_and_a_raised_limit_need_no_operator() -> None:
    with database() as (cluster, client):
        first = await_healthy(cluster)
        query(cluster, first, "CREATE TABLE imported (n integer PRIMARY KEY)")
        cluster[first].spawn([*PSQL, SAVEPOINTS])
        job = wait_until(lambda: query(cluster, first, f"SELECT pid {SLEEPERS}"), TIMEOUT_S, every=1, what="the job")
        query(cluster, first, "CHECKPOINT")
        client.await_writes()

        # A replica that restarts now admits no login until the job has ended, but follows the primary.
        restarted = others(cluster, first)[0]
        query(cluster, restarted, "CHECKPOINT")
        cluster.run(restarted, f"ha resource ban postgresql {restarted} && ha resource clear postgresql")
        await_problem(cluster, first, "the server is still recovering")
        query(cluster, first, f"SELECT pg_terminate_backend({job})")
        client.await_writes()
        query(cluster, first, "CHECKPOINT")
        assert await_healthy(cluster) == first

        cluster[first].spawn([*PSQL, SAVEPOINTS])
        job = wait_until(lambda: query(cluster, first, f"SELECT pid {SLEEPERS}"), TIMEOUT_S, every=1, what="the job")
        query(cluster, first, "CHECKPOINT")
        cluster.run(first, f"kill -KILL {job}")
        wait_until(lambda: primaries(cluster) not in ([], [first]), TIMEOUT_S, every=1, what="a successor")
        second = await_healthy(cluster)
        assert_equal_copies(cluster, second)

        alter_system(cluster, first, "SET max_connections = 150")
        cluster.run(first, f"ha resource ban postgresql {first} && ha resource clear postgresql")
        await_recovery(cluster)
        cluster.run(first, f"ha resource move --no-wait postgresql {first}")

        def all_have_the_limit() -> bool:
            return {query(cluster, name, "SHOW max_connections", check=False) for name in cluster.nodes} == {"150"}

        wait_until(all_have_the_limit, TIMEOUT_S, every=1, what="the replicas' restarts")
        assert_equal_copies(cluster, await_recovery(cluster))


def test_a_primary_with_a_full_disk_is_an_error_of_the_status() -> None:
    with database() as (cluster, client):
        primary = await_healthy(cluster)
        space = f"{FOLDER}/space"
        cluster.run_on_all(f"mkdir {space} && mount -t tmpfs -o size=32m,uid=postgres,mode=700 tmpfs {space}")
        query(cluster, primary, f"CREATE TABLESPACE small LOCATION '{space}'")
        cluster[primary].run(f"cat /dev/zero >{space}/filling", check=False)
        await_problem(cluster, primary, "the primary cannot write, because the disk of")
        assert "resource-unavailable" in [each["code"] for each in cluster.status(primary)["problems"]]
        cluster.run(primary, f"rm {space}/filling")
        await_no_warning(cluster)
        client.await_writes()
        assert primaries(cluster) == [primary]
