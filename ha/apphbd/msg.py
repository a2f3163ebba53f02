# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's messages: heartbeats of workers and applications, its link to rmd, and the events that it reports."""

from __future__ import annotations

from typing import Literal, TypeAlias

import ha.lib.machine

BEATS_VARIABLE = "HA_BEATS"
"""The environment variable with the descriptor on which a worker sends Beat and Goodbye, and apphbd receives them.

rmd creates this socket pair, so no other process can flood it. Other programs connect to the stream socket `apphbd`.
"""

PULSE_VARIABLE = "HA_PULSE"
"""The environment variable with the descriptor of a worker's heartbeat page (`ha.apphbd.io.pulse`)."""


LEASE_MS = 3_000
"""The longest validity of one renewal of the watchdog lease.

It outlasts the restart of a hung crmd, which is killed after 1000 ms and learns its quorum within another 500 ms.
"""


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"apphbd.{name}"):
    """Base of apphbd's messages."""


class Beat(Message, frozen=True, kw_only=True):
    """A heartbeat: the worker's loop has completed a turn. The first one of a process registers it.

    Later heartbeats are usually written to shared memory, and apphbd converts them to this message
    (`ha.apphbd.io.pulse`).
    """

    module: str
    pid: int
    interval_ms: int
    warntime_ms: int
    deadline_ms: int
    """After this time without a heartbeat the worker is hung; after `warntime_ms` it is late."""
    at_ms: int = 0
    """The Instant at which it was sent, because heartbeats are read in batches. 0 means the time of reading."""


class Goodbye(Message, frozen=True, kw_only=True):
    """From a worker that is exiting on purpose: stop monitoring it."""

    module: str
    pid: int


class ClientEvent(Message, frozen=True, kw_only=True):
    """To rmd and subscribers: the state of a monitored client has changed.

    The event names are Heartbeat's: HBWARN (late), NOHB (hung), HBAGAIN (resumed), HUP (connection lost) and HBUNREG
    (unregistered). HBREG is an extension: the client's first heartbeat, which makes a worker ready.
    """

    event: Literal["HBREG", "HBWARN", "NOHB", "HBAGAIN", "HUP", "HBUNREG"]
    module: str
    pid: int
    silent_ms: int
    deadline_ms: int = 0
    """The client's heartbeat deadline; 0 before its first heartbeat."""
    reset: bool = False
    """The node must be reset: the event is a failure (NOHB or HUP), and the client had requested a reset for that case.
    """
    name: str = ""
    """The name under which an application registered, like `instance`, `uid` and `gid`. Empty for other clients."""
    instance: str = ""
    uid: int = -1
    gid: int = -1


class GetClients(Message, frozen=True, kw_only=True):
    """Requests the list of monitored clients. apphbd answers with Clients."""


class ClientLine(ha.lib.machine.Message, frozen=True, kw_only=True, tag="apphbd.ClientLine"):
    module: str
    pid: int
    interval_ms: int
    deadline_ms: int
    silent_ms: int
    state: Literal["starting", "well", "late", "hung"]
    kind: Literal["worker", "application", "program"] = "worker"
    """A worker of rmd, an application that registered itself, or an external program of a stanza."""
    status: str = ""
    """The text of a program's last STATUS= notification."""


class Clients(Message, frozen=True, kw_only=True):
    clients: list[ClientLine]


class Expect(Message, frozen=True, kw_only=True):
    """From rmd: a process was started, and must send its first Beat within `deadline_ms` (0: it sends none).

    rmd repeats this for all processes when apphbd restarts.
    """

    module: str
    pid: int
    deadline_ms: int
    program: bool = False
    """The process is an external program without a NOTIFY_SOCKET."""


class Gone(Message, frozen=True, kw_only=True):
    """From rmd: this process has exited. Its heartbeats that are still in flight must be ignored."""

    module: str
    pid: int


# Programs of stanzas, by the notify protocol (ha.apphbd.model.notices) ------------------------------------------------


