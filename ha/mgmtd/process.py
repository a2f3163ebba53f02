# SPDX-License-Identifier: GPL-2.0-or-later
"""mgmtd as a process: its user, and what it reports to rmd or systemd."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator

from ha.ipc.credentials import CLUSTER_USER
from ha.rmd.io.directories import cluster_owner
from ha.rmd.io.systemd import Systemd
from ha.root import Root


def drop_privileges(root: Root) -> None:
    """Become the user of the node's unprivileged workers, for good. Does nothing where they keep their caller's."""
    if (owner := cluster_owner(root)) is None:
        return
    uid, gid = owner
    os.initgroups(CLUSTER_USER, gid)
    os.setresgid(gid, gid, gid)
    os.setresuid(uid, uid, uid)
    os.chdir("/")


@contextlib.asynccontextmanager
async def reporting_to_supervisor(_app: object) -> AsyncIterator[None]:
    """Report readiness, then heartbeats from the event loop, so that a hung mgmtd is restarted. A lifespan hook."""
    supervisor = Systemd(os.environ)
    supervisor.ready("serving")
    heartbeats = asyncio.create_task(_send_heartbeats(supervisor))
    try:
        yield
    finally:
        heartbeats.cancel()


async def _send_heartbeats(supervisor: Systemd) -> None:
    while supervisor.watchdog_interval_ms:
        await asyncio.sleep(supervisor.watchdog_interval_ms / 2000)
        supervisor.watchdog()
