# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests that the pengine's core sends to its I/O adapter, and their results."""

from __future__ import annotations

import msgspec

from ha.pe.msg import UnitRule


class Decide(msgspec.Struct, frozen=True):
    """Asks the adapter to run the scheduler on a CIB, and to save the input for replay. The result is `Decided`."""

    cib_xml: bytes
    now_s: int
    """The time for date rules and expiry, in Unix seconds."""
    generation: int = 0
    """The generation of this CIB in shared memory, which lets the adapter apply diffs. 0 if it came from elsewhere."""


class Decided(msgspec.Struct, frozen=True):
    """The result of one scheduler run: a transition graph, or the `error` that prevented one."""

    graph: str = ""
    error: str = ""
    saved_as: str = ""
    recheck_at_s: int = 0
    """The Unix time at which to run the scheduler again even if the CIB is unchanged. 0 means never."""
    took_ms: int = 0
    fencings: dict[str, str] = {}
    """The reason for each node that is to be fenced, by node name."""
    fault: str = ""
    """The traceback of an error in the incremental scheduler, after which the whole cluster was scheduled."""
    is_too_new: bool = False
    """The CIB was refused because a later release wrote it."""
    units: tuple[UnitRule, ...] = ()
