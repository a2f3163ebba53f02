# SPDX-License-Identifier: GPL-2.0-or-later
"""Sets up PostgreSQL as docs/howto/postgresql.md describes it, for tests and benchmarks, also under Pacemaker."""

from __future__ import annotations

from functools import partial

from tests.documents import REPOSITORY, Block
from tests.lab.client_protocols import TABLE, PostgreSQL
from tests.lab.hosts import wait_until
from tests.lab.machines import images, used_postgresql
from tests.lab.machines.layers import Image
from tests.machines.cluster import TIMEOUT_S, Cluster
from tests.real.support.recipes import Reader, section

PAGE = "postgresql.md"
EXAMPLE = REPOSITORY / "docs/examples/postgresql-replicated.yaml"
ADDRESS = "192.0.2.200"
AGENT = "/usr/lib/ha/share/heartbeat/resource.d/ocf/heartbeat/PostgreSQL"
VERSION = used_postgresql.VERSION
PAGE_VERSION = "15"
"""The version in the paths of the manual and of the example."""
PROGRAMS = f"/usr/lib/postgresql/{VERSION}/bin"
PSQL = ("env", f"PATH={PROGRAMS}:/usr/bin", "psql", "--host=/var/run/postgresql")
"""Debian's wrapper, which is slower, serves the machines that have another version."""
SWITCHOVER = "ha resource move postgresql {node}"
ACCOUNT = f"CREATE ROLE client LOGIN PASSWORD 'secret'; {TABLE}; GRANT ALL ON numbers TO client"
CAUGHT_UP = "100"


def servers() -> Image:
    return images.postgresql()


def between(heading: str, until: str) -> list[Block]:
    return section(PAGE, heading, until)


def reader(cluster: Cluster, version: str = VERSION, **changes: str) -> Reader:
    """Return a reader for the cluster's nodes. The machines reach no mirror, and have the packages already."""
    replaced = {
        "apt-get install -y": "dpkg --status >/dev/null", "apt-get --yes upgrade": "true",
        "setup n2 n3": f"setup {' '.join(cluster.nodes[1:])}", f"/{PAGE_VERSION}/main": f"/{version}/main",
        f"{EXAMPLE.name} .": f"{EXAMPLE.name} . && sed -i s,{PAGE_VERSION}/main,{version}/main, {EXAMPLE.name}",
    }  # fmt: skip
    return Reader(cluster.nodes, partial(cluster.run, timeout_s=5 * TIMEOUT_S), {}, replaced | changes)


def prepare(cluster: Cluster, *, used: bool = True, version: str = VERSION) -> None:
    """Set up the replicas of a used database, or else of the one that the first node has, which is usually new."""
    if used:
        source, *others = (cluster[name] for name in cluster.nodes)
        used_postgresql.install(source, others)
    reader(cluster, version).follow(between("Prepare the servers", "Add PostgreSQL to the cluster"))


def configuration(nodes: str = "n1 n2 n3", version: str = VERSION) -> str:
    return EXAMPLE.read_text().replace("n1 n2 n3", nodes).replace(f"{PAGE_VERSION}/main", f"{version}/main")


def finish(cluster: Cluster) -> None:
    """Wait for the replicas, and create the client's account and table."""
    query(cluster, await_healthy(cluster), ACCOUNT)


def service(_: Cluster | None = None) -> PostgreSQL:
    (settings,) = between("Connect the clients", "Switch over to another node")
    return PostgreSQL(f"{' '.join(settings.text.split())} user=client password=secret dbname=postgres")


def query(cluster: Cluster, node: str, sql: str, *, check: bool = True) -> str:
    psql = ["setpriv", "--reuid=postgres", *PSQL, "-XAtq", "-d", "postgres", "-c", sql]
    return cluster[node].run(psql, check=check).stdout.strip()


def primaries(cluster: Cluster) -> list[str]:
    """Return the machines whose server really is a primary."""
    up = [each.name for each in cluster.machines.on() if each.init]
    return [name for name in up if query(cluster, name, "SELECT pg_is_in_recovery()", check=False) == "f"]


def score(cluster: Cluster, node: str) -> str:
    command = f"crm_attribute --node {node} --name master-postgresql --lifetime reboot --query --quiet"
    return cluster[node].run(command, check=False).stdout.strip()


def await_healthy(cluster: Cluster) -> str:
    """Wait for one primary whose commits all other servers confirm, and which they may succeed. Return its node."""

    def healthy_primary() -> str | None:
        if len(found := primaries(cluster)) != 1:
            return None
        others = [name for name in cluster.nodes if name not in found]
        confirming = "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'quorum' ORDER BY 1"
        if query(cluster, found[0], confirming, check=False).split() != others:
            return None
        return found[0] if all(score(cluster, name) == CAUGHT_UP for name in others) else None

    return wait_until(healthy_primary, 2 * TIMEOUT_S, every=1, what="a primary with all its replicas")
