# SPDX-License-Identifier: GPL-2.0-or-later
"""Creates a NOTIFY_SOCKET for each external program, and remembers the deadlines that the program has announced.

apphbd reads the sockets. `ha.apphbd.io.notices` explains why each program has its own.
"""

from __future__ import annotations

import errno
import os
import pwd
import signal
import socket
import stat
from collections.abc import MutableMapping
from pathlib import Path

from ha.apphbd.io.ancestry import descends
from ha.apphbd.msg import ExpectProgram, Promised
from ha.lib.directives import ConfigError
from ha.rmd.model.notify import NotifySettings
from ha.root import Root

PLACE = "/run/ha-notify"
"""The folder of the sockets. It is outside the run directory, because every program's user must be able to reach it."""

MAX_PATH_BYTES = 107
"""The longest socket path: sun_path of unix(7) without its NUL."""


class NotifySocket:
    """The sd_notify socket and monitoring state of one run of an external program."""

    def __init__(self, root: Root, program: str, settings: NotifySettings, uid: int) -> None:
        """Create the socket, writable only by `uid`. Raises OSError with a message for the operator."""
        self._settings = settings
        self.path = _place(root) / program
        if len(os.fsencode(self.path)) > MAX_PATH_BYTES:
            raise OSError(errno.ENAMETOOLONG, f"the socket path {self.path} is too long: choose a shorter name")
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        try:
            self._bind(uid)
        except BaseException:
            self.socket.close()
            raise
        self._watchdog_ms = settings.watchdog_ms
        self._start_deadline_ms = settings.start_deadline_ms
        self._main_pid: int | None = None

    def _bind(self, uid: int) -> None:
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self.path.unlink(missing_ok=True)
        former = os.umask(0o177)
        try:
            self.socket.bind(str(self.path))
        finally:
            os.umask(former)
        if uid != os.geteuid():
            os.chown(self.path, uid, -1, follow_symlinks=False)

    def close(self) -> None:
        self.path.unlink(missing_ok=True)
        self.socket.close()

    def set_environment(self, environment: MutableMapping[str, str]) -> None:
        """In the fork, set NOTIFY_SOCKET and the watchdog variables in the program's environment."""
        environment["NOTIFY_SOCKET"] = str(self.path)
        if self._settings.watchdog_ms:
            environment["WATCHDOG_USEC"] = str(self._settings.watchdog_ms * 1000)
            environment["WATCHDOG_PID"] = str(os.getpid())

    # Announced deadlines ---------------------------------------------------------------------------------------------

    @property
    def owes_ready(self) -> bool:
        return self._start_deadline_ms > 0

    def expectation(self, program: str, pid: int) -> ExpectProgram:
        """Return the message that registers the program with apphbd, with the deadlines now in effect."""
        access = self._settings.access
        assert access != "none"
        return ExpectProgram(
            module=program,
            pid=pid,
            main_pid=self._main_pid or pid,
            access=access,
            start_deadline_ms=self._start_deadline_ms,
            watchdog_ms=self._watchdog_ms,
        )

    def became_ready(self) -> None:
        self._start_deadline_ms = 0

    def on_promised(self, promised: Promised) -> None:
        self._watchdog_ms = promised.watchdog_ms
        self._main_pid = promised.main_pid

    def on_stopping(self) -> None:
        self._start_deadline_ms = self._watchdog_ms = 0

    def kill(self, pid: int) -> None:
        """Kill the program's process group and the process that it named as MAINPID, so that it cannot run twice.

        Raises ProcessLookupError if the program has exited.
        """
        if self._main_pid is not None and self._main_pid != pid and descends(self._main_pid, pid):
            os.kill(self._main_pid, signal.SIGKILL)
        try:
            os.killpg(pid, signal.SIGKILL)
        except ProcessLookupError:
            os.kill(pid, signal.SIGKILL)  # it hung before it had made a group of its own


def _place(root: Root) -> Path:
    place = root.path(PLACE)
    try:
        place.mkdir(mode=0o711)
        place.chmod(0o711)  # whatever the umask was
    except FileExistsError:
        found = place.lstat()
        if not stat.S_ISDIR(found.st_mode) or found.st_uid != os.geteuid():
            raise OSError(errno.ENOTDIR, f"{place} is not a directory of rmd's user: remove it") from None
    return place


def owner_of(settings: NotifySettings, program: str, uid: int | None) -> int:
    """Return the uid that may send to a program's socket. `uid` is the stanza's user, or None. Raises ConfigError.

    If rmd is not root, this is always rmd's own uid. The name lookup can block, so call this while reading the
    configuration.
    """
    if os.geteuid() != 0:
        return os.geteuid()
    if not settings.user:
        return 0 if uid is None else uid
    try:
        return pwd.getpwnam(settings.user).pw_uid
    except KeyError:
        raise ConfigError(f"{program}: HA_NOTIFY_USER: unknown user {settings.user!r}") from None
