# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/postgresql-administration.md while a client writes."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from dataclasses import replace

from tests.documents import Block
from tests.lab.client_protocols import PostgreSQL
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.machines.layers import Image
from tests.lab.writing_client import WritingClient, writing
from tests.machines import postgresql_recipe as recipe
from tests.machines.cluster import TIMEOUT_S, Cluster
from tests.machines.postgresql_recipe import await_healthy, query
from tests.machines.recipes import await_no_warning, in_use
from tests.real.support.recipes import section

PAGE = "postgresql-administration.md"
HEADINGS = (
    ARCHIVE := "Archive and back up with pgBackRest",
    UNARCHIVED := "WAL that was not archived",
    RESTORE := "Restore to a point in time",
    RELOAD := "Change a setting",
    RAISE := "Raise a setting that needs a restart",
    LOWER := "Lower a setting",
    PASSWORD := "Change a password",
    MINOR := "Upgrade to a minor version",
    MAJOR := "Upgrade to a major version",
    SLOTS := "Replication slots",
    "",
)
SETTINGS, DATA = "/etc/postgresql/15/main", "/var/lib/postgresql/15/main"
ARCHIVE_FILES = {
    "pgbackrest.conf": ">/etc/pgbackrest.conf",
    "postgresql.conf": f">{SETTINGS}/conf.d/archive.conf",
    "crontab": ">/etc/cron.d/postgresql-backup",
}
SLOT_FILES = {
    "sql": ">/etc/postgresql/17/main/slots.sql",
    "postgresql.conf": ">/etc/postgresql/17/main/conf.d/slots.conf",
    "crontab": ">/etc/cron.d/postgresql-slots",
}
TARGET = "2027-01-04 09:30:00+00"
WRITE_EVERY_S = 0.4


def first_version() -> Image:
    """Return Debian 12, whose PostgreSQL the page's paths name."""
    return images.postgresql("12")


def both_versions() -> Image:
    """Return Debian 13 with PostgreSQL 15 and 17, as after its upgrade from Debian 12."""
    source = f"deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] {images.mirror()} bookworm main"
    script = f"""echo '{source}' >/etc/apt/sources.list.d/bookworm.list && apt-get update
{images.INSTALL} postgresql-15 && {images.INSTALL} postgresql && {images.CLEAN}"""
    return images.debian("13").extended("postgresql-15-and-17", script)


@contextlib.contextmanager
def database(image: Image) -> Iterator[Cluster]:
    """Yield the recipe with a database that has no archive yet."""
    with in_use(images.with_product(image)) as cluster:
        cluster.run_on_all("mkdir -p /etc/cron.d")  # The machines have no cron.
        recipe.prepare(cluster, used=False, version=recipe.PAGE_VERSION)
        cluster["n1"].write("/root/database.yaml", recipe.configuration(version=recipe.PAGE_VERSION))
        cluster.run("n1", "ha apply --merge database.yaml")
        recipe.finish(cluster)
        yield cluster


@contextlib.contextmanager
def client_of(cluster: Cluster) -> Iterator[WritingClient]:
    """Keep writing into an empty table, and assert at the end that no acknowledged write is lost."""
    query(cluster, await_healthy(cluster), "TRUNCATE numbers")
    service = PostgreSQL(f"{recipe.service().connection} sslmode=disable")
    with writing(cluster.machines.network, service, WRITE_EVERY_S) as client:
        yield client
    assert not client.lost()


def below(heading: str) -> list[Block]:
    return section(PAGE, heading, HEADINGS[HEADINGS.index(heading) + 1])


def follow(
    cluster: Cluster, examples: list[Block], changes: dict[str, str] | None = None, files: dict[str, str] | None = None
) -> None:
    replace(recipe.reader(cluster), files=files or {}, changes=changes or {}).follow(examples)


def run_job(cluster: Cluster, redirection: str) -> None:
    """Run the command of a file in cron.d on every node, as cron would."""
    cluster.run_on_all(f"""cd / && runuser -u postgres -- sh -c "$(cut -d ' ' -f 7- {redirection.lstrip(">")})" """)


