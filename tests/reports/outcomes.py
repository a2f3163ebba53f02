# SPDX-License-Identifier: GPL-2.0-or-later
"""A plugin that names each failure at once, collects failures and skips, and fails a test that lacks a program."""

from __future__ import annotations

import sys
from collections.abc import Generator
from pathlib import Path

import pytest

MACHINE_LIMITS = (
    "CAP_NET_RAW",
    "IPv6",
    "no ICMPv6 socket",
    "kernel stacks cannot be read",
    "keeps no account",
    "keeps no scheduler statistics",
    "no right to real-time priority",
    "no loop device",
    "nothing keeps root out",
    "reboot(2) is forbidden",
    "root may run a script as anybody",
    "HA_CASES",
)
"""Parts of the reasons for a skip that no installation can remove. With --require-programs, any other skip fails."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--require-programs", action="store_true", help="fail a test that would skip for a missing program"
    )
    parser.addoption("--append-failures", type=Path, help="append each failed test and its error to this file")
    parser.addoption("--append-skips", type=Path, help="append each skipped test and its reason to this file")


class EarlyFailures:
    """Names a failed test at once. A run that is killed for its duration prints no summary."""

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            print(f"\n{describe_failure(report)}", file=sys.__stderr__, flush=True)


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(EarlyFailures())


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
    """Return the test's name, and both ends of its error: a failed command's output ends with the cause."""
    crash = getattr(report.longrepr, "reprcrash", None)
    error = (f"{crash.path}:{crash.lineno}: {crash.message}" if crash else str(report.longrepr)).splitlines()
    lines = [*error[:5], *error[5:][-10:], *report.capstderr.splitlines()[-5:]]  # a child's traceback ends stderr
    return "\n".join([f"FAILED {report.nodeid}", *(f"    {line[:200]}" for line in lines)])
