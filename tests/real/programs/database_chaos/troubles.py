# SPDX-License-Identifier: GPL-2.0-or-later
"""The faults and the administrator's actions that every database has.

Each is a function of a `Trouble`. It logs what it does, and registers how it ends. A fault returns at once. An action
takes its time, and follows the manual. Both raise Refused if another fault is in their way.
"""

from __future__ import annotations

import contextlib
import os
import random
import signal
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from types import ModuleType
from typing import Any, Protocol

from ha.client.exit_codes import Exit
from ha.ipc.links import WORKERS
from tests.lab.hosts import Process, now
from tests.real.programs.database_chaos.rules import Harm, Role, harm_by_partition
from tests.real.programs.database_chaos.site import Refused, Site, log

MONITOR_S = 15
"""The longest interval of the recipes' monitors."""
SILENT_LINK_S = 10
"""After this time, the recipes' servers give up a replication link that is silent."""
REFUSED_ROLL = "the-roll-is-refused"
MARGIN_S = 5
"""For a monitor's own run, and for its result to reach the status."""
PREFERENCE, MANDATORY_PREFERENCE = "preference", "mandatory-preference"
"""The ids of the constraints that prefer a node for the primary. At most one of them exists."""
FINITE_SCORES = (50, 500, 5000)
"""The first two choose among the replicas. The last also outweighs the score of a running primary."""
TEMPORARY_TABLE = "basket"


class Database(Protocol):
    """A recipe of the manual, as the run needs it. The modules `postgresql` and `mariadb` have these members."""

    recipe: ModuleType
    errors: tuple[type[Exception], ...]
    RESOURCE: str
    PORT: int
    PID_FILE: str
    LOG_FILES: str
    """A shell pattern."""
    LOG_NOISE: str
    """A regular expression for the lines of those files that the client causes."""
    HANGING_MONITOR_S: int
    """The interval and the timeout of a monitor."""
    FEWEST_NODES_FOR_FAILOVER: int
    REMEDIES: Mapping[str, str | Callable[[Site], None]]
    """The shell commands or the functions for those remedies that are not complete commands themselves."""
    FAULTS: Sequence[Callable[[Trouble], None]]
    ACTIONS: Sequence[Callable[[Trouble], None]]

    def prepare(self, site: Site) -> None: ...

    def connect(self, address: str) -> Any:
        """Return a connection of the client, with the manual's timeouts and without autocommit."""

    def sql(self, site: Site, node: str, statements: str) -> str: ...

    def role(self, site: Site, node: str) -> Role:
        """Ask the node's server. Raises Refused if it does not answer."""

    def replicates(self, site: Site, primary: str) -> bool:
        """Return True if all other servers confirm the primary's commits."""

    def tidy(self, site: Site) -> None:
        """Delete the data that the agent and the copies have set aside, because the machines' disks are small."""


