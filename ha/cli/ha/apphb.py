# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha apphb`: the processes that apphbd monitors on this node, and monitoring for shell scripts."""

from __future__ import annotations

import errno
import json
import os
import subprocess
from collections.abc import Callable
from functools import partial
from typing import Any, NoReturn

import click
import msgspec

from ha.apphbd.client import Application, Refused
from ha.apphbd.model.applications import MAX_MS
from ha.apphbd.msg import ClientEvent, ClientLine, Clients, GetClients, Subscribe
from ha.apphbd.relay import LAST_LINE, Outcome, Relay
from ha.cli.ha.conventions import ROOT_HELP, examples
from ha.cli.render import json_answer, terminal
from ha.client.exit_codes import Exit
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.lib import system_calls
from ha.lib.machine import Message
from ha.rmd.io.child import bind_to_parent
from ha.root import Root, RootError

ASK_TIMEOUT_MS = 5_000
EVENT_WAIT_MS = 3_600_000

BEATS_DESCRIPTOR = 3
"""The descriptor to which the command of `run` writes its beats. A POSIX shell can only redirect those below 10."""

REFUSALS = {
    errno.EPERM: ("only root may ask for --boot", Exit.NO_PRIVILEGE),
    errno.EINVAL: ("invalid name or instance: expected 1 to 255 printable bytes", Exit.INVALID_PARAMETER),
    errno.ENOSPC: ("too many applications are watched", Exit.UNAVAILABLE),
}

MEANINGS = {
    "HBREG": "is ready",
    "HBWARN": "is late",
    "NOHB": "is silent: it hangs",
    "HBAGAIN": "beats again",
    "HUP": "disconnected without unregistering",
    "HBUNREG": "ended its watch",
}

root_option = click.option("--root", "prefix", help=ROOT_HELP)
output_option = click.option("--output-as", type=click.Choice(["text", "json"]), default="text", show_default=True)


@click.group()
def apphb() -> None:
    """Monitor processes by their heartbeats: workers, applications, and programs that use NOTIFY_SOCKET."""


@apphb.command(epilog=examples("ha apphb status"))
@root_option
@output_option
def status(prefix: str | None, output_as: str) -> None:
    """Show every client of apphbd: its state, its last beat, and how long it may be silent.

    Exits with 1 if a client is late or hung.
    """
    with _connect(prefix) as apphbd:
        answer = _ask(apphbd, GetClients())
    if not isinstance(answer, Clients):
        _fail(f"apphbd answered {type(answer).__name__}: is it another version?", Exit.NOT_CONNECTED)
    lines = sorted(answer.clients, key=lambda line: (line.module, line.pid))
    if output_as == "json":
        json_answer.set_document(json.dumps(msgspec.to_builtins(lines), indent=2))
    else:
        click.echo(f"{'client':<24}{'pid':>8}  {'state':<9}{'last beat':>12}{'may be silent':>15}")
        for line in lines:
            click.echo(_row(line))
    if any(line.state in {"late", "hung"} for line in lines):
        raise SystemExit(Exit.ERROR)


@apphb.command(epilog=examples("ha apphb watch --output-as json"))
@root_option
@output_option
def watch(prefix: str | None, output_as: str) -> None:
    """Print the clients' events as they happen, until interrupted."""
    json_answer.begin_stream()
    with _connect(prefix) as apphbd:
        _ask(apphbd, Subscribe())
        while True:
            try:
                message = apphbd.receive(EVENT_WAIT_MS)
            except TimedOut:
                continue
            except NotConnected as error:
                _fail(str(error), Exit.NOT_CONNECTED, error.remedy)
            if isinstance(message, ClientEvent):
                json_answer.write_line(_event(message, output_as))


