# SPDX-License-Identifier: GPL-2.0-or-later
"""What every kind of test may use.

Property tests try the same examples each time, so that a change is judged by what it changes. Others are looked for
with HYPOTHESIS_PROFILE=searching.
"""

from __future__ import annotations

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

os.environ["TZ"] = "UTC"  # date rules mean local time
time.tzset()
settings.register_profile("same", derandomize=True, deadline=None)
settings.register_profile("searching", derandomize=False, deadline=None)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "same"))

if "mix_stderr" in inspect.signature(CliRunner).parameters:
    # Before click 8.2 a result has either both streams apart or both together. The tests use all three.
    CliRunner.__init__ = partialmethod(CliRunner.__init__, mix_stderr=False)
    Result.output = property(lambda result: result.stdout + result.stderr)


@pytest.fixture
def short_path() -> Iterator[Path]:
    """A temporary directory whose path is short enough for the unix sockets of a node below it. A runner, which
    outlives its worker on purpose, may write its result there while it is removed."""
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp", ignore_cleanup_errors=True) as path:
        yield Path(path)
