# SPDX-License-Identifier: GPL-2.0-or-later
"""Addresses for the host names in ha.cf.

Problem. A name server can take many seconds, and a restarted heartbeat worker must be back within deadtime.

Rule. Names are looked up once, in a thread, before the worker's loop starts. The answers are cached in the run
directory. If the cache has every name, the worker waits only briefly, and uses the cache for the missing answers.
"""

from __future__ import annotations

import ipaddress
import socket
import sys
import threading
from collections.abc import Mapping
from pathlib import Path

import msgspec
from msgspec.structs import replace

from ha.heartbeat.model.addresses import is_host_name
from ha.heartbeat.model.ha_cf import HaCf, HaCfError, PingNode
from ha.heartbeat.model.medium import Medium
from ha.lib import whole_file
from ha.root import Root

CACHE = "host-addresses.json"
LOOKUP_TIMEOUT_MS = 3_000
CACHED_LOOKUP_TIMEOUT_MS = 10

Host = tuple[str, int]
"""A name and an IP version."""


def resolve(root: Root, ha_cf: HaCf, *, update_cache: bool = False) -> dict[Host, str]:
    """Return the address of every host name in `ha_cf`. Raises HaCfError for a name without one."""
    hosts = _hosts(ha_cf)
    if not hosts:
        return {}
    path = root.run_dir / CACHE
    cached = _read_cache(path)
    addresses = {host: cached[host] for host in hosts if host in cached}
    timeout_ms = CACHED_LOOKUP_TIMEOUT_MS if len(addresses) == len(hosts) else LOOKUP_TIMEOUT_MS
    errors: dict[Host, str] = {}
    arguments = (hosts, addresses, errors, path if update_cache else None)
    thread = threading.Thread(target=_look_up, args=arguments, name="host-names", daemon=True)
    thread.start()
    thread.join(timeout_ms / 1000)
    addresses = addresses.copy()  # the thread may still run
    late = f"no answer within {timeout_ms} ms"
    problems = tuple(
        f"{root.ha_cf}: cannot find an IPv{version} address for host {name} ({errors.get((name, version), late)}): "
        "add it to /etc/hosts, or write its address"
        for name, version in hosts
        if (name, version) not in addresses
    )
    if problems:
        raise HaCfError(problems)
    return addresses


def with_addresses(ha_cf: HaCf, addresses: Mapping[Host, str]) -> HaCf:
    """Return `ha_cf` with these addresses in place of their names. Other names stay. Never blocks."""
    media = tuple(replace(line, address=addresses.get(_host(line), line.address)) for line in ha_cf.media)
    ping = tuple(
        PingNode(node.name, tuple(addresses.get((name, 4), name) for name in node.addresses)) for node in ha_cf.ping
    )
    return replace(ha_cf, media=media, ping=ping)


def is_own_name(line: Medium, resolved: Medium) -> bool:
    """Return True for a line that names this host by a loopback address, as Debian's /etc/hosts does (127.0.1.1)."""
    return is_host_name(line.address) and line.interface != "lo" and ipaddress.ip_address(resolved.address).is_loopback


def _host(line: Medium) -> Host:
    return line.address, 6 if line.kind == "ucast6" else 4


def _hosts(ha_cf: HaCf) -> list[Host]:
    named = [*map(_host, ha_cf.media), *((name, 4) for node in ha_cf.ping for name in node.addresses)]
    return [host for host in dict.fromkeys(named) if is_host_name(host[0])]


def _look_up(hosts: list[Host], addresses: dict[Host, str], errors: dict[Host, str], cache: Path | None) -> None:
    for host in sorted(hosts, key=addresses.__contains__):  # names without a cached address first
        name, version = host
        family = socket.AF_INET6 if version == 6 else socket.AF_INET
        try:
            found = [str(entry[4][0]) for entry in socket.getaddrinfo(name.encode(), None, family, socket.SOCK_DGRAM)]
        except OSError as error:
            errors[host] = error.strerror or str(error)
            continue
        if addresses.get(host) not in found:  # a name with several addresses keeps the one in use
            addresses[host] = found[0]
    if cache is not None:
        try:
            whole_file.replace(cache, msgspec.json.encode(list(addresses.items())), mode=0o644, durable=False)
        except OSError as error:
            print(f"heartbeat: cannot write {cache}: {error.strerror}; a restart may be slow", file=sys.stderr)


def _read_cache(path: Path) -> dict[Host, str]:
    """Return the cached addresses, or none if the cache is missing or unreadable."""
    try:
        return dict(msgspec.json.decode(path.read_bytes(), type=list[tuple[Host, str]]))
    except (OSError, msgspec.DecodeError):
        return {}