def registration_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the argument and options that describe an apphbd client, which the command passes on to `_register`."""
    time_ms = click.IntRange(1, MAX_MS)
    for add in reversed((
        click.argument("name"),
        click.option("--instance", default="default", show_default=True, help="Distinguishes clients of one name."),
        click.option("--interval-ms", type=time_ms, metavar="MS", required=True, help="The silence that is a failure."),
        click.option("--warn-ms", type=time_ms, metavar="MS", help="The silence that counts as late."),
        click.option("--boot", is_flag=True, help="A failure resets this machine (root only)."),
        root_option,
    )):  # fmt: skip
        command = add(command)
    return command


@apphb.command()
@registration_options
def beat(**registration: Any) -> None:
    """Monitor a script as NAME: each line on standard input is a beat, and the line "end" ends the watch.

    \b
    { for file in *; do copy "$file" >&2 || exit; echo; done; echo end; } |
    ha apphb beat backup --interval-ms 60000

    Input that ends without that line is a failure, as silence is: the script has crashed. SIGTERM and SIGINT end the
    watch cleanly. A recovery kills this process and not the script; to have the script killed, use "ha apphb run".

    Exit status 0 after a clean end, 1 when the input ended without one, 2 for an invalid name or time, 4 for
    --boot without root, 69 when too many are watched, 102 without apphbd.
    """
    relay = Relay(0, _warn)
    application = _register(**registration)
    if relay.follow(application) is Outcome.INPUT_ENDED:
        _fail(f'the input ended without the line "{LAST_LINE.decode()}": a failure for apphbd', Exit.ERROR)
    if not _unregister(application):
        raise SystemExit(Exit.NOT_CONNECTED)


@apphb.command()
@registration_options
@click.argument("command", nargs=-1, required=True)
def run(command: tuple[str, ...], **registration: Any) -> None:
    """Run COMMAND and monitor it as NAME: each line that it writes to descriptor 3 is a beat (echo >&3).

    \b
    ha apphb run backup --interval-ms 60000 -- backup.sh /srv

    Any exit status other than 0 is a failure, as silence is. SIGTERM and SIGINT are passed on, and no end after
    them is a failure. COMMAND is killed when this process is, for example by a recovery.

    The exit status is that of COMMAND, 128 + N after signal N. When it was not started: 2 for an invalid name or
    time, 4 for --boot without root, 5 when it cannot be executed, 69 when too many are watched, 102 without
    apphbd.
    """
    read_end, write_end = os.pipe()
    relay = Relay(read_end, _warn)
    application = _register(**registration)
    try:
        script = _start(command, write_end)
    except OSError as error:
        _unregister(application)  # a typing error must not reset the machine
        _fail(f"{command[0]}: {error.strerror}", Exit.NOT_INSTALLED)
    pidfd = system_calls.pidfd_open(script.pid)
    while (outcome := relay.follow(application, pidfd)) is not Outcome.PROCESS_ENDED:
        if outcome is Outcome.STOPPED:
            os.kill(script.pid, relay.stop_signal)  # not reaped yet, so its pid cannot have been reused
    ended = script.wait()
    if ended == 0 or relay.stop_signal:
        _unregister(application)
    raise SystemExit(ended if ended >= 0 else 128 - ended)


def _register(
    *, name: str, instance: str, interval_ms: int, warn_ms: int | None, boot: bool, prefix: str | None
) -> Application:
    if warn_ms is not None and warn_ms >= interval_ms:
        _fail("--warn-ms must be less than --interval-ms", Exit.INVALID_PARAMETER)
    try:
        return Application.register(
            Root.choose(prefix), name, instance, interval_ms=interval_ms, warntime_ms=warn_ms or 0, reset=boot
        )
    except Refused as refusal:
        _fail(*REFUSALS.get(refusal.error, (str(refusal), Exit.UNAVAILABLE)))
    except NotConnected as error:
        _fail(str(error), Exit.NOT_CONNECTED, error.remedy)


def _unregister(application: Application) -> bool:
    try:
        application.unregister()
    except (NotConnected, Refused) as error:
        _warn(f"cannot unregister from apphbd: {error}")
        return False
    return True


def _start(command: tuple[str, ...], write_end: int) -> subprocess.Popen[bytes]:
    """Start the command with the caller's descriptors, and the pipe end `write_end` as descriptor 3. Raises OSError."""

    def prepare(parent: int) -> None:
        os.dup2(write_end, BEATS_DESCRIPTOR)
        os.set_inheritable(BEATS_DESCRIPTOR, True)  # dup2 does nothing if it had that number already
        bind_to_parent(parent)

    return subprocess.Popen(command, close_fds=False, preexec_fn=partial(prepare, os.getpid()))  # noqa: PLW1509 (no threads)


def _event(event: ClientEvent, output_as: str) -> str:
    if output_as == "json":
        return json.dumps(msgspec.to_builtins(event))
    return f"{event.module} (pid {event.pid}) {MEANINGS[event.event]}, {event.silent_ms} ms after its last beat"


def _row(line: ClientLine) -> str:
    limit = f"{line.deadline_ms} ms" if line.deadline_ms else "for ever"
    status_text = f"  {line.status}" if line.status else ""
    return f"{line.module:<24}{line.pid:>8}  {line.state:<9}{f'{line.silent_ms} ms':>12}{limit:>15}{status_text}"


def _connect(prefix: str | None) -> Connection:
    try:
        return Connection.open(Root.choose(prefix), "apphbd", program="ha")
    except (NotConnected, RootError) as error:
        _fail(str(error), Exit.NOT_CONNECTED, error.remedy)


def _ask(apphbd: Connection, request: Message) -> Message:
    try:
        return apphbd.ask(request, ASK_TIMEOUT_MS)
    except TimedOut as error:
        _fail(str(error), Exit.TIMEOUT)
    except NotConnected as error:
        _fail(str(error), Exit.NOT_CONNECTED, error.remedy)


def _warn(text: str) -> None:
    json_answer.add_warning(text)
    click.echo(f"ha apphb: {text}", err=True)


def _fail(text: str, status: int, remedy: str = "") -> NoReturn:
    raise SystemExit(terminal.error("ha apphb", text, status, remedy))
