# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapter that waits for a change of this node's network interfaces.

A netlink socket only signals that something has changed, and the interfaces are then read as a whole. So it does not
matter if the kernel drops notifications. Source: rtnetlink(7).
"""

from __future__ import annotations

import socket
from functools import partial

from ha.attrd.model import Interface, WatchInterfaces
from ha.lib.network_interfaces import IFF_UP, interface_entries
from ha.shell.loop import Loop

IFF_RUNNING, IFF_LOWER_UP = 0x40, 0x10000
RTMGRP_LINK, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR = 0x1, 0x10, 0x100
_CARRIER = IFF_UP | IFF_RUNNING | IFF_LOWER_UP
PAUSE_MS = 50
"""The time from a notification to the reading, so that a burst of changes is read once."""


def read_interfaces() -> tuple[Interface, ...]:
    """Return the interfaces in the kernel's order. Raises OSError."""
    flags: dict[str, int] = {}
    addresses: dict[str, list[str]] = {}
    for entry in interface_entries():
        if entry.address is None:
            flags[entry.name] = entry.flags
        else:
            addresses.setdefault(entry.name, []).append(f"{entry.address}/{entry.prefix_length}")
    return tuple(
        Interface(name, bool(bits & IFF_UP), bits & _CARRIER == _CARRIER, tuple(addresses.get(name, ())))
        for name, bits in flags.items()
        if name.isprintable()  # the CIB could not hold another name
    )


class InterfaceWatcher:
    """Serves one WatchInterfaces at a time. It holds no socket while there is no request."""

    requests: tuple[type, ...] = (WatchInterfaces,)

    def __init__(self) -> None:
        self._socket: socket.socket | None = None

    def open(self, loop: Loop) -> None:
        self._loop = loop

    def execute(self, operation: str, request: object) -> None:
        """Subscribe before reading, so that no change is missed."""
        assert isinstance(request, WatchInterfaces)
        assert self._socket is None, "the interfaces are watched twice"
        try:
            self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
            self._socket.bind((0, RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR))
        except OSError as error:
            self._on_read(operation, request, error)
        else:
            self._loop.threads.run(read_interfaces, partial(self._on_read, operation, request))

    def close(self) -> None:
        if self._socket is not None:
            self._loop.unwatch(self._socket.fileno())
            self._socket.close()
            self._socket = None

    def _on_read(self, operation: str, request: WatchInterfaces, outcome: object) -> None:
        if outcome == request.known and self._socket is not None:
            self._loop.watch(self._socket.fileno(), partial(self._on_notification, operation, request))
        else:
            self.close()
            self._loop.finish(operation, outcome)

    def _on_notification(self, operation: str, request: WatchInterfaces) -> None:
        self.close()
        self._loop.call_at(self._loop.now() + PAUSE_MS, partial(self.execute, operation, request))
