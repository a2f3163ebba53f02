# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out recoverymgrd.conf: kills a failed application's process, and runs its recovery script.

A script gets a clean environment, only the standard streams, its own session and only its user's privileges. It
outlives rmd, because an interrupted recovery is worse than an untracked one. It writes directly to recovery.log and not
to a pipe, because the application that it starts may keep the stream open forever.
"""

from __future__ import annotations

import os
import signal
import stat
import traceback
from collections.abc import Callable, Sequence
from functools import partial
from typing import NoReturn

from supervisor.options import decode_wait_status

from ha.apphbd.msg import ClientEvent
from ha.lib import proc, system_calls
from ha.lib.machine import Execute, Instant, Note
from ha.rmd.core.lifecycle import TimePassed
from ha.rmd.core.recoveries import EndScript, Key, KillProcess, ProcessEnded, Recoveries, RunScript, ScriptEnded
from ha.rmd.io import child, clock
from ha.rmd.io.log import Log
from ha.rmd.io.options import RootOptions
from ha.rmd.io.poller import Poller
from ha.rmd.model.recoverymgrd import Account, RecoveryAction

LOG = "recovery.log"
MAX_LOG_BYTES = 1024 * 1024
"""A log that is larger than this is truncated before the next script runs."""

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

EXIT_NOT_RUN = 127


class Script:
    """A running recovery script, as an entry in supervisor's table of child processes."""

    def __init__(self, pid: int, on_end: Callable[[str], None]) -> None:
        self._on_end = on_end
        self.pid = pid

    def finish(self, pid: int, status: int) -> None:
        """Report the script's exit. supervisor calls this after reaping the process."""
        self._on_end("" if status == 0 else decode_wait_status(status)[1])


