# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/postgresql.md while a client writes. No acknowledged write may be lost."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from tests.lab.client_protocols import PostgreSQL
from tests.lab.hosts import now, wait_until
from tests.lab.machines import images
from tests.lab.writing_client import WritingClient, writing
from tests.machines import postgresql_recipe as recipe
from tests.machines.cluster import INSTALL, TIMEOUT_S, Cluster, booted, deliver_package
from tests.machines.logins import forbid_root_login
from tests.machines.postgresql_recipe import await_healthy, between, primaries, query
from tests.machines.recipes import await_no_warning, holders, in_use, text_in_release
from tests.real.support.false_alarms import assert_no_false_alarm
from tests.real.support.recipes import section

FOLDER = f"/var/lib/postgresql/{recipe.VERSION}"
WRITE_EVERY_S = 0.4
ADD, CONNECT = "Add PostgreSQL to the cluster", "Connect the clients"
SWITCH, RETURN = "Switch over to another node", "When a node returns"
LOSSES, PAIR = "What can be lost, and what safety costs", "PostgreSQL on two nodes"
SETTINGS = f"/etc/postgresql/{recipe.VERSION}/main"
STRAY = "promoted or restored outside the cluster"
CONTROL = f"pg_ctlcluster --skip-systemctl-redirect {recipe.VERSION} main"
OMIT_FOLDER = f"sed -i 's/^include_dir/#&/' {SETTINGS}/postgresql.conf"
INCLUDE_FOLDER = f"""echo "include_dir = 'conf.d'" >>{SETTINGS}/postgresql.conf"""
EARLIER_FILES = {"postgresql.conf": f">{SETTINGS}/conf.d/replication.conf", "pg_hba.conf": f">>{SETTINGS}/pg_hba.conf"}


@contextlib.contextmanager
def database(
    count: int = 3, release: str = images.CURRENT, *, used: bool = True
) -> Iterator[tuple[Cluster, WritingClient]]:
    with in_use(images.with_product(recipe.servers(), release), count) as cluster:
        forbid_root_login(cluster.machines)
        cluster.run_on_all("rm ~admin/.bashrc")  # The page shows the output of the setup without a login script.
        recipe.prepare(cluster, used=used)
        if count == 3:
            recipe.reader(cluster).follow(between(ADD, CONNECT))
        else:
            cluster["n1"].write("/root/pair.yaml", recipe.configuration("n1 n2"))
            cluster.run("n1", "ha apply --merge pair.yaml")
        recipe.finish(cluster)
        service = PostgreSQL(f"{recipe.service().connection} sslmode=disable")  # TLS would double the cost of a write.
        with writing(cluster.machines.network, service, WRITE_EVERY_S) as client:
            yield cluster, client
        assert not client.lost()


def others(cluster: Cluster, *names: str) -> list[str]:
    return [name for name in cluster.nodes if name not in names]


def cut_replication(cluster: Cluster, primary: str, replica: str, verb: str = "add") -> None:
    """Keep a node from reaching the primary's server, until its next boot. The cluster's own packets pass."""
    cluster.run(replica, f"ip rule {verb} to {cluster[primary].address} ipproto tcp dport 5432 prohibit")


def repair_replication(cluster: Cluster, primary: str, replica: str) -> None:
    cut_replication(cluster, primary, replica, "delete")


def ban(cluster: Cluster, node: str) -> None:
    """Stop the node's server, and keep it stopped."""
    cluster.run(node, f"crm_resource --ban --resource postgresql-clone --node {node}")
    wait_until(lambda: not cluster[node].processes("postgres"), TIMEOUT_S, every=1, what="the server's stop")


def lift_bans(cluster: Cluster, *nodes: str) -> None:
    for node in nodes:
        cluster.run(node, f"crm_resource --clear --resource postgresql-clone --node {node}")


def assert_commits_wait(cluster: Cluster, client: WritingClient, primary: str) -> None:
    """Wait until several commits that began from now on are waiting for a replica, and assert that none has passed."""
    since, began = now(), query(cluster, primary, "SELECT now()")
    waiting = f"SELECT count(*) >= 3 FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND backend_start > '{began}'"
    wait_until(lambda: query(cluster, primary, waiting) == "t", TIMEOUT_S, every=0.5, what="waiting commits")
    assert client.count_since(since) == 0


