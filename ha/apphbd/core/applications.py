# SPDX-License-Identifier: GPL-2.0-or-later
"""Applications that register themselves with apphbd. Closing the connection without unregistering is a failure.

When apphbd restarts, all connections close through no fault of the applications. The new apphbd adopts them: until they
register again, only the exit of their process is a failure.

Names, defaults and answers are those of Heartbeat's apphbd, so that its clients run unchanged.
"""

from __future__ import annotations

import errno

from ha.apphbd.core.reporter import Reporter
from ha.apphbd.core.watched import Key, Watched
from ha.apphbd.model.registrations import AwaitEnd, KeepRegistrations, Registration
from ha.apphbd.msg import (
    AppAnswer,
    AppBeat,
    AppBoot,
    AppInterval,
    AppRequest,
    AppUnregister,
    AppWarn,
    Register,
    Subscribe,
)
from ha.lib.machine import Client, Execute, Message, Outbox

MAX_APPLICATIONS = 256
MAX_PER_USER = 64
"""The most applications of one user other than root, so that no user can take all slots."""
MAX_NAME_LENGTH = 255
FIRST_INTERVAL_MS = 600_000
"""An application's heartbeat deadline until it sets its own. Source: Heartbeat 3.0.6."""

ADOPTED = "apphbd has restarted: only the exit of this application is detected until it registers again"


class Applications:
    """Handles the requests of applications, and enters them in `clients`, apphbd's table of all clients."""

    def __init__(self, outbox: Outbox, clients: dict[Key, Watched], reporter: Reporter) -> None:
        self._outbox = outbox
        self._reporter = reporter
        self._clients = clients
        self._by_program: dict[Client, Watched] = {}
        self._adopted: dict[Key, Watched] = {}
        self.changed = False
        """The registrations have changed since they were last saved."""

    @staticmethod
    def handles(message: Message) -> bool:
        return isinstance(message, AppRequest | Subscribe)

    def on_request(self, program: Client, message: Message) -> None:
        client = self._by_program.get(program)
        match message:
            case Subscribe():
                self._outbox.reply(program, AppAnswer(error=self._reporter.subscribe(program)))
            case Register():
                self._outbox.reply(program, AppAnswer(error=self._register(program, message)))
            case AppBeat():
                if client is not None:
                    self._on_beat(client)
            case _ if client is None:
                self._outbox.reply(program, AppAnswer(error=errno.ESRCH))
            case AppInterval(interval_ms=interval_ms):
                self.changed = True
                client.interval_ms = client.deadline_ms = max(0, interval_ms)
                self._outbox.reply(program, AppAnswer(error=0))
                client.beat(self._outbox.now)
            case AppWarn(warntime_ms=warntime_ms):
                self.changed = True
                client.warntime_ms = max(0, warntime_ms)
                self._outbox.reply(program, AppAnswer(error=0))
                client.beat(self._outbox.now)
            case AppBoot(reset=reset):
                self.changed = True
                allowed = program.uid == 0
                client.reset = reset and allowed
                self._outbox.reply(program, AppAnswer(error=0 if allowed or not reset else errno.EPERM))
            case AppUnregister():
                self._forget(program, client)
                if client.reset:  # save before answering: a new apphbd would reset the node when the process exits
                    self.save()
                self._outbox.reply(program, AppAnswer(error=0))
                self._reporter.report(client, "HBUNREG", self._outbox.now - client.since)

    def on_disconnect(self, program: Client) -> None:
        """Handle a closed connection. If its application was still registered, report a failure (HUP)."""
        self._reporter.unsubscribe(program)
        client = self._by_program.get(program)
        if client is None:
            return
        self._forget(program, client)
        self._reporter.report(client, "HUP", self._outbox.now - client.since)

    def _on_beat(self, client: Watched) -> None:
        silent_ms = self._outbox.now - client.since
        if (event := client.beat(self._outbox.now)) is not None:
            self._reporter.report(client, event, silent_ms)

    def _register(self, program: Client, request: Register) -> int:
        """Register an application. Return 0, or the errno for its answer."""
        if program in self._by_program:
            return errno.EEXIST
        names = (request.name, request.instance)
        if not request.name or any(len(name) > MAX_NAME_LENGTH or not _printable(name) for name in names):
            return errno.EINVAL
        if (request.pid, request.uid, request.gid) != (program.pid, program.uid, program.gid):
            return errno.EINVAL
        same_user = sum(other.uid == program.uid for other in self._by_program)
        if len(self._by_program) >= MAX_APPLICATIONS or (program.uid and same_user >= MAX_PER_USER):
            self._outbox.log(
                "warning",
                f"cannot monitor {request.name} (pid {request.pid}): too many applications are registered",
            )
            return errno.ENOSPC
        module = f"{request.name}/{request.instance}"
        key = (module, program.pid)
        if key in self._adopted and self._adopted[key].registered == request:
            del self._adopted[key], self._clients[key]
        if key in self._clients:
            return errno.EEXIST
        self.changed = True
        client = Watched(module, program.pid, "well", self._outbox.now, deadline_ms=FIRST_INTERVAL_MS, expected=True)
        client.kind = "application"
        client.registered = request
        client.interval_ms = FIRST_INTERVAL_MS
        self._clients[key] = self._by_program[program] = client
        self._outbox.log("info", f"monitoring {client.label} of uid {program.uid}")
        return 0

    def _forget(self, program: Client, client: Watched) -> None:
        self.changed = True
        del self._by_program[program]
        self._clients.pop((client.module, client.pid), None)

    # Across a restart of apphbd --------------------------------------------------------------------------------------

    def adopt(self, registrations: tuple[Registration, ...]) -> None:
        """Monitor the applications that the previous apphbd has saved, for the exit of their processes."""
        for one in registrations[:MAX_APPLICATIONS]:
            key = (f"{one.name}/{one.instance}", one.pid)
            if key in self._clients:
                continue  # it has already registered again
            client = Watched(
                *key, "well", self._outbox.now, expected=True, reset=one.reset, kind="application", status=ADOPTED
            )
            client.registered = Register(name=one.name, instance=one.instance, pid=one.pid, uid=one.uid, gid=one.gid)
            client.interval_ms = one.interval_ms
            self._clients[key] = self._adopted[key] = client
            self._outbox.emit(Execute(f"life {one.pid} {key[0]}", AwaitEnd(one.pid, one.begun)))
        if registrations:
            self.changed = True
            self._outbox.log(
                "info",
                f"took over {len(registrations)} applications from the previous apphbd; monitoring them for exit",
            )

    def on_process_ended(self, operation: str) -> None:
        """Report the exit of an adopted application as a failure, unless it has registered again meanwhile."""
        _, pid, module = operation.split(" ", 2)
        client = self._adopted.pop((module, int(pid)), None)
        if client is None:
            return
        self.changed = True
        del self._clients[module, int(pid)]
        self._reporter.report(client, "HUP", self._outbox.now - client.since)

    def save(self) -> None:
        """Save all registrations for the next apphbd."""
        self.changed = False
        clients = [*self._by_program.values(), *self._adopted.values()]
        self._outbox.emit(Execute("keep", KeepRegistrations(tuple(_registration(client) for client in clients))))


def _registration(client: Watched) -> Registration:
    who = client.registered
    assert who is not None, client
    return Registration(
        name=who.name, instance=who.instance, pid=who.pid, uid=who.uid, gid=who.gid,
        interval_ms=client.interval_ms, warntime_ms=client.warntime_ms, reset=client.reset,
    )  # fmt: skip


def _printable(name: str) -> bool:
    return name.isprintable()