def switch_to(cluster: Cluster, node: str) -> None:
    if await_healthy(cluster) != node:
        cluster.run(node, recipe.SWITCHOVER.format(node=node))
        assert await_healthy(cluster) == node


def await_problem(cluster: Cluster, text: str) -> None:
    def is_reported() -> bool:
        return any(text in each for each in cluster.problems("n1"))

    wait_until(is_reported, TIMEOUT_S, every=2, what=f"a problem with '{text}'")


def await_everywhere(cluster: Cluster, sql: str, value: str) -> None:
    def have_value() -> bool:
        return {query(cluster, name, sql, check=False) for name in cluster.nodes} == {value}

    wait_until(have_value, TIMEOUT_S, every=1, what=f"{value} from {sql} on all nodes")


def test_a_restore_passes_two_switchovers_of_which_one_has_left_wal_unarchived() -> None:
    with database(first_version()) as cluster:
        cluster.run("n1", "install -d -o postgres -g postgres /lab/backup")
        cluster.run_on_all("ln -s /lab/backup /mnt/backup")
        with client_of(cluster) as client:
            follow(cluster, below(ARCHIVE), files=ARCHIVE_FILES)
            assert await_healthy(cluster) != "n1"
            run_job(cluster, ARCHIVE_FILES["crontab"])
            assert cluster.run("n1", "runuser -u postgres -- pgbackrest info").count("full backup:") == 1

            switch_to(cluster, "n1")
            cluster.run("n1", "ln -sfn /nowhere /mnt/backup")
            query(cluster, "n1", "CREATE TABLE orders AS SELECT 'unarchived' AS note; SELECT pg_switch_wal()")
            switch_to(cluster, "n2")
            await_problem(cluster, f"{DATA}.unarchived")
            cluster.run("n1", "ln -sfn /lab/backup /mnt/backup")
            follow(cluster, below(UNARCHIVED))
            await_no_warning(cluster)

            query(cluster, "n2", "INSERT INTO orders VALUES ('last')")
            before = set(client.acknowledged)
            target = query(cluster, "n2", "SELECT now()")
            query(cluster, "n2", "DROP TABLE orders")

        follow(cluster, below(RESTORE), {TARGET: target})
        assert await_healthy(cluster) == "n1"
        await_everywhere(cluster, "SELECT string_agg(note, ' ' ORDER BY note) FROM orders", "last unarchived")
        assert client.lost() and before.isdisjoint(client.lost())
        await_no_warning(cluster)
        with client_of(cluster):
            switch_to(cluster, "n3")


def test_settings_passwords_and_the_minor_version_change_under_a_client() -> None:
    with database(first_version()) as cluster, client_of(cluster) as client:
        follow(cluster, below(RELOAD))
        await_everywhere(cluster, "SHOW work_mem", "16MB")
        with client.measuring("raise"):
            follow(cluster, below(RAISE))
        await_everywhere(cluster, "SHOW max_connections", "200")

        switch_to(cluster, "n1")
        with client.measuring("lower"):
            follow(cluster, below(LOWER))
        await_everywhere(cluster, "SHOW max_connections", "80")
        assert await_healthy(cluster) == "n1"
        await_no_warning(cluster)

        query(cluster, "n1", "CREATE ROLE shop LOGIN PASSWORD 'old'")
        senders = "SELECT array_agg(pid ORDER BY pid) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        streams, password = query(cluster, "n1", senders), cluster.run("n3", f"cat {SETTINGS}/heartbeat.pgpass")
        with client.measuring("password"):
            follow(cluster, below(PASSWORD))
        assert query(cluster, "n1", senders) == streams
        assert cluster.run("n3", f"cat {SETTINGS}/heartbeat.pgpass") != password
        switch_to(cluster, "n2")
        cluster.run("n3", f"PGPASSWORD='a new one' psql -h {recipe.ADDRESS} -U shop -c 'SELECT 1' postgres")
        await_no_warning(cluster)

        # The mirror has one minor version, so the package is installed again. Its scripts must not touch the server.
        for name in cluster.nodes:
            cluster[name].path("/root/server.deb").write_bytes(server_package())
        began = query(cluster, "n2", "SELECT now()")
        with client.measuring("minor upgrade"):
            follow(cluster, below(MINOR), {"apt-get --yes install postgresql-15": "dpkg --install /root/server.deb"})
        await_everywhere(cluster, f"SELECT pg_postmaster_start_time() > '{began}'", "t")
        await_no_warning(cluster)


