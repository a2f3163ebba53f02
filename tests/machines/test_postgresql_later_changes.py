# SPDX-License-Identifier: GPL-2.0-or-later
"""What changes after the set-up of PostgreSQL: a node falls behind the primary, or an old configuration returns."""

from __future__ import annotations

from tests.lab.hosts import wait_until
from tests.machines.cluster import TIMEOUT_S, Cluster
from tests.machines.postgresql_recipe import await_healthy, query
from tests.machines.recipes import await_no_warning
from tests.machines.test_postgresql import SETTINGS, database, others, sole_copies

LTREE = "/usr/lib/postgresql/15/lib/ltree.so /usr/share/postgresql/15/extension/ltree.control"
EXPLAIN = "/usr/lib/postgresql/15/lib/auto_explain.so"
RULE = "host stock stock 198.51.100.0/24 ldap ldapserver=localhost ldapbasedn=x ldapbinddn=y ldapbindpasswd=hunter2"
STOCK = """CREATE EXTENSION ltree; CREATE COLLATION german (locale = 'de_DE.utf8');
CREATE TABLE shelves (path ltree, name text COLLATE german)"""


def drilled(cluster: Cluster) -> set[str]:
    """Run a drill, and return the ids of what it has added to the status."""
    output = cluster["n1"].run("ha resource drill postgresql", check=False).stdout
    status = cluster.status("n1")
    assert "hunter2" not in f"{output} {status}"
    found = (*status["problems"], *status["unchecked_items"])
    return {each["id"] for each in found if each["code"].startswith(("database-", "replica-differs", "drill-"))}


def test_the_drill_finds_what_a_replica_lacks_and_an_old_configuration_keeps_the_mark() -> None:
    with database(2, used=False) as (cluster, _):
        primary = await_healthy(cluster)
        (replica,) = others(cluster, primary)
        assert drilled(cluster) == set()

        cluster.run(replica, f"tar cPf /root/ltree.tar --remove-files {LTREE} {EXPLAIN}")
        cluster.run(primary, "mkdir -p /usr/lib/locale && cp -a /usr/lib/locale/C.utf8 /usr/lib/locale/de_DE.utf8")
        cluster.run(primary, f"echo '{RULE}' >>{SETTINGS}/pg_hba.conf")
        query(cluster, primary, "CREATE DATABASE stock")
        cluster.run(primary, f'cd / && runuser -u postgres -- psql -X -d stock -c "{STOCK}"')
        query(cluster, primary, "ALTER ROLE client IN DATABASE stock SET session_preload_libraries = auto_explain")
        expected = {
            f"database-lacks:postgresql,{replica},libraries",
            f"database-lacks:postgresql,{replica},extensions",
            f"database-lacks:postgresql,{replica},de_DE.utf8",
            f"replica-differs:postgresql,{replica},pg_hba.conf",
        }
        assert drilled(cluster) == expected

        cluster.run(primary, "cibadmin --query --scope configuration >/root/unmarked.xml")
        cluster.run(primary, f"ha node standby {replica}")
        wait_until(lambda: sole_copies(cluster, primary), TIMEOUT_S, every=1, what="the mark")
        assert drilled(cluster) == expected
        cluster.run(replica, "tar xPf /root/ltree.tar && cp -a /usr/lib/locale/C.utf8 /usr/lib/locale/de_DE.utf8")
        cluster.run(replica, f"echo '{RULE}' >>{SETTINGS}/pg_hba.conf")
        assert drilled(cluster) == set()

        cluster.run(primary, "cibadmin --query --scope configuration >/root/marked.xml")
        replace = "cibadmin --replace --scope configuration --xml-file"
        assert f"--node {primary} --name postgresql-sole-copy --delete" in cluster.run(
            primary, f"{replace} /root/unmarked.xml 2>&1"
        )
        wait_until(lambda: not sole_copies(cluster, primary), TIMEOUT_S, every=1, what="the end of the mark")
        cluster.run(primary, "sed -i '/name=\"standby\"/d' /root/marked.xml")
        assert "is left as it is" in cluster.run(primary, f"{replace} /root/marked.xml 2>&1")
        assert not sole_copies(cluster, primary)
        await_no_warning(cluster)
