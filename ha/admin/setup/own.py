# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds this machine's addresses and interfaces, and adapts another node's ha.cf to them."""

from __future__ import annotations

import ipaddress
import json
import re
import socket
import subprocess

from ha.admin.kit.programs import execute
from ha.admin.setup.plan import Address, PlanError
from ha.heartbeat.io import host_names
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.ha_cf import HaCf
from ha.heartbeat.model.ha_cf_parser import parse
from ha.heartbeat.model.medium import Medium
from ha.lib.saved_text import decoded
from ha.root import Root

IP_COMMAND_TIMEOUT_S = 10
LOOPBACK = "lo"


def interface_of(address: Address) -> str:
    """Return the name of the local interface that has this address. Raises PlanError if there is none."""
    if ipaddress.ip_address(address.host).is_loopback:
        return LOOPBACK
    try:
        done = execute("ip", "-json", "address", "show", "to", address.host, timeout_s=IP_COMMAND_TIMEOUT_S)
        done.check_returncode()
        found = [str(link["ifname"]) for link in json.loads(done.stdout or "[]") if link.get("ifname")]
    except (OSError, subprocess.SubprocessError, ValueError) as error:
        raise PlanError(f"`ip address` does not tell which interface has {address.host}: {error}") from error
    if not found:
        raise PlanError(f"no interface of this machine has the address {address.host}: is it another node's?")
    return found[0]


def own_line(ha_cf: HaCf) -> Medium | None:
    """Return the first ucast line of ha.cf whose address belongs to this machine, or None."""
    lines = (medium for medium in ha_cf.media if medium.kind in ("ucast", "ucast6"))
    return next((medium for medium in lines if is_own_address(medium.address) or _is_alias(medium)), None)


def _is_alias(medium: Medium) -> bool:
    """Return True for the loopback address that /etc/hosts may give to this machine's own name."""
    return medium.interface != LOOPBACK and ipaddress.ip_address(medium.address).is_loopback


def adapt(text: str, ha_cf: HaCf, bind: Address | None) -> str:
    """Return another node's ha.cf with this machine's interface names, or with `bind` as its bindaddr.

    Raises PlanError if the file has no address of this machine.
    """
    if bind is not None:
        if not any((medium.address, medium.port) == (bind.host, bind.port or medium.port) for medium in ha_cf.media):
            raise PlanError(f"no line of the cluster's ha.cf has the address {bind}")
        return _bound(text, bind)
    _require_unbound(ha_cf)
    unicast = [medium for medium in ha_cf.media if medium.kind in ("ucast", "ucast6")]
    if unicast and own_line(ha_cf) is None:
        known = ", ".join(medium.address for medium in unicast)
        raise PlanError(f"this machine has none of the cluster's addresses ({known}): ", "set it up first")
    ours = _own_interfaces(ha_cf)
    return "".join(_renamed(line, ours) for line in _lines(text))


def _bound(text: str, bind: Address) -> str:
    return "".join(f"bindaddr {bind}\n" if line.split()[:1] == ["bindaddr"] else line for line in _lines(text))


def _require_unbound(ha_cf: HaCf) -> None:
    if any(medium.bind_address for medium in ha_cf.media):
        raise PlanError("the cluster's ha.cf binds to addresses: ", "say this node's with --bind ADDRESS[:PORT]")


def _own_interfaces(ha_cf: HaCf) -> dict[str, str]:
    """Return this machine's name for each interface whose ucast lines have one of its addresses."""
    own = (medium for medium in ha_cf.media if medium.peer and is_own_address(medium.address) and not _is_alias(medium))
    return {medium.interface: interface_of(Address(medium.address)) for medium in own}


def with_own_interfaces(root: Root, data: bytes) -> bytes:
    """Return this node's ha.cf from a former machine, with this machine's interface names in its ucast lines.

    Raises ConfigError, HaCfError and PlanError.
    """
    text = decoded(data, "ha.cf")
    ha_cf = parse(text, "ha.cf")
    ha_cf = host_names.with_addresses(ha_cf, host_names.resolve(root, ha_cf))
    present = {name for _, name in socket.if_nameindex()}
    lost = (
        medium for medium in ha_cf.media if medium.peer and medium.interface not in present and not _is_alias(medium)
    )
    ours = {medium.interface: interface_towards(medium.address) for medium in lost} | _own_interfaces(ha_cf)
    adapted = "".join(_renamed(line, ours) for line in _lines(text))
    return data if adapted == text else adapted.encode()


def adapt_to_newcomer(text: str, ha_cf: HaCf, bind: Address | None) -> str:
    """Like `adapt`, but for a machine that ha.cf does not list yet. Raises PlanError.

    The result enables autojoin. The node joins once the cluster has added it, and its peers learn its address from its
    packets.
    """
    if bind is not None:
        text = _bound(text, bind)
    else:
        _require_unbound(ha_cf)
        ours = {medium.interface: interface_towards(medium.address)
                for medium in ha_cf.media if medium.kind in ("ucast", "ucast6")}  # fmt: skip
        text = "".join(_renamed(line, ours) for line in _lines(text))
    return text.rstrip("\n") + "\nautojoin any\n"


def interface_towards(address: str) -> str:
    """Return the interface through which the kernel routes packets to this address."""
    return interface_of(Address(address_towards(address)))


def address_towards(address: str) -> str:
    """Return the address from which this machine sends packets to that one. Raises PlanError."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as probe:
        try:
            probe.connect((address, 9))  # sends nothing
        except OSError as error:
            raise PlanError(f"this machine has no way to {address}, a node of the cluster: {error.strerror}") from error
        return str(probe.getsockname()[0])


def _lines(text: str) -> list[str]:
    """Split text at newlines only, keeping them. `str.splitlines` would also split at a form feed in a comment."""
    return re.findall(r".*\n|.+", text)


def _renamed(line: str, ours: dict[str, str]) -> str:
    words = line.split()
    if len(words) < 3 or words[0] not in ("ucast", "ucast6") or words[1] == ours.get(words[1], words[1]):
        return line
    return line.replace(words[1], ours[words[1]], 1)
