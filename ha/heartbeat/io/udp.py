# SPDX-License-Identifier: GPL-2.0-or-later
"""UDP sockets for the media ucast, mcast, bcast, ucast6 and mcast6. A new medium is a new class and a line in MEDIA.

Source: ip(7), udp(7), socket(7), netdevice(7).
"""

from __future__ import annotations

import errno
import fcntl
import functools
import ipaddress
import select
import socket
import struct
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Protocol, TypeAlias

from ha.heartbeat.model.medium import Medium, MediumKind, peer_name
from ha.lib.network_interfaces import interface_entries

RECEIVE_BUFFER_BYTES = 4 * 1024 * 1024  # what we ask for; the kernel's net.core.rmem_max may give less
SIOCGIFBRDADDR = 0x8919  # linux/sockios.h
LOOPBACK_BROADCAST = "127.255.255.255"  # the loopback interface names none
MAX_DATAGRAM_BYTES = 65_536
MAX_ERROR_BYTES = 512
LIMITED_BROADCAST = "255.255.255.255"  # for an interface whose address was set without a broadcast address
LOOPBACK = "lo"
IP_RECVERR, IPV6_RECVERR = 11, 25  # linux/in.h, linux/in6.h; socket has them from Python 3.14 on
IP_MULTICAST_ALL, IPV6_MULTICAST_ALL = 49, 29  # the same
IP_MTU_DISCOVER, IP_PMTUDISC_DONT = 10, 0  # linux/in.h
ICMP_ERRORS = (errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EPROTO, errno.EACCES, errno.EMSGSIZE)
"""The errors that ICMP reports for an earlier datagram to any peer, and that the socket raises at its next use."""


SocketAddress: TypeAlias = tuple[str, int] | tuple[str, int, int, int]


class OpenMedium(Protocol):
    """The interface of an opened medium: a socket or serial line that sends and receives packets."""

    warnings: list[str]

    @property
    def where(self) -> str:
        """Return the local address or device, for the log."""

    def fileno(self) -> int: ...
    def close(self) -> None: ...

    def send(self, peer: str, data: bytes) -> None:
        """Send a packet to the address `peer`, or to all for "".

        Raises OSError, or ValueError for an invalid address.
        """

    def receive(self) -> tuple[str, bytes] | None:
        """Return a packet's source and data, or None if the input was not a packet.

        Raises BlockingIOError or OSError.
        """


class Datagrams(ABC):
    """The base class of the UDP media."""

    socket: socket.socket

    @abstractmethod
    def target(self, peer: str) -> SocketAddress:
        """Return the socket address for `peer`, or for all nodes for "". Raises ValueError for an invalid address."""

    @functools.cached_property
    def _poll(self) -> select.poll:
        poll = select.poll()
        poll.register(self.socket, select.POLLIN)
        return poll

    def has_more(self) -> bool:
        """Return True if a packet or an error is waiting. Polling is cheaper than catching BlockingIOError."""
        return bool(self._poll.poll(0))

    @property
    def where(self) -> str:
        address, port = self.socket.getsockname()[:2]
        return peer_name(address, port)

    def fileno(self) -> int:
        return self.socket.fileno()

    def close(self) -> None:
        self.socket.close()

    def send(self, peer: str, data: bytes, flags: int = 0) -> None:
        self.socket.sendto(data, flags, self.target(peer))

    def receive(self) -> tuple[str, bytes] | None:
        data, address = self.socket.recvfrom(MAX_DATAGRAM_BYTES)
        return peer_name(address[0], address[1]), data


