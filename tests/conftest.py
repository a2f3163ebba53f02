# SPDX-License-Identifier: GPL-2.0-or-later
"""Settings and fixtures for all tests.

Property tests try the same examples on every run, so that a failure points to the change under test. Set
HYPOTHESIS_PROFILE=searching to try new examples.
"""

from __future__ import annotations

import inspect
import os
import sys
import tempfile
import time
from collections.abc import Generator, Iterator
from functools import partialmethod
from pathlib import Path

import pytest
from click.testing import CliRunner, Result
from hypothesis import settings

from tests.suites import MACHINE_LIMITS, OUT_OF_TIME, is_extra, is_left_to_release, is_long

os.environ["TZ"] = "UTC"  # date rules mean local time
time.tzset()
settings.register_profile("same", derandomize=True, deadline=None)
settings.register_profile("searching", derandomize=False, deadline=None)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "same"))

if "mix_stderr" in inspect.signature(CliRunner).parameters:
    # Before click 8.2 a result has either both streams apart or both together. The tests use all three.
    CliRunner.__init__ = partialmethod(CliRunner.__init__, mix_stderr=False)
    Result.output = property(lambda result: result.stdout + result.stderr)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--require-programs", action="store_true", help="fail a test that would skip for a missing program"
    )
    parser.addoption("--append-failures", type=Path, help="append each failed test and its error to this file")
    parser.addoption("--append-skips", type=Path, help="append each skipped test and its reason to this file")
    parser.addoption("--begin-until", type=float, help="skip the tests that would begin after this Unix time")


class EarlyFailures:
    """Names a failed test at once. A run that is killed for its duration prints no summary."""

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            print(f"\n{describe_failure(report)}", file=sys.__stderr__, flush=True)


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(EarlyFailures())
    config.addinivalue_line("markers", "long: not run by `make test`; see tests/suites.py")
    config.addinivalue_line("markers", "extra: run by `make test-extra`; see tests/suites.py")
    config.addinivalue_line("markers", "release: run by `make release-check` and not by .ci/run; see tests/suites.py")


@pytest.hookimpl(tryfirst=True)  # before -m selects by marker
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if is_long(item.nodeid):
            item.add_marker(pytest.mark.long)
        if is_left_to_release(item.nodeid, is_lab_or_slow=any(map(item.get_closest_marker, ("lab", "slow")))):
            item.add_marker(pytest.mark.release)
        elif is_extra(item.nodeid):
            item.add_marker(pytest.mark.extra)


@pytest.hookimpl(tryfirst=True)  # before any fixture starts a cluster
def pytest_runtest_setup(item: pytest.Item) -> None:
    until = item.config.getoption("begin_until")
    if until is not None and time.time() > until:
        pytest.skip(OUT_OF_TIME)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if item.config.getoption("require_programs") and report.skipped and not hasattr(report, "wasxfail"):
        *_, reason = report.longrepr
        if not any(limit in reason for limit in MACHINE_LIMITS):
            report.outcome, report.longrepr = "failed", f"{reason}. With --require-programs, this test must run"
    return report


def pytest_terminal_summary(terminalreporter, config: pytest.Config) -> None:
    if hasattr(config, "workerinput"):
        return
    if path := config.getoption("append_skips"):
        append_skips(terminalreporter, path)
    if path := config.getoption("append_failures"):
        append_failures(terminalreporter, path)


def append_skips(terminalreporter, path: Path) -> None:
    with path.open("a") as file:
        for report in terminalreporter.getreports("skipped"):
            *_, reason = report.longrepr
            print(f"SKIPPED {report.nodeid}: {reason.removeprefix('Skipped: ')}", file=file)


def append_failures(terminalreporter, path: Path) -> None:
    with path.open("a") as file:
        for report in (*terminalreporter.getreports("failed"), *terminalreporter.getreports("error")):
            print(describe_failure(report), file=file)


def describe_failure(report: pytest.TestReport) -> str:
    crash = str(getattr(report.longrepr, "reprcrash", None) or report.longrepr)
    lines = [*crash.splitlines()[:10], *report.capstderr.splitlines()[-5:]]  # a child's traceback ends stderr
    return "\n".join([f"FAILED {report.nodeid}", *(f"    {line[:200]}" for line in lines)])


@pytest.fixture
def short_path() -> Iterator[Path]:
    """Yield a temporary directory whose path is short enough for a node's unix sockets.

    Cleanup errors are ignored: an agent runner outlives its worker, and may write its result during the removal.
    """
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp", ignore_cleanup_errors=True) as path:
        yield Path(path)
