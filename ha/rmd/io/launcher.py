# SPDX-License-Identifier: GPL-2.0-or-later
"""Turns a fork of rmd into a worker: gives it its descriptors, environment and user, and calls its main function."""

from __future__ import annotations

import os
import traceback
from collections.abc import Callable
from typing import NoReturn

from supervisor.process import Subprocess

from ha.apphbd.io.rmd import CHANNEL_VARIABLE, STALL_TIMEOUT_VARIABLE
from ha.apphbd.msg import BEATS_VARIABLE, PULSE_VARIABLE
from ha.ipc.links import GATEWAYD
from ha.rmd.io import child, evidence
from ha.rmd.io.first_forks import FirstForks
from ha.rmd.io.gateway import LISTENERS_VARIABLE, PacemakerSockets
from ha.rmd.io.pair import BeatLine, Channel
from ha.rmd.io.systemd import VARIABLES as SYSTEMD_VARIABLES
from ha.rmd.io.takeover import RmdMain
from ha.rmd.model import APPHBD, HEARTBEAT
from ha.rmd.msg import FRESH_START_VARIABLE
from ha.root import Root


class Launcher:
    """Holds what all workers of one rmd inherit."""

    def __init__(
        self,
        root: Root,
        node: str,
        channel: Channel,
        rmd_main: RmdMain,
        pacemaker_sockets: PacemakerSockets,
        stall_timeout_ms: int,
    ) -> None:
        self.root = root
        self.rmd_pid = os.getpid()
        self.channel = channel
        self.first_forks = FirstForks()
        self.is_fresh_start = False
        """This rmd has started the node, and replaces no other."""
        self._node = node
        self._beat_line = BeatLine()
        self._rmd_main = rmd_main
        self._pacemaker_sockets = pacemaker_sockets
        self._stall_timeout_ms = stall_timeout_ms

    def prepare_for_apphbd(self) -> None:
        """Before a new apphbd is forked, open a new channel and discard the heartbeats sent to the previous one."""
        self.channel.open()
        self._beat_line.drain()

    def inherited_descriptors(self, worker: str, pulse: int | None) -> list[int]:
        """Return the heartbeat socket of a worker, apphbd's channel or the worker's `pulse` page, and listeners."""
        own = self.channel.theirs if worker == APPHBD else pulse
        return [self._beat_line.end_of(worker), *([] if own is None else [own]), *self._listeners_of(worker)]

    def _listeners_of(self, worker: str) -> list[int]:
        return self._pacemaker_sockets.descriptors if worker == GATEWAYD else []

    def become(self, process: Subprocess, main: Callable[[Root], int], rtprio: int, descriptors: list[int]) -> NoReturn:
        """In the fork, set up the process and run `main`.

        The fork may be older than this start (`first_forks`), so all that rmd prepares for a start is in `descriptors`.
        """
        config = process.config
        try:
            if rtprio:
                child.take_priority(rtprio)
            os.setpgid(0, 0)
            child.prepare_descriptors(descriptors)
            self._set_environment(process)
            os.environ[BEATS_VARIABLE] = str(child.FIRST_HANDED)
            first_listener = len(descriptors) - len(self._listeners_of(config.name))
            if first_listener < len(descriptors):
                os.environ[LISTENERS_VARIABLE] = str(first_listener)
            if config.name == APPHBD:
                os.environ[CHANNEL_VARIABLE] = f"{child.FIRST_HANDED + 1}:{self.rmd_pid}"
                os.environ[STALL_TIMEOUT_VARIABLE] = str(self._stall_timeout_ms)
            elif first_listener > child.FIRST_HANDED + 1:
                os.environ[PULSE_VARIABLE] = str(child.FIRST_HANDED + 1)
            if config.umask is not None:
                os.umask(config.umask)
            if config.directory is not None:
                os.chdir(config.directory)
            refusal = process.set_uid()
            if refusal:
                raise PermissionError(refusal)
            evidence.dump_on_signal(self.root, config.name)
        except Exception:
            os.write(2, f"{config.name} was not started:\n{traceback.format_exc()}".encode())
            os._exit(child.EXIT_CRASHED)
        child.run(config.name, self._node, main, self.root, self._rmd_main)

    def _set_environment(self, process: Subprocess) -> None:
        """Set the variables that supervisor gives to programs, and HA_ROOT. Only apphbd keeps systemd's variables."""
        config = process.config
        if config.name != APPHBD:
            for variable in SYSTEMD_VARIABLES:
                os.environ.pop(variable, None)
        os.environ["SUPERVISOR_ENABLED"] = "1"
        os.environ["SUPERVISOR_PROCESS_NAME"] = config.name
        os.environ["SUPERVISOR_GROUP_NAME"] = process.group.config.name
        os.environ["SUPERVISOR_SERVER_URL"] = config.serverurl or config.options.serverurl
        os.environ["HA_ROOT"] = self.root.prefix
        if config.name == HEARTBEAT and self.is_fresh_start and not process.was_ready:
            os.environ[FRESH_START_VARIABLE] = "yes"
        os.environ.update(config.environment or {})
