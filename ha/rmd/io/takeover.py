# SPDX-License-Identifier: GPL-2.0-or-later
"""Takeover: the apphbd process turns itself into the new rmd, using the image that it inherited from the old one.

That image has all code loaded. So the node sends heartbeats again some hundred milliseconds earlier than after an exec,
and on a busy machine more than a deadtime earlier. A fresh interpreter is used only if several rmds in a row have died
early, or after many takeovers.
"""

from __future__ import annotations

import faulthandler
import gc
import os
import signal
import sys
import traceback
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn, TypeAlias

from supervisor import events
from supervisor.medusa import asyncore_25 as asyncore

import ha
from ha.apphbd.io.rmd import CHANNEL_VARIABLE, SHORT_LIVES_VARIABLE, Takeover
from ha.apphbd.msg import BEATS_VARIABLE
from ha.rmd.io.evidence import SIGNAL as STACKS_SIGNAL
from ha.root import Root

RmdMain: TypeAlias = Callable[[Sequence[str]], int]
"""The entry point of the `rmd` command: takes its arguments and returns its exit status."""

GENERATIONS_VARIABLE = "HA_RMD_GENERATIONS"
"""The environment variable that counts the takeovers since this image was loaded."""

EXIT_FAILED = 70
"""sysexits.h, EX_SOFTWARE."""

MAX_GENERATIONS = 100
"""After this many takeovers a fresh interpreter is started, because each one leaves stack frames and objects behind."""
FRAMES_LEFT = 25
"""The most stack frames that one takeover leaves behind."""

MAX_SHORT_LIVES_OF_IMAGE = 3
"""If more rmds than this die early in a row, the image may be damaged, and a fresh interpreter is started."""

_LEGACY: list[object] = []
"""Keeps the old rmd's and apphbd's objects alive. Collecting a socket would close a descriptor number that is reused.
"""


def take_over(root: Root, call: Takeover, rmd_main: RmdMain) -> NoReturn:
    """Run rmd in this process, and exit when it ends.

    An error is printed to standard error, which is rmd's log by then. The watchdog or the init system recovers the
    node.
    """
    status = EXIT_FAILED
    try:
        status = _become_rmd(root, call, rmd_main)
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(status)


def _become_rmd(root: Root, call: Takeover, rmd_main: RmdMain) -> int:
    """Run rmd's main function in this process, and return its exit status.

    The process keeps apphbd's real-time priority until it has started the workers, because the node is silent until
    then. Its children do not inherit that priority (SCHED_RESET_ON_FORK).
    """
    # The pid file names this process before it has handlers: a stop request must wait for them, not kill it.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM, signal.SIGHUP])
    for variable in (CHANNEL_VARIABLE, BEATS_VARIABLE):
        os.environ.pop(variable, None)
    os.environ[SHORT_LIVES_VARIABLE] = str(call.short_lives)
    _redirect_output_to_log(root)
    os.chdir("/")
    signal.set_wakeup_fd(-1)
    arguments = ["--foreground", "--takeover", call.reason, *(["--root", root.prefix] if root.prefix else [])]
    generations = int(os.environ.get(GENERATIONS_VARIABLE, "0")) + 1
    if call.short_lives > MAX_SHORT_LIVES_OF_IMAGE or generations > MAX_GENERATIONS:
        os.environ.pop(GENERATIONS_VARIABLE, None)
        _execute(arguments)
    os.environ[GENERATIONS_VARIABLE] = str(generations)
    _reset_process_state(call)
    return rmd_main(arguments)


def _redirect_output_to_log(root: Root) -> None:
    """Redirect standard output and error to rmd.log, or to /dev/null if that fails. Their pipes led to the dead rmd."""
    os.dup2(os.open(os.devnull, os.O_RDWR), 0)
    try:
        log = os.open(root.log_dir / "rmd.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o640)
    except OSError:
        log = 0
    os.dup2(log, 1)
    os.dup2(log, 2)


def _reset_process_state(call: Takeover) -> None:
    """Reset the process as an exec would: default signal handlers, only descriptors 0 to 2, and no callbacks."""
    _LEGACY.append((call, dict(asyncore.socket_map), list(events.callbacks)))
    sys.setrecursionlimit(sys.getrecursionlimit() + FRAMES_LEFT)
    gc.freeze()
    gc.enable()
    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGCHLD, signal.SIGUSR1, signal.SIGUSR2, signal.SIGPIPE):
        signal.signal(number, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    faulthandler.unregister(STACKS_SIGNAL)
    os.closerange(3, os.sysconf("SC_OPEN_MAX"))
    asyncore.socket_map.clear()
    events.clear()


def _execute(arguments: list[str]) -> NoReturn:
    os.environ["PYTHONPATH"] = os.pathsep.join(package_path())
    os.execv(sys.executable, [sys.executable, "-m", "ha.rmd", *arguments])


def package_path() -> list[str]:
    """Return the PYTHONPATH entries with which a fresh interpreter finds this package, even in a source checkout.

    Symbolic links are not resolved, because they may point to a newer release by now.
    """
    own = str(Path(ha.__file__).absolute().parents[1])
    inherited = [entry for entry in os.environ.get("PYTHONPATH", "").split(os.pathsep) if entry]
    return inherited if own in inherited else [own, *inherited]
