# SPDX-License-Identifier: GPL-2.0-or-later
"""A simulated client program, such as cibadmin or crm_mon, with one connection to one worker."""

from __future__ import annotations

from collections.abc import Callable

from ha.ipc import codec
from ha.lib.machine import Client, Lost, Message
from ha.sim.links import CARRY_US
from ha.sim.process import Process

ROOT_UID = 0


class Program:
    """Calls `on_answer` with each reply of the worker, and once with None if the worker dies."""

    def __init__(self, name: str, process: Process, on_answer: Callable[[Message | None], None]) -> None:
        self.process = process
        self.on_answer = on_answer
        self.client = Client(program=name, serial=process.env.next_serial(), uid=ROOT_UID, gid=0, pid=1)
        process.programs[self.client] = self

    def send(self, message: Message) -> None:
        data = codec.encode(message)
        self.process.env.digest(data)
        self.process.env.agenda.after(CARRY_US, lambda: self.process.post((self.client, data)))

    def answer(self, data: bytes) -> None:
        """Deliver an encoded reply from the worker."""
        self.process.env.agenda.after(CARRY_US, lambda: self.on_answer(codec.decode(data)))

    def lose(self) -> None:
        """Report that the worker has died."""
        self.process.env.agenda.after(CARRY_US, lambda: self.on_answer(None))

    def hang_up(self) -> None:
        """Close the connection, as when the program exits."""
        if self.process.programs.pop(self.client, None) is not None:
            self.process.env.agenda.after(CARRY_US, lambda: self.process.post(Lost(self.client)))
