# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts a resource's meta attributes for memory, CPU and tasks to the files of its control group (cgroup v2).

    memory-max  memory.max  bytes, or with K, M, G or T (powers of 1024)
    cpu-quota   cpu.max     percent of one processor: 150% is one and a half
    tasks-max   pids.max    the number of processes and threads

Sources: MemoryMax, CPUQuota and TasksMax in systemd.resource-control(5); the kernel's cgroup-v2.rst.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

CPU_PERIOD_US = 100_000
MIN_MEMORY_BYTES = 1 << 20
"""A smaller limit would not even run a shell, so it probably lacks its unit."""
MAX_NUMBER = 1 << 50


class LimitError(ValueError):
    """A limit has an invalid value. The message names the attribute and the value."""


def read_limits(meta: Mapping[str, str]) -> dict[str, str]:
    """Return the content for each cgroup file that the meta attributes set. Raises LimitError.

    An attribute may be spelled as in the CIB (memory-max) or as in a request (memory_max, CRM_meta_memory_max).
    """
    found = {}
    for name, (file, read) in _READERS.items():
        value = next((meta[form] for form in _forms(name) if form in meta), "")
        if value:
            found[file] = read(name, value.strip())
    return found


def describe_events(memory: str, pids: str) -> str:
    """Return a sentence on the processes that the kernel killed or refused in a control group, or "" if it did not.

    `memory` and `pids` are the contents of memory.events and pids.events, or "" for a missing file.
    """
    counts = {
        (file, name): int(count)
        for file, text in (("memory", memory), ("pids", pids))
        for name, count in (line.split() for line in text.splitlines())
    }
    events = []
    if killed := counts.get(("memory", "oom_kill"), 0):
        # oom_kill also counts the kills that happen when the whole machine is out of memory.
        cause = "memory-max was reached" if counts.get(("memory", "oom"), 0) else "the machine was out of memory"
        events.append(f"{cause}: the kernel killed {killed} of its processes")
    if refused := counts.get(("pids", "max"), 0):
        events.append(f"tasks-max was reached: the kernel refused {refused} new processes")
    return "; ".join(events)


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
"""The file and the reader for each of `ha.cib.language.meta_attributes.LIMITS`."""
