# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests whether the other machine's packets reach a UDP port of this one. Both machines run this at the same time.

The other machine may have release 0.4.0, which does not know the probes of `ha.admin.nodes.probes`.
"""

from __future__ import annotations

import select
import socket
import time

from ha.admin.setup.plan import Address

WAIT_S = 15
"""Includes the time by which the two machines may begin apart."""
INTERVAL_S = 0.1
LAST_PACKETS = 3


def exchange(own: Address, other: Address, token: bytes, wait_s: float = WAIT_S) -> bool:
    """Send the token to `other` until it arrives at `own`, and return whether it has. Raises OSError.

    The packets leave from another port than `own`. A stateful firewall would otherwise admit the other's as replies.
    """
    family = socket.AF_INET6 if own.is_ipv6 else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM) as inbound, socket.socket(family, socket.SOCK_DGRAM) as outbound:
        inbound.bind((own.host, own.port))
        outbound.bind((own.host, 0))
        deadline = time.monotonic() + wait_s
        while time.monotonic() < deadline:
            outbound.sendto(token, (other.host, other.port))
            if select.select([inbound], [], [], INTERVAL_S)[0] and inbound.recv(len(token) + 1) == token:
                for _ in range(LAST_PACKETS):  # the other may have begun to listen only now
                    outbound.sendto(token, (other.host, other.port))
                return True
    return False