def server_package() -> bytes:
    script = f"apt-get update && cd /lab && apt-get download postgresql-15 && {images.CLEAN}"
    (file,) = first_version().extended("postgresql-package12", script).results.glob("*.deb")
    return file.read_bytes()


def test_a_major_upgrade_keeps_the_rows_and_settings_and_then_a_slot_survives_switchovers() -> None:
    with database(both_versions()) as cluster:
        follow(cluster, below(RELOAD))
        with client_of(cluster) as client, client.measuring("major upgrade"):
            follow(cluster, below(MAJOR))
        assert await_healthy(cluster) == "n1"
        await_everywhere(cluster, "SELECT current_setting('server_version_num')::int / 10000", "17")
        await_everywhere(cluster, "SHOW work_mem", "16MB")
        await_no_warning(cluster)

        query(cluster, "n1", "SELECT pg_create_physical_replication_slot('barman')")
        await_problem(cluster, "slot barman")
        query(cluster, "n1", "SELECT pg_drop_replication_slot('barman')")

        script, job, settings, creation = below(SLOTS)
        follow(cluster, [script, job], files=SLOT_FILES)
        run_job(cluster, SLOT_FILES["crontab"])
        follow(cluster, [settings], files=SLOT_FILES)
        for name in cluster.nodes:
            cluster.run(name, f"sed -i s/n1/{name}/ {SLOT_FILES['postgresql.conf'].lstrip('>')}")
        cluster["n1"].run("ha cluster roll", timeout=5 * TIMEOUT_S, check=False)  # It may stop for n1's slots.
        run_job(cluster, SLOT_FILES["crontab"])
        wait_until(lambda: "resource-degraded" not in str(cluster.status("n1")["problems"]), TIMEOUT_S, every=2)
        cluster.run("n1", "ha cluster roll", 5 * TIMEOUT_S)
        run_job(cluster, SLOT_FILES["crontab"])
        switch_to(cluster, "n1")
        run_job(cluster, SLOT_FILES["crontab"])
        follow(cluster, [creation])

        consumer = Consumer(cluster)
        for successor in ("n2", "n1"):
            wait_until(consumer.has_slot_everywhere, 2 * TIMEOUT_S, every=2, what="the slot on both replicas")
            await_no_warning(cluster)
            consumer.insert()
            switch_to(cluster, successor)
            consumer.read()
            assert consumer.received == consumer.inserted
            run_job(cluster, SLOT_FILES["crontab"])


class Consumer:
    """Inserts rows, and reads them from the logical slot through the floating address."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.inserted: set[int] = set()
        self.received: set[int] = set()
        query(cluster, "n1", "ALTER ROLE client REPLICATION")

    def _ask(self, sql: str) -> str:
        connection = f"host={recipe.ADDRESS} user=client password=secret dbname=postgres"
        return self._cluster["n3"].run(["psql", "-XAtq", "-c", sql, connection]).stdout

    def insert(self) -> None:
        number = -1 - len(self.inserted)
        self._ask(f"INSERT INTO numbers VALUES ({number})")
        self.inserted.add(number)

    def read(self) -> None:
        changes = self._ask("SELECT data FROM pg_logical_slot_get_changes('feed', NULL, NULL)")
        self.received.update(map(int, re.findall(r"INSERT: .*:(-\d+)", changes)))

    def has_slot_everywhere(self) -> bool:
        self.insert()
        self.read()
        usable = """SELECT synced OR NOT pg_is_in_recovery() FROM pg_replication_slots
            WHERE slot_name = 'feed' AND NOT temporary"""
        return all(query(self._cluster, name, usable) == "t" for name in self._cluster.nodes)
