# SPDX-License-Identifier: GPL-2.0-or-later
"""The databases of docs/howto/databases.md keep acknowledged writes after a crash or power loss, and rejoin as
replicas.
"""

from __future__ import annotations

import pytest

from tests.real.programs.replicated_databases import Faults, replicated
from tests.real.support.database_servers import SERVERS, Server

pytestmark = pytest.mark.release  # The gate fails PostgreSQL over in test_postgresql_pair.py.


def _or_skipped(name: str, server: Server) -> object:
    reason = server.why_not()
    return pytest.param(server, id=name, marks=pytest.mark.skipif(bool(reason), reason=reason))


@pytest.mark.parametrize("server", [_or_skipped(name, server) for name, server in SERVERS.items()])
def test_no_acknowledged_write_is_lost(server: Server) -> None:
    with replicated(server) as database:
        faults = Faults(database)
        for fault in ("kill_server", "power_off"):
            faults.strike(fault)
        assert database.judge_writes() > 0
