# SPDX-License-Identifier: GPL-2.0-or-later
"""A plugin that appends a line for each test to a file: processor seconds, elapsed seconds and the test's id.

Daemons and lab hosts are not children of the test, so a control group counts their time. Without the right to make
one, only the test's process and the commands that it has waited for are counted. A shared fixture counts for the first
test that uses it.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Generator, Iterator
from pathlib import Path

import pytest

from tests.lab.cgroups import own_group


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--append-times", type=Path, help="append each test's processor time to this file")


def pytest_configure(config: pytest.Config) -> None:
    if path := config.getoption("append_times"):
        stack = contextlib.ExitStack()
        config.add_cleanup(stack.close)
        config.pluginmanager.register(Meter(path.absolute(), stack.enter_context(processor_clock())))


class Meter:
    def __init__(self, file: Path, processor_s: Callable[[], float]) -> None:
        self._file, self._processor_s = file, processor_s

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        used, began = self._processor_s(), time.monotonic()
        result = yield
        with self._file.open("a") as file:
            file.write(f"{self._processor_s() - used:.4f}\t{time.monotonic() - began:.3f}\t{item.nodeid}\n")
        return result


@contextlib.contextmanager
def processor_clock() -> Iterator[Callable[[], float]]:
    """Yield a function that returns the processor seconds of this process and of those that it starts."""
    parent = own_group()
    if parent is None or not all(os.access(path, os.W_OK) for path in (parent, parent / "cgroup.procs")):
        yield lambda: sum(os.times()[:4])
        return
    group = parent / f"ha-tests-{os.getpid()}"
    group.mkdir(exist_ok=True)
    (group / "cgroup.procs").write_text("0")
    try:
        yield lambda: _usage_s(group)
    finally:
        _dissolve(group)


def _usage_s(group: Path) -> float:
    counters = dict(line.split() for line in (group / "cpu.stat").read_text().splitlines())
    return int(counters["usage_usec"]) / 1e6


def _dissolve(group: Path) -> None:
    """Move the processes of the group and its subgroups to the group's parent, and remove the groups."""
    for folder, _, _ in os.walk(group, topdown=False):
        for pid in Path(folder, "cgroup.procs").read_text().split():
            with contextlib.suppress(ProcessLookupError):
                (group.parent / "cgroup.procs").write_text(pid)
        try:
            os.rmdir(folder)
        except OSError as error:  # A process that was forking or exiting has stayed. Time fails no test.
            print(f"cannot remove the control group {folder}: {error.strerror}")
