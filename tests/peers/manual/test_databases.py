# SPDX-License-Identifier: GPL-2.0-or-later
"""The databases of docs/howto/databases.md keep acknowledged writes after a crash or power loss, and rejoin as
replicas.
"""

from __future__ import annotations

import pytest

from tests.real.programs.replicated_databases import Faults, Replicated, replicated
from tests.real.support.database_servers import SERVERS, Server
from tests.real.support.false_alarms import assert_no_false_alarm
from tests.real.support.lab_cluster import lab_running
from tests.real.support.waiting import wait_for


def _case(name: str, server: Server) -> object:
    reason = server.why_not()
    return pytest.param(server, id=name, marks=pytest.mark.skipif(bool(reason), reason=reason))


@pytest.mark.parametrize("names", [("power_off",), ("kill_server", "power_off")], ids="-".join)
@pytest.mark.parametrize("server", [_case(name, server) for name, server in SERVERS.items()])
def test_no_acknowledged_write_is_lost(server: Server, names: tuple[str, ...]) -> None:
    with replicated(server) as database:
        assert_no_false_alarm(database.lab["n1"])
        faults = Faults(database)
        for fault in names:
            faults.strike(fault)
        assert database.judge_writes() > 0


@pytest.mark.skipif(bool(SERVERS["paf"].why_not()), reason="needs root, PostgreSQL 15 and resource-agents-paf")
def test_pgsqlms_loses_the_writes_of_a_replica_that_has_restarted() -> None:
    """Its election reads the received position, which a restart rounds down to the start of a WAL segment."""
    with lab_running() as cluster:
        database, lab = Replicated(cluster, SERVERS["paf"]), cluster.lab
        with database.with_client():
            database.at_rest()
            primary = database.promoted()
            behind, ahead = (name for name in lab.hosts if name != primary)
            scores = ("cibadmin", "--query", "--scope", "nodes")
            wait_for(lambda: '"990"' in cluster.run(primary, *scores).stdout, "both replicas have a score", 120)
            lab[primary].run(f"ip rule add to {lab[behind].address} ipproto tcp sport 5432 blackhole")
            database.client.await_writes()
        for name in (primary, ahead):
            lab[name].power_off()
        database.power_on(ahead)
        assert database.promoted() == behind
        acknowledged, stored = set(database.client.acknowledged), database.server.numbers(lab[behind])
        print(f"the new primary lacks {len(acknowledged - stored)} of {len(acknowledged)} acknowledged writes")
        assert stored and acknowledged - stored
