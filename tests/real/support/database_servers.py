# SPDX-License-Identifier: GPL-2.0-or-later
"""Database servers for the `replicated_databases` program, each set up as on its page in docs/howto."""

from __future__ import annotations

import shutil
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Protocol

from tests.documents import REPOSITORY, blocks
from tests.examples import FOLDER, configuration_of
from tests.lab import client_protocols
from tests.lab.writing_client import Service
from tests.real.support.legacy_lab import why_no_lab

PATIENCE_S = 180
SLOW_GALERA = ("wsrep_provider_options=", "#wsrep_provider_options=")
"""The replacement that galera.md advises for machines that stall. The lab's hosts share a few processors."""
MAY_HAVE_LOST = "SELECT @@rpl_semi_sync_slave_delay_master"
"""Reads the MariaDB agent's mark. A server has it from its start until it has caught up with a primary."""


def shown(kind: str, page: str) -> str:
    """Return the text that a page of the docs tells the operator to write, with the lab's addresses."""
    there = blocks(REPOSITORY / "docs" / "howto" / page)
    return with_lab_addresses(next(block.text for block in there if block.kind == kind) + "\n")


def with_lab_addresses(text: str) -> str:
    return text.replace("192.0.2.", "10.77.0.")


class Server(Protocol):
    """The tests' interface to a database server. Its address resource is named `resource` plus "-address"."""

    resource: str
    configuration: str
    """The name of its file in `folder`."""
    folder = FOLDER
    programs: tuple[str, ...]
    process: str
    address: str
    waits_for_copies = True
    """True if it acknowledges a write only after another server has it."""
    rejoins = True
    """True if the servers form a cluster again by themselves after all of them were lost."""
    left_out: frozenset[str] = frozenset()
    """The faults that do not apply to this server."""

    def why_not(self) -> str:
        """Return why the server cannot run here, or "" if it can."""
        missing = [program for program in self.programs if shutil.which(program) is None]
        return f"not installed here: {', '.join(missing)}" if missing else why_no_lab()

    def set_up(self, hosts: Iterable[Any]) -> None:
        """Do the operator's setup before the cluster starts the server."""
        with ThreadPoolExecutor() as hands:
            list(hands.map(self.prepare, hosts))

    def prepare(self, host: Any) -> None:
        """Prepare one host."""

    def configured(self) -> str:
        return with_lab_addresses(configuration_of(self.configuration, self.folder))

    def boot(self, host: Any) -> None:
        """Do the extra work that a real node does at boot."""

    def service(self) -> Service:
        """Return how the client writes."""

    def takes_writes(self, host: Any) -> bool: ...

    def numbers(self, host: Any) -> set[int]:
        """Return the numbers that this host's database holds."""

    @property
    def moved(self) -> tuple[str, ...]:
        """Return the resource to move so that another server receives the client's writes."""
        return ("--resource", f"{self.resource}-clone", "--promoted")

    def successor(self, hosts: Iterable[Any], promoted: Any) -> str:
        """Return a host that the resource can move to."""
        return next(str(host.name) for host in hosts if host is not promoted)

    def leave_one_behind(self, primary: Any, replica: Any) -> None:
        """Before the primary's power is cut, keep the last writes from a replica, if the agent can cope with that."""

    def before_return(self, host: Any) -> None:
        """Prepare a crashed primary's host, which is powered on again but does not run the cluster yet."""

    def take_back(self, host: Any, *, died: bool) -> bool:
        """Reintegrate a former primary. Return True if its failures must be cleaned up afterwards."""
        return False


