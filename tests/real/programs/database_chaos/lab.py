# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts the cluster of a run, and keeps the evidence of a failure."""

from __future__ import annotations

import argparse
import contextlib
import itertools
import shutil
import tempfile
import traceback
from collections.abc import Iterator
from pathlib import Path

from tests.lab.machines import images, machine
from tests.lab.machines.layers import Image
from tests.lab.machines.power_switch import power_switch
from tests.machines.cluster import Cluster
from tests.machines.services import DEVICE
from tests.real.programs.database_chaos.rounds import Failure
from tests.real.programs.database_chaos.site import QUERY_TIMEOUT_S, Site, log
from tests.real.programs.database_chaos.troubles import Database

WRITE_EVERY_S, MOST_WAITING = 0.5, 30
LOG_FOLDERS = ("var/log/heartbeat", "var/log/postgresql", "var/log/mysql", "var/log/journal")
SHOWN_LINES = 12
DISK_MB = 2048
"""PostgreSQL keeps a WAL file for each of the many timelines, and a rewind sets some aside."""


@contextlib.contextmanager
def started(database: Database, servers: Image, options: argparse.Namespace) -> Iterator[Site]:
    """Yield a cluster with a fence device. On any error, keep its logs."""
    image = images.with_product(servers)
    with machine.Machines(image, options.nodes, disk_mb=DISK_MB) as machines, power_switch(machines) as switch:
        cluster = Cluster(machines, switch)
        site = Site(cluster, database.recipe.ADDRESS)
        try:
            cluster.create("heartbeat")
            site.run_on_all(f"sed -i 's/^deadtime .*/deadtime {options.deadtime}/' /etc/ha.d/ha.cf")
            cluster.start("heartbeat")
            cluster.await_nodes(cluster.nodes)
            device = DEVICE | {"pcmk_host_map": ";".join(f"{each.name}:{each.number}" for each in machines)}
            parameters = " ".join(f"'{name}={value}'" for name, value in device.items())
            site.run("n1", f"ha fencing add power fence_apc {parameters}")
            yield site
        except Exception as error:
            log(f"FAILED with seed {options.seed}: {error if isinstance(error, Failure) else traceback.format_exc()}")
            show_state(site, database)
            keep_logs(site, database, options.logs)
            raise


def show_state(site: Site, database: Database) -> None:
    commands = [
        "ha status",
        f"ha-{database.RESOURCE} status",
        f"tail -n {SHOWN_LINES} /var/log/heartbeat/ha-log",
        f"grep -hv -E '{database.LOG_NOISE}' {database.LOG_FILES} | tail -n {SHOWN_LINES}",
    ]
    for node, command in itertools.product(site.up(), commands):
        print(f"{node}# {command}\n{site.attempt(node, command, QUERY_TIMEOUT_S).output}", flush=True)


def keep_logs(site: Site, database: Database, parent: Path | None) -> None:
    """Copy the logs from the machines' disks, which also works for those that are off."""
    folder = Path(tempfile.mkdtemp(prefix=f"{database.RESOURCE}-chaos-", dir=parent))
    for node in site.nodes:
        (folder / node).mkdir()
        for logs in (site.cluster[node].disk / each for each in LOG_FOLDERS):
            if logs.is_dir():
                shutil.copytree(logs, folder / node / logs.name)
        (folder / node / "cib.xml").write_text(site.attempt(node, "cibadmin --query", QUERY_TIMEOUT_S).output)
    log(f"the nodes' logs are in {folder}")
