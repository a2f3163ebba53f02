# SPDX-License-Identifier: GPL-2.0-or-later
"""A plugin that adds each result to the record of the release check, and leaves out the tests that have passed."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.reports.record import FAILED, PASSED, Record


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--record", type=Path, help="run only the tests that have not passed according to this file")
    parser.addoption("--record-part", default="tests", help="the part of the release check that the tests count for")


def pytest_configure(config: pytest.Config) -> None:
    if not (file := config.getoption("record")):
        return
    if hasattr(config, "workerinput"):
        config.pluginmanager.register(Selection(config.workerinput["passed_tests"]))
        return
    record = Record(file, config.getoption("record_part"))
    passed = record.passed_tests()
    config.pluginmanager.register(Selection(passed))
    config.pluginmanager.register(Recorder(record, passed))


class Selection:
    def __init__(self, passed: list[str]) -> None:
        self._passed = frozenset(passed)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in self._passed])
        items[:] = [item for item in items if item.nodeid not in self._passed]


class Recorder:
    """Runs only in the main process, which receives the reports of pytest-xdist's workers."""

    def __init__(self, record: Record, passed_before: list[str]) -> None:
        self._record, self._passed_before = record, passed_before
        self._before_teardown: set[str] = set()
        self._passed_now: set[str] = set()

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node) -> None:
        """Give each worker the same list. One that replaces a crashed worker would find more in the file."""
        node.workerinput["passed_tests"] = self._passed_before

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Record a pass only after the teardown, in which the fixtures of tests/machines check the cluster."""
        if report.failed:
            self._before_teardown.discard(report.nodeid)
            self._record.add(report.nodeid, FAILED)
            if report.when == "teardown":
                self._withdraw_passes_of_file(report.nodeid)
        elif report.when == "call" and report.passed:
            self._before_teardown.add(report.nodeid)
        elif report.when == "teardown" and report.nodeid in self._before_teardown:
            self._record.add(report.nodeid, PASSED)
            self._passed_now.add(report.nodeid)

    def _withdraw_passes_of_file(self, failed_test: str) -> None:
        """pytest charges the teardown of a shared fixture to the last test, but an earlier one may be the cause."""
        file = failed_test.partition("::")[0]
        for test in sorted(each for each in self._passed_now if each.startswith(f"{file}::")):
            self._passed_now.remove(test)
            self._record.add(test, FAILED)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and self._passed_before:
            session.exitstatus = pytest.ExitCode.OK