@dataclass
class Trouble:
    """What a round has done to the cluster, and how that ends."""

    site: Site
    database: Database
    chance: random.Random
    deadtime_s: float
    noticed_at: float = 0
    """From this time on, the verdict counts."""
    harm: dict[str, Harm] = field(default_factory=dict)
    repairs: list[Callable[[], object]] = field(default_factory=list)
    """These end the faults, and cannot fail."""
    corrections: list[Callable[[], object]] = field(default_factory=list)
    """These end the actions. Each is repeated until it no longer raises Refused."""
    checks: list[Callable[[], str]] = field(default_factory=list)
    """Each describes the damage that an action must not do, or returns "" if there is none."""

    def record(self, text: str, notice_s: float = 0, harm: Harm = Harm.NONE, nodes: Iterable[str] = ()) -> None:
        """Log a change that the cluster needs this time to notice."""
        log(f"  {text}")
        self.allow(notice_s)
        for node in nodes:
            self.harm[node] = max(harm, self.harm.get(node, Harm.NONE))

    def allow(self, notice_s: float) -> None:
        if notice_s:
            self.noticed_at = max(self.noticed_at, now() + notice_s + MARGIN_S)

    def victim(self) -> str:
        """Return a machine that is up. The primary's is the likeliest."""
        if not (up := self.site.up()):
            raise Refused("all machines are off")
        return self.chance.choice([*up, *self.site.holders()])

    def sql(self, node: str, statements: str) -> str:
        return self.database.sql(self.site, node, statements)

    def ha(self, arguments: str) -> str:
        return self.site.run(self.site.any_node(), f"ha {arguments}")

    def remove(self, arguments: str) -> None:
        """Run a command of `ha` that removes something. A refused earlier call may have done that already."""
        self.ha(f"{arguments} || [ $? = {Exit.NO_SUCH_OBJECT:d} ]")

    def process(self, node: str, pid: str) -> Process:
        """Return the machine's process that has this pid there."""
        with contextlib.suppress(OSError):
            for process in self.site.cluster[node].processes():
                with contextlib.suppress(OSError), open(f"/proc/{process.pid}/status") as status:
                    if any(line.startswith("NSpid:") and line.split()[-1] == pid for line in status):
                        return process
        raise Refused(f"{node} has no process {pid}")

    def send(self, process: Process, number: signal.Signals) -> None:
        """Send a signal. A stopped process continues with the repairs, if it still exists."""
        try:
            handle = os.pidfd_open(process.pid)
        except ProcessLookupError:
            raise Refused(f"{process} has ended") from None

        def deliver(each: signal.Signals) -> None:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(handle, each)

        deliver(number)
        self.repairs += [partial(deliver, signal.SIGCONT), partial(os.close, handle)]


# Faults ---------------------------------------------------------------------------------------------------------------


def _announce_loss(trouble: Trouble, text: str, node: str) -> None:
    """Record that a node is about to lose its power. Half of the time, it then stays off until the repairs."""
    stays_off = trouble.chance.random() < 0.5
    trouble.record(f"{text} {node}{', which stays off' * stays_off}", trouble.deadtime_s, Harm.NODE, [node])
    if stays_off:
        trouble.site.kept_off.add(node)
        trouble.repairs.append(partial(trouble.site.kept_off.discard, node))


def cut_power(trouble: Trouble) -> None:
    node = trouble.victim()
    _announce_loss(trouble, "power cut of", node)
    trouble.site.cluster[node].power_off()


def fence_primary(trouble: Trouble) -> None:
    node = trouble.site.primary()
    _announce_loss(trouble, "fencing by hand of the primary", node)
    trouble.site.fence(node)
    trouble.allow(trouble.deadtime_s)


def fence_replica(trouble: Trouble) -> None:
    node = trouble.chance.choice(trouble.site.replicas())
    _announce_loss(trouble, "fencing by hand of the replica", node)
    trouble.site.fence(node)
    trouble.allow(trouble.deadtime_s)


def cut_all_power(trouble: Trouble) -> None:
    site = trouble.site
    late = trouble.chance.sample(site.nodes, trouble.chance.randint(0, 1))
    trouble.record(f"power cut of all nodes, of which {late} stay off", trouble.deadtime_s, Harm.NODE, site.nodes)
    site.kept_off.update(late)
    trouble.repairs.append(partial(site.kept_off.difference_update, late))
    for node in trouble.chance.sample(site.nodes, len(site.nodes)):
        site.cluster[node].power_off()


def reboot(trouble: Trouble) -> None:
    """A clean reboot gives no cause for a fencing."""
    node = trouble.victim()
    trouble.record(f"reboot of {node}", trouble.deadtime_s)
    trouble.site.run(node, "systemd-run --no-block --quiet systemctl reboot")


def partition(trouble: Trouble) -> None:
    node, machines = trouble.victim(), trouble.site.cluster.machines
    harmed = harm_by_partition(trouble.site.nodes, node)
    trouble.record(f"partition of {node}", trouble.deadtime_s, Harm.NODE, harmed)
    machines.partition([node])
    trouble.repairs.append(machines.heal)


