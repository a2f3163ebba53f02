# SPDX-License-Identifier: GPL-2.0-or-later
"""The run time of common commands as whole processes."""

from __future__ import annotations

from tests.bench import tool_start
from tests.bench.headline.section import Row, Run, Section

CALLS = ("cibadmin -Q", "crm_mon -1", "crm_resource --locate -r web-page")


def measure(run: Run) -> dict:
    rounds = 1 if run.quick else 9
    with tool_start.environments() as (live, on_a_file):
        return {"rounds": rounds, "calls": {call: tool_start.measure(call, live, on_a_file, rounds) for call in CALLS}}


def describe(figures: dict) -> tuple[str, list[Row]]:
    method = (
        f"wall time of the whole process with a small CIB, as the median of {figures['rounds']} calls. On a running "
        "node, toolsd has the code loaded already. Pacemaker's tools read a file in both cases."
    )
    return method, [
        Row(f"`{call}` {place}", times[where][0], times["theirs"][0], "ms")
        for where, place in (("live", "on a running node"), ("file", "on a file"))
        for call, times in figures["calls"].items()
    ]


SECTION = Section("Commands", measure, describe, needs_lab=False)
