# SPDX-License-Identifier: GPL-2.0-or-later
"""A metric family with its limits.

There are only gauges and counters: node_exporter's textfile collector refuses a file with OpenMetrics' other types.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from typing import Literal

from msgspec import Struct

MAX_SAMPLES = 20_000
"""The most samples in one family. Further samples are dropped and counted in `left_out`."""
MAX_LABEL_CHARACTERS = 256
"""A longer label value is truncated."""

_NAME = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")


class Family(Struct):
    """One metric with its samples. `name` omits a counter's `_total`, and ends in the `unit` if there is one."""

    name: str
    help: str
    kind: Literal["gauge", "counter"] = "gauge"
    unit: str = ""
    samples: dict[tuple[tuple[str, str], ...], float] = {}
    left_out: int = 0
    """The number of samples that were dropped because of MAX_SAMPLES or duplicate labels."""

    def __post_init__(self) -> None:
        assert _NAME.fullmatch(self.name), self.name
        assert not self.unit or self.name.endswith(f"_{self.unit}"), (self.name, self.unit)
        assert not self.name.endswith("_total"), self.name

    def add(self, value: float, /, **labels: str) -> None:
        """Add a sample without its empty labels. Drop it if the family is full or already has these labels."""
        key = tuple((name, _cut(text)) for name, text in sorted(labels.items()) if text)
        if key in self.samples or len(self.samples) >= MAX_SAMPLES:
            self.left_out += 1
            return
        assert self.kind == "gauge" or (value >= 0 and not math.isinf(value)), f"{self.name} counts: {value}"
        self.samples[key] = value


def single_value(name: str, help: str, value: float, unit: str = "") -> Family:
    """Return a gauge that has one sample, without labels."""
    return Family(name, help, unit=unit, samples={(): value})


def duration_families(name: str, help: str, samples: Sequence[tuple[int, dict[str, str]]]) -> Iterator[Family]:
    """Yield NAME_seconds, as Prometheus' conventions ask, and NAME_milliseconds. A sample is (milliseconds, labels)."""
    for unit, unit_ms in (("milliseconds", 1), ("seconds", 1000)):
        family = Family(f"{name}_{unit}", help, unit=unit)
        for value_ms, labels in samples:
            family.add(value_ms / unit_ms, **labels)
        yield family


def _cut(text: str) -> str:
    """Truncate a label value to the limit, and escape lone surrogates, which UTF-8 cannot encode."""
    text = text.encode("utf-8", "backslashreplace").decode("utf-8")
    return text if len(text) <= MAX_LABEL_CHARACTERS else f"{text[: MAX_LABEL_CHARACTERS - 3]}..."