class MariaDB(Server):
    resource = "mariadb"
    configuration = "mariadb"
    programs = ("mariadbd", "mariadb")
    process = "mariadbd"
    address = "10.77.0.101"
    left_out = frozenset(("prefer",))
    """The agent resets the scores at each monitor."""
    accounts = """CREATE USER client@'%' IDENTIFIED BY 'secret';
GRANT SELECT, INSERT ON test.* TO client@'%';
CREATE DATABASE test;
CREATE TABLE test.numbers (number INT PRIMARY KEY);
"""

    def prepare(self, host: Any) -> None:
        host.write(
            "/etc/mysql/mariadb.conf.d/90-cluster.cnf",
            shown("my.cnf", "mariadb.md").replace("server_id=1", f"server_id={host.number}"),
        )
        host.run("mariadbd --bootstrap --user=mysql", input=shown("sql", "mariadb.md") + self.accounts)

    def service(self) -> Service:
        login = {"host": self.address, "user": "client", "password": "secret", "database": "test"}
        return client_protocols.MariaDB({**login, "connect_timeout": 2, "read_timeout": 8})

    def leave_one_behind(self, primary: Any, replica: Any) -> None:
        """Also give that replica the higher score, so that its promotion has to fetch the writes."""
        marked = [host.name for host in primary.lab.on() if self._counts_as_crashed(host)]
        assert not marked, f"no failover is possible, because the servers of {marked} still count as crashed"
        primary.run(f"ip rule add to {replica.address} ipproto tcp sport 3306 blackhole")
        rule = f'<rsc_location id="behind" rsc="mariadb-clone" role="Promoted" node="{replica.name}" score="500"/>'
        primary.run(f"cibadmin --modify --allow-create --scope constraints --xml-text '{rule}'")

    def _counts_as_crashed(self, host: Any) -> bool:
        return bool(host.run(["mariadb", "-BNe", MAY_HAVE_LOST]).stdout.strip() == "1")

    def takes_writes(self, host: Any) -> bool:
        return bool(host.run("mariadb -BNe 'SELECT @@read_only'", check=False).stdout.strip() == "0")

    def numbers(self, host: Any) -> set[int]:
        return set(map(int, host.run("mariadb -BNe 'SELECT number FROM test.numbers'", check=False).stdout.split()))


class Galera(MariaDB):
    """All Galera servers accept writes. The client's writes go to the one with the address."""

    resource = "galera"
    configuration = "galera"
    programs = ("mariadbd", "mariadb", "rsync", "lsof")
    address = "10.77.0.103"

    def prepare(self, host: Any) -> None:
        host.run("install -d -o mysql /var/log/mysql")
        host.run("mariadbd --bootstrap --user=mysql", input="FLUSH PRIVILEGES;\n" + self.accounts)
        settings = shown("galera.cnf", "galera.md").replace("10.77.0.1", host.address)
        host.write("/etc/mysql/mariadb.conf.d/90-galera.cnf", settings.replace(*SLOW_GALERA))

    def leave_one_behind(self, primary: Any, replica: Any) -> None:
        """Galera has no replica."""

    def takes_writes(self, host: Any) -> bool:
        return bool(host.run(f"ip -o address show to {self.address}", check=False).stdout)

    @property
    def moved(self) -> tuple[str, ...]:
        return ("--resource", f"{self.resource}-address")


class Redis(Server):
    resource = "redis"
    configuration = "redis"
    programs = ("redis-server", "redis-cli")
    process = "redis-server"
    password = "PASSWORD"
    client = f"REDISCLI_AUTH={password} redis-cli -s /run/redis/redis.sock"
    address = "10.77.0.102"
    waits_for_copies = False

    def prepare(self, host: Any) -> None:
        host.write("/etc/redis/redis.conf", shown("redis.conf", "redis.md"))

    def service(self) -> Service:
        return client_protocols.Redis(self.address, self.password)

    def takes_writes(self, host: Any) -> bool:
        told = host.run(f"{self.client} ROLE", check=False)
        return bool(told.stdout.startswith("master"))

    def numbers(self, host: Any) -> set[int]:
        return set(map(int, host.run(f"{self.client} SMEMBERS numbers", check=False).stdout.split()))


