# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests whether the other machines' packets reach the cluster's UDP port of this one. All run this at the same time.

Problem. A node may be running on that port, and must neither lose a packet nor get one that it reports. And a stateful
firewall admits a packet to the port if one has just left from there, although the port is closed.

Rule. A probe is an empty datagram, which the built-in layer and corosync's knet ignore. It leaves from a random port,
so it is nobody's reply. A raw socket receives a copy of it behind the firewall, and leaves the port to its owner.

Sources: raw(7), ip(7), RFC 768, RFC 792, RFC 4443.
"""

from __future__ import annotations

import contextlib
import errno
import selectors
import socket
import struct
import time
from collections.abc import Sequence

from ha.admin.nodes.requests import Passage, Route, Sending
from ha.heartbeat.io.udp import ICMP_ERRORS, IP_RECVERR, IPV6_RECVERR, MAX_ERROR_BYTES

INTERVAL_S = 0.1
LAST_PROBES = 3
"""Sent after the other machine's first has arrived, because that machine may have begun to listen only then."""
_HEADERS_BYTES = 128
_UDP_HEADER = struct.Struct("!HHHH")
_EXTENDED_ERROR = struct.Struct("IBBB")
"""The beginning of struct sock_extended_err: the errno, its origin, and ICMP's type and code."""
_ICMP, _ICMP6 = 2, 3
_UNREACHABLE = ((_ICMP, 3, 0), (_ICMP, 3, 1), (_ICMP6, 1, 0), (_ICMP6, 1, 3))
"""No route to the network, or no answer from the neighbour. A firewall that rejects a packet uses other codes."""


def exchange(routes: Sequence[Route], wait_s: float, *, may_bind: bool) -> list[Passage]:
    """Send probes on each route until one of the other machine has arrived, and return what has happened on each.

    Without the right to open a raw socket, this listens on the port itself if `may_bind`.
    """
    with contextlib.ExitStack() as sockets, selectors.DefaultSelector() as selector:
        ends = [_End(route, sockets, may_bind=may_bind) for route in routes]
        for end in ends:
            if end.listener is not None:
                selector.register(end.listener, selectors.EVENT_READ, end)
        deadline = time.monotonic() + wait_s
        while (busy := [end for end in ends if end.is_busy]) and time.monotonic() < deadline:
            for end in busy:
                end.send()
            next_round = time.monotonic() + INTERVAL_S
            while (left_s := next_round - time.monotonic()) > 0:
                for key, _ in selector.select(left_s):
                    key.data.receive()
        return [Passage(end.has_arrived, end.sending, end.obstacle) for end in ends]


class _End:
    """This machine's sockets for one route."""

    def __init__(self, route: Route, sockets: contextlib.ExitStack, *, may_bind: bool) -> None:
        self._route, self._sockets, self._last_probes = route, sockets, LAST_PROBES
        self._family = socket.AF_INET6 if route.own.is_ipv6 else socket.AF_INET
        self.has_arrived, self.obstacle = False, ""
        self.sending: Sending = "sent"
        self.listener: socket.socket | None = None
        try:
            self._sender = self._open_sender()
            self.listener = self._open_listener(may_bind=may_bind)
        except OSError as error:
            self.obstacle = f"{route.own.host}: {error.strerror}"
            if error.errno in (errno.ENETUNREACH, errno.EHOSTUNREACH):
                self.sending = "unreachable"

    @property
    def is_busy(self) -> bool:
        return not self.obstacle and self._last_probes > 0

    def _open(self, kind: socket.SocketKind, port: int = 0) -> socket.socket:
        opened = self._sockets.enter_context(socket.socket(self._family, kind, socket.IPPROTO_UDP))
        opened.setblocking(False)
        opened.bind((self._route.own.host, port))
        return opened

    def _open_sender(self) -> socket.socket:
        sender = self._open(socket.SOCK_DGRAM)
        if self._family == socket.AF_INET:
            sender.setsockopt(socket.IPPROTO_IP, IP_RECVERR, 1)
        else:
            sender.setsockopt(socket.IPPROTO_IPV6, IPV6_RECVERR, 1)
        sender.connect((self._route.other.host, self._route.other.port))
        return sender

    def _open_listener(self, *, may_bind: bool) -> socket.socket:
        try:
            listener = self._open(socket.SOCK_RAW)
        except PermissionError:
            if not may_bind:
                raise
            listener = self._open(socket.SOCK_DGRAM, self._route.own.port)
        listener.connect((self._route.other.host, 0))  # admits any port of that machine, and no other machine
        return listener

    def send(self) -> None:
        if self.has_arrived:
            self._last_probes -= 1
        if self._has_unreachable_reports():
            self.sending = "unreachable"
        try:
            self._sender.send(b"")
        except OSError as error:
            if error.errno == errno.EPERM:
                self.sending = "forbidden"
            elif error.errno not in ICMP_ERRORS:  # such an error concerns an earlier probe, and is queued too
                self.obstacle = f"{self._route.own.host}: {error.strerror}"

    def _has_unreachable_reports(self) -> bool:
        """Empty the queue of ICMP errors, and return True if one reports that the other machine cannot be reached."""
        reports: list[tuple[int, ...]] = []
        while True:
            try:
                errors = self._sender.recvmsg(0, MAX_ERROR_BYTES, socket.MSG_ERRQUEUE)[1]
            except BlockingIOError:
                return any(each in _UNREACHABLE for each in reports)
            reports += (_EXTENDED_ERROR.unpack_from(data)[1:] for _, _, data in errors)

    def receive(self) -> None:
        assert self.listener is not None
        try:
            data, source = self.listener.recvfrom(_HEADERS_BYTES)
        except OSError as error:
            if error.errno not in (errno.EAGAIN, *ICMP_ERRORS):  # a raw socket gets those of all packets to the machine
                raise
            return
        if source[0] != self._sender.getpeername()[0]:  # it has arrived before the socket was connected
            return
        if self.listener.type == socket.SOCK_RAW:
            self.has_arrived |= _is_probe(data, self._route.own.port, has_ip_header=self._family == socket.AF_INET)
        else:
            self.has_arrived |= not data


def _is_probe(packet: bytes, port: int, *, has_ip_header: bool) -> bool:
    """Return True if a raw socket's packet is an empty datagram to this port."""
    datagram = packet[4 * (packet[0] & 0x0F) :] if has_ip_header else packet
    return len(datagram) == _UDP_HEADER.size and _UDP_HEADER.unpack(datagram)[1] == port
