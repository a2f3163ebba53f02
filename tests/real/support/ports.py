# SPDX-License-Identifier: GPL-2.0-or-later
"""UDP ports on loopback that no parallel test takes.

A node binds its port seconds after the test has chosen it, and releases it while it is off. A port that the kernel has
chosen can be given to another test meanwhile. So each process has a block of its own, below Linux's ephemeral ports.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import socket
from collections.abc import Iterator

BLOCKS = range(21_000, 30_000, 300)
"""The first port of each block. A block has enough ports for the largest playground."""


def free_ports(count: int) -> list[int]:
    """Return UDP ports that are unused, and that this process has not returned recently."""
    _, ports = _reserve_block(os.getpid())
    found = list(itertools.islice(filter(_is_unused, itertools.islice(ports, BLOCKS.step)), count))
    assert len(found) == count, f"{count} UDP ports are needed, but only {len(found)} of this process's block are free"
    return found


@functools.cache
def _reserve_block(pid: int) -> tuple[socket.socket, Iterator[int]]:
    """Return the abstract socket that reserves a block until the process exits, and the block's ports in a cycle."""
    reservation = socket.socket(socket.AF_UNIX)
    for index in range(len(BLOCKS)):
        first = BLOCKS[(pid + index) % len(BLOCKS)]
        with contextlib.suppress(OSError):
            reservation.bind(f"\0ha-test-ports-{first}")
            return reservation, itertools.cycle(range(first, first + BLOCKS.step))
    raise AssertionError(f"all {len(BLOCKS)} blocks of UDP ports are reserved: run fewer test processes at a time")


def _is_unused(port: int) -> bool:
    with contextlib.suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind(("127.0.0.1", port))
        return True
    return False
