# SPDX-License-Identifier: GPL-2.0-or-later
"""A web page on a floating address, and a client that keeps fetching it from the lab's network.

with serving("heartbeat") as cluster, fetching(cluster) as client:
    with cluster.disturbing("n1"):
        cluster.run("n1", "ha node standby n1")
assert len(client.gaps()) == 1
"""

from __future__ import annotations

import contextlib
import http.client
import json
import threading
from collections.abc import Iterator
from itertools import groupby
from typing import NamedTuple

from tests.lab.hosts import now, wait_until
from tests.lab.machines.layers import Image
from tests.lab.machines.machine import NET, Machine
from tests.machines import services
from tests.machines.cluster import SYSTEMCTL, TIMEOUT_S, Cluster, booted, image_for

ADDRESS = f"{NET}.100"
FETCH_TIMEOUT_S = 1
EVERY_S = 0.1
CONFIGURATION = f"""
fencing:
  devices:
    power: {{agent: fence_apc, params: {json.dumps(services.DEVICE)}}}
resources:
  web:
    group:
      vip: {{agent: IPaddr2, params: {{ip: {ADDRESS}, cidr_netmask: 24}}}}
      nginx: {{agent: "systemd:nginx"}}
"""


class Gap(NamedTuple):
    """A run of failed requests, from the beginning of the first to the beginning of the last."""

    began: float
    ended: float


class Client:
    def __init__(self, address: str = ADDRESS, port: int = 80) -> None:
        self._server = (address, port)
        self.requests: list[tuple[float, str | None]] = []
        """When each request began, and the node that answered it."""

    def fetch(self) -> None:
        began = now()
        with contextlib.closing(http.client.HTTPConnection(*self._server, timeout=FETCH_TIMEOUT_S)) as connection:
            try:
                connection.request("GET", "/")
                answer = connection.getresponse()
                node = answer.read().decode().strip() if answer.status == 200 else None
            except (OSError, http.client.HTTPException):
                node = None
        self.requests.append((began, node))

    def await_page(self) -> str:
        """Wait until a new request succeeds, and return the node that answered."""
        since = now()
        return wait_until(
            lambda: next((node for at, node in self.requests if node and at > since), None),
            TIMEOUT_S, every=EVERY_S, what="the page",
        )  # fmt: skip

    def servers(self) -> list[str]:
        """Return the nodes that have served the page, in order."""
        return [node for node, _ in groupby(node for _, node in self.requests if node)]

    def gaps(self) -> list[Gap]:
        runs = (list(run) for node, run in groupby(self.requests, key=lambda each: each[1]) if node is None)
        return [Gap(run[0][0], run[-1][0]) for run in runs]


@contextlib.contextmanager
def fetching(cluster: Cluster, address: str = ADDRESS, port: int = 80) -> Iterator[Client]:
    """Keep fetching the page. It must be there at the beginning and at the end."""
    client, ending = Client(address, port), threading.Event()

    def keep_fetching() -> None:
        with cluster.machines.network():
            while not ending.wait(EVERY_S):
                client.fetch()

    thread = threading.Thread(target=keep_fetching)
    thread.start()
    try:
        client.await_page()
        yield client
        client.await_page()
    finally:
        ending.set()
        thread.join()
        print(f"served by {client.servers()}, with gaps of {[round(end - start, 1) for start, end in client.gaps()]} s")


def install(machine: Machine) -> None:
    """Leave nginx to the cluster. Its page is the machine's name, and the witness sees its starts and stops."""
    machine.run("systemctl stop nginx")
    machine.write("/var/www/html/index.html", f"{machine.name}\n")
    machine.write("/etc/systemd/system/nginx.service.d/lab.conf", services.RECORDING)
    machine.run(f"{SYSTEMCTL} disable nginx")  # It also loads the drop-in.


@contextlib.contextmanager
def serving(layer: str, image: Image | None = None, count: int = 3, spare: int = 0) -> Iterator[Cluster]:
    """Yield a cluster with the fence device `power` and the group `web`, from /root/cluster.yaml on n1."""
    with booted(image or image_for(layer), count + spare) as cluster:
        del cluster.nodes[count:]
        cluster.create(layer)
        for machine in cluster.machines:
            install(machine)
        cluster.start(layer)
        cluster.await_nodes(cluster.nodes)
        cluster["n1"].write("/root/cluster.yaml", CONFIGURATION)
        cluster.run("n1", "ha apply cluster.yaml")
        yield cluster