def await_problem(cluster: Cluster, node: str, text: str) -> None:
    def is_reported() -> bool:
        return any(text in each["text"] for each in cluster.status(node)["problems"])

    wait_until(is_reported, TIMEOUT_S, every=2, what=f"a problem with '{text}'")


def promotions(cluster: Cluster, primary: str) -> int:
    return int(query(cluster, primary, "SELECT pg_walfile_name(pg_current_wal_lsn())")[:8], 16) - 1


def assert_equal_copies(cluster: Cluster, primary: str) -> None:
    """Assert that each replica has just the primary's rows, up to the latest that is certainly final."""
    last = query(cluster, primary, "SELECT max(number) - 5 FROM numbers")
    rows = f"SELECT md5(string_agg(number::text, ',' ORDER BY number)) FROM numbers WHERE number < {last}"

    def are_equal() -> bool:
        return len({query(cluster, name, rows) for name in cluster.nodes}) == 1

    wait_until(are_equal, TIMEOUT_S, every=1, what="the same rows on all servers")


def sole_copies(cluster: Cluster, node: str) -> int:
    return cluster.run(node, "cibadmin --query --scope nodes").count('name="postgresql-sole-copy"')


def alter_system(cluster: Cluster, node: str, change: str) -> None:
    query(cluster, node, f"ALTER SYSTEM {change}")
    query(cluster, node, "SELECT pg_reload_conf()")


def mark_sole_copy(cluster: Cluster, node: str) -> None:
    recipe.reader(cluster, n3=node).follow(between(LOSSES, PAIR), on=node)


def await_recovery(cluster: Cluster) -> str:
    """Forget the failures, wait until all servers are healthy, and return the primary's node."""
    cluster.run("n1", "ha resource cleanup postgresql")
    return await_healthy(cluster)


def test_an_unprepared_server_is_no_primary_and_a_setup_on_the_wrong_node_keeps_the_data() -> None:
    with booted(images.with_product(recipe.servers()), 2) as cluster:
        query(cluster, "n1", "CREATE DATABASE shop")
        probe = cluster["n2"].run(f"OCF_RESKEY_cluster={recipe.VERSION}/main {recipe.AGENT} monitor", check=False)
        assert probe.returncode == 5 and "not prepared" in probe.stderr

        assert "has databases of its own" in cluster.run("n2", "! ha-postgresql setup n1")
        cluster.run("n1", "ha-postgresql setup n2")
        assert "is a replica" in cluster.run("n2", "! ha-postgresql setup n1")
        cluster.run("n2", f"rm {FOLDER}/main/standby.signal")
        assert "has databases of its own" in cluster.run("n2", "! ha-postgresql setup n1")


