# SPDX-License-Identifier: GPL-2.0-or-later
"""PostgreSQL under Patroni, with a member of etcd on each machine, set up as Debian's README describes."""

from __future__ import annotations

import contextlib
import http.client
import json
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from psycopg.conninfo import make_conninfo

from tests.bench.client_gaps.measurement import POLL_S, Contender
from tests.lab.client_protocols import TABLE, PostgreSQL
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.machines.machine import NET, Machine, Machines
from tests.lab.writing_client import TIMEOUT_S

PACKAGES = ("patroni", "python3-etcd", "etcd-server", "etcd-client", "postgresql")
API_PORT = 8008
LOOP_WAIT_S = 10
ETCD = """ETCD_LISTEN_PEER_URLS=http://{address}:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://{address}:2380
ETCD_LISTEN_CLIENT_URLS=http://{address}:2379,http://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=http://{address}:2379
ETCD_INITIAL_CLUSTER={members}
"""
DCS = "etcd3:\n  host: 127.0.0.1:2379\n  use_proxies: true\n"
"""Each Patroni stays with the member on its own machine, so it never waits for a member that is off."""
EDITS = {
    "#    synchronous_mode: false": "    synchronous_mode: true\n    synchronous_mode_strict: true",
    "#      - host    all   ": "      - host    all   ",
    '#    rewind:\n#      username: "rewind"\n#      password': '    rewind:\n      username: "rewind"\n      password',
}
"""The changes to Debian's template: synchronous replication, clients on the network, and a user for pg_rewind."""
TEMPLATE = "/etc/patroni/config.yml.in"
USER, PASSWORD = "client", "secret"


class Router:
    """The client's `Service`. It stands for a proxy without any delay: it knows the successor before the fault."""

    errors = PostgreSQL.errors

    def __init__(self, settings: str) -> None:
        self.hosts: list[Machine] = []
        self._settings = settings

    def _server(self) -> PostgreSQL:
        hosts = ",".join(each.address for each in self.hosts)
        login = {"user": USER, "password": PASSWORD, "dbname": "postgres"}
        return PostgreSQL(make_conninfo(self._settings, host=hosts, target_session_attrs="primary", **login))

    def write(self, number: int) -> None:
        self._server().write(number)

    def stored(self) -> set[int]:
        return self._server().stored()

    def await_answer(self, connected: threading.Event) -> None:
        self._server().await_answer(connected)


class Patroni(Contender):
    service: Router
    cycle_s = LOOP_WAIT_S

    def __init__(self, machines: Machines, client_settings: str) -> None:
        self.machines, self.service = machines, Router(client_settings)

    def _members(self) -> list[dict]:
        address = self.machines.on()[0].address
        api = http.client.HTTPConnection(address, API_PORT, TIMEOUT_S)
        with self.machines.network(), contextlib.closing(api), contextlib.suppress(ConnectionRefusedError):
            api.request("GET", "/cluster")
            return json.load(api.getresponse())["members"]
        return []

    def primary(self) -> str:
        return next((each["name"] for each in self._members() if each["role"] == "leader"), "")

    def await_healthy(self) -> None:
        """Wait for a synchronous standby and another replica on the primary's timeline, and route the client."""

        def by_role() -> dict[str, Machine]:
            members = [each for each in self._members() if each["state"] == "running"]
            roles = {each["role"]: self.machines[each["name"]] for each in members}
            is_whole = roles.keys() == {"leader", "sync_standby", "replica"}
            return roles if is_whole and len({each.get("timeline") for each in members}) == 1 else {}

        roles = wait_until(by_role, TIMEOUT_S, 2 * POLL_S, "Patroni's replicas")
        self.service.hosts = [roles["leader"], roles["sync_standby"]]

    def switch_over(self, *, towards_dc: bool) -> None:
        leader, standby = self.service.hosts
        options = f"--force --leader {leader.name} --candidate {standby.name}"
        leader.run(f"patronictl --config-file /etc/patroni/*-main.yml switchover {options}")

    def finish_switchover(self, former: str) -> None:
        self.await_healthy()

    def prepare_round(self) -> None:
        """Move etcd's leader to the primary, which the switchover leaves before the power cut.

        Each new leader of etcd extends Patroni's lease, so the move must not come shortly before the cut either.
        """
        self.await_healthy()
        primary = self.service.hosts[0]
        (status,) = json.loads(primary.run("etcdctl endpoint status --write-out json").stdout)
        endpoints = ",".join(f"{each.address}:2379" for each in self.machines)
        primary.run(f"etcdctl --endpoints {endpoints} move-leader {status['Status']['header']['member_id']:x}")

    def cut_power(self, name: str) -> None:
        self.service.hosts = [each for each in self.service.hosts if each.name != name]
        super().cut_power(name)

    def take_back(self, name: str) -> None:
        self.prepare_round()


def _start(machine: Machine) -> None:
    members = ",".join(f"{each.name}=http://{each.address}:2380" for each in machine.lab)
    machine.write("/etc/default/etcd", ETCD.format(address=machine.address, members=members))
    machine.write("/etc/patroni/dcs.yml", DCS)
    template = machine.read(TEMPLATE)
    for old, new in EDITS.items():
        assert old in template, f"Debian's template lacks {old!r}"
        template = template.replace(old, new)
    machine.write(TEMPLATE, template)
    (version,) = (each.name for each in machine.path("/usr/lib/postgresql").iterdir())
    machine.run(f"pg_createconfig_patroni --hostip={machine.address} --network={NET}.0/24 {version} main")
    machine.run(f"systemctl enable --now etcd && systemctl enable --now patroni@{version}-main", timeout=TIMEOUT_S)


@contextlib.contextmanager
def running(client_settings: str) -> Iterator[Patroni]:
    """`client_settings` is a connection string with the recipe's timeouts."""
    script = "systemctl disable etcd patroni && pg_dropcluster $(ls /usr/lib/postgresql) main"
    image = images.with_packages(images.debian(), *PACKAGES).extended(f"patroni-empty{images.DEBIAN}", script)
    with Machines(image, 3, domain="") as machines:  # etcd and Patroni name their members after the hosts.
        with ThreadPoolExecutor() as pool:
            list(pool.map(_start, machines))
        patroni = Patroni(machines, client_settings)
        patroni.prepare_round()
        statements = f"CREATE USER {USER} PASSWORD '{PASSWORD}'; {TABLE}; GRANT ALL ON numbers TO {USER}"
        machines[patroni.primary()].run(["runuser", "--user", "postgres", "--", "psql", "--command", statements])
        yield patroni