class ExpectProgram(Message, frozen=True, kw_only=True):
    """From rmd: an external program was started as `pid`. The descriptor of its NOTIFY_SOCKET is attached.

    rmd repeats this for all programs when apphbd restarts.
    """

    module: str
    pid: int
    main_pid: int
    """The program's main process: `pid`, unless it has sent MAINPID."""
    access: Literal["main", "all"]
    """Who may send notifications: only the main process, or all descendants of `pid`."""
    start_deadline_ms: int
    """The deadline for READY=1 or the first WATCHDOG=1; 0 if there is none, or if it was already met."""
    watchdog_ms: int
    """The deadline for each further WATCHDOG=1; 0 if there is none."""


class Notice(Message, frozen=True, kw_only=True):
    """One parsed sd_notify datagram of the program that rmd started as `pid`. None means that a field was absent.

    apphbd's loop creates this for the core. It is never sent between processes.
    """

    module: str
    pid: int
    ready: bool = False
    watchdog: str = ""
    """The value of WATCHDOG: "1" is a heartbeat, and "trigger" reports that the program is hung."""
    stopping: bool = False
    status: str | None = None
    watchdog_ms: int | None = None
    main_pid: int | None = None


class Promised(Message, frozen=True, kw_only=True):
    """To rmd: a program has changed its main pid or watchdog interval. rmd includes both in the next ExpectProgram."""

    module: str
    pid: int
    main_pid: int
    watchdog_ms: int


class Watchdog(Message, frozen=True, kw_only=True):
    """To rmd: apphbd is feeding a watchdog that resets the node `timeout_ms` after it was last fed."""

    timeout_ms: int
    stops_on_close: bool = False
    """Killing apphbd would stop the watchdog, so peers must not rely on it."""


class Lease(Message, frozen=True, kw_only=True):
    """From rmd: the watchdog may be fed until the Instant `until`. None means that it is fed without a lease.

    rmd repeats this when apphbd restarts.
    """

    until: int | None


class LeaseLapsed(Message, frozen=True, kw_only=True):
    """To rmd: the lease expired `late_ms` ago, and the watchdog has failed to reset the node."""

    late_ms: int


class ShuttingDown(Message, frozen=True, kw_only=True):
    """From rmd: the node is shutting down cleanly, so apphbd must not replace rmd when it exits."""


# Applications: over the stream socket `apphbd`, or by the classic protocol (ha.apphbd.model.applications) ------------


class Register(Message, frozen=True, kw_only=True):
    """An application's first request: monitor it. `pid`, `uid` and `gid` must match the connection's credentials.

    The AppAnswer is 0, EEXIST if this connection is already registered, EINVAL for an invalid name or identity, or
    ENOSPC if too many applications are registered.
    """

    name: str
    instance: str
    pid: int
    uid: int
    gid: int


class AppBeat(Message, frozen=True, kw_only=True):
    """An application's heartbeat. This is the only request that gets no AppAnswer."""


class AppInterval(Message, frozen=True, kw_only=True):
    """Sets the time without a heartbeat after which the application has failed (APPHB_NOHB); 0 means never."""

    interval_ms: int


class AppWarn(Message, frozen=True, kw_only=True):
    """Sets the time without a heartbeat after which the application is late; 0 means never."""

    warntime_ms: int


class AppBoot(Message, frozen=True, kw_only=True):
    """Sets whether the node is reset when this application fails or disconnects. Users other than root get EPERM."""

    reset: bool


class AppUnregister(Message, frozen=True, kw_only=True):
    """Ends the monitoring of the application without a failure."""


class AppAnswer(Message, frozen=True, kw_only=True):
    """The answer to an application's request: 0 or an errno, such as ESRCH if it has not registered."""

    error: int


AppRequest: TypeAlias = Register | AppBeat | AppInterval | AppWarn | AppBoot | AppUnregister


class Subscribe(Message, frozen=True, kw_only=True):
    """Requests that every later ClientEvent is sent to this connection."""
