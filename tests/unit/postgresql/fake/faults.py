# SPDX-License-Identifier: GPL-2.0-or-later
"""What can happen to a node at any moment, what must hold afterwards, and the repair that the manual describes."""

from ha.postgresql.settings import CONFIRMERS
from tests.unit.postgresql.fake.host import DATA, STANDBY_SIGNAL
from tests.unit.postgresql.fake.manager import INTERVAL_S, STOPPED


def _of_host(**values):
    return lambda host: vars(host).update(values)


def _of_server(**values):
    return lambda host: host.postmaster and vars(host.postmaster).update(values)


def _of_replica(change):
    return lambda host: host.postmaster and not host.is_primary and change(host)


def promote_by_hand(host):
    if host.postmaster and host.postmaster.phase == "ready":
        host.postmaster.promote(by_hand=True)


def stall_stream(host):
    """A longer stall would end the connection, after wal_receiver_timeout."""
    if host.postmaster:
        host.stalled_until = host.postmaster.world.now + 60


def crash_with_subtransactions(host):
    host.needs_stream |= host.is_primary
    host.crash()


def crash_in_a_record(host):
    """Crash after the replicas have received half of the last record."""
    for each in host.postmaster.followers() if host.is_primary else ():
        each.postmaster.has_half_record = each.postmaster.is_streaming and len(each.wal) < len(host.wal)
    host.crash()


CHANGES = {
    "power cut": lambda host: host.power_off(),
    "crash": lambda host: host.crash(),
    "crash with an orphan": lambda host: host.crash(leaves_orphan=True),
    "crash with subtransactions": crash_with_subtransactions,
    "crash in a record": crash_in_a_record,
    "long recovery": _of_host(recovery_s=40),
    "long checkpoint": _of_host(checkpoint_s=200),
    "freeze": _of_server(is_frozen=True),
    "cut": _of_host(is_cut=True),
    "stalled stream": stall_stream,
    "agent refused": _of_host(refuses_agent=True),
    "peers refused": _of_host(refuses_peers=True),
    "no free connection": _of_host(has_no_free_connection=True),
    "full disk": _of_host(is_disk_full=True),
    "full /run": _of_host(is_run_full=True),
    "syntax error": _of_host(has_syntax_error=True),
    "archiver hangs": _of_host(archiver_hangs=True),
    "restore hangs": _of_host(restore_hangs=True),
    "pause": _of_replica(_of_server(is_paused=True)),
    "blocking reader": _of_replica(_of_server(has_blocking_reader=True)),
    "promotion by hand": promote_by_hand,
    "no confirmers": lambda host: host.alter_system(**{CONFIRMERS: ""}),
    "no source": lambda host: host.alter_system(primary_conninfo=""),
    "weak commits": lambda host: host.alter_system(synchronous_commit="off"),
    "unwritable file": _of_host(unwritable_file=f"{DATA}/base/5/1259"),
    "higher limit": lambda host: host.conf.update(max_connections="200"),
}


def check_that_well_means_safe(manager):
    """If the monitors are clean and a replica has a positive score, cut the primary's power. Return True if so."""
    world = manager.world
    manager.run(INTERVAL_S)  # A replica's first monitor without WAL reports nothing.
    if not (manager.is_well() and any((world.scores.get(node) or 0) > 0 for node in _replicas(manager))):
        return False
    world[manager.primary].power_off()
    assert manager.run(60, world.commits_go_on), f"all was well, but there was no failover: {manager.results[-8:]}"
    return True


def _replicas(manager):
    return [node for node in manager.running() if node != manager.primary]


def end_faults(manager):
    manager.banned, manager.unstartable, manager.preferred = set(), set(), None
    for host in manager.world.hosts.values():
        if not host.is_on:
            manager.settle()  # The cluster notices the loss of a node before that returns.
        host.end_faults()
        host.is_on, host.altered, host.set_aside = True, {}, None
        if server := host.postmaster:
            server.is_frozen, server.has_blocking_reader, server.must_reload = False, False, True
            server.busy_until = min(server.busy_until, manager.world.now)
            if server.is_paused:
                server.resume()


def copy(manager, node):
    """Do what `ha-postgresql copy` does."""
    host = manager.world[node]
    host.power_off()
    host.take_data_of(manager.world[manager.primary])
    host.files.pop(f"{DATA}.rewinding", None)
    host.files |= {STANDBY_SIGNAL: "", f"{DATA}.never-streamed": ""}
    host.is_on, host.needs_stream, manager.roles[node] = True, False, STOPPED
    manager.unstartable.discard(node)


def check_recovery(manager):
    """End all faults, follow the remedies that the agent names, and check that all is well and nothing is lost."""
    world = manager.world

    def is_whole():
        return manager.is_well() and len(manager.running()) == len(world.hosts) and not world.marks

    for attempt in range(4):
        end_faults(manager)
        seen = len(manager.results)
        if manager.run(3 * INTERVAL_S, is_whole):
            break
        reasons = {each.node: each.reason for each in manager.results[seen:] if each.reason}
        for node, reason in reasons.items():
            if "ha-postgresql copy" in reason and manager.primary not in (None, node):
                copy(manager, node)
            elif "to go on with only this server's writes" in reason and not (manager.primary or world.marks):
                world.acknowledged = [each for each in world.acknowledged if world[node].has(*each)]
                world.mark(node)
            elif "still recovering" in reason and not manager.primary and attempt:
                world[node].needs_stream = False  # The operator starts and stops the server without standby.signal.
    assert is_whole() and world.commits_go_on(), f"the database does not recover: {manager.results[-8:]}"
    world.check_writes(world[manager.primary])