class RecoveryRunner:
    """The I/O adapter of `ha.rmd.core.recoveries`."""

    def __init__(self, options: RootOptions, actions: Sequence[RecoveryAction], poller: Poller, log: Log) -> None:
        self._options = options
        self._poller = poller
        self._log = log
        self._core = Recoveries(actions)
        self._scripts: dict[Key, Script] = {}
        self._dying: dict[Key, int] = {}
        """The pidfds of killed processes that have not exited yet."""

    @property
    def due(self) -> Instant | None:
        """When `turn` must be called next. None while rmd is exiting or reloading, because no recovery starts then."""
        return self._core.due if self._options.accepts_starts else None

    def on_client_event(self, event: ClientEvent) -> None:
        self._step(event)

    def turn(self) -> None:
        if (due := self.due) is not None and clock.now() >= due:
            self._step(TimePassed())

    def _step(self, event: ClientEvent | ProcessEnded | ScriptEnded | TimePassed) -> None:
        for effect in self._core.step(event, clock.now()):
            match effect:
                case Note():
                    self._log.write(effect)
                case Execute(request=KillProcess() | RunScript() | EndScript() as request):
                    self._execute(request)
                case _:
                    raise AssertionError(effect)

    def _execute(self, request: KillProcess | RunScript | EndScript) -> None:
        match request:
            case _ if not self._options.accepts_starts:
                self._log.info(f"skipping {type(request).__name__} for {request.key[1]}: this node is stopping")
                if isinstance(request, RunScript):
                    self._step(ScriptEnded(request.key, "this node is stopping"))
            case KillProcess(key, pid, uid):
                self._kill(key, pid, uid)
            case RunScript(key, action, event):
                self._run(key, action, event)
            case EndScript(key):
                self._end(self._scripts[key])

    # The process that failed -----------------------------------------------------------------------------------------

    def _kill(self, key: Key, pid: int, uid: int) -> None:
        self._forget_dying(key)
        try:
            pidfd = system_calls.pidfd_open(pid)
        except ProcessLookupError:
            self._step(ProcessEnded(key))
            return
        uids = _uids_of(pid)
        if uid not in uids:
            os.close(pidfd)
            if uids:
                self._log.warn(f"not killing pid {pid}: it no longer belongs to uid {uid}")
            self._step(ProcessEnded(key))
            return
        self._dying[key] = pidfd
        self._poller.watch(pidfd, lambda: self._on_process_exit(key))
        try:
            system_calls.pidfd_send_signal(pidfd, signal.SIGKILL)
        except ProcessLookupError:
            return  # it has exited meanwhile, so its pidfd is readable

    def _on_process_exit(self, key: Key) -> None:
        self._forget_dying(key)
        self._step(ProcessEnded(key))

    def _forget_dying(self, key: Key) -> None:
        pidfd = self._dying.pop(key, None)
        if pidfd is not None:
            self._poller.unwatch(pidfd)
            os.close(pidfd)

    # The script ------------------------------------------------------------------------------------------------------

    def _run(self, key: Key, action: RecoveryAction, event: ClientEvent) -> None:
        self._forget_dying(key)
        failure = _why_not(action.stanza.script, action.account)
        pid = 0
        if not failure:
            try:
                pid = child.fork()
            except OSError as error:
                failure = f"cannot create a process: {error.strerror}"
        if failure:
            self._step(ScriptEnded(key, failure))
            return
        if pid == 0:
            self._become_script(action, event)
        script = Script(pid, partial(self._on_script_ended, key))
        self._scripts[key] = script
        self._options.pidhistory[pid] = script

    def _on_script_ended(self, key: Key, failure: str) -> None:
        del self._scripts[key]
        if failure:
            failure = f"{failure}: see {self._options.root.log_dir / LOG}"
        self._step(ScriptEnded(key, failure))

    @staticmethod
    def _end(script: Script) -> None:
        """Kill a script's process group. The script is not reaped yet, so its pid cannot have been reused."""
        try:
            os.killpg(script.pid, signal.SIGKILL)
        except ProcessLookupError:
            os.kill(script.pid, signal.SIGKILL)  # it has no session of its own yet

    def _become_script(self, action: RecoveryAction, event: ClientEvent) -> NoReturn:
        account, path = action.account, action.stanza.script
        argument = action.stanza.arguments[event.event]
        try:
            child.begin(executes=True)
            os.setsid()
            self._prepare_descriptors()
            os.umask(0o022)
            os.chdir("/")
            if os.geteuid() == 0:
                os.setgroups(account.groups)
                os.setgid(account.gid)
                os.setuid(account.uid)
            os.execve(path, [path] if argument is None else [path, argument], environment_of(account, event))
        except BaseException:
            os.write(2, f"{path} was not run:\n{traceback.format_exc()}".encode())
        finally:
            os._exit(EXIT_NOT_RUN)

    def _prepare_descriptors(self) -> None:
        null = os.open(os.devnull, os.O_RDWR)
        log = null
        try:
            log = os.open(self._options.root.log_dir / LOG, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o640)
            if os.fstat(log).st_size > MAX_LOG_BYTES:
                os.ftruncate(log, 0)
        except OSError:
            pass  # a full or read-only disk must not keep a script from running: its output is lost, its status not
        child.prepare_descriptors([null, log, log])


def environment_of(account: Account, event: ClientEvent) -> dict[str, str]:
    """Return the complete environment of a recovery script."""
    return {
        "PATH": PATH,
        "HOME": account.home,
        "LOGNAME": account.user,
        "USER": account.user,
        "SHELL": account.shell,
        "LANG": "C",
        "HA_APPLICATION": event.name,
        "HA_INSTANCE": event.instance,
        "HA_PID": str(event.pid),
        "HA_EVENT": f"APPHB_{event.event}",
        "HA_SILENT_MS": str(event.silent_ms),
    }


def _why_not(path: str, account: Account) -> str:
    """Return why the script must not be run, or "" if it may be. It must not be writable by other users."""
    try:
        found = os.stat(path)
    except OSError as error:
        return str(error.strerror)
    if not stat.S_ISREG(found.st_mode):
        return "it is not a regular file"
    if found.st_uid not in {0, account.uid}:
        return f"it belongs to uid {found.st_uid}, neither root nor {account.user}"
    if found.st_mode & stat.S_IWOTH or (found.st_mode & stat.S_IWGRP and found.st_gid != 0):
        return "it is writable by other users"
    return ""


def _uids_of(pid: int) -> set[int]:
    """Return the real, effective, saved and file system uids of a process; the set is empty if it has exited."""
    try:
        uids = proc.Process(pid).status().get("Uid", "")
    except proc.GONE:
        return set()
    return {int(number) for number in uids.split()}
