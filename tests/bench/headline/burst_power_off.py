# SPDX-License-Identifier: GPL-2.0-or-later
"""A burst of resources during which a host loses its power."""

from __future__ import annotations

from tests.bench import burst
from tests.bench.headline.burst import burst_rows, burst_size
from tests.bench.headline.section import Row, Run, Section

LIMIT_S = 180


def measure(run: Run) -> dict:
    size = burst_size(run)
    return {"size": size, "limit_s": LIMIT_S, "ours": burst.measure("ours", *size, LIMIT_S, power_off=True)}


def describe(figures: dict) -> tuple[str, list[Row]]:
    method = (
        "[the same burst](../benchmarks.md#a-burst-of-resources), but a host other than the DC loses its power when a "
        "quarter of the resources run."
    )
    return method, burst_rows(figures)


SECTION = Section("A power cut during the burst", measure, describe)
