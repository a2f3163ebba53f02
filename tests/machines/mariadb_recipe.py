# SPDX-License-Identifier: GPL-2.0-or-later
"""Sets up MariaDB as docs/howto/mariadb.md describes it, for the tests and the benchmark, also under Pacemaker."""

from __future__ import annotations

from functools import partial

from tests.documents import REPOSITORY, Block
from tests.lab.client_protocols import TABLE, MariaDB
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.machines.layers import Image
from tests.machines.cluster import TIMEOUT_S, Cluster
from tests.real.support.database_servers import MAY_HAVE_LOST
from tests.real.support.recipes import Reader, section

PAGE = "mariadb.md"
ADDRESS = "192.0.2.101"
AGENT = "/usr/lib/ha/share/heartbeat/resource.d/ocf/heartbeat/MariaDBReplication"
SWITCHOVER = "ha resource move mariadb {node}"
FILES = {"my.cnf": ">/etc/mysql/mariadb.conf.d/90-cluster.cnf", "sql": ">accounts.sql"}
ACCOUNT = f"""CREATE DATABASE shop; USE shop; {TABLE};
CREATE USER client@'%' IDENTIFIED BY 'secret'; GRANT SELECT, INSERT ON shop.* TO client@'%'"""
CAN_TAKE_OVER = "100"
EXISTING, EVENTS = "An existing database", "Scheduled events"
OWN_SETTINGS_FILE = "/etc/mysql/mariadb.conf.d/60-office.cnf"
OWN_SETTINGS = "[mysqld]\nlog_bin=binlog\nevent_scheduler=ON\n"
TICK_S = 2
OWN_DATA = f"""CREATE DATABASE office; USE office;
CREATE TABLE staff (name VARCHAR(20) PRIMARY KEY); INSERT INTO staff VALUES ('Ada'), ('Grace');
CREATE TABLE ticks (id INT AUTO_INCREMENT PRIMARY KEY, server INT);
CREATE EVENT tick ON SCHEDULE EVERY {TICK_S} SECOND DO INSERT INTO ticks (server) VALUES (@@server_id);
ALTER USER root@localhost IDENTIFIED VIA unix_socket OR mysql_native_password USING PASSWORD('earlier')"""


def servers() -> Image:
    return images.mariadb()


def between(heading: str, until: str) -> list[Block]:
    return section(PAGE, heading, until)


def reader(cluster: Cluster, changes: dict[str, str] | None = None) -> Reader:
    """Return a reader for the cluster's nodes. The machines reach no mirror, and have the packages already."""
    replaced = {"apt-get install -y": "dpkg --status >/dev/null", "apt-get --yes upgrade": "true"}
    return Reader(cluster.nodes, partial(cluster.run, timeout_s=5 * TIMEOUT_S), FILES, replaced | (changes or {}))


def prepare(cluster: Cluster, *, is_used: bool = True) -> None:
    """Prepare the servers. In a used database, the first node has data, an event and a password for root already."""
    steps = between("Prepare the servers", "Add MariaDB to the cluster")
    if is_used:
        for name in cluster.nodes:
            cluster[name].write(OWN_SETTINGS_FILE, OWN_SETTINGS)
        cluster.run("n1", "systemctl restart mariadb")
        query(cluster, "n1", OWN_DATA)
        *before, copy = between(EXISTING, EVENTS)
        steps = [*before, *steps, copy]
    reader(cluster).follow(steps)


def configuration() -> str:
    return (REPOSITORY / "docs/examples/mariadb.yaml").read_text()


def finish(cluster: Cluster) -> None:
    """Wait for the replicas, and create the client's account and table."""
    query(cluster, await_healthy(cluster), ACCOUNT)


def service(_: Cluster | None = None) -> MariaDB:
    (settings,) = between("Connect the clients", "Switch over to another node")
    timeouts = {name: int(value) for name, value in (line.split("=") for line in settings.text.split())}
    return MariaDB({"host": ADDRESS, "user": "client", "password": "secret", "database": "shop", **timeouts})


def query(cluster: Cluster, node: str, sql: str, *, check: bool = True) -> str:
    return cluster[node].run(["mariadb", "--no-defaults", "--skip-ssl", "-BNe", sql], check=check).stdout.strip()


def primaries(cluster: Cluster) -> list[str]:
    """Return the machines whose server really takes writes."""
    up = [each.name for each in cluster.machines.on() if each.init]
    return [name for name in up if query(cluster, name, "SELECT @@read_only", check=False) == "0"]


def score(cluster: Cluster, node: str) -> str:
    command = f"crm_attribute --node {node} --name master-mariadb --lifetime reboot --query --quiet"
    return cluster[node].run(command, check=False).stdout.strip()


def await_healthy(cluster: Cluster) -> str:
    """Wait for one primary whose commits all other servers receive, and which they may succeed. Return its node."""

    def healthy_primary() -> str | None:
        if len(found := primaries(cluster)) != 1:
            return None
        others = [name for name in cluster.nodes if name not in found]
        clients = query(cluster, found[0], "SHOW STATUS LIKE 'Rpl_semi_sync_master_clients'", check=False)
        if clients.split()[1:] != [str(len(others))]:
            return None
        if any(query(cluster, name, MAY_HAVE_LOST, check=False) != "0" for name in others):
            return None
        return found[0] if all(score(cluster, name) == CAN_TAKE_OVER for name in others) else None

    return wait_until(healthy_primary, 2 * TIMEOUT_S, every=1, what="a primary with all its replicas")
