# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports the events of clients to rmd and to subscribers.

An application can request a reset of the node in case it fails. Such a failure is saved before it is reported. If
apphbd restarts, it does not feed the watchdog either, and reports the failure again, because the previous rmd may never
have read it.
"""

from __future__ import annotations

import errno

from ha.apphbd.core.watched import EventName, Watched
from ha.apphbd.model import KeepFailure
from ha.apphbd.msg import ClientEvent
from ha.lib.log_events import NodeResetting
from ha.lib.machine import Client, Execute, Local, Outbox

RMD = Local("rmd")

MAX_SUBSCRIBERS = 16


class Reporter:
    """Sends ClientEvents. `rmd_pid` is None if apphbd runs without rmd."""

    def __init__(self, outbox: Outbox, rmd_pid: int | None, failure: ClientEvent | None) -> None:
        self._outbox = outbox
        self._rmd_pid = rmd_pid
        self._subscribers: list[Client] = []
        self.failure = failure
        """The first failure for which the node must be reset."""

    def subscribe(self, program: Client) -> int:
        """Add a subscriber. Return 0, or ENOSPC if there are too many."""
        if program not in self._subscribers:
            if len(self._subscribers) >= MAX_SUBSCRIBERS:
                return errno.ENOSPC
            self._subscribers.append(program)
        return 0

    def unsubscribe(self, program: Client) -> None:
        if program in self._subscribers:
            self._subscribers.remove(program)

    def repeat_saved_failure(self) -> None:
        """At startup, report the failure that a previous apphbd has saved, if there is one."""
        if self.failure is not None:
            label = f"{self.failure.module} (pid {self.failure.pid})"
            self._outbox.log("critical", f"{label} failed before apphbd restarted; this node must still be reset")
            if self._rmd_pid is not None:
                self._outbox.send(RMD, self.failure)

    def report(self, client: Watched, event: EventName, silent_ms: int) -> None:
        """Send an event of `client` to all subscribers, and to rmd unless it is about rmd itself."""
        reset = client.reset and event in {"NOHB", "HUP"}
        who = client.registered
        message = ClientEvent(
            event=event,
            module=client.module,
            pid=client.pid,
            silent_ms=silent_ms,
            deadline_ms=client.deadline_ms,
            reset=reset,
            name=who.name if who else "",
            instance=who.instance if who else "",
            uid=who.uid if who else -1,
            gid=who.gid if who else -1,
        )
        if reset and self.failure is None:
            self.failure = message
            self._outbox.emit(Execute("keep-failure", KeepFailure(message)))
        if self._rmd_pid is not None and (client.module, client.pid) != ("rmd", self._rmd_pid):
            self._outbox.send(RMD, message)
        if reset:
            text = f"{client.label} has failed; resetting this node, as it requested for that case"
            self._outbox.log("critical", text, NodeResetting())
        for subscriber in self._subscribers:
            self._outbox.reply(subscriber, message)
