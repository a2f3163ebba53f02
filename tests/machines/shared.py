# SPDX-License-Identifier: GPL-2.0-or-later
"""Clusters that tests use one after another, also across files.

A test names its kind of cluster with the marker `cluster`, and conftest.py sorts the tests by that. A cluster is kept
only for the very next test of the same process, so none runs idle. That test gets a new cluster instead if the last
one has failed, or has left a change that baseline.py cannot undo.
"""

from __future__ import annotations

import contextlib
import warnings
from collections.abc import Iterator
from subprocess import TimeoutExpired
from typing import NamedTuple

import pytest

from tests.lab.hosts import LabError
from tests.machines.baseline import Baseline
from tests.machines.cluster import Cluster, running


class Need(NamedTuple):
    """The arguments of the marker `cluster`. A test's parameter `layer` takes the place of the first."""

    layer: str = "heartbeat"
    nodes: int = 3
    is_spoiled_after: bool = False
    """The test leaves a node stopped, or a change in the memory of a daemon."""

    def can_hand_on_to(self, other: Need | None) -> bool:
        if other is None or self.is_spoiled_after:
            return False
        return (self.layer, self.nodes) == (other.layer, other.nodes)


def need_of(test: pytest.Item | None) -> Need | None:
    """Return the cluster that a test asks for, or None if it does not use the fixture `shared`."""
    if not isinstance(test, pytest.Function) or "shared_clusters" not in test.fixturenames:
        return None
    marker = test.get_closest_marker("cluster")
    need = Need(*marker.args, **marker.kwargs) if marker else Need()
    parameters = test.callspec.params if hasattr(test, "callspec") else {}
    return need._replace(layer=parameters.get("layer", need.layer))


class _Started(NamedTuple):
    need: Need
    baseline: Baseline
    stack: contextlib.ExitStack


class SharedClusters:
    def __init__(self) -> None:
        self._kept: _Started | None = None

    @contextlib.contextmanager
    def running(self, need: Need, next_need: Need | None) -> Iterator[Cluster]:
        """Yield a cluster that runs the services, and apply the witness's checks at the end. Any node may be the DC."""
        if self._kept and not self._kept.need.can_hand_on_to(need):  # It was kept for a test that has been skipped.
            self.close()
        started, self._kept = self._kept or _start(need), None
        cluster = started.baseline.cluster
        with started.stack:
            yield cluster
            if not need.is_spoiled_after:
                cluster.check_services()
            if need.can_hand_on_to(next_need):
                cluster.check()
                if _is_restored(started.baseline):
                    self._kept = started._replace(stack=started.stack.pop_all())

    def close(self) -> None:
        kept, self._kept = self._kept, None
        if kept:
            kept.stack.close()


def _start(need: Need) -> _Started:
    with contextlib.ExitStack() as stack:
        baseline = Baseline(stack.enter_context(running(need.layer, count=need.nodes)))
        return _Started(need, baseline, stack.pop_all())


def _is_restored(baseline: Baseline) -> bool:
    """Try to restore the cluster. A failure is only a warning, because the test would pass if it ran alone."""
    try:
        baseline.restore()
    except (AssertionError, LabError, OSError, TimeoutExpired) as error:
        warnings.warn(f"the next test cannot take over this cluster: {error}", stacklevel=1)
        return False
    return True
