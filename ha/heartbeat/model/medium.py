# SPDX-License-Identifier: GPL-2.0-or-later
"""A communication medium as ha.cf names it."""

from __future__ import annotations

from ipaddress import ip_address
from typing import Literal, TypeAlias

from msgspec import Struct

MediumKind: TypeAlias = Literal["ucast", "ucast6", "mcast", "mcast6", "bcast", "serial", "ping"]
UNICAST = "ucast"
"""The common prefix of ucast and ucast6, the media with one address per peer."""


class Medium(Struct, frozen=True):
    """One line of a medium in ha.cf.

    `interface` is the network interface, or the terminal of a serial line; `address` the peer (ucast; a host name
    until `ha.heartbeat.io.host_names` has resolved it) or the group (mcast). A ping node is a medium too: `interface`
    is its name and `address` one of its addresses. `bind_address` and `bind_port` are where ucast listens and sends
    from: from a `bindaddr` line above it, else "" (any address) and udpport.
    """

    kind: MediumKind
    interface: str
    address: str = ""
    port: int = 0
    ttl: int = 0
    loop: bool = False
    bind_address: str = ""
    bind_port: int = 0
    baud: int = 0

    @property
    def name(self) -> str:
        """Return the name used in `ha.lib.machine.Wire.medium`. Lines of the same kind and interface share it."""
        return f"{self.kind} {self.interface}"

    @property
    def link(self) -> str:
        """Return the name that `cl_status listhblinks` shows, which is the interface, as in Heartbeat 3.0.6."""
        return self.interface

    @property
    def peer(self) -> str:
        """Return the peer's address as used in `ha.lib.machine.Wire.peer`, or "" if the line names no single peer."""
        return peer_name(self.address, self.port) if self.kind in ("ucast", "ucast6") and self.address else ""


def is_socket_name(text: str) -> bool:
    """Return True if `text` is an IP address and port in exactly the form that `peer_name` produces."""
    host, _, port = text.rpartition(":")
    try:
        address = ip_address(host.removeprefix("[").removesuffix("]"))
    except ValueError:
        return False
    return port.isascii() and port.isdigit() and int(port[:6]) < 65_536 and text == peer_name(str(address), int(port))


def peer_name(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"
