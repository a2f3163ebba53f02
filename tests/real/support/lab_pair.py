# SPDX-License-Identifier: GPL-2.0-or-later
"""Two lab hosts on either cluster layer, with a fence device that a test can stall or break."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest
from lxml import etree

from tests.bench.corosync_stack import OursOnCorosync
from tests.bench.lab_stack import Ours
from tests.lab.hosts import Lab
from tests.real.support.corosync_host import NEEDS_COROSYNC
from tests.real.support.lab_cluster import LabCluster
from tests.real.support.waiting import wait_for

TIMEOUT_S = 120
LAYERS = (
    "heartbeat",
    pytest.param("corosync", marks=NEEDS_COROSYNC),
)


class Pair(LabCluster):
    def peer_of(self, node: str) -> str:
        return next(name for name in self.layout.nodes if name != node)

    def set_option(self, name: str, value: str) -> None:
        self.run("n1", "crm_attribute", "--name", name, "--update", value)

    def query(self, node: str) -> etree._Element:
        """Return the CIB as this node has it."""
        return etree.fromstring(self.run(node, "cibadmin", "--query").stdout)

    def stall_fencing(self) -> None:
        (self.folder / "fence-stalls").touch()

    def resume_fencing(self) -> None:
        (self.folder / "fence-stalls").unlink()

    def break_fencing(self) -> None:
        (self.folder / "fence-fails").touch()

    def await_fence_attempt(self, by: str) -> None:
        attempts = self.folder / "fence-attempts"
        wait_for(lambda: attempts.exists() and by in attempts.read_text().split(), f"{by} tries to fence", TIMEOUT_S)

    def confirm_peer_is_off(self, survivor: str) -> None:
        self.run(survivor, "ha", "fencing", "confirm", self.peer_of(survivor))


@contextlib.contextmanager
def running_pair(layer: str) -> Iterator[Pair]:
    """Yield a formed cluster with fencing, which detects a loss after about two seconds."""
    with Lab(2) as lab:
        if layer == "corosync":
            stack: Ours = OursOnCorosync(lab, fencing="yes", totem={"token": 2000})
        else:
            stack = Ours(lab, fencing="yes", directives=["deadtime 2"])
        pair = Pair(lab, stack)
        pair.set_option("stonith-timeout", "10min")  # a stalled device must not time out
        yield pair
