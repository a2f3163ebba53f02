# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks of the Host and Origin headers, against DNS rebinding and requests that another site's page makes."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Collection

_AUTHORITY = re.compile(r"(?:\[(?P<v6>[0-9a-f:.]+)\]|(?P<name>[a-z0-9_.-]+))(?::(?P<port>[0-9]{1,5}))?", re.ASCII)


def split_host(header: str) -> tuple[str, str]:
    """Return the name or address in a Host header, and its port or "". Both are "" if the header is malformed."""
    found = _AUTHORITY.fullmatch(header.lower())
    return ("", "") if found is None else (found["v6"] or found["name"].removesuffix("."), found["port"] or "")


def is_own_host(header: str, names: Collection[str]) -> bool:
    """Return True if a Host header names loopback or one of `names`. A tunnel or a proxy may have any port."""
    host, _ = split_host(header)
    address = _address(host)
    if address is not None:
        return address.is_loopback or address in map(_address, names)
    return host != "" and (host == "localhost" or host in names)


def is_same_origin(origin: str, host: str, *, tls: bool) -> bool:
    """Return True if an Origin header names the site of the Host header. A proxy in front may add TLS."""
    return origin.lower() in (f"{scheme}://{host.lower()}" for scheme in (("https",) if tls else ("http", "https")))


def _address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return None
    return (address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None) or address