def cut_replication(trouble: Trouble) -> None:
    """Drop what the servers of some nodes send to each other. The cluster's own packets pass."""
    site, node = trouble.site, trouble.victim()
    others = [name for name in site.nodes if name != node]
    peers = trouble.chance.sample(others, trouble.chance.randint(1, len(others)))
    notice_s = SILENT_LINK_S + MONITOR_S
    trouble.record(f"cut of the database's port between {node} and {peers}", notice_s, Harm.DATABASE, [node, *peers])
    for sender, receiver in [*((node, peer) for peer in peers), *((peer, node) for peer in peers)]:
        rule = f"to {site.cluster[receiver].address} ipproto tcp sport {trouble.database.PORT} blackhole"
        site.attempt(sender, f"ip rule add {rule}")  # A machine may be off, and it loses the rule at a boot.
        trouble.repairs.append(partial(site.attempt, sender, f"ip rule delete {rule}"))


def _signal_server(trouble: Trouble, number: signal.Signals, notice_s: float) -> None:
    node = trouble.victim()
    server = trouble.process(node, trouble.site.run(node, f"head -n 1 {trouble.database.PID_FILE}"))
    trouble.record(f"{number.name} for the server on {node}", notice_s, Harm.DATABASE, [node])
    trouble.send(server, number)


def kill_server(trouble: Trouble) -> None:
    _signal_server(trouble, signal.SIGKILL, MONITOR_S)


def freeze_server(trouble: Trouble) -> None:
    _signal_server(trouble, signal.SIGSTOP, trouble.database.HANGING_MONITOR_S)


def _signal_worker(trouble: Trouble, number: signal.Signals) -> None:
    node = trouble.victim()
    for worker in trouble.chance.sample(WORKERS, len(WORKERS)):  # Some run only on demand.
        try:
            processes = trouble.site.cluster[node].processes(f"ha-{worker} {node}")
        except OSError as error:
            raise Refused(f"{node} is off") from error
        if processes:
            trouble.record(f"{number.name} for {worker} on {node}", trouble.deadtime_s, Harm.NODE, [node])
            trouble.send(processes[0], number)
            return
    raise Refused(f"{node} runs no worker")


def kill_worker(trouble: Trouble) -> None:
    _signal_worker(trouble, signal.SIGKILL)


def freeze_worker(trouble: Trouble) -> None:
    _signal_worker(trouble, signal.SIGSTOP)


# Actions --------------------------------------------------------------------------------------------------------------


def _choose_successor(trouble: Trouble) -> str:
    """Return a replica. A move does not outweigh a mandatory preference, so that is deleted first."""
    trouble.remove(f"constraint delete {MANDATORY_PREFERENCE}")
    return trouble.chance.choice(trouble.site.replicas())


def switch_over(trouble: Trouble) -> None:
    successor, resource = _choose_successor(trouble), trouble.database.RESOURCE
    trouble.record(f"switchover to {successor}")
    with ending(trouble, partial(trouble.ha, f"resource clear {resource}")):
        trouble.ha(f"resource move {resource} {successor}")


def pin(trouble: Trouble) -> None:
    """The move's constraint stays until a later move or preference."""
    successor = _choose_successor(trouble)
    trouble.record(f"pinned move to {successor}")
    trouble.ha(f"resource move {trouble.database.RESOURCE} {successor} --pin")


def _prefer(trouble: Trouble, constraint: str, score: str) -> None:
    """Replace the earlier preference or pinned move. The node may be off, and the constraint outlasts the round."""
    node, resource = trouble.chance.choice(trouble.site.nodes), trouble.database.RESOURCE
    trouble.record(f"preference of {score} for a primary on {node}")
    for earlier in (PREFERENCE, MANDATORY_PREFERENCE):
        trouble.remove(f"constraint delete {earlier} --no-wait")
    trouble.ha(f"resource clear {resource} --no-wait")
    trouble.ha(f"constraint location {resource}-clone {node} --role promoted --score {score} --id {constraint}")


def prefer(trouble: Trouble) -> None:
    _prefer(trouble, PREFERENCE, str(trouble.chance.choice(FINITE_SCORES)))


