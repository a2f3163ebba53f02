# SPDX-License-Identifier: GPL-2.0-or-later
"""Injects faults into the replicated databases of docs/howto/databases.md on three lab hosts, while a client writes.

    python -m tests.real.programs.replicated_databases pgsql|paf|mariadb|galera|redis [FAULT ...]

Injects and repairs the named faults, or all, and prints for how long no write was acknowledged. Needs root and Debian's
packages of the server.
"""

from __future__ import annotations

import argparse
import contextlib
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from ha.ipc.links import WORKERS
from tests.bench.lab_stack import Power
from tests.lab.hosts import network_of
from tests.lab.writing_client import writing
from tests.real.support.database_client import PATIENCE_S, kill
from tests.real.support.database_servers import SERVERS, Server
from tests.real.support.lab_cluster import LabCluster, lab_running
from tests.real.support.waiting import wait_for

MOST_LOST = 10
"""The number of writes that asynchronous replication may lose, over all faults of a run."""


class Replicated:
    """The hosts, and which of their servers accepts writes."""

    def __init__(self, cluster: LabCluster, server: Server) -> None:
        self.cluster = cluster
        self.lab = cluster.lab
        self.server = server
        self.power = Power(self.lab)
        for host in self.lab:
            host.write("/etc/resolv.conf", "")  # there is no DNS server
        server.set_up(self.lab)
        cluster.load(server.configured())
        self.lab.switch_ip("address replace 10.77.0.250/24 dev br0")

    @contextlib.contextmanager
    def with_client(self) -> Iterator[None]:
        """Keep writing from the network that joins the hosts."""
        with writing(partial(network_of, self.lab.switch.pid), self.server.service()) as self.client:
            yield

    def takers(self) -> list[str]:
        """Return the servers that accept writes. Two are tolerated for one poll only, because one may be dying."""
        found = self._takers()
        assert len(found) < 2 or len(self._takers()) < 2, f"split brain: two servers accept writes: {found}"
        return found

    def _takers(self) -> list[str]:
        found = []
        for host in self.lab.on():
            with contextlib.suppress(RuntimeError):  # from the lab: the host was just powered off
                if host.name not in self.power.frozen and self.server.takes_writes(host):
                    found.append(host.name)
        return found

    def promoted(self) -> str:
        return str(wait_for(self.takers, "a server takes writes", PATIENCE_S)[0])

    def await_another(self, than: str) -> None:
        wait_for(lambda: self.takers() not in ([], [than]), f"another than {than} takes writes", PATIENCE_S)
        self.client.await_writes()

    def at_rest(self) -> None:
        """Check that one server accepts writes, all running replicas have them, and the cluster is idle."""
        self.client.await_writes()
        self._await_copies(max(self.client.acknowledged.copy()))
        self.settle()

    def _await_copies(self, written: int) -> None:
        """Wait for the replicas to catch up, because not every server waits for all of them."""
        wait_for(
            lambda: all(written in self.server.numbers(host) for host in self.lab.on()), "every copy is complete",
            PATIENCE_S,
        )  # fmt: skip

    def settle(self) -> None:
        self.cluster.run(self.lab.on()[0].name, "crm_resource", "--wait", "--timeout", "60s")

    def judge_writes(self) -> int:
        """Check that every replica has every acknowledged write, and return the number of writes.

        With asynchronous replication, the last writes before a fault may be lost.
        """
        acknowledged = set(self.client.acknowledged)
        self.client.await_writes()  # Writes overlap, so the highest number need not be the last in the log.
        self._await_copies(max(self.client.acknowledged.copy()))
        for host in self.lab.on():
            lost = sorted(acknowledged - self.server.numbers(host))
            may_lose = 0 if self.server.waits_for_copies else MOST_LOST
            assert len(lost) <= may_lose, f"{len(lost)} acknowledged writes are not on {host}: {lost[:10]}"
        return len(acknowledged)

    def power_on(self, *names: str, was_promoted: str = "") -> None:
        """Power the host on, and start the cluster there."""
        with ThreadPoolExecutor() as hands:
            list(hands.map(lambda name: self._power_on(name, name == was_promoted), names))
        self.cluster.stack.wait_ready([self.lab[name] for name in names], PATIENCE_S)
        if was_promoted:
            self.take_back(was_promoted, died=True)

    def _power_on(self, name: str, was_promoted: bool) -> None:
        host = self.lab[name]
        host.power_on()
        self.server.boot(host)
        if was_promoted:
            self.server.before_return(host)
        self.cluster.order(f"on {name}")

    def take_back(self, name: str, *, died: bool) -> None:
        """Reintegrate a former primary. `died` is False if it was demoted cleanly."""
        self.settle()
        if self.server.take_back(self.lab[name], died=died):
            self.cluster.run(name, "crm_resource", "--cleanup", "--resource", self.server.resource, "--node", name)


