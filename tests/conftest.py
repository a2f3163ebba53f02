# SPDX-License-Identifier: GPL-2.0-or-later
"""Settings and fixtures for all tests.

Property tests try the same examples on every run, so that a failure points to the change under test. Set
HYPOTHESIS_PROFILE=searching to try new examples.
"""

from __future__ import annotations

import gc
import inspect
import os
import tempfile
import time
from collections.abc import Iterator
from functools import partialmethod
from pathlib import Path

import pytest
from click.testing import CliRunner, Result
from hypothesis import settings

from ha.cli.entry import GARBAGE_THRESHOLD
from ha.client.plan import sandbox

pytest_plugins = ("tests.marking", "tests.reports.outcomes", "tests.reports.meter", "tests.reports.continuation")

gc.set_threshold(GARBAGE_THRESHOLD)
os.environ["TZ"] = "UTC"  # date rules mean local time
time.tzset()
settings.register_profile("same", derandomize=True, deadline=None)
settings.register_profile("searching", derandomize=False, deadline=None)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "same"))

if "mix_stderr" in inspect.signature(CliRunner).parameters:
    # Before click 8.2 a result has either both streams apart or both together. The tests use all three.
    CliRunner.__init__ = partialmethod(CliRunner.__init__, mix_stderr=False)
    Result.output = property(lambda result: result.stdout + result.stderr)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    """Free the garbage of the previous test, and hide all other objects from the garbage collector.

    Otherwise every full collection, also one that the product asks for, would scan all modules and collected tests.
    """
    gc.collect()
    gc.freeze()


@pytest.fixture
def short_path() -> Iterator[Path]:
    """Yield a temporary directory whose path is short enough for a node's unix sockets.

    Cleanup errors are ignored: an agent runner outlives its worker, and may write its result during the removal.
    """
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp", ignore_cleanup_errors=True) as path:
        yield Path(path)


@pytest.fixture
def isolated() -> None:
    """Skip the test where `ha plan` cannot isolate a command, as in most containers."""
    try:
        sandbox.run(["true"], os.environ, sandbox.Files([], [], [], {}))
    except sandbox.SandboxUnavailable as error:
        pytest.skip(f"no sandbox here: {error}")
