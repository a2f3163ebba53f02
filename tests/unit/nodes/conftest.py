# SPDX-License-Identifier: GPL-2.0-or-later
import os
from itertools import count

import pytest

from tests.unit.nodes.world import World


@pytest.fixture(params=["heartbeat", "corosync"])
def machines(request, tmp_path, monkeypatch):
    """Return a function that makes new machines, of which n1 has the files of a cluster with so many nodes."""
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)  # hundreds of clusters are written
    numbers = count()
    return lambda nodes: World(tmp_path / str(next(numbers)), monkeypatch, request.param, nodes)
