# SPDX-License-Identifier: GPL-2.0-or-later
"""The databases of docs/howto/databases.md keep acknowledged writes after a crash or power loss, and rejoin as
replicas.
"""

from __future__ import annotations

import pytest

from tests.real.programs.replicated_databases import Faults, replicated
from tests.real.support.database_servers import SERVERS, Server
from tests.real.support.false_alarms import assert_no_false_alarm

RELEASE_ONLY = ("pgsql", "paf")
"""The examples of earlier releases. The gate has today's recipe in tests/machines/test_postgresql.py."""


def _case(name: str, server: Server) -> object:
    reason = server.why_not()
    marks = [pytest.mark.release] if name in RELEASE_ONLY else []
    return pytest.param(server, id=name, marks=[*marks, pytest.mark.skipif(bool(reason), reason=reason)])


# The gate has the loss of the primary's host.
@pytest.mark.parametrize(
    "names", [("power_off",), pytest.param(("kill_server", "power_off"), marks=pytest.mark.release)], ids="-".join
)
@pytest.mark.parametrize("server", [_case(name, server) for name, server in SERVERS.items()])
def test_no_acknowledged_write_is_lost(server: Server, names: tuple[str, ...]) -> None:
    with replicated(server) as database:
        assert_no_false_alarm(database.lab["n1"])
        faults = Faults(database)
        for fault in names:
            faults.strike(fault)
        assert database.judge_writes() > 0
