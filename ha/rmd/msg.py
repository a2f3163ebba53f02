# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages on rmd.sock, between rmd and crmd, lrmd or command-line tools."""

from __future__ import annotations

from typing import Literal

import ha.lib.machine

PAIR_VARIABLE = "HA_PAIR"
"""The environment variable that identifies one start of the node. Takeovers and reloads of rmd keep its value."""
FRESH_START_VARIABLE = "HA_FRESH_START"
"""The variable that is "yes" for heartbeat while the node starts, unlike after a crash, a takeover or a reload."""


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"rmd.{name}"):
    """Base of rmd's messages."""


class StartWorker(Message, frozen=True, kw_only=True):
    """From crmd when it becomes DC: start `pengine` or `tengine`. From lrmd: start `connectd`. Idempotent."""

    worker: str


class StopWorker(Message, frozen=True, kw_only=True):
    """From crmd when it loses the DC role: stop `pengine` or `tengine`. Idempotent."""

    worker: str


class GetWorkers(Message, frozen=True, kw_only=True):
    """Requests the state of all workers. rmd answers with Workers."""


class WorkerLine(ha.lib.machine.Message, frozen=True, kw_only=True, tag="rmd.WorkerLine"):
    worker: str
    pid: int
    state: str
    restarts: int
    ready_ms: int
    on_demand: bool = False
    """rmd starts the worker when it is needed, so it is healthy without running."""


class Progress(ha.lib.machine.Message, frozen=True, kw_only=True, tag="rmd.Progress"):
    """How far rmd has got with its start and with reloads."""

    is_ready: bool
    """The start of the workers is complete."""
    missing: tuple[str, ...] = ()
    """The workers and programs that had failed to start by then."""
    failure: str = ""
    """The failure that makes the node leave the cluster."""
    is_reloading: bool = False
    refused_reloads: int = 0
    refusal: str = ""
    """Why the latest of these reloads was refused."""


class Workers(Message, frozen=True, kw_only=True):
    workers: list[WorkerLine]
    progress: Progress | None = None
    """Releases 0.1.0 and 0.2.0 do not send it."""


class WatchdogArmed(Message, frozen=True, kw_only=True):
    """To crmd, when it connects and on each change: apphbd is feeding a watchdog on this node."""

    timeout_ms: int
    """The watchdog resets the node this long after it was last fed."""
    leased: bool = False
    """A lease is already in effect, from an earlier crmd."""
    stops_on_close: bool = False
    """Killing apphbd would stop the watchdog, so peers must not rely on it."""


class LeaseKept(Message, frozen=True, kw_only=True):
    """To crmd, in answer to RenewLease: the lease is in effect, and is saved so that it survives a restart of rmd."""


class RenewLease(Message, frozen=True, kw_only=True):
    """From crmd: the watchdog may be fed until the Instant `until`, because the node has quorum or runs no resources.

    After the first such message, the watchdog is fed only while the lease is valid.
    """

    until: int


class ReleaseLease(Message, frozen=True, kw_only=True):
    """From crmd: feed the watchdog without a lease again, because no resource is active or no peer relies on it."""


class LeaveCluster(Message, frozen=True, kw_only=True):
    """To crmd, for a clean shutdown: stop the resources, leave the cluster, then answer with LeftCluster."""


class LeftCluster(Message, frozen=True, kw_only=True):
    """From crmd: it has left the cluster."""

    nothing_runs: bool = True
    """True if no resource is active here, so that the workers may exit. False if crmd could not ensure that."""


class StopResources(Message, frozen=True, kw_only=True):
    """To lrmd, when crmd cannot do it: stop every resource that may be active, then answer with ResourcesStopped.

    lrmd accepts no further operations afterwards. Idempotent.
    """


class ResourcesStopped(Message, frozen=True, kw_only=True):
    """From lrmd: it has finished StopResources. The `failed` resources may still be active: their stop failed or timed
    out.
    """

    failed: list[str] = []


class ResetNode(Message, frozen=True, kw_only=True):
    """From a worker that cannot continue safely: reset this machine as rmd.cf says. There is no answer."""

    reason: str
    how: Literal["watchdog", "sysrq", "reboot"] = "watchdog"
    panics: bool = False
    """The cluster's configuration demands the reset, so the machine reboots also if rmd.cf names no method."""
