# SPDX-License-Identifier: GPL-2.0-or-later
"""Parsers for the addresses and host names in ha.cf. Each raises ValueError with a message for the operator."""

from __future__ import annotations

import ipaddress
import re

from ha.heartbeat.model.time import parse_number

_HOST_NAME = re.compile(r"(?![0-9.]*$)(?=.{1,254}$)[A-Za-z0-9_][A-Za-z0-9_-]{0,62}(\.[A-Za-z0-9_-]{1,63})*\.?")
_OCTAL = re.compile(r"0[0-7]{1,3}")


def is_host_name(word: str) -> bool:
    return _HOST_NAME.fullmatch(word) is not None


def parse_port(word: str) -> int:
    return parse_number(word, 1, 65535)


def parse_ipv4(word: str) -> str:
    """Return an IPv4 address in decimal form. A part with a leading zero is octal, as in inet_aton(3) and Heartbeat."""
    decimal = ".".join(str(int(part, 8)) if _OCTAL.fullmatch(part) else part for part in word.split("."))
    try:
        return str(ipaddress.IPv4Address(decimal))
    except ValueError as error:
        raise ValueError(f"invalid IPv4 address {word!r}") from error


def parse_ipv6(word: str) -> str:
    try:
        return str(ipaddress.IPv6Address(word))
    except ValueError as error:
        raise ValueError(f"invalid IPv6 address {word!r}") from error


def parse_host(word: str) -> str:
    """Return an IP address in its usual form, or a host name in lower case."""
    if is_host_name(word):
        return word.lower()
    return parse_ipv6(word) if ":" in word else parse_ipv4(word)


def parse_host_and_port(word: str) -> tuple[str, int]:
    """Parse HOST or HOST:PORT, for IPv6 ADDRESS or [ADDRESS]:PORT. The port is 0 if absent."""
    if word.startswith("[") and "]:" in word:
        address, _, port = word[1:].partition("]:")
        return parse_ipv6(address), parse_port(port)
    if word.count(":") > 1:
        return parse_ipv6(word.strip("[]")), 0
    host, colon, port = word.partition(":")
    return parse_host(host), parse_port(port) if colon else 0