@pytest.mark.gate
def test_no_acknowledged_write_is_lost_in_a_switchover_two_crashes_and_a_roll() -> None:
    with database() as (cluster, client):
        switchover, roll = between(SWITCH, RETURN)
        first = await_healthy(cluster)
        await_no_warning(cluster)
        assert_no_false_alarm(cluster["n1"])
        assert "so its data stays" in cluster[first].run("ha-postgresql copy", check=False).stderr

        # The switchover passes over a replica that was promoted by hand. A probe finds that sooner than a monitor.
        second, stray = others(cluster, first)
        cluster.run(stray, f"{CONTROL} promote")
        cluster.run(stray, f"crm_resource --refresh --resource postgresql --node {stray}")
        wait_until(lambda: primaries(cluster) == [first], TIMEOUT_S, every=0.5, what="the stray's demotion")
        cluster.run(stray, "crm_resource --wait")
        assert recipe.score(cluster, stray) == "-1000000", "not even a constraint may get it promoted"
        alter_system(cluster, second, "SET synchronous_commit = off")
        with client.measuring("switchover"):
            recipe.reader(cluster, **{"postgresql n2": f"postgresql {second}"}).follow([switchover])
        assert query(cluster, second, "SHOW synchronous_commit") == "on"
        alter_system(cluster, second, "RESET synchronous_commit")
        assert not list(cluster[stray].path(FOLDER).glob("main.diverged-*"))
        cluster.run(stray, "ha-postgresql copy")
        assert await_healthy(cluster) == second
        assert holders(cluster, recipe.ADDRESS) == [second]

        # With many changed pages, the next primary is lost before it has finished a checkpoint on its own timeline.
        query(cluster, second, "CREATE TABLE pages WITH (fillfactor = 10) AS SELECT generate_series(1, 30000)")
        with client.measuring("power cut"), client.waiting("power cut"):
            cluster.cut_power(second)
        third = await_healthy(cluster)
        assert third != second

        # One replica falls behind, and then the other. The primary is lost with commits that nobody has received.
        behind, ahead = others(cluster, third)
        cluster.run(ahead, f"crm_resource --ban --promoted --resource postgresql-clone --node {ahead}")
        cluster[third].run("systemctl disable heartbeat")  # so that it returns only after the promotion
        cut_replication(cluster, third, behind)
        client.await_writes()
        cut_replication(cluster, third, ahead)
        assert_commits_wait(cluster, client, third)
        cluster.cut_power(third)
        for name in (behind, ahead):
            repair_replication(cluster, third, name)
        client.await_writes()
        assert primaries(cluster) == [behind]
        assert not client.lost()

        cluster.run(third, "systemctl enable --now heartbeat")
        lift_bans(cluster, ahead)
        assert await_healthy(cluster) == behind
        kept = f"for file in {FOLDER}/main.diverged-*/*[0-9A-F]; do {recipe.PROGRAMS}/pg_waldump $file; done"
        assert "COMMIT" in cluster[third].run(kept, check=False).stdout
        assert_equal_copies(cluster, behind)
        await_no_warning(cluster)

        before, boots = promotions(cluster, behind), {name: cluster[name].boots for name in cluster.nodes}
        with client.measuring("roll"):
            recipe.reader(cluster).follow([roll], on=ahead)
            for name in cluster.nodes:
                wait_until(lambda name=name: cluster[name].boots > boots[name], 3 * TIMEOUT_S, every=1, what="a reboot")
                cluster[name].await_boot()
            last = await_healthy(cluster)
        assert promotions(cluster, last) == before + 1
        cluster.settle()
        await_no_warning(cluster)


def test_double_faults_delay_the_promotion_and_lose_nothing() -> None:
    with database() as (cluster, client):
        first = await_healthy(cluster)
        cluster[first].run(f"kill -9 $(head -n 1 {FOLDER}/main/postmaster.pid)")
        client.await_writes()
        second = await_healthy(cluster)
        assert second != first

        # The only replica with the last writes is stopped, and then the primary.
        behind, ahead = others(cluster, second)
        cut_replication(cluster, second, behind)
        client.await_writes()
        ban(cluster, ahead)
        ban(cluster, second)
        repair_replication(cluster, second, behind)
        await_problem(cluster, behind, "the last writes may be only on")
        assert primaries(cluster) == []
        lift_bans(cluster, ahead)
        client.await_writes()
        assert not client.lost()
        lift_bans(cluster, second)

        # All nodes lose power while one replica is behind, and the primary stays off.
        third = await_healthy(cluster)
        behind, ahead = others(cluster, third)
        cut_replication(cluster, third, behind)
        client.await_writes()
        for name in cluster.nodes:
            cluster[name].power_off()
        cluster.to_be_fenced.append(third)
        for name in (behind, ahead):
            cluster[name].power_on()
        client.await_writes()
        assert not client.lost()
        assert_equal_copies(cluster, await_healthy(cluster))