class Ucast(Datagrams):
    """A unicast medium. It sends from the address on which it listens, so that peers can identify this node by it."""

    family = socket.AF_INET

    def __init__(self, media: list[Medium]) -> None:
        """Open one socket for the ucast lines of one interface. Raises OSError."""
        self.warnings: list[str] = []
        first = self._first = media[0]
        self.socket = _socket(reuse=True, family=self.family)  # mcast and bcast lines may have the same port
        try:
            if not first.bind_address:
                _bind_to_device(self.socket, first.interface, self.warnings)
            self.socket.bind(self._address(first, first.bind_address, first.bind_port))
        except OSError:
            self.socket.close()
            raise
        self._targets = {each.peer: self._address(each, each.address, each.port) for each in media if each.peer}
        self._names = {address[:2]: peer for peer, address in self._targets.items()}
        if self.family == socket.AF_INET:
            self.socket.setsockopt(socket.IPPROTO_IP, IP_RECVERR, 1)
        else:
            self.socket.setsockopt(socket.IPPROTO_IPV6, IPV6_RECVERR, 1)

    def _address(self, medium: Medium, address: str, port: int) -> SocketAddress:
        if self.family == socket.AF_INET:
            return (address, port)
        local = bool(address) and ipaddress.IPv6Address(address).is_link_local
        return (address.partition("%")[0], port, 0, socket.if_nametoindex(medium.interface) if local else 0)

    def target(self, peer: str) -> SocketAddress:
        known = self._targets.get(peer)
        if known is None:  # a learned address that no ucast line names
            host, _, port = peer.rpartition(":")
            address = str(ipaddress.ip_address(host.strip("[]").partition("%")[0]))
            known = self._targets[peer] = self._address(self._first, address, int(port))
            self._names[known[:2]] = peer
        return known

    def send(self, peer: str, data: bytes, flags: int = 0) -> None:
        target = self.target(peer)
        try:
            self.socket.sendto(data, flags, target)
        except OSError as error:
            if error.errno not in ICMP_ERRORS:
                raise
            self.socket.sendto(data, flags, target)  # the error may concern another datagram; this one was not sent

    def receive(self) -> tuple[str, bytes] | None:
        try:
            return super().receive()
        except OSError as error:
            if error.errno not in ICMP_ERRORS:
                raise
            return None

    def refused(self) -> list[str]:
        """Drain the socket's error queue, and return the peers whose port ICMP has reported as closed.

        Call this whenever no packet is left to receive. Otherwise the socket stays readable for ever.
        """
        peers: list[str] = []
        while True:
            try:
                _, errors, _, address = self.socket.recvmsg(0, MAX_ERROR_BYTES, socket.MSG_ERRQUEUE)
            except BlockingIOError:
                return peers
            numbers = [struct.unpack_from("I", data)[0] for _, _, data in errors]  # struct sock_extended_err
            if errno.ECONNREFUSED in numbers and address[:2] in self._names:
                peers.append(self._names[address[:2]])


class Mcast(Datagrams):
    def __init__(self, media: list[Medium]) -> None:
        """Join the multicast group of the one mcast line in `media`. Raises OSError."""
        self.warnings: list[str] = []
        medium = media[0]
        self._group = (medium.address, medium.port)
        self.socket = _socket(reuse=True)
        try:
            index = socket.if_nametoindex(medium.interface)
            request = struct.pack("@4s4si", socket.inet_aton(medium.address), b"\0\0\0\0", index)  # struct ip_mreqn
            self.socket.bind(self._group)
            self.socket.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, request)
            self.socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, request)
            self.socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, medium.ttl)
            self.socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, medium.loop)
        except OSError:
            self.socket.close()
            raise

    def target(self, peer: str) -> SocketAddress:
        return _group_address(peer, self._group)


class Bcast(Datagrams):
    def __init__(self, media: list[Medium]) -> None:
        """Open a broadcast socket for the one bcast line in `media`. Raises OSError."""
        self.warnings: list[str] = []
        medium = media[0]
        self.socket = _socket(reuse=True)
        try:
            _bind_to_device(self.socket, medium.interface, self.warnings)
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            self.socket.bind(("", medium.port))
            self._address = (_broadcast_address(self.socket, medium.interface), medium.port)
        except OSError:
            self.socket.close()
            raise

    def target(self, peer: str) -> SocketAddress:
        """Return the broadcast address for "", otherwise the peer's own, so that other nodes are not woken."""
        if not peer:
            return self._address
        host, _, port = peer.rpartition(":")
        return str(ipaddress.IPv4Address(host)), int(port)


