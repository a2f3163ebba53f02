# SPDX-License-Identifier: GPL-2.0-or-later
"""An APC power switch on the machines' network, with as much of its telnet interface as the stock fence_apc uses.

Outlet 1 feeds n1, and so on. The switch records each outlet that it turns off, so a test knows what was really fenced.
"""

from __future__ import annotations

import contextlib
import re
import socketserver
import threading
from collections.abc import Iterator

from tests.lab.machines.machine import NET, SWITCH_NUMBER, Machines

ADDRESS = f"{NET}.{SWITCH_NUMBER}"
PORT = 23
USER, PASSWORD = "admin", "secret"
PROMPT = "\r\napc>"
TELNET_CODES = re.compile(rb"\xff[\xfb-\xfe].|\0", re.DOTALL)
"""The client's offers of options, which the switch leaves unanswered, and the padding after a carriage return."""


class PowerSwitch(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, machines: Machines) -> None:
        self.outlets = {str(machine.number): machine for machine in machines}
        self.fenced: list[str] = []
        """The machines whose outlet was turned off, in order."""
        self.password = PASSWORD
        self.has_power = True
        """Without power, the switch ends each connection at once. Its outlets stay as they are."""
        self.boots_machines = True
        """Whether a machine boots when its outlet is turned on. Otherwise it waits for its `power_on`."""
        self._turned_off: set[str] = set()
        with machines.network():
            super().__init__((ADDRESS, PORT), _Session)

    def verify_request(self, request, client_address) -> bool:
        return self.has_power

    def execute(self, command: list[str]) -> str:
        """Carry out a command, and return its output. An outlet is on even if its machine has halted or crashed."""
        match command:
            case ["olStatus", "all"]:
                states = {number: "Off" if number in self._turned_off else "On" for number in self.outlets}
                return "".join(f"\r\n {number}: Outlet {number}: {state}" for number, state in states.items())
            case ["olOff", number] if number in self.outlets:
                self.fenced.append(self.outlets[number].name)
                self.outlets[number].power_off()
                self._turned_off.add(number)
            case ["olOn", number] if number in self.outlets:
                if self.boots_machines:
                    self.outlets[number].power_on()
                self._turned_off.discard(number)
            case _:
                return "\r\nE101: Command Not Found"
        return "\r\nE000: Success"


class _Session(socketserver.StreamRequestHandler):
    server: PowerSwitch

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # The agent hangs up without waiting, and its host may lose power.
            if (self._ask("User Name : "), self._ask("Password  : ")) != ([USER], [self.server.password]):
                return
            output = "\r\nNetwork Management Card AOS v6.4.0"
            while command := self._ask(output + PROMPT):
                output = self.server.execute(command)

    def _ask(self, prompt: str) -> list[str]:
        """Return the words of the next line that has any, or none at the end of the session."""
        self.wfile.write(prompt.encode())
        for line in self.rfile:
            if words := TELNET_CODES.sub(b"", line).decode().split():
                return words
        return []


@contextlib.contextmanager
def power_switch(machines: Machines) -> Iterator[PowerSwitch]:
    with PowerSwitch(machines) as switch:
        threading.Thread(target=switch.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield switch
        finally:
            switch.shutdown()