def test_a_replica_that_cannot_follow_is_reported_and_repaired() -> None:
    with database(used=False) as (cluster, client):
        primary = await_healthy(cluster)
        stale, other = others(cluster, primary)
        cut_replication(cluster, primary, stale)
        query(cluster, primary, "ALTER SYSTEM SET wal_keep_size = 0")
        query(cluster, primary, "SELECT pg_reload_conf()")
        for _ in range(3):
            query(cluster, primary, "SELECT pg_switch_wal()")
            client.await_writes()  # The other replica confirms them, so it has the file that the checkpoint removes.
            query(cluster, primary, "CHECKPOINT")
        alter_system(cluster, primary, "RESET wal_keep_size")  # The copy's checkpoint must not cut off the other too.
        repair_replication(cluster, primary, stale)
        await_problem(cluster, primary, "ha-postgresql copy")
        (copy,) = between(RETURN, LOSSES)
        assert cluster.run(stale, *copy.commands).endswith(f"{stale}: the server runs\n")
        assert len(cluster.run(stale, f"ls -d {FOLDER}/main.old-*").split()) == 2
        assert await_healthy(cluster) == primary
        await_no_warning(cluster)

        ban(cluster, other)
        ban(cluster, primary)
        await_problem(cluster, stale, "the last writes may be only on")
        mark_sole_copy(cluster, stale)
        client.await_writes()
        lift_bans(cluster, other, primary)
        assert await_healthy(cluster) == stale
        wait_until(lambda: not sole_copies(cluster, stale), TIMEOUT_S, every=1, what="the end of the mark")


def test_one_of_two_servers_commits_alone_and_the_other_is_not_promoted_without_it() -> None:
    with database(2) as (cluster, client):
        first = await_healthy(cluster)
        (second,) = others(cluster, first)
        await_no_warning(cluster)
        query(cluster, first, "CHECKPOINT")  # The first test rewinds a primary without one since its promotion.
        cut_replication(cluster, first, second)
        assert_commits_wait(cluster, client, first)

        cluster[first].run("systemctl disable heartbeat")
        cluster.cut_power(first)
        client.await_writes()
        assert primaries(cluster) == [second] and sole_copies(cluster, second) == 1
        repair_replication(cluster, first, second)
        cluster.run(first, "systemctl enable --now heartbeat")
        assert await_healthy(cluster) == second
        wait_until(lambda: not sole_copies(cluster, second), TIMEOUT_S, every=1, what="the end of the mark")

        ban(cluster, first)
        client.await_writes()
        ban(cluster, second)
        lift_bans(cluster, first)
        await_problem(cluster, first, f"{second} has committed without a replica")
        assert primaries(cluster) == []
        lift_bans(cluster, second)
        await_healthy(cluster)
        await_no_warning(cluster)

        cluster.run(first, "ha cluster roll -- true", 3 * TIMEOUT_S)
        await_healthy(cluster)
        await_no_warning(cluster)


def test_the_example_of_release_0_3_moves_to_the_new_one_as_the_changelog_says(tmp_path: Path) -> None:
    page = tmp_path / "databases.md"

    def earlier(path: str) -> str:
        return re.sub(r"\b15(?=/|-main| main)", recipe.VERSION, text_in_release("0.3.0", path))

    page.write_text(earlier("docs/howto/databases.md"))
    with in_use(images.with_product(recipe.servers())) as cluster:
        replace(recipe.reader(cluster), files=EARLIER_FILES).follow(section(str(page), "Prepare the servers", ADD))
        cluster["n1"].write("/root/earlier.yaml", earlier("docs/examples/postgresql.yaml"))
        cluster.run("n1", "ha apply --merge earlier.yaml")
        (primary,) = wait_until(lambda: holders(cluster, recipe.ADDRESS), 2 * TIMEOUT_S, every=1, what="a primary")
        query(cluster, primary, f"{recipe.ACCOUNT}; INSERT INTO numbers VALUES (-1)")

        cluster.run("n1", "ha resource delete postgresql-addresses postgresql-clone")
        for name in cluster.nodes:
            cluster.run(name, f"crm_attribute --node {name} --name postgresql-data-status --delete")
        cluster.run_on_all(f"cd {SETTINGS} && rm conf.d/replication.conf && sed -i '/by pgsql RA/d' postgresql.conf")
        cluster.run(primary, f"rm -f {FOLDER}/main/standby.signal")
        cluster.run(primary, f"ha-postgresql setup {' '.join(others(cluster, primary))}")
        recipe.reader(cluster).follow(between(ADD, CONNECT))
        successor = others(cluster, await_healthy(cluster))[0]
        cluster.run("n1", f"ha resource move postgresql {successor}")
        assert await_healthy(cluster) == successor
        assert query(cluster, successor, "SELECT number FROM numbers") == "-1"
        await_no_warning(cluster)


