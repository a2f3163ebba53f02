# SPDX-License-Identifier: GPL-2.0-or-later
"""Lists this node's listening sockets, and tests whether a firewall drops a port of another node.

Sources: Linux's Documentation/networking/proc_net_tcp.rst, tcp(7).
"""

from __future__ import annotations

import contextlib
import errno
import selectors
import socket
import struct
import sys
import time
from collections.abc import Iterator, Sequence
from ipaddress import IPv6Address, ip_address
from typing import Literal

from ha.drill.model import Listener
from ha.lib import proc

KNOCK_TIMEOUT_S = 3.5
"""In this time, the kernel sends its request three times."""
MAX_KNOCKS = 500
MAX_TABLE_BYTES = 2_000_000
"""The kernel lists the listening sockets of TCP before all connections."""
_STATES: dict[Literal["tcp", "udp"], bytes] = {"tcp": b"0A", "udp": b"07"}
_ANSWERS = (0, errno.ECONNREFUSED)


def listeners() -> dict[int, Listener]:
    """Return the listening sockets by their inodes, except those on ports that the kernel chooses at random."""
    lowest, highest = map(int, proc.read(proc.PROC / "sys/net/ipv4/ip_local_port_range").split())
    found: dict[int, Listener] = {}
    for protocol in _STATES:
        for family in ("", "6"):
            with contextlib.suppress(FileNotFoundError):  # the kernel has no IPv6
                found.update(parse_table(protocol, proc.read(proc.PROC / f"net/{protocol}{family}", MAX_TABLE_BYTES)))
    # Servers widen that range down to 1024, which covers the ports of most services.
    return {inode: each for inode, each in found.items() if not max(lowest, 32_768) <= each.port <= highest}


def parse_table(protocol: Literal["tcp", "udp"], table: bytes) -> Iterator[tuple[int, Listener]]:
    """Yield the inode and the address of each listening socket in one of the kernel's tables."""
    for fields in (line.split() for line in table.split(b"\n")[1:-1]):
        if fields[3] == _STATES[protocol]:
            words, port = fields[1].split(b":")
            packed = (int(words[at : at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(words), 8))
            address = ip_address(b"".join(packed))
            mapped = address.ipv4_mapped if isinstance(address, IPv6Address) else None
            yield int(fields[9]), Listener(protocol, str(mapped or address), int(port, 16))


def knock(targets: Sequence[tuple[str, int]]) -> tuple[tuple[str, int], ...]:
    """Return the addresses and ports at which a connection is accepted or refused, and so passes all firewalls."""
    batches = (targets[at : at + MAX_KNOCKS] for at in range(0, len(targets), MAX_KNOCKS))
    return tuple(each for batch in batches for each in _answering(batch))


def _answering(targets: Sequence[tuple[str, int]]) -> Iterator[tuple[str, int]]:
    deadline = time.monotonic() + KNOCK_TIMEOUT_S
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
        for target in targets:
            client = stack.enter_context(_unseen_client(target[0]))
            if (code := client.connect_ex(target)) == errno.EINPROGRESS:
                selector.register(client, selectors.EVENT_WRITE, (client, target))
            elif code in _ANSWERS:
                client.close()
                yield target
        while selector.get_map() and (events := selector.select(max(0, deadline - time.monotonic()))):
            for client, target in (key.data for key, _ in events):
                code = client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
                selector.unregister(client)
                client.close()
                if code in _ANSWERS:
                    yield target


def _unseen_client(address: str) -> socket.socket:
    """Return a socket that delays the last packet of the handshake, and resets the connection when it is closed.

    So the server does not get a connection, which it might log or count as a failed login.
    """
    client = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    client.setblocking(False)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 1)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    return client
