# SPDX-License-Identifier: GPL-2.0-or-later
"""What the tests of the manual's recipes share: a cluster that is in use already, and its state after a recipe."""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Iterator

from tests.documents import REPOSITORY
from tests.lab.hosts import wait_until
from tests.lab.machines.images import RELEASES
from tests.lab.machines.layers import Image
from tests.machines.cluster import TIMEOUT_S, Cluster, booted
from tests.machines.services import DEVICE

EARLIER = "earlier"
"""A resource that the cluster has before the recipe. `ha apply --merge` must keep it."""


@contextlib.contextmanager
def in_use(image: Image, count: int = 3) -> Iterator[Cluster]:
    """Yield a cluster with a fence device and one resource. Resources may stop on every node."""
    with booted(image, count) as cluster:
        cluster.create("heartbeat")
        cluster.start("heartbeat")
        cluster.await_nodes(cluster.nodes)
        with cluster.disturbing(*cluster.nodes):
            parameters = " ".join(f"'{name}={value}'" for name, value in DEVICE.items())
            cluster.run("n1", f"ha fencing add power fence_apc {parameters}")
            cluster.run("n1", f"ha resource create {EARLIER} ocf:lab:probe")
            yield cluster


def await_no_warning(cluster: Cluster) -> None:
    """Wait for an idle status without any problem, in which the earlier resource still runs."""

    def is_quiet() -> bool:
        status = cluster.status("n1")
        print(f"{status['verdict']}: {[each['text'] for each in status['problems']]}, unchecked: {status['unchecked']}")
        return not status["problems"] and status["verdict"] != "busy"

    wait_until(is_quiet, TIMEOUT_S, every=1, what="a status without a warning")
    assert len(cluster.machines.running(EARLIER)) == 1


def text_in_release(release: str, path: str) -> str:
    """Return a file of the repository as that release had it."""
    return subprocess.check_output(["git", "-C", REPOSITORY, "show", f"{RELEASES[release]}:{path}"], text=True)


def holders(cluster: Cluster, address: str) -> list[str]:
    """Return the machines that are on and have this address."""
    return [each.name for each in cluster.machines.on() if each.run(f"ip -o address show to {address}").stdout]