def test_the_recipe_of_the_last_release_is_upgraded_by_a_roll_without_a_restart() -> None:
    with database(release=images.LAST_RELEASE, used=False) as (cluster, client):
        primary = await_healthy(cluster)
        read_pid = f"head -n 1 {FOLDER}/main/postmaster.pid"
        before = cluster.run_on_all(read_pid)
        for name in cluster.nodes:
            deliver_package(cluster[name])
        cluster.run("n1", f"ha cluster roll --in-place -- 'cd /root && {INSTALL}'", 6 * TIMEOUT_S)
        assert await_healthy(cluster) == primary
        await_no_warning(cluster)
        assert cluster.run_on_all(read_pid) == before and client.last_error == ""

        cluster.cut_power(primary)
        client.await_writes()
        assert await_healthy(cluster) != primary


def test_a_database_of_the_last_release_is_upgraded_and_survives_its_administrator() -> None:
    with database(release=images.LAST_RELEASE, used=False) as (cluster, client):
        for name in cluster.nodes:
            deliver_package(cluster[name])
            cluster.run(name, INSTALL, 3 * TIMEOUT_S)
            cluster.settle()
            successor = others(cluster, await_healthy(cluster))[0]
            cluster.run(name, recipe.SWITCHOVER.format(node=successor))
            assert await_healthy(cluster) == successor

        first = await_healthy(cluster)
        query(cluster, first, "ALTER DATABASE postgres SET synchronous_commit = local")
        remedy = "ALTER ROLE ALL IN DATABASE postgres RESET synchronous_commit"
        await_problem(cluster, first, remedy)
        await_problem(cluster, first, f"degraded on {others(cluster, first)[0]}")
        first = others(cluster, first)[0]
        cluster.run(first, recipe.SWITCHOVER.format(node=first))
        assert await_healthy(cluster) == first
        query(cluster, first, remedy)
        wait_until(lambda: remedy not in str(cluster.status(first)["problems"]), TIMEOUT_S, every=2, what="no warning")

        # The primary acknowledges writes that no replica has. Its successor must wait for them.
        for name in others(cluster, first):
            cut_replication(cluster, first, name)
        alter_system(cluster, first, "SET synchronous_standby_names = ''")
        await_problem(cluster, first, "ALTER SYSTEM RESET synchronous_standby_names")
        wait_until(lambda: not primaries(cluster), TIMEOUT_S, every=1, what="the demotion")
        assert sole_copies(cluster, first) == 1
        for name in others(cluster, first):
            repair_replication(cluster, first, name)
        client.await_writes()
        assert primaries(cluster) != [first] and not client.lost()
        alter_system(cluster, first, "RESET synchronous_standby_names")
        second = await_recovery(cluster)

        # No replica can fetch those writes, because their WAL is gone. The repaired server must be promoted again.
        for name in others(cluster, second):
            cut_replication(cluster, second, name)
        query(cluster, second, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
        alter_system(cluster, second, "SET wal_keep_size = 0")
        for _ in range(3):
            query(cluster, second, "SELECT pg_switch_wal(); CHECKPOINT")
        for name in others(cluster, second):
            repair_replication(cluster, second, name)
        alter_system(cluster, second, "SET synchronous_standby_names = ''")
        await_problem(cluster, second, "cannot fetch the last writes")
        alter_system(cluster, second, "RESET ALL")
        client.await_writes()
        assert primaries(cluster) == [second] and not client.lost()
        cluster.run_on_all("ha-postgresql copy", others(cluster, second))
        assert await_recovery(cluster) == second

        # Both replicas are promoted at the same LSN while the database is stopped.
        cluster.run(second, "ha resource stop postgresql")
        kept, other = others(cluster, second)
        cluster.run_on_all(f"{CONTROL} start && {CONTROL} promote && {CONTROL} stop", [kept, other])
        cluster.run(second, "ha resource start --no-wait postgresql")
        await_problem(cluster, second, STRAY)
        assert primaries(cluster) == []
        for name in (second, other):
            cluster.run(name, f"ha resource ban postgresql {name}")
        mark_sole_copy(cluster, kept)
        client.await_writes()
        cluster.run_on_all("ha-postgresql copy", [second, other])
        cluster.run(kept, "ha resource clear postgresql")
        assert await_recovery(cluster) == kept


def test_a_pair_with_an_earlier_timeline_promotes_neither_a_new_copy_nor_a_stray() -> None:
    with in_use(images.with_product(recipe.servers()), 2) as cluster:
        promote = f"touch {FOLDER}/main/standby.signal && {CONTROL} start && {CONTROL} promote"
        cluster.run("n1", f"systemctl stop postgresql@{recipe.VERSION}-main && {promote}")
        cluster.run_on_all(OMIT_FOLDER)
        for name in cluster.nodes:
            assert "include_dir" in cluster.run("n1", "! ha-postgresql setup n2")
            assert "n1" in primaries(cluster)
            cluster.run(name, INCLUDE_FOLDER)
        recipe.prepare(cluster, used=False)

        cluster.run("n1", f"echo \"synchronous_standby_names = ''\" >{SETTINGS}/conf.d/zzz.conf")
        cluster["n1"].write("/root/pair.yaml", recipe.configuration("n1 n2"))
        cluster.run("n1", "ha apply --merge --no-wait pair.yaml")
        await_problem(cluster, "n1", "zzz.conf")
        await_problem(cluster, "n1", "has never streamed")
        assert primaries(cluster) == []

        # The archive's copy of the parent's history file must not replace the signed one.
        cluster.run("n1", f"mkdir /srv/wal && grep -v '^#' {FOLDER}/main/pg_wal/*2.history >/srv/wal/00000002.history")
        cluster.run("n1", f"echo \"restore_command = 'cp /srv/wal/%f %p'\" >{SETTINGS}/conf.d/zzz.conf")
        cluster.run("n1", f"{CONTROL} reload")
        assert await_healthy(cluster) == "n1"
        assert "# promotion" in cluster.run("n1", f"cat {FOLDER}/main/pg_wal/00000003.history")
        await_no_warning(cluster)
        query(cluster, "n1", "CREATE TABLE orders AS SELECT 1")

        # The primary goes on alone beside a stray, also after a restart.
        cluster.run("n2", f"{CONTROL} promote")
        await_problem(cluster, "n1", STRAY)
        query(cluster, "n1", "INSERT INTO orders VALUES (2)")
        cluster.run("n1", "ha resource stop postgresql && ha resource start --no-wait postgresql")
        assert wait_until(lambda: primaries(cluster), TIMEOUT_S, every=1, what="a primary") == ["n1"]
        cluster.run("n2", "ha-postgresql copy")
        await_recovery(cluster)
        wait_until(lambda: not sole_copies(cluster, "n1"), TIMEOUT_S, every=1, what="the end of the mark")

        # Without a mark, the operator must choose.
        cluster.run("n1", "ha resource stop postgresql")
        cluster.run("n2", f"{promote} && {CONTROL} stop && {promote} && {CONTROL} stop")
        cluster.run("n1", "ha resource start --no-wait postgresql")
        await_problem(cluster, "n1", "--node n1 --name postgresql-sole-copy")
        assert primaries(cluster) == []
        mark_sole_copy(cluster, "n1")
        assert wait_until(lambda: primaries(cluster), TIMEOUT_S, every=1, what="a primary") == ["n1"]
        cluster.run("n2", "ha-postgresql copy")
        await_recovery(cluster)
        wait_until(lambda: not sole_copies(cluster, "n1"), TIMEOUT_S, every=1, what="the end of the mark")

        cluster.run("n1", f"{OMIT_FOLDER} && {CONTROL} reload")
        await_problem(cluster, "n1", "include_dir")
        wait_until(lambda: "n1" not in primaries(cluster), TIMEOUT_S, every=1, what="the demotion")
        cluster.run("n1", f"{INCLUDE_FOLDER} && ha resource stop postgresql && ha resource start --no-wait postgresql")
        assert query(cluster, await_recovery(cluster), "SELECT count(*) FROM orders") == "2"