def prefer_infinitely(trouble: Trouble) -> None:
    _prefer(trouble, MANDATORY_PREFERENCE, "INFINITY")


def restart_under_session(trouble: Trouble, *settings: str) -> None:
    """A client fills a temporary table, and copies it after a restart of replicas. Then the primary may restart too."""
    site, database, chance = trouble.site, trouble.database, trouble.chance
    primary, replicas = site.primary(), site.replicas()

    def restart(node: str) -> None:
        trouble.record(f"restart of the server on {node} under a temporary table")
        trouble.ha(f"resource restart {database.RESOURCE} {node} --force")

    def commit(session: Any, *statements: str) -> None:
        for statement in statements:
            session.cursor().execute(statement)
        session.commit()

    number = -chance.randrange(1, 2**31)  # The writing client has the positive ones.
    creation = f"CREATE TEMPORARY TABLE {TEMPORARY_TABLE} (number INT)"
    with contextlib.ExitStack() as stack:
        try:
            with site.cluster.machines.network():
                session = stack.enter_context(contextlib.closing(database.connect(database.recipe.ADDRESS)))
            commit(session, *settings, creation, f"INSERT INTO {TEMPORARY_TABLE} VALUES ({number})")
        except database.errors as error:
            raise Refused(f"cannot fill a temporary table: {error!r}") from error
        for node in chance.sample(replicas, chance.randint(1, len(replicas))):
            restart(node)
        try:
            commit(session, f"INSERT INTO numbers SELECT number FROM {TEMPORARY_TABLE}")
        except database.errors as error:  # A preference may have moved the primary, or the only replica is not back.
            log(f"  the copy of the temporary table is not acknowledged: {error!r}")
        trouble.allow(MONITOR_S)
        if chance.random() < 0.5:
            restart(primary)


def standby(trouble: Trouble) -> None:
    node = trouble.victim()
    trouble.record(f"standby of {node}")
    trouble.corrections.append(partial(trouble.ha, f"node online {node}"))
    trouble.ha(f"node standby {node} --force")


def roll(trouble: Trouble) -> None:
    """A database that cannot fail over may have its roll refused, with exit code 107."""
    site = trouble.site

    def give_up() -> None:
        trouble.ha("cluster roll --abandon")
        for node in site.nodes:
            trouble.ha(f"node online {node}")

    trouble.record("roll")
    trouble.corrections.append(give_up)
    tolerance = f" || {{ [ $? = 107 ] && echo {REFUSED_ROLL}; }}"
    tolerance *= len(site.nodes) < trouble.database.FEWEST_NODES_FOR_FAILOVER
    if REFUSED_ROLL not in site.run(site.any_node(), f"ha cluster roll --timeout 2m -- true{tolerance}", 600):
        trouble.corrections.remove(give_up)


def fill_pool(trouble: Trouble) -> None:
    """An application opens connections until the primary refuses them, and keeps them."""
    database, pool = trouble.database, []

    def close() -> None:
        while pool:
            pool.pop().close()

    trouble.corrections.append(close)
    with trouble.site.cluster.machines.network(), contextlib.suppress(*database.errors):
        while True:
            pool.append(database.connect(database.recipe.ADDRESS))
    trouble.record(f"a pool has taken all {len(pool)} connections", MONITOR_S)


def insist(trouble: Trouble, step: Callable[[], object]) -> None:
    """Take a step that must not be left half done. If it is refused, it becomes a correction."""
    trouble.corrections.append(step)
    step()
    trouble.corrections.remove(step)


@contextlib.contextmanager
def ending(trouble: Trouble, last_step: Callable[[], object]) -> Iterator[None]:
    """Take a step after the block. If either is refused, that step becomes a correction."""
    trouble.corrections.append(last_step)
    yield
    last_step()
    trouble.corrections.remove(last_step)


FAULTS = (
    cut_power, cut_all_power, reboot, partition, cut_replication, kill_server, freeze_server, kill_worker,
    freeze_worker, fence_primary, fence_replica,
)  # fmt: skip
ACTIONS = (switch_over, pin, prefer, prefer_infinitely, standby, roll, fill_pool)
