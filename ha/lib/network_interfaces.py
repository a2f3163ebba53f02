# SPDX-License-Identifier: GPL-2.0-or-later
"""Lists the network interfaces of this process's network namespace, and their addresses. Source: getifaddrs(3)."""

from __future__ import annotations

import ctypes
import os
import socket
from collections.abc import Iterator
from ctypes import POINTER, Structure, byref, c_char_p, c_uint, c_ushort, c_void_p
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import NamedTuple

IFF_UP = 0x1
_ADDRESS_BYTES = {socket.AF_INET.value: (4, 4), socket.AF_INET6.value: (8, 16)}
"""The offset and the length of the address in each family's struct sockaddr."""


class InterfaceEntry(NamedTuple):
    """An interface has one entry without an address, and one for each of its IP addresses."""

    name: str
    flags: int
    address: IPv4Address | IPv6Address | None = None
    prefix_length: int = 0


class _Entry(Structure):
    """The first fields of struct ifaddrs."""

    _fields_ = (("next", c_void_p), ("name", c_char_p), ("flags", c_uint), ("address", c_void_p), ("mask", c_void_p))


def interface_entries() -> list[InterfaceEntry]:
    """Return the entries in the kernel's order. Raises OSError."""
    libc, first = ctypes.CDLL(None, use_errno=True), c_void_p()
    if libc.getifaddrs(byref(first)) != 0:
        raise OSError(ctypes.get_errno(), f"cannot list the network interfaces: {os.strerror(ctypes.get_errno())}")
    try:
        return list(_entries_from(first.value))
    finally:
        libc.freeifaddrs(first)


def _entries_from(pointer: int | None) -> Iterator[InterfaceEntry]:
    while pointer:
        entry = ctypes.cast(pointer, POINTER(_Entry)).contents
        name = entry.name.decode(errors="replace").partition(":")[0]  # an address may have a label such as eth0:1
        if entry.address and (family := c_ushort.from_address(entry.address).value) in _ADDRESS_BYTES:
            offset, length = _ADDRESS_BYTES[family]
            mask = int.from_bytes(ctypes.string_at(entry.mask + offset, length)) if entry.mask else 0
            address = ip_address(ctypes.string_at(entry.address + offset, length))
            yield InterfaceEntry(name, entry.flags, address, mask.bit_count())
        else:
            yield InterfaceEntry(name, entry.flags)
        pointer = entry.next
