# SPDX-License-Identifier: GPL-2.0-or-later
"""What a resource may use, by its meta attributes, as the files of a control group (v2) have it.

| Meta attribute | Value | Kernel's file |
|---|---|---|
| memory-max | bytes, or with K, M, G, T (powers of 1024) | memory.max |
| cpu-quota | share of one processor in percent: `150%` is one and a half | cpu.max |
| tasks-max | number of processes and threads | pids.max |

Names and meanings: systemd.resource-control(5), MemoryMax, CPUQuota, TasksMax. Files: the kernel's cgroup-v2.rst.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

CPU_PERIOD_US = 100_000
MIN_MEMORY_BYTES = 1 << 20
"""Less than a shell needs is a mistake of units."""
MAX_NUMBER = 1 << 50


class LimitError(ValueError):
    """A value is no limit; the text names attribute and value."""


def read_limits(meta: Mapping[str, str]) -> dict[str, str]:
    """File -> text, of meta attributes as the LRM is told them or as the CIB has them. Raises LimitError."""
    found = {}
    for name, (file, read) in _READERS.items():
        value = next((meta[form] for form in _forms(name) if form in meta), "")
        if value:
            found[file] = read(name, value.strip())
    return found


def describe_events(memory: str, pids: str) -> str:
    """What the kernel did to keep a group within its limits, for whoever reads of a failure; "" for nothing.

    `memory` and `pids` are the texts of memory.events and pids.events, "" where there is none.
    """
    counts = {
        (file, name): int(count)
        for file, text in (("memory", memory), ("pids", pids))
        for name, count in (line.split() for line in text.splitlines())
    }
    said = []
    if killed := counts.get(("memory", "oom_kill"), 0):
        # The kernel counts here too whom it killed when the whole machine had no memory left.
        cause = "memory-max was reached" if counts.get(("memory", "oom"), 0) else "the machine was out of memory"
        said.append(f"{cause}: the kernel killed {killed} of its processes")
    if refused := counts.get(("pids", "max"), 0):
        said.append(f"tasks-max was reached: the kernel refused {refused} new processes")
    return "; ".join(said)


def _forms(name: str) -> tuple[str, ...]:
    plain = name.replace("-", "_")
    return (name, plain, f"CRM_meta_{plain}")


def _memory(name: str, value: str) -> str:
    match = re.fullmatch(r"([0-9]{1,15})([KMGT]?)(i?B)?", value, re.IGNORECASE)
    size = int(match[1]) << (10 * " KMGT".index(match[2].upper() or " ")) if match else 0
    if not MIN_MEMORY_BYTES <= size <= MAX_NUMBER:
        raise LimitError(f"invalid {name} {value!r}: expected a size of at least 1M, such as 512M or 4G")
    return str(size)


def _cpu(name: str, value: str) -> str:
    match = re.fullmatch(r"([0-9]{1,6})%", value)
    if match is None or int(match[1]) < 1:
        raise LimitError(f"invalid {name} {value!r}: expected a percentage of one CPU, such as 50% or 200%")
    return f"{int(match[1]) * CPU_PERIOD_US // 100} {CPU_PERIOD_US}"


def _tasks(name: str, value: str) -> str:
    if not re.fullmatch(r"[0-9]{1,9}", value) or int(value) < 1:
        raise LimitError(f"invalid {name} {value!r}: expected a positive number of processes")
    return str(int(value))


_READERS: dict[str, tuple[str, Callable[[str, str], str]]] = {
    "memory-max": ("memory.max", _memory),
    "cpu-quota": ("cpu.max", _cpu),
    "tasks-max": ("pids.max", _tasks),
}
LIMITS = tuple(_READERS)
