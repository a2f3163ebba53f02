# SPDX-License-Identifier: GPL-2.0-or-later
"""The time from corosync's new membership to the start of a resource, with both cluster managers on corosync."""

from __future__ import annotations

import argparse
import statistics

from tests.bench.corosync_stack import OursOnCorosync
from tests.bench.headline.failover import VICTIMS
from tests.bench.headline.section import Row, Run, Section
from tests.lab import measure as lab_measure
from tests.lab.hosts import now
from tests.lab.stacks import Pacemaker

STACKS = (OursOnCorosync.name, Pacemaker.name)
TOKEN_MS = 500
"""It only shortens the wait before the measured time begins."""
SAMPLES = 3


def reaction_ms(rig: lab_measure.Rig, victim: str) -> float:
    prepare, power_cut = lab_measure.failover(argparse.Namespace(victim=victim, settle=0.5, timeout=60))
    prepare(rig)
    before = now()
    power_cut(rig)
    new_ring = Pacemaker.marks(rig.stack, before)["joined"]
    return (rig.lab.wait_event(before, "start", lab_measure.RESOURCE).at - new_ring) * 1000


def measure(run: Run) -> dict:
    samples, times_ms = 1 if run.quick else SAMPLES, {}
    settings = [f"token={TOKEN_MS}", "token_coefficient=0"]
    for stack in STACKS:
        rig = lab_measure.Rig(
            argparse.Namespace(stack=stack, hosts=3, settings=settings, daemon=None, resource=True), 0
        )
        with rig.lab:
            times_ms[stack] = {victim: [reaction_ms(rig, victim) for _ in range(samples)] for victim in VICTIMS}
        run.progress(f"{stack} is measured")
    return times_ms


def describe(times_ms: dict) -> tuple[str, list[Row]]:
    method = (
        f"both stacks run on the same corosync.conf, with a token of {TOKEN_MS} ms. One of three hosts loses its "
        "power. The time runs from the new membership in corosync's log to the start of the resource on another host. "
        f"Medians of {len(times_ms[Pacemaker.name]['dc'])} samples."
    )
    return method, [
        Row(f"The host is {role}", *(statistics.median(times_ms[stack][victim]) for stack in STACKS), "ms")
        for victim, role in VICTIMS.items()
    ]


SECTION = Section("Failover on corosync", measure, describe)
