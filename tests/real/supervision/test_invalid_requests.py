# SPDX-License-Identifier: GPL-2.0-or-later
"""Invalid requests crash none of the workers and I/O adapters that the simulator does not run (safe input)."""

from __future__ import annotations

from random import Random

import pytest

from tests.real.programs.invalid_requests import flood, traces
from tests.real.support import cluster

pytestmark = pytest.mark.heavy


def test_no_worker_crashes() -> None:
    with cluster.running(2) as c:
        for worker in ("apphbd", "logd", "lrmd", "stonithd"):
            flood(c, worker, 500, Random(1))
        assert not traces(c)
