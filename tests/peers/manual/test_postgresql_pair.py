# SPDX-License-Identifier: GPL-2.0-or-later
"""PostgreSQL with synchronous replication on a pair whose fencing is slow or fails, under the agents pgsql and pgsqlms.

A client writes throughout, and every test ends with a check that no acknowledged write is lost.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

import pytest
from lxml import etree

from tests.lab.hosts import Process, now, wait_until
from tests.real.programs.replicated_databases import Replicated
from tests.real.support.database_servers import PAF, PostgreSQL
from tests.real.support.false_alarms import assert_no_false_alarm
from tests.real.support.lab_pair import LAYERS, TIMEOUT_S, Pair, running_pair
from tests.real.support.waiting import wait_for

MONITOR_TIMEOUT_S = 20
FENCINGS = ("slow", "failed")


class Database:
    """A primary and its synchronous replica. `primary` and `replica` name the nodes that had these roles at first."""

    def __init__(self, pair: Pair, replicated: Replicated) -> None:
        self.pair, self.replicated, self.client = pair, replicated, replicated.client
        self.primary = replicated.promoted()
        self.replica = pair.peer_of(self.primary)
        self.await_synchronous_replica()
        self._history = self._primarys_history()

    def await_synchronous_replica(self) -> None:
        """Wait until the agent allows the replica's promotion, which it does only for a synchronous one."""
        path = f"//*[@uname='{self.replica}']//nvpair[@name='master-postgresql'][@value > 0]"
        wait_for(lambda: self.pair.query(self.primary).xpath(path), "the replica may be promoted", TIMEOUT_S)
        self.replicated.at_rest()

    def lose(self, node: str, fencing: str) -> None:
        """Power a node off, and wait until its peer tries to fence it."""
        (self.pair.stall_fencing if fencing == "slow" else self.pair.break_fencing)()
        self.pair.lab[node].power_off()
        self.pair.await_fence_attempt(by=self.pair.peer_of(node))

    def end_fencing(self, survivor: str, fencing: str) -> None:
        if fencing == "slow":
            self.pair.resume_fencing()
        else:
            self.pair.confirm_peer_is_off(survivor)

    def assert_writes_block(self, primaries: list[str], until: Callable[[], object]) -> None:
        """Check that no write is acknowledged, and that exactly these servers are primaries, until a condition."""
        count = len(self.client.acknowledged)

        def has_ended() -> object:
            assert self.replicated.takers() == primaries
            assert len(self.client.acknowledged) == count
            return until()

        wait_until(has_ended, TIMEOUT_S, every=0.2, what="the end of the observation")

    def blocked_monitor(self) -> Process | None:
        """Return a monitor of pgsql on the primary that is about to time out, or None."""
        for process in self.pair.lab[self.primary].processes("pgsql"):
            with contextlib.suppress(OSError):  # it has just exited
                if now() - process.started() > MONITOR_TIMEOUT_S - 3:
                    return process
        return None

    def outlast_a_monitor(self) -> None:
        """Wait until a monitor of pgsql on the primary has timed out, and check that writes block meanwhile."""
        monitor = wait_until(self.blocked_monitor, TIMEOUT_S, every=0.2, what="a monitor waits for its change")
        self.assert_writes_block([self.primary], until=lambda: not monitor.alive())

    def assert_primary_is_undisturbed(self) -> None:
        """Check that the primary's node has run no action on the database or its addresses, and has no failure."""
        assert self._primarys_history() == self._history
        status = self.pair.stack.status(self.pair.lab[self.primary])
        assert [dict(each.attrib) for each in status.iterfind(f"failures/failure[@node='{self.primary}']")] == []
        counts = f"//node_state[@uname='{self.primary}']//nvpair[starts-with(@name, 'fail-count-postgresql')]/@name"
        assert self.pair.query(self.primary).xpath(counts) == []

    def _primarys_history(self) -> set[tuple[str, str]]:
        path = f"//node_state[@uname='{self.primary}']//lrm_resource[starts-with(@id, 'postgresql')]/lrm_rsc_op"
        operations = self.pair.query(self.primary).xpath(f"{path}[@operation != 'monitor']")
        assert operations
        return {(operation.get("operation_key"), operation.get("call-id")) for operation in operations}


