# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests that rmd's lifecycle core puts into `Execute` effects. `ha.rmd.io.lifecycle` carries them out."""

from __future__ import annotations

from msgspec import Struct


class RecordStopRequest(Struct, frozen=True):
    """Record that the node is stopping, so that a new rmd continues the stop if this one dies."""


class ReleaseWatchdogLease(Struct, frozen=True):
    """Feed the watchdog unconditionally again, because no resource is active."""


class EndWorkers(Struct, frozen=True):
    """Stop all workers in reverse start order, then exit."""


class ResetMachine(Struct, frozen=True):
    """Kill all workers and reset the machine as rmd.cf says. With `panics`, it reboots if that names no method."""

    reason: str
    panics: bool = False


class StartCheck(Struct, frozen=True):
    """Start `rmd --check` with the installed code, and report its result as `CheckFinished`."""


class KillCheck(Struct, frozen=True):
    """Kill the configuration check, which has timed out."""


class ExecuteNewImage(Struct, frozen=True):
    """Leave the loop and re-execute rmd, while the workers keep running."""
