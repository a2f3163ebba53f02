# SPDX-License-Identifier: GPL-2.0-or-later
"""The hub: the process that owns a playground's network and power supply, and accepts commands on a socket.

A command is one line: `off n1`, `on n1`, `reboot n1`, `status n1`, `list`, `freeze n1`, `thaw n1`, `pids n1`, `cut n1
n2`, `cut-one-way n1 n2`, `heal`, `faults`, `web`, `web-status` or `quit`. The answer is one line, `ok ...` or `error
...`. The playground's fence agent uses the same protocol.
"""

from __future__ import annotations

import contextlib
import os
import selectors
import signal
import socket
import sys
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from ha.cib.language.node_names import node_key
from ha.playground import faults
from ha.playground import layout as layouts
from ha.playground.layout import Layout, PlaygroundError
from ha.playground.node import become_subreaper
from ha.playground.power import PowerSupply
from ha.playground.switch import Switch
from ha.playground.web_server import WebServer

MAX_COMMAND_BYTES = 256
MAX_CONNECTIONS = 64


class Hub:
    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._selector = selectors.DefaultSelector()
        self._switch = Switch(layout, self._selector)
        self._power = PowerSupply(layout)
        self._web = WebServer(layout)
        self._connections: set[socket.socket] = set()
        self._quitting = False
        self._commands: dict[str, tuple[int, Callable[..., str]]] = {
            "on": (1, self._on),
            "off": (1, self._off),
            "reboot": (1, self._reboot),
            "status": (1, self._status),
            "list": (0, self._list),
            "freeze": (1, self._freeze),
            "thaw": (1, self._thaw),
            "pids": (1, self._pids),
            "cut": (2, lambda a, b: self._cut(a, b, one_way=False)),
            "cut-one-way": (2, lambda a, b: self._cut(a, b, one_way=True)),
            "heal": (0, self._heal),
            "faults": (0, self._faults),
            "web": (0, self._start_web),
            "web-status": (0, lambda: "on" if self._web.is_running else "off"),
            "quit": (0, self._quit),
        }

    def run(self) -> None:
        # heartbeat takes real-time priority where it is allowed to, and would otherwise starve the switch.
        with contextlib.suppress(PermissionError):
            most = os.sched_get_priority_max(os.SCHED_RR)
            os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(most))
        listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        listener.bind(str(self._layout.hub_socket))
        listener.listen(MAX_CONNECTIONS)
        self._selector.register(listener, selectors.EVENT_READ, lambda: self._accept(listener))
        while not self._quitting:
            for key, _ in self._selector.select():
                key.data()
        self._layout.hub_socket.unlink(missing_ok=True)

    # Connections -----------------------------------------------------------------------------------------------------

    def _accept(self, listener: socket.socket) -> None:
        connection, _ = listener.accept()
        if len(self._connections) >= MAX_CONNECTIONS:
            connection.close()
            return
        connection.setblocking(False)
        self._connections.add(connection)
        pending = bytearray()
        self._selector.register(connection, selectors.EVENT_READ, lambda: self._read(connection, pending))

    def _read(self, connection: socket.socket, pending: bytearray) -> None:
        try:
            data = connection.recv(MAX_COMMAND_BYTES)
        except OSError:
            data = b""
        pending += data
        if not data or len(pending) > MAX_COMMAND_BYTES:
            self._close(connection)
            return
        while b"\n" in pending:
            line, _, rest = bytes(pending).partition(b"\n")
            pending[:] = rest
            answer = self.obey(line.decode("ascii", "replace"))
            with contextlib.suppress(OSError):
                connection.sendall(answer.encode() + b"\n")

    def _close(self, connection: socket.socket) -> None:
        self._connections.discard(connection)
        self._selector.unregister(connection)
        connection.close()

    # Commands --------------------------------------------------------------------------------------------------------

    def obey(self, line: str) -> str:
        """Execute one command line and return the answer line."""
        verb, *names = line.split() or [""]
        order = self._commands.get(verb)
        if order is None:
            return f"error unknown order {verb!r}: one of {' '.join(self._commands)}"
        count, handler = order
        if len(names) != count:
            return f"error {verb} takes {count} node names"
        unknown = [name for name in names if node_key(name) not in self._layout.nodes]
        if unknown:
            return f"error there is no node {unknown[0]!r}"
        try:
            answer = handler(*map(node_key, names))
        except OSError as error:  # such as a full disk; the hub must survive to stop the nodes
            return f"error {verb}: {error}"
        if verb not in ("status", "list", "pids", "faults", "web-status"):
            print(f"{time.time():.3f} {line.strip()}: {answer}", flush=True)
        return f"ok {answer}"

    def _on(self, node: str) -> str:
        self._power.on(node)
        return "on"

    def _off(self, node: str) -> str:
        self._power.off(node)
        return "off"

    def _reboot(self, node: str) -> str:
        self._power.off(node)
        self._power.on(node)
        return "rebooted"

    def _status(self, node: str) -> faults.Power:
        if not self._power.is_on(node):
            return "off"
        return "frozen" if node in self._power.frozen else "on"

    def _list(self) -> str:
        return " ".join(self._layout.nodes)

    def _freeze(self, node: str) -> str:
        self._power.freeze(node)
        return "frozen"

    def _thaw(self, node: str) -> str:
        self._power.thaw(node)
        return "on"

    def _pids(self, node: str) -> str:
        return " ".join(map(str, self._power.pids(node)))

    def _cut(self, a: str, b: str, *, one_way: bool) -> str:
        self._switch.cut(a, b, one_way=one_way)
        return " ".join(f"{x}->{y}" for x, y in sorted(self._switch.cuts))

    def _heal(self) -> str:
        self._switch.heal()
        return "healed"

    def _faults(self) -> str:
        nodes, cuts = self._layout.nodes, self._switch.cuts
        return msgspec.json.encode([faults.of_node(node, self._status(node), nodes, cuts) for node in nodes]).decode()

    def _start_web(self) -> str:
        self._web.start()
        return "on"

    def _quit(self) -> str:
        self._web.stop()
        for node in self._layout.nodes:
            self._power.off(node)
        self._quitting = True
        return "bye"


def main(folder: str) -> int:
    """Run the hub for the playground in `folder` until it receives `quit`. `ha playground up` starts this process."""
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    become_subreaper()
    try:
        Hub(layouts.load(Path(folder))).run()
    except (OSError, PlaygroundError) as error:
        print(f"the playground's hub cannot run: {error}", file=sys.stderr)
        return 1
    os._exit(0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
