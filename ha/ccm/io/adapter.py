# SPDX-License-Identifier: GPL-2.0-or-later
"""Executes ReadRegister and WriteRegister, each in its own thread, once the register has passed its safety test.

The threads are daemons outside any pool. So a file server that hangs in the kernel cannot block the loop, the shell's
writes of the durable state, or the worker's exit. ccm sends one request at a time.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ha.ccm.io.choice import register_of
from ha.ccm.io.prover import Prover
from ha.ccm.io.register import Register, attempt
from ha.ccm.model.register import Failed, ReadRegister, WriteRegister
from ha.ccm.msg import TieBreakerTested
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from ha.lib.machine import Finished, Level, Local, Received
from ha.root import Root
from ha.shell.adapters import Adapter
from ha.shell.loop import Loop


def _raise(error: BaseException) -> None:
    raise error


class RegisterAdapter:
    requests: tuple[type, ...] = (ReadRegister, WriteRegister)

    def __init__(self, register: Register, config: TieBreakerConfig, proof_path: Path) -> None:
        self._register = register
        self._prover = Prover(register, config, proof_path, self._log, self._announce)

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._start_thread(self._prover.run)

    def close(self) -> None:
        """Stop the prover and abandon operations in flight. The next read shows whether a write succeeded."""
        self._prover.stop()

    def execute(self, operation: str, request: object) -> None:
        assert isinstance(request, (ReadRegister, WriteRegister))
        self._start_thread(lambda: self._loop.post_threadsafe(Finished(operation, self._carry_out(request))))

    def _carry_out(self, request: ReadRegister | WriteRegister) -> object:
        if refusal := self._prover.refusal():
            return Failed(refusal)
        if isinstance(request, ReadRegister):
            return attempt(self._register, self._register.read)
        return attempt(self._register, partial(self._register.write, request.version, request.data))

    def _log(self, level: Level, text: str) -> None:
        self._loop.call_threadsafe(partial(self._loop.note, level, text))

    def _announce(self, test: TieBreakerTested) -> None:
        self._loop.post_threadsafe(Received(Local("ccm"), test))

    def _start_thread(self, work: Callable[[], None]) -> None:
        """Run `work` in a daemon thread. An exception in it is raised on the loop, and ends the worker."""

        def run() -> None:
            try:
                work()
            except BaseException as error:
                self._loop.call_threadsafe(partial(_raise, error))

        threading.Thread(target=run, name="tie-breaker", daemon=True).start()


def for_tie_breaker(root: Root, config: TieBreakerConfig) -> list[Adapter]:
    """Return the adapter that executes ReadRegister and WriteRegister, or an empty list for a ping node."""
    register = register_of(config)
    return [] if register is None else [RegisterAdapter(register, config, root.tie_breaker_proof)]
