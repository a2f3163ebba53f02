# SPDX-License-Identifier: GPL-2.0-or-later
"""Clusters that the tests of one file use one after another."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from tests.machines.cluster import Cluster, running


class SharedClusters:
    """Keeps a cluster of three nodes for each layer. The next test gets it only if the last one has passed."""

    def __init__(self) -> None:
        self._idle: dict[str, tuple[Cluster, contextlib.ExitStack]] = {}

    @contextlib.contextmanager
    def running(self, layer: str, *, is_spoiled_after: bool = False) -> Iterator[Cluster]:
        """Yield a cluster that runs the services on any node, and apply the witness's checks at the end.

        The test must undo its changes and leave all nodes online, unless it passes `is_spoiled_after`.
        """
        cluster, stack = self._idle.pop(layer, None) or _start(layer)
        with stack:
            yield cluster
            if not is_spoiled_after:
                cluster.check_services()
                cluster.check()
                self._idle[layer] = cluster, stack.pop_all()

    def close(self) -> None:
        with contextlib.ExitStack() as closing:
            for _, stack in self._idle.values():
                closing.push(stack)


def _start(layer: str) -> tuple[Cluster, contextlib.ExitStack]:
    stack = contextlib.ExitStack()
    return stack.enter_context(running(layer)), stack