class PostgreSQL(Server):
    """PostgreSQL under the pgsql agent, as the manual of release 0.3.0 set it up."""

    resource = "postgresql"
    configuration = "pgsql"
    folder = Path(__file__).with_name("stock_agents")
    agent = "pgsql"
    process = "postgres"
    address = "10.77.0.200"
    left_out = frozenset(("prefer",))
    """The agent resets the scores at each monitor."""
    rejoins = False

    data = "/var/lib/postgresql/15/main"
    binaries = "/usr/lib/postgresql/15/bin"
    settings = "/etc/postgresql/15/main"
    lock = "/var/lib/postgresql/15/cluster/PGSQL.lock"
    replication = """listen_addresses = '*'
wal_keep_size = 512MB
restart_after_crash = off
wal_sender_timeout = 5s
wal_receiver_timeout = 5s
wal_receiver_status_interval = 1s
wal_retrieve_retry_interval = 1s
"""
    access = "host replication replicator 10.77.0.0/24 scram-sha-256\nhost all all 10.77.0.0/24 scram-sha-256\n"
    roles = """SET synchronous_commit = local;
CREATE ROLE replicator LOGIN REPLICATION PASSWORD 'secret';
CREATE ROLE client LOGIN PASSWORD 'secret';
CREATE TABLE numbers (number int PRIMARY KEY);
GRANT ALL ON numbers TO client;
"""

    def why_not(self) -> str:
        if reason := why_no_lab():  # first: only root may look into the database's folder
            return reason
        if not Path(f"{self.data}/PG_VERSION").exists():
            return "Debian's package postgresql-15 with its cluster main is not installed"
        if Path(f"{self.data}/postmaster.pid").exists():
            return "PostgreSQL runs on this machine, and the hosts of the lab begin with a copy of its files"
        if not Path(f"/usr/lib/ocf/resource.d/heartbeat/{self.agent}").exists():
            return f"the agent {self.agent} is not installed"
        return ""

    def set_up(self, hosts: Iterable[Any]) -> None:
        """Create the first host's database, and copy it to the others."""
        first, *others = hosts
        for host in (first, *others):
            self.boot(host)
            host.write(f"{self.settings}/conf.d/replication.conf", self._replication(host))
            host.run(f"cat >> {self.settings}/pg_hba.conf", input=self.access)
            passwords = "install -o postgres -g postgres -m 600 /dev/stdin /var/lib/postgresql/.pgpass"
            host.run(passwords, input="*:*:*:*:secret\n")
        first.run("pg_ctlcluster 15 main start")
        first.run("runuser -u postgres -- psql -d postgres -v ON_ERROR_STOP=1", input=self.roles)
        for host in others:
            self.copy_from(first.address, host)
        first.run("pg_ctlcluster 15 main stop")

    def _replication(self, host: Any) -> str:
        return self.replication

    def boot(self, host: Any) -> None:
        """Do what systemd-tmpfiles does."""
        host.run("install -d -o postgres -g postgres -m 2775 /run/postgresql")

    def copy_from(self, address: str, host: Any) -> None:
        host.run(f"rm -rf {self.data} {self.lock}")
        order = f"{self.binaries}/pg_basebackup -h {address} -U replicator -D {self.data} -X stream -c fast"
        host.run(f"runuser -u postgres -- {order}", timeout=PATIENCE_S)

    def service(self) -> Service:
        timeouts = "connect_timeout=2 keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=5000"
        login = f"host={self.address} user=client password=secret dbname=postgres sslmode=disable"
        return client_protocols.PostgreSQL(f"{login} {timeouts}")

    def takes_writes(self, host: Any) -> bool:
        """Only a primary has a walwriter."""
        return any(": walwriter" in " ".join(command) for command in host.commands(self.process))

    def numbers(self, host: Any) -> set[int]:
        return set(map(int, self._ask(host, "SELECT number FROM numbers").split()))

    def _ask(self, host: Any, order: str) -> str:
        line = ["runuser", "-u", "postgres", "--", "psql", "-qAt", "-d", "postgres", "-c", order]
        return str(host.run(line, check=False).stdout)

    def successor(self, hosts: Iterable[Any], promoted: Any) -> str:
        """Return the standby that has every acknowledged row."""
        order = "SELECT application_name FROM pg_stat_replication ORDER BY sync_state <> 'sync' LIMIT 1"
        return self._ask(promoted, order).strip()

    def take_back(self, host: Any, *, died: bool) -> bool:
        """Copy the database again after a crash, because the old primary may hold writes that no other server has."""
        if died:
            self.copy_from(self.address, host)
        host.run(f"rm -f {self.lock}")
        return True


class PAF(PostgreSQL):
    """The PostgreSQL Automatic Failover."""

    configuration = "pgsqlms"
    agent = "pgsqlms"
    rejoins = True

    def _replication(self, host: Any) -> str:
        others = ", ".join(other.name for other in host.lab if other is not host)
        source = f"host={self.address} user=replicator application_name={host.name}"
        return f"""{self.replication}primary_conninfo = '{source} passfile=/var/lib/postgresql/.pgpass'
synchronous_standby_names = 'ANY 1 ({others})'
"""

    def copy_from(self, address: str, host: Any) -> None:
        super().copy_from(address, host)
        host.run(f"runuser -u postgres -- touch {self.data}/standby.signal")

    def before_return(self, host: Any) -> None:
        self.copy_from(self.address, host)

    def take_back(self, host: Any, *, died: bool) -> bool:
        return False


SERVERS: dict[str, Server] = {
    "pgsql": PostgreSQL(), "paf": PAF(), "mariadb": MariaDB(), "galera": Galera(), "redis": Redis(),
}  # fmt: skip
