# SPDX-License-Identifier: GPL-2.0-or-later
"""The time until all resources of a busy cluster run again after its DC has lost power."""

from __future__ import annotations

from tests.bench.burst import placements
from tests.bench.headline.section import STACKS, Row, Run, Section, Sharing
from tests.bench.loaded_clusters import Size, await_running, loaded_clusters
from tests.lab.measure import Rig


def recovery_s(rig: Rig, resources: int) -> float:
    dc = rig.stack.dc()
    assert {dc} in placements(rig.lab).values(), f"the DC {dc} runs no resource"
    began = rig.lab[dc].power_off()
    await_running(rig, resources)
    return max(event.at for event in rig.lab.events(began) if event.action == "start") - began


def measure(run: Run) -> dict:
    size = Size(3, 6) if run.quick else Size(5, 300)
    figures = size._asdict()
    with loaded_clusters([(stack, size) for stack in STACKS]) as rigs:
        run.progress("all resources run")
        for stack, rig in zip(STACKS, rigs, strict=True):
            figures[stack] = recovery_s(rig, size.resources)
    return figures


def describe(figures: dict) -> tuple[str, list[Row]]:
    method = "the DC loses its power, and the time runs until the last of its resources starts elsewhere. One sample."
    label = str(Size(figures["hosts"], figures["resources"]))
    return method, [Row(label, figures["ours"], figures["pacemaker"], "s")]


SECTION = Section("Loss of the DC with many resources", Sharing.ALONE, measure, describe)