class Faults:
    """Each method injects a fault and repairs it."""

    NAMES = (
        "kill_workers", "kill_server", "power_off_replica", "power_off", "power_off_all", "freeze", "cut_off",
        "standby", "prefer", "move", "restart_heartbeat",
    )  # fmt: skip

    def __init__(self, database: Replicated) -> None:
        self.database = database
        self.lab = database.lab

    def possible(self) -> list[str]:
        return [name for name in self.NAMES if name not in self.database.server.left_out]

    def strike(self, fault: str) -> float:
        """Inject the fault, and return for how many seconds no write was acknowledged."""
        began = time.monotonic()
        getattr(self, fault)(self.database.promoted())
        self.database.at_rest()
        self.database.judge_writes()
        return self.database.client.longest_gap_s(began)

    def kill_workers(self, promoted: str) -> None:
        """Kill each cluster worker on the host. The database must not be affected."""
        for worker in WORKERS:
            kill(self.lab[promoted], f"ha-{worker} {promoted}")
            self.database.client.await_writes()
        assert self.database.promoted() == promoted

    def kill_server(self, promoted: str) -> None:
        kill(self.lab[promoted], self.database.server.process)
        self.database.client.await_writes()
        if self.database.promoted() != promoted:
            self.database.take_back(promoted, died=True)

    def power_off_replica(self, promoted: str) -> None:
        name = next(host.name for host in self.lab if host.name != promoted)
        self.lab[name].power_off()
        # A host that returns before its fencing is switched off again.
        members = partial(self.database.cluster.stack.members, self.lab[promoted])
        wait_for(lambda: name not in members(), f"the cluster notices the loss of {name}", PATIENCE_S)
        self.database.at_rest()
        self.database.power_on(name)

    def power_off(self, promoted: str) -> None:
        replica = next(host for host in self.lab if host.name != promoted)
        self.database.server.leave_one_behind(self.lab[promoted], replica)
        self.database.client.await_writes()
        self.lab[promoted].power_off()
        self.database.await_another(promoted)
        self.database.power_on(promoted, was_promoted=promoted)

    def power_off_all(self, promoted: str) -> None:
        """Power all hosts off, then all on at once."""
        for host in self.lab:
            host.power_off()
        self.database.power_on(*self.lab.hosts)
        self.database.client.await_writes()
        if not self.database.server.rejoins:
            for name in set(self.lab.hosts) - {self.database.promoted()}:
                self.database.cluster.run(name, "crm_standby", "-v", "on")
                self.database.take_back(name, died=True)
                self.database.cluster.run(name, "crm_standby", "-D")

    def freeze(self, promoted: str) -> None:
        self.database.power.freeze(self.lab[promoted])
        self.database.await_another(promoted)
        self.database.power_on(promoted, was_promoted=promoted)

    def cut_off(self, promoted: str) -> None:
        """Disconnect the host until it is fenced."""
        self.lab.link(promoted, up=False)
        self.database.await_another(promoted)
        self.database.power_on(promoted, was_promoted=promoted)

    def standby(self, promoted: str) -> None:
        self.database.cluster.run(promoted, "crm_standby", "-v", "on")
        self.database.await_another(promoted)
        self.database.take_back(promoted, died=False)
        self.database.cluster.run(promoted, "crm_standby", "-D")

    def prefer(self, promoted: str) -> None:
        """Prefer another node through its promotion score."""
        target = next(host.name for host in self.lab if host.name != promoted)
        order = ("crm_attribute", "--promotion", self.database.server.resource, "--node", target, "--update", "2000")
        self.database.cluster.run(promoted, *order)
        self.database.await_another(promoted)
        assert self.database.promoted() == target

    def move(self, promoted: str) -> None:
        server = self.database.server
        target = server.successor(self.lab, self.lab[promoted])
        self.database.cluster.run(promoted, "crm_resource", *server.moved, "--move", "--node", target)
        self.database.await_another(promoted)
        assert self.database.promoted() == target
        self.database.cluster.run(promoted, "crm_resource", *server.moved, "--clear")
        self.database.take_back(promoted, died=False)

    def restart_heartbeat(self, promoted: str) -> None:
        """Restart Heartbeat on each host in turn, the primary's host last."""
        for name in sorted(self.lab.hosts, key=lambda name: name == promoted):
            self.database.cluster.stack.stop(self.lab[name])
            self.database.client.await_writes()
            self.database.cluster.stack.start(self.lab[name])
            self.database.cluster.stack.wait_ready([self.lab[name]], PATIENCE_S)
            if name == promoted:
                self.database.take_back(name, died=False)
            self.database.at_rest()


@contextlib.contextmanager
def replicated(server: Server) -> Iterator[Replicated]:
    with lab_running() as cluster:
        database = Replicated(cluster, server)
        with database.with_client():
            database.at_rest()
            yield database


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    words.add_argument("server", choices=list(SERVERS))
    words.add_argument("faults", nargs="*", metavar="FAULT", help=", ".join(Faults.NAMES))
    options = words.parse_args()
    server = SERVERS[options.server]
    if reason := server.why_not():
        raise SystemExit(reason)
    with replicated(server) as database:
        faults = Faults(database)
        for fault in options.faults or faults.possible():
            print(f"{options.server} {fault}: {faults.strike(fault):.1f} s", flush=True)


if __name__ == "__main__":
    main()