class PgsqlOnPair(PostgreSQL):
    """The configuration pgsql.yaml for two nodes, with a shorter timeout for the monitors."""

    def configured(self) -> str:
        configuration = etree.fromstring(super().configured().replace("n1 n2 n3", "n1 n2"))
        for monitor in configuration.iterfind(".//op[@name='monitor']"):
            monitor.set("timeout", f"{MONITOR_TIMEOUT_S}s")
        return etree.tostring(configuration, encoding="unicode")


class PafOnPair(PgsqlOnPair, PAF):
    """The same with the agent pgsqlms."""


def after(seconds: float) -> Callable[[], bool]:
    end = now() + seconds
    return lambda: now() > end


@contextlib.contextmanager
def running_database(server: PostgreSQL, layer: str = "heartbeat") -> Iterator[Database]:
    if reason := server.why_not():
        pytest.skip(reason)
    with running_pair(layer) as pair:
        replicated = Replicated(pair, server)
        with replicated.with_client():
            yield Database(pair, replicated)
            replicated.at_rest()
            replicated.judge_writes()


@pytest.mark.parametrize("layer", LAYERS)
@pytest.mark.parametrize("fencing", FENCINGS)
def test_pgsql_continues_without_its_replica_once_that_is_fenced(fencing: str, layer: str) -> None:
    with running_database(PgsqlOnPair(), layer) as database:
        database.lose(database.replica, fencing)
        database.assert_writes_block([database.primary], until=database.blocked_monitor)
        database.outlast_a_monitor()
        # The next monitor times out just after the fencing.
        database.assert_writes_block([database.primary], until=database.blocked_monitor)
        database.end_fencing(database.primary, fencing)
        database.replicated.at_rest()
        database.assert_primary_is_undisturbed()


@pytest.mark.parametrize("policy", ["stop", "ignore"])
def test_without_fencing_pgsql_continues_once_the_operator_confirms(policy: str) -> None:
    with running_database(PgsqlOnPair()) as database:
        pair = database.pair
        pair.set_option("stonith-enabled", "false")
        pair.set_option("no-quorum-policy", policy)
        pair.settle()
        pair.lab[database.replica].power_off()
        database.outlast_a_monitor()
        pair.confirm_peer_is_off(database.primary)
        database.replicated.at_rest()
        database.assert_primary_is_undisturbed()


@pytest.mark.parametrize("fencing", FENCINGS)
def test_pgsqlms_keeps_its_primary_until_the_replica_returns(fencing: str) -> None:
    with running_database(PafOnPair()) as database:
        database.lose(database.replica, fencing)
        database.assert_writes_block([database.primary], until=after(MONITOR_TIMEOUT_S))
        database.end_fencing(database.primary, fencing)
        database.replicated.settle()  # or the fencing, which has only just resumed, would cut the power again
        database.replicated.power_on(database.replica)
        database.await_synchronous_replica()
        database.assert_primary_is_undisturbed()


@pytest.mark.parametrize("fencing", FENCINGS)
@pytest.mark.parametrize("server", [PgsqlOnPair(), PafOnPair()], ids=lambda server: server.agent)
def test_the_replica_is_promoted_only_after_the_primary_is_fenced(server: PostgreSQL, fencing: str) -> None:
    with running_database(server) as database:
        assert_no_false_alarm(database.pair.lab[database.replica])
        database.lose(database.primary, fencing)
        database.assert_writes_block([], until=after(MONITOR_TIMEOUT_S))
        database.end_fencing(database.replica, fencing)
        assert database.replicated.promoted() == database.replica
        if server.agent == "pgsqlms":  # its primary acknowledges no write without a replica
            database.replicated.power_on(database.primary, was_promoted=database.primary)


@pytest.mark.parametrize("server", [PgsqlOnPair(), PafOnPair()], ids=lambda server: server.agent)
def test_a_split_in_which_both_fencings_fail_makes_no_second_primary(server: PostgreSQL) -> None:
    with running_database(server) as database:
        pair = database.pair
        pair.break_fencing()
        pair.lab.partition([database.primary])
        for node in pair.layout.nodes:
            pair.await_fence_attempt(by=node)
        database.assert_writes_block([database.primary], until=after(2 * MONITOR_TIMEOUT_S))
        pair.lab.heal()
        pair.settle()
        database.await_synchronous_replica()
        database.assert_primary_is_undisturbed()