class Ucast6(Ucast):
    """A unicast medium over IPv6. Link-local addresses refer to the line's interface."""

    family = socket.AF_INET6


class Mcast6(Datagrams):
    def __init__(self, media: list[Medium]) -> None:
        """Join the multicast group of the one mcast6 line in `media`. Raises OSError."""
        self.warnings: list[str] = []
        medium = media[0]
        self.socket = _socket(reuse=True, family=socket.AF_INET6)
        try:
            index = socket.if_nametoindex(medium.interface)
            self._group = (medium.address, medium.port, 0, index)
            group = socket.inet_pton(socket.AF_INET6, medium.address.partition("%")[0])
            self.socket.bind(self._group)
            self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, group + struct.pack("@I", index))
            self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, index)
            self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, medium.ttl)
            self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, medium.loop)
        except OSError:
            self.socket.close()
            raise

    def target(self, peer: str) -> SocketAddress:
        return _group_address(peer, self._group)


MEDIA: dict[MediumKind, Callable[[list[Medium]], OpenMedium]] = {
    "ucast": Ucast,
    "ucast6": Ucast6,
    "mcast": Mcast,
    "mcast6": Mcast6,
    "bcast": Bcast,
}


def _group_address(peer: str, address: SocketAddress) -> SocketAddress:
    if peer:
        raise ValueError(f"cannot address {peer!r}: this medium sends to all nodes at once")
    return address


def _socket(reuse: bool = False, family: socket.AddressFamily = socket.AF_INET) -> socket.socket:
    udp = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC)
    if family == socket.AF_INET6:
        udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)  # bcast and ucast have the same port over IPv4
        udp.setsockopt(socket.IPPROTO_IPV6, IPV6_MULTICAST_ALL, 0)
    else:
        udp.setsockopt(socket.IPPROTO_IP, IP_MULTICAST_ALL, 0)  # only what is for groups that this socket joins
        # Let routers fragment. With "don't fragment", a tunnel whose ICMP is filtered drops every full packet while the
        # small heartbeats pass. IPv6 routers never fragment: there, `core.path_size` has to notice the loss.
        udp.setsockopt(socket.IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_DONT)
    if reuse:
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    udp.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
    return udp


def _bind_to_device(udp: socket.socket, interface: str, warnings: list[str]) -> None:
    """Restrict the socket to one interface. Kernels before 5.7 allow that only to root; a refusal becomes a warning."""
    try:
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, interface.encode() + b"\0")
    except PermissionError:
        warnings.append(f"no permission to bind to {interface}; accepting packets from all interfaces")


def _broadcast_address(udp: socket.socket, interface: str) -> str:
    if interface == LOOPBACK:
        return LOOPBACK_BROADCAST
    request = struct.pack("16s24x", interface.encode())  # struct ifreq
    address = socket.inet_ntoa(fcntl.ioctl(udp.fileno(), SIOCGIFBRDADDR, request)[20:24])
    return LIMITED_BROADCAST if address == "0.0.0.0" else address


def is_own_address(address: str) -> bool:
    """Return True if this host has the address.

    The kernel then uses it as the source to reach it, or another one if it is a further address of its subnet.
    """
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as probe:
        try:
            probe.connect((address, 9))  # sends nothing
        except OSError:
            return False
        if probe.getsockname()[0] == address:
            return True
    return any(str(each.address) == address for each in interface_entries())


def is_own_line(medium: Medium) -> bool:
    """Return True for a ucast line that names this host. It is ignored, so that one ha.cf can serve all nodes.

    With `bindaddr` the line is compared with that address, because nodes on one machine differ only by address or port.
    """
    if medium.kind not in ("ucast", "ucast6") or medium.port != medium.bind_port:
        return False
    return medium.address == medium.bind_address if medium.bind_address else is_own_address(medium.address)


__all__ = ["MEDIA", "Bcast", "Mcast", "OpenMedium", "Ucast", "is_own_address", "is_own_line", "peer_name"]
