# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts lab clusters in which a given number of monitored resources run."""

from __future__ import annotations

import argparse
import contextlib
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from tests.bench.burst import POLL_S, load_resources, placements
from tests.lab.hosts import wait_until
from tests.lab.measure import Rig

MONITOR_INTERVAL_S = 30
"""As in `resources_xml`."""
START_LIMIT_S = 600
"""On two cores, Pacemaker needs several minutes to probe and start 300 resources on five hosts."""


class Size(NamedTuple):
    hosts: int
    resources: int

    def __str__(self) -> str:
        return f"{self.hosts} hosts, {self.resources:,} resource{'s' * (self.resources != 1)}"


def await_running(rig: Rig, resources: int) -> None:
    what = f"{resources} resources run under {rig.stack.name}"
    wait_until(lambda: len(placements(rig.lab)) == resources, START_LIMIT_S, every=POLL_S, what=what)


@contextlib.contextmanager
def loaded_clusters(wanted: Sequence[tuple[str, Size]]) -> Iterator[list[Rig]]:
    """Yield an idle cluster for each stack and size. They start side by side, as starting is mostly waiting."""

    def start(stack: str, size: Size) -> Rig:
        rig = Rig(argparse.Namespace(stack=stack, hosts=size.hosts, settings=[], daemon=None, resource=False), 0)
        labs.callback(rig.lab.destroy)
        load_resources(rig.lab[1], size.resources)
        await_running(rig, size.resources)
        rig.stack.wait_idle(START_LIMIT_S)
        return rig

    with contextlib.ExitStack() as labs:
        with ThreadPoolExecutor(len(wanted)) as pool:
            starts = [pool.submit(start, *each) for each in wanted]
        yield [each.result() for each in starts]
